/* SPDX-License-Identifier: BSD-2-Clause */
/* Free slots that full thin storage has no space for (thin.h, rule 3). */
#include <string.h>

#include "engine/store/internal.h"

static void set_word_aside(struct slots *s, uint64_t w)
{
	uint64_t bits = ~s->taken[w] & ~s->provisioned[w];

	s->aside[w] |= bits;
	s->taken[w] |= bits;
	s->nfree -= count_bits(bits);
	if (!~s->taken[w])
		bitmap_set(s->full, w);
}

void slots_set_aside(struct store *st)
{
	struct slots *s = &st->slots;

	XBD_ASSERT(st->thin.full && !s->rest_aside);
	for (uint64_t w = 0; w < s->words; w++) {
		if (slots_are_touched(s, w)) {
			set_word_aside(s, w);
			continue;
		}
		s->full[w / 64] = ~0ull;
		s->nfree -= 64 * 64;
		w += 63;
	}
	s->rest_aside = s->watched = true;
}

static void bring_word_back(struct slots *s, uint64_t w)
{
	if (!s->aside[w])
		return;
	XBD_ASSERT(!(~s->taken[w] & s->aside[w]));
	s->taken[w] &= ~s->aside[w];
	s->nfree += count_bits(s->aside[w]);
	s->aside[w] = 0;
	bitmap_clear(s->full, w);
}

void slots_bring_back(struct store *st)
{
	struct slots *s = &st->slots;

	XBD_ASSERT(!st->thin.full && s->rest_aside);
	for (uint64_t w = 0; w < s->words; w++) {
		if (slots_are_touched(s, w)) {
			bring_word_back(s, w);
			continue;
		}
		s->full[w / 64] = 0;
		s->nfree += 64 * 64;
		w += 63;
	}
	s->rest_aside = false;
	s->watched = s->unnamed;
}

/* Moves on to a word with slots that are set aside; false = there is none. */
static bool find_aside(struct slots *s, uint64_t *w)
{
	XBD_ASSERT(s->rest_aside);
	for (uint64_t i = 0; i < s->words; i++, *w = (*w + 1) % s->words) {
		if (!slots_are_touched(s, *w)) {
			memset(&s->taken[*w / 64 * 64], 0xff, 64 * 8);
			memset(&s->aside[*w / 64 * 64], 0xff, 64 * 8);
			slots_touch(s, *w);
		}
		if (s->aside[*w])
			return true;
	}
	return false;
}

uint32_t slots_hold_aside(struct store *st, uint64_t *cursor, uint32_t max, uint64_t *slot)
{
	struct slots *s = &st->slots;
	uint64_t w = *cursor / 64 % s->words, at;
	uint32_t n = 0;

	XBD_ASSERT(st->thin.full && max);
	if (!find_aside(s, &w))
		return 0;
	at = w * 64 + (uint64_t)__builtin_ctzll(s->aside[w]);
	*slot = s->before + at;
	for (; n < max && at <= s->count; at++, n++) {
		if (!bitmap_test(s->aside, at))
			break;
		bitmap_clear(s->aside, at);
	}
	*cursor = at;
	s->held += n;
	return n;
}
