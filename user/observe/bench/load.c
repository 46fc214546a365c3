/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/bench/load.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "sys/io/clock.h"
#include "observe/trace/hist.h"

#define TICK_MS		   100
#define STALL_MS	   10000
#define MIXED_READ_PERCENT 70u
#define ALIGN		   4096u

struct load {
	struct xbd_volume *v;
	struct bench_result *out;
	uint64_t places; /* blocks that fit the volume */
	uint64_t random;
	unsigned under_way;
	bool ending; /* no new requests; those that end now do not count */
	int error;
};

struct slot {
	struct load *load;
	uint8_t *buffer;
	uint64_t began_ns;
};

static uint64_t next_random(struct load *l)
{
	l->random ^= l->random << 13; /* xorshift64, Marsaglia 2003 */
	l->random ^= l->random >> 7;
	l->random ^= l->random << 17;
	return l->random;
}

static void handle_end(void *arg, int result);

static void start_request(struct slot *s)
{
	struct load *l = s->load;
	const struct bench_case *c = &l->out->of;
	bool is_sequential = c->pattern == BENCH_DATABASE || c->pattern == BENCH_FILL;
	bool write = c->pattern == BENCH_MIXED ? next_random(l) % 100 >= MIXED_READ_PERCENT
					       : c->pattern != BENCH_READ;
	uint64_t at =
		(is_sequential ? l->out->submitted : next_random(l)) % l->places * c->block_size;
	int err;

	if (c->pattern == BENCH_FILL && l->out->submitted == l->places)
		return;
	l->out->submitted++;
	s->began_ns = clock_read_ns(CLOCK_MONOTONIC);
	err = write ? xbd_write(l->v, s->buffer, c->block_size, at, handle_end, s)
		    : xbd_read(l->v, s->buffer, c->block_size, at, handle_end, s);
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

/* Until time is up, the user has had enough, or something fails. */
static void run_load(struct load *l, unsigned seconds, const struct bench_watch *w)
{
	uint64_t cpu = clock_read_ns(CLOCK_PROCESS_CPUTIME_ID),
		 began = clock_read_ns(CLOCK_MONOTONIC);
	uint64_t now = began, said = began, until = began + seconds * NS_S;
	bool goes_on = true;

	while (!l->error && goes_on && l->under_way && now < until) {
		int n = xbd_run(l->v, TICK_MS);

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
	while (l->under_way && xbd_run(l->v, w->abandon ? STALL_MS : -1) > 0)
		;
	if (l->under_way && w->abandon) { /* the library must let go of the buffers */
		l->error = l->error ?: -ETIMEDOUT;
		w->abandon(w->ctx);
	}
}

int bench_run(struct xbd_volume *v, const struct bench_case *c, unsigned seconds,
	      const struct bench_watch *w, struct bench_result *out)
{
	size_t bytes = (c->block_size + ALIGN - 1) / ALIGN * ALIGN;
	struct slot *slots = calloc(c->depth, sizeof(*slots));
	uint8_t *buffers = aligned_alloc(ALIGN, bytes * c->depth);
	struct load l = {.v = v, .out = out, .random = clock_read_ns(CLOCK_MONOTONIC) | 1};
	struct xbd_limits limits;

	*out = (struct bench_result){.of = *c};
	xbd_get_limits(v, &limits);
	l.places = (c->span ?: limits.size) / c->block_size;
	XBD_ASSERT(l.places);
	if (!slots || !buffers)
		l.error = -ENOMEM;
	/* Data that no disk makes smaller. */
	for (size_t i = 0; !l.error && c->pattern != BENCH_READ && i < bytes * c->depth;
	     i += sizeof(uint64_t))
		*(uint64_t *)(buffers + i) = next_random(&l);
	for (unsigned i = 0; !l.error && i < c->depth; i++) {
		slots[i] = (struct slot){.load = &l, .buffer = buffers + i * bytes};
		start_request(&slots[i]);
	}
	if (slots && buffers)
		run_load(&l, seconds, w);
	free(buffers);
	free(slots);
	return l.error;
}
