/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Random work with cuts on a small store, and a model of it: for the live blocks and for each cut,
 * the version of each block. Made from its seed alone; a failure prints it.
 */
#ifndef XBD_TEST_VIEWS_H
#define XBD_TEST_VIEWS_H

#include "rig.h"

#define VIEW_SHARDS 2u
#define VIEW_GROUPS 4u /* of XBD_OP_BLOCKS neighbouring blocks */
#define VIEW_BLOCKS (VIEW_GROUPS * XBD_OP_BLOCKS)
#define VIEW_CUTS   6u /* of a shard; the first one stands for the live blocks */
#define VIEW_OPS    12u

struct model_view {
	uint64_t cut; /* 0 = unused, UINT64_MAX = the live blocks */
	uint64_t ver[VIEW_BLOCKS];
	bool whole;
	bool known;  /* `ver`: a cut that is added below held versions has to be read once */
	bool unsure; /* ... and may vanish in a crash until it is sealed */
};

struct view_op {
	struct store_op op;
	bool busy;
	uint32_t first; /* in the model */
	uint32_t crc[XBD_OP_BLOCKS];
	struct store_block blocks[XBD_OP_BLOCKS];
	uint64_t before[XBD_OP_BLOCKS]; /* READ: the view when it was submitted */
	struct xbd_state state;
	uint8_t *buf;
};

struct views {
	uint64_t seed, rng, version;
	uint32_t page_items;
	struct rig rig;
	struct model_view view[VIEW_SHARDS][VIEW_CUTS];
	struct view_op ops[VIEW_OPS];
	unsigned busy;
};

/* --- views_model.c --- */
void views_check(const struct views *v, bool ok, const char *what);
uint64_t views_rand(struct views *v, uint64_t n);
uint32_t views_block(uint32_t i);
/* XBD_F_* of a version: its content follows from its number. */
uint32_t views_flags(uint64_t ver);
/* The operation has ended. */
void views_apply(struct views *v, const struct view_op *o);
/* Opens the store on rig->fd, up to `steps` disk operations far. */
void views_open(const struct views *v, struct rig *rig, uint64_t steps);
/* The store holds what the model says, with any part of the operations in flight. `adopt`: the
 * model takes over what it holds. */
void views_compare(struct views *v, struct rig *rig, bool adopt);
/* The store is idle: it counts the space of its cuts as the model does. */
void views_compare_space(const struct views *v);

#endif
