/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The operation CUT, and what other operations do to cuts. Like a DROP, a CUT waits for the earlier
 * changes of its shard, and later ones wait for it: replay meets them in the same order.
 */
#include <string.h>

#include "engine/store/internal.h"

/* A KEEP or REPAIR that waits for the history of its block. */
struct change_lookup {
	struct lookup lookup;
	struct txn *txn;
};

static bool is_addition(const struct store_op *op)
{
	return !(op->flags & (STORE_F_SEAL | STORE_F_DROP));
}

/* 0, a negative error, or 1 if the operation changes something. */
static int check_cut(const struct store_op *op, const struct shard *sh)
{
	const struct cut *cut = cuts_find(sh, op->cut);

	if (!cut_is_valid(op->cut))
		return -EINVAL;
	if (op->flags & STORE_F_DROP)
		return cut != NULL;
	if (op->flags & STORE_F_SEAL)
		return cut ? !cut->whole : -ENODATA;
	if (cut)
		return 0;
	return sh->cuts && sh->cuts->count >= XBD_SHARD_CUTS_MAX ? -ENOSPC : 1;
}

/* Invariants 18, 21 and 24. */
static bool needs_checkpoint(const struct store *st, const struct store_op *op,
			     const struct shard *sh)
{
	const struct cut *cut = cuts_find(sh, op->cut);

	if (op->flags & STORE_F_DROP)
		return false;
	if (!cut)
		return st->unmerged && table_holds_above(st, sh, op->cut) &&
		       STORE_RULE(M4_LATE_CUT);
	return (cut->late && cut->lsn > st->checkpoint.lsn && STORE_RULE(H3_LATE_CUT)) ||
	       (cut->lost && st->history.loss != LOSS_NONE);
}

/* Each checkpoint writes the list of cuts anew. */
static bool has_space(const struct store *st)
{
	return st->slots.nfree + st->slots.held >= 2 * history_count_list(&st->history) + 4;
}

bool cut_start(struct store *st, struct store_op *op)
{
	struct shard *sh = shard_find(st, op->shard);
	int err;

	if (sh && sh->drop) {
		txn_park_op(sh->drop, op);
		return true;
	}
	err = sh && sh->held ? check_cut(op, sh) : -XBD_ENOTFOUND;
	st->checkpoint.wanted |= sh && sh->cuts && sh->cuts->repaired; /* a fill has ended */
	if (err <= 0) {
		st_finish_op(st, op, err);
		return true;
	}
	if (needs_checkpoint(st, op, sh)) {
		st->checkpoint.wanted = true;
		QUEUE_PUSH(&st->history.seals, op);
		return true;
	}
	err = !is_addition(op) ? 0 : has_space(st) ? table_raise_format(st) : -ENOSPC;
	if (err && err != -EAGAIN) {
		st_finish_op(st, op, err);
		return true;
	}
	return !err && shard_start_alone(st, sh, op);
}

bool cut_log(struct store *st, struct txn *t)
{
	const struct store_op *op = t->op;
	struct cut *cut = cuts_find(t->sh, op->cut);
	struct fmt_record *r;

	XBD_ASSERT(t->sh->drop == t && !t->waits);
	if (op->flags & STORE_F_SEAL && cut && cut->stale_seal) { /* the owner fills it again */
		cut->stale_seal = false;
		txn_finish(st, t, -ENODATA);
		return true;
	}
	if (!journal_make_space(st, sizeof(*r)))
		return false;
	t->cut_change = op->flags & STORE_F_DROP ? CUT_DROP : CUT_SEAL;
	if (is_addition(op)) {
		if (!t->sh->cuts)
			table_freeze_batch(st, t->sh);
		if (!cuts_prepare(st, t->sh)) {
			txn_finish(st, t, -ENOMEM);
			return true;
		}
		t->cut_change = table_holds_above(st, t->sh, op->cut) ? CUT_ADD_LATE : CUT_ADD;
	}
	r = journal_add_record(st, REC_CUT, op->shard, sizeof(*r));
	r->block = t->cut_change;
	r->ver = op->cut;
	journal_add_txn(st, t);
	return true;
}

/*
 * The block gets version op->ver in all views from there on: after a KEEP, up to the first version
 * above its cut. The cuts that see op->ver already are not changed.
 */
static void find_range(const struct store *st, struct txn *t, const struct kept_set *set,
		       const struct fmt_table *live)
{
	const struct store_op *op = t->op;
	uint32_t entry = op->block % fmt_entries(st->super);
	uint64_t above = live->entry[entry].ver, beyond = above;
	bool held = !op->ver;

	for (uint32_t i = set->kept.count; i--;) {
		const struct fmt_kept *k = &set->kept.at[i].kept;

		if (k->entry != entry)
			continue;
		held |= k->ver == op->ver;
		above = k->ver > op->ver ? k->ver : above;
		beyond = k->ver > op->cut ? k->ver : beyond;
	}
	t->changed_from = held ? above : op->ver;
	t->changed_to = op->kind == STORE_KEEP ? beyond : UINT64_MAX;
}

static void handle_found(struct store *st, struct lookup *l, const struct fmt_table *live)
{
	struct change_lookup *c = container_of(l, struct change_lookup, lookup);
	struct txn *t = c->txn;

	t->ios--;
	if (live) {
		find_range(st, t, &l->set, live);
		list_append(&st->txns.startable, &t->step);
	} else {
		txn_finish(st, t, l->err);
	}
	work_free(c);
}

static void release(void *work)
{
	lookup_free(&((struct change_lookup *)work)->lookup);
}

bool cut_find_changed(struct store *st, struct txn *t, uint64_t live)
{
	struct change_lookup *c;

	if (!t->sh->cuts || t->op->block >= XBD_BOOK_AT || t->op->ver == live)
		return true;
	if (t->op->ver > live) {
		t->changed_from = t->op->ver;
		t->changed_to = UINT64_MAX;
		return true;
	}
	c = work_alloc(st, sizeof(*c), release);
	if (!c) {
		txn_finish(st, t, -ENOMEM);
		return false;
	}
	c->txn = t;
	c->lookup = (struct lookup){
		.sh = t->sh, .block = t->op->block, .count = 1, .done = handle_found};
	t->ios++;
	lookup_start(st, &c->lookup);
	return false;
}

void cut_log_unseal(struct store *st, const struct txn *t)
{
	struct fmt_record *r;

	if (!t->changed_to || !t->sh->cuts ||
	    !cuts_any_whole(t->sh->cuts, t->changed_from, t->changed_to))
		return;
	r = journal_add_record(st, REC_CUT, t->op->shard, sizeof(*r));
	r->block = CUT_UNSEAL;
	r->ver = t->changed_from;
	memcpy(r->crc, &t->changed_to, sizeof(r->crc));
}
