/* SPDX-License-Identifier: BSD-2-Clause */
/* Changes to the superblock of a store in use: its size and its cluster. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "audit.h"
#include "rig.h"

#define SMALL (16u << 20)
#define LARGE (40u << 20)
#define SHARD 5u
#define RUN   XBD_OP_BLOCKS

static void peek(const struct disk *disk, uint64_t offset, void *buf)
{
	fakedisk_peek((const struct fakedisk *)disk, offset, XBD_BLOCK_SIZE, buf);
}

static struct store_info info_of(const struct rig *rig)
{
	struct store_info info;

	store_info(rig->st, &info);
	return info;
}

static void write_range(struct rig *rig, uint32_t from, uint32_t to)
{
	for (uint32_t at = from; at < to; at += RUN)
		assert_int_equal(rig_write(rig, SHARD, at, RUN, 100), 0);
}

static void check_range(struct rig *rig, uint32_t to)
{
	struct store_block b;

	for (uint32_t at = 0; at < to; at++) {
		assert_int_equal(rig_read(rig, SHARD, at, &b), 0);
		assert_int_equal(b.ver, 100);
	}
	rig_settle(rig);
	assert_null(audit(rig->st, AUDIT_NO_BAD));
}

/* A store of SMALL bytes with some data, at the start of a disk of LARGE. */
static void begin(struct rig *rig, uint64_t seed)
{
	const struct fakedisk_opts disk = {.size = LARGE, .seed = seed, .volatile_cache = true};

	*rig = (struct rig){.fd = fakedisk_new(&disk)};
	fakedisk_get(rig->fd)->size = SMALL;
	assert_int_equal(rig_format(rig, &rig_small.format), 0);
	assert_int_equal(rig_open(rig), 0);
	assert_int_equal(rig_state(rig, SHARD, 9), 0);
	write_range(rig, 0, RUN);
}

static void opened(void *ctx, int err)
{
	assert_int_equal(err, 0);
	*(bool *)ctx = true;
}

static void a_store_grows_wherever_the_power_fails(void **state)
{
	const uint32_t blocks = (SMALL + (4u << 20)) / XBD_BLOCK_SIZE;
	bool is_open = false;

	for (unsigned steps = 0; !is_open; steps++) {
		struct rig rig;
		uint64_t before;

		begin(&rig, steps + 1);
		before = info_of(&rig).disk_bytes;
		if (steps % 2) {
			fakedisk_crash(rig.fd);
			store_free(rig.st);
		} else {
			assert_int_equal(rig_close(&rig), 0);
		}
		fakedisk_get(rig.fd)->size = LARGE;
		rig.st = rig_new_store(rig.fd);
		store_open(rig.st, opened, &is_open);
		for (unsigned i = 0; i < steps && !is_open; i++)
			fakedisk_step(rig.fd);
		rig_crash(&rig);
		assert_int_equal(info_of(&rig).disk_bytes - before, LARGE - SMALL);
		write_range(&rig, RUN, blocks);
		rig_crash(&rig);
		check_range(&rig, blocks);
		rig_free(&rig);
	}
}

static void a_store_remembers_its_cluster_until_it_is_released(void **state)
{
	const struct xbd_uuid clusters[] = {{{7}}, {{0}}};
	struct rig rig;

	begin(&rig, 1);
	for (unsigned i = 0; i < 2; i++) {
		struct store_info info;

		store_bind(rig.st, &clusters[i]);
		rig_settle(&rig);
		rig_crash(&rig);
		info = info_of(&rig);
		assert_memory_equal(&info.cluster, &clusters[i], sizeof(info.cluster));
		check_range(&rig, RUN);
	}
	rig_free(&rig);
}

static void a_durable_revision_survives_a_crash(void **state)
{
	bool is_durable;
	struct rig rig;

	begin(&rig, 1);
	for (uint64_t number = 1; number < 4; number++) {
		store_set_revision(rig.st, &(struct xbd_revision){.number = number});
		store_kick(rig.st);
		assert_int_equal(store_revision(rig.st, &is_durable)->number, number);
		assert_false(is_durable);
		write_range(&rig, 0, RUN);
		rig_settle(&rig);
		store_revision(rig.st, &is_durable);
		assert_true(is_durable);
		rig_crash(&rig);
		assert_int_equal(store_revision(rig.st, &is_durable)->number, number);
		check_range(&rig, RUN);
	}
	rig_free(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_durable_revision_survives_a_crash),
		cmocka_unit_test(a_store_grows_wherever_the_power_fails),
		cmocka_unit_test(a_store_remembers_its_cluster_until_it_is_released),
	};

	audit_peek = peek;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
