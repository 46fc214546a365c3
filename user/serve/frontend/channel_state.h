/* SPDX-License-Identifier: BSD-2-Clause */
/* What the block layer knows of a client, in the entry of its parked connection. */
#ifndef XBD_FRONTEND_CHANNEL_STATE_H
#define XBD_FRONTEND_CHANNEL_STATE_H

#include <stdlib.h>

#include "base/minmax.h"
#include "engine/block/block.h"
#include "proto/wire.h"
#include "sys/io/parcel_fields.h"

/* Only a writer that awaits its verdict has `epochs` and `line`. The others share the parcel's. */
#define CHANNEL_FIELDS(X)                                                                          \
	X(number, size, "size", REQUIRED)                                                          \
	X(flag, wrote, "wrote", REQUIRED)                                                          \
	X(flag, fenced, "fenced", REQUIRED)                                                        \
	X(flag, is_bystander, "bystander", OPTIONAL)                                               \
	X(json, epochs, "epochs", OPTIONAL)                                                        \
	X(number, line, "line", OPTIONAL)
PARCEL_OBJECT(channel_state, CHANNEL_FIELDS)

static inline json_t *writer_save_epochs(const struct writer_record *r)
{
	json_t *epochs = json_array();

	for (uint32_t i = 0; r && i < r->nshards; i++)
		json_array_append_new(epochs, json_integer(r->epoch[i]));
	return epochs;
}

/* As writer_new. Shards up to `unknown_below` that the list lacks were not recorded. */
static inline struct writer_record *writer_restore(const struct xbd_uuid *volume,
						   const json_t *epochs, uint32_t unknown_below)
{
	size_t n = max_u64(json_array_size(epochs), unknown_below);
	struct writer_record *r = n <= XBD_SHARDS_MAX ? writer_new(volume, (uint32_t)n) : NULL;

	for (size_t i = 0; r && i < n; i++) {
		const json_t *epoch = json_array_get(epochs, i);

		r->epoch[i] = json_is_integer(epoch)
				      ? (uint32_t)min_u64(parcel_read_number(epoch), UINT32_MAX)
				      : WRITER_EPOCH_UNKNOWN;
	}
	return r;
}

static inline json_t *channel_state_save(const struct blk_channel *ch)
{
	json_auto_t *epochs = ch->writer ? writer_save_epochs(ch->writer) : NULL;

	return channel_state_write(
		&(struct channel_state){.size = ch->size,
					.wrote = ch->wrote,
					.fenced = ch->fenced,
					.is_bystander = ch->is_bystander && !ch->is_writing,
					.epochs = epochs,
					.line = ch->writer ? ch->writer->line : 0});
}

/* parked: the record in its parcel; NULL for a new client. What is incomplete is fenced. */
static inline void channel_state_restore(struct blk_channel *ch, const json_t *state,
					 const struct writer_record *parked)
{
	struct writer_record *own;
	struct channel_state s;

	if (!parked && !state)
		return;
	if (!parked || !channel_state_read(&s, state)) {
		blk_channel_adopt_writer(ch, NULL);
		return;
	}
	ch->size = min_u64(ch->size, s.size);
	ch->fenced |= s.fenced;
	ch->is_bystander = s.is_bystander;
	own = s.epochs ? writer_restore(&parked->volume, s.epochs, 0) : NULL;
	if (own)
		own->line = s.line;
	if (s.wrote)
		blk_channel_adopt_writer(ch, s.epochs ? own : parked);
	free(own);
}

#endif
