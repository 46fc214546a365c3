/* SPDX-License-Identifier: BSD-2-Clause */
/* The stream of xbd send. Usage: test_format SAMPLE, a stream that must stay readable. */
#include <openssl/sha.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/error.h"
#include "ops/stream/format.h"

#include <cmocka.h>

#define BLOCK  ((uint64_t)XBD_BLOCK_SIZE)
#define SIZE   (1ull << 40)
#define FIRST  (sizeof(struct xbd_stream_header) + XBD_STREAM_CHECK)
#define RECORD (sizeof(struct xbd_stream_record) + XBD_STREAM_CHECK)

static const struct xbd_stream_header header = {.snapshot = {{2}},
						.from = {{1}},
						.time_ns = 1234,
						.size = SIZE,
						.start = BLOCK,
						.name = "tuesday",
						.from_name = "monday"};
static uint8_t data[XBD_STREAM_DATA_MAX], bytes[1 << 20];
static const struct stream_run sample[] = {{XBD_STREAM_ZERO, BLOCK, 2 * BLOCK, NULL},
					   {XBD_STREAM_ZERO, 4 * BLOCK, BLOCK, NULL},
					   {XBD_STREAM_DATA, 9 * BLOCK, BLOCK, data},
					   {XBD_STREAM_ZERO, SIZE / 2, SIZE / 2, NULL}};
static struct stream_run parsed[256];
static size_t nparsed;
static char why[STREAM_WHY_MAX];
static const char *sample_path;

static size_t write_stream(const struct xbd_stream_header *h, const struct stream_run *runs,
			   size_t n)
{
	struct stream s;

	assert_int_equal(stream_init(&s), 0);
	assert_true(stream_write_header(&s, h, bytes) > 0);
	for (size_t i = 0; i < n; i++)
		assert_true(stream_write_run(&s, &runs[i], bytes + s.bytes) >= 0);
	assert_true(stream_write_end(&s, bytes + s.bytes) > 0);
	stream_free(&s);
	return s.bytes;
}

static size_t write_sample(void)
{
	return write_stream(&header, sample, 4);
}

/* The input arrives `step` bytes at a time. */
static int parse(size_t len, size_t step)
{
	struct stream s;
	size_t have = 0;
	int res = stream_init(&s);

	for (nparsed = 0; res >= 0 && (res || have < len);) {
		have = res ? have : have + step < len ? have + step : len;
		res = stream_parse(&s, bytes + s.bytes, have - s.bytes, &parsed[nparsed]);
		nparsed += res > 0 && parsed[nparsed].type;
	}
	res = res ?: stream_parse_eof(&s, len - s.bytes);
	memcpy(why, s.why, sizeof(why));
	stream_free(&s);
	return res;
}

static void assert_refused(size_t len, int err, const char *cause)
{
	assert_int_equal(parse(len, len), err);
	if (!strstr(why, cause))
		fail_msg("\"%s\" lacks \"%s\"", why, cause);
}

static void runs_survive_any_split_of_the_input(void **state)
{
	size_t len = write_sample();

	for (size_t step = 1; step < 2 * len; step *= 3) {
		assert_int_equal(parse(len, step), 0);
		assert_int_equal(nparsed, 5);
		for (size_t i = 0; i < 4; i++) {
			assert_int_equal(parsed[i].type, sample[i].type);
			assert_int_equal(parsed[i].offset, sample[i].offset);
			assert_int_equal(parsed[i].len, sample[i].len);
		}
		assert_memory_equal(parsed[2].data, data, BLOCK);
	}
}

static void version_1_is_still_written_the_same(void **state)
{
	static uint8_t kept[2 * BLOCK];
	size_t len = write_sample();
	FILE *f = fopen(sample_path, "rb");

	assert_non_null(f);
	assert_int_equal(fread(kept, 1, sizeof(kept), f), len);
	assert_int_equal(fclose(f), 0);
	assert_memory_equal(kept, bytes, len);
}

static void the_stream_ends_with_the_sha_256_of_the_rest(void **state)
{
	size_t len = write_sample() - XBD_STREAM_SUM;
	uint8_t sum[XBD_STREAM_SUM];

	assert_memory_equal(SHA256(bytes, len, sum), bytes + len, sizeof(sum));
}

static void single_blocks_cost_less_than_two_percent(void **state)
{
	struct stream_run runs[100];

	for (uint64_t i = 0; i < 100; i++)
		runs[i] = (struct stream_run){XBD_STREAM_DATA, (2 * i + 1) * BLOCK, BLOCK, data};
	assert_true(write_stream(&header, runs, 100) <= 102 * BLOCK);
}

