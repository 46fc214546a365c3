/* SPDX-License-Identifier: BSD-2-Clause */
/* The cases of test_store_order for mapped extents (engine/store/table/map.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "fakedisk_impl.h"
#include "order.h"
#include "engine/store/table/pages.h"

/* Returns the first block of the next extent, which will be a mapped one. */
static uint32_t use_up_zone_t(struct rig *rig)
{
	const struct fmt_super *sb = rig->st->super;

	for (uint32_t i = 1; i < sb->extents; i++)
		assert_int_equal(rig_write(rig, 5, i * fmt_ext_blocks(sb), 1, 20), 0);
	rig_settle(rig);
	return sb->extents * fmt_ext_blocks(sb);
}

static void run_checkpoint(struct rig *rig)
{
	rig_settle(rig);
	rig->st->checkpoint.wanted = true;
	rig_settle(rig);
}

void a_mapped_extent_waits_for_the_new_format_number(void **state)
{
	struct rig *rig = *state;
	uint32_t block = use_up_zone_t(rig);
	struct job *j;

	fakedisk_hold(rig->fd, 0, FMT_ZONES_AT);
	j = submit(rig, STORE_WRITE, block, 21, 0);
	rig_settle(rig);
	assert_false(j->done);
	fakedisk_hold(rig->fd, 0, 0);
	rig_settle(rig);
	assert_true(j->done && !j->op.res);
	job_free(j);
}

void slots_of_a_packed_page_wait_for_the_superblock(void **state)
{
	struct rig *rig = *state;
	uint32_t block = use_up_zone_t(rig);
	const struct map_page *p;
	uint64_t slot;

	assert_int_equal(rig_write(rig, 5, block, 1, 21), 0);
	run_checkpoint(rig);
	p = map_page(rig->st, rig->st->super->extents, 0);
	assert_true(p->placed);
	slot = p->slot[0];
	assert_int_equal(rig_zero(rig, 5, block, 1, 22, STORE_F_TRIM), 0);
	fakedisk_hold(rig->fd, 0, FMT_ZONES_AT);
	run_checkpoint(rig);
	assert_false(p->placed);
	assert_false(slots_is_free(rig->st, slot));
}

void a_page_packed_during_a_write_keeps_its_reservation(void **state)
{
	struct rig *rig = *state;
	uint32_t block = use_up_zone_t(rig);
	const struct fmt_super *sb = rig->st->super;
	struct job *j;

	assert_int_equal(rig_zero(rig, 5, block, 1, 21, STORE_F_TRIM), 0);
	fakedisk_hold(rig->fd, sb->journal_at, (uint64_t)sb->journal_blocks * FMT_PAGE);
	j = submit(rig, STORE_WRITE, block, 22, 0);
	run_checkpoint(rig);
	assert_true(!j->done && map_page(rig->st, sb->extents, 0)->nruns);
	assert_true(map_page(rig->st, sb->extents, 0)->reserved);
	fakedisk_hold(rig->fd, 0, 0);
	rig_settle(rig);
	assert_true(j->done && !j->op.res);
	job_free(j);
}

static void note_open(void *ctx, int err)
{
	((struct rig *)ctx)->err = err;
}

/* Its checkpoint may put a table page into the slot that a replayed write has freed. */
void recovery_flushes_what_a_killed_daemon_wrote(void **state)
{
	struct rig_opts opts = rig_small;
	struct rig rig, cut = {0};
	struct store_block b;
	struct job *j;

	opts.disk.volatile_cache = true;
	rig_init(&rig, &opts);
	assert_int_equal(rig_state(&rig, 5, 9), 0);
	assert_int_equal(rig_write(&rig, 5, 0, 1, 20), 0);
	rig_settle(&rig);
	j = submit(&rig, STORE_WRITE, 0, 21, 0);
	do
		store_kick(rig.st);
	while (fakedisk_step_kind(rig.fd, DISK_WRITE));
	assert_false(j->done);
	rig.fd->inflight.n = 0; /* killed before the flush: the writes stay in the cache */
	store_free(rig.st);
	job_free(j);

	rig.st = rig_new_store(rig.fd);
	store_open(rig.st, note_open, &rig);
	while (!rig.st->checkpoint.running)
		assert_true(fakedisk_step(rig.fd));
	cut.fd = fakedisk_after_cut(rig.fd, FAKEDISK_CUT_NONE, 1);
	assert_int_equal(rig_open(&cut), 0);
	assert_int_equal(rig_read(&cut, 5, 0, &b), 0);
	assert_int_equal(b.ver, 21);
	rig_free(&cut);
	fakedisk_run(rig.fd);
	rig_free(&rig);
}
