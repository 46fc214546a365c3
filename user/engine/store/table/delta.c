/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Deltas: changes of blocks whose table page is not in memory. Those of a page are a list, the
 * newest first. A block has at most one delta of its own in it; longer ones are of zeroes. In a
 * shard with history it may have several: they are folded in order, as if each had met its page.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/store/table/pages.h"

#define MANY 8u /* for one page */

int delta_alloc(struct store *st, uint32_t count, uint32_t due)
{
	struct deltas *d = &st->tables->deltas;

	XBD_ASSERT(count && due <= count && count < FRAME_BIT);
	d->all = st_alloc(st, (uint64_t)count * sizeof(*d->all));
	d->max = count;
	d->due = due;
	return d->all ? 0 : -ENOMEM;
}

/* The journal of a store that is being opened may need more deltas than later work. */
static void grow(struct store *st)
{
	struct deltas *d = &st->tables->deltas;
	uint32_t max = d->max ? d->max * 2 : 1024;
	struct delta *all;

	XBD_ASSERT(st->phase == PHASE_OPENING || st->read_only);
	all = calloc(max, sizeof(*all));
	if (!all) {
		d->no_memory = true;
		return;
	}
	if (d->used)
		memcpy(all, d->all, d->used * sizeof(*all));
	free(d->all);
	st->mem_bytes += (max - d->max) * sizeof(*all);
	d->all = all;
	d->max = max;
}

/* Puts a copy of `new` at the start of the list. */
static void add(struct store *st, uint32_t *head, const struct delta *new)
{
	struct deltas *all = &st->tables->deltas;
	uint32_t no = all->free;

	if (no) {
		all->free = all->all[no - 1].next;
	} else {
		if (all->used == all->max)
			grow(st);
		if (all->used == all->max)
			return; /* no memory: opening ends with that */
		no = ++all->used;
	}
	all->busy++;
	all->ever++;
	all->blocks += new->count;
	all->all[no - 1] = *new;
	all->all[no - 1].next = *head;
	*head = no;
}

/* Takes the delta out of the list that it is in: *link names it. */
static void take_out(struct store *st, uint32_t *link)
{
	struct deltas *all = &st->tables->deltas;
	uint32_t no = *link;

	XBD_ASSERT(no && no <= all->used && all->busy);
	all->blocks -= all->all[no - 1].count;
	*link = all->all[no - 1].next;
	all->all[no - 1].next = all->free;
	all->free = no;
	all->busy--;
}

static struct delta *delta_at(const struct store *st, uint32_t no)
{
	XBD_ASSERT(no && no <= st->tables->deltas.used);
	return &st->tables->deltas.all[no - 1];
}

static bool covers(const struct delta *d, uint32_t first, uint32_t count)
{
	return d->first <= first && first + count <= (uint32_t)d->first + d->count;
}

/* One block. If it has a delta of its own, that one changes or goes. */
static void put_block(struct store *st, uint32_t *head, uint32_t ext, uint32_t in,
		      const struct delta *new)
{
	const struct entry e = delta_entry(new);
	struct delta last = *new;

	for (uint32_t *link = head; *link; link = &delta_at(st, *link)->next) {
		struct delta *d = delta_at(st, *link);
		uint64_t had = delta_entry(d).slot;

		if (!covers(d, new->first, 1))
			continue;
		if (d->count > 1 && d->final)
			break; /* what is older does not matter, and names no slot */
		if (d->count > 1)
			continue;
		if (new->final) {
			bool same = slot_is_same(had, e.slot);

			last.marked = same ? d->marked : new->marked;
			region_forget_slot(st, ext, in, had, same || d->marked, new->trim);
			take_out(st, link);
			break;
		}
		if (e.ver <= delta_entry(d).ver) {
			st->counters.superseded++;
			region_forget_slot(st, ext, in, e.slot, false, false);
			return;
		}
		region_forget_slot(st, ext, in, had, d->marked, new->trim);
		delta_set_entry(d, &e);
		d->trim |= new->trim;
		d->marked = false;
		return;
	}
	add(st, head, &last);
}

/* Zeroes over several blocks. Older data there is free at once. */
static void put_zeroes(struct store *st, uint32_t *head, uint32_t ext, uint32_t page,
		       const struct delta *new)
{
	const struct entry e = delta_entry(new);
	uint32_t *link = head;

	XBD_ASSERT(!slot_is_real(e.slot));
	while (*link) {
		struct delta *d = delta_at(st, *link);
		const struct entry had = delta_entry(d);
		bool older = had.ver < e.ver && covers(new, d->first, d->count);

		if (older && slot_is_real(had.slot)) {
			region_forget_slot(st, ext, page * fmt_entries(st->super) + d->first,
					   had.slot, d->marked, new->trim);
			delta_set_entry(d, &e);
			d->marked = false;
		}
		if (older && (new->final || (d->count > 1 && !d->final)))
			take_out(st, link);
		else
			link = &d->next;
	}
	add(st, head, new);
}

/* With nothing but a higher version on the same side of all cuts, `new` can take the place of `d`.
 */
static bool may_replace(const struct cuts *c, const struct delta *d, const struct delta *new)
{
	return d->first == new->first && d->count == new->count && !d->always && !new->always &&
	       d->packed.ver < new->packed.ver &&
	       slot_is_real(delta_entry(d).slot) == slot_is_real(delta_entry(new).slot) &&
	       !(c && cuts_between(c, d->packed.ver, new->packed.ver));
}

