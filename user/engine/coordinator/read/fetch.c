/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/read/fetch.h"

#include <stdlib.h>
#include <string.h>

#include "engine/coordinator/read/answer.h"
#include "engine/coordinator/state/cipher.h"
#include "engine/coordinator/state/operation.h"

_Static_assert(CO_RUNS * sizeof(struct co_run) <= CO_CHUNK, "the buffer of a fetch");

struct co_fetches *co_fetches_new(const struct co *co, const struct co_base *base)
{
	uint32_t n = co->cfg.version_regions * INHERITED_PER_ENTRY;
	struct co_fetches *fs = calloc(1, sizeof(*fs) + n * sizeof(*fs->inherited));

	if (!fs)
		return NULL;
	fs->base = *base;
	fs->ninherited = n;
	fs->buffers = aligned_alloc(XBD_BLOCK_SIZE, FETCHES_MAX * CO_CHUNK);
	if (!fs->buffers) {
		free(fs);
		return NULL;
	}
	for (uint32_t i = 0; i < FETCHES_MAX; i++) {
		fs->all[i].next = fs->free;
		fs->free = &fs->all[i];
	}
	return fs;
}

void co_fetches_free(struct co_fetches *fs)
{
	if (fs)
		free(fs->buffers);
	free(fs);
}

/* --- requests --- */

static void handle_done(struct co_req *req)
{
	struct co_fetch *f = container_of(req, struct co_fetch, req);
	struct co *co = req->owner;

	QUEUE_PUSH(&co->base.fetches->done, f);
	co->base.is_due = true;
}

/* The buffer of a read is free when it is done. */
static void handle_release(struct co_req *req)
{
	(void)req;
}

static bool wants_extents(const struct co_op *op)
{
	return op->kind == CO_EXTENTS || op->kind == CO_TRIM || op->kind == CO_ZERO;
}

/* One request spans all inherited blocks. After an error, it leaves out those between them. */
static void choose_range(struct co_fetch *f, const struct co_op *op)
{
	const struct co *co = op->sh->co;
	uint64_t size = co->base.fetches->base.size, rest = op->read.inherited;
	uint64_t first = (uint64_t)op->sh->index * co->cfg.shard_blocks + op->block;
	uint64_t count = op->count;

	f->req.kind = wants_extents(op) ? CO_EXTENTS : op->kind == CO_MAP ? CO_MAP : CO_READ;
	if (f->req.kind != CO_EXTENTS) {
		f->blocks = (uint32_t)(op->read.run_by_run ? take_bit_range(&rest) : rest);
		first += first_bit(f->blocks);
		count = 32u - (uint32_t)__builtin_clz(f->blocks) - first_bit(f->blocks);
	}
	f->req.offset = first * XBD_BLOCK_SIZE;
	f->req.len = (uint32_t)min_u64(min_u64(count * XBD_BLOCK_SIZE, 1u << 31),
				       size - min_u64(size, f->req.offset));
}

void co_fetch_start(struct co_op *op)
{
	struct co *co = op->sh->co;
	struct co_fetches *fs = co->base.fetches;
	struct co_fetch *f = fs->free;

	if (op->read.fetch)
		return;
	if (!f) {
		fs->starved = true;
		return;
	}
	fs->free = f->next;
	*f = (struct co_fetch){.op = op, .sent_at = co->now, .in_use = true};
	f->req = (struct co_req){.refs = 1,
				 .buf = fs->buffers + (size_t)(f - fs->all) * CO_CHUNK,
				 .done = handle_done,
				 .release = handle_release,
				 .owner = co};
	op->read.fetch = f;
	choose_range(f, op);
	if (f->req.len)
		fs->base.submit(fs->base.ctx, &f->req);
	else
		handle_done(&f->req);
}

/* --- answers --- */

static void take_blocks(struct co_op *op, const struct co_fetch *f)
{
	FOR_BITS (i, f->blocks) {
		size_t at = i - first_bit(f->blocks);
		const uint8_t *data = f->req.buf + at * XBD_BLOCK_SIZE;
		bool exists = at * XBD_BLOCK_SIZE < f->req.len;

		if (op->kind == CO_MAP)
			op->req->buf[i] = exists ? f->req.buf[at] : CO_HOLE;
		else if (!exists || co_is_zero_block(data))
			memset(co_answer_place(op, i), 0, XBD_BLOCK_SIZE);
		else if (co_cipher_applies(op))
			co_cipher_run(op, false, i, data, co_answer_place(op, i));
		else
			memcpy(co_answer_place(op, i), data, XBD_BLOCK_SIZE);
	}
	op->read.inherited &= ~f->blocks;
}

