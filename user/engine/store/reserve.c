/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/store/reserve.h"

#define OVERCOMMITTED_SHARE 4u
#define TABLE_SHARE	    64u	       /* tables in the data zone take less of a written shard */
#define AMPLE_SLOTS	    (1u << 18) /* more than a shard writes between two reports */
#define RECOUNT_BLOCKS	    (1u << 24) /* in one update, so that requests do not wait for it */
#define RECOUNT_SHARDS	    64u

static uint32_t count_kept(const struct shard *sh)
{
	uint64_t kept = 0;

	for (uint32_t i = 0; sh->cuts && i < sh->cuts->count; i++)
		kept += sh->cuts->at[i].kept;
	return (uint32_t)min_u64(kept, UINT32_MAX);
}

static uint32_t count_data(const struct store *st, const struct shard *sh)
{
	uint32_t per = fmt_ext_blocks(st->super), data = 0;

	for (uint32_t at = 0; at < XBD_BLOCKS_END; at += per)
		data += table_exists(st, sh, at) ? table_count_named(st, sh, at / per) : 0;
	return data;
}

/* The data of shards whose promise is unchanged is recounted in turn, up to `budget` blocks. */
static void count_shards(struct store *st, uint64_t budget)
{
	struct store_reserve *all = &st->shards.reserve;
	uint32_t first = all->next;

	*all = (struct store_reserve){.is_counted = true, .next = first};
	for (uint32_t i = 0; i < st->shards.end; i++) {
		struct shard *sh = shard_at(st, (first + i) % st->shards.end);
		struct shard_reserve *own = &sh->reserve;
		uint32_t promised = shard_find_promised(st, sh);

		if (promised && budget) {
			budget -=
				min_u64(budget, max_u64(promised, RECOUNT_BLOCKS / RECOUNT_SHARDS));
			own->data = count_data(st, sh);
			all->next = sh->index + 1;
		} else if (promised && !own->promised) {
			own->data = count_data(st, sh);
		}
		own->promised = promised;
		own->kept = promised ? count_kept(sh) : 0;
		all->promised += promised;
		all->slots += shard_count_reserved(sh);
	}
}

void store_update_reserve(struct store *st)
{
	count_shards(st, RECOUNT_BLOCKS);
}

/* An overcommitted store cannot keep its promises, and must still be used and healed. */
static uint64_t sum_up(struct store *st, const struct shard *without)
{
	const struct store_reserve *all = &st->shards.reserve;
	uint64_t capacity = fmt_slots(st->super) - st->super->spare, slots;

	if (!all->is_counted)
		count_shards(st, 0);
	slots = all->slots - (without ? shard_count_reserved(without) : 0);
	if (all->promised - (without ? without->reserve.promised : 0) > capacity)
		slots = min_u64(slots, capacity / OVERCOMMITTED_SHARE);
	return slots + (fmt_is_mapped(st->super) ? slots / TABLE_SHARE : 0);
}

/* Slots under discard are as good as free. */
static uint64_t count_available(const struct store *st)
{
	uint64_t nfree = st->slots.nfree + st->slots.held;

	return nfree - min_u64(nfree, st->super->spare);
}

uint64_t store_free_space(const struct store *st)
{
	uint64_t back = reserve_count_kept_back(st), available = count_available(st);

	if (st->thin.stalled || available < back || extents_are_short(st))
		return 0;
	return (available - back) * FMT_PAGE;
}

/* Without cuts, a shard cannot take more than it was promised. */
static bool is_self_limited(const struct shard *sh)
{
	return sh->reserve.promised && !(sh->cuts && sh->cuts->count);
}

uint32_t reserve_count_own(const struct shard *sh)
{
	uint32_t own = shard_count_reserved(sh);

	return own - (uint32_t)min_u64(own, sh->cuts ? sh->cuts->dropped_kept : 0);
}

bool reserve_is_reached(struct store *st, const struct shard *sh, const struct store_op *op,
			uint64_t slots)
{
	uint64_t reserved = sum_up(st, NULL), slack;

	if (!reserved || is_self_limited(sh) || op->urgency == STORE_URGENT ||
	    reserve_count_own(sh) >= op->count + (uint64_t)sh->inflight * XBD_OP_BLOCKS)
		return false;
	slack = reserve_count_kept_back(st) / (op->urgency == STORE_LATE ? 4 : 2);
	return count_available(st) < slots + reserved + slack;
}

/* Shards of one volume get the same figure while that is ample, so that they share a reply. */
static uint64_t find_room(struct store *st, const struct shard *sh, uint64_t free_slots)
{
	uint64_t shared = free_slots - min_u64(free_slots, sum_up(st, NULL)), most = free_slots;

	if (st->shards.reserve.slots <= count_available(st) && !st->thin.stalled &&
	    !extents_are_short(st))
		most = count_available(st); /* the promises hold, so their writes cannot fail */
	if (is_self_limited(sh))
		return most;
	return shared >= AMPLE_SLOTS ? shared : min_u64(shared + reserve_count_own(sh), most);
}

struct store_room store_find_room(struct store *st, uint32_t shard)
{
	const struct shard *sh = shard_find(st, shard);
	uint64_t free_slots = store_free_space(st) / FMT_PAGE;

	return (struct store_room){
		.blocks = sh ? find_room(st, sh, free_slots) : free_slots,
		.reserved = sum_up(st, sh),
	};
}
