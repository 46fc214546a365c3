/* SPDX-License-Identifier: BSD-2-Clause */
/* What the blocks of a store test hold: a function of the kind of data, the block and its version.
 */
#ifndef XBD_TEST_CONTENTS_H
#define XBD_TEST_CONTENTS_H

#include <stdbool.h>
#include <stdint.h>

/* X(NAME, its value of BLOCK_DATA in the environment) */
#define DATA_KINDS(X)                                                                              \
	X(UNIQUE, "unique") /* no two words are equal */                                           \
	X(OWN_CRC, "crc")   /* each sector ends in its own CRC32C, so all mixes have one CRC */    \
	X(REPEATED, "repeated") /* 64 equal pieces of that kind: their XOR parity is zero too */   \
	X(EQUAL, "equal") /* three contents in all: zeroes, and two that differ in one byte */     \
	X(STORE, "store") /* valid pages of a store, with the UUID and seed of rig_small */

enum data_kind {
#define X(name, text) DATA_##name,
	DATA_KINDS(X)
#undef X
		DATA_KIND_END
};

/* From now on, unless BLOCK_DATA names a kind for the whole program. */
void contents_set(enum data_kind kind);
/* A third of the seeds get DATA_UNIQUE. */
enum data_kind contents_draw(uint64_t seed);

void fill(uint8_t *buf, uint32_t shard, uint32_t block, uint64_t ver);
/* Version 0 stands for zeroes. */
bool filled(const uint8_t *buf, uint32_t shard, uint32_t block, uint64_t ver);

#endif