/* Ends the base's runs with a hole if they reach its end. Returns their number. */
static uint32_t complete_runs(const struct co_op *op, const struct co_fetch *f)
{
	struct co_run *run = (struct co_run *)f->req.buf;
	uint32_t n = 0, blocks = 0;

	while (f->req.len && n < CO_RUNS && run[n].blocks)
		blocks += run[n++].blocks;
	if (f->req.offset + (uint64_t)blocks * XBD_BLOCK_SIZE >=
	    op->sh->co->base.fetches->base.size)
		run[n++] = (struct co_run){op->count, CO_HOLE};
	return n;
}

/* Flattening continues with the blocks that could be read. */
static void take_readable(struct co_op *op, const struct co_fetch *f, uint32_t lost)
{
	struct co_copy *copy = container_of(op->req, struct co_copy, req);

	take_blocks(op, f);
	FOR_BITS (i, lost)
		memset(co_answer_place(op, i), 0, XBD_BLOCK_SIZE);
	if (copy->zeroes_lost || !XBD_RULE(C19_SKIP))
		return;
	op->read.to_copy &= ~lost;
	copy->lost |= lost << op->block % XBD_OP_BLOCKS;
}

/* A record of the base is lost, and with it all inherited blocks. */
static void take_lost_base(struct co_op *op, const struct co_fetch *f)
{
	const struct co_copy *copy = container_of(op->req, struct co_copy, req);
	const struct co_run all = {op->count, copy->zeroes_lost ? CO_HOLE : CO_MAP_ASK};

	if (op->kind == CO_EXTENTS) {
		co_answer_add_base(op, &all, 1, co_inherited_highest(op->sh) != 0);
		op->read.inherited = 0;
	} else {
		memset(f->req.buf, 0, f->req.len);
		take_readable(op, f, f->blocks);
	}
}

/* What the n runs do not cover may hold data. */
static void take_base_of_trim(struct co_op *op, const struct co_run *run, uint32_t n)
{
	struct co_op_read *r = &op->read;
	uint32_t at = r->base_from, end = r->base_to, from = end, to = end;

	for (uint32_t k = 0; k < n && at < end; at += run[k++].blocks) {
		if (run[k].state == CO_HOLE)
			continue;
		if (from < end && at - to >= CO_GAP_BLOCKS)
			break;
		from = (uint32_t)min_u64(from, at);
		to = at + run[k].blocks;
	}
	if (!n)
		return;
	r->base_from = from;
	r->base_to = to;
	r->base_end = at;
}

static int take_answer(struct co_op *op, const struct co_fetch *f)
{
	const struct co_run *run = (const struct co_run *)f->req.buf;
	uint64_t rest = f->blocks;

	if (op->kind == CO_TRIM || op->kind == CO_ZERO) {
		take_base_of_trim(op, run, f->req.res ? 0 : complete_runs(op, f));
		return 0;
	}
	if (f->req.res == -EIO && f->req.kind == CO_READ && op->req->step == REQ_FLATTENS &&
	    request_lost_blocks(&f->req)) {
		XBD_ASSERT(f->blocks);
		take_readable(op, f,
			      request_lost_blocks(&f->req) << first_bit(f->blocks) & f->blocks);
		return 0;
	}
	if (f->req.res == -ENOLINK && op->req->step == REQ_FLATTENS) {
		take_lost_base(op, f);
		return 0;
	}
	if (f->req.res) {
		/* Maybe only a block is damaged that is not inherited. */
		op->read.run_by_run = rest && take_bit_range(&rest) != f->blocks;
		return op->read.run_by_run ? 0 : -EIO;
	}
	if (op->kind == CO_EXTENTS) {
		co_answer_add_base(op, run, complete_runs(op, f),
				   co_inherited_highest(op->sh) != 0);
		op->read.inherited = 0;
	} else {
		take_blocks(op, f);
	}
	return 0;
}

void co_fetch_wake_reads(struct co *co)
{
	LIST_FOR_EACH (struct co_op, op, &co->reads.list, link)
		if (!op->read.todo && op->read.inherited && !op->read.fetch)
			op->read.at = co->reads.timers_at = co->now;
	co_op_unblock(co);
}

struct co_op *co_fetch_take_done(struct co *co, int *res)
{
	struct co_fetches *fs = co->base.fetches;

	for (struct co_fetch *f; fs && (f = QUEUE_POP(&fs->done));) {
		bool is_wanted = f->op->phase != OP_FREE && f->op->read.fetch == f;

		if (is_wanted) {
			*res = take_answer(f->op, f);
			f->op->read.fetch = NULL;
		}
		f->in_use = false;
		f->next = fs->free;
		fs->free = f;
		if (fs->starved)
			co_fetch_wake_reads(co);
		fs->starved = false;
		if (is_wanted)
			return f->op;
	}
	return NULL;
}