/* Regions count one slot for all deltas of a block, however many cuts lie between them. */
static void put_ordered(struct store *st, uint32_t *head, uint32_t ext, uint32_t in,
			const struct delta *new)
{
	const struct entry e = delta_entry(new);
	struct delta last = *new;
	bool newest = true;

	for (uint32_t no = *head; no && !last.uncounted; no = delta_at(st, no)->next) {
		struct delta *d = delta_at(st, no);

		if (d->first >= new->first + new->count ||
		    d->first + max_u64(d->count, 1) <= new->first)
			continue;
		if (newest && d->ordered && may_replace(keep_cuts(st, ext), d, new)) {
			region_name_slot(st, ext, in, e.slot);
			region_forget_slot(st, ext, in, delta_entry(d).slot, false, new->trim);
			delta_set_entry(d, &e);
			d->final |= new->final;
			d->trim |= new->trim;
			return;
		}
		if (!slot_is_real(e.slot))
			break;
		newest = false;
		last.uncounted = d->count && slot_is_real(delta_entry(d).slot);
	}
	last.ordered = true;
	st->history.unfolded = st->phase == PHASE_OPEN && !st->read_only;
	if (!last.uncounted)
		region_name_slot(st, ext, in, e.slot);
	add(st, head, &last);
}

/* A REMOVE has its upper end where others have slot and checksum. */
void delta_put_item(struct store *st, uint32_t *head, const struct fmt_kept *k)
{
	struct delta d = {.first = k->entry, .ordered = true, .kept = k->kind & 3};

	delta_set_entry(&d, &(struct entry){k->slot, k->crc, k->ver});
	if (k->kind == KEPT_REMOVE)
		d.packed = (struct fmt_entry){(uint32_t)k->cut, (uint32_t)(k->cut >> 32), k->ver};
	add(st, head, &d);
}

static void keep_delta(struct store *st, const struct keeper *to, const struct delta *d)
{
	const struct entry e = delta_entry(d);
	struct fmt_kept k = {e.ver, e.slot, .crc = e.crc, .entry = d->first, .kind = d->kept};

	if (d->kept == KEPT_REMOVE) {
		k.cut = (uint64_t)d->packed.crc << 32 | d->packed.slot;
		k.slot = k.crc = 0;
	}
	keep_item(st, to, &k);
}

void delta_put(struct store *st, uint32_t *head, uint32_t ext, uint32_t page, const struct delta *d)
{
	uint32_t in = page * fmt_entries(st->super) + d->first;

	XBD_ASSERT(d->count && d->first + d->count <= fmt_entries(st->super));
	if (keep_cuts(st, ext) || (*head && delta_at(st, *head)->ordered)) {
		put_ordered(st, head, ext, in, d);
		return;
	}
	if (d->count > 1) {
		put_zeroes(st, head, ext, page, d);
		return;
	}
	region_name_slot(st, ext, in, delta_entry(d).slot);
	put_block(st, head, ext, in, d);
}

bool delta_find(const struct store *st, uint32_t head, uint32_t i, struct entry *e, bool *any)
{
	*any = false;
	for (uint32_t no = head; no; no = delta_at(st, no)->next) {
		const struct delta *d = delta_at(st, no);

		if (i < d->first || i >= d->first + d->count)
			continue;
		/* Of equal versions the older delta wins, as in is_winner(). */
		if (!*any || d->packed.ver >= e->ver)
			*e = delta_entry(d);
		*any = true;
		if (d->final)
			return true;
	}
	return false;
}

bool delta_are_many(const struct store *st, uint32_t head)
{
	for (uint32_t n = 0; head; head = delta_at(st, head)->next)
		if (++n == MANY)
			return true;
	return false;
}

/* The oldest becomes the first, or the other way round. */
static void turn_round(const struct store *st, uint32_t *head)
{
	uint32_t done = 0;

	while (*head) {
		uint32_t no = *head;

		*head = delta_at(st, no)->next;
		delta_at(st, no)->next = done;
		done = no;
	}
	*head = done;
}

static bool is_winner(const struct delta *d, const struct entry *old)
{
	return d->final || d->packed.ver > old->ver;
}

/* With a log, `t` is a copy and nothing else changes. */
static void fold_one(struct store *st, const struct delta *d, const struct keeper *to,
		     struct fmt_table *t)
{
	const struct entry e = delta_entry(d);

	if (!d->count)
		keep_delta(st, to, d);
	for (uint32_t i = d->first; i < d->first + d->count; i++) {
		uint32_t in = to->page * fmt_entries(st->super) + i;
		const struct entry old = entry_get(st->super, t, i);
		bool wins = is_winner(d, &old), kept = wins && slot_is_same(old.slot, e.slot);
		const struct entry *loser = wins ? &old : &e;

		if (wins)
			entry_set(st->super, t, i, &e);
		kept |= to->cuts && keep_loser(st, to, i, loser, wins ? e.ver : old.ver, !wins);
		if (to->log)
			continue;
		if (d->uncounted)
			region_name_slot(st, to->ext, in, e.slot);
		region_forget_slot(st, to->ext, in, loser->slot, kept, wins && d->trim);
	}
}

void delta_fold(struct store *st, struct frame *f, struct fmt_table *t)
{
	const struct keeper to = {keep_cuts(st, f->ext), f->ext, f->page, .frame = f};
	uint32_t *head = &f->deltas;

	turn_round(st, head);
	while (*head) {
		fold_one(st, delta_at(st, *head), &to, t);
		take_out(st, head);
	}
}

void delta_show(struct store *st, uint32_t *head, struct fmt_table *copy, const struct keeper *to)
{
	struct items unused = {0};
	const struct keeper nothing = {.log = &unused};

	turn_round(st, head);
	for (uint32_t no = *head; no; no = delta_at(st, no)->next)
		fold_one(st, delta_at(st, no), to ? to : &nothing, copy);
	turn_round(st, head);
}

void delta_free_all(struct store *st, uint32_t *head)
{
	while (*head)
		take_out(st, head);
}
