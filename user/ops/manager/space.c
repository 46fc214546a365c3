/* SPDX-License-Identifier: BSD-2-Clause */
/* Writes wait for the space of other volumes' expendable snapshots, whose owners cannot know. */
#include "base/guard.h"
#include "ops/backup/snapshots.h"
#include "ops/manager/jobs.h"
#include "ops/snapshot/undo.h"

struct release {
	char volume[XBD_NAME_MAX + 1];
	bool is_wanted; /* else only scarce, and the timer of the backups knows if one is running */
};

/* Finding none counts as a failure, so that a store that stays full causes few runs. */
static int run_release(struct cluster *cl, const void *arg)
{
	const struct release *r = arg;
	int res;

	process_catch_stop();
	res = r->is_wanted ? backup_release_space(cl, r->volume) : 0;
	res = res ?: undo_release_space(cl, r->volume);
	if (res < 0 && !process_is_stopping())
		cluster_note(cl, "cannot free the space of expendable snapshots of %s: %s",
			     r->volume, cl->why);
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
		struct release r = {.is_wanted = GUARD(MANAGER_FREES_SPACE, holds_wanted_space(c))};
		struct job *j;

		if (meta_is_hidden(c->v) ||
		    !(r.is_wanted ||
		      GUARD(UNDO_LEAVES_ROOM, backup_takes_scarce_space(c, &w->nodes))))
			continue;
		memcpy(r.volume, c->v->name, sizeof(r.volume));
		j = workers_find(all, JOB_SPACE, &c->v->uuid);
		if (j && workers_can_start(all, j))
			workers_start(all, j, run_release, &r, sizeof(r));
	}
}
