/* SPDX-License-Identifier: BSD-2-Clause */
/* The volume's shares of the windows to the nodes, and what waits for them. */
#ifndef XBD_CO_STATE_PATH_H
#define XBD_CO_STATE_PATH_H

#include "base/bits.h"
#include "base/list.h"
#include "engine/core/reads.h"

#define PATH_BURSTS 4u

/* Data of an unfinished write that counts in a strict window. */
struct co_burst {
	uint64_t sent_at;
	uint64_t request; /* number of the shard's last one: orders what is sent at the same time */
	uint32_t shard, bytes;
};

struct co_path {
	struct window_share writes;
	/* Of struct co_transfer: writes for this node alone. Those that have begun come first. */
	struct list backlog;
	uint64_t write_answered;     /* as read_path.answered */
	uint64_t probe_at, probe_ns; /* the next repetition of such a write, and its backoff */
	/* Oldest first. No ACK is due for them: they leave the window with the next lease. */
	struct co_burst burst[PATH_BURSTS];
	uint8_t bursts;
	bool backlog_turn; /* a write for all replicas was the last to begin */
	uint8_t sender;	   /* as by co_set_peer() */
};

_Static_assert(sizeof(struct co_path) == 256, "each write indexes these some twenty times");

/* One write on its way to one replica. Owner: write/flow.c */
struct co_transfer {
	struct list_node link; /* in co_path.backlog */
	uint64_t sent_at;      /* its last burst */
	uint64_t asked_at;     /* its last repetition */
	uint32_t unsent;       /* bit per block */
	uint8_t flying;	       /* blocks that count in the congestion window */
	uint8_t node, slot;
};

/* Writes that wait for a congestion window, oldest first. */
struct co_queue {
	struct list ops;
	struct window_user user; /* also for the backlogs */
};

static inline void co_path_note_write_answer(struct co_path *p, uint64_t sent_at)
{
	p->write_answered = max_u64(p->write_answered, sent_at);
	p->probe_at = p->probe_ns = 0;
}

static inline struct xbd_units co_skip_all_but(uint32_t blocks)
{
	struct xbd_units skip = {{UINT64_MAX, UINT64_MAX}};

	for (; blocks; blocks &= blocks - 1) {
		unsigned unit = (unsigned)__builtin_ctz(blocks) * FRAG_UNITS;

		skip.bits[unit / 64] &= ~(((1ull << FRAG_UNITS) - 1) << unit % 64);
	}
	return skip;
}

#endif
