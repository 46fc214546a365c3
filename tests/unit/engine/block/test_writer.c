/* SPDX-License-Identifier: BSD-2-Clause */
/* The judge of a writer's record. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "engine/block/writer.h"
#include "proto/wire.h"

static const uint32_t written[] = {5, 7, 1, 2};
static const uint64_t line = 9;

static uint32_t find_last_written(const void *ctx, uint32_t shard)
{
	return written[shard];
}

static struct writer_history make_history(uint32_t nshards)
{
	return (struct writer_history){.volume = {{1}},
				       .is_known = true,
				       .nshards = nshards,
				       .last_written = find_last_written};
}

static enum writer_verdict judge(struct writer_history h, uint32_t first, uint32_t second,
				 uint64_t own_line)
{
	struct writer_record *r = writer_new(&(struct xbd_uuid){{1}}, second ? 2 : 1);
	enum writer_verdict verdict;

	r->epoch[0] = first;
	r->epoch[r->nshards - 1] = second ?: first;
	r->line = own_line;
	verdict = writer_judge(r, &h);
	free(r);
	return verdict;
}

static void a_later_write_to_any_shard_makes_an_old_writer(void **state)
{
	assert_int_equal(judge(make_history(2), 5, 7, 0), WRITER_CURRENT);
	assert_int_equal(judge(make_history(2), 6, 8, 0), WRITER_CURRENT);
	assert_int_equal(judge(make_history(2), 4, 7, 0), WRITER_OLD);
	assert_int_equal(judge(make_history(2), 5, 6, 0), WRITER_OLD);
}

static void a_new_shard_counts_only_if_it_was_written(void **state)
{
	assert_int_equal(judge(make_history(2), 5, 0, 0), WRITER_OLD);
	assert_int_equal(judge(make_history(3), 5, 7, 0), WRITER_CURRENT);
	assert_int_equal(judge(make_history(4), 5, 7, 0), WRITER_OLD);
}

static void an_unknown_epoch_is_old(void **state)
{
	assert_int_equal(judge(make_history(2), 5, XBD_EPOCH_MAX, 0), WRITER_CURRENT);
	assert_int_equal(judge(make_history(2), 5, WRITER_EPOCH_UNKNOWN, 0), WRITER_OLD);
}

static void only_the_current_line_outweighs_the_epochs(void **state)
{
	struct writer_history h = make_history(2);

	assert_int_equal(judge(h, 1, 1, line), WRITER_OLD);
	h.line = &line;
	assert_int_equal(judge(h, 1, 1, line), WRITER_CURRENT);
	assert_int_equal(judge(h, 1, 1, line + 1), WRITER_OLD);
	assert_int_equal(judge(h, 5, 7, line + 1), WRITER_CURRENT);
	h.line = &(uint64_t){0};
	assert_int_equal(judge(h, 1, 1, 0), WRITER_OLD);
}

static void a_standby_judges_only_the_volume(void **state)
{
	struct writer_history h = make_history(2);

	h.is_known = false;
	assert_int_equal(judge(h, 1, 1, 0), WRITER_UNDECIDED);
	assert_int_equal(judge(h, 5, 7, 0), WRITER_UNDECIDED);
	h.volume.b[0] = 2;
	assert_int_equal(judge(h, 5, 7, 0), WRITER_OLD);
}

static void a_lost_or_empty_record_is_old(void **state)
{
	const struct writer_history h = {.is_known = true};

	assert_int_equal(writer_judge(NULL, &h), WRITER_OLD);
	assert_int_equal(writer_judge(&(struct writer_record){0}, &h), WRITER_OLD);
}

static void a_copy_is_complete_or_absent(void **state)
{
	struct writer_record *r = writer_new(&(struct xbd_uuid){{1}}, 2), *copy;

	r->line = line;
	r->epoch[1] = 7;
	copy = writer_copy(r);
	assert_memory_equal(copy, r, writer_bytes(2));
	r->nshards = XBD_SHARDS_MAX + 1;
	assert_null(writer_copy(r));
	assert_null(writer_copy(NULL));
	free(copy);
	free(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_later_write_to_any_shard_makes_an_old_writer),
		cmocka_unit_test(a_new_shard_counts_only_if_it_was_written),
		cmocka_unit_test(an_unknown_epoch_is_old),
		cmocka_unit_test(only_the_current_line_outweighs_the_epochs),
		cmocka_unit_test(a_standby_judges_only_the_volume),
		cmocka_unit_test(a_lost_or_empty_record_is_old),
		cmocka_unit_test(a_copy_is_complete_or_absent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
