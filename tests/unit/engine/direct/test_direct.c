/* SPDX-License-Identifier: BSD-2-Clause */
/* The look-up of direct reads, against the real store. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <errno.h>
#include <sys/mman.h>

#include "engine/direct/direct.h"
#include "engine/store/table/pages.h"
#include "rig.h"
#include "tests/guard_switch.h"

#define SHARD 7u
#define EPOCH 3u
#define SLOT  1u
#define PAGE  FMT_ENTRIES_SHORT

static struct rig rig;
static struct shared_head *head;
static uint64_t bytes, now, version;
static struct direct_store store;
static struct direct_read flight;
static uint8_t blocks[XBD_OP_BLOCKS * XBD_BLOCK_SIZE];

static void *map_tables(void *ctx, uint64_t size)
{
	assert_null(head);
	bytes = size;
	return head = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
}

static void unmap_tables(void *ctx)
{
	assert_int_equal(munmap(head, bytes), 0);
	head = NULL;
}

static void put(uint32_t block, uint32_t count)
{
	assert_int_equal(rig_write(&rig, SHARD, block, count, XBD_VER(EPOCH, ++version)), 0);
}

static void read_by_node(uint32_t block)
{
	struct store_block b;

	assert_int_equal(rig_read(&rig, SHARD, block, &b), 0);
}

static bool begin_as(uint32_t epoch, uint8_t slot, uint32_t block, uint16_t count)
{
	return direct_begin(&store, now,
			    &(struct xbd_send){.type = XBD_T_READ,
					       .sender = slot,
					       .shard = SHARD,
					       .block = block,
					       .count = count,
					       .ver = XBD_VER(epoch, 1)},
			    &flight);
}

static bool begin(uint32_t block, uint16_t count)
{
	return begin_as(EPOCH, SLOT, block, count);
}

static void reopen_and_share(void)
{
	assert_int_equal(rig_close(&rig), 0);
	rig.st = rig_new_store(rig.fd);
	store_share_tables(rig.st, map_tables, unmap_tables, NULL);
	assert_int_equal(rig_open_store(&rig), 0);
	store_describe_shared(rig.st)->holder = 1;
	assert_null(direct_attach(&store, head, bytes, &head->store));
	assert_int_equal(rig_state(&rig, SHARD, EPOCH), 0);
	store_admit_direct(rig.st, SHARD, EPOCH, SLOT);
	put(0, XBD_OP_BLOCKS);
	assert_false(begin(0, 1)); /* the first is a sample */
	read_by_node(0);
}

static void open_store(const struct rig_opts *opts, uint32_t pages)
{
	rig_cache.pages = pages;
	rig_init(&rig, opts);
	reopen_and_share();
}

static int set_up(void **state)
{
	open_store(&rig_small, 0);
	return 0;
}

static int tear_down(void **state)
{
	rig_free(&rig);
	return head != NULL;
}

/* True: it is answered, and all of its blocks are right. */
static bool end(int err)
{
	struct xbd_send answer;
	const struct xbd_send *data;

	for (const struct direct_run *r = flight.run; r < flight.run + flight.runs; r++)
		for (uint64_t i = 0; i < r->count; i++)
			fakedisk_peek(rig.fd, r->offset + i * XBD_BLOCK_SIZE, XBD_BLOCK_SIZE,
				      blocks + (r->first + i) * XBD_BLOCK_SIZE);
	data = direct_end(&store, now, &flight, blocks, err, &answer);
	for (size_t i = 0; data && i < data->count; i++)
		assert_int_equal(data->crc[i],
				 crc32c_block(SHARD, data->block + i, data->vers[i],
					      (const uint8_t *)data->body + i * XBD_BLOCK_SIZE));
	return data;
}

static bool get(uint32_t block, uint16_t count)
{
	return begin(block, count) && end(0);
}

