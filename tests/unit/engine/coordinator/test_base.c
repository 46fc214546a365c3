/* SPDX-License-Identifier: BSD-2-Clause */
/* Inherited blocks, with the test in the place of the base. The simulator tests them under faults.
 */
#include <errno.h>
#include <string.h>

#include "base/queue.h"
#include "engine/coordinator/base.h"
#include "engine/coordinator/standby.h"
#include "world.h"

#define REGION		  ((uint32_t)(XBD_REGION_BLOCKS * BLOCK))
#define TAG		  0x5a
#define CRC32C_POLYNOMIAL 0x105ec76f1ull

/* It has TAG in blocks data_from..data_to - 1, and nothing else. */
static struct {
	QUEUE(struct co_req) pending;
	uint32_t data_from, data_to, damaged;
	bool is_silent, is_stacked;
	bool collides; /* its data differs from TAG, but has the same checksum */
	unsigned reads;
	uint32_t far; /* a block that its extents show as data; 0 = none */
} base;

static void answer_extents(struct co_req *req, uint32_t first, uint32_t end)
{
	const uint32_t edge[] = {base.data_from, base.data_to, base.far ?: end, base.far + 1, end};
	struct co_run *run = (struct co_run *)req->buf;

	for (unsigned i = 0; i < 5; i++) {
		uint32_t to = edge[i] < end ? edge[i] : end;

		if (to <= first)
			continue;
		*run++ = (struct co_run){to - first, i % 2 ? 0 : CO_MAP_ZERO | CO_MAP_HOLE};
		first = to;
	}
	run->blocks = 0;
}

static void answer(struct co_req *req)
{
	uint32_t first = (uint32_t)(req->offset / BLOCK), count = req->len / BLOCK;

	if (req->kind == CO_EXTENTS)
		answer_extents(req, first, first + count);
	for (uint32_t i = 0; i < count && req->kind != CO_EXTENTS; i++) {
		bool has_data = first + i >= base.data_from && first + i < base.data_to;

		if (req->kind == CO_MAP)
			req->buf[i] = has_data ? 0 : CO_MAP_ZERO | CO_MAP_HOLE;
		else
			memset(req->buf + (size_t)i * BLOCK, has_data ? TAG : 0, BLOCK);
		req->res = first + i == base.damaged ? -EIO : req->res;
	}
	for (unsigned i = 0; base.collides && req->kind == CO_READ && i < 5; i++)
		req->buf[i] ^= (uint8_t)(CRC32C_POLYNOMIAL >> 8 * i);
	base.reads += req->kind == CO_READ;
	req->done(req);
}

static void submit(void *ctx, struct co_req *req)
{
	if (base.is_silent)
		QUEUE_PUSH(&base.pending, req);
	else
		answer(req);
}

static void wake_base(struct world *w)
{
	base.is_silent = false;
	for (struct co_req *req; (req = QUEUE_POP(&base.pending));)
		answer(req);
	world_step(w);
}

static void set_base(struct world *w, uint64_t from, uint64_t upto)
{
	struct co_base b = {(uint64_t)BLOCKS / 2 * BLOCK, {from}, {upto}, base.is_stacked, submit};

	assert_int_equal(co_set_base(w->co, w->now, &b), 0);
	world_step(w);
}

static int setup(void **state)
{
	memset(&base, 0, sizeof(base));
	base.data_from = 64;
	base.data_to = 192;
	base.damaged = UINT32_MAX;
	return world_setup_open(state);
}

static int setup_clone(void **state)
{
	int err = setup(state);

	set_base(*state, 0, 0);
	return err;
}

static unsigned count_sent(const struct world *w, uint8_t type)
{
	return w->store[0].got[type] + w->store[1].got[type] + w->store[2].got[type];
}

static bool reads_as(struct world *w, uint64_t offset, uint32_t len, uint8_t tag)
{
	return world_is(world_do(w, CO_READ, offset, len, 0), tag);
}

static void flatten(struct world *w)
{
	co_flatten(w->co, w->now);
	world_run(w, 100 * MS);
	assert_int_equal(co_base_status(w->co).flatten, 0);
}

static void a_partial_write_keeps_the_inherited_rest_of_its_blocks(void **state)
{
	struct world *w = *state;

	world_do(w, CO_WRITE, REGION + 100, 2 * BLOCK, 1);
	assert_true(reads_as(w, REGION, 100, TAG));
	assert_true(reads_as(w, REGION + 100, 2 * BLOCK, 1));
	assert_true(reads_as(w, REGION + 100 + 2 * BLOCK, 2 * BLOCK, TAG));
	assert_true(reads_as(w, (BLOCKS - 1ull) * BLOCK, BLOCK, 0));
}

static void a_warm_read_asks_no_store(void **state)
{
	struct world *w = *state;
	unsigned reads;

	assert_true(reads_as(w, REGION, BLOCK, TAG));
	reads = count_sent(w, XBD_T_READ);
	assert_true(reads_as(w, REGION + 40 * BLOCK, 8 * BLOCK, TAG));
	assert_int_equal(count_sent(w, XBD_T_READ), reads);
	world_do(w, CO_WRITE, REGION + 40 * BLOCK, BLOCK, 1);
	assert_true(reads_as(w, REGION + 40 * BLOCK, BLOCK, 1));
}

