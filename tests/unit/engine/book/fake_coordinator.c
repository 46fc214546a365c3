/* SPDX-License-Identifier: BSD-2-Clause */
#include "fake_coordinator.h"

#include <errno.h>
#include <string.h>

#include "base/error.h"
#include "engine/book/private.h"
#include "engine/coordinator/standby.h"

void co_submit(struct co *co, uint64_t now_ns, struct co_req *req)
{
	XBD_ASSERT(!co->req && req->in_book && co->has_book == 1);
	XBD_ASSERT((uintptr_t)req->buf % XBD_BLOCK_SIZE == 0);
	req->refs++;
	co->req = req;
}

/* One run at a time, as the real one may. */
static void describe_extents(const struct co *co, struct co_req *req)
{
	uint32_t first = (uint32_t)(req->offset / XBD_BLOCK_SIZE), end = first;
	struct co_run *run = (struct co_run *)req->buf;

	while (end < XBD_BOOK_BLOCKS && !co->book[end][0] == !co->book[first][0])
		end++;
	run[0] = (struct co_run){end - first, co->book[first][0] ? CO_MAP_ASK : CO_MAP_ZERO};
	run[1].blocks = 0;
}

static int run_request(struct co *co, struct co_req *req)
{
	uint8_t *at = (uint8_t *)co->book + req->offset;
	bool *is_lost = &co->is_lost[req->offset / XBD_BLOCK_SIZE];

	switch (req->kind) {
	case CO_READ:
		co->reads++;
		if (memchr(is_lost, true, req->len / XBD_BLOCK_SIZE))
			return -XBD_ECORRUPT;
		memcpy(req->buf, at, req->len);
		return co->read_err;
	case CO_WRITE:
		if (!co->write_err || co->failed_writes_surface)
			memcpy(at, req->buf, req->len);
		*is_lost &= co->write_err != 0;
		return co->write_err;
	case CO_TRIM:
		if (!co->trim_err)
			memset(at, 0, req->len);
		*is_lost &= co->trim_err != 0;
		return co->trim_err;
	default:
		describe_extents(co, req);
		return 0;
	}
}

bool fake_step(struct co *co)
{
	struct co_req *req = co->req;
	struct co_take *take = co->take;

	co->req = NULL;
	co->take = NULL;
	if (req) {
		req->res = run_request(co, req);
		req->done(req);
		co_req_put(req);
	}
	if (take) {
		co->last_cut += 100;
		*take = (struct co_take){
			{co->last_cut, co->last_cut + 1}, FAKE_SHARDS, 1 << 20, co->take_err};
	}
	return req || take;
}

int co_find_book(const struct co *co)
{
	return co->has_book;
}

int co_add_book(struct co *co, uint64_t now_ns)
{
	co->has_book = 1;
	return 0;
}

void co_flatten_retry(struct co *co, uint64_t now_ns, bool zeroes_lost)
{
}

void co_keep_stray_cuts(struct co *co, bool keeps)
{
}

void co_cuts_changed(struct co *co, uint64_t now_ns)
{
	XBD_ASSERT(!co->take);
	co->announcements++;
	co->cuts = 0;
	for (uint64_t cut = 0; (cut = ledger_next_cut(co->ledger, 0, cut));)
		co->cuts++;
}

void co_take_cuts(struct co *co, uint64_t now_ns, struct co_take *take)
{
	XBD_ASSERT(co->announcements && !co->take);
	take->res = -EINPROGRESS;
	co->take = take;
	co->takes++;
}

void co_take_jump(struct co *co, uint64_t now_ns)
{
}

void co_take_release(struct co *co, bool is_valid)
{
}

bool co_is_fenced(const struct co *co)
{
	return false;
}

void co_expect_base(struct co *co)
{
	co->holds_clients = true;
}

void co_refuse_clients(struct co *co, bool refuses)
{
	co->refuses_clients = refuses;
}

int co_set_base(struct co *co, uint64_t now_ns, const struct co_base *base)
{
	co->base = base ? *base : (struct co_base){0};
	co->status = (struct co_base_status){.has_base = base, .flatten = -ENOENT};
	co->holds_clients = false;
	return 0;
}

bool co_bound_versions(const struct co *co, uint64_t upto[XBD_BOOK_SHARDS])
{
	for (uint32_t i = 0; i < XBD_BOOK_SHARDS; i++)
		upto[i] = i < FAKE_SHARDS ? co->last_cut + 50 : 0;
	return true;
}

int co_prepare_rollback(struct co *co, uint64_t now_ns, uint64_t upto[XBD_BOOK_SHARDS])
{
	co->holds_clients = co_bound_versions(co, upto);
	return 0;
}

void co_cancel_rollback(struct co *co)
{
	co->holds_clients = false;
}

bool co_may_be_recalled(const struct co *co, uint64_t now_ns)
{
	return false;
}

void co_flatten(struct co *co, uint64_t now_ns)
{
	co->status.flatten = -EINPROGRESS;
}

struct co_base_status co_base_status(const struct co *co)
{
	return co->status;
}
