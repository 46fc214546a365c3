/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * For users of a volume that must not hang (on_no_quorum = "io-error"): the requests that wait for
 * the coordinator. Once the volume has been without a majority of replicas for so long, requests to
 * a shard that has none fail with -EIO. The coordinator is not told: it works on a copy of each
 * request until it can finish that, and holds the buffer meanwhile. So a write that failed here may
 * still happen, as with any disk.
 */
#ifndef XBD_VOLUME_REQUEST_QUEUE_H
#define XBD_VOLUME_REQUEST_QUEUE_H

#include "base/list.h"
#include "base/queue.h"
#include "engine/coordinator/coordinator.h"

struct queued_request {
	struct co_req copy; /* what the coordinator works on */
	struct request_queue *queue;
	struct co_req *original; /* NULL: it has been ended */
	struct list_node link;	 /* in `waiting`, as long as `original` is set */
	struct queued_request *next_free;
};

struct request_queue {
	struct co *co;
	uint64_t shard_bytes;
	uint64_t patience_ns;
	uint64_t since_ns; /* the volume has not been served since then; 0 = it is */
	bool failing;	   /* patience is over: requests to shards without a majority fail */
	struct queued_request *requests, *free;
	struct list waiting;	      /* requests at the coordinator, oldest first */
	QUEUE(struct co_req) refused; /* to be ended by request_queue_run */
};

/* requests_max: requests watched at once; any more go to the coordinator and just wait. 0 or
 * -ENOMEM. */
int request_queue_init(struct request_queue *q, struct co *co, uint64_t shard_bytes,
		       uint64_t patience_ms, uint32_t requests_max);
void request_queue_free(struct request_queue *q);
void request_queue_submit(struct request_queue *q, uint64_t now_ns, struct co_req *req);
/* The volume is served from now on, or is not. */
void request_queue_set_serving(struct request_queue *q, uint64_t now_ns, bool serving);
/* Ends requests whose time has come. Never from inside request_queue_submit. */
void request_queue_run(struct request_queue *q, uint64_t now_ns);
/* When request_queue_run must be called next; UINT64_MAX = never, 0 = now. */
uint64_t request_queue_deadline(const struct request_queue *q);

#endif
