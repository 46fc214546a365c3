/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the reader. */
#ifndef XBD_VIEW_PRIVATE_H
#define XBD_VIEW_PRIVATE_H

#include <errno.h>
#include <string.h>

#include "base/bits.h"
#include "base/list.h"
#include "base/queue.h"
#include "base/time.h"
#include "engine/view/view.h"

#define VIEW_OPS   128u		    /* requests in progress; further ones wait */
#define VIEW_LANES VIEW_VOLUMES_MAX /* queries of one request at a time */
#define QUERY_IDS  2048u	    /* a request number modulo this is the place of its query */

_Static_assert(VIEW_OPS *VIEW_LANES < QUERY_IDS, "each query has a place, and the last is free");

/* The low half of a PEEK's stamp is the transport's. The rest has the time, modulo 17 s. */
#define STAMP_WRAP  (1ull << 34)
#define STAMP_TIME  (STAMP_WRAP - 1024)
#define STAMP_SHIFT 22
#define REFUSAL_NS  NS_S /* how long a refusal counts */

/* One shard of one snapshot. */
struct view_part {
	uint64_t cut, upto;
	uint64_t polled_at, poll_ns; /* the last VIEW, and its backoff */
	uint64_t blocked_in;	     /* read_paths.pass */
	struct view_replica {
		uint64_t ticket; /* 0 = none */
		uint64_t refuses_since, refused_at;
	} replica[XBD_REPLICAS_MAX];
};

struct view_layer {
	const struct view_volume *volume;
	const struct view_layer *base;
	uint64_t blocks;
	uint32_t nshards;
	struct view_part *part;
};

struct view_node {
	struct rtt rtt;
	uint64_t heard_at, unanswered_at; /* its last reply; the first VIEW since then, 0 = none */
	bool is_down;
	bool is_stalled; /* a read has timed out or failed, though it may still give tickets */
};

struct view_query {
	struct list_node link, queue; /* in view.queries until it ends; in view.paths.waiting */
	struct view_op *op;
	const struct view_layer *layer;
	uint8_t type;	/* XBD_T_PEEK* */
	uint8_t slot;	/* of `attempt`; XBD_SLOT_NONE = there is none */
	uint8_t tried;	/* slots */
	uint8_t asks;	/* PEEK_REGIONS: XBD_REGIONS_DATA or 0 */
	uint32_t index; /* of the shard */
	uint32_t block; /* in the shard; PEEK_REGIONS: the region */
	/* Bit i = block + i of a PEEK. Other types count as one block. */
	uint32_t todo, bad[XBD_REPLICAS_MAX];
	uint64_t unlisted; /* entries of `list` that are wanted, and have no version yet */
	uint64_t id, since, due_at;
	struct read_sources sources;
	struct read_attempt attempt;
	struct frag_set arrived;
	uint32_t count; /* of `regions` */
	bool more;
	union {
		struct xbd_list_entry list[XBD_REGION_BLOCKS];
		uint32_t regions[XBD_REGIONS_MAX];
	};
};

/* Where the blocks of a region are. */
struct view_places {
	uint64_t zero, hole;
	uint8_t depth[XBD_REGION_BLOCKS]; /* in the chain of bases */
};

/* The search for them, down the chain. */
struct view_search {
	const struct view_layer *layer; /* the next to list; NULL = done */
	uint64_t todo;
	uint64_t unlisted; /* no replica knows their versions */
	uint8_t depth;
	struct view_places places;
	uint64_t ver[XBD_REGION_BLOCKS];
};

struct view_lane {
	struct view_query query;
	uint32_t region; /* in the volume */
	struct view_search newer, older;
};

enum op_phase { OP_NEW, OP_LOCATES, OP_READS, OP_SCANS, OP_COMPARES };

struct view_op {
	struct co_req *req; /* NULL = free */
	struct view_op *next;
	enum op_phase phase;
	uint32_t pending; /* queries; the operation goes on when all have ended */
	int err;
	uint32_t lost; /* blocks of a READ */

	/* EXTENTS, in blocks of the volume: the runs cover all before `at`. */
	uint64_t at, end;
	uint64_t horizon; /* before it, `candidate` has all regions of interest */
	uint32_t nruns, nlanes, compared;
	uint32_t ncandidates, next_candidate;
	uint32_t candidate[XBD_REGIONS_MAX];

	struct view_lane lane[VIEW_LANES];
};

struct view_cached {
	uint64_t key; /* region + 1 */
	struct view_places places;
};

/* The candidates of the last scan. They stay true, and reach beyond the request that caused it. */
struct view_scan {
	uint64_t from, to; /* blocks of the volume */
	uint16_t older;
	uint32_t count;
	uint32_t region[XBD_REGIONS_MAX]; /* of the volume, with XBD_REGION_FULL */
};

struct view {
	struct view_effects effects;
	void *ctx;
	uint64_t now, timeout_ns, random;
	uint64_t *serial, own_serial;
	uint64_t timer_at; /* no query is due earlier */
	uint64_t look_up_at;
	bool is_nowhere, has_doubtful_places;
	int error;
	struct view_counters counters;

	struct view_volume volume[VIEW_VOLUMES_MAX];
	uint32_t nvolumes, nlayers, ncached;
	struct view_layer *layer;
	struct view_cached *cache;
	struct view_scan scan;
	struct view_node node[VIEW_NODES_MAX];
	struct read_paths paths;
	struct window *own_windows; /* where none is shared: by node, then that for all nodes */

	QUEUE(struct co_req) waiting, finished;
	QUEUE(struct view_op) ready;
	struct list queries;
	struct view_op *op, *free_ops;
	uint32_t ops_touched, ops_used; /* the memory of the others has never been used */
};

static inline const struct view_layer *view_descend(const struct view_layer *l, unsigned depth)
{
	while (depth--)
		l = l->base;
	return l;
}

static inline struct view_part *query_part(const struct view_query *q)
{
	return &q->layer->part[q->index];
}

static inline const struct view_shard *query_shard(const struct view_query *q)
{
	return &q->layer->volume->shards[q->index];
}

/* query.c. `block` is in the volume. */
void query_start(struct view *v, struct view_op *op, struct view_query *q,
		 const struct view_layer *layer, uint8_t type, uint64_t block, uint32_t todo);
/* Ends the attempt in flight; another one follows. */
void query_again(struct view *v, struct view_query *q);
/* An error ends the other queries of its operation too. */
void query_end(struct view *v, struct view_query *q, int err);
void query_set_timer(struct view *v, struct view_query *q, uint64_t ns);
void query_look_up(struct view *v);
void query_run(struct view *v);

/* reply.c */
void reply_take(struct view *v, uint32_t node, const struct xbd_msg *m);

/* locate.c. `older` may be NULL. */
void locate_begin(struct view *v, struct view_lane *lane, uint32_t region,
		  const struct view_layer *older);
/* Call it until it returns true, whenever the lane's query has ended. */
bool locate_continue(struct view *v, struct view_op *op, struct view_lane *lane);
/* NULL = not known. */
const struct view_places *locate_cached(const struct view *v, uint32_t region);
uint8_t locate_state(const struct view_places *p, unsigned block);

/* extents.c. True = the request is complete. */
bool extents_continue(struct view *v, struct view_op *op);

#endif
