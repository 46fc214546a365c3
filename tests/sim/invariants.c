/* SPDX-License-Identifier: BSD-2-Clause */
#include "invariants.h"

#include <string.h>

#include "base/uuid.h"

#define EPOCHS 64u   /* the last ones that are remembered, per shard */
#define SEQS   1024u /* ... and of each the first writes */

/* What an epoch has done. */
struct epoch {
	uint32_t epoch;
	bool recorded, served;
	struct xbd_record rec;
	uint64_t done[SEQS / 64]; /* writes completed, by sequence number */
};

struct invariants {
	struct epoch epoch[SHARDS_MAX][EPOCHS];
	uint64_t *committed[SHARDS_MAX]; /* last version completed, by block that clients touch */
};

void invariants_init(struct sim *s)
{
	s->invariants = arena_zero(&s->arena, sizeof(*s->invariants));
	for (unsigned k = 0; k < s->opt.shards; k++)
		s->invariants->committed[k] =
			arena_zero(&s->arena, s->opt.blocks * sizeof(uint64_t));
}

/* NULL = so long ago that it is forgotten. */
static struct epoch *epoch_at(struct sim *s, unsigned shard, uint32_t epoch)
{
	struct epoch *e = &s->invariants->epoch[shard][epoch % EPOCHS];

	if (e->epoch < epoch)
		*e = (struct epoch){.epoch = epoch};
	return e->epoch == epoch ? e : NULL;
}

const struct mdisk *invariants_find(const struct sim *s, unsigned shard,
				    const struct xbd_uuid *name)
{
	for (unsigned i = 0; i < NODES_MAX; i++) {
		const struct mdisk *d = s->host[i].disk;
		struct xbd_uuid is;

		if (!d || !d->shard[shard].used)
			continue;
		is = uuid_xor(&d->uuid, &d->shard[shard].state.alias);
		if (uuid_equal(&is, name))
			return atlas_whole(d) && !d->shard[shard].state.retired ? d : NULL;
	}
	return NULL;
}

bool invariants_holds(const struct mdisk *d, unsigned shard, uint32_t block, uint64_t ver)
{
	const struct mblock *b = mdisk_block(d, shard, block);

	return b && (b->ver >= ver || b->unsure);
}

uint64_t invariants_last_write(const struct sim *s, unsigned shard, uint32_t block, uint32_t epoch)
{
	uint64_t ver =
		s->invariants->committed[shard][block + s->shard_base[shard] - s->first_block];

	return XBD_VER_EPOCH(ver) == epoch ? ver : 0;
}

void invariants_forget_write(struct sim *s, unsigned shard, uint32_t block)
{
	s->invariants->committed[shard][block + s->shard_base[shard] - s->first_block] = 0;
}

/* 1, 2: what may become of promise and synced epoch. */
static void check_step(const struct mdisk *d, const struct xbd_state *was,
		       const struct xbd_state *st)
{
	if (st->synced > st->prom)
		sim_fail(d->sim, "invariant 2: node %u: synced %u > promised %u", d->host,
			 st->synced, st->prom);
	if (st->prom < was->prom)
		sim_fail(d->sim, "invariant 1: node %u: promise falls from %u to %u", d->host,
			 was->prom, st->prom);
	if (st->prom == was->prom && memcmp(&st->owner, &was->owner, sizeof(st->owner)) != 0)
		sim_fail(d->sim, "invariant 4: node %u: epoch %u is promised to two owners",
			 d->host, st->prom);
	if (st->synced > was->synced && (st->synced != st->prom || st->prom != was->prom))
		sim_fail(d->sim, "invariant 2: node %u: synced %u, was %u, with %u promised",
			 d->host, st->synced, was->synced, st->prom);
	if (st->synced < was->synced && (st->prom != was->prom || was->synced >= st->prom))
		sim_fail(d->sim, "invariant 2: node %u: synced falls from %u to %u in epoch %u",
			 d->host, was->synced, st->synced, st->prom);
}

static void note_record(struct sim *s, unsigned shard, const struct xbd_record *rec)
{
	const struct epoch *e, *last = NULL;

	for (uint32_t epoch = rec->bal - 1; epoch && (e = epoch_at(s, shard, epoch)); epoch--) {
		last = !last && e->recorded ? e : last;
		if (last && e->served) {
			pairs_note_record(s, rec, &last->rec, &e->rec);
			return;
		}
	}
}

