/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/bench/cluster.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "observe/bench/meter.h"
#include "observe/bench/raw.h"
#include "observe/bench/worker.h"
#include "sys/io/clock.h"
#include "sys/io/cpu.h"
#include "observe/trace/hist.h"

#define SAMPLE_MS  40u
#define FILL_BLOCK (128u << 10)
#define FILL_DEPTH 8u

struct run {
	struct cluster *cl;
	struct cluster_bench *b;
	struct worker *workers;
	uint32_t nworkers;
	struct meter *meters; /* by node */
	uint64_t span;	      /* bytes that hold data in every volume */
	bool stopped;
};

static void stop_early(struct run *r)
{
	r->stopped = true;
	for (uint32_t i = 0; i < r->nworkers; i++)
		r->workers[i].cancel = true;
}

static void report_progress(struct run *r, const char *stage, int64_t began_ms)
{
	uint64_t requests = 0;

	for (uint32_t i = 0; i < r->nworkers; i++)
		requests += r->workers[i].completed;
	if (!r->b->progress(r->b->ctx, stage, (double)(clock_now_ms() - began_ms) / 1000, requests))
		stop_early(r);
}

/* Returns their number, or the error of one that has failed. */
static int count_busy(struct run *r)
{
	int busy = 0;

	for (struct worker *w = r->workers; w < r->workers + r->nworkers; w++)
		if (w->busy)
			busy++;
		else if (w->err)
			return cluster_fail(r->cl, w->err, "%s", w->why);
	return busy;
}

static int await_workers(struct run *r, const char *stage)
{
	int64_t began_ms = clock_now_ms();

	memset(r->meters, 0, r->b->scratch.nodes.n * sizeof(*r->meters));
	for (;;) {
		int busy, err;

		report_progress(r, stage, began_ms);
		cluster_sleep_ms(r->cl, SAMPLE_MS);
		busy = count_busy(r);
		if (busy <= 0)
			return busy;
		err = meter_sample(r->cl, &r->b->scratch, r->meters);
		if (err)
			return err;
	}
}

static int run_workers(struct run *r, const struct bench_case *job, const char *stage)
{
	for (uint32_t i = 0; i < r->nworkers; i++)
		worker_submit(&r->workers[i], job, r->b->seconds);
	return await_workers(r, stage);
}

static uint32_t count_workers(const struct scratch *s)
{
	return s->count ? 1 : s->nvolumes;
}

static int open_volumes(struct run *r)
{
	const struct scratch *s = &r->b->scratch;
	int err;

	for (; r->nworkers < count_workers(s); r->nworkers++) {
		struct worker *w = &r->workers[r->nworkers];

		w->conf = r->cl->conf;
		w->volumes = &s->volumes[r->nworkers];
		w->nvolumes = s->count ?: 1;
		err = worker_start(w);
		if (err)
			return cluster_fail(r->cl, err, "cannot start a thread: %s",
					    xbd_strerror(err));
	}
	err = await_workers(r, "opening the scratch volumes");
	for (uint32_t i = 0; !err && i < r->nworkers; i++)
		if (!i || r->workers[i].health.bpf < r->b->health.bpf)
			r->b->health = r->workers[i].health;
	return err;
}

/* A read of unwritten blocks reaches no disk, so workloads stay within what this has written. */
static int fill_volumes(struct run *r)
{
	struct bench_case fill = {BENCH_FILL, FILL_BLOCK, FILL_DEPTH};
	int err;

	for (unsigned i = 0; i < r->b->ncases; i++)
		fill.block_size = (uint32_t)max_u64(fill.block_size, r->b->cases[i].block_size);
	r->span = r->b->scratch.size;
	if (r->span < fill.block_size)
		return cluster_fail(r->cl, -ENOSPC,
				    "the scratch volumes are smaller than --block-size");
	err = run_workers(r, &fill, "filling the scratch volumes");
	for (uint32_t i = 0; !err && i < r->nworkers; i++)
		r->span = min_u64(r->span, r->workers[i].result.submitted * fill.block_size);
	r->b->data_bytes = r->span * r->b->scratch.nvolumes;
	return err;
}

/* Resync would compete with the next workload. A very slow node is not waited for. */
static void await_resync(struct run *r)
{
	int64_t began_ms = clock_now_ms(), end_ms = began_ms + r->b->seconds * 1000ll;

	for (uint32_t i = 0; i < r->nworkers; i++)
		while (r->workers[i].lags && !r->stopped && clock_now_ms() < end_ms) {
			report_progress(r, "waiting for replicas to resync", began_ms);
			cluster_sleep_ms(r->cl, SAMPLE_MS);
		}
}

static void sum_paths(const struct run *r, const struct xbd_uuid *store, struct limit_node *out)
{
	struct xbd_trace_hist queue = {0};
	uint64_t congested = 0;

	for (const struct worker *w = r->workers; w < r->workers + r->nworkers; w++)
		for (const struct worker_path *p = w->path;
		     p < w->path + (size_t)w->nvolumes * XBD_REPLICAS_MAX; p++) {
			if (!uuid_equal(&p->store, store))
				continue;
			trace_hist_add(&queue, &p->queue);
			congested += p->congested;
			out->lags |= p->lags;
		}
	out->has_path = queue.count;
	out->queue_ns = trace_hist_part(&queue, 500);
	out->congested = (double)congested / (double)max_u64(queue.count, 1);
}

