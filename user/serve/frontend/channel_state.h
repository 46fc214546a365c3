/* SPDX-License-Identifier: BSD-2-Clause */
/* What the block layer knows of a client, in the entry of its parked connection. */
#ifndef XBD_FRONTEND_CHANNEL_STATE_H
#define XBD_FRONTEND_CHANNEL_STATE_H

#include "base/minmax.h"
#include "engine/block/block.h"
#include "sys/io/parcel.h"

static inline json_t *channel_state_save(const struct blk_channel *ch)
{
	return json_pack("{s:I, s:b, s:b, s:b}", "size", (json_int_t)ch->size, "wrote", ch->wrote,
			 "bystander", ch->is_bystander && !ch->is_writing, "fenced", ch->fenced);
}

/* state: NULL for a new client. is_known: the volume knows when the client could last write. */
static inline void channel_state_restore(struct blk_channel *ch, const json_t *state, bool is_known)
{
	if (!state)
		return;
	ch->size = min_u64(ch->size, parcel_number(state, "size"));
	ch->fenced |= parcel_flag(state, "fenced");
	ch->is_bystander = parcel_flag(state, "bystander");
	if (parcel_flag(state, "wrote"))
		blk_channel_adopt_writer(ch, !is_known);
}

#endif
