/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads and writes chains (history_format.h), one page after the other. */
#include <stdlib.h>
#include <string.h>

#include "engine/store/internal.h"

#define CACHE_PAGES  2048u
#define REFUSALS_MAX 65536u

/* --- the cache: pages never change, and their links have their checksums --- */

static uint32_t place_of(uint64_t slot)
{
	return (uint32_t)(slot * 0x9e3779b97f4a7c15ull >> 32) % CACHE_PAGES;
}

static const struct fmt_chain *find_cached(const struct history *h, const struct fmt_link *link)
{
	uint32_t at = place_of(link->slot[0]);

	if (!h->cache || h->cached[at] != link->slot[0] || h->cache[at].crc != link->crc)
		return NULL;
	return &h->cache[at];
}

static void add_cached(struct store *st, uint64_t slot, const struct fmt_chain *page)
{
	const size_t bytes = CACHE_PAGES * (sizeof(*page) + sizeof(uint64_t));
	struct history *h = &st->history;

	if (!h->cache) {
		h->cache = calloc(1, bytes);
		if (!h->cache)
			return;
		h->cached = (uint64_t *)(h->cache + CACHE_PAGES);
		st->mem_bytes += bytes;
	}
	h->cached[place_of(slot)] = slot;
	memcpy(&h->cache[place_of(slot)], page,
	       offsetof(struct fmt_chain, item) + page->items * sizeof(*page->item));
}

void chain_free_cache(struct store *st)
{
	free(st->history.cache);
}

uint64_t chain_count_slots(const struct store *st, uint64_t items)
{
	return 2 * ((items + st->history.page_items - 1) / st->history.page_items);
}

uint64_t history_count_owed_next(const struct store *st)
{
	return st->history.owed + chain_count_slots(st, st->history.owed_items);
}

uint64_t history_count_owed(const struct store *st)
{
	const struct history *h = &st->history;

	return h->owed_open + history_count_owed_next(st) + h->owed_running + h->owed_jobs;
}

void chain_give_slots(struct store *st, struct slot_vec *v)
{
	st->history.leaked |= v->failed;
	for (uint64_t i = 0; i < v->count; i++) {
		slots_give(st, v->at[i], 1);
		if (st->phase == PHASE_OPEN && !st->history.cuts)
			discard_add(st, v->at[i]);
	}
	slot_vec_free(v);
}

void chain_note_close(struct store *st, uint64_t slots)
{
	struct history *h = &st->history;

	h->cuts_changed |= !h->close_slots;
	h->close_slots = min_u64(h->close_slots ?: slots, slots);
}

/* --- reading --- */

/* Pages come newest first, so the items are collected in reverse. */
static void take_page(struct chain_read *r, const struct fmt_chain *page)
{
	for (uint32_t i = page->items; i--;)
		if (!r->count || page->item[i].kept.entry - r->first < r->count)
			items_add(&r->items, &page->item[i], 1);
	slot_vec_add(&r->slots, r->link.slot[0]);
	slot_vec_add(&r->slots, r->link.slot[1]);
	r->older = page->older;
	r->close |= !pair_is_apart(r->link.slot);
}

static void end_read(struct store *st, struct chain_read *r, int err)
{
	for (uint32_t i = 0, k = r->items.count; i + 1 < k; i++, k--) {
		union fmt_item item = r->items.at[i];

		r->items.at[i] = r->items.at[k - 1];
		r->items.at[k - 1] = item;
	}
	free(r->buf);
	r->buf = NULL;
	r->err = r->items.failed || r->slots.failed ? -ENOMEM : err;
	history_post(st, &r->done);
}

static void handle_read(struct disk_op *io);

static void read_copy(struct store *st, struct chain_read *r)
{
	r->io = (struct disk_op){
		.kind = DISK_READ,
		.offset = slot_offset(st, r->link.slot[r->copy]),
		.len = FMT_PAGE,
		.buf = r->buf,
		.done = handle_read,
		.owner = st,
	};
	st_submit_io(st, &r->io);
}

