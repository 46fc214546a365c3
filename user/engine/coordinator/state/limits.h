/* SPDX-License-Identifier: BSD-2-Clause */
/* Limits and times of the coordinator. The assertions below say how they depend on each other. */
#ifndef XBD_CO_LIMITS_H
#define XBD_CO_LIMITS_H

#include "base/time.h"
#include "engine/coordinator/coordinator.h"
#include "engine/core/reads.h"

#define CTL_FIRST_NS  (20 * NS_MS) /* first repetition of a control message */
#define CTL_MAX_NS    (200 * NS_MS)
#define GATHER_NS     (30 * NS_MS) /* wait for more promises once a majority is there */
#define GATHER_MAX_NS (1000 * NS_MS)
#define AWAIT_NS      (3000 * NS_MS) /* ... for a member that is alive, or may have the only copy */
#define UNRESOLVED_NS (5000 * NS_MS) /* a majority is there, but not the right one: ask again */
#define STUCK_NS      (1500 * NS_MS) /* opening without progress: start over */
#define STUCK_MAX_NS  (24000 * NS_MS) /* ... later and later, if the stores are only slow */
#define FAILED_NS     (5000 * NS_MS)  /* a failed store is tried again after that long */
#define JOBS_MIN      16u   /* regions of a shard that can be compared and repaired at a time */
#define HASH_SIZE     4096u /* region hash, power of two */
#define DAMAGED_MAX   256u
#define SCRATCH_MAX   64u /* read-modify-writes at a time */
#define OPENINGS      32u /* the answers of so many shards fit a socket's buffer */
#define CUT_JUMP                                                                                   \
	(1u << 20) /* a snapshot skips so many sequence numbers: a multiple of any ring            \
		    */
#define LEASE_MS       600u
#define LEASE_EVERY_MS 100u
#define REST_AFTER_MS  3000u
#define REST_EVERY_MS  10000u

_Static_assert(CO_NODES_MAX <= 64, "co_effects.send has a bit for each node");
_Static_assert(CO_NODES_MAX <= READ_NODES_MAX, "each node has a path");
_Static_assert(XBD_SLOTS <= 8, "sets of slots are 8 bits wide");
_Static_assert(XBD_REPLICAS_MAX <= XBD_ACKAGG_VOTE_SHIFT,
	       "... and in a word of aggregated acknowledgements, too");
_Static_assert(XBD_OP_BLOCKS <= 32, "co_op_read.todo has a bit for each block");
_Static_assert(XBD_OP_BLOCKS <= XBD_REGION_BLOCKS, "co_op.region: an operation is in two regions");
_Static_assert((HASH_SIZE & (HASH_SIZE - 1)) == 0, "hashes are cut by a mask");
_Static_assert(GATHER_NS <= GATHER_MAX_NS && CTL_FIRST_NS <= CTL_MAX_NS, "patience grows");
_Static_assert(RTO_MAX_NS < DOWN_NS, "a store is asked again before it is taken for down");
_Static_assert(GATHER_MAX_NS < AWAIT_NS && AWAIT_NS < UNRESOLVED_NS,
	       "an opening that waits for promises is not stuck");
_Static_assert(3 * LEASE_EVERY_MS <= LEASE_MS, "a lease outlives the loss of two renewals");
_Static_assert(REST_EVERY_MS + 2000 < XBD_HEARD_REST_MS,
	       "a key that owners use is heard often enough");
_Static_assert(DOWN_NS <= LEASE_MS * NS_MS, "a store is down before its lease is missed");

#endif
