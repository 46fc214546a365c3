/* SPDX-License-Identifier: BSD-2-Clause */
/* A small store with two shards on a disk that drops chosen writes. */
#ifndef TEST_STALE_RIG_H
#define TEST_STALE_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "audit.h"
#include "base/uuid.h"
#include "engine/store/table/pages.h"
#include "rig.h"
#include "tests/guard_switch.h"

#define BUSY  5u
#define IDLE  6u
#define PAGES 6u /* table pages with data */

/* How the store opens. */
enum { BY_TABLES = 1, BY_SUMMARY = 2, BY_SPACEMAP = 4, CRASHED = BY_TABLES | BY_SPACEMAP, ANY = 7 };

static struct rig rig;
static unsigned opening;
static struct {
	uint32_t magic;
	uint32_t mask; /* bit per write of such a page, the next one first */
} drops;

static void peek(const struct disk *disk, uint64_t offset, void *buf)
{
	fakedisk_peek((const struct fakedisk *)disk, offset, FMT_PAGE, buf);
}

static uint64_t divert(struct disk_op *op)
{
	bool is_dropped = drops.mask & 1;

	if (((const struct fmt_page *)op->buf)->magic != drops.magic)
		return op->offset;
	drops.mask >>= 1;
	return is_dropped ? FAKEDISK_DROP : op->offset;
}

static void drop(uint32_t magic, uint32_t mask)
{
	drops.magic = magic;
	drops.mask = mask;
}

static void put(uint32_t page, uint64_t ver)
{
	assert_int_equal(rig_write(&rig, BUSY, page * FMT_ENTRIES_SHORT, 1, ver), 0);
}

static void put_all(uint64_t ver)
{
	for (uint32_t page = 0; page < PAGES; page++)
		put(page, ver);
}

static void set_state(uint32_t shard, uint32_t epoch)
{
	struct xbd_state s = {.store = rig_small.format.uuid, .prom = epoch, .synced = epoch};

	assert_int_equal(
		rig_do(&rig, &(struct store_op){.kind = STORE_STATE, .shard = shard, .state = &s}),
		0);
}

static void checkpoint(void)
{
	rig.st->checkpoint.wanted = true;
	rig_idle(&rig);
}

static void make_store(bool is_mapped)
{
	struct rig_opts opts = rig_small;

	opts.format.extents = is_mapped ? 2 : 4;
	rig_cache =
		(struct rig_cache){.pages = 4, .deltas = 1000, .spacemap = opening == BY_SPACEMAP};
	rig_init(&rig, &opts);
	drop(0, 0);
	fakedisk_divert(rig.fd, divert);
	set_state(IDLE, 9);
	set_state(BUSY, 9);
	for (uint32_t ext = 0; ext < 2; ext++)
		assert_int_equal(rig_write(&rig, IDLE, ext * fmt_ext_blocks(rig.st->super), 1, 10),
				 0);
	put_all(10);
	rig_idle(&rig);
	checkpoint();
}

static void restart(void)
{
	drop(0, 0);
	if (opening == BY_SUMMARY)
		assert_int_equal(rig_close(&rig) ?: rig_open(&rig), 0);
	else
		rig_crash(&rig);
}

/* As the daemon does. */
static void reopen_if_failed(void)
{
	rig_idle(&rig);
	if (store_has_failed(rig.st))
		rig_crash(&rig);
}

static struct store_block get(uint32_t page)
{
	struct store_block b;

	if (rig_read(&rig, BUSY, page * FMT_ENTRIES_SHORT, &b)) {
		reopen_if_failed();
		assert_int_equal(rig_read(&rig, BUSY, page * FMT_ENTRIES_SHORT, &b), 0);
	}
	return b;
}

static bool has_name(uint32_t shard)
{
	struct xbd_uuid name = uuid_xor(&rig.st->super->uuid, &store_state(rig.st, shard)->alias);

	return uuid_equal(&name, &rig_small.format.uuid);
}

static bool is_member(uint32_t shard)
{
	return has_name(shard) && store_state(rig.st, shard)->synced;
}

static bool is_demoted(uint32_t shard)
{
	return !has_name(shard) && !store_state(rig.st, shard)->synced;
}

static bool is_whole(uint64_t ver)
{
	for (uint32_t page = 0; page < PAGES; page++)
		if (get(page).ver != ver || get(page).flags)
			return false;
	return is_member(BUSY) && is_member(IDLE);
}

static bool has_found(enum store_finding_kind kind)
{
	return store_count_findings(rig.st, kind);
}

static uint64_t journal_offset(uint64_t lsn)
{
	return rig.st->super->journal_at + lsn % rig.st->journal.ring * FMT_PAGE;
}

static void damage_journal(uint64_t lsn, uint32_t blocks)
{
	while (blocks--)
		fakedisk_rot(rig.fd, journal_offset(lsn++), FMT_PAGE);
}

/* Stops when the table pages are durable. */
static void begin_checkpoint(void)
{
	rig.st->checkpoint.wanted = true;
	store_kick(rig.st);
	drop(STAMPS_MAGIC, ~0u);
	fakedisk_hold(rig.fd, 0, FMT_PAGE);
	fakedisk_run(rig.fd);
	fakedisk_hold(rig.fd, 0, 0);
}

#endif
