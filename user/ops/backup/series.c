/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/backup/series.h"

#include <stdckdint.h>
#include <string.h>

#include "base/assert.h"
#include "base/guard.h"

const struct backup_file *backup_find_file(const struct backup *b, const struct xbd_uuid *volume)
{
	for (unsigned i = 0; i < b->n; i++)
		if (uuid_equal(&b->at[i].uuid, volume))
			return &b->at[i];
	return NULL;
}

static bool builds_on(const struct backup *b, const struct backup *base)
{
	for (unsigned i = 0; i < b->n; i++)
		if (!backup_find_file(base, &b->at[i].uuid) && !*base->damage)
			return false;
	return !strcmp(b->base, base->name);
}

const struct backup *series_find_start(const struct series *s, const struct backup *b)
{
	XBD_ASSERT(b >= s->at && b < s->at + s->n);
	while (!*b->damage && b > s->at && builds_on(b, b - 1))
		b--;
	return b;
}

static bool is_intact_full(const struct backup *b)
{
	return !*b->damage && !*b->base;
}

bool series_can_restore(const struct series *s, const struct backup *b)
{
	return is_intact_full(series_find_start(s, b));
}

const struct backup *series_find_base(const struct series *s, uint32_t full_every)
{
	const struct backup *newest = s->n ? &s->at[s->n - 1] : NULL;

	if (!newest || !series_can_restore(s, newest))
		return NULL;
	return newest - series_find_start(s, newest) + 1 < full_every ? newest : NULL;
}

/* Half an interval allows for a run that starts late. */
struct retention series_plan_retention(uint32_t retain, uint32_t full_every, uint32_t every_s)
{
	int64_t age_s; /* so that a time can be added to it */

	XBD_ASSERT(retain && full_every);
	if (ckd_mul(&age_s, (uint64_t)(retain - 1) * full_every, every_s))
		age_s = INT64_MAX;
	return (struct retention){retain, age_s ? (uint64_t)age_s - every_s / 2 : 0};
}

/* The newest chain may have only just begun. */
uint32_t series_count_chains(uint32_t time_s, uint32_t full_every, uint32_t every_s)
{
	XBD_ASSERT(time_s && full_every && every_s);
	return (uint32_t)((time_s - 1) / ((uint64_t)full_every * every_s)) + 2;
}

static bool has_enough_chains(const struct series *s, const struct backup *b,
			      const struct xbd_uuid *volume, struct retention r)
{
	const uint64_t newest = s->at[s->n - 1].time;
	bool reaches_back = !r.age_s;
	uint32_t n = 0;

	while (++b < s->at + s->n) {
		if (!is_intact_full(b) || !backup_find_file(b, volume))
			continue;
		n++;
		reaches_back |= b->time + r.age_s <= newest;
	}
	return n >= r.chains && !GUARD(RETENTION_IN_DAYS, !reaches_back);
}

static bool is_read(const struct series *s, const struct backup *b)
{
	while (!b->is_held && b + 1 < s->at + s->n && *b[1].base)
		b++;
	return b->is_held;
}

bool series_is_expired(const struct series *s, const struct backup *b, struct retention r)
{
	XBD_ASSERT(r.chains);
	for (unsigned i = 0; i < b->n; i++)
		if (!has_enough_chains(s, b, &b->at[i].uuid, r))
			return false;
	return b->n && !GUARD(RETENTION_SPARES_READ, is_read(s, b));
}
