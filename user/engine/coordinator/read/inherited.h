/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which blocks are inherited: a replica's answer shows that by their versions. What was learned is
 * cached for the epoch, so that later reads go straight to the base.
 */
#ifndef XBD_CO_INHERITED_H
#define XBD_CO_INHERITED_H

#include "engine/coordinator/state/state.h"

static inline bool co_has_base(const struct co_op *op)
{
	return op->sh->co->base.fetches && !op->req->in_book;
}

/* The range of versions that flattening copies. */
uint64_t co_inherited_lowest(const struct co_shard *sh);
uint64_t co_inherited_highest(const struct co_shard *sh);

/* An EXTENTS for which regions count as holes if all their versions are lower. */
static inline bool co_inherited_wants_changes(const struct co_op *op)
{
	return op->req->step == REQ_FLATTENS && co_has_base(op) && co_inherited_lowest(op->sh);
}

/* Block `idx` of the operation has this version, which is current. True: it is inherited, and was
 * added to op->read.inherited. */
bool co_inherited_note_version(struct co_op *op, uint32_t idx, uint64_t version);
/* Those of the operation's `blocks` that are known to be inherited. */
uint32_t co_inherited_find_known(const struct co_op *op, uint32_t blocks);
/* Drops what is cached of the region. */
void co_inherited_forget(struct co_shard *sh, uint32_t region);
/* False = it is no answer to a question of this part. */
bool co_inherited_receive_list(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);

#endif
