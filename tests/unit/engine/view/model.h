/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A reader, and a model of the stores that it reads from: a parent and its clone, with different
 * shard sizes and nodes. What each block should read as is tracked apart from versions and bases.
 */
#ifndef XBD_TEST_VIEW_MODEL_H
#define XBD_TEST_VIEW_MODEL_H

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/time.h"
#include "engine/view/view.h"

#define BLOCKS	  24000u /* of the clone; its first shard has more regions than one reply names */
#define SHARDS	  3u
#define SNAPSHOTS 12u
#define NODES	  6u /* the parent is on the first three; a move may bring the last */
#define PACKETS	  8192u

enum { PARENT, CLONE };

struct stored {
	uint64_t ver;
	uint32_t content; /* 0 = zeroes */
};

struct image {
	uint32_t volume, blocks, base;
	uint64_t cut, upto;
	struct stored stored[BLOCKS];
	struct stored truth[BLOCKS]; /* ver: of the write, which is unique in both volumes */
};

struct node {
	uint64_t delay_ns, start;
	uint8_t status; /* of all its replies */
	bool dead, corrupts;
	uint32_t bad_block; /* in a shard; 0 = none */
	uint64_t unlisted;  /* first blocks of the clone, whose versions a damaged table has lost */
	unsigned peeks;
};

struct packet {
	uint64_t at;
	uint32_t node;
	struct xbd_hdr h;
	uint8_t body[XBD_BODY_MAX];
};

struct model {
	struct image live, snapshot[SNAPSHOTS];
	uint32_t nsnapshots, reads;
	uint64_t ver, now, random;
	struct view_shard shards[2][SHARDS];
	struct view_config cfg;
	struct view *view;
	struct node node[NODES];
	uint32_t frag_len;
	unsigned loss_percent, look_ups, decrypted, pending;
	bool decrypts;
	uint32_t npackets;
	uint16_t order[PACKETS]; /* the first npackets are in flight */
	struct packet packet[PACKETS];
};

int model_setup(void **state);
int model_teardown(void **state);
uint32_t model_random(struct model *m, uint32_t below);

void model_write(struct model *m, uint32_t block, uint32_t count, bool zeroes);
uint32_t model_snapshot(struct model *m);
void model_clone(struct model *m, uint32_t snapshot);
void model_roll_back(struct model *m, uint32_t snapshot);
void model_flatten(struct model *m);

/* Opens a reader of this snapshot, in place of the last one. */
void model_open(struct model *m, uint32_t snapshot);
/* The index of a snapshot in the reader's configuration. */
uint16_t model_index(const struct model *m, uint32_t snapshot);
void model_submit(struct model *m, struct co_req *req);
/* Until no request is pending, or for that long. */
void model_run(struct model *m, uint64_t ns);
/* Reads within one chunk. Returns the result, and checks the data if that is 0. */
int model_read(struct model *m, uint32_t block, uint32_t count);
void model_check(const struct model *m, const struct co_req *req);

#define TEST(f) cmocka_unit_test_setup_teardown(f, model_setup, model_teardown)

#endif