static void read_on(struct store *st, struct chain_read *r)
{
	const struct fmt_chain *page;

	for (; r->link.pages && !(r->head_only && r->slots.count); r->link = r->older) {
		if (link_is_tombstone(&r->link))
			break;
		page = r->both ? NULL : find_cached(&st->history, &r->link);
		if (page) {
			take_page(r, page);
			continue;
		}
		if (!r->buf)
			r->buf = aligned_alloc(FMT_PAGE, FMT_PAGE);
		r->copy = r->good = 0;
		r->unreadable = r->probed = false;
		if (!r->buf)
			end_read(st, r, -ENOMEM);
		else if (!slots_exists(st, r->link.slot[0]) || !slots_exists(st, r->link.slot[1]))
			end_read(st, r, -XBD_ECORRUPT);
		else
			read_copy(st, r);
		return;
	}
	end_read(st, r, 0);
}

static bool is_linked(const struct store *st, const struct fmt_link *link,
		      const struct fmt_chain *page)
{
	return page_is_valid(st->super, page, FMT_CHAIN_MAGIC) && page->crc == link->crc &&
	       page->older.pages == link->pages - 1 && page->items <= FMT_CHAIN_ITEMS;
}

static void handle_probed(struct disk_op *io)
{
	struct chain_read *r = container_of(io, struct chain_read, io);
	struct store *st = io->owner;

	st->ios--;
	r->copy = 0;
	if (io->res || st->failed)
		end_read(st, r, io->res ?: -XBD_EFAILED);
	else
		read_copy(st, r);
	history_run(st);
	st_deliver(st);
}

static void handle_no_copy(struct store *st, struct chain_read *r)
{
	const struct fmt_chain *cached = find_cached(&st->history, &r->link);

	if (cached) {
		take_page(r, cached);
		r->link = r->older;
		read_on(st, r);
	} else if (r->unreadable && !r->probed) {
		r->probed = true;
		r->io = (struct disk_op){.kind = DISK_READ,
					 .offset = super_probe_offset(st),
					 .len = FMT_PAGE,
					 .buf = r->buf,
					 .done = handle_probed,
					 .owner = st};
		st_submit_io(st, &r->io);
	} else {
		end_read(st, r, -XBD_ECORRUPT);
	}
}

static void handle_read(struct disk_op *io)
{
	struct chain_read *r = container_of(io, struct chain_read, io);
	struct store *st = io->owner;

	XBD_ASSERT(st->ios);
	st->ios--;
	r->unreadable |= io->res != 0;
	if (io->res || !is_linked(st, &r->link, r->buf)) {
		r->one_copy = true;
	} else if (!r->good++) {
		take_page(r, r->buf);
		add_cached(st, r->link.slot[0], r->buf);
	}
	if (st->failed) {
		end_read(st, r, -XBD_EFAILED);
	} else if (!r->copy++ && (r->both || !r->good)) {
		read_copy(st, r);
	} else if (!r->good) {
		handle_no_copy(st, r);
	} else {
		r->link = r->older;
		read_on(st, r);
	}
	history_run(st);
	st_deliver(st);
}

void chain_read(struct store *st, struct chain_read *r)
{
	XBD_ASSERT(r->done.go && !r->items.count && !r->slots.count);
	r->one_copy = r->close = false;
	read_on(st, r);
}

void chain_read_free(struct chain_read *r)
{
	items_free(&r->items);
	slot_vec_free(&r->slots);
	free(r->buf);
	r->buf = NULL;
}

/* --- writing --- */

static void end_write(struct store *st, struct chain_write *w, int err)
{
	free(w->buf);
	w->buf = NULL;
	w->err = err;
	history_post(st, &w->done);
}

static uint64_t take_slot(struct store *st, bool last)
{
	uint64_t slot;

	if (last && slots_hold_last(st, &st->history.probe_cursor, 1, &slot))
		slots_keep(st, 1);
	else
		(void)slots_take(st, 1, &slot);
	return slot;
}

