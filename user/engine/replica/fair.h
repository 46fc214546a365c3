/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shares a disk among volumes. A disk serves its queue in order, so a volume's share is its share
 * of that queue. While several volumes use a disk that is slower than its targeted latency, each
 * may have only `depth` of cost at the disk; its other operations wait here.
 *
 * The depth is adjusted in rounds, so that latency stays near the target: FAIR_TARGET_NS, or 1.5
 * times the base, which is the latency at depth 1 and is measured again every few seconds. Reads
 * and writes each have a base. A kind that only the deepest volume uses delays no other volume,
 * and has no target.
 *
 * Under group commit latency hardly depends on the depth. So cuts that do not lower the latency
 * are undone, and the target is raised above that latency for a while.
 */
#ifndef XBD_REPLICA_FAIR_H
#define XBD_REPLICA_FAIR_H

#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"
#include "base/minmax.h"
#include "base/time.h"
#include "base/uuid.h"

#define FAIR_TARGET_NS	 (4 * NS_MS)
#define FAIR_WAIT_MAX_NS NS_S /* then an operation starts, even if earlier ones hang */
#define FAIR_COST_BLOCKS 8u
#define FAIR_FLOWS	 64u /* further volumes that are busy at the same time share the last one */

enum fair_kind { FAIR_READ, FAIR_WRITE, FAIR_KINDS };

/* The operations of one volume. */
struct fair_flow {
	struct xbd_uuid volume;
	struct list waiting;
	uint32_t running; /* cost */
	uint64_t round;	  /* the last one in which it had an operation */
	struct fair_usage {
		uint64_t latency_ns[FAIR_KINDS], samples[FAIR_KINDS];
		uint32_t deepest;
		bool limited;
	} usage; /* in this round */
};

/* What a round has measured. */
struct fair_point {
	uint32_t depth;			 /* 0 = nothing */
	uint64_t latency_ns[FAIR_KINDS]; /* mean; 0 = no sample */
	bool is_shared[FAIR_KINDS];	 /* a volume other than the deepest has samples */
};

struct fair_op {
	struct list_node link;
	struct fair_flow *flow; /* NULL = not shared */
	uint32_t cost;
	uint32_t kind;	   /* enum fair_kind */
	uint64_t since_ns; /* waiting or running */
};

struct fair {
	void (*start)(void *ctx, struct fair_op *op);
	void *ctx;
	struct fair_flow flows[FAIR_FLOWS];
	uint32_t nflows, nwaiting;
	uint32_t depth;		 /* UINT32_MAX = no limit */
	bool is_probing;	 /* this round measures base_ns */
	struct fair_point uncut; /* before the probe, or before the cuts that have not helped yet */
	uint32_t useless_rounds;
	uint64_t raised_ns[FAIR_KINDS]; /* targets while an undo holds */
	uint64_t undone_at, undo_ns;	/* the last undo, and for how long it holds */
	uint64_t base_ns[FAIR_KINDS], base_expires_at[FAIR_KINDS];
	uint64_t changed_at; /* last large reduction; earlier operations are not measured */
	struct {
		uint64_t number, began_at;
		uint32_t samples;
	} round;
};

void fair_init(struct fair *f, void (*start)(void *ctx, struct fair_op *op), void *ctx);
void fair_complete(struct fair *f, uint64_t now_ns, struct fair_op *op);
/* Starts the waiting operations that may. Once per loop iteration. */
void fair_run(struct fair *f, uint64_t now_ns);
/* Starts all waiting operations. */
void fair_release(struct fair *f, uint64_t now_ns);
uint64_t fair_deadline(const struct fair *f);
uint8_t fair_find_flow(struct fair *f, const struct xbd_uuid *volume);

static inline void fair_start(struct fair *f, uint64_t now_ns, struct fair_op *op)
{
	struct fair_flow *flow = op->flow;

	flow->running += op->cost;
	flow->usage.deepest = (uint32_t)max_u64(flow->usage.deepest, flow->running);
	op->since_ns = now_ns;
	f->start(f->ctx, op);
}

/* Starts the operation now or later. *hint belongs to the caller's shard, and speeds this up. */
static inline void fair_submit(struct fair *f, uint64_t now_ns, struct fair_op *op,
			       const struct xbd_uuid *volume, enum fair_kind kind, uint32_t blocks,
			       uint8_t *hint)
{
	if (*hint >= f->nflows || !uuid_equal(&f->flows[*hint].volume, volume))
		*hint = fair_find_flow(f, volume);
	*op = (struct fair_op){.flow = &f->flows[*hint],
			       .cost = 1 + blocks / FAIR_COST_BLOCKS,
			       .kind = kind,
			       .since_ns = now_ns};
	if (op->flow->running < f->depth && list_is_empty(&op->flow->waiting)) {
		fair_start(f, now_ns, op);
		return;
	}
	list_append(&op->flow->waiting, &op->link);
	f->nwaiting++;
}

#endif
