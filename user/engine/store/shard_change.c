/* SPDX-License-Identifier: BSD-2-Clause */
/* The operations STATE and DROP: they change the durable state of a shard. */
#include <string.h>

#include "engine/store/internal.h"

static bool has_tables(const struct shard *sh)
{
	for (uint32_t i = 0; i < FMT_SHARD_EXTS; i++)
		if (sh->page.ext[i])
			return true;
	return false;
}

/* Gives the page of the retired shard `old` to shard `id`. *wait: not yet. NULL = no page. */
static struct shard *replace_retired(struct store *st, uint32_t id, uint32_t old, bool *wait)
{
	struct shard *sh = shard_find(st, old);

	if (!sh || !sh->held || !sh->page.state.retired || sh->inflight || has_tables(sh))
		return NULL;
	/* the journal must not hold records of both (format.h, invariant 11) */
	*wait = sh->dirty || st->checkpoint.running;
	st->checkpoint.wanted = *wait;
	if (*wait)
		return NULL;
	shard_forget(st, sh);
	sh = shard_create_at(st, id, sh->index);
	shard_note_forgotten(st, sh, 0, 0);
	return sh;
}

static uint32_t state_record_len(void)
{
	return (uint32_t)(sizeof(struct fmt_record) + sizeof(struct xbd_state));
}

static void log_state(struct store *st, struct txn *t, uint8_t type)
{
	struct fmt_record *r = journal_add_record(st, type, t->sh->page.shard, state_record_len());

	XBD_ASSERT(type == REC_STATE || type == REC_DROP);
	r->slot = t->sh->index;
	r->ver = (uint64_t)t->sh->page.gone_epoch << 32 | t->sh->page.gone_shard;
	memcpy(r->more, t->op->state, sizeof(struct xbd_state));
	journal_add_txn(st, t);
	st->journal.state_lsn = t->lsn;
}

bool shard_start_state(struct store *st, struct store_op *op)
{
	struct shard *sh = shard_find(st, op->shard);
	struct txn *t;
	int err;

	if (sh && sh->drop) {
		txn_park_op(sh->drop, op);
		return true;
	}
	err = shard_state_has_book(op->state) ? table_raise_format(st) : 0;
	if (err && err != -EAGAIN) {
		st_finish_op(st, op, err);
		return true;
	}
	if (err || st->txns.busy == TXN_MAX || !journal_make_state_space(st, state_record_len()))
		return false;
	if (!sh) {
		bool wait = false;

		sh = op->shard < XBD_SHARDS_MAX ? shard_create(st, op->shard) : NULL;
		if (!sh && op->block && op->shard < XBD_SHARDS_MAX)
			sh = replace_retired(st, op->shard, op->block - 1, &wait);
		if (wait)
			return false;
		if (!sh) {
			st_finish_op(st, op, op->shard < XBD_SHARDS_MAX ? -ENOSPC : -EINVAL);
			return true;
		}
	}
	t = txn_get(st, op, sh);
	log_state(st, t, REC_STATE);
	if (!sh->page.gen) {
		sh->page.gen = t->lsn;
		st->journal.buckets[0] = (uint16_t)t->lsn;
	}
	return true;
}

bool shard_start_alone(struct store *st, struct shard *sh, struct store_op *op)
{
	uint32_t waits = sh->inflight;
	struct txn *t = txn_get(st, op, sh);

	if (!t)
		return false;
	sh->drop = t;
	t->waits = waits;
	if (!waits)
		list_append(&st->txns.startable, &t->step);
	return true;
}

bool shard_start_drop(struct store *st, struct store_op *op)
{
	struct shard *sh = shard_find(st, op->shard);

	if (!sh) {
		st_finish_op(st, op, -XBD_ENOTFOUND);
		return true;
	}
	if (sh->drop) {
		txn_park_op(sh->drop, op);
		return true;
	}
	return shard_start_alone(st, sh, op);
}

bool shard_log_drop(struct store *st, struct txn *t)
{
	XBD_ASSERT(t->sh->drop == t && !t->waits);
	if (!journal_make_state_space(st, state_record_len()))
		return false;
	log_state(st, t, REC_DROP);
	return true;
}
