/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shared by the files of the block layer. Each calls only those listed before it:
 *   pool      parts and their buffers
 *   turns     the volumes of one loop share its time
 *   merge     parts go to the volume; misaligned writes are merged
 *   limit     parts wait for the rate limits
 *   order     late writes, and writers on several machines
 *   path_end  how a path dies
 *   hold      parts wait for a handover; fencing of old writers
 *   part      splitting, copying and completion
 *   extents   the EXTENTS request
 *   device    channels, their queues, and the loop iteration
 *   path      the paths of multipath clients, above channels
 */
#ifndef XBD_BLOCK_PRIVATE_H
#define XBD_BLOCK_PRIVATE_H

#include "base/time.h"
#include "engine/block/device.h"

#define BLK_BLOCK_MASK ((uint64_t)XBD_BLOCK_SIZE - 1)

/* The next blk_run serves the channel. */
static inline void blk_schedule(struct blk_channel *ch)
{
	if (!list_is_linked(&ch->ready_link))
		list_append(&ch->blk->ready, &ch->ready_link);
}

static inline void blk_wake_channel(struct blk_channel *ch)
{
	blk_schedule(ch);
	if (ch->ops->wake)
		ch->ops->wake(ch);
}

static inline bool blk_is_change(const struct blk_part *part)
{
	return part->req.kind == CO_WRITE || part->req.kind == CO_TRIM || part->req.kind == CO_ZERO;
}

/* It has held parts. A client whose probe fails for half a second no longer waits for them. */
static inline bool blk_is_waiting(const struct blk_channel *ch)
{
	return !list_is_empty(&ch->held) && !ch->fenced &&
	       !(ch->unconfirmed_ns && *ch->blk->cfg.now_ns - ch->unconfirmed_ns > 500 * NS_MS);
}

/* turns.c */
#define BLK_PART_COST XBD_BLOCK_SIZE /* of credit, besides its data */
void blk_turns_init(struct blk *b);
/* The channel waits for the credit of a later iteration. */
void blk_yield(struct blk_channel *ch);

/* merge.c */
void blk_merge_part(struct blk *b, struct blk_part *part);
void blk_merge_run(struct blk *b);
bool blk_merge_is_due(const struct blk *b);

/* limit.c */
void blk_limit_part(struct blk *b, struct blk_part *part);
void blk_limit_run(struct blk *b);
uint64_t blk_limit_deadline(const struct blk *b);

/* order.c */
/* Another client may have taken the place of this one. */
void blk_doubt_channel(struct blk_channel *ch);
/* Unless ch->may_write, before each part runs. False: it is held, or fails if it has a result. */
bool blk_order_part(struct blk_part *part);

/* path_end.c */
#define FOR_BLK_PATHS(p, b) LIST_FOR_EACH (struct blk_path, p, &(b)->paths, link)
void blk_path_set_expiry(struct blk_path *p, uint64_t expires_at);
void blk_end_active_paths(struct blk *b, const char *cause);
void blk_expire_paths(struct blk *b);

/* hold.c */
void blk_dispatch(struct blk_part *part);
/* The volume has completed the part. True: it is held for another attempt. */
bool blk_hold_if_fenced(struct blk_part *part);
/* Resumes, fails or keeps the channel's held parts. */
void blk_run_held(struct blk_channel *ch);

/* part.c */
/* A part of `req` whose buffer holds `bytes`. NULL: the channel waits for a buffer. */
struct blk_part *blk_part_new(struct blk_request *req, enum co_kind kind, uint64_t offset,
			      uint32_t len, size_t bytes);
void blk_part_send(struct blk_part *part);
void blk_complete(struct blk_request *req);

/* extents.c */
void blk_extents_start(struct blk_request *req);
/* Requires that no part is outstanding. True: finished; false: it waits for parts or a buffer. */
bool blk_extents_step(struct blk_request *req);
void blk_extents_drop_runs(struct blk_extent_list *l);

#endif
