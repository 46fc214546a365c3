/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/placement/capacity.h"

#include <stdbool.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "engine/placement/majority.h"
#include "proto/wire.h"

/* The free space of disks or of hosts. */
struct tally {
	uint64_t sum, largest[XBD_REPLICAS_MAX]; /* descending */
	uint32_t count;
};

static void add(struct tally *t, uint64_t space)
{
	t->sum += space;
	t->count++;
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++) {
		uint64_t smaller = min_u64(space, t->largest[i]);

		t->largest[i] = max_u64(space, t->largest[i]);
		space = smaller;
	}
}

/* Each takes one replica at most: without the i largest, the rest must hold all but i replicas. */
static uint64_t count_fitting(const struct tally *t, uint32_t replicas)
{
	uint64_t rest = t->sum, fits = rest;

	for (uint32_t i = 0; i < replicas; i++) {
		fits = min_u64(fits, rest / (replicas - i));
		rest -= t->largest[i];
	}
	return fits;
}

static bool are_together(const struct place_room *a, const struct place_room *b, bool by_host)
{
	return by_host ? a->host == b->host : a == b || (a->disk && a->disk == b->disk);
}

static struct tally add_up(const struct place_room *stores, uint32_t count, bool by_host)
{
	struct tally t = {0};

	for (uint32_t i = 0; i < count; i++) {
		uint32_t first = 0;
		uint64_t space = 0;

		while (!are_together(&stores[first], &stores[i], by_host))
			first++;
		if (first < i)
			continue;
		for (uint32_t k = i; k < count; k++)
			space += are_together(&stores[k], &stores[i], by_host) ? stores[k].free : 0;
		add(&t, space);
	}
	return t;
}

uint64_t place_count_usable(const struct place_room *stores, uint32_t count, uint32_t replicas)
{
	struct tally disks = add_up(stores, count, false), hosts = add_up(stores, count, true);

	XBD_ASSERT(replicas > 0 && replicas <= XBD_REPLICAS_MAX);
	/* With fewer hosts than replicas, each host gets at least one. */
	return min_u64(count_fitting(&disks, replicas),
		       count_fitting(&hosts, (uint32_t)min_u64(replicas, hosts.count)));
}

/* A disk lies within one machine, so taking each store that fits finds the most. */
uint32_t place_count_fitting(const struct place_store *stores, uint32_t count, const bool *allowed,
			     uint32_t wanted)
{
	uint32_t taken[XBD_REPLICAS_MAX], n = 0;

	XBD_ASSERT(wanted <= XBD_REPLICAS_MAX);
	for (uint32_t i = 0; i < count && n < wanted; i++) {
		bool fits = allowed[i] && !place_has_majority(stores, i, taken, n, wanted);

		for (uint32_t k = 0; k < n; k++)
			fits &= !place_shares_disk(&stores[i], &stores[taken[k]]);
		if (fits)
			taken[n++] = i;
	}
	return n;
}
