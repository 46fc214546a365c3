/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads the book: first what the reads of clients depend on, then every chunk that holds data. */
#include <stdlib.h>
#include <string.h>

#include "base/bitmap.h"
#include "base/error.h"
#include "engine/book/private.h"

#define CHUNKS	    (XBD_BOOK_BLOCKS / XBD_OP_BLOCKS)
#define HEAD_BLOCKS (XBD_BOOK_MIRROR + 1)

static int keep_blocks(struct ledger *l, const struct co_req *req)
{
	static const uint8_t zeroes[XBD_BLOCK_SIZE];

	for (uint32_t at = 0; at < req->len; at += XBD_BLOCK_SIZE) {
		uint32_t no = (uint32_t)((req->offset + at) / XBD_BLOCK_SIZE);
		void *copy;

		bitmap_clear(l->lost, no);
		if (l->block[no] || !memcmp(req->buf + at, zeroes, XBD_BLOCK_SIZE))
			continue;
		if (ledger_check_block(no, req->buf + at))
			return -XBD_EFORMAT;
		copy = malloc(XBD_BLOCK_SIZE);
		if (!copy)
			return -ENOMEM;
		ledger_set_block(l, no, memcpy(copy, req->buf + at, XBD_BLOCK_SIZE));
	}
	return 0;
}

static void note_extents(struct ledger *l, const struct co_run *run)
{
	for (uint32_t i = 0; i < CO_RUNS && run[i].blocks; i++) {
		uint32_t end = (uint32_t)min_u64(l->load_at + run[i].blocks, XBD_BOOK_BLOCKS);

		for (uint32_t no = l->load_at; no < end && !(run[i].state & CO_MAP_ZERO); no++)
			bitmap_set(l->to_read, no / XBD_OP_BLOCKS);
		l->load_at = end;
	}
	if (l->load_at == XBD_BOOK_BLOCKS) {
		l->load = LOAD_BLOCKS;
		l->load_at = 0;
	}
}

static uint32_t find_base(const struct ledger *l)
{
	const struct xbd_book_head *head = l->block[XBD_BOOK_HEAD];

	return head ? head->base : 0;
}

static int take_reply(struct ledger *l, const struct co_req *req)
{
	int err = req->res ?: req->kind == CO_READ ? keep_blocks(l, req) : 0;

	if (err == -XBD_ECORRUPT && l->single_at < l->single_end) {
		bitmap_set(l->lost, l->single_at);
	} else if (err == -XBD_ECORRUPT && l->load != LOAD_BASE) {
		l->single_at = (uint32_t)(req->offset / XBD_BLOCK_SIZE);
		l->single_end = l->single_at + req->len / XBD_BLOCK_SIZE;
		return 0;
	} else if (err) {
		return err;
	}
	if (l->single_at < l->single_end && ++l->single_at < l->single_end)
		return 0;
	l->lacks_head |= ledger_find_lost(l, XBD_BOOK_HEAD, HEAD_BLOCKS) != 0;
	if (l->load == LOAD_HEAD)
		l->load = find_base(l) ? LOAD_BASE : LOAD_EXTENTS;
	else if (l->load == LOAD_BASE && !l->block[find_base(l)])
		return -XBD_EFORMAT;
	else if (l->load == LOAD_BASE)
		l->load = LOAD_EXTENTS;
	else if (l->load == LOAD_EXTENTS)
		note_extents(l, (const struct co_run *)req->buf);
	else
		l->load_at++;
	return 0;
}

/* After an error it starts over, because a disk may read the block again. */
static int end_load(struct ledger *l)
{
	l->head_err = ledger_infer_lost(l);
	l->load = l->head_err ? LOAD_HEAD : LOAD_DONE;
	l->load_at = 0;
	l->cuts_changed = l->needs_sweep = !l->head_err;
	return l->load_err = l->head_err;
}

static int ask_next(struct ledger *l)
{
	if (l->single_at < l->single_end)
		return ledger_start_read(l, CO_READ, l->single_at, 1);
	if (l->load == LOAD_HEAD)
		return ledger_start_read(l, CO_READ, 0, HEAD_BLOCKS);
	if (l->load == LOAD_BASE)
		return ledger_start_read(l, CO_READ, find_base(l), 1);
	if (l->load == LOAD_EXTENTS)
		return ledger_start_read(l, CO_EXTENTS, l->load_at, XBD_BOOK_BLOCKS - l->load_at);
	while (l->load_at < CHUNKS && !bitmap_test(l->to_read, l->load_at))
		l->load_at++;
	if (l->load_at < CHUNKS)
		return ledger_start_read(l, CO_READ, l->load_at * XBD_OP_BLOCKS, XBD_OP_BLOCKS);
	return end_load(l);
}

void ledger_load(struct ledger *l)
{
	int err = 0;

	if (l->load == LOAD_FIND) {
		int found = co_find_book(l->co);

		if (found < 0)
			return;
		l->has_book = found;
		l->load = found ? LOAD_HEAD : LOAD_DONE;
	} else if (l->io ? !l->io->is_done : l->now < l->retry_at) {
		return;
	} else if (l->io) {
		err = l->load_err = take_reply(l, &l->io->req);
		ledger_end_io(l);
	}
	l->generation++;
	if (!err && l->load != LOAD_DONE)
		err = ask_next(l);
	if (!err || err == -EINPROGRESS)
		return;
	l->load_err = err;
	l->retry_at =
		err == -XBD_EFORMAT || err == -XBD_EFENCED ? UINT64_MAX : l->now + LEDGER_RETRY_NS;
}

int ledger_state(const struct ledger *l)
{
	return l->load == LOAD_DONE ? 0 : l->load_err ?: l->head_err ?: -EAGAIN;
}

int ledger_head_state(const struct ledger *l)
{
	return l->load > LOAD_BASE && !l->lacks_head ? 0 : ledger_state(l);
}
