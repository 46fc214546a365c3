/* SPDX-License-Identifier: BSD-2-Clause */
/* What the log of a table page amounts to: the versions that are kept (history_format.h). */
#include <stdlib.h>
#include <string.h>

#include "engine/store/internal.h"

static void discard(struct kept_set *set, const struct fmt_kept *k)
{
	set->differs = true;
	if (kept_has_data(k))
		items_add_kept(&set->gone, k);
}

/* Items from `first` on are the entry's so far. They never reach beyond the place of `k`. */
static void apply(struct kept_set *set, uint32_t first, struct fmt_kept k)
{
	union fmt_item *at = set->kept.at;
	uint32_t n = set->kept.count, i = n, end;
	struct fmt_kept *same;

	while (i > first && at[i - 1].kept.ver > k.ver)
		i--;
	same = i > first && at[i - 1].kept.ver == k.ver ? &at[i - 1].kept : NULL;
	set->differs |= k.kind != KEPT_ADD;
	if (k.kind == KEPT_REMOVE) {
		for (end = i; end < n && at[end].kept.ver <= k.cut; end++)
			discard(set, &at[end].kept);
		memmove(&at[i], &at[end], (n - end) * sizeof(*at));
		set->kept.count -= end - i;
	} else if (k.kind >= KEPT_MARK) {
		if (same && slot_is_same(same->slot, k.slot))
			same->slot |= SLOT_BAD;
	} else if (!same) {
		memmove(&at[i + 1], &at[i], (n - i) * sizeof(*at));
		at[i].kept = k;
		set->kept.count++;
	} else if (k.kind == KEPT_PUT && !(k.slot & SLOT_BAD)) {
		discard(set, same);
		*same = k;
	} else {
		discard(set, &k);
	}
}

/* Leaves those of the entry that a cut sees, each with the newest such cut. */
static void prune(struct kept_set *set, uint32_t first, const struct cuts *c, uint64_t live)
{
	union fmt_item *at = set->kept.at;
	uint32_t n = set->kept.count;

	set->kept.count = first;
	for (uint32_t i = first; i < n; i++) {
		struct fmt_kept k = at[i].kept;
		uint64_t next = i + 1 < n ? min_u64(at[i + 1].kept.ver, live) : live;
		const struct cut *cut = c ? cuts_between(c, k.ver, next) : NULL;

		if (!cut) {
			discard(set, &k);
			continue;
		}
		set->differs |= k.cut != cut->ver || k.tag != cut->tag;
		k.cut = cut->ver;
		k.tag = cut->tag;
		k.kind = KEPT_ADD;
		at[set->kept.count++].kept = k;
	}
}

bool kept_resolve(const struct store *st, const struct cuts *c, const struct items *log,
		  const struct fmt_table *live, struct kept_set *out)
{
	uint32_t end[UINT8_MAX + 2] = {0}, from = 0;
	union fmt_item *at;

	*out = (struct kept_set){0};
	if (!log->count)
		return !log->failed;
	at = out->kept.at = calloc(log->count, sizeof(*at));
	if (!at)
		return false;
	out->kept.max = log->count;
	/* a counting sort by entry keeps the order of the log */
	for (uint32_t i = 0; i < log->count; i++)
		end[log->at[i].kept.entry + 1]++;
	for (uint32_t e = 1; e <= UINT8_MAX; e++)
		end[e] += end[e - 1];
	for (uint32_t i = 0; i < log->count; i++)
		at[end[log->at[i].kept.entry]++] = log->at[i];
	for (uint32_t e = 0; e < fmt_entries(st->super); e++) {
		uint32_t first = out->kept.count;

		for (; from < end[e]; from++)
			apply(out, first, at[from].kept);
		if (out->kept.count > first)
			prune(out, first, c, live->entry[e].ver);
	}
	return !log->failed && !out->gone.failed;
}

void kept_free(struct kept_set *set)
{
	items_free(&set->kept);
	items_free(&set->gone);
}

uint64_t kept_next_version(const struct kept_set *set, uint32_t i, const struct fmt_table *live)
{
	const union fmt_item *at = &set->kept.at[i];

	if (i + 1 < set->kept.count && at[1].kept.entry == at->kept.entry)
		return at[1].kept.ver;
	return live->entry[at->kept.entry].ver;
}

const struct fmt_kept *kept_find(const struct kept_set *set, uint32_t entry, uint64_t ver)
{
	const union fmt_item *at = set->kept.at;
	uint32_t low = 0, high = set->kept.count;

	while (low < high) {
		uint32_t mid = (low + high) / 2;
		const struct fmt_kept *k = &at[mid].kept;

		if (k->entry < entry || (k->entry == entry && k->ver <= ver))
			low = mid + 1;
		else
			high = mid;
	}
	return low && at[low - 1].kept.entry == entry ? &at[low - 1].kept : NULL;
}
