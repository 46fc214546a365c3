/* SPDX-License-Identifier: BSD-2-Clause */
/* The copy of the book, and the requests that read and write it. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "engine/book/private.h"

static void note_done(struct co_req *req)
{
	container_of(req, struct ledger_io, req)->is_done = true;
}

static void free_io(struct co_req *req)
{
	struct ledger_io *io = container_of(req, struct ledger_io, req);

	list_remove(&io->link);
	free(io);
}

static struct ledger_io *new_io(uint8_t kind, uint32_t no, uint32_t count)
{
	size_t blocks = kind == CO_READ ? count : 1;
	struct ledger_io *io = calloc(1, sizeof(*io) + (blocks + 1) * XBD_BLOCK_SIZE);

	_Static_assert(CO_RUNS * sizeof(struct co_run) <= XBD_BLOCK_SIZE, "runs fit a block");
	if (!io)
		return NULL;
	io->req = (struct co_req){
		.kind = kind,
		.refs = 1,
		.in_book = true,
		.len = count * XBD_BLOCK_SIZE,
		.offset = (uint64_t)no * XBD_BLOCK_SIZE,
		.buf = kind == CO_TRIM ? NULL : io->space + -(uintptr_t)io->space % XBD_BLOCK_SIZE,
		.done = note_done,
		.release = free_io,
	};
	return io;
}

static int start_io(struct ledger *l, struct ledger_io *io)
{
	XBD_ASSERT(!l->io);
	l->io = io;
	l->has_called = true;
	list_append(&l->ios, &io->link);
	co_submit(l->co, l->now, &io->req);
	return -EINPROGRESS;
}

int ledger_start_read(struct ledger *l, uint8_t kind, uint32_t no, uint32_t count)
{
	struct ledger_io *io = new_io(kind, no, count);

	return io ? start_io(l, io) : -ENOMEM;
}

void ledger_end_io(struct ledger *l)
{
	co_req_put(&l->io->req);
	l->io = NULL;
}

const void *ledger_get(const struct ledger *l, uint32_t no)
{
	return no < XBD_BOOK_BLOCKS ? l->block[no] : NULL;
}

static struct ledger_doubt *find_doubt(const struct ledger *l, uint32_t no)
{
	LIST_FOR_EACH (struct ledger_doubt, d, &l->doubts, link)
		if (d->no == no)
			return d;
	return NULL;
}

const void *ledger_get_doubtful(const struct ledger *l, uint32_t no)
{
	const struct ledger_doubt *d = find_doubt(l, no);

	return d ? d->data : NULL;
}

uint32_t ledger_find_lost(const struct ledger *l, uint32_t first, uint32_t end)
{
	for (uint32_t no = first; no < end; no++)
		if (!l->lost[no / 64])
			no |= 63;
		else if (bitmap_test(l->lost, no) && !l->block[no])
			return no;
	return 0;
}

uint32_t ledger_find_free(const struct ledger *l, uint32_t first, uint32_t count)
{
	for (uint32_t no = first; no < first + count; no++)
		if (!l->block[no] && !find_doubt(l, no) && !bitmap_test(l->lost, no))
			return no;
	return 0;
}

void ledger_set_block(struct ledger *l, uint32_t no, void *data)
{
	if (is_snapshot_block(no) && l->block[no])
		ledger_order_remove(l, no);
	free(l->block[no]);
	l->block[no] = data;
	if (is_snapshot_block(no) && data)
		ledger_order_add(l, no);
	l->generation++;
}

static int start_write(struct ledger *l, uint32_t no, const void *data, size_t len)
{
	struct ledger_io *io;

	l->next = l->next ?: calloc(1, sizeof(*l->next));
	l->copy = l->copy ?: malloc(XBD_BLOCK_SIZE);
	io = l->next && l->copy ? new_io(len ? CO_WRITE : CO_TRIM, no, 1) : NULL;
	if (!io)
		return -ENOMEM;
	l->next->no = no;
	memset(l->next->data, 0, XBD_BLOCK_SIZE);
	if (len) {
		memcpy(l->next->data, data, len);
		memcpy(io->req.buf, data, len);
		XBD_ASSERT(!ledger_check_block(no, l->next->data));
	}
	return start_io(l, io);
}

int ledger_write(struct ledger *l, uint32_t no, const void *data, size_t len)
{
	XBD_ASSERT(no < XBD_BOOK_BLOCKS && len <= XBD_BLOCK_SIZE);
	if (!l->has_book)
		return -EINVAL;
	/* only one alternative is remembered, and undoing it has failed for lack of space */
	if (len && find_doubt(l, no))
		return -ENOSPC;
	return start_write(l, no, data, len);
}

int ledger_undo(struct ledger *l)
{
	struct ledger_doubt *d = LIST_FIRST(struct ledger_doubt, &l->doubts, link);

	if (!d)
		return 0;
	list_remove(&d->link); /* the others get their turn if this one fails */
	list_append(&l->doubts, &d->link);
	return start_write(l, d->no, l->block[d->no], l->block[d->no] ? XBD_BLOCK_SIZE : 0);
}

int ledger_end_write(struct ledger *l)
{
	uint32_t no = l->next->no;
	struct ledger_doubt *d = find_doubt(l, no);
	bool is_zero = l->io->req.kind == CO_TRIM;
	int err = l->io->req.res;

	ledger_end_io(l);
	l->cuts_changed |= is_snapshot_block(no);
	if (err && !d) {
		list_append(&l->doubts, &l->next->link);
		l->next = NULL;
	}
	if (err)
		return err;
	if (d)
		list_remove(&d->link);
	free(d);
	bitmap_clear(l->lost, no);
	ledger_set_block(l, no, is_zero ? NULL : memcpy(l->copy, l->next->data, XBD_BLOCK_SIZE));
	if (!is_zero)
		l->copy = NULL;
	return 0;
}

void ledger_free_blocks(struct ledger *l)
{
	LIST_FOR_EACH_SAFE (struct ledger_io, io, &l->ios, link)
		free(io);
	LIST_FOR_EACH_SAFE (struct ledger_doubt, d, &l->doubts, link)
		free(d);
	for (uint32_t no = 0; l->has_book && no < XBD_BOOK_BLOCKS; no++)
		free(l->block[no]);
	free(l->next);
	free(l->copy);
}

uint64_t ledger_generation(const struct ledger *l)
{
	return l->generation;
}

const struct xbd_uuid *ledger_volume(const struct ledger *l)
{
	return &l->volume;
}
