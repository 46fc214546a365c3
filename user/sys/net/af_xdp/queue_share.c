/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/af_xdp/queue_share.h"

#include <arpa/inet.h>
#include <stdbool.h>
#include <string.h>

#include "base/assert.h"

#define FRAMES_MIN   256u
#define BUSY_PACKETS 64u

/* By port, then by address: no two stores have both. */
static bool comes_first(const struct xbd_store *a, const struct xbd_store *b)
{
	if (a->at.port != b->at.port)
		return ntohs(a->at.port) < ntohs(b->at.port);
	return memcmp(&a->at.a, &b->at.a, sizeof(a->at.a)) < 0;
}

/* Of the queues in `left`, one in `sharers`. */
static uint64_t fair_share(uint64_t left, uint32_t rank, uint32_t sharers)
{
	uint64_t mine = 0;

	for (uint32_t q = 0, n = 0; q < XBD_QUEUES_MAX; q++)
		if (left >> q & 1 && n++ % sharers == rank)
			mine |= 1ull << q;
	return mine;
}

uint64_t queue_share(const struct xbd_store *stores, uint32_t me, uint32_t queues)
{
	const struct xbd_store *my = &stores[me];
	uint64_t all = queues < XBD_QUEUES_MAX ? (1ull << queues) - 1 : UINT64_MAX;
	uint64_t taken = 0, taken_before = 0;
	uint32_t rank = 0, sharers = 1;

	XBD_ASSERT(me < XBD_STORES_MAX);
	for (const struct xbd_store *s = stores; s < stores + XBD_STORES_MAX; s++) {
		if (s == my || !s->at.port)
			continue;
		taken |= s->wanted;
		taken_before |= comes_first(s, my) ? s->wanted : 0;
		sharers += !s->wanted;
		rank += !s->wanted && comes_first(s, my);
	}
	return my->wanted ? my->wanted & all & ~taken_before
			  : fair_share(all & ~taken, rank, sharers);
}

uint32_t queue_frames(uint32_t frames, uint32_t count)
{
	for (uint32_t n = QUEUES_FULL; n < count && n < QUEUES_SOCKETS && frames > FRAMES_MIN;
	     n *= 2)
		frames /= 2;
	return frames;
}

/* Of a set that is not empty; of equal ones the lowest if is_busiest, else the highest. */
static uint32_t find_extreme(uint64_t set, const uint32_t *packets, bool is_busiest)
{
	uint32_t found = (uint32_t)__builtin_ctzll(set);

	for (uint32_t q = found; q < XBD_QUEUES_MAX; q++)
		if (set >> q & 1 && (packets[q] > packets[found]) == is_busiest)
			found = q;
	return found;
}

uint64_t queue_choose(uint64_t share, uint64_t open, const uint32_t *packets)
{
	uint64_t chosen = share & open, left;
	uint32_t busiest, idlest;

	while ((left = share & ~chosen) && __builtin_popcountll(chosen) < (int)QUEUES_SOCKETS)
		chosen |= left & -left;
	if (!left || !packets)
		return chosen;
	busiest = find_extreme(left, packets, true);
	idlest = find_extreme(chosen, packets, false);
	if (packets[busiest] >= BUSY_PACKETS && packets[busiest] / 4 > packets[idlest])
		chosen ^= 1ull << busiest | 1ull << idlest;
	return chosen;
}
