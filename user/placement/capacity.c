/* SPDX-License-Identifier: BSD-2-Clause */
#include "placement/capacity.h"

#include <stdbool.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "proto/wire.h"

/* The free space of stores or of hosts. */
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

static bool is_first_of_host(const struct place_room *stores, uint32_t at)
{
	for (uint32_t i = at; i--;)
		if (stores[i].host == stores[at].host)
			return false;
	return true;
}

uint64_t place_count_usable(const struct place_room *stores, uint32_t count, uint32_t replicas)
{
	struct tally disks = {0}, hosts = {0};

	XBD_ASSERT(replicas > 0 && replicas <= XBD_REPLICAS_MAX);
	for (uint32_t i = 0; i < count; i++) {
		uint64_t on_host = 0;

		add(&disks, stores[i].free);
		if (!is_first_of_host(stores, i))
			continue;
		for (uint32_t k = i; k < count; k++)
			on_host += stores[k].host == stores[i].host ? stores[k].free : 0;
		add(&hosts, on_host);
	}
	/* With fewer hosts than replicas, each host gets at least one. */
	return min_u64(count_fitting(&disks, replicas),
		       count_fitting(&hosts, (uint32_t)min_u64(replicas, hosts.count)));
}
