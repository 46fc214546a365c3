/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/bench/load.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "serve/lib/internal.h"
#include "sys/io/clock.h"
#include "observe/trace/hist.h"

#define TICK_MS		   100
#define STALL_MS	   10000
#define MIXED_READ_PERCENT 70u
#define ALIGN		   4096u

struct load {
	const struct bench_target *target;
	struct bench_result *out;
	uint64_t submitted[BENCH_GUESTS];
	uint64_t places; /* blocks that fit the volume */
	uint64_t random;
	unsigned under_way;
	bool ending; /* no new requests; those that end now do not count */
	int error;
};

struct slot {
	struct load *load;
	unsigned volume;
	uint8_t *buffer;
	uint64_t began_ns;
};

static void handle_end(void *arg, int result);

static void start_request(struct slot *s)
{
	struct load *l = s->load;
	const struct bench_case *c = &l->out->of;
	struct xbd_volume *v = l->target->v[s->volume];
	uint64_t *submitted = &l->submitted[s->volume];
	bool is_sequential = c->pattern == BENCH_DATABASE || c->pattern == BENCH_FILL;
	bool write = c->pattern == BENCH_MIXED
			     ? bench_next_random(&l->random) % 100 >= MIXED_READ_PERCENT
			     : c->pattern != BENCH_READ;
	uint64_t at = (is_sequential ? *submitted : bench_next_random(&l->random)) % l->places *
		      c->block_size;
	int err;

	if (c->pattern == BENCH_FILL && *submitted == l->places)
		return;
	++*submitted;
	s->began_ns = clock_read_ns(CLOCK_MONOTONIC);
	err = write ? xbd_write(v, s->buffer, c->block_size, at, handle_end, s)
		    : xbd_read(v, s->buffer, c->block_size, at, handle_end, s);
	if (err && !l->error)
		l->error = err;
	l->under_way += !err;
}

static void handle_end(void *arg, int result)
{
	struct slot *s = arg;
	struct load *l = s->load;

	XBD_ASSERT(l->under_way > 0);
	l->under_way--;
	if (result && !l->error)
		l->error = result;
	if (l->ending || l->error)
		return;
	trace_hist_count(&l->out->hist, clock_read_ns(CLOCK_MONOTONIC) - s->began_ns);
	start_request(s);
}

static int run_volumes(const struct bench_target *t, int timeout_ms)
{
	return t->group ? lib_group_run(t->group, timeout_ms) : xbd_run(t->v[0], timeout_ms);
}

/* Until time is up, the user has had enough, or something fails. */
static void run_load(struct load *l, unsigned seconds, const struct bench_watch *w)
{
	uint64_t cpu = clock_read_ns(CLOCK_PROCESS_CPUTIME_ID),
		 began = clock_read_ns(CLOCK_MONOTONIC);
	uint64_t now = began, said = began, until = began + seconds * NS_S;
	bool goes_on = true;

	while (!l->error && goes_on && l->under_way && now < until) {
		int n = run_volumes(l->target, TICK_MS);

		l->error = n < 0 ? n : l->error;
		now = clock_read_ns(CLOCK_MONOTONIC);
		l->out->seconds = (double)(now - began) / 1e9;
		l->out->cpu_ns = clock_read_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu;
		if (now - said < TICK_MS * NS_MS)
			continue;
		said = now;
		goes_on = w->tick(w->ctx, l->out);
	}
	l->ending = true;
	while (l->under_way && run_volumes(l->target, w->abandon ? STALL_MS : -1) > 0)
		;
	if (l->under_way && w->abandon) { /* the library must let go of the buffers */
		l->error = l->error ?: -ETIMEDOUT;
		w->abandon(w->ctx);
	}
}

int bench_run(const struct bench_target *t, const struct bench_case *c, unsigned seconds,
	      const struct bench_watch *w, struct bench_result *out)
{
	size_t bytes = (c->block_size + ALIGN - 1) / ALIGN * ALIGN;
	unsigned depth = c->depth * t->n;
	struct slot *slots = calloc(depth, sizeof(*slots));
	uint8_t *buffers = aligned_alloc(ALIGN, bytes * depth);
	struct load l = {.target = t, .out = out, .random = clock_read_ns(CLOCK_MONOTONIC) | 1};
	struct xbd_limits limits;

	*out = (struct bench_result){.of = *c, .submitted = UINT64_MAX};
	xbd_get_limits(t->v[0], &limits);
	l.places = (c->span ?: limits.size) / c->block_size;
	XBD_ASSERT(l.places);
	if (!slots || !buffers)
		l.error = -ENOMEM;
	/* Data that no disk makes smaller. */
	for (size_t i = 0; !l.error && c->pattern != BENCH_READ && i < bytes * depth;
	     i += sizeof(uint64_t))
		*(uint64_t *)(buffers + i) = bench_next_random(&l.random);
	for (unsigned i = 0; !l.error && i < depth; i++) {
		slots[i] = (struct slot){
			.load = &l, .volume = i % t->n, .buffer = buffers + i * bytes};
		start_request(&slots[i]);
	}
	if (slots && buffers)
		run_load(&l, seconds, w);
	for (unsigned i = 0; i < t->n; i++)
		out->submitted = min_u64(out->submitted, l.submitted[i]);
	free(buffers);
	free(slots);
	return l.error;
}
