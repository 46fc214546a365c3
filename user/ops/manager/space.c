/* SPDX-License-Identifier: BSD-2-Clause */
/* Writes wait for the space of other volumes' backup snapshots, whose owners cannot know that. */
#include "base/guard.h"
#include "ops/backup/snapshots.h"
#include "ops/manager/jobs.h"

/* Finding none counts as a failure, so that a store that stays full causes few runs. */
static int run_release(struct cluster *cl, const void *volume)
{
	int res;

	process_catch_stop();
	res = backup_release_space(cl, volume);
	if (res < 0 && !process_is_stopping())
		cluster_note(cl, "cannot free the space of the last backup of %s: %s",
			     (const char *)volume, cl->why);
	return res > 0 ? JOB_DONE : JOB_FAILED;
}

static bool holds_wanted_space(const struct copies *c)
{
	FOR_ALL_MEMBERS (c->v, i, k)
		if (c->of[i][k].holds_space)
			return true;
	return false;
}

void jobs_start_space(struct workers *all, const struct cluster_view *w)
{
	for (const struct copies *c = w->copies; c < w->copies + w->nvolumes; c++) {
		struct job *j;

		if (meta_is_hidden(c->v) || !GUARD(MANAGER_FREES_SPACE, holds_wanted_space(c)))
			continue;
		j = workers_find(all, JOB_SPACE, &c->v->uuid);
		if (j && workers_can_start(all, j))
			workers_start(all, j, run_release, c->v->name, sizeof(c->v->name));
	}
}
