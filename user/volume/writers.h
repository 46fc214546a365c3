/* SPDX-License-Identifier: BSD-2-Clause */
/* Judges and records the clients of a volume by the table of remote writers in its book. */
#ifndef XBD_VOLUME_WRITERS_H
#define XBD_VOLUME_WRITERS_H

#include "volume/volume.h"

/* For struct blk_config. */
int volume_judge_channel(void *ctx, struct blk_channel *ch, bool is_change);
int volume_record_writer(void *ctx, const struct blk_channel *ch);
/* For struct record_watch_ops. The next change of a remote client then adds the book. */
void volume_allow_book(void *ctx);
/* When the ledger has run. */
void volume_run_writers(struct volume *vol);

/*
 * The last connection of a machine has closed. Only an owner can record that. Otherwise the result
 * has an epoch, and is for the machine's next channel on this host.
 */
struct blk_departure volume_record_departure(struct volume *vol, const struct blk_channel *ch,
					     enum blk_departure_kind kind);

#endif
