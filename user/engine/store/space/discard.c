/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Slots freed by a trim are discarded on the disk a little later, while they are still free. A trim
 * only marks the slot's word of the bitmap, and a sweep discards the free runs in marked words. So
 * nothing is dropped, and scattered slots join their free neighbours in one discard. A slot under
 * discard is held: nothing is written to it meanwhile.
 */
#include "engine/store/internal.h"

#define SEARCH_MAX  4096u /* words of `marked` in one search, so that it is short */
#define RUNS_MAX    256u  /* likewise: looked at in one call */
#define RESUMED_MIN 16u	  /* slots: a shorter run is not discarded on a guess */

int discard_alloc(struct store *st)
{
	XBD_ASSERT(!st->discards.marked && st->slots.words);
	st->discards.marked = st_alloc(st, BITMAP_BYTES(st->slots.words));
	return st->discards.marked ? 0 : -ENOMEM;
}

static void mark_word(struct discards *d, uint64_t word)
{
	if (bitmap_test(d->marked, word))
		return;
	bitmap_set(d->marked, word);
	d->nwaiting++;
	d->first = d->end ? min_u64(d->first, word) : word;
	d->end = max_u64(d->end, word + 1);
}

void discard_add(struct store *st, uint64_t slot)
{
	XBD_ASSERT(slots_exists(st, slot));
	if (st->disk->discard && !st->discards.off)
		mark_word(&st->discards, (slot - st->slots.before) / 64);
}

void discard_guess(struct store *st, uint64_t slot)
{
	discard_add(st, slot);
	st->discards.resumed |= st->discards.nwaiting != 0;
}

void discard_resume(struct store *st, uint64_t first, uint64_t end)
{
	for (uint64_t w = first; st->disk->discard && w < min_u64(end, st->slots.words); w++) {
		mark_word(&st->discards, w);
		st->discards.resumed = true;
	}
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
	if (st->discards.resumed && r->count >= RESUMED_MIN)
		return true;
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
	return (struct slot_range){first, (uint32_t)(end - first)};
}

/* On thin storage the last free slots stay provisioned (thin.h, rule 3). Returns the end of the
 * slots from `first` to before `end` that are not among them. */
static uint64_t spare_last_free(const struct store *st, uint64_t first, uint64_t end)
{
	uint64_t want = st->disk->thin ? min_u64(st->super->spare, SLOTS_READY) : 0;

	for (uint64_t slot = end; want && (slot = slots_find_free(st, slot, true));) {
		uint64_t at = slot - st->slots.before;

		want -= min_u64(want, count_bits(slots_get_free(st, at / 64) >> at % 64));
		slot += 64 - at % 64;
	}
	for (; want && end > first; end--)
		want -= slots_is_free(st, end - 1);
	return end;
}

/* Moves the cursor on, and wraps around; true = to a marked word. */
static bool find_mark(struct discards *d)
{
	/* A restart need not repeat what is done. */
	for (uint32_t i = 0; i < 64 && d->first + 1 < d->end && !bitmap_test(d->marked, d->first);
	     i++)
		d->first++;
	for (uint32_t i = 0; d->nwaiting && i < SEARCH_MAX; i++) {
		uint64_t bits;

		if (d->cursor < d->first || d->cursor >= d->end)
			d->cursor = d->first;
		bits = d->marked[d->cursor / 64] >> d->cursor % 64;
		d->cursor += bits ? first_bit(bits) : 64 - d->cursor % 64;
		if (bits)
			return true;
	}
	return false;
}

/* The next neighbouring marked words become the sweep's. False = none was found yet. */
static bool take_marks(struct store *st)
{
	struct discards *d = &st->discards;
	uint64_t word, first, end;

	if (!find_mark(d))
		return false;
	word = d->cursor;
	do {
		bitmap_clear(d->marked, d->cursor++);
		d->nwaiting--;
	} while (d->cursor < d->end && d->cursor - word < DISCARD_SLOTS / 64 &&
		 bitmap_test(d->marked, d->cursor));
	first = st->slots.before + max_u64(word * 64, 1);
	end = st->slots.before + min_u64(d->cursor * 64, st->slots.count + 1);
	d->sweep = (struct slot_range){first, (uint32_t)(spare_last_free(st, first, end) - first)};
	return true;
}

/* The sweep's next free run; count 0 = it has none left. */
static struct slot_range take_run(struct store *st)
{
	struct slot_range *r = &st->discards.sweep, run = {0, 0};

	for (; r->count && !slots_is_free(st, r->slot); r->count--)
		r->slot++;
	run.slot = r->slot;
	for (; r->count && slots_is_free(st, r->slot); r->count--, run.count++)
		r->slot++;
	return run;
}

/* False = nothing to discard was found yet. */
static bool find_range(struct store *st, struct slot_range *out)
{
	for (uint32_t i = 0; i < RUNS_MAX && (st->discards.sweep.count || take_marks(st)); i++) {
		*out = fit_to_units(st, take_run(st));
		if (has_provisioned(st, out))
			return true;
	}
	return false;
}

bool discard_is_pending(const struct store *st)
{
	return (st->discards.nwaiting || st->discards.sweep.count) && !st->discards.off &&
	       !st->read_only;
}

bool discard_is_busy(const struct store *st)
{
	for (unsigned i = 0; i < DISCARDS_MAX; i++)
		if (st->discards.running[i].busy)
			return true;
	return false;
}

/*
 * None is started while the storage below is full: what is given back there others may take, and
 * overwriting needs it.
 */
void discard_start(struct store *st)
{
	struct discards *all = &st->discards;

	if (st->thin.full || !discard_is_pending(st))
		return;
	for (unsigned i = 0; i < DISCARDS_MAX; i++) {
		struct discard *d = &all->running[i];

		if (d->busy || !find_range(st, &d->range))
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
	if (discard_is_pending(st))
		return;
	all->first = all->end = 0;
	all->resumed = false;
}
