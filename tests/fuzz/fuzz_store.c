/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Fuzzes opening a store: the input is a list of changes to the pages of a sound image, each with
 * its checksums made right or not. Whatever a disk holds, opening ends, with an error or with a
 * store whose tables are consistent, that can be read and written, and that opens again.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/store/audit.h"
#include "engine/store/rig.h"
#include "engine/store/table/pages.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define DISK_BYTES (6400u * 1024)
#define BLOCKS	   40u
#define FIRST	   (79u * FMT_ENTRIES_SHORT - BLOCKS / 2) /* on two table pages, in both formats */
_Static_assert((FIRST + BLOCKS / 2) % FMT_ENTRIES_LONG == 0, "so there, too");

/* One change; `len` bytes follow. */
struct change {
	uint8_t zone;	/* % 4: superblock, shard page, table page, journal */
	uint8_t how;	/* enum how */
	uint8_t page;	/* in the zone */
	uint8_t len;	/* of the bytes written */
	uint16_t at;	/* where in the page, in units of 4 bytes */
	uint8_t mapped; /* % 2, of the first change: the image has mapped extents; & 2: history */
	uint8_t directory; /* % 2: in that image the page directory, whatever the zone; & 2: a page
			      of history, or of the cuts if `page` is odd */
};

enum how { SEAL = 1, ALL_COPIES = 2 };

/* Sound images: of a store with short slot numbers, and of one with long ones; then both with
 * mapped extents; then all these with history. */
static struct image {
	struct rig rig;
	struct fmt_super super;
	uint32_t journal_first;
} images[8], *image;

static void change_cut(struct rig *rig, uint32_t shard, uint64_t cut, uint8_t flags)
{
	struct store_op op = {.kind = STORE_CUT, .flags = flags, .shard = shard, .cut = cut};

	(void)rig_do(rig, &op);
}

static void keep_zeroes(struct rig *rig, uint32_t shard, uint64_t cut)
{
	struct store_op op = {.kind = STORE_KEEP,
			      .flags = STORE_F_ZERO,
			      .shard = shard,
			      .block = FIRST + 4,
			      .count = 1,
			      .ver = 3,
			      .cut = cut};

	(void)rig_do(rig, &op);
}

static void make_image(uint64_t slots_before, bool mapped, bool history)
{
	const struct rig_opts opts = {
		.disk = {.size = (uint64_t)DISK_BYTES, .seed = 1, .order = FAKEDISK_IN_ORDER},
		.format = {.uuid = {{1, 2, 3}},
			   .shards_max = 4,
			   .journal_bytes = 32ull * 4096,
			   .seed = 7,
			   .extents = mapped,
			   .slots_before = slots_before},
	};
	struct rig *base = &image->rig;

	rig_init(base, &opts);
	for (uint32_t s = 0; s < 2; s++) {
		XBD_ASSERT(!rig_state(base, s, 5));
		XBD_ASSERT(!rig_write(base, s, FIRST, BLOCKS / 2, 10));
		if (!history)
			continue;
		change_cut(base, s, 12, 0);
		change_cut(base, s, 12, STORE_F_SEAL);
		XBD_ASSERT(!rig_write(base, s, FIRST + 2, 5, 13));
	}
	if (mapped) /* a packed page */
		XBD_ASSERT(!rig_zero(base, 1, FIRST + BLOCKS / 2, 5, 11, STORE_F_TRIM));
	XBD_ASSERT(!rig_close(base) && !rig_open(base));
	image->journal_first = (uint32_t)(base->st->journal.next_lsn % base->st->journal.ring);
	if (history) {
		change_cut(base, 0, 15, 0);
		keep_zeroes(base, 1, 12);
	}
	XBD_ASSERT(!rig_write(base, 0, FIRST + 3, 30, 20));
	XBD_ASSERT(!rig_zero(base, 1, FIRST, 7, 21, STORE_F_TRIM));
	XBD_ASSERT(!rig_repair(base, 1, FIRST + 9, 10, 9, 0, NULL));
	XBD_ASSERT(!rig_drop(base, 2, 1) || true);
	XBD_ASSERT(!rig_state(base, 3, 6));
	if (mapped)
		XBD_ASSERT(!rig_write(base, 3, FIRST, 2, 22));
	image->super = *base->st->super;
}

/* The chain of the cuts, or of the first table page of shard 0. */
static struct fmt_link find_chain(const struct change *c)
{
	const struct store *st = image->rig.st;
	struct fmt_table t;

