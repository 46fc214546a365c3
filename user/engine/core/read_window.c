/* SPDX-License-Identifier: BSD-2-Clause */
/* Blocks are requested in bursts, limited by the window of their node and the one for all nodes. */
#include "engine/core/reads.h"

#define PROBE_TRIES 2u

void read_paths_init(struct read_paths *all, uint64_t rto_min_ns, uint64_t *random)
{
	*all = (struct read_paths){.look_at = UINT64_MAX, .rto_min_ns = rto_min_ns};
	all->random = random;
	list_init(&all->waiting);
	congestion_init(&all->window, CONGESTION_FOREGROUND);
	for (unsigned i = 0; i < READ_NODES_MAX; i++)
		congestion_init(&all->node[i].window, CONGESTION_FOREGROUND);
}

void read_paths_set_local(struct read_paths *all, uint32_t node, bool is_local)
{
	XBD_ASSERT(node < READ_NODES_MAX);
	all->node[node].is_local = is_local;
	all->has_local |= is_local;
}

static inline uint32_t next_burst(const struct read_paths *all, const struct read_attempt *a,
				  uint32_t todo, const struct congestion *node)
{
	uint32_t blocks = todo & ~a->asked;
	uint64_t bytes;

	/* A shaper with a small queue drops a long reply whole, and would do so each time. */
	if (a->tries >= PROBE_TRIES)
		return a->asked ? 0 : blocks_first(todo, 1);
	if (blocks_fit_any_burst(blocks))
		return blocks;
	bytes = min_u64(congestion_burst(node), congestion_burst(&all->window));
	return blocks_first(blocks, (unsigned)bytes / XBD_BLOCK_SIZE);
}

/* The window for all nodes is not paced: their round trips differ. */
static inline bool may_request(struct read_paths *all, const struct congestion *node, uint64_t now,
			       uint32_t bytes)
{
	uint64_t at = congestion_send_at(node, bytes, 0);

	if (congestion_send_at(&all->window, bytes, 0) == UINT64_MAX)
		return false;
	if (at > now)
		all->look_at = min_u64(all->look_at, at);
	return at <= now;
}

uint8_t read_open_slots(const struct read_sources *s, const struct read_attempt *a, uint64_t now,
			uint32_t todo, uint8_t slots)
{
	struct read_paths *all = s->paths;

	FOR_BITS (i, slots) {
		const struct congestion *node = &s->path[i]->window;

		if (!may_request(all, node, now, blocks_bytes(next_burst(all, a, todo, node))))
			slots &= (uint8_t)~bit64(i);
	}
	return slots;
}

uint32_t read_take_blocks(struct read_paths *all, struct read_attempt *a, uint64_t now,
			  uint32_t todo, struct list_node *entry)
{
	struct congestion *node = &a->path->window;
	uint32_t blocks = 0;

	for (uint32_t burst; (burst = next_burst(all, a, todo, node)); blocks |= burst) {
		uint32_t bytes = blocks_bytes(burst);

		if (!may_request(all, node, now, bytes))
			break;
		congestion_sent(node, now, bytes);
		congestion_sent(&all->window, now, bytes);
		a->asked |= burst;
		a->asked_at = now;
	}
	a->in_bursts |= blocks != todo;
	if (todo & ~a->asked)
		read_enqueue(all, entry, true);
	else
		read_dequeue(entry);
	return blocks;
}

static void look_now(struct read_paths *all, uint64_t now)
{
	if (!list_is_empty(&all->waiting))
		all->look_at = now;
}

void read_note_data(struct read_paths *all, struct read_attempt *a, uint64_t now, uint32_t todo,
		    uint64_t sent_at)
{
	uint32_t bytes = blocks_bytes(a->asked & ~todo);

	/* A slow store answers the first request. A reply to the retransmission proves a loss. */
	if (a->suspect && sent_at > a->suspect_at) {
		congestion_lost(&a->path->window, now, blocks_bytes(a->suspect), a->suspect_at);
		/* Losses of a single node are its own: its link, or its port. */
		if (all->last_lossy != a->path &&
		    (!a->path->window.lossy_percent || congestion_has_queue(&all->window)))
			congestion_lost(&all->window, now, blocks_bytes(a->suspect), a->suspect_at);
		all->last_lossy = a->path;
		a->suspect = 0;
	}
	a->suspect &= todo;
	if (!bytes)
		return;
	a->asked &= todo;
	congestion_acked(&a->path->window, now, bytes);
	congestion_acked(&all->window, now, bytes);
	look_now(all, now);
}

void read_forget(struct read_paths *all, struct read_attempt *a, uint64_t now)
{
	if (a->asked) {
		congestion_forget(&a->path->window, blocks_bytes(a->asked));
		congestion_forget(&all->window, blocks_bytes(a->asked));
	}
	a->asked = a->suspect = 0;
	look_now(all, now);
}

void read_end(struct read_paths *all, struct read_attempt *a, uint64_t now)
{
	XBD_ASSERT(a->path->nreads > 0);
	a->path->nreads--;
	read_forget(all, a, now);
}
