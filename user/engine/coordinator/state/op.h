/* SPDX-License-Identifier: BSD-2-Clause */
/* What is known of one operation. operation.h has the functions. */
#ifndef XBD_CO_STATE_OP_H
#define XBD_CO_STATE_OP_H

#include "engine/coordinator/state/path.h"
#include "engine/coordinator/state/relay.h"

struct co_fetch;
struct co_op;
struct co_shard;

enum co_op_phase {
	OP_FREE,
	OP_BLOCKED,  /* waits for another operation on the same blocks */
	OP_LOOKS,    /* a write that reads the blocks it covers in part, or asks what they hold;
		      * also a TRIM or ZERO */
	OP_WRITES,   /* sent, not complete */
	OP_COMPLETE, /* done for the client; some replica has not acknowledged */
	OP_READS,
	OP_PHASES
};

/* What is known of the blocks of a write when stores are full. */
enum co_op_space { SPACE_UNKNOWN, SPACE_ASKED, SPACE_HELD, SPACE_GROWS };

/* An operation in the table of regions. Owner: state/operation.c */
struct co_region_link {
	struct co_op *op;
	uint32_t shard, region;
	struct co_region_link *next, **prevp;
};

/* A write under way. Owner: write/ */
struct co_op_write {
	bool held; /* has its acknowledgements, and waits for an older one */
	uint8_t sent, acked, voted, lagged;
	uint8_t waiting;  /* of `sent`: something is still to be transmitted. flow.c */
	uint8_t together; /* of those: in one copy. flow.c */
	uint8_t begun;	  /* count in co_flow.wire_bytes. flow.c */
	uint8_t resent;	  /* have reported missing blocks. flow.c */
	uint8_t touched;  /* were sent at least a part of it */
	bool is_bodyless; /* only a header is sent: a TRIM, a ZERO or a WRITE of zeroes */
	uint16_t counted; /* acknowledgements already taken from the table. ackagg.c */
	struct xbd_ackagg_op *aggregate; /* NULL = not in the table. ackagg.c */
	uint64_t issued_at;
	uint64_t leave_out_at; /* once complete: replicas that still lack it are left out then */
	uint64_t again_at[XBD_REPLICAS_MAX];
	struct co_transfer to[XBD_REPLICAS_MAX];
	uint8_t tries[XBD_REPLICAS_MAX];
	uint64_t new_bytes; /* co_writes.new_bytes before it. space.c */
	uint8_t space;	    /* enum co_op_space. space.c */
	uint8_t refused;    /* slots without room, so many that it cannot be completed. space.c */
	struct co_op_relay relay;
	uint32_t crc[XBD_OP_BLOCKS];
};

/* Blocks being read. Owner: read/ */
struct co_op_read {
	uint8_t from, tried, bad; /* slot asked; slots that could not; slots with a damaged copy */
	uint8_t ever_bad;	  /* `bad` of all rounds */
	bool merged;		  /* OP_LOOKS: all that it had to know is here */
	uint32_t looked_to;	  /* TRIM, ZERO: a store has answered up to this region */
	uint8_t exact;		  /* EXTENTS: slots that lacked no zeroes when they were asked */
	uint32_t todo;		  /* bit per block still to come */
	uint8_t node;		  /* of `from` */
	uint64_t request_number, at;
	uint64_t as_of; /* MAP, EXTENTS: the last version when it asked; 0 = one was in flight */
	struct read_attempt attempt;
	uint8_t *scratch; /* OP_LOOKS: first and last block as they are, two blocks */
	struct frag_set arrived;
	struct co_fetch *fetch; /* its request to the base; NULL = none */
	uint32_t inherited;	/* bit per block still to come from the base; EXTENTS: 1 */
	uint32_t to_copy,
		held; /* flattening: blocks that are inherited; that the stores have data for */
	uint32_t in_place;	     /* ... and whose overwriting takes no space */
	uint32_t base_from, base_to; /* TRIM, ZERO: the blocks that may have data in the base, */
	uint32_t base_end;	     /* ... of those before this one; 0 = of all */
	bool base_asked, run_by_run;
	bool copied; /* a write of the coordinator's own has its data */
	uint64_t version[XBD_OP_BLOCKS];
	uint32_t damaged[XBD_REPLICAS_MAX]; /* blocks (bits) that each of `ever_bad` has reported */
};

/* One client request while it is worked on. Owner: state/operation.c */
struct co_op {
	struct co_req *req;
	enum co_op_phase phase;
	uint8_t kind;  /* enum co_kind */
	bool was_sent; /* in an epoch that is over: it may be visible already, so nothing may
			* overtake it while it is blocked. Owner: write/ */
	struct co_shard *sh;
	uint32_t block, count;
	uint64_t version;	/* of a write that was sent. Owner: write/inflight.c */
	uint64_t order;		/* of arrival */
	struct list_node link;	/* blocked, writes in flight, reads or looking trims */
	struct list_node queue; /* co.write_queue or co.read_paths.waiting */
	struct co_region_link region[2];
	uint8_t nregions;
	struct list_node wide_link; /* covers many regions */
	struct co_op *next_free;
	struct co_op *next_by_seq; /* of another shard. Owner: write/inflight.c */
	struct co_op_write write;
	struct co_op_read read;
};

#endif
