/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/flatten.h"

#include <stdlib.h>
#include <string.h>

#include "engine/coordinator/state/headroom.h"
#include "engine/coordinator/submit.h"

#define JOBS		  16u
#define JOBS_WITH_CLIENTS 2u
#define SCAN_BYTES	  (1ull << 31)

struct copy_job {
	struct co_copy copy; /* free when its request has no references */
	uint64_t at, end;    /* bytes of its chunk that remain */
	uint32_t walk;	     /* that it belongs to */
};

struct co_copier {
	uint8_t buffer[JOBS][CO_CHUNK], stored[JOBS][CO_CHUNK];
	struct copy_job job[JOBS];
	uint32_t walk; /* counts the resets */
	int res, rewrite_res;
	struct co_run run[CO_RUNS]; /* of the range that starts at `at` */
	uint32_t next_run, nruns;
	bool scans;
	bool has_skipped, is_second_pass;
	uint64_t at, copied;
	uint64_t lost_at, lost_end; /* bytes: the first run of lost blocks */
	bool has_lost;		    /* one of them, in this pass */
	bool retries, zeroes_lost;  /* the pass is not the first; see co_flatten_retry() */
	uint32_t rewrite_at;	    /* block */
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
	c->scans = c->has_skipped = c->is_second_pass = false;
	c->has_lost = c->retries = c->zeroes_lost = false;
	c->lost_at = c->lost_end = 0;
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

/* The job's buffer still has the base's data. If the stores' is unreadable, it is replaced. */
static void compare_blocks(const struct co_copier *c, struct copy_job *j)
{
	struct co_copy *copy = &j->copy;

	copy->is_compared = true;
	FOR_BITS (i, copy->req.res ? 0 : copy->similar) {
		size_t at = (size_t)i * XBD_BLOCK_SIZE - j->at % CO_CHUNK;

		if (!memcmp(copy->req.buf + at, c->buffer[j - c->job] + at, XBD_BLOCK_SIZE))
			copy->equal |= 1u << i;
	}
	copy->similar = 0;
}

/* A rollback first does all that needs no space, because its trims may free enough for the rest. */
static bool may_skip(const struct co *co, const struct co_req *req)
{
	return req->res == -ENOSPC && co->base.fetches->base.upto[0] &&
	       !co->base.copier->is_second_pass;
}

/* The run never includes a good block, because users overwrite it. Jobs end in any order. */
static void note_lost(struct co_copier *c, struct copy_job *j)
{
	for (uint64_t rest = j->copy.lost; rest;) {
		uint64_t run = take_bit_range(&rest);
		uint64_t at = j->at - j->at % CO_CHUNK + (uint64_t)first_bit(run) * XBD_BLOCK_SIZE;
		uint64_t end = at + (uint64_t)__builtin_popcountll(run) * XBD_BLOCK_SIZE;

		if (!c->has_lost || end < c->lost_at || at == c->lost_end)
			c->lost_end = end;
		c->lost_at = c->has_lost ? min_u64(c->lost_at, at) : at;
		c->has_lost = true;
	}
	j->copy.lost = 0;
}

/* Any block of the first shard will do. Damage is mostly contiguous, so the distance doubles. */
static void take_rewrite(struct co *co, int res)
{
	struct co_copier *c = co->base.copier;
	uint32_t next = 2 * c->rewrite_at + 1;

	if (res == -EIO)
		c->rewrite_at = next < co->shards->blocks ? next : 0;
	c->rewrite_res = res == -EIO && c->rewrite_at ? -ENOENT : res;
}

static void handle_done(struct co_req *req)
{
	struct copy_job *j = container_of(req, struct copy_job, copy.req);
	struct co *co = req->owner;
	struct co_copier *c = co->base.copier;

	co->base.is_due = true;
	if (j->walk == c->walk && req->step == REQ_REWRITES) {
		take_rewrite(co, req->res);
	} else if (j->walk == c->walk && req->step == REQ_COMPARES) {
		compare_blocks(c, j);
	} else if (j->walk == c->walk && may_skip(co, req)) {
		c->has_skipped = true;
		j->at = j->end;
	} else if (j->walk == c->walk) {
		c->scans &= req->kind != CO_EXTENTS;
		if (req->res) {
			c->res = req->res;
		} else if (req->kind == CO_EXTENTS) {
			take_runs(c, req);
		} else {
			note_lost(c, j);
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
	j->copy.zeroes_lost = c->zeroes_lost;
	j->copy.req =
		(struct co_req){.kind = kind,
				.refs = 1,
				.step = (uint8_t)step,
				.offset = offset,
				.len = (uint32_t)len,
				.buf = (step == REQ_COMPARES ? c->stored : c->buffer)[j - c->job],
				.done = handle_done,
				.release = handle_release,
				.owner = co};
	co_submit_own(co, &j->copy.req);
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
		j->copy = (struct co_copy){0};
		j->at = c->at;
		j->end = c->at += bytes;
		return true;
	}
	return false;
}

static void start_job(struct co *co, struct copy_job *j)
{
	struct co_copier *c = co->base.copier;

	if (c->retries && c->has_lost && j->at >= j->end)
		return; /* all that can be copied has been */
	if (j->at < j->end && j->copy.similar) {
		submit(co, j, REQ_COMPARES, CO_READ, j->at, j->end - j->at);
	} else if (j->at < j->end || take_chunk(c, j)) {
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
	bool has_clients = co_has_clients(co);
	bool is_busy = false;

	if (!c || c->res != -EINPROGRESS || co->base.rolls_back || co->base.is_closing)
		return;
	for (uint32_t i = 0; i < JOBS; i++) {
		struct copy_job *j = &c->job[i];

		if (!j->copy.req.refs && (j->at < j->end || i < JOBS_WITH_CLIENTS || !has_clients))
			start_job(co, j);
		is_busy |= j->copy.req.refs;
	}
	if (!is_busy && c->has_skipped && !c->is_second_pass) {
		c->is_second_pass = true;
		c->at = c->next_run = c->nruns = 0;
		c->has_lost = c->retries = false;
		start_job(co, c->job);
	} else if (!is_busy) {
		c->res = c->has_lost ? -XBD_ECORRUPT : 0;
	}
}

static void rewind_to_lost(struct co_copier *c)
{
	c->at = c->lost_at;
	c->next_run = c->nruns = 0;
	c->has_lost = false;
	c->retries = true;
}

void co_flatten(struct co *co, uint64_t now_ns)
{
	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	if (!co->base.fetches || !co->base.copier->res)
		return;
	if (co->base.copier->res == -XBD_ECORRUPT)
		rewind_to_lost(co->base.copier);
	co->base.copier->res = -EINPROGRESS;
	co->base.is_due = true;
}

void co_flatten_retry(struct co *co, uint64_t now_ns, bool zeroes_lost)
{
	struct co_copier *c = co->base.copier;

	if (!c)
		return;
	c->zeroes_lost = zeroes_lost;
	if (c->res == -XBD_ECORRUPT)
		co_flatten(co, now_ns);
}

void co_flatten_describe(const struct co *co, struct co_base_status *out)
{
	const struct co_copier *c = co->base.copier;

	out->flatten = c ? c->res : -ENOENT;
	out->flatten_at = c ? c->at : 0;
	out->lost_at = c ? c->lost_at : 0;
	out->lost_end = c ? c->lost_end : 0;
	out->copied = c ? c->copied : 0;
}

int co_flatten_rewrite(struct co *co)
{
	struct co_copier *c = co->base.copier;

	if (c->rewrite_res != -ENOENT)
		return c->rewrite_res;
	for (uint32_t i = 0; i < JOBS; i++) {
		if (c->job[i].copy.req.refs)
			continue;
		c->rewrite_res = -EINPROGRESS;
		submit(co, &c->job[i], REQ_REWRITES, CO_WRITE,
		       (uint64_t)c->rewrite_at * XBD_BLOCK_SIZE, XBD_BLOCK_SIZE);
		break;
	}
	return -EINPROGRESS;
}