static void a_page_is_offered_by_a_read_and_stays_through_writes(void **state)
{
	assert_true(get(0, XBD_OP_BLOCKS) && flight.runs == 1);
	put(PAGE - 2, 4);
	assert_true(get(PAGE - 2, 2) && flight.ver[1] == XBD_VER(EPOCH, version));
	assert_false(begin(PAGE - 2, 4));
	read_by_node(PAGE);
	assert_true(get(PAGE - 2, 4) && flight.pages == 2);
	assert_int_equal(rig_zero(&rig, SHARD, 9, 1, XBD_VER(EPOCH, ++version), 0), 0);
	assert_true(get(0, 9));
}

static void long_slot_numbers_have_their_places(void **state)
{
	struct rig_opts opts = rig_small;

	opts.format.slots_before = (1ull << 32) - 8;
	open_store(&opts, 0);
	assert_true(get(0, XBD_OP_BLOCKS));
	put(FMT_ENTRIES_LONG, 1);
	read_by_node(FMT_ENTRIES_LONG);
	assert_true(get(FMT_ENTRIES_LONG, 1));
}

/* A store of an older version, whose first blocks have no tags. */
static void only_versions_from_before_the_upgrade_may_lack_tags(void **state)
{
	struct xbd_send answer;

	contents_set(DATA_OWN_CRC);
	guard_switch_off("TAG_DATA");
	guard_switch_off("TAG_FORMAT");
	rig_init(&rig, &rig_small);
	assert_int_equal(rig_state(&rig, SHARD, EPOCH), 0);
	put(XBD_OP_BLOCKS, 2);
	guard_switch_on("TAG_DATA");
	guard_switch_on("TAG_FORMAT");
	reopen_and_share();
	assert_int_equal(rig_repair(&rig, SHARD, XBD_OP_BLOCKS + 2, 0, XBD_VER(1, 1), 0, NULL), 0);
	assert_true(get(XBD_OP_BLOCKS - 1, 4));

	assert_true(begin(0, 1));
	fill(blocks, SHARD, XBD_OP_BLOCKS, 1); /* what the slot held before a dropped write */
	assert_non_null(direct_end(&store, now, &flight, blocks, 0, &answer));
	assert_int_not_equal(crc32c_block(SHARD, 0, answer.vers[0], answer.body), answer.crc[0]);
	contents_set(DATA_UNIQUE);
}

static void holes_damage_and_scattered_blocks_are_for_the_node(void **state)
{
	assert_false(begin(XBD_OP_BLOCKS - 1, 2));
	assert_int_equal(rig_zero(&rig, SHARD, 30, 1, XBD_VER(EPOCH, ++version), STORE_F_TRIM), 0);
	assert_false(begin(30, 1));
	assert_true(begin(29, 1));
	fakedisk_rot(rig.fd, flight.run[0].offset, XBD_BLOCK_SIZE);
	read_by_node(29);
	assert_false(begin(29, 1));
	put(1, 1);
	put(3, 1);
	assert_true(get(0, 4) && flight.runs == DIRECT_RUNS);
	assert_false(begin(0, 5));
}

/* A guest can give any block any checksum, so only the second look-up tells. */
static void any_change_of_the_page_voids_a_read_in_flight(void **state)
{
	assert_true(begin(5, 1));
	put(5, 1);
	assert_false(end(0));
	assert_true(begin(5, 1));
	assert_int_equal(rig_zero(&rig, SHARD, 5, 1, XBD_VER(EPOCH, ++version), STORE_F_TRIM), 0);
	assert_false(end(0));
	put(PAGE - 1, 2);
	read_by_node(PAGE);
	assert_true(begin(PAGE - 1, 2));
	put(PAGE, 1);
	assert_false(end(0));
	assert_int_equal(rig_cut(&rig, SHARD, XBD_VER(EPOCH, ++version), 0), 0);
	assert_true(begin(6, 1));
	put(6, 1);
	assert_false(end(0));
	assert_true(get(6, 1));
}

