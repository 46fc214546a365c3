/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Provisioning: zeroes are written to free places, so that the storage below has space for them.
 * While the storage is full, the same shows whether there is space again.
 */
#include "engine/store/internal.h"

#define SLOTS_AT_ONCE 256u /* in one write */
#define FOUND_ENOUGH  8u   /* writes in a row that found space: the storage is not full any more */
#define WAIT_KICKS    64u  /* kicks between two tries */

static void handle_written(struct disk_op *io)
{
	struct store *st = io->owner;
	struct thin *th = &st->thin;

	XBD_ASSERT(th->busy && st->ios);
	st->ios--;
	th->busy = false;
	if (io->res && !is_no_space(io->res))
		st_fail(st, io->res, "provisioning write");
	if (th->extent && !io->res) {
		extent_set_provisioned(st);
	} else if (!th->extent) {
		if (!io->res)
			slots_set_provisioned(st, th->slot, th->count, true);
		slots_release(st, th->slot, th->count);
		th->provisioned += th->count;
	}
	if (io->res && th->full) {
		th->found = 0;
		th->wait_kicks = WAIT_KICKS;
	} else if (io->res) {
		thin_set_full(st);
	} else if (th->full && ++th->found > FOUND_ENOUGH && !th->stalled) {
		thin_set_not_full(st);
	}
	st_deliver(st);
}

static void write_zeroes(struct store *st, uint64_t offset, uint64_t len)
{
	struct thin *th = &st->thin;

	XBD_ASSERT(!th->busy && len <= SCRATCH_BYTES);
	th->busy = true;
	th->io = (struct disk_op){
		.kind = DISK_WRITE,
		.offset = offset,
		.len = len,
		.buf = st->scratch[1],
		.done = handle_written,
		.owner = st,
	};
	st_submit_io(st, &th->io);
}

static void provision_slots(struct store *st)
{
	XBD_ASSERT(st->thin.count && !st->thin.extent);
	write_zeroes(st, slot_offset(st, st->thin.slot), (uint64_t)st->thin.count * FMT_PAGE);
}

/* Is there space again? A write to one slot is a cheap test. If it succeeds, more are written,
 * until there is enough space to go on. */
static void search_space(struct store *st)
{
	struct thin *th = &st->thin;

	XBD_ASSERT(st->thin.full && !st->thin.busy);
	if (th->wait_kicks && --th->wait_kicks)
		return;
	if (th->stalled) {
		th->wait_kicks = WAIT_KICKS;
		thin_retry_stalled(st);
		return;
	}
	th->extent = false;
	th->count = slots_hold_aside(st, &th->cursor, th->found ? SLOTS_AT_ONCE : 1, &th->slot);
	if (th->count)
		provision_slots(st);
	else
		thin_set_not_full(st);
}

/* How many slots are still to be provisioned. */
static uint32_t count_wanted_slots(const struct store *st)
{
	uint32_t want = min_u64(st->super->spare, SLOTS_READY);

	if (!st->disk->thin || st->read_only || st->thin.provisioned >= want)
		return 0;
	return want - st->thin.provisioned;
}

static void provision_more(struct store *st)
{
	struct thin *th = &st->thin;
	uint32_t want = count_wanted_slots(st);

	XBD_ASSERT(!st->thin.full && !st->thin.busy);
	th->extent = extents_want_space(st);
	if (th->extent) {
		write_zeroes(st, extent_next_offset(st), FMT_EXT_BYTES);
		return;
	}
	if (table_wants_slots(st)) {
		uint64_t last = 0;

		table_note_provisioned(st);
		th->count = slots_hold_last(st, &last, SLOTS_AT_ONCE, &th->slot);
		if (th->count)
			provision_slots(st);
		return;
	}
	if (!want)
		return;
	th->count = slots_hold_last(st, &th->cursor, min_u64(want, SLOTS_AT_ONCE), &th->slot);
	if (th->count)
		provision_slots(st);
	else
		th->provisioned = SLOTS_READY; /* all slots are in use, and so have space */
}

void thin_kick(struct store *st)
{
	struct thin *th = &st->thin;

	if (th->last && checkpoint_may_start(st) && st->journal.durable >= th->last)
		checkpoint_start(st, NULL);
	if (st->phase != PHASE_OPEN)
		thin_retry_stalled(st);
	else if (th->busy)
		return;
	else if (th->full)
		search_space(st);
	else
		provision_more(st);
}

bool thin_is_searching(const struct store *st)
{
	return st->thin.full && !st->thin.wait_kicks && !st->thin.stalled;
}

bool thin_wants_kicks(const struct store *st)
{
	return st->thin.full || extents_want_space(st) || table_wants_slots(st) ||
	       count_wanted_slots(st);
}
