/* SPDX-License-Identifier: BSD-2-Clause */
/* The choice of flushes, against a device that completes its requests in any order. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sys/io/disk_flush.h"

#define SLOTS  6u
#define WRITES 64u /* sets of writes are bitmaps */

/* Each takes effect at one moment, and the driver learns of that later. */
struct request {
	enum { IDLE, WRITE, FLUSH } kind;
	bool has_run, has_succeeded;
	uint64_t writes; /* a write: itself; a flush: those that had ended when it began */
	struct flush flush;
};

struct device {
	struct flush_state state;
	struct request slot[SLOTS];
	unsigned seed, begun;
	bool has_cache;
	uint64_t ended, cached;
};

static unsigned steps[FLUSH_SEND + 1];

static bool draw_one_in(struct device *d, unsigned n)
{
	return (unsigned)rand_r(&d->seed) % n == 0;
}

static void begin_request(struct device *d, struct request *r)
{
	if (draw_one_in(d, 2))
		*r = (struct request){.kind = WRITE, .writes = 1ull << d->begun++};
	else
		*r = (struct request){
			.kind = FLUSH, .writes = d->ended, .flush = flush_begin(&d->state)};
}

static void run_request(struct device *d, struct request *r)
{
	r->has_run = r->has_succeeded = true;
	if (r->kind == WRITE) {
		d->cached |= d->has_cache ? r->writes : 0;
		return;
	}
	steps[r->flush.step]++;
	if (r->flush.step == FLUSH_QUERY)
		r->has_succeeded = !d->has_cache && !draw_one_in(d, 8);
	if (r->flush.step == FLUSH_SEND)
		r->has_succeeded = !draw_one_in(d, 8);
	if (r->flush.step == FLUSH_SEND && r->has_succeeded)
		d->cached = 0;
}

static void end_request(struct device *d, struct request *r)
{
	r->has_run = false;
	if (r->kind == WRITE) {
		d->ended |= r->writes;
		flush_note_write(&d->state);
	} else if (!flush_end_step(&d->state, &r->flush, r->has_succeeded)) {
		return;
	} else if (r->has_succeeded) {
		assert_int_equal(r->writes & d->cached, 0);
	} else {
		assert_int_equal(r->flush.step, FLUSH_SEND);
	}
	r->kind = IDLE;
}

static void play(unsigned seed)
{
	/* An earlier process has left a write in the cache. */
	struct device d = {.state = flush_init(true),
			   .seed = seed,
			   .begun = 1,
			   .has_cache = true,
			   .ended = 1,
			   .cached = 1};

	while (d.begun < WRITES) {
		struct request *r = &d.slot[(unsigned)rand_r(&d.seed) % (1 + seed % SLOTS)];

		if (draw_one_in(&d, 20)) {
			d.has_cache = !d.has_cache;
			d.cached = 0; /* a device empties a cache that is switched off */
		}
		if (draw_one_in(&d, 10))
			d.state.seems_uncached = draw_one_in(&d, 2);
		if (r->kind == IDLE)
			begin_request(&d, r);
		else if (!r->has_run)
			run_request(&d, r);
		else
			end_request(&d, r);
	}
}

static void a_flush_makes_all_earlier_writes_durable(void **state)
{
	for (unsigned seed = 0; seed < 3000; seed++)
		play(seed);
	assert_true(steps[FLUSH_SKIP] && steps[FLUSH_QUERY] && steps[FLUSH_SEND]);
}

static void a_late_flush_does_not_undo_a_newer_one(void **state)
{
	struct flush_state s = flush_init(true);
	struct flush older = flush_begin(&s), newer;

	flush_note_write(&s);
	newer = flush_begin(&s);
	assert_true(flush_end_step(&s, &newer, true) && flush_end_step(&s, &older, true));
	assert_int_equal(flush_begin(&s).step, FLUSH_SKIP);
}

static void a_file_gets_every_flush(void **state)
{
	struct flush_state s = flush_init(false);

	s.seems_uncached = true;
	for (unsigned i = 0; i < 2; i++) {
		struct flush f = flush_begin(&s);

		assert_int_equal(f.step, FLUSH_SEND);
		assert_true(flush_end_step(&s, &f, true));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_flush_makes_all_earlier_writes_durable),
		cmocka_unit_test(a_late_flush_does_not_undo_a_newer_one),
		cmocka_unit_test(a_file_gets_every_flush),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
