/* SPDX-License-Identifier: BSD-2-Clause */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "observe/trace/svg.h"

static void count(struct xbd_trace_hist *h, uint64_t ns)
{
	h->count++;
	h->sum += ns;
	h->max = ns > h->max ? ns : h->max;
	h->bucket[xbd_trace_bucket(ns)]++;
}

static void test_buckets_follow_each_other(void **state)
{
	for (uint32_t b = 0; b < XBD_TRACE_BUCKETS; b++) {
		uint64_t least = xbd_trace_least(b), end = xbd_trace_least(b + 1);

		assert_true(end > least);
		assert_int_equal(xbd_trace_bucket(least), b);
		assert_int_equal(xbd_trace_bucket(end - 1), b);
		assert_true((end - least - 1) * XBD_TRACE_SUB <= least); /* known to 1/16 */
	}
	assert_int_equal(xbd_trace_bucket(1ull << 40), XBD_TRACE_BUCKETS - 1);
	assert_int_equal(xbd_trace_bucket(UINT64_MAX), XBD_TRACE_BUCKETS - 1);
}

static void near(uint64_t is, uint64_t want)
{
	uint64_t off = is > want ? is - want : want - is;

	if (off * 32 > want)
		fail_msg("%llu is not within 3 %% of %llu", (unsigned long long)is,
			 (unsigned long long)want);
}

static void test_percentiles_are_good_to_3_per_cent(void **state)
{
	static struct xbd_trace_hist h;

	memset(&h, 0, sizeof(h));
	assert_int_equal(trace_hist_part(&h, 500), 0);
	assert_int_equal(trace_hist_mean(&h), 0);
	for (uint64_t i = 1; i <= 10000; i++)
		count(&h, i * 1000);
	near(trace_hist_part(&h, 0), 1000);
	near(trace_hist_part(&h, 500), 5000000);
	near(trace_hist_part(&h, 990), 9900000);
	near(trace_hist_part(&h, 999), 9990000);
	assert_int_equal(trace_hist_mean(&h), 5000500);
}

static void test_no_percentile_is_above_the_longest(void **state)
{
	static struct xbd_trace_hist h;

	memset(&h, 0, sizeof(h));
	count(&h, 1025); /* at the lower end of its bucket */
	assert_int_equal(trace_hist_part(&h, 1000), 1025);
	assert_int_equal(trace_hist_part(&h, 1), 1025);
}

static void test_what_cpus_counted_is_added_up(void **state)
{
	static struct xbd_trace_hist a, b;

	memset(&a, 0, sizeof(a));
	memset(&b, 0, sizeof(b));
	count(&a, 100);
	count(&b, 100);
	count(&b, 7000);
	trace_hist_add(&a, &b);
	assert_int_equal(a.count, 3);
	assert_int_equal(a.sum, 7200);
	assert_int_equal(a.max, 7000);
	assert_int_equal(a.bucket[xbd_trace_bucket(100)], 2);
}

static void test_times_have_three_digits(void **state)
{
	static const struct {
		uint64_t ns;
		const char *text;
	} t[] = {
		{0, "0 ns"},	     {999, "999 ns"},	     {1000, "1.00 us"},	 {9994, "9.99 us"},
		{9996, "10.0 us"},   {83210, "83.2 us"},     {99960, "100 us"},	 {999499, "999 us"},
		{999600, "1.00 ms"}, {1500000000, "1.50 s"}, {UINT64_MAX, NULL},
	};
	char text[TRACE_TIME_TEXT];

	for (unsigned i = 0; t[i].text; i++)
		assert_string_equal(trace_time_text(t[i].ns, text), t[i].text);
	trace_time_text(UINT64_MAX, text);
	assert_true(strlen(text) < sizeof(text));
}

static unsigned occurs(const char *in, const char *what)
{
	unsigned n = 0;

	for (const char *p = in; (p = strstr(p, what)); p += strlen(what))
		n++;
	return n;
}

static char *draw(const struct trace_picture *p)
{
	char *text = NULL;
	size_t size = 0;
	FILE *f = open_memstream(&text, &size);

	assert_non_null(f);
	trace_svg(f, p);
	assert_int_equal(fclose(f), 0);
	return text;
}

static void test_the_picture_shows_what_there_is(void **state)
{
	static struct trace_hists h;
	struct trace_picture p = {&h, "a <b> & c", 2, {true, true}};
	char *svg;

	memset(&h, 0, sizeof(h));
	svg = draw(&p); /* nothing happened: a title and no panel */
	assert_int_equal(occurs(svg, "class=\"panel\""), 0);
	assert_int_equal(occurs(svg, "nan") + occurs(svg, "inf"), 0);
	free(svg);

	for (unsigned i = 0; i < 100; i++) {
		count(&h.of[XBD_TRACE_WRITE][XBD_TRACE_SEND], 1000 + 100 * i);
		count(&h.of[XBD_TRACE_WRITE][XBD_TRACE_WHOLE], 1000 + 100 * i);
	}
	svg = draw(&p);
	assert_int_equal(occurs(svg, "class=\"panel\""), 1);
	assert_int_equal(occurs(svg, "Writes: 100, 50 per second; mean 5.95 us, by stage"), 1);
	assert_int_equal(occurs(svg, ">send<"), 1);
	assert_int_equal(occurs(svg, ">send 100%<"), 1);
	assert_int_equal(occurs(svg, ">wire<"), 0);
	assert_int_equal(occurs(svg, "a &#60;b&#62; &#38; c"), 1);
	assert_int_equal(occurs(svg, "<text"), occurs(svg, "</text>"));
	assert_int_equal(occurs(svg, "nan") + occurs(svg, "inf"), 0);
	free(svg);

	count(&h.of[XBD_TRACE_READ][XBD_TRACE_DISK_READ], 7); /* nobody's request */
	svg = draw(&p);
	assert_int_equal(occurs(svg, ">Reads: none<"), 1);
	assert_int_equal(occurs(svg, "nan") + occurs(svg, "inf"), 0);
	free(svg);

	p.way[XBD_TRACE_READ] = p.way[XBD_TRACE_WRITE] = false;
	svg = draw(&p);
	assert_int_equal(occurs(svg, "class=\"panel\""), 0);
	free(svg);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_buckets_follow_each_other),
		cmocka_unit_test(test_percentiles_are_good_to_3_per_cent),
		cmocka_unit_test(test_no_percentile_is_above_the_longest),
		cmocka_unit_test(test_what_cpus_counted_is_added_up),
		cmocka_unit_test(test_times_have_three_digits),
		cmocka_unit_test(test_the_picture_shows_what_there_is),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
