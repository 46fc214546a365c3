/* SPDX-License-Identifier: BSD-2-Clause */
/* Inside the checker. */
#ifndef SIM_CHECKER_PARTS_H
#define SIM_CHECKER_PARTS_H

#include "checker.h"

#define NEVER	    UINT64_MAX
#define NO_INSTANCE UINT32_MAX /* wrote the initial content, or that of a rollback */

/* One write in one block. */
struct part {
	struct cwrite *w;
	struct part *older;
	uint64_t id; /* what its content says; 0 = zeroes */
	uint32_t block;
	uint8_t mask; /* cells */
	uint8_t weak; /* cells that were zero before these zeroes: to see them proves nothing */
	bool seen;    /* in effect for certain */
	uint64_t first;
	uint64_t last[CELLS_MAX];
	uint64_t over[CELLS_MAX]; /* not current any more since then, for certain; 0 = not so */
};

struct cwrite {
	uint64_t id, inv;
	uint32_t inst, block, n;
	const struct cinst
		*before[CHECKER_SHARDS]; /* the last instance that had it and served; NULL = none */
	uint64_t lost;			 /* its client hung up; 0 = no */
	bool zero, pending;
	struct cwrite *next, *prev; /* pending of its instance */
	struct part part[];
};

struct cblock {
	struct part *newest;
	uint32_t pending, reads;
	bool settled; /* nothing under way: cur is the content for certain */
	bool solo;    /* the pending write is the only one since it was settled */
	struct cwrite *zlock;
	uint64_t change; /* last begin or end of a write */
	struct part *cur[CELLS_MAX];
};

/* The latest moment at which a pending write may take effect. */
uint64_t part_cap(const struct checker *c, const struct part *p);
/* The latest moment at which it was certainly not yet replaced. */
uint64_t part_last(const struct part *p, uint32_t cell);
/* A read from `inv` to `end` has returned it. */
void part_was_read(struct checker *c, struct part *p, uint32_t cell, uint64_t inv, uint64_t end);

#endif
