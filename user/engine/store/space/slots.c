/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Free data slots: a bit per slot and a bit per 64 of them, searched from a cursor that moves on
 * (next fit), so that what is written together lies together.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/store/internal.h"

#define TRIES_MAX 32u /* free runs looked at before the longest of them is taken */

bool slots_exists(const struct store *st, uint64_t slot)
{
	return slot > st->slots.before && slot - st->slots.before <= st->slots.count;
}

/* Its place in the bitmaps and on the disk, from 1 on. */
static uint64_t place_of(const struct store *st, uint64_t slot)
{
	XBD_ASSERT(slots_exists(st, slot));
	return slot - st->slots.before;
}

uint64_t slot_offset(const struct store *st, uint64_t slot)
{
	return st->super->data_at + (place_of(st, slot) - 1) * FMT_PAGE;
}

/* All slots are free, but there is none at 0, nor behind the last one. */
static void set_ends(struct slots *s)
{
	slots_touch(s, 0);
	slots_touch(s, s->words - 1);
	s->taken[0] |= 1;
	s->taken[s->words - 1] |= s->count % 64 == 63 ? 0 : ~0ull << (s->count % 64 + 1);
	s->full[s->full_words - 1] |= ~0ull << (s->words % 64);
	s->nfree = s->count;
	s->cursor = 1;
	s->rest_aside = false;
}

int slots_alloc(struct store *st)
{
	struct slots *s = &st->slots;

	XBD_ASSERT(!s->taken && fmt_slots(st->super));
	s->count = fmt_slots(st->super);
	s->before = st->super->slots_before;
	s->words = s->count / 64 + 1; /* bit = place of the slot; bit 0 is never free */
	s->full_words = s->words / 64 + 1;
	s->taken = st_alloc(st, s->words * 8);
	s->full = st_alloc(st, s->full_words * 8);
	s->touched = st_alloc(st, (s->full_words / 64 + 1) * 8);
	s->changed = st_alloc(st, (s->full_words / 64 + 1) * 8);
	s->provisioned = st_alloc(st, s->words * 8);
	s->aside = st_alloc(st, s->words * 8);
	if (!s->taken || !s->full || !s->touched || !s->changed || !s->provisioned || !s->aside)
		return -ENOMEM;
	set_ends(s);
	return 0;
}

void slots_free_memory(struct store *st)
{
	free(st->slots.taken);
	free(st->slots.full);
	free(st->slots.touched);
	free(st->slots.changed);
	free(st->slots.provisioned);
	free(st->slots.aside);
	free(st->slots.unnamed);
	free(st->slots.named);
}

void slots_set_all_free(struct store *st)
{
	struct slots *s = &st->slots;

	if (s->nfree == s->count)
		return;
	for (uint64_t w = 0; w < s->words; w += 64) {
		if (!slots_are_touched(s, w))
			continue;
		memset(&s->taken[w], 0, min_u64(64, s->words - w) * 8);
		memset(&s->provisioned[w], 0, min_u64(64, s->words - w) * 8);
	}
	memset(s->full, 0, s->full_words * 8);
	memset(s->touched, 0, (s->full_words / 64 + 1) * 8);
	set_ends(s);
}

/* Which slots of word `w` are free? */
static uint64_t free_bits(const struct slots *s, uint64_t w)
{
	return slots_are_touched(s, w) ? ~s->taken[w] : s->rest_aside ? 0 : ~0ull;
}

static bool is_free(const struct slots *s, uint64_t at)
{
	return free_bits(s, at / 64) >> (at % 64) & 1;
}

bool slots_is_free(const struct store *st, uint64_t slot)
{
	return is_free(&st->slots, place_of(st, slot));
}

/* The place of the first of `count` slots. */
static inline uint64_t place_of_run(const struct store *st, uint64_t slot, uint32_t count)
{
	uint64_t at = slot - st->slots.before;

	XBD_ASSERT(!count || (slots_exists(st, slot) && at + count - 1 <= st->slots.count));
	return at;
}

/* Of the places from `at` to before `end`, the bits in the word of `at`. */
static uint64_t word_bits(uint64_t at, uint64_t end)
{
	return bit_range(at % 64, (unsigned)min_u64(end - at, 64 - at % 64));
}

