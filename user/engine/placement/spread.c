/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/placement/spread.h"

#include <errno.h>
#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "engine/placement/majority.h"

/*
 * Of so many stores, drawn by weight, the emptiest one is taken. One draw would leave them 10 %
 * apart; taking the emptiest of all would send every new volume to a new disk. A volume's set of
 * stores is chosen once for many shards, so it matters more.
 */
#define DRAWS_SHARD  8u
#define DRAWS_VOLUME 32u

/* Percent of a store that holds data. */
#define ROOMY	    70u
#define NEARLY_FULL 95u

enum place_apart place_apart(const struct place_store *a, const struct place_store *b)
{
	if (a->zone != b->zone)
		return PLACE_OTHER_ZONE;
	if (a->rack != b->rack)
		return PLACE_OTHER_RACK;
	return a->host != b->host ? PLACE_OTHER_HOST : PLACE_SAME_HOST;
}

/* splitmix64, Vigna 2015: pseudo-random, and the same on every machine. */
static uint64_t mix_number(uint64_t x)
{
	x += 0x9e3779b97f4a7c15ull;
	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9ull;
	x = (x ^ x >> 27) * 0x94d049bb133111ebull;
	return x ^ x >> 31;
}

static uint64_t mix_uuid(uint64_t h, const struct xbd_uuid *u)
{
	uint64_t half[2];

	memcpy(half, u->b, sizeof(half));
	return mix_number(mix_number(h ^ half[0]) ^ half[1]);
}

static bool takes_shards(const struct place_store *s)
{
	return s->weight && !s->closed && s->state != PLACE_OUT;
}

/*
 * How good a store is for one more copy; more is better, 0 = impossible. First another machine than
 * all other copies, then free space, then the distance to the nearest copy, then to all of them: so
 * four copies in two zones are two and two.
 */
static uint32_t rate_store(const struct place_store *stores, uint32_t at,
			   const struct place_demand *d, const uint32_t *taken, uint32_t ntaken)
{
	const struct place_store *s = &stores[at];
	uint32_t least = PLACE_OTHER_ZONE, sum = 0;

	if (!takes_shards(s) || (d->allowed && !d->allowed[at]) ||
	    (d->copies && place_has_majority(stores, at, taken, ntaken, d->copies)))
		return 0;
	for (uint32_t i = 0; i < ntaken; i++) {
		uint32_t apart = place_apart(s, &stores[taken[i]]);

		if (taken[i] == at || (d->blocks && place_shares_disk(s, &stores[taken[i]])))
			return 0;
		least = min_u64(apart, least);
		sum += apart;
	}
	XBD_ASSERT(sum < 1u << 15);
	return 1u << 31 | (uint32_t)(least > PLACE_SAME_HOST) << 30 |
	       (uint32_t)(s->filled * 100 < s->weight * NEARLY_FULL) << 29 |
	       (uint32_t)(s->used + d->blocks <= s->weight) << 28 | least << 16 |
	       (uint32_t)(s->filled * 100 < s->weight * ROOMY) << 15 | sum;
}

/* Is `a` emptier than `b`, in proportion to its size? */
static bool is_emptier(const struct place_store *a, const struct place_store *b)
{
	return (unsigned __int128)a->used * b->weight < (unsigned __int128)b->used * a->weight;
}

uint32_t place_copy(const struct place_store *stores, uint32_t count, const struct place_demand *d,
		    const uint32_t *taken, uint32_t ntaken)
{
	uint32_t best = 0, found = UINT32_MAX, ndraws = d->blocks ? DRAWS_SHARD : DRAWS_VOLUME;
	uint64_t draw[DRAWS_VOLUME], sum = 0, h;

	for (uint32_t i = 0; i < count; i++) {
		uint32_t rating = rate_store(stores, i, d, taken, ntaken);

		if (rating > best)
			sum = 0;
		if (rating < best || !rating)
			continue;
		best = rating;
		sum += stores[i].weight;
	}
	if (!best)
		return UINT32_MAX;
	h = mix_uuid(mix_number((uint64_t)d->index << 32 | ntaken), d->volume);
	for (unsigned k = 0; k < ndraws; k++)
		draw[k] = mix_number(h + k) % sum;
	sum = 0;
	for (uint32_t i = 0; i < count; i++) {
		bool drawn = false;

		if (rate_store(stores, i, d, taken, ntaken) != best)
			continue;
		for (unsigned k = 0; k < ndraws; k++)
			drawn |= draw[k] >= sum && draw[k] - sum < stores[i].weight;
		sum += stores[i].weight;
		if (drawn && (found == UINT32_MAX || is_emptier(&stores[i], &stores[found])))
			found = i;
	}
	XBD_ASSERT(found < count);
	return found;
}

