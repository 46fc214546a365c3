/* SPDX-License-Identifier: BSD-2-Clause */
/* May a change have the slots and table extents that it needs, and who may use the spare ones? */
#include "engine/store/internal.h"
#include "engine/store/repair_run.h"
#include "engine/store/reserve.h"
#include "proto/book.h"

/* Does the operation need more slots than its blocks hold? A WRITE may not use the spare ones for
 * that. It is asked again until all blocks are known; op->more counts those that hold data. */
static enum growth {
	GROWTH_NONE,
	GROWTH_SOME,
	GROWTH_UNKNOWN
} find_growth(struct store *st, const struct shard *sh, struct store_op *op)
{
	for (; op->more < op->count; op->more++) {
		uint64_t ver = store_op_is_run(op) ? op->run[op->more].ver : op->ver;
		struct entry e;

		if (!table_find(st, sh, op->block + op->more, &e)) {
			table_read_ahead(st, sh, op->block + op->more);
			return GROWTH_UNKNOWN;
		}
		if ((!slot_is_real(e.slot) && op->kind != STORE_ZERO) || op->kind == STORE_KEEP ||
		    cuts_separate(sh, op->block + op->more, min_u64(e.ver, ver),
				  max_u64(e.ver, ver)))
			return GROWTH_SOME;
	}
	return GROWTH_NONE;
}

/* May a block in the range hold data? */
static bool covers_data(const struct store *st, const struct shard *sh, const struct store_op *op)
{
	uint32_t last = (op->block + op->count - 1) / XBD_REGION_BLOCKS;

	for (uint32_t r = op->block / XBD_REGION_BLOCKS; r <= last; r++)
		if (table_exists(st, sh, r * XBD_REGION_BLOCKS) && table_get_region(st, sh, r).data)
			return true;
	return false;
}

/* A ZERO needs few slots for good, as its pages are mostly packed. One that frees no data leaves
 * some for those that do; full thin storage has only the provisioned ones to share. */
static uint32_t count_zero_floor(const struct store *st, const struct shard *sh,
				 const struct store_op *op)
{
	uint32_t floor = covers_data(st, sh, op) ? 0 : st->super->spare / 8;

	return st->thin.full && floor > SLOTS_READY / 2 ? SLOTS_READY / 2 : floor;
}

/*
 * Deleting a snapshot changes the book, and a rollback also rewrites the first block. A remote
 * writer is entered in the book's head before it can discard anything.
 */
static bool may_lead_out(const struct shard *sh, const struct store_op *op)
{
	if (op->count != 1 || op->kind == STORE_KEEP)
		return false;
	return sh->cuts ? op->block >= XBD_BOOK_AT || !op->block
			: op->block == XBD_BOOK_AT + XBD_BOOK_HEAD;
}

/* While there is history, some slots stay free for compacting it: so dropping a cut always works.
 */
static uint32_t count_history_floor(const struct store *st, const struct shard *sh,
				    const struct store_op *op)
{
	uint32_t floor = st->super->spare / 4;

	if (sh->cuts && op->kind == STORE_ZERO && !may_lead_out(sh, op))
		floor += floor / 2; /* less than repairs leave, more than the way out needs */
	if (!st->history.shards)
		return 0;
	return st->thin.full ? min_u64(floor, SLOTS_READY / 4) : floor;
}

