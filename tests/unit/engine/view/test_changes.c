/* SPDX-License-Identifier: BSD-2-Clause */
/* Chains of bases, extents and changed blocks. */
#include "model.h"

static uint8_t state_of[BLOCKS];

static void find_runs(struct model *m, uint16_t older)
{
	struct co_run runs[CO_RUNS];

	for (uint32_t at = 0, end = m->snapshot[m->reads].blocks; at < end;) {
		struct co_req req = {.kind = CO_EXTENTS,
				     .older = older,
				     .offset = (uint64_t)at * XBD_BLOCK_SIZE,
				     .len = (end - at) * XBD_BLOCK_SIZE,
				     .buf = (uint8_t *)runs};

		model_submit(m, &req);
		model_run(m, 60 * NS_S);
		assert_int_equal(m->pending, 0);
		assert_int_equal(req.res, 0);
		assert_true(runs[0].blocks);
		for (const struct co_run *r = runs; r < runs + CO_RUNS && r->blocks; r++)
			for (uint32_t i = 0; i < r->blocks; i++) {
				assert_true(at < end);
				state_of[at++] = (uint8_t)r->state;
			}
	}
}

/* `older` is NULL for a volume of zeroes. */
static void check_changes(struct model *m, const struct image *older)
{
	const struct image *newer = &m->snapshot[m->reads];

	find_runs(m, older ? model_index(m, (uint32_t)(older - m->snapshot)) : VIEW_EMPTY);
	for (uint32_t b = 0; b < newer->blocks; b++) {
		struct stored now = newer->truth[b],
			      then = older ? older->truth[b] : (struct stored){0};
		bool changed = (now.content || then.content) && now.ver != then.ver;
		uint8_t state = CO_MAP_CHANGED | (now.content ? 0 : CO_MAP_ZERO | CO_MAP_HOLE);

		if (now.content == then.content && !state_of[b]) /* or flattening has copied it */
			continue;
		if (state_of[b] != (changed ? state : 0))
			fail_msg("block %u of snapshot %u has state %u", b, m->reads, state_of[b]);
	}
}

static void check_content(struct model *m)
{
	const struct image *im = &m->snapshot[m->reads];

	find_runs(m, 0);
	for (uint32_t b = 0; b < im->blocks; b++)
		assert_true(state_of[b] == CO_MAP_ASK || !state_of[b] == !!im->truth[b].content);
	for (unsigned n = 0; n < 12; n++) {
		uint32_t first = model_random(m, BLOCKS / XBD_OP_BLOCKS) * XBD_OP_BLOCKS;
		uint8_t map[XBD_OP_BLOCKS];
		struct co_req req = {.kind = CO_MAP,
				     .offset = (uint64_t)first * XBD_BLOCK_SIZE,
				     .len = CO_CHUNK,
				     .buf = map};

		assert_int_equal(model_read(m, first + n, XBD_OP_BLOCKS - n), 0);
		model_submit(m, &req);
		model_run(m, 60 * NS_S);
		for (unsigned i = 0; i < XBD_OP_BLOCKS; i++)
			assert_int_equal(map[i], im->truth[first + i].content
							 ? 0
							 : CO_MAP_ZERO | CO_MAP_HOLE);
	}
}

static void write_some(struct model *m)
{
	for (unsigned n = model_random(m, 4) ? 20 : 900; n > 0; n--)
		model_write(m, model_random(m, BLOCKS), 1 + model_random(m, 40),
			    !model_random(m, 4));
}

static void make_history(struct model *m)
{
	uint32_t first_own = 0;

	for (uint32_t i = 0; i < XBD_BASES_DEEP + 1; i++) {
		write_some(m);
		if (i == 3) {
			model_clone(m, model_random(m, i));
			first_own = i;
		} else if (i > first_own && model_random(m, 2)) {
			model_roll_back(m, first_own + model_random(m, i - first_own));
		}
		if (model_random(m, 2))
			write_some(m);
		if (!model_random(m, 5))
			model_flatten(m);
		model_snapshot(m);
	}
}

static void changes_are_exact_across_clones_rollbacks_and_flattening(void **state)
{
	for (unsigned seed = 1; seed <= 12; seed++) {
		struct model *m;

		model_teardown(state);
		model_setup(state);
		m = *state;
		m->random = seed;
		m->cfg.cache_regions = seed % 2 * 3;
		m->loss_percent = seed % 4 ? 0 : 5;
		make_history(m);
		for (uint32_t newer = 0; newer < m->nsnapshots; newer += 2) {
			model_open(m, newer);
			check_content(m);
			check_changes(m, NULL);
			for (const struct image *o = m->snapshot; o < m->snapshot + newer; o++)
				if (o->volume == m->snapshot[newer].volume)
					check_changes(m, o);
		}
	}
}

static void the_cost_of_changes_follows_the_changes(void **state)
{
	struct model *m = *state;

	model_write(m, 0, BLOCKS, false);
	model_snapshot(m);
	model_write(m, 7000, 3, false);
	model_open(m, model_snapshot(m));
	check_changes(m, m->snapshot);
	assert_int_equal(view_status(m->view, m->now).counters.lists, 2);
}

static void a_warm_read_takes_one_round_trip_at_any_depth(void **state)
{
	struct model *m = *state;
	uint64_t begin;

	for (uint32_t i = 0; i <= XBD_BASES_DEEP; i++) {
		model_write(m, i, 1, false);
		model_roll_back(m, model_snapshot(m));
	}
	model_open(m, XBD_BASES_DEEP);
	for (unsigned i = 0; i < 20; i++)
		assert_int_equal(model_read(m, 0, 16), 0);
	begin = m->now;
	assert_int_equal(model_read(m, 0, 16), 0);
	assert_in_range(m->now - begin, m->node[0].delay_ns, 2 * m->node[0].delay_ns - 1);
}

static void only_data_is_decrypted_and_only_once(void **state)
{
	struct model *m = *state;

	m->decrypts = true;
	m->loss_percent = 20;
	m->frag_len = XBD_FRAG_THIRD;
	model_write(m, 6410, 10, false);
	model_clone(m, model_snapshot(m));
	model_write(m, 6412, 2, true);
	model_write(m, 6425, 3, false);
	model_open(m, model_snapshot(m));
	assert_int_equal(model_read(m, 6400, XBD_OP_BLOCKS), 0);
	assert_int_equal(m->decrypted, 11);
}

static void invalid_requests_fail(void **state)
{
	struct model *m = *state;
	struct co_req req[] = {{.kind = CO_WRITE, .len = 1},
			       {.kind = CO_READ, .offset = CO_CHUNK - 1, .len = 2},
			       {.kind = CO_EXTENTS, .len = XBD_BLOCK_SIZE, .older = 1},
			       {.kind = CO_EXTENTS, .len = XBD_BLOCK_SIZE, .older = 2}};

	model_snapshot(m);
	model_snapshot(m);
	model_open(m, 0);
	for (size_t i = 0; i < sizeof(req) / sizeof(req[0]); i++) {
		model_submit(m, &req[i]);
		model_run(m, NS_S);
		assert_int_equal(req[i].res, i ? -EINVAL : -EROFS);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(changes_are_exact_across_clones_rollbacks_and_flattening),
		TEST(the_cost_of_changes_follows_the_changes),
		TEST(a_warm_read_takes_one_round_trip_at_any_depth),
		TEST(only_data_is_decrypted_and_only_once),
		TEST(invalid_requests_fail),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
