/* SPDX-License-Identifier: BSD-2-Clause */
/* Scheduled backups that are missing, or could not be restored. */
#include <time.h>

#include "base/json_text.h"
#include "base/minmax.h"
#include "control/commit/events.h"
#include "control/query/backups.h"
#include "observe/survey/survey.h"
#include "ops/unit.h"

#define SCHEDULING_S 300u /* the timer, and the clocks of other hosts */

/* The agents report it for other hosts. The timer serves only the default configuration. */
static void check_timer(struct survey *s, const struct meta_backups *schedules)
{
	const struct host_view *self = survey_find_self(s);
	char host[XBD_NAME_MAX + 1];
	const char *name = self ? self->name : s->host;

	if (strcmp(s->cl->conf->etcd.source, CONF_FILE) ||
	    !backups_run_on(schedules, event_name_host(s->cl->conf, host)) ||
	    findings_find(&s->findings, FINDING_BACKUP_TIMER_STOPPED, "host", name) ||
	    !unit_is_stopped(BACKUP_TIMER))
		return;
	findings_about(&s->findings, "host", name, HEALTH_GOOD);
	FINDINGS_ADD(&s->findings, BACKUP_TIMER_STOPPED, 0);
}

/* One in the middle of its receive is found by survey_books(). Older releases take no lock. */
static void check_restore(struct survey *s, const struct copies *c, const json_t *claims)
{
	const char *name = c->v->name;

	if (strncmp(name, RESTORING_PREFIX, strlen(RESTORING_PREFIX)) || copies_are_owned(c) ||
	    backup_find_restorer(name, claims) ||
	    findings_find(&s->findings, FINDING_RESTORE_UNFINISHED, "volume", name))
		return;
	findings_about(&s->findings, "volume", name, HEALTH_GOOD);
	FINDINGS_ADD(&s->findings, RESTORE_UNFINISHED, .other = name);
}

/* The agent of a renamed host is about to update its schedules. */
static void check_host(struct survey *s, const struct backup_state *b)
{
	if (!s->roster.n)
		return;
	FOR_EACH (h, s->roster)
		if (!strcmp(h->name, b->host) ||
		    !strcmp(get_text(h->record, "former_name"), b->host))
			return;
	findings_about(&s->findings, "volume", b->volume, HEALTH_GOOD);
	FINDINGS_ADD(&s->findings, BACKUP_HOST_UNKNOWN, .address = b->host, .other = b->volume,
		     .path = b->folder);
}

static bool is_mirror_copy(const struct survey *s, const struct meta_volume *v)
{
	FOR_EACH (m, s->mirrors)
		if (!strcmp(m->name, v->name) && xbd_mirror_is_copy(&m->record))
			return true;
	return false;
}

/* A cluster without any schedule is protected in another way, or not at all. */
static void check_unscheduled(struct survey *s, const struct cluster_view *w,
			      const struct meta_backups *schedules, const struct meta_volume *v)
{
	const struct meta_backup *pattern = &schedules->for_all;

	if (backup_awaits_schedule(schedules, &w->intents, v) && !is_mirror_copy(s, v)) {
		findings_about(&s->findings, "volume", v->name, HEALTH_GOOD);
		if ((uint64_t)time(NULL) > max_u64(v->created, pattern->since) + SCHEDULING_S)
			FINDINGS_ADD(&s->findings, BACKUP_NOT_SCHEDULED, .address = pattern->host,
				     .path = BACKUP_DIRECTORY(pattern), .other = v->name);
	} else if (backup_has_lost_schedule(schedules, v)) {
		findings_about(&s->findings, "volume", v->name, HEALTH_GOOD);
		FINDINGS_ADD(&s->findings, BACKUP_SCHEDULE_LOST, .other = v->name);
	} else if (json_array_size(s->backups) && !meta_is_hidden(v) && !is_mirror_copy(s, v) &&
		   !meta_intents_find(&w->intents, INTENT_SCRATCH, &v->uuid)) {
		findings_about(&s->notes, "volume", v->name, HEALTH_GOOD);
		FINDINGS_ADD(&s->notes, NO_BACKUP_SCHEDULE, 0);
	}
}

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
		state.present = backup_read_contents(s->cl, &w->nodes, &volumes);
		check_host(s, &state);
		diagnose_backup(&s->findings, &state, now);
		json_array_append_new(s->backups, backup_describe(b, &volumes, &state, now));
	}
	FOR_EACH (v, all)
		if (!meta_backups_find(&schedules, &v->uuid))
			check_unscheduled(s, w, &schedules, v);
	for (size_t i = 0; i < w->nvolumes; i++)
		check_restore(s, &w->copies[i], w->claims);
	check_timer(s, &schedules);
}
