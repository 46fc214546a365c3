/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The tail of the journal: records that no block calls durable (format.h, invariant 3). A block
 * whose slot lacks its data is torn, and is treated in one of two ways:
 *
 * - It is dropped, because its write may never have ended. The shard notes that (core/torn.h).
 * - It becomes a placeholder if the slot is unreadable, or if a later record proves that the write
 *   had ended. One slow write keeps all later ones in the tail, so a commit point, a SYNC or a
 *   whole cut may rely on them. The block then has its version and is damaged, which every reader
 *   and owner handles.
 *
 * REPAIR and KEEP need no proof: they end only when the next journal block calls them durable.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/store/internal.h"

/* Makes room for one more element. NULL = no memory. */
static void *grow(struct store *st, void *array, size_t count, size_t *max, size_t size)
{
	if (count < *max)
		return array;
	array = realloc(array, (2 * count + 16) * size);
	if (array)
		*max = 2 * count + 16;
	st->recover->no_memory |= !array;
	return array;
}

static void add_void(struct store *st, struct tail_void v)
{
	struct tail *t = &st->recover->replay.tail;
	struct tail_void *all = grow(st, t->voids, t->nvoids, &t->voids_max, sizeof(v));

	if (!all)
		return;
	t->voids = all;
	all[t->nvoids++] = v;
}

static void add_proof(struct store *st, struct tail_proof p)
{
	struct replay *r = &st->recover->replay;
	struct tail *t = &r->tail;
	struct tail_proof *all;

	if (p.lsn <= r->durable)
		return;
	while (t->nproofs && t->proofs[t->nproofs - 1].lsn <= r->durable)
		t->nproofs--;
	all = grow(st, t->proofs, t->nproofs, &t->proofs_max, sizeof(p));
	if (!all)
		return;
	t->proofs = all;
	all[t->nproofs++] = p;
}

void tail_free(struct tail *t)
{
	free(t->voids);
	free(t->proofs);
	*t = (struct tail){0};
}

static void scan_record(struct store *st, uint64_t lsn, const struct fmt_record *rec)
{
	struct tail *t = &st->recover->replay.tail;
	struct tail_proof p = {.lsn = lsn, .version = UINT64_MAX, .shard = rec->shard};

	if (rec->type == REC_VOID) {
		t->void_lsn[0] = min_u64(t->void_lsn[0], rec->ver);
		t->void_lsn[1] = max_u64(t->void_lsn[1], rec->ver);
		add_void(st, (struct tail_void){rec->ver, rec->block, {rec->slot, rec->crc[0]}});
		t->old_voids = t->nvoids;
	} else if (rec->type == REC_CUT && rec->block != CUT_UNSEAL && STORE_RULE(W6_CUT)) {
		add_proof(st, p); /* it has waited for all earlier changes */
	} else if (rec->type == REC_STATE && rec->len == sizeof(*rec) + sizeof(struct xbd_state) &&
		   STORE_RULE(W5_COMMITTED)) {
		memcpy(&p.version, (const uint8_t *)rec->more + offsetof(struct xbd_state, comp),
		       sizeof(p.version));
		add_proof(st, p);
	}
}

void tail_scan_records(struct store *st, uint64_t lsn, const uint8_t *body, uint32_t used)
{
	const struct fmt_record *rec;

	for (uint32_t at = 0; at + sizeof(*rec) <= used; at += rec->len) {
		rec = (const struct fmt_record *)(body + at);
		if (rec->len < sizeof(*rec) || rec->len % 8 || at + rec->len > used)
			return; /* the replay reports it */
		scan_record(st, lsn, rec);
	}
}

struct torn_blocks tail_find_void(const struct replay *r)
{
	const struct tail *t = &r->tail;
	struct torn_blocks torn = {0};

	if (r->lsn < t->void_lsn[0] || r->lsn > t->void_lsn[1] || !STORE_RULE(M7_VOID))
		return torn;
	for (const struct tail_void *v = t->voids; v < t->voids + t->old_voids; v++) {
		if (v->lsn != r->lsn || v->offset != r->offset)
			continue;
		torn.all |= v->torn.all;
		torn.damaged |= v->torn.damaged;
	}
	return torn;
}

static bool had_ended(const struct replay *r, const struct fmt_record *rec)
{
	for (size_t i = 0; i < r->tail.nproofs && rec->type == REC_WRITE; i++) {
		const struct tail_proof *p = &r->tail.proofs[i];

		if (p->shard == rec->shard && p->lsn > r->lsn && p->version >= rec->ver)
			return true;
	}
	return false;
}

/* The data in the slot is not the record's. Was it never written? Or was the block written again
 * later, and its slot given to another one? */
static bool is_missed(const struct store *st, const struct fmt_record *rec, uint32_t i)
{
	const struct shard *sh = shard_find(st, rec->shard);
	struct entry e;

	return !table_exists(st, sh, rec->block + i) || !table_find(st, sh, rec->block + i, &e) ||
	       e.ver < rec->ver;
}

struct torn_blocks tail_verify(struct store *st, const struct fmt_journal *b,
			       const struct fmt_record *rec)
{
	const struct replay *r = &st->recover->replay;
	struct torn_blocks torn = tail_find_void(r);
	uint32_t known = torn.all, unread = 0;

	XBD_ASSERT(shard_find(st, rec->shard) && rec->count <= XBD_OP_BLOCKS);
	for (uint32_t i = 0; i < rec->count; i++) {
		struct store_finding f = {FINDING_TAIL_TORN, rec->shard, rec->block + i, rec->ver};

		if (known >> i & 1)
			continue;
		if (bitmap_test(st->recover->read.unread, i)) {
			/* A later read could check only the CRC. */
			unread |= (uint32_t)STORE_RULE(W4_UNREAD) << i;
			f.kind = FINDING_DATA_UNREADABLE;
			st_add_finding(st, &f);
		} else if (!parity_repair_data(st, b, rec, i)) {
			torn.all |= 1u << i;
			if (!is_missed(st, rec, i))
				continue;
			st->recovery.dropped++;
			st_add_finding(st, &f);
		}
	}
	torn.all |= unread;
	if (torn.all == known)
		return torn;
	torn.damaged |= had_ended(r, rec) ? torn.all & ~known : unread;
	add_void(st, (struct tail_void){r->lsn, r->offset, torn});
	return torn;
}
