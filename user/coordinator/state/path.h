/* SPDX-License-Identifier: BSD-2-Clause */
/* Congestion state of the paths to the nodes, shared by all shards, and what waits for them. */
#ifndef XBD_CO_STATE_PATH_H
#define XBD_CO_STATE_PATH_H

#include "base/bits.h"
#include "base/list.h"
#include "core/congestion.h"
#include "core/fragments.h"

#define PATH_BURSTS 4u

/* Data of an unfinished write that counts in a strict window. */
struct co_burst {
	uint64_t sent_at;
	uint64_t request; /* number of the shard's last one: orders what is sent at the same time */
	uint32_t shard, bytes;
};

struct co_path {
	struct congestion writes, reads;
	/* Of struct co_transfer: writes for this node alone. Those that have begun come first. */
	struct list backlog;
	bool backlog_turn; /* a write for all replicas was the last to begin */
	/* Send times of the newest requests that were answered. What was sent later may be queued.
	 */
	uint64_t write_answered, read_answered;
	uint64_t probe_at, probe_ns; /* the next repetition of such a write, and its backoff */
	/* Oldest first. No ACK is due for them: they leave the window with the next lease. */
	struct co_burst burst[PATH_BURSTS];
	uint8_t bursts;
	uint32_t nreads;	   /* in flight. Owner: read/read.c */
	uint64_t read_ns, read_at; /* smoothed latency of reads of data, and its last sample */
	uint64_t read_probe_at;
};

/* One write on its way to one replica. Owner: write/flow.c */
struct co_transfer {
	struct list_node link; /* in co_path.backlog */
	uint64_t sent_at;      /* its last burst */
	uint64_t asked_at;     /* its last repetition */
	uint32_t unsent;       /* bit per block */
	uint8_t flying;	       /* blocks that count in the congestion window */
	uint8_t node, slot;
};

/* Operations that wait for a congestion window, oldest first. */
struct co_queue {
	struct list ops;
	uint64_t look_at; /* UINT64_MAX = not before an answer */
	uint64_t pass;	  /* counts the passes over the list */
};

static inline void co_path_note_write_answer(struct co_path *p, uint64_t sent_at)
{
	p->write_answered = max_u64(p->write_answered, sent_at);
	p->probe_at = p->probe_ns = 0;
}

/* The first `count` blocks of a set, or all of it. */
static inline uint32_t co_first_blocks(uint32_t blocks, unsigned count)
{
	uint32_t rest = blocks;

	if (count >= 32)
		return blocks;
	for (; rest && count; count--)
		rest &= rest - 1;
	return blocks & ~rest;
}

/* congestion_burst() is at least one block. */
static inline bool co_fits_any_burst(uint32_t blocks)
{
	return !(blocks & (blocks - 1));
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

static inline uint32_t co_blocks_bytes(uint64_t blocks)
{
	return count_bits(blocks) * XBD_BLOCK_SIZE;
}

#endif
