/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/request_queue.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/time.h"

int request_queue_init(struct request_queue *q, struct co *co, uint64_t shard_bytes,
		       uint64_t patience_ms, uint32_t requests_max)
{
	memset(q, 0, sizeof(*q));
	q->requests = calloc(requests_max, sizeof(*q->requests));
	if (!q->requests)
		return -ENOMEM;
	q->co = co;
	q->shard_bytes = shard_bytes;
	q->patience_ns = patience_ms * NS_MS;
	list_init(&q->waiting);
	for (uint32_t i = requests_max; i-- > 0;) {
		q->requests[i].queue = q;
		q->requests[i].next_free = q->free;
		q->free = &q->requests[i];
	}
	return 0;
}

void request_queue_free(struct request_queue *q)
{
	free(q->requests);
	q->requests = q->free = NULL;
}

static void end_original(struct queued_request *r, int res)
{
	struct co_req *original = r->original;

	XBD_ASSERT(original);
	r->original = NULL;
	list_remove(&r->link);
	original->res = res;
	original->done(original);
}

static void handle_done(struct co_req *copy)
{
	struct queued_request *r = container_of(copy, struct queued_request, copy);

	if (r->original) {
		r->original->shard = copy->shard;
		r->original->block = copy->block;
		r->original->is_encrypted = copy->is_encrypted;
		end_original(r, copy->res);
	}
	co_req_put(copy);
}

/* The coordinator does not need the buffer any more. */
static void handle_release(struct co_req *copy)
{
	struct queued_request *r = container_of(copy, struct queued_request, copy);
	struct co_req *original = copy->owner;

	XBD_ASSERT(!r->original);
	r->next_free = r->queue->free;
	r->queue->free = r;
	co_req_put(original);
}

/* Will the coordinator finish the request without a long wait? */
static bool is_served(const struct request_queue *q, const struct co_req *req)
{
	struct co_shard_status s;

	/* A FLUSH is about all shards; it waits for what was written, which ends either way. */
	if (req->kind == CO_FLUSH)
		return true;
	return !co_shard_status(q->co, (uint32_t)(req->offset / q->shard_bytes), &s) ||
	       s.phase == CO_SERVING || s.phase == CO_DEAD;
}

void request_queue_submit(struct request_queue *q, uint64_t now_ns, struct co_req *req)
{
	struct queued_request *r = q->free;

	if (q->failing && !is_served(q, req)) {
		QUEUE_PUSH(&q->refused, req);
		return;
	}
	if (!r) {
		co_submit(q->co, now_ns, req);
		return;
	}
	XBD_ASSERT(!r->original);
	q->free = r->next_free;
	r->original = req;
	list_append(&q->waiting, &r->link);
	req->refs++;
	r->copy = (struct co_req){
		.kind = req->kind,
		.refs = 1,
		.is_encrypted = req->is_encrypted,
		.len = req->len,
		.offset = req->offset,
		.buf = req->buf,
		.done = handle_done,
		.release = handle_release,
		.owner = req,
	};
	co_submit(q->co, now_ns, &r->copy);
}

void request_queue_set_serving(struct request_queue *q, uint64_t now_ns, bool serving)
{
	if (serving) {
		q->since_ns = 0;
		q->failing = false;
	} else if (!q->since_ns) {
		q->since_ns = now_ns;
	}
}

static void end_refused(struct request_queue *q)
{
	struct co_req *req;

	while ((req = QUEUE_POP(&q->refused))) {
		req->res = -EIO;
		req->done(req);
	}
}

void request_queue_run(struct request_queue *q, uint64_t now_ns)
{
	end_refused(q);
	if (q->failing || !q->since_ns || now_ns - q->since_ns < q->patience_ns)
		return;
	q->failing = true;
	LIST_FOR_EACH_SAFE (struct queued_request, r, &q->waiting, link) {
		if (!is_served(q, r->original))
			end_original(r, -EIO);
	}
}

uint64_t request_queue_deadline(const struct request_queue *q)
{
	if (q->refused.first)
		return 0;
	return q->since_ns && !q->failing ? q->since_ns + q->patience_ns : UINT64_MAX;
}