static uint64_t next_word(uint64_t at)
{
	return (at | 63) + 1;
}

static void take_run(struct slots *s, uint64_t at, uint32_t count)
{
	for (uint64_t end = at + count; at < end; at = next_word(at)) {
		uint64_t w = at / 64, bits = word_bits(at, end);

		XBD_ASSERT(!(bits & ~free_bits(s, w)));
		slots_touch(s, w);
		s->taken[w] |= bits;
		if (!~s->taken[w])
			bitmap_set(s->full, w);
	}
	s->nfree -= count;
}

bool slots_take_if_free(struct store *st, uint64_t slot)
{
	if (!slots_is_free(st, slot))
		return false;
	take_run(&st->slots, place_of(st, slot), 1);
	return true;
}

bool slots_claim(struct store *st, uint64_t slot)
{
	if (!slots_take_if_free(st, slot))
		return false;
	slots_set_provisioned(st, slot, 1, true);
	return true;
}

/* First free slot at or after `from`; 0 = none up to the end. */
static uint64_t find_free(const struct slots *s, uint64_t from)
{
	uint64_t w = from / 64, sum, bits;

	XBD_ASSERT(from);
	if (w >= s->words)
		return 0;
	bits = free_bits(s, w) & ~0ull << (from % 64);
	if (bits)
		return w * 64 + (uint64_t)__builtin_ctzll(bits);
	if (++w >= s->words)
		return 0;
	sum = w / 64;
	bits = ~s->full[sum] & ~0ull << (w % 64);
	while (!bits) {
		if (++sum >= s->full_words)
			return 0;
		bits = ~s->full[sum];
	}
	w = sum * 64 + (uint64_t)__builtin_ctzll(bits);
	XBD_ASSERT(free_bits(s, w));
	return w * 64 + (uint64_t)__builtin_ctzll(free_bits(s, w));
}

/* Last free slot at or before `to`; 0 = none down to the first. */
static uint64_t find_last_free(const struct slots *s, uint64_t to)
{
	uint64_t w = to / 64, bits = free_bits(s, w) & ~0ull >> (63 - to % 64);

	while (!bits && w--) {
		if (!~s->full[w / 64])
			w -= w % 64; /* none in this part */
		else
			bits = free_bits(s, w);
	}
	return bits ? w * 64 + 63 - (uint64_t)__builtin_clzll(bits) : 0;
}

uint64_t slots_find_free(const struct store *st, uint64_t slot, bool upwards)
{
	const struct slots *s = &st->slots;
	uint64_t at;

	if (!slots_exists(st, slot))
		return 0;
	at = upwards ? find_free(s, slot - s->before) : find_last_free(s, slot - s->before);
	return at ? s->before + at : 0;
}

/* `first` is free. */
static uint32_t count_free_run(const struct slots *s, uint64_t first, uint32_t want)
{
	uint64_t end = min_u64(first + want, s->count + 1);

	for (uint64_t at = first + 1; at < end; at = next_word(at)) {
		uint64_t taken = word_bits(at, end) & ~free_bits(s, at / 64);

		if (taken)
			end = at / 64 * 64 + first_bit(taken);
	}
	return (uint32_t)(end - first);
}

static inline uint32_t find_run(const struct slots *s, uint32_t want, uint64_t *best)
{
	uint64_t from = s->cursor;
	uint32_t best_n = 0;

	XBD_ASSERT(s->nfree > 0 && want > 0);
	for (uint32_t tries = 0; tries < TRIES_MAX; tries++) {
		uint64_t at = find_free(s, from);
		uint32_t n;

		if (!at)
			at = find_free(s, 1);
		XBD_ASSERT(at);
		n = count_free_run(s, at, want);
		if (n > best_n) {
			*best = at;
			best_n = n;
		}
		if (n == want)
			break;
		from = at + n;
	}
	return best_n;
}

bool slots_have_run(const struct store *st, uint32_t count)
{
	uint64_t at;

	return find_run(&st->slots, count, &at) == count;
}

uint32_t slots_take(struct store *st, uint32_t want, uint64_t *slot)
{
	struct slots *s = &st->slots;
	uint64_t at = s->cursor;
	uint32_t n = want == 1 && at <= s->count && is_free(s, at) ? 1 : find_run(s, want, &at);

	take_run(s, at, n);
	s->cursor = at + n;
	*slot = s->before + at;
	return n;
}

