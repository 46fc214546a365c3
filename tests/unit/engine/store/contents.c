/* SPDX-License-Identifier: BSD-2-Clause */
#include "contents.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/store/internal.h"
#include "rig.h"
#include "tests/own_crc.h"

#define ODD 0x9e3779b97f4a7c15ull

static enum data_kind kind = DATA_KIND_END; /* not set yet */

static enum data_kind parse_kind(const char *text)
{
#define X(name, value)                                                                             \
	if (strcmp(text, value) == 0)                                                              \
		return DATA_##name;
	DATA_KINDS(X)
#undef X
#define X(name, value) " " value
	fprintf(stderr, "BLOCK_DATA must be one of:" DATA_KINDS(X) "\n");
#undef X
	exit(2);
}

void contents_set(enum data_kind to)
{
	const char *text = getenv("BLOCK_DATA");

	kind = text ? parse_kind(text) : to;
}

enum data_kind contents_draw(uint64_t seed)
{
	return (enum data_kind)((seed * ODD >> 32) % (DATA_KIND_END + 1) % DATA_KIND_END);
}

static void fill_words(void *buf, size_t len, uint64_t x)
{
	uint64_t *p = buf;

	for (size_t i = 0; i < len / 8; i++)
		p[i] = x += 0x2545f4914f6cdd1dull;
}

/* Sparse, as most pages are: many differ only in their first sector. */
static void fill_page(uint8_t *buf, uint64_t x, uint64_t ver)
{
	static const uint32_t magics[] = {FMT_JOURNAL_MAGIC, FMT_JOURNAL_MAGIC, FMT_TABLE_MAGIC,
					  FMT_SHARD_MAGIC,   FMT_CHAIN_MAGIC,	FMT_DIR_MAGIC,
					  FMT_SUPER_MAGIC,   SUMMARY_MAGIC};
	static struct fmt_super inner;
	struct fmt_journal *b = (struct fmt_journal *)buf;
	struct fmt_super *sb = (struct fmt_super *)buf;
	uint32_t magic = magics[x * ODD >> 61];

	inner.uuid = rig_small.format.uuid;
	inner.seed = rig_small.format.seed;
	memset(buf, 0, FMT_PAGE);
	fill_words(b->body, (size_t)64 << (x * ODD >> 40) % 5, x);
	b->lsn = ver;
	b->sum = parity_sum(0, b->body, sizeof(b->body));
	if (magic == FMT_SUPER_MAGIC) {
		sb->uuid = inner.uuid;
		sb->seed = inner.seed;
	}
	page_seal(&inner, buf, magic);
	if (magic == FMT_JOURNAL_MAGIC)
		parity_add(b->parity, FMT_SECTOR, b, FMT_JOURNAL_END);
}

void fill(uint8_t *buf, uint32_t shard, uint32_t block, uint64_t ver)
{
	uint64_t x = ver * ODD ^ (uint64_t)shard << 40 ^ block;

	if (kind == DATA_KIND_END)
		contents_set(DATA_UNIQUE);
	if (kind == DATA_STORE) {
		fill_page(buf, x, ver);
	} else if (kind == DATA_EQUAL) {
		uint8_t which = (uint8_t)((x * ODD >> 32) % 3);

		memset(buf, which ? 0x5a : 0, FMT_PAGE);
		buf[700] = which;
	} else if (kind == DATA_REPEATED) {
		fill_words(buf, FMT_GUARD_MIN, x);
		end_in_own_crc(buf, FMT_GUARD_MIN);
		for (size_t at = FMT_GUARD_MIN; at < FMT_PAGE; at *= 2)
			memcpy(buf + at, buf, at);
	} else {
		fill_words(buf, FMT_PAGE, x);
		for (size_t at = 0; kind == DATA_OWN_CRC && at < FMT_PAGE; at += FMT_SECTOR)
			end_in_own_crc(buf + at, FMT_SECTOR);
	}
}

bool filled(const uint8_t *buf, uint32_t shard, uint32_t block, uint64_t ver)
{
	static uint8_t want[FMT_PAGE] __attribute__((aligned(64)));

	if (ver)
		fill(want, shard, block, ver);
	else
		memset(want, 0, sizeof(want));
	return memcmp(buf, want, sizeof(want)) == 0;
}