static void an_evicted_page_is_withdrawn(void **state)
{
	open_store(&rig_small, 4);
	for (uint32_t page = 1; page < 12; page++)
		put(page * PAGE, 1);
	assert_int_equal(rig_close(&rig), 0);
	rig.st = rig_new_store(rig.fd);
	store_share_tables(rig.st, map_tables, unmap_tables, NULL);
	assert_int_equal(rig_open_store(&rig), 0);
	store_describe_shared(rig.st)->holder = 1;
	assert_null(direct_attach(&store, head, bytes, &head->store));
	store_admit_direct(rig.st, SHARD, EPOCH, SLOT);
	(void)begin(0, 1);
	read_by_node(0);
	assert_true(begin(0, 1));
	for (uint32_t page = 1; page < 12; page++) {
		struct xbd_list_entry list[XBD_REGION_BLOCKS];
		struct store_op op = {.kind = STORE_LIST,
				      .shard = SHARD,
				      .block = page * 4 * XBD_REGION_BLOCKS,
				      .count = XBD_REGION_BLOCKS,
				      .list = list};

		assert_int_equal(rig_do(&rig, &op), 0);
	}
	assert_false(end(0));
	assert_false(begin(0, 1));
	read_by_node(11 * PAGE);
	assert_true(get(11 * PAGE, 1));
}

static void an_opening_that_starts_over_returns_its_first_mapping(void **state)
{
	rig_cache.spacemap = true;
	open_store(&rig_small, 16);
	rig_cache.spacemap = false;
	rig.st->checkpoint.wanted = true;
	rig_idle(&rig);
	assert_true(st_has_spacemap(rig.st));
	fakedisk_rot(rig.fd, spacemap_offset(rig.st, SPACEMAP_SLOTS) + 100, 1);
	fakedisk_crash(rig.fd);
	store_free(rig.st);
	rig.st = rig_new_store(rig.fd);
	store_force_spacemap(rig.st);
	store_share_tables(rig.st, map_tables, unmap_tables, NULL);
	assert_int_equal(rig_open_store(&rig), 0);
	assert_true(rig.st->recover->is_retry);
	assert_ptr_equal(store_describe_shared(rig.st), head);
	read_by_node(0);
}

static void a_dropped_shard_leaves_no_page_to_its_successor(void **state)
{
	rig.st->paced = true; /* its pages stay in memory */
	assert_int_equal(rig_drop(&rig, SHARD, EPOCH), 0);
	assert_false(begin(0, 1));
	rig.st->paced = false;
}

static void only_a_living_node_admits_and_only_its_epoch_and_slot(void **state)
{
	assert_false(begin_as(EPOCH + 1, SLOT, 0, 1) || begin_as(EPOCH, SLOT + 1, 0, 1));
	assert_true(begin(0, 1));
	store_admit_direct(rig.st, SHARD, 0, XBD_SLOT_NONE);
	assert_false(end(0) || begin(0, 1));
	store_admit_direct(rig.st, SHARD, EPOCH, SLOT);
	assert_true(begin(0, 1));
	head->holder = ~SHARED_HOLDER_MASK;
	assert_false(end(0) || begin(0, 1));
}

static void the_node_sees_samples_and_all_reads_of_an_overloaded_disk(void **state)
{
	unsigned direct = 0;

	for (unsigned i = 0; i < 2 * DIRECT_SAMPLE_READS; i++)
		direct += get(0, 1);
	assert_int_equal(direct, 2 * DIRECT_SAMPLE_READS - 2);
	now += DIRECT_SAMPLE_NS;
	assert_true(!begin(0, 1) && get(0, 1));
	head->is_paused = true;
	assert_false(begin(0, 1));
}

static void errors_pause_direct_reads_for_ever_longer(void **state)
{
	assert_true(begin(0, 1));
	assert_false(end(-EAGAIN) || end(-EAGAIN) || begin(0, 1));
	now += NS_MS;
	assert_true(begin(0, 1));
	assert_false(end(-EIO));
	now += NS_MS;
	assert_false(begin(0, 1));
	now += NS_MS;
	assert_true(get(0, 1) && !store.error);
	assert_false(end(-EIO));
	now += NS_MS;
	assert_true(get(0, 1));
}

