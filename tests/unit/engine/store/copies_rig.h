/* SPDX-License-Identifier: BSD-2-Clause */
/* A store with five snapshots of known contents, and a check of all its views. */
#ifndef TEST_COPIES_RIG_H
#define TEST_COPIES_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "audit.h"
#include "rig.h"
#include "engine/store/table/pages.h"
#include "tests/guard_switch.h"

#define GROUPS 12u /* of XBD_OP_BLOCKS blocks, each in its own table page; half are mapped */
#define CUTS   5u  /* cut 10 * n sees version 10 * n - 5 */
#define LIVE   (CUTS + 1)
#define DAMAGE (64u << 10)

static struct rig rig;
static uint8_t buf[XBD_OP_BLOCKS * FMT_PAGE] __attribute__((aligned(4096)));

static uint32_t block_of(uint32_t group)
{
	return (group % 2 * FMT_EXT_PAGES + group / 2) * FMT_ENTRIES_SHORT;
}

static uint64_t cut_of(uint64_t n)
{
	return n == LIVE ? 0 : 10 * n;
}

/* The first two groups are not written after cut 3. */
static uint64_t version_of(uint32_t group, uint64_t n)
{
	return 10 * (group < 2 ? min_u64(n, 3) : n) - 5;
}

static void peek(const struct disk *disk, uint64_t offset, void *to)
{
	fakedisk_peek((const struct fakedisk *)disk, offset, FMT_PAGE, to);
}

static void idle_and_audit(struct rig *r)
{
	rig_idle(r);
	assert_string_equal(audit(r->st, AUDIT_BAD) ?: "", "");
}

static void reopen(void)
{
	assert_int_equal(rig_close(&rig), 0);
	assert_int_equal(rig_open(&rig), 0);
}

static void make_store(bool device)
{
	struct rig_opts opts = rig_small;

	opts.disk.size = 24u << 20;
	opts.format.shards_max = 0;
	opts.format.extents = 1;
	opts.format.journal_bytes = 1u << 20;
	opts.disk.volatile_cache = true;
	if (device)
		rig_like_device(&opts.disk);
	rig_init(&rig, &opts);
	assert_int_equal(rig_state(&rig, 0, 1), 0);
	rig_idle(&rig);
	for (uint64_t n = 1; n <= LIVE; n++) {
		for (uint32_t g = 0; g < GROUPS; g++)
			assert_int_equal(
				rig_write(&rig, 0, block_of(g), XBD_OP_BLOCKS, version_of(g, n)),
				0);
		if (n == LIVE)
			break;
		assert_int_equal(rig_cut(&rig, 0, cut_of(n), 0), 0);
		assert_int_equal(rig_cut(&rig, 0, cut_of(n), STORE_F_SEAL), 0);
	}
}

static bool is_whole(const struct rig *r, uint64_t n)
{
	const struct cut *cut = cuts_find(shard_find(r->st, 0), cut_of(n));

	return n == LIVE || (cut && cut->whole);
}

struct tally {
	uint32_t wrong, whole; /* blocks of whole views; views */
};

/* Was this version among the pages that were damaged? */
static bool was_hit(const uint8_t *hit, uint32_t block, uint64_t ver)
{
	uint8_t stored[FMT_PAGE] __attribute__((aligned(8)));

	fill(stored, 0, block, ver);
	tag_toggle((struct tag_key){rig_small.format.seed, 0, block, ver}, stored);
	for (uint32_t at = 0; hit && at < DAMAGE; at += FMT_PAGE)
		if (!memcmp(hit + at, stored, FMT_PAGE))
			return true;
	return false;
}

static uint32_t count_wrong(struct rig *r, uint32_t group, uint64_t n, const uint8_t *hit)
{
	struct store_block b[XBD_OP_BLOCKS];
	struct store_op op = {.kind = STORE_READ,
			      .block = block_of(group),
			      .count = XBD_OP_BLOCKS,
			      .cut = cut_of(n),
			      .buf = buf,
			      .blocks = b};
	uint64_t ver = version_of(group, n);
	uint32_t wrong = 0;

	if (rig_do(r, &op))
		return is_whole(r, n);
	for (uint32_t i = 0; i < XBD_OP_BLOCKS; i++)
		wrong += b[i].flags == XBD_F_BAD
				 ? !was_hit(hit, op.block + i, ver)
				 : !filled(buf + (size_t)i * FMT_PAGE, 0, op.block + i, ver);
	return wrong;
}

static struct tally read_all(struct rig *r, const uint8_t *hit)
{
	struct tally t = {0};

	assert_memory_equal(&r->st->super->uuid, &rig_small.format.uuid, sizeof(struct xbd_uuid));
	assert_true(store_state(r->st, 0)->synced);
	for (uint64_t n = 1; n <= LIVE; n++) {
		for (uint32_t g = 0; g < GROUPS && is_whole(r, n); g++)
			t.wrong += count_wrong(r, g, n, hit);
		t.whole += is_whole(r, n);
	}
	return t;
}

static void expect_views(struct rig *r, uint32_t whole, const uint8_t *hit)
{
	struct tally t = read_all(r, hit);

	assert_int_equal(t.wrong, 0);
	assert_int_equal(t.whole, whole);
}

#endif
