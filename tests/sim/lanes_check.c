/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/state.h"
#include "lanes.h"

#define STARVED_NS (2000 * MS)

static uint64_t count_writes(const struct co *co, uint32_t node)
{
	uint64_t bytes = 0;

	for (unsigned i = 0; i < co->path[node].bursts; i++)
		bytes += co->path[node].burst[i].bytes;
	for (uint32_t k = 0; k < co->cfg.nshards; k++)
		FOR_WRITES (&co->shards[k], op)
			for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++)
				if (op->write.to[i].node == node)
					bytes += op->write.to[i].flying * XBD_BLOCK_SIZE;
	return bytes;
}

/* `node` NULL: of all nodes. */
static uint64_t count_reads(const struct co *co, const struct read_path *node)
{
	uint64_t bytes = 0;

	LIST_FOR_EACH (const struct co_op, op, &co->reads.list, link)
		if (!node || op->read.attempt.path == node)
			bytes += blocks_bytes(op->read.attempt.asked);
	return bytes;
}

static void check_window(const struct host *h, const struct window *w)
{
	const struct window_share *first = LIST_FIRST(struct window_share, &w->queue, queue);
	uint64_t counted = 0, wanted = 0;

	LIST_FOR_EACH (const struct window_share, s, &w->holders, holder)
		counted += s->in_flight - s->parked;
	LIST_FOR_EACH (const struct window_share, s, &w->queue, queue)
		wanted += s->wanted;
	if (counted != w->congestion.in_flight || wanted != w->wanted)
		sim_fail(h->sim, "a window has %lu bytes and %lu wanted, its shares %lu and %lu",
			 (unsigned long)w->congestion.in_flight, (unsigned long)w->wanted,
			 (unsigned long)counted, (unsigned long)wanted);
	if (first && first->user->look_at == UINT64_MAX)
		sim_fail(h->sim, "nothing wakes the first in the queue of a window");
}

/* True = it waits, with no bytes in the window whose ACK would end that. */
static bool check_share(const struct host *h, const struct window_share *s, uint64_t bytes)
{
	check_window(h, s->window);
	if (h->co->fenced && (s->in_flight != s->parked || list_is_linked(&s->queue)))
		sim_fail(h->sim, "co %u is fenced, and still holds a window", h->inst);
	if (!h->co->fenced && s->in_flight != bytes)
		sim_fail(h->sim, "co %u has %lu bytes in flight, its share %lu", h->inst,
			 (unsigned long)bytes, (unsigned long)s->in_flight);
	return list_is_linked(&s->queue) && !s->in_flight;
}

static void check_wait(const struct host *h, struct window_wait *w, const struct window_share *s,
		       uint64_t bytes)
{
	if (!check_share(h, s, bytes) || w->progress_at != s->progress_at || w->inst != h->inst ||
	    !w->since || lanes_have_pause(h))
		*w = (struct window_wait){h->sim->now, s->progress_at, h->inst};
	if (h->sim->now - w->since > STARVED_NS)
		sim_fail(h->sim, "co %u starves in the queue of a window", h->inst);
}

void lanes_check(struct host *h)
{
	const struct co *co = h->co;

	check_wait(h, &h->waits[0][NODES_MAX], &co->read_paths.share, count_reads(co, NULL));
	for (uint32_t node = 0; node < NODES_MAX; node++) {
		const struct read_path *reads = &co->read_paths.node[node];

		check_wait(h, &h->waits[0][node], &reads->share, count_reads(co, reads));
		check_wait(h, &h->waits[1][node], &co->path[node].writes, count_writes(co, node));
	}
}
