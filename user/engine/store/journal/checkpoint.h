/* SPDX-License-Identifier: BSD-2-Clause */
/* Checkpoints: changed pages go to the disk, so that the journal is needed no more. */
#ifndef XBD_STORE_CHECKPOINT_H
#define XBD_STORE_CHECKPOINT_H

#include "engine/store/state/pace.h"
#include "engine/store/store.h"
#include "engine/store/table/table.h"

#define CHECKPOINT_BUFS	 16u /* page writes in flight */
#define CHECKPOINT_PAGES 16u /* pages in one of them */

struct checkpoint_buf {
	struct disk_op io; /* first: its done finds the buffer */
	uint8_t *buf;
	bool busy;
	bool optional; /* its pages are of the space map */
};

struct checkpoint {
	uint64_t lsn; /* the journal is needed only after this block */
	bool running;
	bool wanted;			/* a shard waits for the page of a retired one */
	bool may_stop;			/* the store is closing, and no operation waits */
	bool stopped;			/* ... so the rest was left to the next start */
	uint64_t next_lsn;		/* will be `lsn` when this checkpoint has ended */
	uint32_t copy;			/* being written: of the pages 0, 1; of the stamps 2, 3 */
	struct table_cursor table;	/* next page of this copy */
	struct table_cursor batch, end; /* pages that are written together */
	bool last;			/* no other batch follows: shard pages are written, too */
	struct table_wait wait;
	struct pace pace;
	uint32_t shard, inflight;
	struct checkpoint_buf bufs[CHECKPOINT_BUFS];
	void (*done)(struct store *st, int err);
};

/* False while one is running or the superblock is being written, and in a read-only store. */
bool checkpoint_may_start(const struct store *st);
/* Is there so much to write that it shall begin? The rest of the journal lasts as long as it takes.
 */
bool checkpoint_is_due(const struct store *st);
/* The next one rewrites the pages that only opening reads, so that no damaged copy stays. */
void checkpoint_refresh(struct store *st);
/* Starts moving the pages whose two copies are close, if there is room. */
void checkpoint_plan_spread(struct store *st);
/* done(err) is called from an event, or at once when there is nothing to write; may be NULL.
 * -ECANCELED: see `stopped`. */
void checkpoint_start(struct store *st, void (*done)(struct store *st, int err));

#endif