	fakedisk_peek(image->rig.fd,
		      page_offset(st, shard_at(st, 0)->page.ext[0] - 1,
				  FIRST / fmt_entries(st->super), 0),
		      FMT_PAGE, &t);
	return c->page & 1 ? image->super.cuts : t.history;
}

/* A link has the checksum of its page, so what has the link is forged, too. */
static void forge_link(struct fakedisk *fd, const struct change *c, uint32_t crc)
{
	const struct store *st = image->rig.st;
	union {
		struct fmt_super super;
		struct fmt_table table;
	} page;

	for (uint32_t copy = 0; copy < (c->page & 1 ? FMT_SUPER_COPIES : 2); copy++) {
		uint64_t offset = c->page & 1 ? super_offset(image->super.bytes, copy)
					      : page_offset(st, shard_at(st, 0)->page.ext[0] - 1,
							    FIRST / fmt_entries(st->super), copy);

		fakedisk_peek(fd, offset, FMT_PAGE, &page);
		(c->page & 1 ? &page.super.cuts : &page.table.history)->crc = crc;
		page_seal(&image->super, &page, c->page & 1 ? FMT_SUPER_MAGIC : FMT_TABLE_MAGIC);
		fakedisk_poke(fd, offset, &page, FMT_PAGE);
	}
}

/* Where the page is, and how far its next copy; 0 = there is none. */
static uint64_t place(const struct change *c, uint32_t *magic, uint64_t *next)
{
	uint32_t ext = shard_at(image->rig.st, c->page & 1)->page.ext[0];
	const struct fmt_super *super = &image->super;
	const struct store *st = image->rig.st;
	uint32_t page = FIRST / fmt_entries(super) + (c->page >> 1) % 2;

	*next = 0;
	if (c->directory & 2 && super->cuts.pages) {
		const struct fmt_link link = find_chain(c);

		*magic = FMT_CHAIN_MAGIC;
		*next = slot_offset(st, link.slot[1]) - slot_offset(st, link.slot[0]);
		return slot_offset(st, link.slot[0]);
	}
	if (c->directory % 2 && super->dir.pages) {
		*magic = FMT_DIR_MAGIC;
		*next = slot_offset(st, super->dir.slot[1]) - slot_offset(st, super->dir.slot[0]);
		return slot_offset(st, super->dir.slot[0]);
	}
	switch (c->zone % 4) {
	case 0:
		*magic = FMT_SUPER_MAGIC;
		return super_offset(super->bytes, c->page % FMT_SUPER_COPIES);
	case 1:
		*magic = FMT_SHARD_MAGIC;
		*next = (uint64_t)super->shards_max * FMT_PAGE;
		return super->shards_at + c->page % super->shards_max * (uint64_t)FMT_PAGE;
	case 2:
		*magic = FMT_TABLE_MAGIC;
		page -= !page_offset(st, ext - 1, page, 0); /* the packed one has no copies */
		*next = page_offset(st, ext - 1, page, 1) - page_offset(st, ext - 1, page, 0);
		return page_offset(st, ext - 1, page, 0);
	default:
		*magic = FMT_JOURNAL_MAGIC;
		return super->journal_at + (image->journal_first + c->page % 8) %
						   super->journal_blocks * (uint64_t)FMT_PAGE;
	}
}

static void seal(void *page, uint32_t magic)
{
	struct fmt_journal *j = page;

	if (magic == FMT_JOURNAL_MAGIC)
		j->sum = parity_sum(0, j->body, sizeof(j->body));
	if (magic == FMT_SUPER_MAGIC) {
		struct fmt_super *sb = page;

		memcpy(&sb->uuid8, sb->uuid.b, 8);
		sb->magic = magic;
		sb->crc = page_crc(sb->seed, sb);
		return;
	}
	page_seal(&image->super, page, magic);
	if (magic != FMT_JOURNAL_MAGIC)
		return;
	memset(j->parity, 0, sizeof(j->parity));
	parity_add(j->parity, FMT_SECTOR, j, FMT_JOURNAL_END);
}

static void change(struct fakedisk *fd, const struct change *c, const uint8_t *bytes)
{
	static uint8_t page[FMT_PAGE] __attribute__((aligned(8)));
	uint32_t magic, at = c->at * 4u % FMT_PAGE;
	uint32_t len = c->len < FMT_PAGE - at ? c->len : FMT_PAGE - at;
	uint64_t next, offset = place(c, &magic, &next);

	fakedisk_peek(fd, offset, FMT_PAGE, page);
	memcpy(page + at, bytes, len);
	if (c->how & SEAL)
		seal(page, magic);
	fakedisk_poke(fd, offset, page, FMT_PAGE);
	if (c->how & SEAL && magic == FMT_CHAIN_MAGIC)
		forge_link(fd, c, ((const struct fmt_page *)page)->crc);
	if (!(c->how & ALL_COPIES))
		return;
	if (next)
		fakedisk_poke(fd, offset + next, page, FMT_PAGE);
	for (uint32_t i = 0; magic == FMT_SUPER_MAGIC && i < FMT_SUPER_COPIES; i++)
		fakedisk_poke(fd, super_offset(image->super.bytes, i), page, FMT_PAGE);
}

