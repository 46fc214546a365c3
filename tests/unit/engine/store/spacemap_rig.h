/* SPDX-License-Identifier: BSD-2-Clause */
/* A small store with a space map, for the two programs that test it. */
#ifndef TEST_SPACEMAP_RIG_H
#define TEST_SPACEMAP_RIG_H

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "audit.h"
#include "rig.h"
#include "engine/store/table/pages.h"
#include "tests/guard_switch.h"

#define PAGES 40u /* table pages with data */
#define SHARD 5u

static struct rig rig;

static void peek(const struct disk *disk, uint64_t offset, void *buf)
{
	fakedisk_peek((const struct fakedisk *)disk, offset, FMT_PAGE, buf);
}

static uint32_t block_of(uint32_t page)
{
	return page * FMT_ENTRIES_SHORT;
}

static void write_all(uint64_t ver)
{
	for (uint32_t page = 0; page < PAGES; page++)
		assert_int_equal(rig_write(&rig, SHARD, block_of(page), 1, ver), 0);
}

static void checkpoint(void)
{
	rig.st->checkpoint.wanted = true;
	rig_idle(&rig);
}

static void make_store_with(struct rig_opts opts, uint32_t cache_pages)
{
	rig_cache = (struct rig_cache){.pages = cache_pages, .deltas = 1000, .spacemap = true};
	audit_peek = peek;
	rig_init(&rig, &opts);
	assert_int_equal(rig_state(&rig, SHARD, 9), 0);
	write_all(10);
	checkpoint();
}

static void make_store(void)
{
	struct rig_opts opts = rig_small;

	opts.format.journal_bytes = 1u << 20;
	make_store_with(opts, 16);
}

static bool holds(uint32_t page, uint64_t ver)
{
	struct store_block b;

	return !rig_read(&rig, SHARD, block_of(page), &b) && b.ver == ver && !b.flags;
}

static uint64_t table_offset(uint32_t page, uint32_t copy)
{
	return page_offset(rig.st, shard_find(rig.st, SHARD)->page.ext[0] - 1, page, copy);
}

static void hold_tables(bool on)
{
	fakedisk_hold(rig.fd, table_offset(0, 0), on ? FMT_EXT_BYTES : 0);
}

static void ignore(struct store_op *op)
{
}

#endif
