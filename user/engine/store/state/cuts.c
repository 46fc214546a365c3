/* SPDX-License-Identifier: BSD-2-Clause */
#include <stdlib.h>
#include <string.h>

#include "engine/store/internal.h"

bool cuts_prepare(struct store *st, struct shard *sh)
{
	struct cuts *c = sh->cuts;
	struct cut *at;
	uint32_t max;

	if (!c) {
		c = sh->cuts = calloc(1, sizeof(*c));
		if (!c)
			return false;
		c->walk_from = c->walking = c->walked = c->postponed = NO_WALK;
		st->history.shards++;
		st->history.cuts_changed = true;
	}
	c->ending = false;
	if (c->count < c->max)
		return true;
	max = c->max + c->max / 4 + 4;
	at = realloc(c->at, max * sizeof(*at));
	if (!at)
		return false;
	st->mem_bytes += (max - c->max) * sizeof(*at);
	c->at = at;
	c->max = max;
	return true;
}

void cuts_free(struct store *st, struct shard *sh)
{
	if (!sh->cuts)
		return;
	st->mem_bytes -= sh->cuts->max * sizeof(struct cut);
	st->history.shards--;
	st->history.cuts -= sh->cuts->count;
	st->history.cuts_changed = true;
	free(sh->cuts->at);
	free(sh->cuts);
	sh->cuts = NULL;
}

uint32_t cuts_search(const struct cuts *c, uint64_t ver)
{
	uint32_t low = 0, high = c->count;

	if (!high || c->at[high - 1].ver < ver) /* the version of a new write */
		return high;
	while (low < high) {
		uint32_t mid = (low + high) / 2;

		if (c->at[mid].ver < ver)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

static struct cut *find(const struct cuts *c, uint64_t ver)
{
	uint32_t i = cuts_search(c, ver);

	return i < c->count && c->at[i].ver == ver ? &c->at[i] : NULL;
}

struct cut *cuts_find(const struct shard *sh, uint64_t ver)
{
	return sh->cuts ? find(sh->cuts, ver) : NULL;
}

struct cut *cuts_between(const struct cuts *c, uint64_t loser, uint64_t winner)
{
	uint32_t i = cuts_search(c, winner);

	return i && c->at[i - 1].ver >= loser ? &c->at[i - 1] : NULL;
}

bool cuts_separate(const struct shard *sh, uint32_t block, uint64_t loser, uint64_t winner)
{
	return sh->cuts && block < XBD_BOOK_AT && loser && cuts_between(sh->cuts, loser, winner);
}

static void plan_walk(struct store *st, struct cuts *c, uint64_t from)
{
	c->walk_from = min_u64(c->walk_from, from);
	st->history.walk.delay = WALK_DELAY;
	st->history.walk_wanted = st->history.cuts_changed = true;
}

void cuts_want_walk(struct store *st, struct cuts *c, uint64_t from)
{
	plan_walk(st, c, from);
	c->must_walk = true;
}

static void add(struct store *st, struct cuts *c, uint64_t ver, uint64_t lsn, bool late)
{
	uint32_t i = cuts_search(c, ver);

	XBD_ASSERT(c->count < c->max);
	memmove(&c->at[i + 1], &c->at[i], (c->count++ - i) * sizeof(*c->at));
	c->at[i] = (struct cut){.ver = ver, .lsn = lsn, .tag = (uint16_t)lsn, .late = late};
	st->history.cuts++;
	if (late) /* it may see versions that are kept already */
		cuts_want_walk(st, c, c->damaged ? 0 : ver);
}

static void drop(struct store *st, struct cuts *c, struct cut *cut)
{
	plan_walk(st, c, cut->ver);
	c->dropped++;
	c->dropped_kept += cut->kept;
	c->damaged -= cut->damaged;
	c->count--;
	memmove(cut, cut + 1, (size_t)(&c->at[c->count] - cut) * sizeof(*cut));
	st->history.cuts--;
}

void cuts_change(struct store *st, struct shard *sh, enum fmt_cut_change change, uint64_t ver,
		 uint64_t lsn)
{
	struct cut *cut = cuts_find(sh, ver);

	if (cut && cut->stale_seal && change == CUT_SEAL) /* it was in flight during the loss */
		return;
	if (cut && cut->lost && (change == CUT_SEAL || change == CUT_DROP)) {
		cut->lost = false;
		sh->cuts->lost--;
	}
	if (!cut && (change == CUT_ADD || change == CUT_ADD_LATE))
		add(st, sh->cuts, ver, lsn, change == CUT_ADD_LATE);
	else if (cut && change == CUT_SEAL)
		cut->whole = true;
	else if (cut && change == CUT_DROP)
		drop(st, sh->cuts, cut);
	else
		return;
	st->history.cuts_changed = true;
}

bool cuts_any_whole(const struct cuts *c, uint64_t from, uint64_t to)
{
	for (uint32_t i = cuts_search(c, from); i < c->count && c->at[i].ver < to; i++)
		if (c->at[i].whole)
			return true;
	return false;
}

void cuts_unseal(struct store *st, struct cuts *c, uint64_t from, uint64_t to)
{
	for (uint32_t i = cuts_search(c, from); i < c->count && c->at[i].ver < to; i++) {
		st->history.cuts_changed |= c->at[i].whole;
		c->at[i].whole &= !STORE_RULE(H4_UNSEAL);
	}
}

void cuts_lose_view(struct cuts *c, struct cut *cut)
{
	c->lost += !cut->lost;
	cut->lost = true;
	cut->whole = false;
}

void cuts_lose_seals(struct store *st, struct cuts *c)
{
	for (struct cut *cut = c->at; cut < c->at + c->count; cut++) {
		c->lost += cut->whole && !cut->lost;
		cut->lost |= cut->whole;
	}
	cuts_unseal(st, c, 0, UINT64_MAX);
}

void cuts_set_damaged(struct store *st, struct cuts *c, uint64_t from, uint64_t to)
{
	for (uint32_t i = cuts_search(c, from); i < c->count && c->at[i].ver < to; i++) {
		st->history.cuts_changed |= !c->at[i].damaged;
		c->damaged += !c->at[i].damaged;
		c->at[i].damaged = c->at[i].damage_found = true;
	}
}

void cuts_count(struct store *st, struct cuts *c, const struct fmt_kept *k, bool add)
{
	struct cut *cut = kept_has_data(k) ? find(c, k->cut) : NULL;

	if (!cut || cut->tag != k->tag || (!add && !cut->kept))
		return;
	cut->kept += add ? 1 : -1u;
	st->history.cuts_changed = true;
}

void cuts_recount(struct cuts *c, const struct fmt_kept *k, bool add)
{
	struct cut *cut = kept_has_data(k) ? find(c, k->cut) : NULL;

	if (cut && cut->tag == k->tag && (add || cut->recounted))
		cut->recounted += add ? 1 : -1u;
}
