/* SPDX-License-Identifier: BSD-2-Clause */
#include <string.h>

#include "engine/store/table/pages.h"

#define PAGES_PER_EXTENT (FMT_EXT_BYTES / FMT_PAGE)
#define SLOT_WORDS	 (SPACEMAP_PARTS * 64ull) /* in a page */
#define EXTENTS_FACTOR	 4u			  /* the rest are mapped ones */
#define GROUP_PAGES	 (SPACEMAP_GROUP + 1)
#define ZONE_PART	 16u /* of zone T, at most */

/* --- where it lies --- */

static uint32_t count_slot_pages(const struct store *st)
{
	return (uint32_t)((st->slots.words + SLOT_WORDS - 1) / SLOT_WORDS);
}

uint32_t spacemap_count_pages(const struct store *st, uint32_t extents)
{
	return SPACEMAP_SLOTS + count_slot_pages(st) +
	       (extents + SPACEMAP_GROUP - 1) / SPACEMAP_GROUP * GROUP_PAGES;
}

static uint32_t count_own_extents(const struct store *st)
{
	uint32_t pages = spacemap_count_pages(st, EXTENTS_FACTOR * st->super->extents);

	return (uint32_t)min_u64((pages - 1) / PAGES_PER_EXTENT + 1, st->super->extents);
}

uint32_t spacemap_max_extents(const struct store *st)
{
	uint32_t pages = count_own_extents(st) * PAGES_PER_EXTENT;

	return (pages - (uint32_t)min_u64(spacemap_count_pages(st, 0), pages)) / GROUP_PAGES *
	       SPACEMAP_GROUP;
}

uint32_t spacemap_first_extent(const struct store *st)
{
	return st->super->extents - count_own_extents(st);
}

uint64_t spacemap_offset(const struct store *st, uint32_t number)
{
	return page_offset(st, spacemap_first_extent(st), 0, 0) + (uint64_t)number * FMT_PAGE;
}

enum spacemap_kind spacemap_locate(const struct store *st, uint32_t number, uint64_t *index)
{
	uint32_t extents_at = spacemap_count_pages(st, 0);

	*index = 0;
	if (number < SPACEMAP_SLOTS)
		return number;
	if (number < extents_at) {
		*index = (number - SPACEMAP_SLOTS) * SLOT_WORDS;
		return SPACEMAP_SLOTS;
	}
	number -= extents_at;
	*index = (uint64_t)(number / GROUP_PAGES) * SPACEMAP_GROUP +
		 number % GROUP_PAGES % SPACEMAP_GROUP;
	return number % GROUP_PAGES == SPACEMAP_GROUP ? SPACEMAP_DATA : SPACEMAP_HIGHEST;
}

uint32_t spacemap_count_unflushed(const struct store *st)
{
	return (uint32_t)clamp_u64(st->super->journal_blocks / 64, 4, 1024);
}

bool spacemap_has_stamps(const struct store *st)
{
	return stamps_cover_spacemap(st, count_own_extents(st) * PAGES_PER_EXTENT);
}

/* --- opening --- */

void spacemap_adopt(struct store *st)
{
	struct spacemap *m = &st->spacemap;

	m->reserved = count_own_extents(st);
	/* mapped extents get other numbers with each opening */
	m->saved = (uint32_t)min_u64(st->super->spacemap.extents, st->super->extents);
	for (uint32_t ext = 0; ext < st->tables->end; ext++)
		st->tables->extents[ext].unsaved = false;
	memset(st->slots.changed, 0, BITMAP_BYTES(st->slots.full_words));
}

/* Few tables that fit into the cache are read quickly. */
static bool is_worthwhile(const struct store *st)
{
	return count_own_extents(st) * ZONE_PART <= st->super->extents &&
	       (uint64_t)st->tables->end * FMT_EXT_PAGES >
		       min_u64(st->tables->frames_max, QUICK_PAGES);
}

bool spacemap_plan(struct store *st)
{
	struct spacemap *m = &st->spacemap;

	if (st->tables->all_fit || st->read_only || st->tables->end >= spacemap_max_extents(st) ||
	    !spacemap_has_stamps(st))
		return false;
	if (!m->reserved && (m->forced || is_worthwhile(st)) &&
	    extents_reserve_last(st, spacemap_first_extent(st)))
		m->reserved = count_own_extents(st);
	/* On full thin storage only a recovery finds the free slots that can be written. */
	return m->reserved && !st->thin.full && st->history.loss == LOSS_NONE;
}

/* --- checkpoints --- */

void spacemap_start_checkpoint(struct store *st)
{
	struct spacemap *m = &st->spacemap;

	m->saving = spacemap_plan(st);
	m->next = 0;
	if (!st_has_spacemap(st))
		m->saved = 0;
}

static void fill_slots(struct store *st, uint64_t first, struct spacemap_page *p)
{
	for (uint64_t i = 0; i < SLOT_WORDS && first + i < st->slots.words; i++) {
		p->word[i] = slots_get_used(st, first + i);
		bitmap_clear(st->slots.changed, (first + i) / 64);
	}
}

/* Of the last group, some extents may not exist. */
static struct spacemap_owner find_owner(const struct store *st, uint64_t ext)
{
	const struct extent *x = ext < st->tables->end ? &st->tables->extents[ext] : NULL;

	return x ? (struct spacemap_owner){x->gen, x->shard, x->index} : (struct spacemap_owner){0};
}

static void fill_highest(struct store *st, uint64_t ext, struct spacemap_page *p)
{
	st->spacemap.group_changed = true;
	if (ext < st->tables->end)
		st->tables->extents[ext].unsaved = false;
	p->owner = find_owner(st, ext);
	if (p->owner.shard)
		memcpy(p->word, &st->tables->region_highest[ext * FMT_EXT_REGIONS],
		       sizeof(p->word));
}

