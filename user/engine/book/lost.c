/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Blocks of the book without a good copy. An owner that has read one writes it again. Otherwise the
 * rest of the book works, and keeps all that the block may have named until it is discarded.
 */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/uuid.h"
#include "engine/book/changes.h"
#include "engine/book/private.h"
#include "engine/book/receive.h"

#define WHY_BASE_LOST "the base of snapshot %s is lost: delete that snapshot"

void ledger_rewrite(struct ledger *l, uint32_t no)
{
	if (!ledger_get(l, no))
		return;
	bitmap_set(l->lost, no);
	l->needs_sweep = l->is_due = l->load == LOAD_DONE;
}

int ledger_write_lost(struct ledger *l)
{
	for (uint32_t w = 0; w < BITMAP_WORDS(XBD_BOOK_BLOCKS); w++)
		FOR_BITS (bit, l->lost[w]) {
			uint32_t no = w * 64 + (uint32_t)bit;

			if (l->block[no])
				return ledger_write(l, no, l->block[no], XBD_BLOCK_SIZE);
		}
	return 0;
}

static int substitute(struct ledger *l, uint32_t no, const void *data, size_t len)
{
	void *copy = calloc(1, XBD_BLOCK_SIZE);

	if (!copy)
		return -ENOMEM;
	ledger_set_block(l, no, memcpy(copy, data, len));
	return 0;
}

/*
 * A clone's base is right even after flattening. That of a finished rollback has no effect any
 * more. Only the head tells whether that of an unfinished one applies.
 */
static int infer_head(struct ledger *l)
{
	struct xbd_book_head head = {.magic = XBD_BOOK_HEAD_MAGIC};

	if (ledger_find_lost(l, XBD_BOOK_BASES, XBD_BOOK_PINS))
		return -XBD_ECORRUPT;
	for (uint32_t no = XBD_BOOK_BASES; no < XBD_BOOK_PINS; no++) {
		const struct xbd_book_base *base = l->block[no];

		if (!base || base->is_copied)
			continue;
		if (head.base || uuid_equal(&base->volume, &l->volume))
			return -XBD_ECORRUPT;
		head.base = no;
		head.flags = base->depth > XBD_BASES_DEEP ? XBD_HEAD_FLATTENS : 0;
	}
	head.flags |= ledger_get_mirror(l) ? XBD_HEAD_MIRRORED : 0;
	return substitute(l, XBD_BOOK_HEAD, &head, sizeof(head));
}

/* No stream continues this receive; aborting it returns to the newest snapshot. */
static int infer_receive(struct ledger *l)
{
	struct xbd_book_receive note = {
		.magic = XBD_BOOK_RECEIVE_MAGIC, .snapshot = l->volume, .name = "unknown"};

	for (uint32_t i = 0; i < l->nsnapshots; i++) {
		const struct xbd_book_snapshot *s = l->block[l->order[i]];

		if (s->flags & XBD_SNAPSHOT_HIDDEN)
			continue;
		note.from = s->id;
		memcpy(note.from_name, s->name, sizeof(note.from_name));
	}
	return substitute(l, XBD_BOOK_RECEIVE, &note, sizeof(note));
}

int ledger_infer_lost(struct ledger *l)
{
	const struct xbd_book_head *head = l->block[XBD_BOOK_HEAD];
	int err = ledger_find_lost(l, XBD_BOOK_HEAD, XBD_BOOK_HEAD + 1) ? infer_head(l) : 0;

	if (head && head->base && !l->block[head->base])
		return -XBD_ECORRUPT;
	if (!err && ledger_find_lost(l, XBD_BOOK_RECEIVE, XBD_BOOK_RECEIVE + 1))
		err = infer_receive(l);
	return err;
}

/* The block of the snapshot that a rollback's base names; 0 = there is no such base. */
static uint32_t find_restored(const struct ledger *l, uint32_t no)
{
	const struct xbd_book_base *base = no ? l->block[no] : NULL;

	return base && uuid_equal(&base->volume, &l->volume) ? base->block : 0;
}

/* Is the record of this snapshot lost, or that of one that it reads from? */
static bool reads_lost(const struct ledger *l, uint32_t no)
{
	for (uint32_t depth = 0; is_snapshot_block(no) && depth <= XBD_BASES_READ + 1; depth++) {
		const struct xbd_book_snapshot *s = l->block[no];

		if (!s)
			return bitmap_test(l->lost, no);
		no = find_restored(l, s->base);
	}
	return false;
}

static int check_clones(const struct ledger *l, struct ledger_change *c)
{
	if (ledger_find_lost(l, XBD_BOOK_PINS, XBD_BOOK_BLOCKS))
		return SET_WHY(c->why, -EBUSY,
			       "the list of its clones is lost: flatten or delete them first");
	for (uint32_t no = XBD_BOOK_PINS; no < XBD_BOOK_BLOCKS; no++) {
		const struct xbd_book_pins *pins = l->block[no];

		for (uint32_t i = 0; pins && i < XBD_BLOCK_PINS; i++)
			if (reads_lost(l, pins->pin[i].block))
				return SET_WHY(
					c->why, -EBUSY,
					"clones need a lost snapshot: see \"xbd volume list\" "
					"and xbd-volume-discard-lost(1)");
	}
	return 0;
}

/* A disk may read a record again, so one that is still needed stays. */
static int check_unneeded(const struct ledger *l, struct ledger_change *c)
{
	const struct xbd_book_head *head = l->block[XBD_BOOK_HEAD];

	if (head && reads_lost(l, find_restored(l, head->base)))
		return SET_WHY(c->why, -EBUSY,
			       "it was rolled back to a lost snapshot: roll back to another, or "
			       "flatten it with --lost-as-zeroes");
	for (uint32_t i = 0; i < l->nsnapshots; i++) {
		const struct xbd_book_snapshot *s = l->block[l->order[i]];

		if (!(s->flags & XBD_SNAPSHOT_HIDDEN) && reads_lost(l, l->order[i]))
			return SET_WHY(c->why, -EBUSY, WHY_BASE_LOST, s->name);
	}
	return container_of(c, struct ledger_discard, change)->has_clones ? check_clones(l, c) : 0;
}

static int step_discard(struct ledger *l, struct ledger_change *c)
{
	uint32_t snapshot = ledger_find_lost(l, XBD_BOOK_SNAPSHOTS, XBD_BOOK_BASES);
	uint32_t pins = ledger_find_lost(l, XBD_BOOK_PINS, XBD_BOOK_BLOCKS);
	int err = check_unneeded(l, c);

	if (err)
		return err;
	if (ledger_find_lost(l, XBD_BOOK_MIRROR, XBD_BOOK_MIRROR + 1))
		return ledger_write(l, XBD_BOOK_MIRROR, NULL, 0);
	err = snapshot || pins ? ledger_write(l, snapshot ?: pins, NULL, 0) : ledger_sweep(l);
	for (uint32_t i = 0; !err && i < l->nsnapshots; i++) {
		const struct xbd_book_snapshot *s = l->block[l->order[i]];

		if (s->base && !l->block[s->base])
			return SET_WHY(c->why, -XBD_ECORRUPT, WHY_BASE_LOST, s->name);
	}
	if (!err && bitmap_test(l->lost, XBD_BOOK_KEYS) && !l->block[XBD_BOOK_KEYS])
		return SET_WHY(c->why, -XBD_ECORRUPT,
			       "its keys are lost: restore it from a backup");
	return err;
}

const struct ledger_kind ledger_discard_kind = {sizeof(struct ledger_discard), step_discard};
