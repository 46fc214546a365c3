/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/bench_load.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "io/clock.h"

#define TICK_MS 200
#define ALIGN	4096u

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
	uint64_t at = next_random(l) % l->places * c->block_size;
	int err;

	s->began_ns = clock_read_ns(CLOCK_MONOTONIC);
	err = c->write ? xbd_write(l->v, s->buffer, c->block_size, at, handle_end, s)
		       : xbd_read(l->v, s->buffer, c->block_size, at, handle_end, s);
	if (err && !l->error)
		l->error = err;
	l->under_way += !err;
}

static void note_time(struct xbd_trace_hist *h, uint64_t ns)
{
	h->count++;
	h->sum += ns;
	h->max = ns > h->max ? ns : h->max;
	h->bucket[xbd_trace_bucket(ns)]++;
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
	note_time(&l->out->hist, clock_read_ns(CLOCK_MONOTONIC) - s->began_ns);
	start_request(s);
}

/* Until time is up, the user has had enough, or something fails. */
static void run_load(struct load *l, unsigned seconds, const struct bench_watch *w)
{
	uint64_t cpu = clock_read_ns(CLOCK_PROCESS_CPUTIME_ID),
		 began = clock_read_ns(CLOCK_MONOTONIC);
	uint64_t now = began, said = began, until = began + seconds * NS_S;
	bool goes_on = true;

	while (!l->error && goes_on && now < until) {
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
	while (l->under_way && xbd_run(l->v, -1) > 0)
		;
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
	l.places = limits.size / c->block_size;
	XBD_ASSERT(l.places);
	if (!slots || !buffers)
		l.error = -ENOMEM;
	/* Data that no disk makes smaller. */
	for (size_t i = 0; !l.error && c->write && i < bytes * c->depth; i += sizeof(uint64_t))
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