static void fill_data(struct store *st, uint64_t ext, struct spacemap_page *p)
{
	const struct tables *t = st->tables;

	st->spacemap.group_changed = false;
	for (struct spacemap_data *d = p->extent; d < p->extent + SPACEMAP_GROUP; d++, ext++) {
		d->owner = find_owner(st, ext);
		if (!d->owner.shard)
			continue;
		memcpy(d->data, &t->region_data[ext * FMT_EXT_REGIONS], sizeof(d->data));
		memcpy(d->bad, t->extents[ext].bad, sizeof(d->bad));
		memcpy(d->empty, t->extents[ext].empty, sizeof(d->empty));
	}
}

static void fill_page(struct store *st, uint32_t number, struct spacemap_page *p)
{
	uint64_t index;
	enum spacemap_kind kind = spacemap_locate(st, number, &index);

	memset(p, 0, FMT_PAGE);
	p->number = number;
	if (kind == SPACEMAP_CHAINS) {
		p->gen = st->super->spacemap.gen;
		memcpy(p->word, st->spacemap.chains, sizeof(p->word));
	} else if (kind == SPACEMAP_SLOTS) {
		fill_slots(st, index, p);
	} else if (kind == SPACEMAP_HIGHEST) {
		fill_highest(st, index, p);
	} else if (kind == SPACEMAP_DATA) {
		fill_data(st, index, p);
	}
	p->seq = st->super->seq + 1;
	page_seal(st->super, p, SPACEMAP_MAGIC);
	stamps_renew(st, stamps_of_spacemap(st, number), p);
}

void spacemap_prepare_batch(struct store *st, void (*next)(struct store *st, int err))
{
	struct spacemap *m = &st->spacemap;
	uint32_t number = SPACEMAP_CHAINS;
	bool is_lost = st->history.loss != LOSS_NONE && STORE_RULE(M8_TOMBSTONE);

	m->saving &= !is_lost;
	if (!st_has_spacemap(st) || !(is_lost || (m->chains_changed && STORE_RULE(M1_CHAINS)))) {
		next(st, 0);
		return;
	}
	m->chains_changed = false;
	fill_page(st, number, (struct spacemap_page *)st->scratch[0]);
	if (is_lost) {
		st->super->spacemap.boot = 0;
		number = SPACEMAP_HEAD;
		memset(st->scratch[0], 0, FMT_PAGE);
	}
	st_start_step(st, DISK_WRITE, spacemap_offset(st, number), st->scratch[0], FMT_PAGE, next);
}

static bool has_changed(const struct store *st, uint32_t number)
{
	uint64_t index;
	enum spacemap_kind kind = spacemap_locate(st, number, &index);

	if (kind == SPACEMAP_HIGHEST)
		return index >= st->spacemap.saved ||
		       (index < st->tables->end && st->tables->extents[index].unsaved);
	if (kind == SPACEMAP_DATA)
		return st->spacemap.group_changed;
	for (uint64_t w = index; kind == SPACEMAP_SLOTS && w < index + SLOT_WORDS; w += 64)
		if (w < st->slots.words && bitmap_test(st->slots.changed, w / 64))
			return true;
	return !st_has_spacemap(st);
}

uint32_t spacemap_copy_changed(struct store *st, uint8_t *buf, uint32_t max, uint64_t *offset)
{
	struct spacemap *m = &st->spacemap;
	uint32_t end = spacemap_count_pages(st, st->tables->end), n = 0;

	m->saving &= st->tables->end <= spacemap_max_extents(st);
	if (!m->saving)
		return 0;
	while (m->next < end && !has_changed(st, m->next))
		m->next++;
	*offset = spacemap_offset(st, m->next);
	for (; n < max && m->next < end && has_changed(st, m->next); n++)
		fill_page(st, m->next++, (struct spacemap_page *)buf + n);
	return n;
}

void spacemap_end_checkpoint(struct store *st)
{
	const struct journal *j = &st->journal;
	struct fmt_spacemap *name = &st->super->spacemap;
	struct spacemap *m = &st->spacemap;

	/* blocks from before the reservation may exceed the limit */
	m->saving &= j->next_lsn + j->blocks - j->flushed <= spacemap_count_unflushed(st) + 1u;
	m->saved = m->saving
			   ? (m->next - spacemap_count_pages(st, 0)) / GROUP_PAGES * SPACEMAP_GROUP
			   : 0;
	name->boot = m->saving ? st->super->boot : 0;
	name->extents = m->saved;
	name->gen += m->saving;
	name->cursor = m->saving ? st->slots.cursor : 0;
	m->saving = m->chains_changed = false;
	memset(m->chains, 0, sizeof(m->chains));
}

static void handle_invalidated(struct disk_op *io)
{
	struct store *st = io->owner;

	st->ios--;
	st_deliver(st);
}

void spacemap_invalidate(struct store *st)
{
	struct spacemap *m = &st->spacemap;

	if (!st_has_spacemap(st) && !st->stamps.has_alarm)
		return;
	m->io = (struct disk_op){
		.kind = DISK_WRITE,
		.flags = DISK_FUA,
		.offset = spacemap_offset(st, SPACEMAP_HEAD),
		.len = FMT_PAGE,
		.buf = st->scratch[1], /* all zeroes while the store is open */
		.done = handle_invalidated,
		.owner = st,
	};
	if (st->stamps.has_alarm) { /* the journal has continued, so nothing else shows its loss */
		m->io.offset = layout_alarm_at(st->super);
		m->io.buf = st->verify;
		stamps_make_alarm(st, m->io.buf);
	}
	st_submit_io(st, &m->io);
}
