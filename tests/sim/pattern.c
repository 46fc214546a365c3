/* SPDX-License-Identifier: BSD-2-Clause */
#include "pattern.h"

#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "engine/store/history_format.h"
#include "tests/own_crc.h"

#define ODD	   0x9e3779b97f4a7c15ull
#define INVERSE	   0xf1de83e19937733dull /* ODD * INVERSE == 1 mod 2^64 */
#define WORDS	   (PATTERN_BLOCK / 8)
#define HEAD_WORDS (sizeof(struct fmt_page) / 8)
#define UUID_WORD  (offsetof(struct fmt_super, uuid) / 8)
#define SEED_WORD  (offsetof(struct fmt_super, seed) / 8)

_Static_assert((uint64_t)(ODD * INVERSE) == 1, "inverse");

void pattern_init(struct pattern *p, struct arena *a, uint32_t blocks, uint32_t ids)
{
	p->write = arena_get(a, (ids + 1) * sizeof(*p->write));
	p->write[0] = (struct pattern_write){0};
	p->newest = arena_zero(a, blocks * sizeof(*p->newest));
}

void pattern_add(struct pattern *p, uint32_t block, uint32_t id)
{
	uint32_t older = p->newest[block];

	XBD_ASSERT(p->kind < PATTERN_KINDS);
	p->write[id].number = p->kind == PATTERN_EQUAL ? p->write[older].number + 1 : id;
	p->write[id].older = older;
	p->newest[block] = id;
}

static uint32_t period(const struct pattern *p)
{
	return p->kind == PATTERN_EQUAL ? FMT_GUARD_MIN / 8 : WORDS;
}

/* Each page is of another store, whose UUID and seed are where a superblock has them. */
static void seal_page(uint64_t *image, uint32_t number)
{
	static const uint32_t magics[] = {FMT_JOURNAL_MAGIC, FMT_TABLE_MAGIC, FMT_SUPER_MAGIC,
					  FMT_SHARD_MAGIC,   FMT_CHAIN_MAGIC, FMT_DIR_MAGIC};
	uint32_t magic = magics[number % (sizeof(magics) / sizeof(*magics))];
	uint32_t end = magic == FMT_JOURNAL_MAGIC ? FMT_JOURNAL_END : FMT_PAGE;
	const uint64_t start[2] = {image[SEED_WORD], magic};

	image[1] = image[UUID_WORD];
	image[0] =
		(uint64_t)crc32c(crc32c(0, start, sizeof(start)), image + 1, end - 8) << 32 | magic;
}

uint32_t pattern_page_magic(const void *page)
{
	const struct fmt_page *head = page;

	if (!head || (head->uuid8 * INVERSE & ~((uint64_t)UINT32_MAX << 16)) == UUID_WORD)
		return 0;
	return head->magic;
}

/* A sector that leaves too little of the cell shares its checksum. */
static void add_checksums(uint8_t *data, uint32_t from, uint32_t to)
{
	for (uint32_t end; from < to; from = end) {
		end = ((from + PATTERN_CELL_MIN - 1) / FMT_SECTOR + 1) * FMT_SECTOR;
		if (end + PATTERN_CELL_MIN > to)
			end = to;
		end_in_own_crc(data + from, end - from);
	}
}

static void make_cell(const struct pattern *p, uint64_t *image, uint32_t number, uint32_t from,
		      uint32_t to)
{
	uint64_t w = ((uint64_t)number << 16) * ODD;
	uint32_t n = period(p);

	for (uint32_t j = 0; j < n; j++, w += ODD)
		image[j] = w;
	for (; n < WORDS; n *= 2)
		memcpy(image + n, image, n * sizeof(*image));
	if (p->kind == PATTERN_STORE)
		seal_page(image, number);
	if (p->kind == PATTERN_OWN_CRC)
		add_checksums((uint8_t *)image, from, to);
}

void pattern_fill(const struct pattern *p, uint8_t *data, uint32_t id, uint32_t from, uint32_t to)
{
	uint64_t image[WORDS];

	XBD_ASSERT(id && to <= PATTERN_BLOCK && to - from >= PATTERN_CELL_MIN);
	make_cell(p, image, p->write[id].number, from, to);
	memcpy(data + from, (const uint8_t *)image + from, to - from);
}

static bool all_zero(const uint8_t *p, uint32_t len)
{
	return !p[0] && memcmp(p, p + 1, len - 1) == 0;
}

bool pattern_find(const struct pattern *p, uint32_t block, const uint8_t *data, uint32_t from,
		  uint32_t to, uint32_t *id)
{
	uint64_t j =
		p->kind == PATTERN_STORE ? max_u64((from + 7) / 8, HEAD_WORDS) : (from + 7) / 8;
	uint64_t w, image[WORDS];

	XBD_ASSERT(to <= PATTERN_BLOCK && to - from >= PATTERN_CELL_MIN);
	*id = 0;
	if (all_zero(data + from, to - from))
		return true;
	memcpy(&w, data + j * 8, 8);
	*id = p->newest[block];
	while (*id && p->write[*id].number != w * INVERSE >> 16)
		*id = p->write[*id].older;
	if (!*id)
		return false;
	make_cell(p, image, p->write[*id].number, from, to);
	return memcmp(data + from, (const uint8_t *)image + from, to - from) == 0;
}
