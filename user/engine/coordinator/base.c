/* SPDX-License-Identifier: BSD-2-Clause */
/* The base is set, dropped or replaced. */
#include "engine/coordinator/base.h"

#include "engine/coordinator/flatten.h"
#include "engine/coordinator/read/fetch.h"
#include "engine/coordinator/read/read.h"
#include "engine/coordinator/recovery/epoch.h"

void co_expect_base(struct co *co)
{
	co->base.is_expected = true;
}

void co_refuse_clients(struct co *co, bool refuses)
{
	co->base.refuses = refuses;
}

static void release_held(struct co *co)
{
	co->base.is_due = true;
	if (co->base.held.first)
		QUEUE_PREPEND_ALL(&co->waiting, &co->base.held);
}

void co_gate_clients(struct co *co, int err)
{
	co->base.gate = err;
	if (err != -EAGAIN)
		release_held(co);
}

static void resume_clients(struct co *co)
{
	co->base.rolls_back = false;
	release_held(co);
}

int co_set_base(struct co *co, uint64_t now_ns, const struct co_base *base)
{
	struct co_fetches *fs = base && !co_copier_create(co) ? co_fetches_new(co, base) : NULL;

	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	if (base && !fs)
		return -ENOMEM;
	if (co->base.fetches) {
		co_read_forget_base(co);
		co_fetches_free(co->base.fetches);
	}
	co->base.fetches = fs;
	co->base.is_expected = false;
	co_flatten_reset(co);
	resume_clients(co);
	return 0;
}

/* A write in flight could be sent again in a later epoch, with a version above `upto`. */
static bool has_data_requests(const struct co *co)
{
	for (const struct co_req *req = co->waiting.first; req; req = req->next)
		if (!req->in_book)
			return true;
	for (uint32_t i = 0; i < co->operations.touched; i++) {
		const struct co_op *op = &co->operations.all[i];

		if (op->phase != OP_FREE && op->phase != OP_COMPLETE && !op->req->in_book)
			return true;
	}
	return false;
}

static void list_versions(const struct co *co, uint64_t upto[XBD_BOOK_SHARDS])
{
	for (uint32_t i = 0; i < XBD_BOOK_SHARDS; i++)
		upto[i] = i < co->cfg.nshards
				  ? XBD_VER(co->shards[i].epoch, co->shards[i].writes.seq)
				  : 0;
}

int co_prepare_rollback(struct co *co, uint64_t now_ns, uint64_t upto[XBD_BOOK_SHARDS])
{
	struct co_shard *first = co->shards;
	int err;

	XBD_ASSERT(now_ns >= co->now && !co->base.is_expected);
	co->now = now_ns;
	if (co->fenced)
		return -XBD_EFENCED;
	if (co->cfg.nshards > XBD_BOOK_SHARDS)
		return -E2BIG;
	err = co_copier_create(co);
	if (err)
		return err;
	if (!co->base.rolls_back)
		co->base.rollback_after = first->epoch;
	co->base.rolls_back = true;
	if (!co_is_serving(co) || has_data_requests(co))
		return -EINPROGRESS;
	/* Writes of another host are detected by a later epoch with clients, and changed data. */
	if (first->epoch == co->base.rollback_after) {
		co_epoch_begin(first);
		return -EINPROGRESS;
	}
	first->recovery.last_written = first->epoch;
	err = co_flatten_rewrite(co);
	if (!err)
		list_versions(co, upto);
	return err;
}

bool co_bound_versions(const struct co *co, uint64_t upto[XBD_BOOK_SHARDS])
{
	XBD_ASSERT(co->base.is_expected);
	list_versions(co, upto);
	return co_is_serving(co);
}

void co_cancel_rollback(struct co *co)
{
	bool flattens = co_base_status(co).flatten != -ENOENT;

	co_flatten_reset(co);
	if (flattens)
		co_flatten(co, co->now);
	resume_clients(co);
}

struct co_base_status co_base_status(const struct co *co)
{
	const struct co_fetches *fs = co->base.fetches;
	struct co_base_status st = {.has_base = fs, .rolls_back = co->base.rolls_back};

	for (uint32_t i = 0; fs && i < FETCHES_MAX; i++)
		if (fs->all[i].in_use)
			st.waited_ms =
				max_u64(st.waited_ms, (co->now - fs->all[i].sent_at) / NS_MS);
	co_flatten_describe(co, &st);
	return st;
}
