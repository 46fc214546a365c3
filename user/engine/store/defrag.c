/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/store/defrag.h"

#include <errno.h>
#include <stdlib.h>

#include "base/time.h"
#include "engine/store/internal.h"

#define LOOKS_MAX 64u /* chunks looked at in one tick, so that it is short */

int defrag_init(struct defrag *d, struct store *st, uint64_t rate)
{
	*d = (struct defrag){.st = st, .rate = rate, .limits_wear = !st->disk->rotational};
	d->buf = aligned_alloc(FMT_PAGE, CHUNK_BLOCKS * FMT_PAGE);
	return d->buf ? 0 : -ENOMEM;
}

void defrag_free(struct defrag *d)
{
	free(d->buf);
	d->buf = NULL;
}

/* The spare slots are for clients that overwrite, and for repairs. */
static bool has_space(const struct store *st)
{
	return !st->failed && !st->thin.full &&
	       st->slots.nfree >= (uint64_t)st->super->spare + CHUNK_BLOCKS;
}

static bool may_move(const struct defrag *d)
{
	return has_space(d->st) && (!d->limits_wear || d->st->scatter.credit >= CHUNK_BLOCKS);
}

/*
 * How often is the next block with data not in the next slot, plus one? Holes between them do not
 * count: no move gets rid of those. CHUNK_BLOCKS if the table page is not in memory.
 */
static uint32_t count_runs(const struct store *st, uint32_t shard, uint32_t block)
{
	const struct shard *sh = shard_find(st, shard);
	uint64_t next = 0;
	uint32_t runs = 0;

	for (uint32_t i = 0; sh && sh->held && i < CHUNK_BLOCKS; i++) {
		struct entry e;

		if (!table_find(st, sh, block + i, &e))
			return CHUNK_BLOCKS;
		if (!slot_is_real(e.slot))
			continue;
		runs += (e.slot & ~SLOT_BAD) != next;
		next = (e.slot & ~SLOT_BAD) + 1;
	}
	return runs;
}

static void handle_read(struct store_op *op)
{
	struct defrag *d = op->owner;

	XBD_ASSERT(d->busy == 1 && !d->is_read);
	d->busy = 0;
	d->is_read = !op->res;
}

/* Whatever became of it: a block that did not move is where it was. */
static void handle_moved(struct store_op *op)
{
	struct defrag *d = op->owner;

	XBD_ASSERT(d->busy);
	d->busy--;
}

static void read_next_chunk(struct defrag *d, uint64_t now_ns)
{
	uint32_t shard, block;

	for (uint32_t i = 0; i < LOOKS_MAX && scatter_take_chunk(&d->st->scatter, &shard, &block);
	     i++) {
		if (!may_move(d) || count_runs(d->st, shard, block) <= CHUNK_RUNS_MAX)
			continue;
		d->read = (struct store_op){.kind = STORE_READ,
					    .flags = STORE_F_DEFRAG,
					    .shard = shard,
					    .block = block,
					    .count = CHUNK_BLOCKS,
					    .buf = d->buf,
					    .blocks = d->blocks,
					    .done = handle_read,
					    .owner = d};
		d->busy = 1;
		d->next_ns = now_ns + CHUNK_BLOCKS * (uint64_t)FMT_PAGE * NS_S / d->rate;
		store_submit(d->st, &d->read);
		return;
	}
}

/* An operation for each block that has data and is not damaged; returns how many. */
static uint32_t prepare_moves(struct defrag *d)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < CHUNK_BLOCKS; i++) {
		const struct store_block *b = &d->blocks[i];

		if (b->flags)
			continue;
		XBD_ASSERT(b->ver && b->crc);
		d->move[n++] = (struct store_op){.kind = STORE_REPAIR,
						 .flags = STORE_F_DEFRAG,
						 .shard = d->read.shard,
						 .block = d->read.block + i,
						 .count = 1,
						 .ver = b->ver,
						 .expect = b->ver,
						 .buf = d->buf + (size_t)i * FMT_PAGE,
						 .crc = &b->crc,
						 .done = handle_moved,
						 .owner = d};
	}
	return n;
}

/*
 * Slots for `n` moves, as a write of that many blocks would get them; returns in how many runs.
 * They are free again afterwards, so that no write ever waits for them. The search for free slots
 * has passed them, and so others hardly take them before the moves do.
 */
static uint32_t choose_slots(struct defrag *d, uint32_t n)
{
	uint32_t runs = 0;

	for (uint32_t at = 0; at < n; runs++) {
		uint64_t slot;

		for (uint32_t left = slots_take(d->st, n - at, &slot); left; left--)
			d->move[at++].slot = slot++;
	}
	for (uint32_t i = 0; i < n; i++)
		slots_give(d->st, d->move[i].slot, 1);
	return runs;
}

static void move_chunk(struct defrag *d)
{
	uint32_t n = prepare_moves(d), runs = count_runs(d->st, d->read.shard, d->read.block);

	d->is_read = false;
	if (!n || runs <= CHUNK_RUNS_MAX || !may_move(d) ||
	    choose_slots(d, n) > (d->limits_wear ? runs / 2 : runs - 1))
		return;
	d->st->scatter.credit -= min_u64(d->st->scatter.credit, n);
	d->busy = n;
	for (uint32_t i = 0; i < n; i++)
		store_submit(d->st, &d->move[i]);
}

void defrag_tick(struct defrag *d, uint64_t now_ns)
{
	if (now_ns < defrag_deadline(d))
		return;
	if (d->is_read)
		move_chunk(d);
	else
		read_next_chunk(d, now_ns);
}

uint64_t defrag_deadline(const struct defrag *d)
{
	if (d->busy || !d->rate)
		return UINT64_MAX;
	if (d->is_read)
		return 0;
	return d->st->scatter.count ? d->next_ns : UINT64_MAX;
}
