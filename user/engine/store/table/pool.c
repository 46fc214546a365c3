/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The data slots that mapped extents own (map.h). The pool takes the last free slots of the
 * store: they are out of the way of sequential data, and on thin storage they are the provisioned
 * ones, which recovery then takes again.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/store/table/pages.h"

void pool_free_memory(struct store *st)
{
	struct table_map *m = &st->tables->map;

	free(m->pool.slot);
	free(m->dir.slot);
	free(m->retired.slot);
}

/* Each list can hold all owned slots, so moving a slot never fails. */
static bool make_room(struct store *st, uint64_t more)
{
	struct table_map *m = &st->tables->map;
	struct slot_list *lists[] = {&m->pool, &m->dir, &m->retired};
	uint64_t capacity = (m->owned + more) * 3 / 2;

	if (m->owned + more <= m->capacity)
		return true;
	for (unsigned i = 0; i < 3; i++) {
		uint64_t *slot = realloc(lists[i]->slot, capacity * sizeof(*slot));

		if (!slot)
			return false;
		lists[i]->slot = slot;
	}
	m->capacity = capacity;
	return true;
}

static uint64_t count_pool(const struct table_map *m)
{
	return m->pool.count - m->pool_first;
}

/* The next directory needs slots while the last one still has its own. If it is larger, the slots
 * that the last one frees do not suffice for the one after it. */
static uint64_t count_needed(const struct table_map *m, uint64_t pages, uint64_t items)
{
	uint64_t reserved = m->reserved + pages;
	uint64_t all_items = m->items + items + reserved * MAP_RUNS_MAX;
	uint64_t dir = 2 * ((all_items + FMT_DIR_ITEMS - 1) / FMT_DIR_ITEMS);

	return 2 * (reserved + m->releasing) + dir + (dir > m->dir.count ? dir - m->dir.count : 0);
}

uint64_t pool_count_missing(const struct store *st, uint64_t pages, uint64_t items)
{
	const struct table_map *m = &st->tables->map;
	uint64_t needed = count_needed(m, pages, items);
	/* Covered slots join the pool before the next checkpoint takes any. After a crash they are
	 * in use again, and only those of the new directory are free in their place. */
	uint64_t have = count_pool(m) + min_u64(m->covered, m->dir.count);

	return needed > have ? needed - have : 0;
}

static int fill(struct store *st, uint64_t count, bool provisioned)
{
	struct table_map *m = &st->tables->map;
	uint64_t cursor = 0, slot;

	if (!make_room(st, count))
		return -ENOMEM;
	for (; count; count--) {
		if (!slots_hold_last(st, &cursor, 1, &slot))
			return -ENOSPC;
		if (provisioned && !slots_is_provisioned(st, slot)) {
			slots_release(st, slot, 1);
			return -EAGAIN;
		}
		slots_keep(st, 1);
		st->thin.provisioned -= st->thin.provisioned != 0; /* so another one will be */
		m->pool.slot[m->pool.count++] = slot;
		m->owned++;
	}
	return 0;
}

int pool_fill(struct store *st, uint64_t count)
{
	int err;

	/* A recovery provisions the pool only before its checkpoint. */
	if (count && st->disk->thin && st->phase == PHASE_OPENING && st->checkpoint.running)
		return -ENOSPC;
	err = fill(st, count, st->disk->thin && st->phase == PHASE_OPEN);
	st->tables->map.starved = err == -EAGAIN;
	return err;
}

bool pool_take_pair(struct store *st, uint64_t slot[2])
{
	struct table_map *m = &st->tables->map;

	/* short only if opening found fewer free slots than were reserved */
	if (count_pool(m) < 2 && fill(st, 2 - count_pool(m), false))
		return false;
	slot[0] = m->pool.slot[--m->pool.count];
	slot[1] = m->pool.slot[m->pool_first++];
	pair_spread(st, slot);
	m->crowded |= !pair_is_apart(slot);
	for (unsigned i = 0; i < 2; i++)
		slots_set_provisioned(st, slot[i], 1, true);
	return true;
}

static void give_back(struct store *st, uint64_t slot)
{
	st->tables->map.owned--;
	slots_give(st, slot, 1);
}

void pool_retire(struct store *st, uint64_t slot)
{
	struct table_map *m = &st->tables->map;

	if (!STORE_RULE(MAP_RETIRE)) {
		slots_give(st, slot, 1);
		return;
	}
	XBD_ASSERT(m->retired.count < m->capacity);
	m->retired.slot[m->retired.count++] = slot;
}

int pool_adopt_pair(struct store *st, const uint64_t slot[2])
{
	if (!make_room(st, 2))
		return -ENOMEM;
	for (unsigned i = 0; i < 2; i++)
		if (!slots_exists(st, slot[i]) || !slots_claim(st, slot[i]))
			return -XBD_ECORRUPT;
	st->tables->map.owned += 2;
	st->tables->map.crowded |= !pair_is_apart(slot);
	return 0;
}

static int compare_descending(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x < y) - (x > y);
}

/* Recovery takes the last free slots, so on thin storage these stay provisioned. */
void pool_trim(struct store *st, bool all)
{
	struct table_map *m = &st->tables->map;
	uint64_t keep = all ? 0 : count_needed(m, 0, 0);
	uint64_t undiscarded = st->disk->thin && !all ? keep + SLOTS_READY : 0;

	if (undiscarded && count_pool(m) > keep)
		qsort(m->pool.slot + m->pool_first, count_pool(m), sizeof(*m->pool.slot),
		      compare_descending);
	while (count_pool(m) > keep) {
		uint64_t slot = m->pool.slot[--m->pool.count];

		give_back(st, slot);
		if (st->phase == PHASE_OPEN && slots_is_provisioned(st, slot) &&
		    count_pool(m) >= undiscarded)
			discard_add(st, slot);
	}
}

void table_end_checkpoint(struct store *st)
{
	struct table_map *m = &st->tables->map;
	const size_t size = sizeof(*m->pool.slot);

	m->releasing = m->gain_running = 0;
	m->moved = false;
	if (!m->capacity)
		return;
	m->pool.count -= m->pool_first;
	memmove(m->pool.slot, m->pool.slot + m->pool_first, m->pool.count * size);
	m->pool_first = 0;
	memcpy(m->pool.slot + m->pool.count, m->retired.slot, m->covered * size);
	m->pool.count += m->covered;
	m->retired.count -= m->covered;
	memmove(m->retired.slot, m->retired.slot + m->covered, m->retired.count * size);
	m->covered = 0;
	pool_trim(st, false);
}

bool table_wants_slots(const struct store *st)
{
	return st->tables->map.starved;
}

void table_note_provisioned(struct store *st)
{
	st->tables->map.starved = false;
}
