/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A backend in memory for tests: requests wait in a queue until memory_run, which completes them in
 * random order. Checks what the contract of struct co_req promises to a backend.
 */
#ifndef XBD_TEST_BLOCK_MEMORY_H
#define XBD_TEST_BLOCK_MEMORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "engine/block/device.h"

struct memory {
	uint8_t *data;	/* size, rounded up to whole blocks */
	uint8_t *state; /* per block: CO_MAP_* */
	uint64_t size;
	struct co_req **queue;	/* not completed */
	struct co_req **linger; /* completed WRITEs whose buffer is still held */
	size_t n, max, nlinger;
	uint64_t seed, now_ns;
	bool reorder, slow_release;
	/* Requests that touch this range fail with `fail_res`. */
	uint64_t fail_from, fail_to;
	int fail_res;
	bool exact; /* EXTENTS: tells all it knows, else often leaves regions to MAP */
	uint64_t by_kind[CO_EXTENTS + 1];
};

int memory_init(struct memory *m, uint64_t size, size_t queue_max);
void memory_free(struct memory *m);
/* Puts a block layer on top. Sets the callbacks of cfg, and its size if that is 0. */
int memory_attach(struct memory *m, struct blk *b, struct blk_config cfg);
void memory_submit(void *ctx, struct co_req *req);
/* Complete up to `count` requests. Returns how many. */
size_t memory_run(struct memory *m, size_t count);
/* Drop the buffers of completed WRITEs that are still held. */
void memory_release(struct memory *m);
uint64_t memory_random(struct memory *m);

/* Lets time pass, at *now_ns, until the block layer has returned its memory. */
void memory_idle(struct blk *b, uint64_t *now_ns);
/* Bytes of a page-aligned range. */
size_t memory_count_resident(void *at, size_t bytes);

#endif
