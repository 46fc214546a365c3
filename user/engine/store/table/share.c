/* SPDX-License-Identifier: BSD-2-Clause */
/* Offers table pages to the exports of this host, and withdraws them: see shared.h. */
#include "engine/store/table/pages.h"

void store_share_tables(struct store *st, void *(*map)(void *ctx, uint64_t bytes),
			void (*unmap)(void *ctx), void *ctx)
{
	XBD_ASSERT(!st->tables && map && unmap);
	st->table_cache.map = map;
	st->table_cache.unmap = unmap;
	st->table_cache.map_ctx = ctx;
}

bool share_alloc(struct store *st)
{
	const struct table_cache *c = &st->table_cache;
	struct tables *t = st->tables;
	void *memory = c->map ? c->map(c->map_ctx, shared_bytes(t->frames_max)) : NULL;

	if (!memory)
		return false;
	st->mem_bytes += shared_bytes(t->frames_max);
	t->shared = shared_lay_out(memory, t->frames_max);
	t->pages = t->shared.page;
	return true;
}

struct shared_head *store_describe_shared(struct store *st)
{
	struct shared_head *h = st->tables->shared.head;

	XBD_ASSERT(st->phase == PHASE_OPEN && !st->read_only);
	if (!h)
		return NULL;
	h->layout = SHARED_LAYOUT;
	h->frames = st->tables->frames_max;
	h->store = st->super->uuid;
	h->data_at = st->super->data_at;
	h->slots_before = st->slots.before;
	h->slots = st->slots.count;
	h->seed = st->super->seed;
	h->is_long = fmt_is_long(st->super);
	return h;
}

void store_admit_direct(struct store *st, uint32_t shard, uint32_t epoch, uint8_t slot)
{
	const struct shared_tables *t = &st->tables->shared;
	uint64_t gate = epoch ? shared_gate(epoch, slot) : 0;

	XBD_ASSERT(shard < XBD_SHARDS_MAX);
	if (t->head && t->gate[shard] != gate)
		__atomic_store_n(&t->gate[shard], gate, __ATOMIC_SEQ_CST);
}

/* Takes the place of a frame that is not offered there, if it can. */
static void add_to_index(const struct store *st, uint32_t frame, uint64_t key)
{
	const struct shared_tables *t = &st->tables->shared;
	uint32_t *bucket = shared_bucket(t, key), way = SHARED_WAYS;

	for (uint32_t i = 0; i < SHARED_WAYS; i++)
		if (bucket[i] == frame + 1)
			return;
	for (uint32_t i = 0; i < SHARED_WAYS; i++)
		if (!bucket[i] || !st->tables->frames[bucket[i] - 1].offered ||
		    shared_bucket(t, t->frame[bucket[i] - 1].key) != bucket)
			way = i;
	if (way == SHARED_WAYS) {
		way = frame % SHARED_WAYS;
		(void)share_withdraw(st, &st->tables->frames[bucket[way] - 1]);
	}
	__atomic_store_n(&bucket[way], frame + 1, __ATOMIC_RELAXED);
}

void share_offer(const struct store *st, struct frame *f, uint32_t shard, uint32_t page)
{
	const uint32_t frame = (uint32_t)(f - st->tables->frames);
	const uint64_t key = shared_key(shard, page);

	XBD_ASSERT(!f->offered && st->phase != PHASE_OPENING);
	__atomic_store_n(&st->tables->shared.frame[frame].key, key, __ATOMIC_RELAXED);
	__atomic_store_n(&st->tables->shared.frame[frame].last_untagged,
			 tag_last_untagged(st->super, &shard_find(st, shard)->page),
			 __ATOMIC_RELAXED);
	add_to_index(st, frame, key);
	share_renew(st, f);
}

void share_withdraw_extent(const struct store *st, uint32_t ext)
{
	for (uint32_t page = 0; page < FMT_EXT_PAGES; page++)
		(void)share_withdraw(st, cache_find(st, ext, page));
}