static void adjacent_zeroes_become_one_record(void **state)
{
	const struct stream_run runs[] = {{XBD_STREAM_ZERO, BLOCK, BLOCK, NULL},
					  {XBD_STREAM_ZERO, 2 * BLOCK, BLOCK, NULL},
					  {XBD_STREAM_ZERO, 4 * BLOCK, BLOCK, NULL}};

	assert_int_equal(parse(write_stream(&header, runs, 3), 100), 0);
	assert_int_equal(nparsed, 3);
	assert_int_equal(parsed[0].len, 2 * BLOCK);
}

static void any_changed_byte_is_found_before_its_record_is_used(void **state)
{
	size_t len = write_sample(), data_end = FIRST + 3 * RECORD + BLOCK;

	for (size_t at = 0; at < len; at++) {
		bytes[at] ^= 1u << at % 8;
		assert_int_equal(parse(len, len), at < 12 ? -XBD_EFORMAT : -EBADMSG);
		assert_true(nparsed <= (at < data_end ? 2 : 4));
		bytes[at] ^= 1u << at % 8;
	}
}

static void any_truncation_is_reported_as_one(void **state)
{
	for (size_t len = write_sample() - 1; len; len--)
		assert_refused(len, -ENODATA, "truncated");
	assert_refused(0, -ENODATA, "empty");
}

static void missing_records_and_trailing_bytes_are_refused(void **state)
{
	size_t len = write_sample();

	assert_refused(len + 1, -EBADMSG, "continues after the end");
	memmove(bytes + FIRST, bytes + FIRST + RECORD, len);
	assert_refused(len - RECORD, -EBADMSG, "damaged at byte 680");
}

static void foreign_and_newer_streams_are_named(void **state)
{
	struct xbd_stream_header h = header;

	h.flags = 1;
	assert_refused(write_stream(&h, NULL, 0), -XBD_EFORMAT, "newer version");
	bytes[offsetof(struct xbd_stream_header, version)] = 2;
	assert_refused(12, -XBD_EFORMAT, "format version 2");
	bytes[0] = 'Q';
	assert_refused(1, -XBD_EFORMAT, "not a stream");
}

static void invalid_headers_with_a_correct_sum_are_refused(void **state)
{
	struct xbd_stream_header h[8];

	for (size_t i = 0; i < 8; i++)
		h[i] = header;
	h[0].size++;
	h[1].start = SIZE + BLOCK;
	h[2].snapshot = h[2].from;
	h[3].name[1] = '/';
	memset(h[4].from_name, 'a', sizeof(h[4].from_name));
	h[5].keys.nslots = 1;
	h[6].keys = (struct xbd_book_keys){XBD_BOOK_KEYS_MAGIC, .nslots = XBD_KEY_SLOTS + 1};
	h[7].size = 1ull << 63;
	for (size_t i = 0; i < 8; i++)
		assert_refused(write_stream(&h[i], NULL, 0), -EBADMSG, "header is invalid");
}

static void invalid_records_with_a_correct_crc_are_refused(void **state)
{
	struct xbd_stream_record r[] = {{0, XBD_STREAM_ZERO, 0, BLOCK},
					{0, XBD_STREAM_ZERO, BLOCK, 0},
					{0, XBD_STREAM_ZERO, BLOCK, -BLOCK},
					{0, XBD_STREAM_ZERO, SIZE, BLOCK},
					{0, XBD_STREAM_DATA, BLOCK + 1, BLOCK},
					{0, XBD_STREAM_DATA, BLOCK, XBD_STREAM_DATA_MAX + BLOCK},
					{0, XBD_STREAM_END, BLOCK, 0},
					{0, XBD_STREAM_END + 1, BLOCK, BLOCK}};
	size_t len = write_sample();

	for (size_t i = 0; i < sizeof(r) / sizeof(r[0]); i++) {
		r[i].crc = crc32c(0, (uint8_t *)&r[i] + 4, sizeof(r[i]) - 4);
		memcpy(bytes + FIRST, &r[i], sizeof(r[i]));
		assert_refused(len, -EBADMSG, "invalid or out of order");
	}
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(runs_survive_any_split_of_the_input),
		cmocka_unit_test(version_1_is_still_written_the_same),
		cmocka_unit_test(the_stream_ends_with_the_sha_256_of_the_rest),
		cmocka_unit_test(single_blocks_cost_less_than_two_percent),
		cmocka_unit_test(adjacent_zeroes_become_one_record),
		cmocka_unit_test(any_changed_byte_is_found_before_its_record_is_used),
		cmocka_unit_test(any_truncation_is_reported_as_one),
		cmocka_unit_test(missing_records_and_trailing_bytes_are_refused),
		cmocka_unit_test(foreign_and_newer_streams_are_named),
		cmocka_unit_test(invalid_headers_with_a_correct_sum_are_refused),
		cmocka_unit_test(invalid_records_with_a_correct_crc_are_refused),
	};

	if (argc != 2)
		return 2;
	sample_path = argv[1];
	for (size_t i = 0; i < sizeof(data); i++)
		data[i] = (uint8_t)i;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