/* 4, 7: a record is accepted. */
static void check_record(struct mdisk *d, unsigned shard, const struct xbd_record *rec)
{
	struct epoch *e = epoch_at(d->sim, shard, rec->bal);
	struct xbd_record marked = *rec;
	unsigned synced = 0;

	marked.marks |= XBD_MARK_BOOK; /* which may be added within a ballot */
	if (e && e->recorded && memcmp(&e->rec, &marked, sizeof(marked)) != 0)
		sim_fail(d->sim, "invariant 4: two records of ballot %u", rec->bal);
	if (e && !e->recorded && rec->bal && pairs_change(d->sim) && !d->sim->play)
		note_record(d->sim, shard, rec);
	if (e) {
		e->recorded = true;
		e->rec = marked;
	}
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++) {
		const struct mdisk *m;

		if (!(rec->d_mask >> i & 1))
			continue;
		m = invariants_find(d->sim, shard, &rec->member[i]);
		synced += !m || m->shard[shard].state.synced == rec->bal ||
			  m->shard[shard].state.prom > rec->bal; /* it has gone on since */
	}
	if (synced < rec->w)
		sim_fail(d->sim,
			 "invariant 7: node %u accepts record %u with %u of %u stores synced",
			 d->host, rec->bal, synced, rec->w);
}

/* 12: all that the complete point covers is committed, and the store has it. */
static void check_complete_point(struct mdisk *d, unsigned shard, uint64_t from, uint64_t comp)
{
	struct sim *s = d->sim;
	const struct epoch *e = epoch_at(s, shard, XBD_VER_EPOCH(comp));
	uint64_t seq = XBD_VER_EPOCH(from) == XBD_VER_EPOCH(comp) ? XBD_VER_SEQ(from) : 0;

	/* a script may have let its numbers jump */
	while (e && XBD_VER_SEQ(comp) < SEQS && ++seq <= XBD_VER_SEQ(comp))
		if (!(e->done[seq / 64] >> seq % 64 & 1))
			sim_fail(s,
				 "invariant 12: node %u: write %u.%lu is not complete, its "
				 "complete point is %u.%lu",
				 d->host, e->epoch, (unsigned long)seq, e->epoch,
				 (unsigned long)XBD_VER_SEQ(comp));
	for (uint32_t b = 0; b < s->opt.blocks; b++) {
		uint64_t ver = s->invariants->committed[shard][b];
		uint32_t block = s->first_block + b - s->shard_base[shard];

		if (ver && ver <= comp && !invariants_holds(d, shard, block, ver))
			sim_fail(s,
				 "invariant 12: node %u: complete up to %u.%lu, but block %u lacks "
				 "%u.%lu",
				 d->host, XBD_VER_EPOCH(comp), (unsigned long)XBD_VER_SEQ(comp), b,
				 XBD_VER_EPOCH(ver), (unsigned long)XBD_VER_SEQ(ver));
	}
}

void invariants_state(struct mdisk *d, unsigned shard, const struct xbd_state *st)
{
	const struct mshard *sh = &d->shard[shard];
	const struct xbd_state *was = &sh->state;

	if (d->sim->blind || !sh->used || st->retired || was->retired || !atlas_whole(d))
		return;
	check_step(d, was, st);
	if (st->rec.bal == st->prom && memcmp(&st->rec, &was->rec, sizeof(st->rec)) != 0)
		check_record(d, shard, &st->rec);
	if (!d->witness && (st->comp != was->comp || st->synced != was->synced))
		check_complete_point(d, shard, was->comp, st->comp);
}

void invariants_write(const struct mdisk *d, unsigned shard, uint32_t block, uint64_t ver)
{
	uint32_t prom = d->shard[shard].state.prom;

	if (XBD_VER_EPOCH(ver) != prom && !d->sim->blind)
		sim_fail(d->sim,
			 "invariant 1: node %u: block %u takes a write of epoch %u, %u is promised",
			 d->host, block, XBD_VER_EPOCH(ver), prom);
}

