/* SPDX-License-Identifier: BSD-2-Clause */
/* Which of the slots in use does nothing name? For history/reclaim.c. */
#include <stdlib.h>

#include "engine/store/internal.h"

#define SLICE_WORDS 16384u /* take a few milliseconds */

static void free_marks(struct slots *s)
{
	free(s->unnamed);
	free(s->named);
	s->unnamed = s->named = NULL;
	s->watched = s->rest_aside;
}

bool slots_begin_naming(struct store *st)
{
	struct slots *s = &st->slots;

	s->unnamed = calloc(s->words, sizeof(*s->unnamed));
	s->named = calloc(s->words, sizeof(*s->named));
	if (!s->unnamed || !s->named) {
		free_marks(s);
		return false;
	}
	s->watched = true;
	return true;
}

bool slots_mark_unnamed(struct store *st, uint64_t *word)
{
	struct slots *s = &st->slots;

	for (uint64_t end = min_u64(*word + SLICE_WORDS, s->words); *word < end; ++*word)
		if (slots_get_used(st, *word)) /* other words take no memory */
			s->unnamed[*word] = slots_get_used(st, *word);
	return *word == s->words;
}

void slots_name(struct store *st, uint64_t slot)
{
	if (slots_exists(st, slot))
		bitmap_clear(st->slots.unnamed, slot - st->slots.before);
}

bool slots_name_once(struct store *st, uint64_t slot)
{
	if (!slots_exists(st, slot) || slots_is_free(st, slot) ||
	    bitmap_test(st->slots.named, slot - st->slots.before))
		return false;
	bitmap_set(st->slots.named, slot - st->slots.before);
	slots_name(st, slot);
	return true;
}

static void free_slot(struct store *st, uint64_t slot)
{
	if (st->unverified) { /* it may never have been written, or have been trimmed */
		slots_set_provisioned(st, slot, 1, false);
		discard_guess(st, slot);
	}
	slots_give(st, slot, 1);
}

bool slots_free_unnamed(struct store *st, uint64_t *word)
{
	struct slots *s = &st->slots;

	for (uint64_t end = min_u64(*word + SLICE_WORDS, s->words); *word < end; ++*word)
		FOR_BITS (bit, s->unnamed[*word])
			if (slots_exists(st, s->before + *word * 64 + bit))
				free_slot(st, s->before + *word * 64 + bit);
	if (*word == s->words)
		free_marks(s);
	return !s->unnamed;
}