/* If every eligible store was taken, the random order means nothing: use that of the stores. */
static void order_if_no_choice(const struct place_store *stores, uint32_t count,
			       const struct place_demand *d, uint32_t *taken, uint32_t ntaken)
{
	uint32_t eligible = 0;

	for (uint32_t i = 0; i < count; i++)
		if (rate_store(stores, i, d, NULL, 0) && ++eligible > ntaken)
			return;
	for (uint32_t i = 0, n = 0; n < ntaken; i++)
		if (rate_store(stores, i, d, NULL, 0))
			taken[n++] = i;
}

int place_shard_copies(struct place_store *stores, uint32_t count, const struct place_demand *d,
		       uint32_t copies, uint32_t *chosen)
{
	struct place_demand whole = *d;
	uint32_t taken[XBD_REPLICAS_MAX];

	XBD_ASSERT(copies > 0 && copies <= XBD_REPLICAS_MAX);
	whole.copies = copies;
	for (uint32_t k = 0; k < copies; k++) {
		taken[k] = place_copy(stores, count, &whole, taken, k);
		if (taken[k] == UINT32_MAX)
			return -ENOSPC;
	}
	order_if_no_choice(stores, count, d, taken, copies);
	for (uint32_t k = 0; k < copies; k++) {
		stores[taken[k]].used += d->blocks;
		chosen[k] = taken[k];
	}
	return 0;
}

uint32_t place_volume_stores(const struct place_store *stores, uint32_t count,
			     const struct xbd_uuid *volume, bool *allowed, uint32_t max)
{
	struct place_demand d = {.volume = volume};
	uint32_t taken[PLACE_VOLUME_STORES_MAX], n = 0;

	XBD_ASSERT(max <= PLACE_VOLUME_STORES_MAX);
	for (uint32_t i = 0; i < count && n < PLACE_VOLUME_STORES_MAX; i++)
		if (allowed[i])
			taken[n++] = i;
	while (n < max) {
		uint32_t next = place_copy(stores, count, &d, taken, n);

		if (next == UINT32_MAX)
			break;
		taken[n++] = next;
		allowed[next] = true;
	}
	return n;
}

enum place_apart place_distance(const struct place_store *stores, const uint32_t *taken,
				uint32_t ntaken)
{
	enum place_apart least = PLACE_OTHER_ZONE;

	for (uint32_t a = 0; a < ntaken; a++)
		for (uint32_t b = a + 1; b < ntaken; b++) {
			enum place_apart apart = place_apart(&stores[taken[a]], &stores[taken[b]]);

			least = min_u64(apart, least);
		}
	return least;
}

enum place_apart place_possible_distance(const struct place_store *stores, uint32_t count,
					 uint32_t copies)
{
	for (uint32_t apart = PLACE_OTHER_ZONE; apart > PLACE_SAME_HOST; apart--) {
		uint32_t taken[XBD_REPLICAS_MAX], n = 0;

		/* Zones, racks and hosts are inside of each other: the first that fits always will
		 * do. */
		for (uint32_t i = 0; i < count && n < copies; i++) {
			bool fits = takes_shards(&stores[i]);

			for (uint32_t k = 0; k < n; k++)
				fits &= place_apart(&stores[i], &stores[taken[k]]) >= apart;
			if (fits)
				taken[n++] = i;
		}
		if (n == copies)
			return (enum place_apart)apart;
	}
	return PLACE_SAME_HOST;
}