void invariants_repair(const struct mdisk *d, unsigned shard, uint32_t block, uint64_t ver)
{
	const struct mblock *b = mdisk_block(d, shard, block);

	if (!d->sim->blind && b && !b->unsure && ver < b->ver &&
	    XBD_VER_EPOCH(b->ver) == d->shard[shard].state.prom)
		sim_fail(d->sim, "invariant 18: node %u: a repair lowers block %u from %u.%lu",
			 d->host, block, XBD_VER_EPOCH(b->ver), (unsigned long)XBD_VER_SEQ(b->ver));
}

/* This store has the record of the epoch, or had it and has gone on, or is gone. */
static bool accepted(const struct sim *s, unsigned shard, const struct xbd_uuid *name,
		     uint32_t epoch)
{
	const struct mdisk *d = invariants_find(s, shard, name);

	return !d || d->shard[shard].state.rec.bal == epoch || d->shard[shard].state.prom > epoch;
}

static bool majority(const struct sim *s, unsigned shard, const struct xbd_uuid *uuids,
		     const struct xbd_uuid *witness, uint32_t epoch)
{
	unsigned all = 0, here = 0;

	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++) {
		if (uuid_zero(&uuids[i]))
			continue;
		all++;
		here += accepted(s, shard, &uuids[i], epoch);
	}
	if (!uuid_zero(witness)) {
		all++;
		here += accepted(s, shard, witness, epoch);
	}
	return 2 * here > all;
}

void invariants_serving(struct sim *s, unsigned shard, uint32_t epoch)
{
	struct epoch *e = epoch_at(s, shard, epoch);
	const struct xbd_record *r;

	if (!e || s->blind)
		return;
	r = &e->rec;
	e->served = true;
	if (!e->recorded)
		sim_fail(s, "invariant 8: epoch %u is served, and no store has its record", epoch);
	if (!majority(s, shard, r->member, &r->witness, epoch))
		sim_fail(s, "invariant 8: epoch %u is served without a majority of its members",
			 epoch);
	if (!majority(s, shard, r->base,
		      uuid_zero(&r->base_witness) ? &r->witness : &r->base_witness, epoch))
		sim_fail(s, "invariant 8: epoch %u is served without a majority of the old members",
			 epoch);
}

/* One more store of D that is synced in this epoch and has the write. */
static bool has_write(const struct sim *s, unsigned shard, const struct xbd_uuid *name,
		      uint32_t block, uint32_t count, uint64_t ver)
{
	const struct mdisk *d = invariants_find(s, shard, name);
	const struct xbd_state *st;

	if (!d)
		return true; /* a fault took it away since */
	st = &d->shard[shard].state;
	if (st->synced != XBD_VER_EPOCH(ver) && st->prom <= XBD_VER_EPOCH(ver))
		return false;
	for (uint32_t i = 0; i < count; i++)
		if (!invariants_holds(d, shard, block + i, ver) &&
		    !erratic_has_noted(d, shard, block + i, ver))
			return false;
	return true;
}

static void commit(struct sim *s, unsigned shard, struct epoch *e, uint32_t block, uint32_t count,
		   uint64_t ver)
{
	uint32_t b = s->shard_base[shard] + block - s->first_block;

	if (e && XBD_VER_SEQ(ver) < SEQS)
		e->done[XBD_VER_SEQ(ver) / 64] |= 1ull << XBD_VER_SEQ(ver) % 64;
	for (uint32_t i = b; i < b + count && i < s->opt.blocks; i++)
		if (s->invariants->committed[shard][i] < ver)
			s->invariants->committed[shard][i] = ver;
}

void invariants_complete(struct sim *s, unsigned shard, uint32_t block, uint32_t count,
			 uint64_t ver)
{
	struct epoch *e = epoch_at(s, shard, XBD_VER_EPOCH(ver));
	unsigned have = 0;

	commit(s, shard, e, block, count, ver);
	if (!e || !e->recorded || s->blind)
		return;
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++)
		if (e->rec.d_mask >> i & 1)
			have += has_write(s, shard, &e->rec.member[i], block, count, ver);
	if (have < e->rec.w)
		sim_fail(s,
			 "invariant 5: write %u.%lu of blocks %u+%u is complete with %u of %u "
			 "stores",
			 XBD_VER_EPOCH(ver), (unsigned long)XBD_VER_SEQ(ver), block, count, have,
			 e->rec.w);
}
