/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/headroom.h"

#define RATE_MIN       (8ull << 20) /* bytes/s: redundancy comes back under any load */
#define RATE_MAX       (4ull << 30)
#define RUN_MIN	       2u
#define IDLE_NS	       (100 * NS_MS) /* without a request: there are no clients */
#define PAUSE_NS       (100 * NS_MS)
#define PAUSE_MAX_NS   (500 * NS_MS)
#define PAUSE_EVERY_NS (2000 * NS_MS)
#define RATE_START     (32ull << 20)
#define RESTART_NS     (1000 * NS_MS) /* without resync: the next one begins at RATE_START */
/* However few requests there are, the rate at least doubles in these times. */
#define START_GROWTH_NS (200 * NS_MS)
#define GROWTH_NS	(8000 * NS_MS)

/* Steps of 1/16 up and a 99th of that down settle where one sample in 100 is above. */
static void track_tail(uint64_t *tail_ns, uint64_t ns)
{
	if (!*tail_ns)
		*tail_ns = ns;
	else if (ns > *tail_ns)
		*tail_ns += *tail_ns / 16 + 1;
	else
		*tail_ns -= *tail_ns / (16 * 99ull);
}

/* If even the lowest rate seems too much, the load may have changed: measure it without resync. */
static void slow_down(struct co *co, uint64_t latency_ns)
{
	struct co_headroom *h = &co->headroom;

	h->starting = false;
	h->bytes_per_s -= h->bytes_per_s / 8;
	if (h->bytes_per_s > RATE_MIN)
		return;
	h->bytes_per_s = RATE_MIN;
	if (h->paused_at && co->now - h->paused_at < PAUSE_EVERY_NS)
		return;
	h->paused_at = co->now;
	h->next_at = co->now + min_u64(PAUSE_NS + 2 * latency_ns, PAUSE_MAX_NS);
}

/* A 320th of the step down: the rate settles where 0.3 % of the requests are slow. */
static void speed_up(struct co_headroom *h, uint64_t since_ns)
{
	uint64_t step = h->bytes_per_s / (8 * 320ull);
	uint64_t by_time = h->bytes_per_s * min_u64(since_ns, IDLE_NS) /
			   (h->starting ? START_GROWTH_NS : GROWTH_NS);

	h->bytes_per_s = min_u64(h->bytes_per_s + max_u64(step, by_time), RATE_MAX);
}

void co_headroom_note_request(struct co *co, const struct co_req *req)
{
	struct co_headroom *h = &co->headroom;
	uint64_t *tail_ns = &h->tail_ns[req->kind == CO_WRITE], ns = co->now - req->start_ns;
	bool met_resync = co->runs.used || co->runs.ended_at > req->start_ns;

	if (!h->request_at || (!met_resync && co->now - co->runs.ended_at >= RESTART_NS)) {
		h->bytes_per_s = RATE_START;
		h->starting = true;
		h->request_at = co->now;
	}
	if (!met_resync)
		track_tail(tail_ns, ns);
	if (met_resync && ns > *tail_ns + *tail_ns / 2)
		slow_down(co, ns);
	else if (co->now - co->runs.ended_at < RESTART_NS || met_resync)
		speed_up(h, co->now - h->request_at);
	h->request_at = co->now;
}

bool co_has_clients(const struct co *co)
{
	return co->headroom.request_at && co->now - co->headroom.request_at < IDLE_NS;
}

uint64_t co_headroom_next_at(const struct co *co)
{
	return min_u64(co->headroom.next_at, co->headroom.request_at + IDLE_NS);
}

/* What the rate allows in half the time of a slow request. */
uint32_t co_headroom_run_blocks(const struct co *co)
{
	const struct co_headroom *h = &co->headroom;
	uint64_t tail_ns = NS_S, blocks;

	if (!co_has_clients(co))
		return XBD_OP_BLOCKS;
	for (unsigned i = 0; i < 2; i++)
		if (h->tail_ns[i])
			tail_ns = min_u64(tail_ns, h->tail_ns[i]);
	blocks = h->bytes_per_s / XBD_BLOCK_SIZE * tail_ns / (2 * NS_S);
	return blocks < RUN_MIN ? RUN_MIN : (uint32_t)min_u64(blocks, XBD_OP_BLOCKS);
}

void co_headroom_use(struct co *co, uint32_t bytes)
{
	struct co_headroom *h = &co->headroom;
	uint64_t ns;

	if (!co_has_clients(co))
		return;
	ns = bytes * NS_S / h->bytes_per_s;
	/* a late timer is made up for, by at most one run */
	h->next_at = (h->next_at + ns > co->now ? h->next_at : co->now - ns) + ns;
}
