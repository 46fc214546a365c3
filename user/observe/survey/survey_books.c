/* SPDX-License-Identifier: BSD-2-Clause */
/* Unfinished receives, and snapshots that are not taken. Many volumes share each round trip. */
#include <stdlib.h>
#include <time.h>

#include "base/guard.h"
#include "base/minmax.h"
#include "control/query/receiving.h"
#include "control/text.h"
#include "engine/health/backups.h"
#include "observe/survey/survey.h"
#include "ops/snapshot/schedule.h"

#define SLOTS_MAX   256u
#define QUERIES_MAX 1024u

/* The first is for the receive. Snapshots fill the lowest free slots, so few more are needed. */
static size_t count_queries(const struct copies *c, uint64_t now)
{
	if (!c->v->has_book || meta_is_hidden(c->v))
		return 0;
	if (!schedule_find_overdue(c->v, &(struct book_blocks){0}, now))
		return 1;
	return 1 + min_u64(c->snapshots + c->v->schedules.n, SLOTS_MAX);
}

static void check_receive(struct survey *s, const struct copies *c, const struct book_query *q)
{
	const struct report *r = reports_find(&s->daemons, "export", c->v->name);
	struct xbd_book_receive note;

	memcpy(&note, q->data, sizeof(note));
	note.name[sizeof(note.name) - 1] = 0;
	if (!note.magic || (copies_are_owned(c) && !(r && report_has_exited(r))))
		return;
	if (note.is_replacing)
		FINDINGS_ADD(&s->findings, RESTORE_STOPPED, 0);
	else if (!strncmp(c->v->name, RESTORING_PREFIX, strlen(RESTORING_PREFIX)))
		FINDINGS_ADD(&s->findings, RESTORE_UNFINISHED, .other = c->v->name);
	else
		FINDINGS_ADD(&s->findings, RECEIVE_UNFINISHED, .reason = note.name,
			     .n = NUMBER(note.done), .other = c->v->name);
}

/* Older releases let such a volume grow. */
static bool has_outgrown_snapshots(const struct survey *s, const struct copies *c)
{
	return c->v->nshards > XBD_BOOK_SHARDS &&
	       (c->snapshots || c->v->schedules.n || mirror_views_find(&s->mirrors, c->v->name));
}

static void check_book(struct survey *s, const struct copies *c, const struct book_query *q,
		       size_t n, uint64_t now)
{
	struct book_blocks book = {.at = calloc(n + 1, sizeof(*book.at))}, all = {0};
	const struct meta_schedule *late;

	findings_about(&s->findings, "volume", c->v->name, HEALTH_GOOD);
	if (n)
		check_receive(s, c, q);
	for (size_t i = 1; book.at && i < n; i++) {
		memcpy(book.at[book.n].data, q[i].data, sizeof(q[i].data));
		book.n += book_is_snapshot(&book.at[book.n]);
	}
	late = schedule_find_overdue(c->v, &book, now);
	if (GUARD(ENDED_SNAPSHOTS_REPORTED, has_outgrown_snapshots(s, c))) {
		FINDINGS_ADD(&s->findings, SNAPSHOTS_ENDED, .n = NUMBER(c->v->nshards),
			     .m = NUMBER(XBD_BOOK_SHARDS));
		late = NULL;
	}
	if (late && book.n < c->snapshots)
		late = survey_check(s, book_read_snapshots(s->cl, &s->nodes, c->v, &all),
				    "snapshot schedules")
			       ? NULL
			       : schedule_find_overdue(c->v, &all, now);
	if (late)
		FINDINGS_ADD(&s->findings, SCHEDULE_OVERDUE, .other = SCHEDULE_TEXT(late->every_s));
	free(book.at);
	free(all.at);
}

/* Such a volume has the mirror's receives, and its schedules wait. */
static bool is_passive(const struct survey *s, const struct meta_volume *v)
{
	const struct mirror_view *m = mirror_views_find(&s->mirrors, v->name);

	return m && m->record.role != XBD_ROLE_PRIMARY;
}

void survey_books(struct survey *s, const struct copies *c, size_t count)
{
	struct book_query *q = calloc(QUERIES_MAX + SLOTS_MAX, sizeof(*q));
	uint64_t now = (uint64_t)time(NULL);

	s->findings.incomplete |= !q;
	for (const struct copies *next = c, *end = c + count; q && c < end;) {
		size_t n = 0;

		for (; next < end && n < QUERIES_MAX; next++)
			for (uint32_t i = 0; i < count_queries(next, now); i++)
				q[n++] = (struct book_query){.v = next->v,
							     .block = i ? XBD_BOOK_SNAPSHOTS + i - 1
									: XBD_BOOK_RECEIVE};
		survey_check(s, book_read_quickly(s->cl, &s->nodes, q, n),
			     "receives and snapshot schedules");
		for (const struct book_query *own = q; c < next; c++, own += n) {
			n = count_queries(c, now);
			if (n ? book_is_certain(own) && !is_passive(s, c->v)
			      : !meta_is_hidden(c->v))
				check_book(s, c, own, n, now);
		}
	}
	free(q);
}