static inline void give_bits(struct store *st, uint64_t w, uint64_t bits)
{
	struct slots *s = &st->slots;

	if (bits & free_bits(s, w)) {
		st->is_inconsistent = true;
		return;
	}
	s->frees++;
	bitmap_set(s->changed, w / 64);
	if (s->watched && s->unnamed) {
		s->unnamed[w] &= ~bits;
		s->named[w] &= ~bits;
	}
	if (s->watched && st->thin.full) {
		s->aside[w] |= bits & ~s->provisioned[w];
		bits &= s->provisioned[w];
	}
	if (!bits)
		return;
	s->taken[w] &= ~bits;
	bitmap_clear(s->full, w);
	s->nfree += bits & (bits - 1) ? count_bits(bits) : 1;
}

void slots_give(struct store *st, uint64_t slot, uint32_t count)
{
	uint64_t at = place_of_run(st, slot, count);

	if (count == 1) {
		give_bits(st, at / 64, bit64(at % 64));
		return;
	}
	for (uint64_t end = at + count; at < end; at = next_word(at))
		give_bits(st, at / 64, word_bits(at, end));
}

void slots_set_provisioned(struct store *st, uint64_t slot, uint32_t count, bool yes)
{
	struct slots *s = &st->slots;
	uint64_t at = place_of_run(st, slot, count);

	for (uint64_t end = at + count; at < end; at = next_word(at)) {
		if (yes) {
			s->provisioned[at / 64] |= word_bits(at, end);
			slots_touch(s, at / 64); /* they may be free: not set aside with the rest */
		} else {
			s->provisioned[at / 64] &= ~word_bits(at, end);
		}
	}
}

bool slots_is_provisioned(const struct store *st, uint64_t slot)
{
	uint64_t at = place_of(st, slot);

	return bitmap_test(st->slots.provisioned, at);
}

void slots_hold(struct store *st, uint64_t slot, uint32_t count)
{
	take_run(&st->slots, place_of_run(st, slot, count), count);
	st->slots.held += count;
}

uint32_t slots_hold_last(struct store *st, uint64_t *cursor, uint32_t max, uint64_t *slot)
{
	struct slots *s = &st->slots;
	uint64_t at = *cursor ? *cursor : s->count;
	uint32_t n = 0;

	XBD_ASSERT(at <= s->count);
	at = find_last_free(s, at);
	for (; at && n < max && is_free(s, at); at--, n++)
		take_run(s, at, 1);
	*slot = s->before + at + 1;
	*cursor = at;
	s->held += n;
	return n;
}

void slots_release(struct store *st, uint64_t slot, uint32_t count)
{
	XBD_ASSERT(st->slots.held >= count);
	st->slots.held -= count;
	slots_give(st, slot, count);
}

void slots_keep(struct store *st, uint32_t count)
{
	XBD_ASSERT(st->slots.held >= count);
	st->slots.held -= count;
}

/* --- whole words --- */

uint64_t slots_get_free(const struct store *st, uint64_t word)
{
	XBD_ASSERT(word < st->slots.words);
	return free_bits(&st->slots, word);
}

uint64_t slots_get_used(const struct store *st, uint64_t word)
{
	const struct slots *s = &st->slots;

	XBD_ASSERT(word < s->words);
	return slots_are_touched(s, word) ? s->taken[word] & ~s->aside[word] : 0;
}

void slots_set_used(struct store *st, uint64_t word, uint64_t used)
{
	struct slots *s = &st->slots;

	XBD_ASSERT(word < s->words && st->phase == PHASE_OPENING);
	if (!used && !slots_are_touched(s, word))
		return;
	slots_touch(s, word);
	s->taken[word] = used;
	s->nfree = 0; /* not counted yet */
}

void slots_count(struct store *st)
{
	struct slots *s = &st->slots;

	set_ends(s);
	s->nfree = s->words * 64;
	for (uint64_t w = 0; w < s->words; w++) {
		uint64_t used = slots_get_used(st, w);

		if (!used)
			continue;
		s->nfree -= count_bits(used);
		s->provisioned[w] |= used;
		if (!~used)
			bitmap_set(s->full, w);
	}
}
