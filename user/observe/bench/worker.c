/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/bench/worker.h"

#include <string.h>

#include "base/assert.h"
#include "sys/io/clock.h"
#include "sys/io/cpu.h"
#include "serve/lib/internal.h"
#include "observe/trace/hist.h"
#include "sys/io/thread.h"

#define POLL_MS 5
#define OPEN_MS 30000

static void fail(struct worker *w, unsigned volume, int err, const char *why)
{
	if (volume < w->nvolumes)
		w->err = SET_WHY(w->why, err, "volume %s: %s", w->volumes[volume].intent.name, why);
	else
		w->err = SET_WHY(w->why, err, "the scratch volumes: %s", why);
}

/* An error of the load, which does not tell the volume. */
static void fail_all(struct worker *w, int err, const char *why)
{
	fail(w, w->nvolumes > 1 ? w->nvolumes : 0, err, why);
}

static void open_volume(struct worker *w, unsigned i)
{
	struct xbd_volume *v = xbd_new();
	int64_t end_ms = clock_now_ms() + OPEN_MS;
	int n;

	if (!v) {
		fail(w, i, -ENOMEM, "out of memory");
		return;
	}
	w->target.v[w->target.n++] = v;
	lib_set_conf(v, &w->own_conf);
	lib_set_scratch(v);
	lib_set_group(v, w->target.group);
	n = xbd_open(v, w->volumes[i].intent.name, 0);
	w->health.phase = XBD_OPENING;
	while (n >= 0 && !w->cancel && w->health.phase != XBD_SERVING && clock_now_ms() < end_ms) {
		n = lib_group_run(w->target.group, POLL_MS);
		xbd_get_health(v, &w->health);
	}
	if (n < 0)
		fail(w, i, n, *xbd_why(v) ? xbd_why(v) : xbd_strerror(n));
	else if (!w->cancel && w->health.phase != XBD_SERVING)
		fail(w, i, -ETIMEDOUT, "too few of its nodes respond");
}

static void open_volumes(struct worker *w)
{
	int err;

	w->own_conf = *w->conf;
	w->own_conf.export.receive = NET_UDP; /* running exports keep their receive queues */
	err = lib_group_open(&w->target.group, &w->own_conf, w->nvolumes);
	if (err)
		fail_all(w, err, loop_why(err) ?: xbd_strerror(err));
	for (unsigned i = 0; i < w->nvolumes && !w->err && !w->cancel; i++)
		open_volume(w, i);
}

static void close_volumes(void *ctx)
{
	struct worker *w = ctx;

	while (w->target.n)
		xbd_close(w->target.v[--w->target.n]);
	lib_group_close(w->target.group);
	w->target.group = NULL;
}

/* Congestion control measures the data's own flow. A probe would bypass its queue in fq_codel. */
static void sample_volume(const struct xbd_volume *v, struct worker_path *paths)
{
	struct co_shard_status shard = {0};

	(void)lib_shard_status(v, 0, &shard);
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++) {
		const struct co_replica_status *r = &shard.replica[i];
		struct worker_path *p = &paths[i];

		if (!uuid_zero(&r->store))
			p->store = r->store;
		p->lags = r->state != CO_REPLICA_SYNCED;
		if (!r->path_us)
			continue;
		trace_hist_count(&p->queue, r->queue_ns);
		p->congested += r->congested;
	}
}

static bool sample_paths(void *ctx, const struct bench_result *so_far)
{
	struct worker *w = ctx;

	w->completed = so_far->hist.count;
	for (size_t i = 0; i < w->target.n; i++)
		sample_volume(w->target.v[i], &w->path[i * XBD_REPLICAS_MAX]);
	return !w->cancel;
}

static void run_job(struct worker *w)
{
	const struct bench_watch watch = {.tick = sample_paths, .abandon = close_volumes, .ctx = w};
	uint64_t began_ns = clock_now_ns();
	struct cpu_thread before = cpu_read_thread();
	int err = bench_run(&w->target, &w->job, w->seconds, &watch, &w->result);
	struct cpu_thread after = cpu_read_thread();
	double ns = (double)(clock_now_ns() - began_ns);

	w->result.cpu_ns = after.run_ns - before.run_ns;
	w->cpu = (struct limit_cpu){.run = (double)w->result.cpu_ns / ns,
				    .wait = (double)(after.wait_ns - before.wait_ns) / ns,
				    .polls = w->conf->spin_us};
	if (err)
		fail_all(w, err,
			 err == -ETIMEDOUT ? "requests do not complete; see \"xbd status\""
					   : xbd_strerror(err));
}

/* Keeps the leases, and resyncs. An error fails the next workload. */
static void idle(struct worker *w)
{
	bool lags = false;

	if (lib_group_run(w->target.group, POLL_MS) < 0)
		clock_sleep_ms(POLL_MS);
	for (unsigned i = 0; i < w->target.n; i++) {
		struct xbd_health h;

		xbd_get_health(w->target.v[i], &h);
		lags |= h.replicas_down;
	}
	w->lags = lags;
}

static void *run_thread(void *arg)
{
	struct worker *w = arg;

	open_volumes(w);
	while (!w->err && !w->quit) {
		idle(w);
		w->busy = false;
		while (!w->busy && !w->quit)
			idle(w);
		if (!w->quit)
			run_job(w);
	}
	close_volumes(w);
	w->busy = false;
	return NULL;
}

int worker_start(struct worker *w)
{
	XBD_ASSERT(w->nvolumes && w->nvolumes <= BENCH_GUESTS);
	w->busy = true;
	return thread_start(&w->thread, run_thread, w, 0);
}

void worker_submit(struct worker *w, const struct bench_case *job, unsigned seconds)
{
	XBD_ASSERT(!w->busy && !w->err);
	memset(w->path, 0, sizeof(*w->path) * w->nvolumes * XBD_REPLICAS_MAX);
	w->job = *job;
	w->seconds = seconds;
	w->completed = 0;
	w->busy = true;
}

void worker_stop(struct worker *w)
{
	w->cancel = true;
	w->quit = true;
	pthread_join(w->thread, NULL);
}
