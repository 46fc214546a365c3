/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/store/space/claims.h"

#include <stdlib.h>

#include "engine/store/internal.h"

#define SIZE_MIN 1024u /* of the hash table: always a power of two */

void claims_start(struct store *st, bool count)
{
	struct claims *c = &st->recover->slot_claims;

	XBD_ASSERT(st->phase == PHASE_OPENING && !c->more);
	c->counting = count && !st->read_only;
	slots_set_all_free(st);
}

bool claims_are_counted(const struct store *st)
{
	return st->recover->slot_claims.counting;
}

bool claims_are_deferred(const struct store *st)
{
	return claims_are_counted(st) && fmt_is_mapped(st->super);
}

void claims_give_up(struct store *st)
{
	struct claims *c = &st->recover->slot_claims;

	free(c->more);
	free(c->chains);
	*c = (struct claims){0};
}

void claims_free_memory(struct store *st)
{
	if (st->recover)
		claims_give_up(st);
}

bool claims_end(struct store *st)
{
	const struct claims *c = &st->recover->slot_claims;
	bool right = c->counting && !c->used;

	claims_give_up(st);
	return right;
}

/* --- names beyond the first of a slot --- */

static uint32_t place_of(const struct claims *c, uint64_t slot)
{
	return (uint32_t)(slot * 0x9e3779b97f4a7c15ull >> 32) & (c->size - 1);
}

static void put(struct claims *c, uint64_t slot)
{
	uint32_t at = place_of(c, slot);

	XBD_ASSERT(c->used < c->size);
	while (c->more[at])
		at = (at + 1) & (c->size - 1);
	c->more[at] = slot;
	c->used++;
}

/* False = no memory. */
static bool grow(struct claims *c)
{
	struct claims old = *c;

	c->size = old.size ? 2 * old.size : SIZE_MIN;
	c->used = 0;
	c->more = calloc(c->size, sizeof(*c->more));
	if (!c->more) {
		*c = old;
		return false;
	}
	for (uint32_t i = 0; i < old.size; i++)
		if (old.more[i])
			put(c, old.more[i]);
	free(old.more);
	return true;
}

/* What comes behind in the same row moves up, if it may. False = the slot is not there. */
static bool take(struct claims *c, uint64_t slot)
{
	uint32_t mask = c->size - 1, gap = c->size ? place_of(c, slot) : 0;

	while (c->size && c->more[gap] && c->more[gap] != slot)
		gap = (gap + 1) & mask;
	if (!c->size || !c->more[gap])
		return false;
	for (uint32_t at = (gap + 1) & mask; c->more[at]; at = (at + 1) & mask) {
		if (((at - place_of(c, c->more[at])) & mask) < ((at - gap) & mask))
			continue;
		c->more[gap] = c->more[at];
		gap = at;
	}
	c->more[gap] = 0;
	c->used--;
	return true;
}

void claims_name(struct store *st, uint64_t slot)
{
	struct claims *c = &st->recover->slot_claims;

	if (!c->counting)
		return;
	if (!slots_exists(st, slot))
		claims_give_up(st);
	else if (slots_claim(st, slot))
		return;
	else if (c->used < c->size / 2 || grow(c))
		put(c, slot);
	else
		claims_give_up(st);
}

void claims_forget(struct store *st, uint64_t slot)
{
	if (!claims_are_counted(st) || take(&st->recover->slot_claims, slot))
		return;
	if (slots_is_free(st, slot)) {
		claims_give_up(st);
		return;
	}
	slots_give(st, slot, 1);
	if (claims_are_deferred(
		    st)) /* it may have been discarded, and the checkpoint may take it */
		slots_set_provisioned(st, slot, 1, false);
}

void claims_add_page(struct store *st, const struct fmt_table *t)
{
	for (uint32_t i = 0; i < fmt_entries(st->super) && claims_are_counted(st); i++) {
		uint64_t slot = entry_get(st->super, t, i).slot;

		if (slot_is_real(slot))
			claims_name(st, slot & ~SLOT_BAD);
	}
}

void claims_add_chain(struct store *st, uint32_t ext, uint32_t page, const struct fmt_link *link)
{
	struct claims *c = &st->recover->slot_claims;

	if (!link->pages || !claims_are_deferred(st))
		return;
	if (c->nchains == c->max_chains) {
		uint64_t max = c->max_chains + c->max_chains / 2 + SIZE_MIN;
		struct claimed_chain *chains = realloc(c->chains, max * sizeof(*chains));

		if (!chains) {
			claims_give_up(st);
			return;
		}
		c->chains = chains;
		c->max_chains = max;
	}
	c->chains[c->nchains++] = (struct claimed_chain){*link, ext, page};
}
