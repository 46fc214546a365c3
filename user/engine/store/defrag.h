/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Defragmentation: chunks that reads of clients or of the scrub have found scattered (scatter.h)
 * are written again side by side, one at a time and at a limited rate. Pure: the caller passes the
 * time.
 *
 * A chunk is read and verified. Then each block with data is written by a REPAIR that names the
 * version that was read, both as the expected and as the new one. So the format has nothing for
 * this, a block that was changed meanwhile stays as it is, and after a crash each block is in its
 * old slot or in its new one.
 *
 * The fuller a store is, the shorter are its free runs, and the more often a chunk is moved until
 * it lies in order. A chunk stays where it is if the free runs are no better than its own.
 *
 * Flash wears, and gains less. There the scrub notes no chunks, a move must halve a chunk's runs,
 * and no more blocks are moved than clients have written in small requests (scatter.credit).
 */
#ifndef XBD_STORE_DEFRAG_H
#define XBD_STORE_DEFRAG_H

#include "engine/store/scatter.h"
#include "engine/store/store.h"

struct defrag {
	struct store *st;
	uint64_t rate; /* bytes per second that are read, and at most written; 0 = none */
	bool limits_wear;
	uint64_t next_ns;
	uint32_t busy; /* operations in flight */
	bool is_read;  /* the chunk is in `buf`, and its blocks are not written yet */
	struct store_op read, move[CHUNK_BLOCKS];
	struct store_block blocks[CHUNK_BLOCKS];
	uint8_t *buf;
};

/* The store is borrowed, and must be open. 0 or -ENOMEM. */
int defrag_init(struct defrag *d, struct store *st, uint64_t rate);
/* No operation of it may be in flight: the store is closed or freed. */
void defrag_free(struct defrag *d);
/* Takes the next step if it is due. store_kick has to follow. */
void defrag_tick(struct defrag *d, uint64_t now_ns);
/* When defrag_tick is wanted next; UINT64_MAX while there is nothing to do but to wait. */
uint64_t defrag_deadline(const struct defrag *d);

#endif
