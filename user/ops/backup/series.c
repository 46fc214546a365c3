/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/backup/series.h"

#include <string.h>

#include "base/assert.h"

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

static uint32_t count_later_chains(const struct series *s, const struct backup *b,
				   const struct xbd_uuid *volume)
{
	uint32_t n = 0;

	while (++b < s->at + s->n)
		n += is_intact_full(b) && backup_find_file(b, volume);
	return n;
}

bool series_is_expired(const struct series *s, const struct backup *b, uint32_t retain)
{
	XBD_ASSERT(retain);
	for (unsigned i = 0; i < b->n; i++)
		if (count_later_chains(s, b, &b->at[i].uuid) < retain)
			return false;
	return b->n;
}
