/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Where a fragment lies in its operation, and which fragments of an operation have arrived.
 *
 * The fragment length can change while an operation is in flight. Quarters, halves and whole blocks
 * add up with each other. Thirds have other boundaries, so they are tracked separately, and a block
 * is complete when either kind covers it.
 */
#ifndef XBD_FRAGMENTS_H
#define XBD_FRAGMENTS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bits.h"
#include "proto/check.h"

#define FRAG_UNITS     (XBD_BLOCK_SIZE / XBD_UNIT) /* of a block */
#define FRAG_UNITS_ALL 0xfu

struct frag_place {
	uint32_t block;	 /* index in the operation */
	uint32_t offset; /* bytes into that block */
	uint8_t units;	 /* the bits of that block that stand for it in struct xbd_units */
};

/* The place of fragment `frag`; `len` is a valid fragment length. */
static inline struct frag_place frag_locate(uint32_t frag, uint32_t len)
{
	static const struct frag_place thirds[] = {
		{0, 0, 0x1}, {0, XBD_FRAG_THIRD, 0x6}, {0, XBD_BLOCK_SIZE - XBD_FRAG_THIRD, 0x8}};
	uint32_t offset = frag * len % XBD_BLOCK_SIZE;

	if (len == XBD_FRAG_THIRD)
		return (struct frag_place){frag / 3, thirds[frag % 3].offset,
					   thirds[frag % 3].units};
	return (struct frag_place){frag * len / XBD_BLOCK_SIZE, offset,
				   (uint8_t)(((1u << len / XBD_UNIT) - 1) << offset / XBD_UNIT)};
}

/* Bytes from the start of the operation. */
static inline uint32_t frag_offset(const struct xbd_hdr *h)
{
	struct frag_place at = frag_locate(h->frag, h->len);

	return at.block * XBD_BLOCK_SIZE + at.offset;
}

/* All zero: nothing has arrived. */
struct frag_set {
	uint32_t complete;	      /* a bit per block */
	uint8_t units[XBD_OP_BLOCKS]; /* high four bits: from thirds; low four: from the others */
};

/* Records a fragment of a block. False = it is a duplicate, or the block is complete. */
static inline bool frag_set_add(struct frag_set *s, struct frag_place at, uint32_t len)
{
	unsigned shift = len == XBD_FRAG_THIRD ? FRAG_UNITS : 0;
	uint8_t *units = &s->units[at.block];

	if (s->complete >> at.block & 1 || (*units >> shift & at.units) == at.units)
		return false;
	*units |= (uint8_t)(at.units << shift);
	if ((*units >> shift & FRAG_UNITS_ALL) == FRAG_UNITS_ALL)
		s->complete |= 1u << at.block;
	return true;
}

static inline void frag_set_forget(struct frag_set *s, uint32_t block)
{
	s->complete &= ~(1u << block);
	s->units[block] = 0;
}

/*
 * The body of a PARTIAL ACK. An incomplete block that has fragments of both kinds is reported as
 * missing: the bits of either kind could make the sender skip the same fragment forever.
 */
static inline struct xbd_units frag_set_report(const struct frag_set *s)
{
	struct xbd_units all = {{0, 0}};

	for (uint32_t b = 0; b < XBD_OP_BLOCKS; b++) {
		uint64_t thirds = s->units[b] >> FRAG_UNITS, others = s->units[b] & FRAG_UNITS_ALL;
		uint64_t units = thirds && others ? 0 : thirds | others;

		if (s->complete >> b & 1)
			units = FRAG_UNITS_ALL;
		all.bits[b * FRAG_UNITS / 64] |= units << b * FRAG_UNITS % 64;
	}
	return all;
}

/* The first `count` blocks of a set, or all of it. */
static inline uint32_t blocks_first(uint32_t blocks, unsigned count)
{
	uint32_t rest = blocks;

	if (count >= 32)
		return blocks;
	for (; rest && count; count--)
		rest &= rest - 1;
	return blocks & ~rest;
}

/* congestion_burst() is at least one block. */
static inline bool blocks_fit_any_burst(uint32_t blocks)
{
	return !(blocks & (blocks - 1));
}

static inline uint32_t blocks_bytes(uint64_t blocks)
{
	return count_bits(blocks) * XBD_BLOCK_SIZE;
}

#endif
