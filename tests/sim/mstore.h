/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Model of a store: what store.h promises, in memory, with random times. The medium (struct mdisk)
 * outlives crashes of its node. An operation takes effect on the medium at one moment and its
 * completion reaches the process later; a crash in between keeps the effect and loses the
 * completion; a crash before it keeps any part of a multi-block write.
 *
 * The same tables shadow a real store (see rstore.c), for the fault atlas and the audits.
 */
#ifndef SIM_MSTORE_H
#define SIM_MSTORE_H

#include "sim.h"
#include "engine/store/store.h"

/* Blocks that repairs may still fill on a full disk. */
#define MSTORE_SPARE 64u

#define MSTORE_BOOK_REGIONS (XBD_BOOK_BLOCKS / XBD_REGION_BLOCKS)

struct mblock {
	uint64_t ver;
	uint8_t *data; /* NULL = zeroes */
	uint32_t crc;
	uint8_t flags;	      /* XBD_F_TRIM */
	bool rot;	      /* content damaged */
	bool bad;	      /* ... and the store knows */
	bool is_last;	      /* the only good copy when its store learned that it has left */
	bool unsure;	      /* shadow: a crash may have changed it */
	bool is_repaired;     /* shadow: its last change was a REPAIR */
	uint64_t at;	      /* shadow: when it was written */
	struct mblock *older; /* the versions that cuts see, in descending order */
};

struct mregion {
	struct mblock b[XBD_REGION_BLOCKS];
};

struct mshard {
	bool used, want;   /* want: shadow of `used`, while an operation runs */
	bool kept;	   /* shadow: the store must hold what it held before its restart */
	uint32_t nregions; /* of data; MSTORE_BOOK_REGIONS follow them in `region` */
	uint64_t state_at; /* when the last change of state takes effect */
	struct xbd_state state;
	struct mregion **region;
	struct xbd_cut *cut; /* in ascending order, without `kept` and XBD_CUT_F_DAMAGED */
	uint32_t ncuts, cuts_max;
	uint32_t nkept;	  /* older versions */
	uint64_t walk_at; /* then those go that no cut sees; 0 = there are none */
};

struct mop {
	struct store_op *op;
	struct store *st;
	struct mdisk *disk;
	struct mop *prev, *next;
	uint64_t begun_at; /* by its host's clock */
	uint32_t gen;
	uint8_t host;
	bool applied;
	struct xbd_state state;
};

struct mdisk {
	struct sim *sim;
	uint8_t host;
	struct xbd_uuid uuid;
	uint64_t boot, crash_boot;
	bool is_stopped; /* by a clean shutdown */
	bool failed;
	bool any_bad;  /* a read has found damage, once */
	bool full;     /* takes only so many blocks more that hold no data yet: */
	uint32_t room; /* ... by writes, and as many again by repairs */
	bool witness;
	struct xbd_revision revision;
	struct store_forgotten gone; /* what it says of shards that it forgot */
	uint32_t rolled[SHARDS_MAX]; /* an old copy: synced again only above this epoch */
	uint32_t pending;
	struct mop *head;
	struct mshard shard[SHARDS_HELD];
	struct fdisk *fd; /* real store: its disk; NULL = the model is the store */
	bool formatted;
	bool has_reverted; /* blocks, without an error */
	bool was_damaged;  /* at any time, in any way */
	bool damaged;	   /* real store: its metadata */
	bool rot_unknown;  /* ... and contents: which ones is known when it has listed them */
	void *free_data;
};

struct mdisk *mdisk_new(struct sim *s, uint8_t host);
/* The disk does not hold the shard, and never did. */
void mdisk_clear_shard(struct mdisk *d, unsigned shard);
/* What is on it now, on another disk. For real stores: their shadow, see rstore_copy. */
struct mdisk *mdisk_copy(const struct mdisk *d);
/* The block on the medium; NULL = shard not held or never written. */
const struct mblock *mdisk_block(const struct mdisk *d, unsigned shard, uint32_t block);
struct mblock *mdisk_block_make(struct mdisk *d, unsigned shard, uint32_t block);
/* The first block of sh->region[index]. */
uint32_t mshard_region_start(const struct mshard *sh, uint32_t index);
/* The block gets the version and content of block i of the operation. */
void mblock_set(struct mdisk *d, struct mblock *b, const struct store_op *op, uint32_t i);
void mblock_free_data(struct mdisk *d, struct mblock *b);
/* The state of a shard becomes durable. */
void mdisk_set_state(struct mdisk *d, unsigned shard, const struct xbd_state *st);
/* Shard index by id, or -1. */
int sim_shard_index(const struct sim *s, uint32_t id);

/* mhistory.c: cuts and the versions that they see. */
struct xbd_cut *mhistory_find_cut(const struct mshard *sh, uint64_t cut);
/* Does a cut see version `ver` of this block, if `next` is the one above it? */
bool mhistory_sees(const struct mshard *sh, uint32_t block, uint64_t ver, uint64_t next);
/* The version in the view of the cut (0 = live); NULL = none. */
struct mblock *mhistory_view(const struct mdisk *d, unsigned shard, uint32_t block, uint64_t cut);
/* Block i of a WRITE or ZERO, or a REPAIR that has found the version it expects. */
void mhistory_put(struct mdisk *d, unsigned shard, const struct store_op *op, uint32_t i);
/* A write that is older than the live version. */
void mhistory_put_late(struct mdisk *d, unsigned shard, const struct store_op *op, uint32_t i);
int mhistory_cut(struct mdisk *d, unsigned shard, const struct store_op *op);
int mhistory_keep(struct mdisk *d, unsigned shard, const struct store_op *op);
size_t mhistory_list_cuts(const struct mshard *sh, uint64_t from, struct xbd_cut *out, size_t max);
void mhistory_tick(struct mdisk *d);
void mhistory_crash(struct mdisk *d);
bool mhistory_is_damaged(const struct mshard *sh);

/* destroy.c: invariant 23. The disk is about to get this state. */
void destroy_check_state(struct mdisk *d, unsigned shard, const struct xbd_state *st);

/* The model as a store. */
void store_trace(const struct sim *s, unsigned node, const struct store_op *op,
		 const struct xbd_state *st);
void mstore_submit(struct store *st, struct store_op *op);
void mstore_apply(struct sim *s, struct mop *m);
void mstore_done(struct sim *s, struct mop *m);
/* Power is lost: operations under way take effect in any part. Buffers are still there. */
void mstore_crash(struct mdisk *d);

/* shim.c: struct store of store.h as the replica sees it. */
struct store {
	struct sim *sim;
	struct host *host;
	struct mdisk *disk;
	uint32_t gen;
	uint32_t inflight;
	struct rstore *real; /* the real one, NULL = model */
	struct boot *boot;   /* ... and what belongs to it */
	struct xbd_uuid uuid;
};

/* Start the store of a node's disk; `ready` is called when it is open. */
void shim_boot(struct host *h, void (*ready)(struct host *h));
void shim_crash(struct host *h);

#endif
