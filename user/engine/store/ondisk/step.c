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
	void (*next)(struct store *st, int res) = st->step.next;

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

/* The last copy in the order was valid when the store opened. */
uint64_t super_probe_offset(const struct store *st)
{
	return super_offset(st->super->bytes, st->super_copies.order[FMT_SUPER_COPIES - 1]);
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

static void handle_probe(struct store *st, int res)
{
	st->recover->is_offline = res;
	st->recover->read.is_retry = true;
	read_next_block(st);
}

static bool start_probe(struct store *st)
{
	struct recover *r = st->recover;

	if (r->supers < FMT_SUPER_COPIES || r->is_offline || r->read.is_retry)
		return false;
	st_start_step(st, DISK_READ, super_probe_offset(st), r->read.buf + r->read.at, FMT_PAGE,
		      handle_probe);
	return true;
}

static void handle_block(struct store *st, int res)
{
	struct recover_read *r = &st->recover->read;

	XBD_ASSERT(r->at < r->len);
	if (res && start_probe(st))
		return;
	if (res) {
		memset(r->buf + r->at, 0, FMT_PAGE);
		bitmap_set(r->unread, r->at / FMT_PAGE);
	}
	r->is_retry = false;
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

	XBD_ASSERT(len && len % FMT_PAGE == 0 && len / FMT_PAGE <= RECOVER_READ_BLOCKS && next);
	*r = (struct recover_read){.offset = offset, .len = len, .buf = buf, .next = next};
	st_start_step(st, DISK_READ, offset, buf, len, handle_all);
}