static void a_warm_read_needs_a_lease(void **state)
{
	struct world *w = *state;

	assert_true(reads_as(w, REGION, BLOCK, TAG));
	for (unsigned i = 0; i < NODES; i++)
		w->store[i].silent = true;
	world_run(w, 2000 * MS);
	assert_false(world_submit(w, CO_READ, REGION, BLOCK, 0)->done);
}

static void a_trim_is_left_out_only_where_the_base_is_empty_too(void **state)
{
	struct world *w = *state;

	world_do(w, CO_TRIM, 8ull * REGION, 8 * REGION, 0);
	assert_int_equal(world_counters(w)->idle_zeroes, 1);
	world_do(w, CO_TRIM, 0, 8 * REGION, 0);
	assert_true(reads_as(w, REGION, CO_CHUNK, 0));
	assert_true(reads_as(w, 3 * REGION - BLOCK, BLOCK, 0));
	assert_int_equal(w->store[0].block[63].ver + w->store[0].block[192].ver, 0);
}

static void a_trim_leaves_out_the_gaps_of_the_base(void **state)
{
	struct world *w = *state;

	base.far = 50 * XBD_REGION_BLOCKS;
	world_do(w, CO_WRITE, 20ull * REGION, BLOCK, 1);
	world_do(w, CO_TRIM, 0, 100 * REGION, 0);
	for (uint32_t r = 0; r < 100; r++)
		assert_int_equal(w->store[0].block[r * XBD_REGION_BLOCKS].flags & XBD_F_TRIM,
				 r == 1 || r == 2 || r == 20 || r == 50 ? XBD_F_TRIM : 0);
}

static void extents_and_maps_show_inherited_data(void **state)
{
	struct world *w = *state;
	const struct co_run *run = (void *)world_do(w, CO_EXTENTS, 0, BLOCKS * BLOCK, 0)->r.buf;
	const struct co_run want[] = {{64, CO_MAP_ZERO | CO_MAP_HOLE},
				      {128, CO_MAP_ASK},
				      {BLOCKS - 192, CO_MAP_ZERO | CO_MAP_HOLE}};

	assert_memory_equal(run, want, sizeof(want));
	assert_int_equal(run[3].blocks, 0);
	world_do(w, CO_TRIM, REGION + BLOCK, BLOCK, 0);
	assert_memory_equal(world_do(w, CO_MAP, REGION, 3 * BLOCK, 0)->r.buf, "\0\3\0", 3);
}

static void damage_in_the_base_matters_only_where_it_is_inherited(void **state)
{
	struct world *w = *state;

	base.damaged = 65;
	assert_int_equal(world_submit(w, CO_READ, REGION, 3 * BLOCK, 0)->r.res, -EIO);
	world_do(w, CO_WRITE, REGION + BLOCK, BLOCK, TAG);
	assert_true(reads_as(w, REGION, 3 * BLOCK, TAG));
}

static void flattening_copies_only_inherited_data(void **state)
{
	struct world *w = *state;

	world_do(w, CO_WRITE, REGION + 3 * BLOCK, BLOCK, 1);
	world_do(w, CO_TRIM, REGION + 5 * BLOCK, BLOCK, 0);
	flatten(w);
	assert_int_equal(co_base_status(w->co).copied, 126 * BLOCK);
	assert_true(base.reads <= 6);
	assert_int_equal(co_set_base(w->co, w->now, NULL), 0);
	assert_true(reads_as(w, REGION, 3 * BLOCK, TAG));
	assert_true(reads_as(w, REGION + 3 * BLOCK, BLOCK, 1));
	assert_true(reads_as(w, REGION + 5 * BLOCK, BLOCK, 0));
	assert_true(reads_as(w, 3 * REGION - CO_CHUNK, CO_CHUNK, TAG));
}

static void flattening_does_not_undo_a_concurrent_write(void **state)
{
	struct world *w = *state;
	struct want *write;

	co_flatten(w->co, w->now);
	for (unsigned i = 0; i < NODES; i++)
		world_hold(w, i, XBD_T_LIST);
	world_step(w);
	base.is_silent = true;
	for (unsigned i = 0; i < NODES; i++)
		world_let(w, i, XBD_T_LIST);
	write = world_submit(w, CO_WRITE, REGION, BLOCK, 1);
	assert_false(write->done);
	wake_base(w);
	flatten(w);
	assert_true(write->done && reads_as(w, REGION, BLOCK, 1));
}

static void a_read_starts_over_when_its_base_is_dropped(void **state)
{
	struct world *w = *state;
	struct want *read;

	base.is_silent = true;
	read = world_submit(w, CO_READ, 0, BLOCK, 0);
	world_run(w, 5000 * MS);
	assert_false(read->done);
	assert_true(co_base_status(w->co).waited_ms >= 4000);
	assert_int_equal(co_set_base(w->co, w->now, NULL), 0);
	world_run(w, 10 * MS);
	assert_true(read->done && !read->r.res && world_is(read, 0));
}

