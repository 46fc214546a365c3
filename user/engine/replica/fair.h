/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shares a disk among volumes. A disk serves its queue in order, so a volume's share is its share
 * of that queue. While several volumes use a disk that is slower than its targeted latency, each
 * may have only `depth` of cost at the disk; its other operations wait here.
 *
 * The depth is adjusted in rounds, so that latency stays near the target: FAIR_TARGET_NS, or 1.5
 * times what the disk needs at depth 1, which is measured again every few seconds.
 */
#ifndef XBD_REPLICA_FAIR_H
#define XBD_REPLICA_FAIR_H

#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"
#include "base/time.h"
#include "base/uuid.h"

#define FAIR_TARGET_NS	 (4 * NS_MS)
#define FAIR_WAIT_MAX_NS NS_S /* then an operation starts, even if earlier ones hang */
#define FAIR_FLOWS	 64u /* further volumes that are busy at the same time share the last one */

/* The operations of one volume. */
struct fair_flow {
	struct xbd_uuid volume;
	struct list waiting;
	uint32_t running; /* cost */
	uint64_t round;	  /* the last one in which it had an operation */
};

struct fair_op {
	struct list_node link;
	struct fair_flow *flow; /* NULL = not shared */
	uint32_t cost;
	uint64_t since_ns; /* waiting or running */
};

struct fair {
	void (*start)(void *ctx, struct fair_op *op);
	void *ctx;
	struct fair_flow flows[FAIR_FLOWS];
	uint32_t nflows, nwaiting;
	uint32_t depth;	       /* UINT32_MAX = no limit */
	uint32_t probed_depth; /* not 0: this round measures base_ns; the depth before it */
	uint64_t probed_ns;    /* ... and the latency */
	uint64_t base_ns, base_expires_at;
	uint64_t changed_at; /* last large reduction; earlier operations are not measured */
	struct {
		uint64_t number, began_at, latency_ns;
		uint32_t samples, flows, deepest;
		bool limited;
	} round;
};

void fair_init(struct fair *f, void (*start)(void *ctx, struct fair_op *op), void *ctx);
/* Starts the operation now or later. *hint belongs to the caller's shard, and speeds this up. */
void fair_submit(struct fair *f, uint64_t now_ns, struct fair_op *op, const struct xbd_uuid *volume,
		 uint32_t blocks, uint8_t *hint);
void fair_complete(struct fair *f, uint64_t now_ns, struct fair_op *op);
/* Starts the waiting operations that may. Once per loop iteration. */
void fair_run(struct fair *f, uint64_t now_ns);
/* Starts all waiting operations. */
void fair_release(struct fair *f, uint64_t now_ns);
uint64_t fair_deadline(const struct fair *f);

#endif
