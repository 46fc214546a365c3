/* SPDX-License-Identifier: BSD-2-Clause */
/* Scheduled backups that have failed or are overdue. */
#include <time.h>

#include "control/query/backups.h"
#include "observe/survey/survey.h"

void survey_backups(struct survey *s, const struct cluster_view *w)
{
	const struct meta_volumes all = {w->volumes, w->nvolumes};
	const uint64_t now = (uint64_t)time(NULL);
	AUTO(meta_backups) schedules = {0};

	if (survey_check(s, backups_load(s->cl, &schedules), "the backups"))
		return;
	s->backups = json_array();
	FOR_EACH (b, schedules) {
		const struct backup_volumes volumes = backup_find_volumes(b, &all);
		struct backup_state state = backup_read_state(b, &w->intents, w->claims);

		if (!volumes.n)
			continue;
		state.volume = volumes.at[0]->name;
		diagnose_backup(&s->findings, &state, now);
		json_array_append_new(s->backups, backup_describe(b, &volumes, &state, now));
	}
}
