/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Slots freed by a trim are discarded on the disk a little later, while they are still free. A slot
 * under discard is held: nothing is written to it meanwhile.
 */
#include "store/internal.h"

int discard_alloc(struct store *st)
{
	XBD_ASSERT(!st->discards.waiting);
	st->discards.waiting = st_alloc(st, DISCARD_RANGES * sizeof(struct slot_range));
	return st->discards.waiting ? 0 : -ENOMEM;
}

void discard_add(struct store *st, uint64_t slot)
{
	struct discards *d = &st->discards;
	struct slot_range *last;

	XBD_ASSERT(d->nwaiting <= DISCARD_RANGES);
	if (!st->disk->discard || d->off)
		return;
	XBD_ASSERT(d->waiting);
	last = d->nwaiting ? &d->waiting[d->nwaiting - 1] : NULL;
	if (last && last->count < DISCARD_SLOTS && slot == last->slot + last->count) {
		last->count++;
		return;
	}
	if (last && last->count < DISCARD_SLOTS && slot + 1 == last->slot) {
		last->slot--;
		last->count++;
		return;
	}
	if (d->nwaiting < DISCARD_RANGES)
		d->waiting[d->nwaiting++] = (struct slot_range){slot, 1};
}

static void discard_done(struct disk_op *io)
{
	struct store *st = io->owner;
	struct discard *d = container_of(io, struct discard, io);

	XBD_ASSERT(d->busy && st->ios);
	st->ios--;
	d->busy = false;
	slots_set_provisioned(st, d->range.slot, d->range.count, false);
	slots_release(st, d->range.slot, d->range.count);
	if (io->res)
		st->discards.off = true;
}

/* Is there something to be given back? */
static bool has_provisioned(const struct store *st, const struct slot_range *r)
{
	for (uint64_t slot = r->slot; slot < r->slot + r->count; slot++)
		if (slots_is_provisioned(st, slot))
			return true;
	return false;
}

/*
 * Disks give back whole units only. If all of a unit is free by now, the range grows to include it.
 * Else the range shrinks to leave it out: when the last slot of that unit is freed, this is tried
 * again.
 */
static struct slot_range fit_to_units(const struct store *st, struct slot_range r)
{
	uint64_t first = r.slot, end = r.slot + r.count, base;
	uint32_t per = st->disk->discard_unit / FMT_PAGE;

	if (!r.count || per < 2 || per > DISCARD_SLOTS || st->disk->discard_phase % FMT_PAGE)
		return r;
	/* plus the number of a slot: how many slots it lies behind the begin of a unit */
	base = (st->super->data_at - st->disk->discard_phase) / FMT_PAGE % per + per - 1;
	base += per - st->slots.before % per;
	while ((base + first) % per && slots_exists(st, first - 1) && slots_is_free(st, first - 1))
		first--;
	while ((base + end) % per && slots_exists(st, end) && slots_is_free(st, end))
		end++;
	while ((base + first) % per && first < end)
		first++;
	while ((base + end) % per && end > first)
		end--;
	r = (struct slot_range){first, (uint32_t)(end - first)};
	if (!has_provisioned(st, &r))
		r.count = 0;
	return r;
}

/* The part of the newest range that is still free; count 0 = nothing is left of it. */
static struct slot_range take_range(struct store *st)
{
	struct slot_range *r = &st->discards.waiting[st->discards.nwaiting - 1];
	struct slot_range out = {0, 0};

	XBD_ASSERT(st->discards.nwaiting);
	while (r->count && !slots_is_free(st, r->slot)) {
		r->slot++;
		r->count--;
	}
	out.slot = r->slot;
	while (r->count && slots_is_free(st, r->slot)) {
		r->slot++;
		r->count--;
		out.count++;
	}
	if (!r->count)
		st->discards.nwaiting--;
	return fit_to_units(st, out);
}

/*
 * None is started while the storage below is full: what is given back there others may take, and
 * overwriting needs it.
 */
void discard_start(struct store *st)
{
	if (st->thin.full)
		return;
	for (unsigned i = 0; i < DISCARDS_MAX && st->discards.nwaiting && !st->discards.off; i++) {
		struct discard *d = &st->discards.running[i];

		if (d->busy)
			continue;
		d->range = take_range(st);
		if (!d->range.count)
			continue;
		slots_hold(st, d->range.slot, d->range.count);
		d->busy = true;
		d->io = (struct disk_op){
			.kind = DISK_DISCARD,
			.offset = slot_offset(st, d->range.slot),
			.len = (uint64_t)d->range.count * FMT_PAGE,
			.done = discard_done,
			.owner = st,
		};
		st_submit_io(st, &d->io);
	}
}
