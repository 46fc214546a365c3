/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Writes when stores are full. Every store keeps room for overwriting, so what matters is whether a
 * write goes to blocks that hold no data yet, or data that a snapshot keeps.
 *
 * Stores report in each LEASED the space that the shard may use. As long as that is more than was
 * written since, on as many stores as a write needs, nothing else happens. Else a write is preceded
 * by a LIST; if one of its blocks holds no data, it waits for the next LEASED, which grants space
 * or ends it with ENOSPC. Nothing was sent then, so nothing has to be undone.
 *
 * Stores may refuse a write all the same: several volumes share them. Then it waits for space, and
 * is tried again; the others go on. When no store has taken it, a new epoch keeps late copies out,
 * and it ends with ENOSPC as well.
 *
 * Both first wait for a while if the caller has offered to free space, or the stores report
 * expendable snapshots.
 */
#ifndef XBD_CO_SPACE_H
#define XBD_CO_SPACE_H

#include "engine/coordinator/state/state.h"

/* A LEASE with this number is sent. */
void co_space_note_question(struct co_shard *sh, uint8_t slot, uint64_t request_number);
/* The answer to the LEASE that was sent at asked_at. */
void co_space_note_answer(struct co_shard *sh, uint8_t slot, const struct xbd_hdr *leased,
			  uint64_t asked_at);
bool co_space_is_full(const struct co_replica *r);
/* Full only because its free space is promised to other shards. */
bool co_space_is_reserved(const struct co_replica *r);

enum co_space_answer {
	SPACE_IS_THERE, /* the write may go on */
	SPACE_IS_SHORT, /* it was refused, or waits */
	SPACE_DEPENDS,	/* ... on whether its blocks hold data: ask */
};
/* Before a write is sent. `writing`: another one to the same blocks is not complete. */
enum co_space_answer co_space_check(struct co_op *op, bool writing);
/* The LIST has come: the operation starts again, and knows now whether it needs space. */
void co_space_note_list(struct co_op *op, bool grows);
/* The write is sent. */
void co_space_use(struct co_op *op);
/* The store has no room for this write. True = its vote is needed, so the write waits for space
 * there. False = the other stores are enough. */
bool co_space_waits_for(struct co_op *op, uint8_t slot);

#endif
