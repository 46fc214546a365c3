/* SPDX-License-Identifier: BSD-2-Clause */
/* A small store with two shards on a disk that drops, fails or holds back writes of data. */
#ifndef TEST_TORN_RIG_H
#define TEST_TORN_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "audit.h"
#include "engine/core/torn.h"
#include "engine/store/table/pages.h"
#include "rig.h"
#include "tests/guard_switch.h"

#define SHARD 5u
#define OTHER 6u
#define OLD   XBD_VER(9, 10)
#define NEW   XBD_VER(9, 20)
#define CUT   XBD_VER(9, 25)
#define LATER XBD_VER(9, 30)

enum { BY_TABLES = 1, BY_SPACEMAP = 2, ANY = 3 };
enum fate { ARRIVES, IS_DROPPED, FAILS };

static struct rig rig;
static enum fate fate;	   /* of writes of data */
static uint64_t last_data; /* offset */
static uint8_t buf[XBD_OP_BLOCKS * FMT_PAGE] __attribute__((aligned(4096)));

static void peek(const struct disk *disk, uint64_t offset, void *to)
{
	fakedisk_peek((const struct fakedisk *)disk, offset, FMT_PAGE, to);
}

static uint64_t divert(struct disk_op *op)
{
	if (op->offset < rig.st->super->data_at)
		return op->offset;
	last_data = op->offset;
	if (fate == FAILS)
		op->res = -EIO;
	return fate == ARRIVES ? op->offset : FAKEDISK_DROP;
}

static void ignore(struct store_op *op)
{
}

static void put(uint32_t block, uint64_t ver, enum fate of_data)
{
	fate = of_data;
	assert_int_equal(rig_write(&rig, SHARD, block, 1, ver), fate == FAILS ? -XBD_EFAILED : 0);
	rig_settle(&rig);
	fate = ARRIVES;
}

static void commit(uint32_t shard, uint64_t point)
{
	struct xbd_state s = {
		.prom = XBD_VER_EPOCH(point), .synced = XBD_VER_EPOCH(point), .comp = point};
	struct store_op op = {.kind = STORE_STATE, .shard = shard, .state = &s};

	assert_int_equal(rig_do(&rig, &op), 0);
}

static void make_store_with(const struct rig_opts *opts)
{
	contents_set(DATA_OWN_CRC);
	rig_init(&rig, opts);
	fakedisk_divert(rig.fd, divert);
	commit(SHARD, XBD_VER(9, 0));
	commit(OTHER, XBD_VER(9, 0));
	assert_int_equal(rig_write(&rig, OTHER, 0, 1, OLD), 0);
	put(0, OLD, ARRIVES);
	rig_idle(&rig);
	rig.st->checkpoint.wanted = true;
	rig_idle(&rig);
}

/* A write of another shard hangs, so all that follows stays in the tail. */
static void stall(void)
{
	static uint8_t data[FMT_PAGE] __attribute__((aligned(4096)));
	static struct store_op op;
	static uint32_t crc;
	const struct txn *t;

	fill(data, OTHER, 0, NEW);
	crc = crc32c_block(OTHER, 0, NEW, data);
	op = (struct store_op){.kind = STORE_WRITE,
			       .shard = OTHER,
			       .count = 1,
			       .ver = NEW,
			       .buf = data,
			       .crc = &crc,
			       .done = ignore};
	store_submit(rig.st, &op);
	store_kick(rig.st);
	t = LIST_FIRST(struct txn, &shard_find(rig.st, OTHER)->changes, in_shard);
	fakedisk_hold(rig.fd, t->runs->io.offset, FMT_PAGE);
	rig_settle(&rig);
}

static void cut_power(void)
{
	fakedisk_crash(rig.fd);
	fakedisk_hold(rig.fd, 0, 0);
	store_free(rig.st);
}

static void restart(void)
{
	cut_power();
	assert_int_equal(rig_open(&rig), 0);
}

static void note_opened(void *ctx, int err)
{
	rig.err = err;
}

static bool reads(uint32_t block, uint64_t cut, uint64_t ver, uint32_t flags)
{
	struct store_block b;
	struct store_op op = {.kind = STORE_READ,
			      .shard = SHARD,
			      .block = block,
			      .count = 1,
			      .cut = cut,
			      .buf = buf,
			      .blocks = &b};

	assert_int_equal(rig_do(&rig, &op), 0);
	return b.ver == ver && b.flags == flags && filled(buf, SHARD, block, flags ? 0 : ver);
}

static bool is_noted(void)
{
	return torn_find(store_state(rig.st, SHARD), 9).version == NEW;
}

/* An opening compares it, however high the commit points are, and a repair restores it. */
static bool awaits_repair(void)
{
	uint32_t region = UINT32_MAX;
	struct store_op op = {.kind = STORE_REGIONS,
			      .shard = SHARD,
			      .count = 1,
			      .ver = LATER,
			      .regions = &region};

	return reads(0, 0, NEW, XBD_F_BAD) && !rig_do(&rig, &op) && region == 0 &&
	       !rig_repair(&rig, SHARD, 0, NEW, NEW, 0, NULL) && reads(0, 0, NEW, 0);
}

static void damage_journal(uint64_t lsn)
{
	fakedisk_rot(rig.fd, rig.st->super->journal_at + lsn % rig.st->journal.ring * FMT_PAGE,
		     FMT_PAGE);
}

/* The sector keeps its former content. */
static void lose_sector(uint64_t offset)
{
	memset(buf, 0, FMT_SECTOR);
	fakedisk_poke(rig.fd, offset + FMT_SECTOR, buf, FMT_SECTOR);
}

#endif
