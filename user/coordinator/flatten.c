/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/flatten.h"

#include <stdlib.h>
#include <string.h>

#include "coordinator/submit.h"

#define JOBS		  16u
#define JOBS_WITH_CLIENTS 2u
#define IDLE_NS		  (100 * NS_MS) /* without a request: there are no clients */
#define SCAN_BYTES	  (1ull << 31)

struct copy_job {
	struct co_req req; /* free when it has no references */
	uint64_t at, end;  /* bytes of its chunk that remain */
	uint32_t walk;	   /* that it belongs to */
};

struct co_copier {
	uint8_t buffer[JOBS][CO_CHUNK];
	struct copy_job job[JOBS];
	uint32_t walk; /* counts the resets */
	int res, rewrite_res;
	struct co_run run[CO_RUNS]; /* of the range that starts at `at` */
	uint32_t next_run, nruns;
	bool scans;
	uint64_t at, copied;
};

int co_copier_create(struct co *co)
{
	struct co_copier *c;

	if (co->base.copier)
		return 0;
	if (posix_memalign((void **)&c, XBD_BLOCK_SIZE, sizeof(*c)))
		return -ENOMEM;
	memset(c->job, 0, sizeof(*c) - offsetof(struct co_copier, job));
	co->base.copier = c;
	co_flatten_reset(co);
	return 0;
}

void co_flatten_reset(struct co *co)
{
	struct co_copier *c = co->base.copier;

	if (!c)
		return;
	c->walk++;
	c->res = c->rewrite_res = -ENOENT;
	c->at = c->copied = c->next_run = c->nruns = 0;
	c->scans = false;
	for (uint32_t i = 0; i < JOBS; i++)
		c->job[i].at = c->job[i].end = 0;
}

static void take_runs(struct co_copier *c, const struct co_req *req)
{
	memcpy(c->run, req->buf, sizeof(c->run));
	c->next_run = 0;
	for (c->nruns = 0; c->nruns < CO_RUNS && c->run[c->nruns].blocks;)
		c->nruns++;
}

static void handle_done(struct co_req *req)
{
	struct copy_job *j = container_of(req, struct copy_job, req);
	struct co *co = req->owner;
	struct co_copier *c = co->base.copier;

	co->base.is_due = true;
	if (j->walk == c->walk && req->step == REQ_REWRITES) {
		c->rewrite_res = req->res;
	} else if (j->walk == c->walk) {
		c->scans &= req->kind != CO_EXTENTS;
		if (req->res) {
			c->res = req->res;
		} else if (req->kind == CO_EXTENTS) {
			take_runs(c, req);
		} else {
			j->at += (uint64_t)req->count * XBD_BLOCK_SIZE;
			c->copied += req->cookie;
		}
	}
	co_req_put(req);
}

static void handle_release(struct co_req *req)
{
	((struct co *)req->owner)->base.is_due = true;
}

static void submit(struct co *co, struct copy_job *j, enum co_req_step step, uint8_t kind,
		   uint64_t offset, uint64_t len)
{
	struct co_copier *c = co->base.copier;

	j->walk = c->walk;
	j->req = (struct co_req){.kind = kind,
				 .refs = 1,
				 .step = (uint8_t)step,
				 .offset = offset,
				 .len = (uint32_t)len,
				 .buf = c->buffer[j - c->job],
				 .done = handle_done,
				 .release = handle_release,
				 .owner = co};
	co_submit_own(co, &j->req);
}

/* False = no more runs are known. */
static bool take_chunk(struct co_copier *c, struct copy_job *j)
{
	for (; c->next_run < c->nruns; c->next_run++) {
		struct co_run *run = &c->run[c->next_run];
		uint64_t bytes = (uint64_t)run->blocks * XBD_BLOCK_SIZE;

		if (!bytes || run->state & CO_MAP_HOLE) {
			c->at += bytes;
			continue;
		}
		bytes = min_u64(bytes, CO_CHUNK - c->at % CO_CHUNK);
		run->blocks -= (uint32_t)(bytes / XBD_BLOCK_SIZE);
		j->at = c->at;
		j->end = c->at += bytes;
		return true;
	}
	return false;
}

static void start_job(struct co *co, struct copy_job *j)
{
	struct co_copier *c = co->base.copier;

	if (j->at < j->end || take_chunk(c, j)) {
		submit(co, j, REQ_FLATTENS, CO_WRITE, j->at, j->end - j->at);
	} else if (!c->scans && c->at < co->cfg.size) {
		c->scans = true;
		submit(co, j, REQ_FLATTENS, CO_EXTENTS, c->at,
		       min_u64(co->cfg.size - c->at, SCAN_BYTES));
	}
}

void co_flatten_tick(struct co *co)
{
	struct co_copier *c = co->base.copier;
	bool has_clients = co->headroom.request_at && co->now - co->headroom.request_at < IDLE_NS;
	bool is_busy = false;

	if (!c || c->res != -EINPROGRESS || co->base.rolls_back)
		return;
	for (uint32_t i = 0; i < JOBS; i++) {
		struct copy_job *j = &c->job[i];

		if (!j->req.refs && (j->at < j->end || i < JOBS_WITH_CLIENTS || !has_clients))
			start_job(co, j);
		is_busy |= j->req.refs;
	}
	if (!is_busy)
		c->res = 0;
}

void co_flatten(struct co *co, uint64_t now_ns)
{
	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	if (!co->base.fetches || !co->base.copier->res)
		return;
	co->base.copier->res = -EINPROGRESS;
	co->base.is_due = true;
}

void co_flatten_describe(const struct co *co, struct co_base_status *out)
{
	const struct co_copier *c = co->base.copier;

	out->flatten = c ? c->res : -ENOENT;
	out->flatten_at = c ? c->at : 0;
	out->copied = c ? c->copied : 0;
}

int co_flatten_rewrite(struct co *co)
{
	struct co_copier *c = co->base.copier;

	if (c->rewrite_res != -ENOENT)
		return c->rewrite_res;
	for (uint32_t i = 0; i < JOBS; i++) {
		if (c->job[i].req.refs)
			continue;
		c->rewrite_res = -EINPROGRESS;
		submit(co, &c->job[i], REQ_REWRITES, CO_WRITE, 0, XBD_BLOCK_SIZE);
		break;
	}
	return -EINPROGRESS;
}
