/* SPDX-License-Identifier: BSD-2-Clause */
/* Which of the slots in use does nothing name? For history/reclaim.c. */
#include <stdlib.h>

#include "store/internal.h"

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
	for (uint64_t w = 0; w < s->words; w++)
		if (slots_get_used(st, w)) /* other words take no memory */
			s->unnamed[w] = slots_get_used(st, w);
	return true;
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

void slots_free_unnamed(struct store *st)
{
	struct slots *s = &st->slots;

	for (uint64_t w = 0; w < s->words; w++) {
		for (uint64_t bits = s->unnamed[w]; bits; bits &= bits - 1) {
			uint64_t slot = s->before + w * 64 + first_bit(bits);

			if (!slots_exists(st, slot))
				continue;
			if (st->unverified) /* it may never have been written */
				slots_set_provisioned(st, slot, 1, false);
			slots_give(st, slot, 1);
		}
	}
	free_marks(s);
}
