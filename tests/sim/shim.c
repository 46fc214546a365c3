/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The functions of store.h that a replica calls: to the model, or to the real store, whose names
 * are changed by rename.h so that both fit into one program.
 */
#include <string.h>

#include "base/assert.h"
#include "mishap.h"
#include "rstore.h"
#include "snapshots.h"
#include "engine/store/repair_run.h"

static void audit_submit(struct store *st, const struct store_op *op)
{
	bool zero = op->kind == STORE_ZERO || (op->kind != STORE_WRITE && op->flags);

	if (op->kind != STORE_WRITE && op->kind != STORE_REPAIR && op->kind != STORE_ZERO &&
	    op->kind != STORE_KEEP)
		return;
	if (op->flags & STORE_F_BAD) {
		st->sim->total.placeholders++;
		if (op->kind == STORE_REPAIR && op->expect == op->ver)
			sim_fail(st->sim, "a placeholder replaces a copy of block %u", op->block);
		return;
	}
	st->sim->total.runs += store_op_is_run(op);
	for (uint32_t i = 0; i < op->count; i++)
		audit_content(st->sim, op->shard, op->block + i, store_op_of_block(op, i).ver,
			      zero ? 0 : op->crc[i]);
}

void store_submit(struct store *st, struct store_op *op)
{
	XBD_ASSERT(st->host->alive);
	if (host_dies(st->host))
		return;
	audit_submit(st, op);
	cuts_note_write(st->sim, op);
	if (st->real)
		rstore_submit(st, op);
	else
		mstore_submit(st, op);
}

void store_kick(struct store *st)
{
	if (st->real)
		rstore_kick(st);
}

const struct xbd_state *store_state(const struct store *st, uint32_t shard)
{
	int i = sim_shard_index(st->sim, shard);

	if (st->real)
		return rstore_state(st, shard);
	return i >= 0 && st->disk->shard[i].used ? &st->disk->shard[i].state : NULL;
}

size_t store_list_shards(const struct store *st, uint32_t *ids, size_t max)
{
	size_t n = 0;

	for (unsigned i = 0; i < SHARDS_HELD; i++) {
		if (!st->sim->shard_id[i] || !store_state(st, st->sim->shard_id[i]))
			continue;
		if (n < max)
			ids[n] = st->sim->shard_id[i];
		n++;
	}
	return n;
}

/* The first one from `from` on. */
static bool model_bad(const struct mshard *sh, uint32_t from, uint32_t *block, uint64_t *ver)
{
	for (uint32_t r = 0; r < sh->nregions + MSTORE_BOOK_REGIONS; r++)
		for (uint32_t i = 0; sh->region[r] && i < XBD_REGION_BLOCKS; i++) {
			if (!sh->region[r]->b[i].bad || mshard_region_start(sh, r) + i < from)
				continue;
			*block = mshard_region_start(sh, r) + i;
			*ver = sh->region[r]->b[i].ver;
			return true;
		}
	return false;
}

bool store_find_bad_block(struct store *st, uint32_t shard, uint32_t *block, uint64_t *ver)
{
	int k = sim_shard_index(st->sim, shard);

	if (st->real)
		return rstore_find_bad_block(st, shard, block, ver);
	if (k < 0 || !st->disk->any_bad || !st->disk->shard[k].used)
		return false;
	return model_bad(&st->disk->shard[k], *block, block, ver) ||
	       model_bad(&st->disk->shard[k], 0, block, ver);
}

size_t store_list_cuts(const struct store *st, uint32_t shard, uint64_t from, struct xbd_cut *out,
		       size_t max)
{
	int k = sim_shard_index(st->sim, shard);

	if (st->real)
		return real_store_list_cuts(st->real, shard, from, out, max);
	return k < 0 ? 0 : mhistory_list_cuts(&st->disk->shard[k], from, out, max);
}

bool store_holds_above(const struct store *st, uint32_t shard, uint64_t ver)
{
	int k = sim_shard_index(st->sim, shard);

	if (st->real)
		return real_store_holds_above(st->real, shard, ver);
	for (uint32_t r = 0; k >= 0 && r < st->disk->shard[k].nregions; r++)
		for (uint32_t i = 0; st->disk->shard[k].region[r] && i < XBD_REGION_BLOCKS; i++)
			if (st->disk->shard[k].region[r]->b[i].ver > ver)
				return true;
	return false;
}

bool store_has_damaged_history(const struct store *st, uint32_t shard)
{
	int k = sim_shard_index(st->sim, shard);

	if (st->real)
		return real_store_has_damaged_history(st->real, shard);
	return k >= 0 && st->disk->any_bad && mhistory_is_damaged(&st->disk->shard[k]);
}

struct store_forgotten store_forgotten(const struct store *st)
{
	return st->disk->gone;
}

void store_set_revision(struct store *st, const struct xbd_revision *revision)
{
	st->disk->revision = *revision;
}

const struct xbd_revision *store_revision(const struct store *st, bool *is_durable)
{
	*is_durable = true;
	return &st->disk->revision;
}

bool store_has_failed(const struct store *st)
{
	struct store_info info;

	store_info(st, &info);
	return info.failed;
}

bool store_is_full(const struct store *st)
{
	return false;
}

uint64_t store_free_space(const struct store *st)
{
	if (st->real)
		return rstore_free_space(st);
	return st->disk->full ? (uint64_t)st->disk->room / 2 * XBD_BLOCK_SIZE : 1ull << 30;
}

void store_info(const struct store *st, struct store_info *out)
{
	*out = (struct store_info){
		.uuid = st->disk->uuid,
		.boot = st->disk->boot,
		.crash_boot = st->disk->crash_boot,
		.slots = st->real && st->sim->history ? rstore_count_slots(st) : 1u << 20,
		.slots_free = 1u << 19,
		.shards = (uint32_t)store_list_shards(st, NULL, 0),
		.shards_max = SHARDS_HELD,
		.failed = st->disk->failed,
	};
}

void store_counters(const struct store *st, struct store_counters *out)
{
	memset(out, 0, sizeof(*out));
}

const char *store_error_text(const struct store *st)
{
	return "";
}

void shim_boot(struct host *h, void (*ready)(struct host *h))
{
	struct store *st = arena_zero(&h->sim->arena, sizeof(*st));

	*st = (struct store){.sim = h->sim, .host = h, .disk = h->disk, .gen = h->gen};
	h->store = st;
	h->disk->failed = false;
	if (h->sim->opt.real_store) {
		rstore_boot(st, ready);
		return;
	}
	h->disk->boot++;
	if (!h->disk->is_stopped)
		h->disk->crash_boot = h->disk->boot;
	h->disk->is_stopped = false;
	for (unsigned k = 0; k < h->sim->opt.shards; k++)
		cuts_note_list(h->disk, k);
	ready(h);
}

void shim_crash(struct host *h)
{
	if (h->sim->opt.real_store)
		rstore_crash(h->store);
	else
		mstore_crash(h->disk);
	h->store = NULL;
}
