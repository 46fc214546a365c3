/* SPDX-License-Identifier: BSD-2-Clause */
/* The snapshots in the order of their cuts. */
#include <string.h>

#include "base/uuid.h"
#include "engine/book/private.h"

static const struct xbd_book_snapshot *snapshot_at(const struct ledger *l, uint32_t i)
{
	return l->block[l->order[i]];
}

/* A shard that was added later has no cut for the snapshot. */
static uint64_t cut_of(const struct xbd_book_snapshot *s, uint32_t index)
{
	return index < s->nshards ? s->cut[index] : 0;
}

static uint32_t find_above(const struct ledger *l, uint32_t index, uint64_t after)
{
	uint32_t low = 0, high = l->nsnapshots;

	while (low < high) {
		uint32_t mid = (low + high) / 2;

		if (cut_of(snapshot_at(l, mid), index) > after)
			high = mid;
		else
			low = mid + 1;
	}
	return low;
}

static bool is_before(const struct xbd_book_snapshot *a, const struct xbd_book_snapshot *b)
{
	for (uint32_t i = 0; i < a->nshards; i++)
		if (a->cut[i] > cut_of(b, i))
			return false;
	return true;
}

void ledger_order_add(struct ledger *l, uint32_t no)
{
	const struct xbd_book_snapshot *s = l->block[no];
	uint32_t at = find_above(l, 0, s->cut[0]);

	l->is_unordered |= (at && !is_before(snapshot_at(l, at - 1), s)) ||
			   (at < l->nsnapshots && !is_before(s, snapshot_at(l, at)));
	memmove(l->order + at + 1, l->order + at, (l->nsnapshots++ - at) * sizeof(*l->order));
	l->order[at] = (uint16_t)no;
}

void ledger_order_remove(struct ledger *l, uint32_t no)
{
	uint32_t at = 0;

	while (l->order[at] != no)
		at++;
	memmove(l->order + at, l->order + at + 1, (--l->nsnapshots - at) * sizeof(*l->order));
}

static uint64_t choose_next(uint64_t best, uint64_t cut, uint64_t after)
{
	return cut > after && (!best || cut < best) ? cut : best;
}

uint64_t ledger_next_cut(const struct ledger *l, uint32_t index, uint64_t after)
{
	uint32_t from = l->is_unordered ? 0 : find_above(l, index, after);
	uint64_t best = 0;

	for (uint32_t i = from; i < l->nsnapshots && (l->is_unordered || !best); i++)
		best = choose_next(best, cut_of(snapshot_at(l, i), index), after);
	LIST_FOR_EACH (struct ledger_doubt, d, &l->doubts, link)
		if (is_snapshot_block(d->no))
			best = choose_next(best, cut_of((const void *)d->data, index), after);
	return best;
}

uint32_t ledger_snapshot_at(const struct ledger *l, uint32_t i)
{
	return i < l->nsnapshots ? l->order[i] : 0;
}

uint32_t ledger_find_name(const struct ledger *l, const char *name)
{
	for (uint32_t i = 0; i < l->nsnapshots; i++)
		if (!(snapshot_at(l, i)->flags & XBD_SNAPSHOT_HIDDEN) &&
		    !strcmp(snapshot_at(l, i)->name, name))
			return l->order[i];
	return 0;
}

uint32_t ledger_find_id(const struct ledger *l, const struct xbd_uuid *id)
{
	for (uint32_t i = 0; i < l->nsnapshots; i++)
		if (uuid_equal(&snapshot_at(l, i)->id, id))
			return l->order[i];
	return 0;
}
