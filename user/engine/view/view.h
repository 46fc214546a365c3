/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Reads one snapshot, with its chain of bases, from any host and without an epoch
 * (proto/snapshots.md). It is a pure state machine like the coordinator, and is driven in the same
 * way. Callbacks must not call it, except that a request's `done` may submit requests.
 *
 *	view.c     requests of the caller, and the public calls
 *	extents.c  which regions may hold data or changes; runs of blocks
 *	locate.c   which snapshot of the chain has each block of a region; the cache of that
 *	reply.c    checks the replies of the stores
 *	query.c    one request to the stores of a shard, and tickets; core/reads.h has the policy
 */
#ifndef XBD_VIEW_H
#define XBD_VIEW_H

#include <stdbool.h>
#include <stdint.h>

#include "engine/coordinator/request.h"
#include "engine/core/codec.h"
#include "engine/core/reads.h"

#define VIEW_VOLUMES_MAX (XBD_BASES_READ + 1)
#define VIEW_NODES_MAX	 READ_NODES_MAX
#define VIEW_NO_BASE	 UINT32_MAX
#define VIEW_EMPTY	 UINT16_MAX /* co_req.older: compare with a volume of zeroes */

struct view;
struct window;

struct view_shard {
	uint32_t id;
	uint8_t node[XBD_REPLICAS_MAX]; /* node index by replica slot; XBD_SLOT_NONE = none */
};

struct view_volume {
	struct xbd_uuid uuid;
	uint32_t shard_blocks;
	uint32_t nshards; /* at least as many as each of its snapshots has */
	struct view_shard *shards;
};

struct view_snapshot {
	struct xbd_uuid id;
	char name[64];
	uint64_t size;	 /* bytes */
	uint32_t volume; /* index in view_config.volume */
	uint32_t nshards;
	uint32_t base;	/* index in view_config.snapshot, or VIEW_NO_BASE */
	uint64_t *cut;	/* by shard index */
	uint64_t *upto; /* likewise, of struct xbd_book_base; only with a base */
};

/* view_new copies all of it. */
struct view_config {
	struct view_volume volume[VIEW_VOLUMES_MAX];
	uint32_t nvolumes;
	/* The first is the one that is read. The others: bases, and older ones to compare with. */
	struct view_snapshot *snapshot;
	uint32_t nsnapshots;
	uint32_t timeout_ms;	/* of a request whose stores are silent; 0 = it waits for ever */
	uint32_t cache_regions; /* of which the blocks' places are remembered; 0 = 16 MiB worth */
	uint64_t seed;		/* random: request numbers must differ from an earlier reader's */
	uint64_t
		*serial; /* borrowed: counts the requests of all readers on a socket; NULL = none */
	struct window *all_reads; /* borrowed: co_lane_all_reads(); NULL = it has its own */
};

struct view_effects {
	void (*send)(void *ctx, uint32_t node, const struct xbd_send *s);
	/* Decrypts block number `block` of the volume in place. NULL: reads return it as stored. */
	void (*decrypt)(void *ctx, uint64_t block, uint8_t *data);
	/* No known store of a shard serves it: read the metadata again, then call view_move or
	 * view_fail. At most once a second. May be NULL. */
	void (*look_up)(void *ctx);
	/* As in struct co_effects, for view_tick. */
	void (*wake)(void *ctx);
};

/* Counters: X(name, text) */
#define VIEW_COUNTERS(X)                                                                           \
	X(reads, "read operations completed")                                                      \
	X(read_bytes, "bytes read")                                                                \
	X(sends, "messages sent")                                                                  \
	X(read_retries, "requests retried on the same or another replica")                         \
	X(bad_blocks, "damaged blocks reported by replicas")                                       \
	X(lists, "regions listed")                                                                 \
	X(failures, "requests that failed")

struct view_counters {
#define X(name, text) uint64_t name;
	VIEW_COUNTERS(X)
#undef X
};

struct view_status {
	struct view_counters counters;
	uint64_t silent_nodes; /* bits: their last request timed out */
	uint64_t oldest_ms;    /* age of the request that has waited longest */
	int error;	       /* of view_fail, or -ENODATA while a shard is whole nowhere */
};

/* NULL = no memory, or a configuration that is inconsistent or more than XBD_BASES_READ deep. */
struct view *view_new(const struct view_config *cfg, const struct view_effects *effects, void *ctx);
/* Unfinished requests are forgotten: end them first with view_fail and view_tick. */
void view_free(struct view *v);
/* Borrowed: co_lane_reads() of the node. NULL, as at first: it has its own. */
void view_set_window(struct view *v, uint32_t node, struct window *reads);

/*
 * READ, MAP, EXTENTS and FLUSH, by the rules of coordinator/request.h. Any number may be submitted.
 * Blocks beyond the snapshot's size read as zeroes. Errors: -EIO (no good copy of a block),
 * -ENODATA (whole on no store), -ETIMEDOUT, -EROFS, -EINVAL, or that of view_fail.
 *
 * EXTENTS with req->older, the index of an older snapshot of the same volume, of the snapshot
 * that the volume was cloned from, or VIEW_EMPTY, finds
 * the changed blocks, at a cost that follows the changes. Their runs have CO_MAP_CHANGED, with
 * CO_MAP_ZERO and CO_MAP_HOLE as in the newer snapshot; the other runs have state 0. A block has
 * changed if the two snapshots have it from different writes, unless it is zeroes by flag in both.
 * So blocks that a flattening copied count as changed.
 */
void view_submit(struct view *v, uint64_t now_ns, struct co_req *req);
/* After a READ: bit i = its block i is zeroes by flag, so it is not ciphertext. */
static inline uint32_t view_zero_blocks(const struct co_req *req)
{
	return (uint32_t)req->seq;
}

/* Is this message a reply to a reader? A coordinator on the same socket must not get it. */
static inline bool view_is_reply(const struct xbd_hdr *h)
{
	return h->type == XBD_T_VIEW_R ||
	       (XBD_VER_EPOCH(h->ver) == 0 &&
		(h->type == XBD_T_DATA || h->type == XBD_T_LIST_R || h->type == XBD_T_REGIONS_R));
}
/* Is it the reply to a query of this reader? */
bool view_awaits(struct view *v, const struct xbd_hdr *h);
/* May a reply of this node that belongs to no query be for this reader? */
bool view_is_asking(const struct view *v, uint32_t node);
/* Replies to other readers are ignored. */
void view_receive(struct view *v, uint64_t now_ns, uint32_t node, const struct xbd_msg *m);
/* Timers, and the `done` of finished requests: call it after each batch of submits and messages. */
void view_tick(struct view *v, uint64_t now_ns);
/* UINT64_MAX = not before an event; 0 = now. */
uint64_t view_deadline(const struct view *v);

/* Is the node on this host? Reads then prefer it. */
void view_set_local(struct view *v, uint32_t node, bool is_local);
/* The shards of this volume are now on these nodes. */
void view_move(struct view *v, const struct view_volume *volume);
/* While the places may be outdated, a shard that none of its nodes has is waited for. */
void view_doubt_places(struct view *v, bool are_doubtful);
/* All requests fail with `err` from now on, or with 0 no longer. */
void view_fail(struct view *v, int err);

bool view_is_idle(const struct view *v);
struct view_status view_status(const struct view *v, uint64_t now_ns);

#endif
