/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The shard pages in memory. A shard keeps its page after a DROP, as a tombstone, until another
 * shard needs the page; its table extents come and go.
 */
#include <stdlib.h>
#include <string.h>

#include "base/bits.h"
#include "base/uuid.h"
#include "engine/core/torn.h"
#include "engine/store/internal.h"

int shard_alloc(struct store *st)
{
	struct shards *s = &st->shards;

	XBD_ASSERT(!s->by_id && st->super->shards_max);
	s->by_id = st_alloc(st, XBD_SHARDS_MAX * sizeof(*s->by_id));
	s->pages = st_alloc(st, (uint64_t)st->super->shards_max * sizeof(struct shard));
	return s->by_id && s->pages ? 0 : -ENOMEM;
}

void shard_free_memory(struct store *st)
{
	for (uint32_t i = 0; i < st->shards.end; i++)
		cuts_free(st, shard_at(st, i));
	free(st->shards.by_id);
	free(st->shards.pages);
}

struct shard *shard_at(const struct store *st, uint32_t index)
{
	XBD_ASSERT(index < st->super->shards_max);
	return &st->shards.pages[index];
}

struct shard *shard_find(const struct store *st, uint32_t id)
{
	if (id >= XBD_SHARDS_MAX || !st->shards.by_id[id])
		return NULL;
	return &st->shards.pages[st->shards.by_id[id] - 1];
}

static void use_page(struct store *st, uint32_t index)
{
	struct shard *sh = shard_at(st, index);

	sh->index = sh->page.index = index;
	sh->bucket = (uint8_t)fmt_bucket_of(index);
	if (index >= st->shards.end)
		st->shards.end = index + 1;
}

struct shard *shard_create_at(struct store *st, uint32_t id, uint32_t index)
{
	struct shard *sh = shard_at(st, index);

	XBD_ASSERT(id < XBD_SHARDS_MAX && !st->shards.by_id[id] && !sh->known);
	st->shards.by_id[id] = index + 1;
	use_page(st, index);
	sh->known = true;
	list_init(&sh->changes);
	list_init(&sh->repairs);
	sh->page.shard = id;
	sh->page.used = 1;
	return sh;
}

struct shard *shard_create(struct store *st, uint32_t id)
{
	for (uint32_t i = 0; i < st->super->shards_max; i++) {
		const struct shard *sh = shard_at(st, i);

		if (!sh->known && !sh->damaged)
			return shard_create_at(st, id, i);
	}
	return NULL;
}

void shard_forget(struct store *st, struct shard *sh)
{
	struct shard blank = {.index = sh->index, .second_first = sh->second_first};

	XBD_ASSERT(sh->known && sh->page.state.retired);
	XBD_ASSERT(!sh->inflight && list_is_empty(&sh->changes) && !sh->drop);
	shard_note_forgotten(st, sh, sh->page.shard, sh->page.state.prom);
	st->shards.by_id[sh->page.shard] = 0;
	cuts_free(st, sh);
	*sh = blank;
}

void shard_note_forgotten(struct store *st, struct shard *sh, uint32_t id, uint32_t epoch)
{
	struct store_forgotten *f = &st->shards.forgotten;

	f->shard = max_u64(f->shard, id);
	f->epoch = max_u64(f->epoch, epoch);
	sh->page.gone_shard = f->shard;
	sh->page.gone_epoch = f->epoch;
}

void shard_clear_page(struct store *st, uint32_t index)
{
	XBD_ASSERT(!shard_at(st, index)->known);
	use_page(st, index);
	shard_at(st, index)->dirty = true;
}

uint32_t shard_find_promised(const struct store *st, const struct shard *sh)
{
	const struct xbd_state *s = &sh->page.state;
	struct xbd_uuid name = uuid_xor(&st->super->uuid, &s->alias);

	if (!sh->held || s->retired || s->rec.marks & XBD_MARK_THIN)
		return 0;
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++)
		if (uuid_equal(&s->rec.member[i], &name))
			return s->rec.used;
	return 0;
}

void shard_set_state(struct store *st, struct shard *sh, const struct xbd_state *state)
{
	XBD_ASSERT(sh->known);
	sh->page.state = *state;
	sh->held = true;
	sh->dirty = true;
	if (shard_find_promised(st, sh) != sh->reserve.promised)
		st->shards.reserve.is_counted = false;
}

void shard_note_torn(struct shard *sh, const struct fmt_record *rec, uint32_t blocks)
{
	if (rec->type != REC_WRITE)
		return;
	FOR_BITS (i, blocks) {
		torn_add(&sh->page.state, (struct torn_note){.version = rec->ver,
							     .first = rec->block + i,
							     .last = rec->block + i});
		sh->dirty = true;
	}
}

void shard_demote(struct store *st, struct shard *sh)
{
	struct xbd_state *s = &sh->page.state;

	XBD_ASSERT(sh->known);
	s->synced = 0;
	s->comp = 0;
	s->nlin = 0;
	s->nhist = 0;
	memset(s->lin, 0, sizeof(s->lin));
	memset(s->hist, 0, sizeof(s->hist));
	if (sh->cuts)
		cuts_lose_seals(st, sh->cuts);
	sh->dirty = true;
}

static bool is_tombstone(const struct shard *sh)
{
	for (uint32_t i = 0; i < FMT_SHARD_EXTS; i++)
		if (sh->page.ext[i])
			return false;
	return sh->page.state.retired;
}

/* Any lost page will do. A stale one may show the tombstone that the shard has replaced. */
static struct shard *take_page(struct store *st, uint32_t id)
{
	struct shard *sh = NULL;

	for (uint32_t i = 0; i < st->shards.end && (!sh || sh->known); i++) {
		struct shard *at = shard_at(st, i);

		if (at->salvaged && (!at->known || is_tombstone(at)))
			sh = at;
	}
	if (!sh)
		return NULL;
	if (sh->known)
		shard_forget(st, sh);
	sh->damaged = sh->salvaged = true;
	shard_note_forgotten(st, sh, 0, 0);
	return shard_create_at(st, id, sh->index);
}

struct shard *shard_salvage(struct store *st, uint32_t id, uint64_t gen)
{
	struct shard *sh = shard_find(st, id);

	if (!st->recover->lost_shards || id >= XBD_SHARDS_MAX || !gen || gen >= FMT_LSN_END)
		return sh;
	sh = sh ?: take_page(st, id);
	if (!sh || !sh->salvaged || gen < sh->page.gen ||
	    (gen == sh->page.gen && !is_tombstone(sh)))
		return sh;
	sh->page.gen = gen;
	memset(sh->page.ext, 0, sizeof(sh->page.ext));
	shard_set_state(st, sh,
			&(struct xbd_state){.prom = sh->page.state.prom, .slot = XBD_SLOT_NONE});
	return sh;
}
