/* SPDX-License-Identifier: BSD-2-Clause */
/* Blocks are requested in bursts, limited by the window of their node and the one for all nodes. */
#include "engine/core/reads.h"

#define PROBE_TRIES 2u

void read_paths_init(struct read_paths *all, uint64_t rto_min_ns, uint64_t *random,
		     void (*wake)(void *ctx), void *ctx)
{
	*all = (struct read_paths){.rto_min_ns = rto_min_ns};
	all->random = random;
	list_init(&all->waiting);
	window_user_init(&all->user, wake, ctx);
	all->share.user = &all->user;
	all->share.is_unpaced = true; /* the round trips of the nodes differ */
	for (unsigned i = 0; i < READ_NODES_MAX; i++)
		all->node[i].share.user = &all->user;
}

static void look_now(struct read_paths *all, uint64_t now)
{
	if (!list_is_empty(&all->waiting))
		all->user.look_at = now;
}

void read_paths_bind(struct read_paths *all, uint32_t node, struct window *w)
{
	XBD_ASSERT(node < READ_NODES_MAX);
	if (all->node[node].share.window != w)
		look_now(all, 0);
	window_bind(&all->node[node].share, w);
}

void read_paths_unbind(struct read_paths *all)
{
	all->user.wake = NULL;
	window_bind(&all->share, NULL);
	for (unsigned i = 0; i < READ_NODES_MAX; i++)
		window_bind(&all->node[i].share, NULL);
}

void read_paths_set_local(struct read_paths *all, uint32_t node, bool is_local)
{
	XBD_ASSERT(node < READ_NODES_MAX);
	all->node[node].is_local = is_local;
	all->has_local |= is_local;
}

static inline uint32_t next_burst(const struct read_paths *all, const struct read_attempt *a,
				  uint32_t todo, const struct window_share *node)
{
	uint32_t blocks = todo & ~a->asked;
	uint64_t bytes;

	/* A shaper with a small queue drops a long reply whole, and would do so each time. */
	if (a->tries >= PROBE_TRIES)
		return a->asked ? 0 : blocks_first(todo, 1);
	if (blocks_fit_any_burst(blocks))
		return blocks;
	bytes = min_u64(congestion_burst(window_congestion(node)),
			congestion_burst(window_congestion(&all->share)));
	return blocks_first(blocks, (unsigned)bytes / XBD_BLOCK_SIZE);
}

static inline bool may_request(struct read_paths *all, struct window_share *node, uint64_t now,
			       uint32_t bytes)
{
	return window_has_room(&all->share, now, bytes) && window_may_send(node, now, bytes, 0);
}

uint8_t read_open_slots(const struct read_sources *s, const struct read_attempt *a, uint64_t now,
			uint32_t todo, uint8_t slots)
{
	struct read_paths *all = s->paths;

	FOR_BITS (i, slots) {
		struct window_share *node = &s->path[i]->share;

		if (!may_request(all, node, now, blocks_bytes(next_burst(all, a, todo, node))))
			slots &= (uint8_t)~bit64(i);
	}
	return slots;
}

uint32_t read_take_blocks(struct read_paths *all, struct read_attempt *a, uint64_t now,
			  uint32_t todo, struct list_node *entry)
{
	struct window_share *node = &a->path->share;
	uint32_t blocks = 0;

	for (uint32_t burst; (burst = next_burst(all, a, todo, node)); blocks |= burst) {
		uint32_t bytes = blocks_bytes(burst);

		if (!may_request(all, node, now, bytes))
			break;
		window_sent(node, now, bytes);
		window_sent(&all->share, now, bytes);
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

void read_note_data(struct read_paths *all, struct read_attempt *a, uint64_t now, uint32_t todo,
		    uint64_t sent_at)
{
	uint32_t bytes = blocks_bytes(a->asked & ~todo);

	/* A slow store answers the first request. A reply to the retransmission proves a loss. */
	if (a->suspect && sent_at > a->suspect_at) {
		struct congestion *node = window_congestion(&a->path->share);
		struct congestion *port = window_congestion(&all->share);

		congestion_lost(node, now, blocks_bytes(a->suspect), a->suspect_at);
		/* Losses of a single node are its own: its link, or its port. */
		if (all->last_lossy != a->path &&
		    (!node->lossy_percent || congestion_has_queue(port)))
			congestion_lost(port, now, blocks_bytes(a->suspect), a->suspect_at);
		all->last_lossy = a->path;
		a->suspect = 0;
	}
	a->suspect &= todo;
	if (!bytes)
		return;
	a->asked &= todo;
	window_acked(&a->path->share, now, bytes);
	window_acked(&all->share, now, bytes);
	look_now(all, now);
}

void read_forget(struct read_paths *all, struct read_attempt *a, uint64_t now)
{
	if (a->asked) {
		window_forget(&a->path->share, now, blocks_bytes(a->asked));
		window_forget(&all->share, now, blocks_bytes(a->asked));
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
