/* SPDX-License-Identifier: BSD-2-Clause */
/* Content of blocks: the words of each cell say whose they are and where in the block they lie. */
#ifndef SIM_PATTERN_H
#define SIM_PATTERN_H

#include <stdbool.h>
#include <stdint.h>

#include "arena.h"

#define PATTERN_BLOCK	 4096u
#define PATTERN_CELL_MIN 24u /* bytes; a whole aligned word lies within any run that long */

/* The values of the option `data`. */
enum pattern_kind {
	PATTERN_UNIQUE,
	PATTERN_OWN_CRC, /* cells and sectors end in their own CRC32C: all blocks have the same */
	PATTERN_EQUAL,	 /* the n-th writes of all blocks are equal, and their XOR parity is zero */
	PATTERN_STORE,	 /* pages of a store, with a valid checksum */
	PATTERN_KINDS
};

struct pattern {
	enum pattern_kind kind;
	struct pattern_write {
		uint32_t number; /* in its content */
		uint32_t older;	 /* ID of the block's previous write */
	} *write;		 /* by ID */
	uint32_t *newest;	 /* ID, by block */
};

void pattern_init(struct pattern *p, struct arena *a, uint32_t blocks, uint32_t ids);
/* `id` (1 .. ids) is the next write of the block. */
void pattern_add(struct pattern *p, uint32_t block, uint32_t id);
/* The cell [from, to) of the block at `data` becomes that of write `id`. */
void pattern_fill(const struct pattern *p, uint8_t *data, uint32_t id, uint32_t from, uint32_t to);
/* Which write of the block is this cell of? 0 = zeroes. False: of none. */
bool pattern_find(const struct pattern *p, uint32_t block, const uint8_t *data, uint32_t from,
		  uint32_t to, uint32_t *id);
/* The magic number of a page of the store; 0 for a client's block that only looks like one. */
uint32_t pattern_page_magic(const void *page);

#endif
