/* SPDX-License-Identifier: BSD-2-Clause */
/* What is known of the volume's base (engine/coordinator/base.h). */
#ifndef XBD_CO_STATE_BASE_H
#define XBD_CO_STATE_BASE_H

#include "base/queue.h"
#include "engine/coordinator/base.h"

#define FETCHES_MAX	    256u /* requests to the base at a time */
#define HINTS_MAX	    64u
#define INHERITED_PER_ENTRY 16u /* regions in co_fetches.inherited, for each one in co_versions */

/* co_req.step: whose request it is. The coordinator's own ones work on ciphertext. */
enum co_req_step {
	REQ_OF_CLIENT,
	REQ_FLATTENS, /* WRITE: copies the first run of inherited blocks; EXTENTS: finds such */
	REQ_REWRITES, /* WRITE of one block with the data that it has */
	REQ_COMPARES, /* READ of what the stores have, without the base */
};

/* A request of the coordinator's own. Bits and indexes are the blocks of its chunk. */
struct co_copy {
	struct co_req req;
	uint32_t lost;	  /* were skipped, because the base has no good copy */
	bool zeroes_lost; /* such blocks become zeroes instead */
	struct xbd_list_entry stored[XBD_OP_BLOCKS];
	uint32_t similar; /* the stored checksum fits the base's data */
	uint32_t equal;	  /* so do the bytes: they need no copy */
	bool is_compared;
};

/* A request to the base. It has its own buffer, because its operation may end before it. */
struct co_fetch {
	struct co_req req;
	struct co_op *op; /* valid while that points back */
	uint32_t blocks;  /* of the operation (bits) that it is for */
	uint64_t sent_at;
	bool in_use;
	struct co_fetch *next;
};

/* A LIST that no operation waits for. */
struct co_hint {
	uint64_t request_number; /* 0 = none */
	uint32_t shard, region;
	uint8_t slot;
};

/* Blocks of a region that a current replica has shown to be inherited. Owner: read/inherited.c */
struct co_inherited {
	uint64_t key; /* co_region_key() */
	uint64_t blocks;
};

/* Exists while the volume has a base. Owner: read/fetch.c */
struct co_fetches {
	struct co_base base;
	struct co_fetch all[FETCHES_MAX], *free;
	QUEUE(struct co_fetch) done;
	bool starved; /* an operation found none free */
	uint8_t *buffers;
	struct co_hint hint[HINTS_MAX];
	uint32_t ninherited;
	/* A direct-mapped cache. No entry crosses a page, which may be discarded. */
	_Alignas(sizeof(struct co_inherited)) struct co_inherited inherited[];
};

struct co_copier;

/* Owner: base.c */
struct co_base_state {
	struct co_fetches *fetches; /* NULL = the volume has no base */
	struct co_copier *copier;   /* Owner: flatten.c */
	bool is_expected, rolls_back, refuses;
	int gate;		   /* of co_gate_clients */
	bool is_closing;	   /* flattening starts no more jobs. Owner: closing.c */
	uint32_t rollback_after;   /* epoch; later ones count as used, even in maintenance */
	bool is_due;		   /* the next tick has something to do */
	QUEUE(struct co_req) held; /* of clients. Owner: submit.c */
};

#endif
