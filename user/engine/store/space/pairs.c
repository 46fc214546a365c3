/* SPDX-License-Identifier: BSD-2-Clause */
/* Slots for the two copies of a page: so far apart that damage in one place hits only one. */
#include "engine/store/internal.h"

static bool are_apart(uint64_t a, uint64_t b)
{
	return max_u64(a, b) - min_u64(a, b) >= FMT_APART;
}

bool pair_is_apart(const uint64_t slot[2])
{
	return are_apart(slot[0], slot[1]);
}

static uint64_t last_slot(const struct store *st)
{
	return st->slots.before + st->slots.count;
}

/* The last free slot up to `from` that is far from `other`; 0 = none. */
static uint64_t find_apart(const struct store *st, uint64_t from, uint64_t other)
{
	uint64_t slot = slots_find_free(st, from, false);

	if (!slot || are_apart(slot, other))
		return slot;
	return other > FMT_APART ? slots_find_free(st, other - FMT_APART, false) : 0;
}

static void exchange(struct store *st, uint64_t *slot, uint64_t free_slot)
{
	(void)slots_take_if_free(st, free_slot);
	slots_give(st, *slot, 1);
	*slot = free_slot;
}

void pair_take(struct store *st, uint64_t *cursor, uint64_t slot[2])
{
	XBD_ASSERT(st->slots.nfree >= 2);
	if (!*cursor) /* below the reserve of thin storage */
		*cursor = last_slot(st) - min_u64(st->super->spare, SLOTS_READY);
	(void)slots_take(st, 1, &slot[0]);
	*cursor = slot[1] = find_apart(st, *cursor, slot[0]);
	if (!slot[1]) { /* few are free: this order makes the most pairs of them */
		uint64_t lowest = slots_find_free(st, st->slots.before + 1, true);

		if (lowest < slot[0])
			exchange(st, &slot[0], lowest);
		slot[1] = slots_find_free(st, slot[0] + FMT_APART, true);
	}
	if (!slot[1])
		slot[1] = slots_find_free(st, last_slot(st), false);
	(void)slots_take_if_free(st, slot[1]);
}

void pair_spread(struct store *st, uint64_t slot[2])
{
	uint64_t other = last_slot(st) + 1;

	for (uint32_t i = 0; i < SLOTS_READY && other && !pair_is_apart(slot); i++) {
		other = find_apart(st, other - 1, slot[0]);
		if (other && (!st->disk->thin || slots_is_provisioned(st, other)))
			exchange(st, &slot[1], other);
	}
}

uint64_t pair_count_range_words(const struct store *st)
{
	return st->slots.words / (SPACEMAP_WORDS * 64ull) + 1;
}

void pair_note_chain(struct store *st, const uint64_t slot[2])
{
	struct spacemap *m = &st->spacemap;

	for (unsigned i = 0; i < 2; i++) {
		uint64_t word = (slot[i] - st->slots.before) / 64;
		uint64_t range = word / pair_count_range_words(st);

		m->chains_changed |= !bitmap_test(m->chains, range);
		bitmap_set(m->chains, range);
	}
}