static void sum_results(const struct run *r, struct bench_result *sum, struct limit_evidence *e)
{
	for (const struct worker *w = r->workers; w < r->workers + r->nworkers; w++) {
		trace_hist_add(&sum->hist, &w->result.hist);
		sum->seconds += w->result.seconds / r->nworkers;
		sum->cpu_ns += w->result.cpu_ns;
		if (w->cpu.run >= e->cpu.run)
			e->cpu = w->cpu;
	}
	e->writes = sum->of.pattern != BENCH_READ;
	e->latency_ns = trace_hist_mean(&sum->hist);
	for (size_t i = 0; i < e->nnodes; i++) {
		meter_read(&r->meters[i], sum->seconds, &e->nodes[i]);
		sum_paths(r, &r->b->scratch.nodes.node[i].store, &e->nodes[i]);
		r->b->datapaths[i] = meter_datapath(&r->meters[i]) ?: r->b->datapaths[i];
	}
}

static int measure_next(struct run *r)
{
	struct cluster_bench *b = r->b;
	struct bench_result *result = &b->results[b->nresults];
	struct limit_evidence *e = &b->evidence[b->nresults];
	struct cpu_machine before = cpu_read_machine(), after;
	int err;

	e->nnodes = b->scratch.nodes.n;
	e->nodes = calloc(e->nnodes, sizeof(*e->nodes));
	if (!e->nodes)
		return cluster_fail(r->cl, -ENOMEM, "out of memory");
	result->of = b->cases[b->nresults];
	result->of.span = r->span;
	err = run_workers(r, &result->of, NULL);
	if (err)
		return err;
	after = cpu_read_machine();
	if (after.total > before.total)
		e->host_busy = 1 - ((double)after.idle - (double)before.idle) /
					   (double)(after.total - before.total);
	sum_results(r, result, e);
	b->limits[b->nresults++] = limit_find(e);
	return 0;
}

static bool report_raw_progress(void *ctx, const struct bench_result *so_far)
{
	struct run *r = ctx;

	report_progress(r, "reading the raw device", 0);
	return !r->stopped;
}

/* Raw writes would destroy the store. */
static void measure_raw(struct run *r, unsigned i)
{
	const struct bench_watch watch = {.tick = report_raw_progress, .ctx = r};
	struct cluster_bench *b = r->b;
	int fd, err;

	if (!b->scratch.count || b->cases[i].pattern != BENCH_READ || r->stopped)
		return;
	fd = raw_open(r->cl, &b->scratch, &b->raw_node);
	if (fd < 0)
		return;
	err = raw_run(fd, &b->cases[i], b->scratch.count, b->seconds, &watch, &b->raw[i]);
	close(fd);
	if (!err)
		return;
	b->raw[i].seconds = 0;
	cluster_note(r->cl, "cannot read the raw device of node %s: %s", b->raw_node,
		     xbd_strerror(err));
}

static int run_stages(struct run *r)
{
	int err = open_volumes(r);

	if (!err && !r->stopped)
		err = fill_volumes(r);
	while (!err && r->b->nresults < r->b->ncases) {
		await_resync(r);
		if (r->stopped)
			break;
		err = measure_next(r);
		if (!err)
			measure_raw(r, r->b->nresults - 1);
	}
	stop_early(r);
	for (uint32_t i = 0; i < r->nworkers; i++)
		worker_stop(&r->workers[i]);
	return err;
}

static int load_volumes(struct cluster *cl, struct cluster_bench *b)
{
	struct worker *workers = calloc(count_workers(&b->scratch), sizeof(*workers));
	struct meter *meters = calloc(b->scratch.nodes.n, sizeof(*meters));
	struct run r = {.cl = cl, .b = b, .workers = workers, .meters = meters};
	int err;

	b->datapaths = calloc(b->scratch.nodes.n, sizeof(*b->datapaths));
	err = workers && meters && b->datapaths ? run_stages(&r)
						: cluster_fail(cl, -ENOMEM, "out of memory");
	free(workers);
	free(meters);
	(void)b->progress(b->ctx, "deleting the scratch volumes", 0, 0);
	return err;
}

int cluster_bench_run(struct cluster *cl, struct cluster_bench *b)
{
	struct failure first;
	int err;

	(void)b->progress(b->ctx, "creating scratch volumes", 0, 0);
	err = scratch_create(cl, &b->scratch) ?: load_volumes(cl, b);
	if (!err)
		return scratch_delete(cl, &b->scratch);
	first = cluster_save_failure(cl, err);
	if (scratch_delete(cl, &b->scratch))
		cluster_note(cl, "%s", cl->why);
	return cluster_restore_failure(cl, &first);
}

void cluster_bench_free(struct cluster_bench *b)
{
	for (unsigned i = 0; i < BENCH_CASES_MAX; i++)
		free(b->evidence[i].nodes);
	free(b->datapaths);
	scratch_free(&b->scratch);
}