/* Opening does not know which free slots of full thin storage have space, so it searches from both
 * ends in turn. */
static void take_pair(struct store *st, uint64_t slot[2])
{
	if (st->phase == PHASE_OPENING && st->history.refusals) {
		slot[0] = take_slot(st, st->history.refusals % 2);
		slot[1] = take_slot(st, st->history.refusals % 2);
	} else {
		pair_take(st, &st->history.far_cursor, slot);
	}
	if (!pair_is_apart(slot))
		chain_note_close(st, 2);
	pair_note_chain(st, slot);
}

static void handle_written(struct disk_op *io);

static void write_page(struct store *st, struct chain_write *w)
{
	memset(w->buf, 0, FMT_PAGE);
	w->buf->older = w->link;
	w->buf->items = min_u64(w->count, st->history.page_items);
	memcpy(w->buf->item, w->item, w->buf->items * sizeof(*w->item));
	page_seal(st->super, w->buf, FMT_CHAIN_MAGIC);
	take_pair(st, w->slot);
	w->busy = 2;
	for (unsigned i = 0; i < 2; i++) {
		w->io[i].op = (struct disk_op){
			.kind = DISK_WRITE,
			.offset = slot_offset(st, w->slot[i]),
			.len = FMT_PAGE,
			.buf = w->buf,
			.done = handle_written,
			.owner = st,
		};
		w->io[i].write = w;
		st_submit_io(st, &w->io[i].op);
	}
}

static void write_on(struct store *st, struct table_wait *task)
{
	struct chain_write *w = container_of(task, struct chain_write, retry);

	if (st->failed)
		end_write(st, w, -XBD_EFAILED);
	else if (!w->count)
		end_write(st, w, 0);
	else if (!w->buf && !(w->buf = aligned_alloc(FMT_PAGE, FMT_PAGE)))
		end_write(st, w, -ENOMEM);
	else if (st->slots.nfree >= 2)
		write_page(st, w);
	else if (st->phase == PHASE_OPEN && ((st->thin.full && !st->unmerged) || st->slots.held))
		list_append(&st->history.starved, &task->node);
	else
		end_write(st, w, -ENOSPC);
}

/* Where thin storage has no space for a page, it goes to slots that were written before. */
static void end_page(struct store *st, struct chain_write *w)
{
	int err = w->io[0].op.res ? w->io[0].op.res : w->io[1].op.res;

	for (unsigned i = 0; i < 2; i++)
		slots_set_provisioned(st, w->slot[i], 1, !w->io[i].op.res);
	if (is_no_space(err) &&
	    (st->phase != PHASE_OPENING || ++st->history.refusals < REFUSALS_MAX)) {
		if (st->phase != PHASE_OPENING)
			thin_set_full(st);
		slots_give(st, w->slot[0], 1);
		slots_give(st, w->slot[1], 1);
	} else if (err) {
		end_write(st, w, err);
		return;
	} else {
		w->link =
			(struct fmt_link){{w->slot[0], w->slot[1]}, w->buf->crc, w->link.pages + 1};
		w->item += w->buf->items;
		w->count -= w->buf->items;
		add_cached(st, w->slot[0], w->buf);
		for (unsigned i = 0; w->slots && i < 2; i++)
			slot_vec_add(w->slots, w->slot[i]);
	}
	history_post(st, &w->retry);
}

static void handle_written(struct disk_op *io)
{
	struct chain_write *w = container_of(io, struct chain_io, op)->write;
	struct store *st = io->owner;

	XBD_ASSERT(st->ios && w->busy);
	st->ios--;
	if (!--w->busy)
		end_page(st, w);
	history_run(st);
	st_deliver(st);
}

void chain_write(struct store *st, struct chain_write *w)
{
	XBD_ASSERT(w->done.go && !w->buf);
	w->retry.go = write_on;
	history_post(st, &w->retry);
}