/* Contents of an entry that only a forger could write: they hurt nobody. */
static bool harmless(const char *why)
{
	return !strcmp(why, "bad block") || !strcmp(why, "zeroes with a checksum") ||
	       !strcmp(why, "slot without version or checksum");
}

/* Each view can be read and changed; then all history goes, so that the audit can count the slots.
 */
static void use_history(struct rig *rig)
{
	static uint8_t buf[XBD_OP_BLOCKS * FMT_PAGE] __attribute__((aligned(4096)));
	struct store_block b[XBD_OP_BLOCKS];
	struct xbd_cut cut;

	for (uint32_t i = 0; rig->st->history.shards && i < rig->st->shards.end; i++) {
		uint32_t s = shard_at(rig->st, i)->page.shard;

		while (store_list_cuts(rig->st, s, 0, &cut, 1)) {
			struct store_op op = {.kind = STORE_READ,
					      .shard = s,
					      .block = FIRST,
					      .count = XBD_OP_BLOCKS,
					      .cut = cut.ver,
					      .buf = buf,
					      .blocks = b};

			XBD_ASSERT(!rig_do(rig, &op));
			keep_zeroes(rig, s, cut.ver);
			change_cut(rig, s, cut.ver, STORE_F_DROP);
		}
	}
	for (unsigned i = 0; i < 100 && rig->st->history.shards; i++)
		rig_settle(rig);
}

/* It is a store: so it works like one. */
static void use(struct rig *rig)
{
	const char *why;

	use_history(rig);
	why = rig->st->history.shards || rig->st->history.leaked ? NULL : audit(rig->st, true);
	if (why && !harmless(why)) {
		fprintf(stderr, "tables: %s\n", why);
		abort();
	}
	for (uint32_t s = 0; s < 2; s++) {
		struct store_block b;

		if (!store_state(rig->st, s))
			continue;
		for (uint32_t i = 0; i < BLOCKS; i++) {
			struct store_op op = {.kind = STORE_READ,
					      .shard = s,
					      .block = FIRST + i,
					      .count = 1,
					      .blocks = &b};
			static uint8_t buf[FMT_PAGE] __attribute__((aligned(4096)));

			op.buf = buf;
			XBD_ASSERT(!rig_do(rig, &op));
		}
		(void)rig_write(rig, s, FIRST + 1, 3, UINT64_MAX - 1);
	}
}

static void peek(const struct disk *disk, uint64_t offset, void *buf)
{
	fakedisk_peek((const struct fakedisk *)disk, offset, FMT_PAGE, buf);
}

/* The image, and how much memory for tables its store has, follow from the size of the input. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	bool mapped = size >= sizeof(struct change) && data[offsetof(struct change, mapped)] % 2;
	bool history = size >= sizeof(struct change) && data[offsetof(struct change, mapped)] & 2;
	struct rig rig = {0};

	image = &images[size / 3 % 2 + (mapped ? 2 : 0) + (history ? 4 : 0)];
	if (!image->rig.fd)
		make_image(size / 3 % 2 ? 2ull * FMT_SLOT_LOWS - 30 : 0, mapped, history);
	audit_peek = peek;
	rig_cache = (struct rig_cache){size % 3 ? 2 + (uint32_t)size % 7 : 0, 16};
	rig.fd = fakedisk_after_cut(image->rig.fd, FAKEDISK_CUT_NONE, 1);
	while (size >= sizeof(struct change)) {
		struct change c;
		size_t n;

		memcpy(&c, data, sizeof(c));
		n = c.len < size - sizeof(c) ? c.len : size - sizeof(c);
		c.len = (uint8_t)n;
		change(rig.fd, &c, data + sizeof(c));
		data += sizeof(c) + n;
		size -= sizeof(c) + n;
	}
	if (!rig_open(&rig)) {
		use(&rig);
		XBD_ASSERT(!rig_close(&rig));
		XBD_ASSERT(!rig_open(&rig));
	}
	rig_free(&rig);
	return 0;
}