static void requests_keep_to_the_limits_of_the_disk(void **state)
{
	assert_int_equal(direct_fit(&store, 4096, 128 << 10), 128 << 10);
	head->limits.bytes = 64 << 10;
	assert_int_equal(direct_fit(&store, 4096, 128 << 10), 64 << 10);
	assert_int_equal(direct_fit(&store, 4096, 8192), 8192);
	head->limits.boundary = 128 << 10;
	head->limits.phase = 8192;
	assert_int_equal(direct_fit(&store, 116 << 10, 128 << 10), 4096);
	assert_int_equal(direct_fit(&store, 120 << 10, 128 << 10), 64 << 10);
}

static void foreign_memory_is_refused(void **state)
{
	const struct xbd_uuid other = {{9, 9}};
	const uint32_t frames = head->frames;
	struct direct_store s;

	assert_non_null(direct_attach(&s, head, bytes, &other));
	assert_non_null(direct_attach(&s, head, bytes - 1, &head->store));
	assert_non_null(direct_attach(&s, NULL, 0, &head->store));
	head->frames = 0;
	assert_non_null(direct_attach(&s, head, bytes, &head->store));
	head->frames = frames;
	head->layout++;
	assert_non_null(direct_attach(&s, head, bytes, &head->store));
}

/* The index is only a hint. */
static void a_wrong_index_finds_nothing(void **state)
{
	uint32_t *own = shared_bucket(&store.tables, shared_key(SHARD, 0));
	uint32_t *other = shared_bucket(&store.tables, shared_key(SHARD, 1));

	put(PAGE, 1);
	memmove(other, own, sizeof(*store.tables.bucket));
	assert_false(begin(PAGE, 1));
	memset(own, 0x7f, sizeof(*store.tables.bucket));
	assert_false(begin(0, 1));
}

static void a_full_bucket_gives_up_one_page(void **state)
{
	const uint64_t key = shared_key(SHARD, 0);
	uint32_t offered = 0;
	struct frame *f;

	for (uint32_t page = 1; page <= SHARED_WAYS; page++)
		put(page * PAGE, 1);
	/* Offer the frames under keys that collide. */
	f = rig.st->tables->frames;
	for (uint32_t i = 0; i <= SHARED_WAYS; i++)
		(void)share_withdraw(rig.st, &f[i]);
	for (uint32_t i = 0, page = 0; i <= SHARED_WAYS; page++)
		if (shared_bucket(&store.tables, shared_key(SHARD, page)) ==
		    shared_bucket(&store.tables, key))
			share_offer(rig.st, &f[i++], SHARD, page);
	for (uint32_t i = 0; i < SHARED_WAYS; i++)
		offered |= 1u << (shared_bucket(&store.tables, key)[i] - 1);
	for (uint32_t i = 0; i <= SHARED_WAYS; i++)
		assert_int_equal(f[i].offered, offered >> i & 1);
	assert_true(f[SHARED_WAYS].offered);
	assert_int_equal(__builtin_popcount(offered), SHARED_WAYS);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(a_page_is_offered_by_a_read_and_stays_through_writes),
		cmocka_unit_test_teardown(long_slot_numbers_have_their_places, tear_down),
		cmocka_unit_test_teardown(only_versions_from_before_the_upgrade_may_lack_tags,
					  tear_down),
		TEST(holes_damage_and_scattered_blocks_are_for_the_node),
		TEST(any_change_of_the_page_voids_a_read_in_flight),
		cmocka_unit_test_teardown(an_evicted_page_is_withdrawn, tear_down),
		cmocka_unit_test_teardown(an_opening_that_starts_over_returns_its_first_mapping,
					  tear_down),
		TEST(a_dropped_shard_leaves_no_page_to_its_successor),
		TEST(only_a_living_node_admits_and_only_its_epoch_and_slot),
		TEST(the_node_sees_samples_and_all_reads_of_an_overloaded_disk),
		TEST(errors_pause_direct_reads_for_ever_longer),
		TEST(requests_keep_to_the_limits_of_the_disk),
		TEST(foreign_memory_is_refused),
		TEST(a_wrong_index_finds_nothing),
		TEST(a_full_bucket_gives_up_one_page),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
