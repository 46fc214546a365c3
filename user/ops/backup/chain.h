/* SPDX-License-Identifier: BSD-2-Clause */
/* The streams that a restore of one volume reads, into a volume or an image. */
#ifndef XBD_OPS_BACKUP_CHAIN_H
#define XBD_OPS_BACKUP_CHAIN_H

#include "ops/backup/backup.h"
#include "ops/backup/progress.h"
#include "ops/stream/layers.h"

#define CHAIN_KEYS_MAX (XBD_KEYRING_SLOTS / XBD_KEY_SLOTS)

/* Starts zeroed, except for the first two fields. */
struct backup_chain {
	struct restores *all;
	struct restore *r;
	struct layers layers;
	struct backup *first;
	struct xbd_stream_header *headers;
	struct xbd_book_keys keys[CHAIN_KEYS_MAX];
	struct backup_progress progress;
	uint64_t read_before; /* bytes of the newer streams */
};

void backup_chain_free(struct backup_chain *c);
/* Reads and checks the headers. The keys are those of the chain and of the newest backup. */
int backup_chain_read(struct cluster *cl, struct backup_chain *c);
/* If there are too many, the oldest go. */
void backup_chain_add_keys(struct backup_chain *c, const struct xbd_book_keys *keys);
/* Renews the holds, and reports. bytes: read of the current stream. */
void backup_chain_note_progress(struct backup_chain *c, uint64_t bytes);
/* The same as transfer.progress, with the chain as transfer.ctx. */
struct transfer;
int backup_chain_follow(struct transfer *t);
/* After an error with layers.is_damaged: marks the backup, and names it. */
int backup_chain_explain_damage(struct cluster *cl, const struct backup_chain *c, int err);

#endif
