/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Formatting, opening, checkpoints and closing go step by step: one disk operation at a time, and
 * the function that goes on when it has ended. They take turns, so there is one such step at most.
 */
#include <string.h>

#include "engine/store/internal.h"

static void end_step(struct disk_op *io)
{
	struct store *st = io->owner;
	void (*next)(struct store * st, int res) = st->step.next;

	if (thin_stall_write(st, io))
		return;
	XBD_ASSERT(next && st->ios);
	st->ios--;
	st->step.next = NULL;
	next(st, io->res);
	st_deliver(st);
}

void st_start_step(struct store *st, uint8_t kind, uint64_t offset, void *buf, uint64_t len,
		   void (*next)(struct store *st, int res))
{
	XBD_ASSERT(next && !st->step.next);
	st->step.next = next;
	st->step.io = (struct disk_op){
		.kind = kind,
		.flags = kind == DISK_WRITE && STORE_RULE(SUPER_FUA) ? DISK_FUA : 0,
		.offset = offset,
		.len = len,
		.buf = buf,
		.done = end_step,
		.owner = st,
	};
	st_submit_io(st, &st->step.io);
}

/* --- a large read that fails is retried block by block --- */

static void handle_block(struct store *st, int res);

static void read_next_block(struct store *st)
{
	struct recover_read *r = &st->recover->read;

	if (r->at == r->len) {
		r->next(st);
		return;
	}
	st_start_step(st, DISK_READ, r->offset + r->at, r->buf + r->at, FMT_PAGE, handle_block);
}

static void handle_block(struct store *st, int res)
{
	struct recover_read *r = &st->recover->read;

	XBD_ASSERT(r->at < r->len);
	if (res) {
		memset(r->buf + r->at, 0, FMT_PAGE);
		r->errors++;
		if (r->at / FMT_PAGE < 64)
			r->unread |= 1ull << r->at / FMT_PAGE;
	}
	r->at += FMT_PAGE;
	read_next_block(st);
}

static void handle_all(struct store *st, int res)
{
	if (res)
		read_next_block(st);
	else
		st->recover->read.next(st);
}

void recover_read(struct store *st, uint64_t offset, uint64_t len, uint8_t *buf,
		  void (*next)(struct store *st))
{
	struct recover_read *r = &st->recover->read;

	XBD_ASSERT(len && len % FMT_PAGE == 0 && next);
	*r = (struct recover_read){
		.offset = offset, .len = len, .buf = buf, .next = next, .errors = r->errors};
	st_start_step(st, DISK_READ, offset, buf, len, handle_all);
}
