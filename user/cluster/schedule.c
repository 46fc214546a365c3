/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/schedule.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/error.h"
#include "base/time.h"
#include "cluster/ancestry.h"

#define LATE_S 60u /* the manager notices a new schedule, opens the volume, and retries */

static const struct {
	char letter;
	uint32_t seconds;
} units[] = {{'w', 7 * 86400}, {'d', 86400}, {'h', 3600}, {'m', 60}, {'s', 1}};

const char *schedule_format(uint32_t seconds, char text[SCHEDULE_TEXT_MAX])
{
	size_t i = 0;

	while (seconds % units[i].seconds)
		i++;
	snprintf(text, SCHEDULE_TEXT_MAX, "%u%c", seconds / units[i].seconds, units[i].letter);
	return text;
}

uint32_t schedule_parse(const char *text)
{
	size_t digits = strspn(text, "0123456789");
	uint64_t n = strtoull(text, NULL, 10);

	for (size_t i = 0; digits && i < sizeof(units) / sizeof(*units); i++)
		if (text[digits] == units[i].letter && !text[digits + 1] &&
		    n <= META_EVERY_MAX_S / units[i].seconds)
			return (uint32_t)n * units[i].seconds;
	return 0;
}

struct schedule_edit {
	struct cluster *cl;
	struct meta_schedule to;
	struct meta_schedules *out;
};

static int edit_schedules(struct meta_volume *v, void *ctx)
{
	const struct schedule_edit *e = ctx;
	struct meta_schedules *s = e->out;
	struct meta_schedule to = e->to;

	s->n = 0;
	for (uint32_t i = 0; i < v->schedules.n && to.every_s; i++)
		if (v->schedules.at[i].every_s == to.every_s)
			to.since = v->schedules.at[i].since;
		else
			s->at[s->n++] = v->schedules.at[i];
	if (!to.retain && s->n == v->schedules.n && to.every_s)
		return cluster_fail(e->cl, -XBD_ENOTFOUND, "volume %s has no schedule for every %s",
				    v->name, SCHEDULE_TEXT(to.every_s));
	if (to.retain && s->n == META_SCHEDULES_MAX)
		return cluster_fail(e->cl, -E2BIG,
				    "a volume can have %u schedules: remove one with --off --every",
				    META_SCHEDULES_MAX);
	if (to.retain)
		s->at[s->n++] = to;
	v->schedules = *s;
	return 1;
}

int schedule_set(struct stepper *r, const struct meta_volume *v, uint32_t every_s, uint32_t retain,
		 struct meta_schedules *out)
{
	struct schedule_edit e = {r->cl, {every_s, retain, (uint64_t)time(NULL)}, out};
	int err = ancestry_check_visible(r->cl, v) ?: retain ? owner_allow_book(r, v) : 0;

	return err ?: cluster_edit_volume(r->cl, v->name, edit_schedules, &e);
}

static uint64_t find_period(const struct meta_schedule *s, uint64_t now)
{
	return now - now % s->every_s;
}

/* The first snapshot is due at once. */
static uint64_t find_due(const struct meta_schedule *s, uint64_t now)
{
	return max_u64(find_period(s, now), min_u64(s->since, now));
}

uint64_t schedule_last_due(const struct meta_volume *v, uint64_t now)
{
	uint64_t at = 0;

	for (uint32_t i = 0; i < v->schedules.n; i++)
		at = max_u64(at, find_due(&v->schedules.at[i], now));
	return at;
}

uint64_t schedule_next_due(const struct meta_volume *v, uint64_t now)
{
	uint64_t at = UINT64_MAX;

	for (const struct meta_schedule *s = v->schedules.at; s < v->schedules.at + v->schedules.n;
	     s++)
		at = min_u64(at, find_period(s, now) + s->every_s);
	return at;
}

/* Returns the length of the part that all names of the schedule share. */
static size_t make_name(const struct meta_schedule *s, uint64_t now, char name[XBD_NAME_MAX + 1])
{
	size_t len = (size_t)snprintf(name, XBD_NAME_MAX, "auto-%s-", SCHEDULE_TEXT(s->every_s));
	time_t period = (time_t)find_period(s, now);
	struct tm tm;

	(void)strftime(name + len, XBD_NAME_MAX - len, "%Y%m%d-%H%M%S", gmtime_r(&period, &tm));
	return len;
}

static bool belongs_to(const struct xbd_book_snapshot *snapshot, const struct meta_schedule *s)
{
	char name[XBD_NAME_MAX + 1];
	size_t len = make_name(s, 0, name);

	return snapshot->flags == XBD_SNAPSHOT_SCHEDULED && !strncmp(snapshot->name, name, len);
}

static int apply_retention(struct stepper *r, const struct meta_volume *v,
			   const struct meta_schedule *s, const struct book_blocks *book)
{
	uint32_t newer = 0;

	for (size_t i = book->n; i--;) {
		const struct xbd_book_snapshot *old = &book->at[i].snapshot;
		int res;

		if (!belongs_to(old, s) || newer++ < s->retain)
			continue;
		res = snapshot_delete(r, v, old->name, &old->id);
		if (res < 0 && res != -XBD_ENOTFOUND)
			return res;
	}
	return 0;
}

static int take_due(struct stepper *r, const struct meta_volume *v, uint64_t done, uint64_t now)
{
	for (const struct meta_schedule *s = v->schedules.at; s < v->schedules.at + v->schedules.n;
	     s++) {
		char name[XBD_NAME_MAX + 1];
		struct snapshot_taken taken;
		int err;

		if (find_due(s, now) < done)
			continue;
		make_name(s, now, name);
		err = snapshot_create(r, v, name, true, &taken);
		if (!err)
			cluster_note(r->cl, "took snapshot %s@%s", v->name, name);
		else if (err != -XBD_EEXISTS)
			return err;
	}
	return 0;
}

/* Retention also runs on full stores: somebody may have lowered it to make room. */
int schedule_run(struct stepper *r, const struct meta_volume *v, uint64_t done, uint64_t now)
{
	struct book_blocks book = {0};
	char why[CLUSTER_WHY_MAX];
	int failed, err = 0;

	owner_hold(r);
	failed = take_due(r, v, done, now);
	memcpy(why, r->cl->why, sizeof(why));
	if (!failed || failed == -ENOSPC || failed == -EMLINK)
		err = book_read_snapshots(r->cl, r->nodes, v, &book);
	for (uint32_t i = 0; !err && i < v->schedules.n; i++)
		err = apply_retention(r, v, &v->schedules.at[i], &book);
	owner_release(r, v);
	free(book.at);
	if (failed)
		return cluster_fail(r->cl, failed, "%s", why);
	return err > 0 ? -ENOTCONN : err;
}

const struct meta_schedule *schedule_find_overdue(const struct meta_volume *v,
						  const struct book_blocks *book, uint64_t now)
{
	for (const struct meta_schedule *s = v->schedules.at; s < v->schedules.at + v->schedules.n;
	     s++) {
		uint64_t last = s->since;

		for (size_t i = 0; i < book->n; i++)
			if (belongs_to(&book->at[i].snapshot, s))
				last = max_u64(last, book->at[i].snapshot.time_ns / NS_S);
		if (now > find_period(s, last) + s->every_s + LATE_S)
			return s;
	}
	return NULL;
}
