/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/store/space/thin.h"

#include "engine/store/internal.h"

void thin_set_full(struct store *st)
{
	struct thin *th = &st->thin;

	if (th->full)
		return;
	th->full = true;
	th->cursor = 0; /* older free places may have space */
	th->found = th->wait_kicks = 0;
	slots_set_aside(st);
}

void thin_set_not_full(struct store *st)
{
	XBD_ASSERT(st->thin.full && !st->thin.stalled);
	st->thin.full = false;
	slots_bring_back(st);
}

/* A store that closes does not wait for space: the next open needs only what is in the journal. */
bool thin_stall_write(struct store *st, struct disk_op *io)
{
	if (io->kind != DISK_WRITE || !is_no_space(io->res) || st->phase != PHASE_OPEN ||
	    st->failed)
		return false;
	thin_set_full(st);
	io->next = st->thin.stalled;
	st->thin.stalled = io;
	return true;
}

void thin_retry_stalled(struct store *st)
{
	struct disk_op *io = st->thin.stalled, *next;

	XBD_ASSERT(!st->failed);
	st->thin.stalled = NULL;
	for (; io; io = next) {
		next = io->next;
		disk_submit(st->disk, io);
	}
}

void thin_refuse_txn(struct store *st, struct txn *t)
{
	struct thin *th = &st->thin;

	XBD_ASSERT(t->logged && t->lsn > st->journal.durable);
	t->refused = true;
	if (!th->first || t->lsn < th->first)
		th->first = t->lsn;
	th->last = max_u64(th->last, t->lsn);
	thin_set_full(st);
}

bool thin_holds_changes(const struct store *st)
{
	return st->thin.last != 0;
}

uint64_t thin_durable_lsn(const struct store *st)
{
	const struct thin *th = &st->thin;

	return th->first && th->first <= st->journal.durable ? th->first - 1 : st->journal.durable;
}
