/* SPDX-License-Identifier: BSD-2-Clause */
/* Requests and data buffers: all allocated at start, taken and given back in constant time. */
#include <string.h>

#include "engine/replica/internal.h"

#define PEEK_SHARE 4u /* readers of snapshots get one in so many requests and buffers */

static const uint32_t class_blocks[BUF_CLASSES] = {1, 8, XBD_OP_BLOCKS};

static int alloc_pool(struct buf_pool *p, uint32_t blocks, uint64_t bytes)
{
	uint64_t each = (uint64_t)blocks * XBD_BLOCK_SIZE;

	XBD_ASSERT(blocks && blocks <= XBD_OP_BLOCKS && !p->mem);
	p->blocks = blocks;
	p->total = (uint32_t)(bytes / each);
	if (p->total < 4)
		p->total = 4;
	p->mem = aligned_alloc(XBD_BLOCK_SIZE, p->total * each);
	p->free = malloc(p->total * sizeof(*p->free));
	if (!p->mem || !p->free)
		return -ENOMEM;
	for (uint32_t i = 0; i < p->total; i++)
		p->free[i] = p->total - 1 - i;
	p->nfree = p->total;
	return 0;
}

static void submit_to_store(void *ctx, struct fair_op *op)
{
	struct replica *r = ctx;

	store_submit(r->store, &container_of(op, struct replica_request, fair)->op);
}

void replica_submit_shared(struct replica *r, struct replica_shard *sh, struct replica_request *req)
{
	const struct xbd_state *state = store_state(r->store, sh->id);

	fair_submit(&r->fair, r->now, &req->fair, &state->rec.volume,
		    req->op.kind == STORE_READ ? FAIR_READ : FAIR_WRITE,
		    req->class < BUF_CLASSES ? req->count : 0, &sh->flow);
	r->counters.deferred += list_is_linked(&req->fair.link);
}

int replica_alloc_requests(struct replica *r)
{
	static const uint32_t share[BUF_CLASSES] = {4, 4, 2}; /* 1/4, 1/4, 1/2 of the memory */

	fair_init(&r->fair, submit_to_store, r);
	for (unsigned c = 0; c < BUF_CLASSES; c++) {
		int err = alloc_pool(&r->pool[c], class_blocks[c], r->cfg.data_bytes / share[c]);

		if (err)
			return err;
	}
	r->requests = calloc(r->requests_max, sizeof(*r->requests));
	r->hash = calloc(r->hash_mask + 1, sizeof(*r->hash));
	if (!r->requests || !r->hash)
		return -ENOMEM;
	for (uint32_t i = 0; i < r->requests_max; i++) {
		r->requests[i].next_free = r->free_requests;
		r->free_requests = &r->requests[i];
	}
	return 0;
}

void replica_free_requests(struct replica *r)
{
	for (unsigned c = 0; c < BUF_CLASSES; c++) {
		free(r->pool[c].mem);
		free(r->pool[c].free);
	}
	free(r->requests);
	free(r->hash);
}

struct replica_request *replica_get_request(struct replica *r)
{
	struct replica_request *req = r->free_requests;

	if (!req)
		return NULL;
	XBD_ASSERT(r->requests_used < r->requests_max);
	r->free_requests = req->next_free;
	r->requests_used++;
	memset(req, 0, offsetof(struct replica_request, crc));
	req->class = BUF_CLASSES;
	return req;
}

struct replica_request *replica_get_peek_request(struct replica *r)
{
	struct replica_request *req =
		r->peeks * PEEK_SHARE < r->requests_max ? replica_get_request(r) : NULL;

	if (req) {
		req->is_peek = true;
		r->peeks++;
	}
	return req;
}

void replica_put_request(struct replica *r, struct replica_request *req)
{
	XBD_ASSERT(r->requests_used > 0 && !list_is_linked(&req->assembly));
	if (req->fair.flow)
		fair_complete(&r->fair, r->ops.now ? max_u64(r->now, r->ops.now(r->ctx)) : r->now,
			      &req->fair);
	if (req->class < BUF_CLASSES) {
		struct buf_pool *p = &r->pool[req->class];

		XBD_ASSERT(p->nfree < p->total);
		p->free[p->nfree++] = req->buf_index;
		p->peeks -= req->is_peek;
	}
	r->peeks -= req->is_peek;
	req->class = BUF_CLASSES;
	req->next_free = r->free_requests;
	r->free_requests = req;
	r->requests_used--;
}

bool replica_get_buffer(struct replica *r, struct replica_request *req, uint32_t count)
{
	XBD_ASSERT(count >= 1 && count <= XBD_OP_BLOCKS);
	XBD_ASSERT(req->class == BUF_CLASSES);
	for (unsigned c = 0; c < BUF_CLASSES; c++) {
		struct buf_pool *p = &r->pool[c];

		if (p->blocks < count || p->nfree == 0)
			continue;
		if (req->is_peek && (p->peeks + 1) * PEEK_SHARE > p->total)
			continue;
		p->peeks += req->is_peek;
		req->class = (uint8_t)c;
		req->buf_index = p->free[--p->nfree];
		req->op.buf = p->mem + (size_t)req->buf_index * p->blocks * XBD_BLOCK_SIZE;
		return true;
	}
	return false;
}

uint64_t replica_get_window(const struct replica *r)
{
	const struct buf_pool *p = &r->pool[BUF_32];

	return (uint64_t)p->nfree * p->blocks * XBD_BLOCK_SIZE;
}