/* There are few free slots: may the operation have `slots`, some of them spare ones? */
static enum space find_spare(struct store *st, struct shard *sh, struct store_op *op,
			     uint64_t slots)
{
	enum growth growth = op_has_data(op) ? find_growth(st, sh, op) : GROWTH_SOME;
	uint32_t spare = growth == GROWTH_SOME && !may_lead_out(sh, op) ? st->super->spare : 0;
	uint64_t held_back;
	bool merge_helps;

	if (growth == GROWTH_UNKNOWN)
		return SPACE_WAIT;
	if (op->kind == STORE_REPAIR) /* it makes up for a write that other stores had space for */
		spare /= 2;
	if (op->kind == STORE_ZERO)
		spare = count_zero_floor(st, sh, op);
	spare = max_u64(spare, count_history_floor(st, sh, op));
	if (st->unmerged) /* its checkpoint must be able to compact */
		spare = st->super->spare;
	if (st->slots.nfree < slots + spare)
		extents_sweep(st, UINT32_MAX);
	if (st->slots.nfree >= slots + spare)
		return SPACE_OK;
	held_back = table_count_held_back(st) + table_count_gain(st) + history_count_owed(st);
	merge_helps = held_back && st->slots.nfree + held_back >= slots + spare;
	if (merge_helps)
		st->checkpoint.wanted = true;
	return st->commit.logged || st->slots.held || thin_is_searching(st) || merge_helps ||
			       extents_are_dropped(st) ||
			       (st->unverified && st->phase == PHASE_OPEN)
		       ? SPACE_WAIT
		       : SPACE_NONE;
}

/* A refusal does not wait for space to be freed: that would stall the shards that have their own.
 */
static enum space check_reserve(struct store *st, struct shard *sh, struct store_op *op,
				uint64_t for_table)
{
	enum growth growth;

	if (!op_has_data(op) && (!for_table || covers_data(st, sh, op)))
		return SPACE_OK;
	if (!reserve_is_reached(st, sh, op, for_table + (op_has_data(op) ? op->count : 0)))
		return SPACE_OK;
	growth = op_has_data(op) ? find_growth(st, sh, op) : GROWTH_SOME;
	if (growth != GROWTH_SOME)
		return growth == GROWTH_NONE ? SPACE_OK : SPACE_WAIT;
	if (reserve_count_own(sh) >= op->count && op->kind == STORE_WRITE && st->commit.logged)
		return SPACE_WAIT; /* until it is known what its other writes have taken */
	return SPACE_NONE;
}

static enum space space_of(int err)
{
	return !err ? SPACE_OK : err == -EAGAIN ? SPACE_WAIT : SPACE_NONE;
}

/* Extents are mapped only when zone T is used up, not when the storage below it is full. */
static enum space find_extents(struct store *st, uint32_t missing)
{
	if (extents_are_free(st, missing))
		return SPACE_OK;
	if (!extents_lack_space(st))
		return space_of(extents_prepare(st, missing));
	if (st->commit.logged || extents_are_dropped(st) || !st->thin.full)
		return SPACE_WAIT;
	extents_note_refusal(st, missing);
	return SPACE_NONE;
}

enum space write_find_space(struct store *st, struct shard *sh, struct store_op *op)
{
	enum space space = find_extents(st, table_count_missing(st, sh, op->block, op->count));
	uint64_t for_table = table_count_slots(st, sh, op->block, op->count);
	uint64_t slots = for_table + (op_has_data(op) ? op->count : 0);
	bool has_tables = space == SPACE_OK && !for_table;

	XBD_ASSERT(op->count && op->block + op->count <= XBD_BLOCKS_END);
	if (space == SPACE_OK && reserve_is_near(st, slots))
		space = check_reserve(st, sh, op, for_table);
	if (st->history.shards && (slots || sh->cuts))
		slots += history_count_slots(st, sh, op) + history_count_owed(st) +
			 history_count_list(&st->history);
	if (space == SPACE_OK && slots && st->slots.nfree < slots + st->super->spare)
		space = find_spare(st, sh, op, slots);
	if (space == SPACE_NONE && op->kind == STORE_ZERO && has_tables) {
		enum growth growth =
			find_growth(st, sh, op); /* it needs none if cuts keep nothing */

		if (growth != GROWTH_SOME)
			return growth == GROWTH_NONE ? SPACE_OK : SPACE_WAIT;
	}
	/* a sweep for spare slots may have lowered what the tables need, never raised it */
	if (space == SPACE_OK && for_table)
		space = space_of(table_take_slots(st, for_table));
	return space;
}