static void more_reads_than_fetches_all_complete(void **state)
{
	struct world *w = *state;
	struct want *read[300];

	base.is_silent = true;
	for (unsigned i = 0; i < 300; i++)
		read[i] = world_submit(w, CO_READ, REGION + i % 128 * BLOCK, BLOCK, 0);
	wake_base(w);
	for (unsigned i = 0; i < 300; i++)
		assert_true(read[i]->done && world_is(read[i], TAG));
}

static void a_rollback_holds_clients_and_hides_all_earlier_writes(void **state)
{
	struct world *w = *state;
	uint64_t upto[XBD_BOOK_SHARDS];
	struct want *write;
	int res;

	world_do(w, CO_WRITE, 0, BLOCK, 1);
	world_do(w, CO_WRITE, REGION, BLOCK, 1);
	while ((res = co_prepare_rollback(w->co, w->now, upto)) == -EINPROGRESS)
		world_run(w, MS);
	assert_int_equal(res, 0);
	assert_int_equal(co_last_written(w->co, 0), world_status(w).epoch);
	write = world_submit(w, CO_WRITE, REGION + BLOCK, BLOCK, 2);
	assert_false(write->done);
	assert_true(co_holds_clients(w->co));
	set_base(w, 0, upto[0]);
	assert_false(co_holds_clients(w->co));
	for (unsigned round = 0; round < 2; round++) {
		assert_true(reads_as(w, 0, BLOCK, 0) && reads_as(w, REGION, BLOCK, TAG));
		assert_true(write->done && reads_as(w, REGION + BLOCK, BLOCK, 2));
		if (!round)
			flatten(w);
		assert_int_equal(co_set_base(w->co, w->now, NULL), 0);
	}
}

static void a_rollback_reads_what_its_snapshot_inherits_but_does_not_copy_it(void **state)
{
	struct world *w = *state;

	world_do(w, CO_WRITE, REGION, BLOCK, 1);
	base.is_stacked = true;
	set_base(w, 1, w->store[0].block[64].ver);
	flatten(w);
	assert_int_equal(co_base_status(w->co).copied, BLOCK);
	assert_true(reads_as(w, REGION, CO_CHUNK, TAG));
}

static void flattening_skips_equal_bytes_but_not_equal_checksums(void **state)
{
	struct world *w = *state;
	uint32_t first = REGION + 3 * BLOCK;

	world_do(w, CO_WRITE, first, 3 * BLOCK, TAG);
	base.collides = true;
	set_base(w, 1, w->store[0].block[67].ver);
	flatten(w);
	assert_int_equal(co_base_status(w->co).copied, BLOCK);
	assert_int_equal(co_set_base(w->co, w->now, NULL), 0);
	assert_false(reads_as(w, first, BLOCK, TAG));
}

static void clients_wait_for_the_base_only_if_there_is_a_book(void **state)
{
	struct world *w = *state;
	struct want *read;

	for (uint8_t marks = 0, round = 0; round < 2; marks = XBD_MARK_BOOK, round++) {
		for (unsigned i = 0; i < NODES; i++)
			w->store[i].st.rec.marks |= marks;
		w->cfg.books = true;
		world_new_co(w);
		co_expect_base(w->co);
		co_open(w->co, w->now);
		read = world_submit(w, CO_READ, REGION, BLOCK, 0);
		world_run(w, 5000 * MS);
		assert_true(co_is_serving(w->co));
		assert_int_equal(read->done, !marks);
		assert_int_equal(co_holds_clients(w->co), !read->done);
	}
	set_base(w, 0, 0);
	assert_true(read->done && world_is(read, TAG));
}

#define TEST(f)	      cmocka_unit_test_setup_teardown(f, setup, world_teardown)
#define TEST_CLONE(f) cmocka_unit_test_setup_teardown(f, setup_clone, world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST_CLONE(a_partial_write_keeps_the_inherited_rest_of_its_blocks),
		TEST_CLONE(a_warm_read_asks_no_store),
		TEST_CLONE(a_warm_read_needs_a_lease),
		TEST_CLONE(a_trim_is_left_out_only_where_the_base_is_empty_too),
		TEST_CLONE(a_trim_leaves_out_the_gaps_of_the_base),
		TEST_CLONE(extents_and_maps_show_inherited_data),
		TEST_CLONE(damage_in_the_base_matters_only_where_it_is_inherited),
		TEST_CLONE(flattening_copies_only_inherited_data),
		TEST_CLONE(flattening_does_not_undo_a_concurrent_write),
		TEST_CLONE(a_read_starts_over_when_its_base_is_dropped),
		TEST_CLONE(more_reads_than_fetches_all_complete),
		TEST(a_rollback_holds_clients_and_hides_all_earlier_writes),
		TEST(a_rollback_reads_what_its_snapshot_inherits_but_does_not_copy_it),
		TEST(flattening_skips_equal_bytes_but_not_equal_checksums),
		TEST(clients_wait_for_the_base_only_if_there_is_a_book),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
