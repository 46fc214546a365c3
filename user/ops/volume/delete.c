/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/delete.h"

#include "base/guard.h"
#include "base/plural.h"
#include "control/meta/snapshot.h"
#include "control/query/ancestry.h"
#include "control/query/last_user.h"
#include "control/query/look_up.h"
#include "control/query/mirrors.h"
#include "engine/health/backups.h"
#include "ops/next_step.h"
#include "ops/volume/closed.h"
#include "ops/volume/rename.h"
#include "ops/volume/shards.h"

static bool is_in_the_way(const struct xbd_book_snapshot *s, unsigned flags)
{
	return !(s->flags & XBD_SNAPSHOT_HIDDEN) &&
	       (s->holds[0] || !(backup_owns_snapshot(s->name) || undo_owns_snapshot(s->name) ||
				 (flags & DELETE_ROUNDS && mirror_is_round(s))));
}

int delete_check_snapshots(struct op *op, unsigned flags)
{
	AUTO(book_blocks) book = {0};
	unsigned n = 0;
	int unsure;

	/* Holds cannot be released without a majority, and a later check reports its absence. */
	if (flags & DELETE_SNAPSHOTS && (flags & DELETE_FORCE || meta_is_hidden(&op->v)))
		return 0;
	if (flags & DELETE_SNAPSHOTS)
		return GUARD(DELETE_UNHELD,
			     book_check_unheld(op->cl, &op->nodes, &op->v, NULL) == -EBUSY)
			       ? -EBUSY
			       : 0;
	unsure = book_read_snapshots(op->cl, &op->nodes, &op->v, &book);
	for (size_t i = 0; unsure >= 0 && i < book.n; i++)
		n += is_in_the_way(&book.at[i].snapshot, flags);
	if (GUARD(DELETE_NO_SNAPSHOTS, n))
		return cluster_fail(
			op->cl, -ERR_HAS_SNAPSHOTS,
			"volume %s has %u snapshot%s: add --with-snapshots to delete all",
			op->v.name, n, PLURAL(n));
	if (!GUARD(DELETE_SURE, unsure))
		return 0;
	return cluster_fail(op->cl, -ENOTCONN,
			    "volume %s may have snapshots (%s): add --with-snapshots to delete "
			    "it anyway",
			    op->v.name, op->cl->why);
}

/* A kept copy is deleted with its record, so that it never serves a client. */
static int check_unmirrored(struct op *op, unsigned flags)
{
	struct xbd_book_mirror m;

	if (flags & DELETE_MIRRORED || (flags & DELETE_ROUNDS && !mirror_read(op->cl, &op->v, &m) &&
					m.flags & XBD_MIRROR_ENDED && m.count == 1))
		return 0;
	return GUARD(DELETE_UNMIRRORED, mirror_check_none(op->cl, &op->v));
}

/* It comes last, so that a caller that then adds --force overrides nothing else. */
static int check_last_user(struct op *op, const struct copies *c, unsigned flags)
{
	if (flags & DELETE_FORCE || meta_is_hidden(&op->v) || copies_are_destroyed(c))
		return 0;
	return GUARD(DELETE_NEEDS_CLOSE, last_user_check(op->cl, &op->nodes, c, false));
}

static uint64_t count_held(const struct copies *c)
{
	uint64_t n = 0;

	FOR_ALL_SLOTS (c->v, i, k)
		n += !c->of[i][k].here || c->of[i][k].held;
	return n;
}

/* A refusal that has dropped nothing must not turn into a deletion later. Returns an error. */
static int withdraw_refused(struct op *op, const struct copies *before, int err)
{
	const struct failure first = cluster_save_failure(op->cl, err);
	AUTO(copies) now = {0};

	if (!copies_ask(&now, op->cl, &op->nodes, &op->v) &&
	    count_held(&now) >= count_held(before) &&
	    GUARD(DELETE_WITHDRAWN, !intent_remove(op->cl, INTENT_DELETE, &op->v.uuid)))
		return cluster_restore_failure(op->cl, &first);
	if (err == -EBUSY)
		return cluster_fail(op->cl, -EAGAIN,
				    "volume %s is in use, but its deletion has begun: stop the "
				    "export, and repeat this command",
				    op->v.name);
	return cluster_fail(op->cl, err,
			    "%s; the deletion of volume %s has begun: repeat this command",
			    first.why, op->v.name);
}

static int record_intents(struct op *op, const struct copies *replicas, unsigned flags,
			  bool is_resumed)
{
	const struct meta_intent review = intent_for_review(&op->v);
	struct meta_intent i = intent_for(op, INTENT_DELETE);
	struct commit c = op_commit(op);

	i.deletion.epoch = copies_epoch(replicas, 0);
	i.deletion.with_snapshots = flags & DELETE_SNAPSHOTS;
	commit_expect_volume(&c, &op->v);
	if (meta_is_clone(&op->v))
		commit_set_intent(&c, &review);
	if (!is_resumed)
		commit_set_intent(&c, &i);
	return commit_apply(&c);
}

static int retire_shards(struct op *op)
{
	struct commit c = op_commit(op);
	struct permit permit;

	commit_expect_volume(&c, &op->v);
	return commit_permit(&c, &op->v.uuid, &permit) ?: shards_retire(op, &permit);
}

static int delete_record(struct op *op, const struct copies *replicas)
{
	static const enum intent_kind ended[] = {INTENT_DELETE, INTENT_SILENT, INTENT_RETENTION,
						 INTENT_SPACE, INTENT_LABEL};
	const struct meta_intent purge = intent_for(op, INTENT_PURGE);
	struct commit c = op_commit(op);
	int err;

	if (shards_may_remain(op))
		commit_set_intent(&c, &purge);
	commit_delete_volume(&c, &op->v);
	for (size_t k = 0; k < sizeof(ended) / sizeof(*ended); k++)
		commit_clear_intent(&c, ended[k], &op->v.uuid);
	/* Its replicas could still be opened, so after a restore its name must be in doubt. */
	if (GUARD(FORCED_DELETE_REVISION, shards_check_retire(op, replicas, false)))
		commit_list_rename(&c, &op->v.uuid, "");
	err = commit_apply(&c);
	if (!err)
		return 0;
	return cluster_fail(op->cl, err,
			    "%s; the data of volume %s is deleted, but its record may remain",
			    op->cl->why, op->v.name);
}

static int drop_volume(struct op *op, const struct copies *c, unsigned flags, bool is_resumed)
{
	int err = GUARD(DELETE_MAJORITY, shards_check_retire(op, c, flags & DELETE_FORCE));

	XBD_ASSERT(c->v == &op->v && op->nodes.live);
	/* With a book that the record lacks, nobody has looked for snapshots and clones. */
	if (!err && GUARD(DELETE_KNOWS_BOOK, c->has_unlisted_book))
		err = volume_check_record(op->cl, &op->nodes, op->v.name);
	if (!err && !is_resumed)
		err = check_last_user(op, c, flags);
	err = err ?: record_intents(op, c, flags, is_resumed);
	if (err)
		return err;
	err = retire_shards(op);
	if (err && !is_resumed)
		return withdraw_refused(op, c, err);
	err = err ?: shards_check_retire(op, c, flags & DELETE_FORCE) ?: delete_record(op, c);
	if (!err)
		shards_note_absent(op, 0,
				   "leaves replicas that the manager or \"xbd rebalance\" frees "
				   "when their node returns");
	return err;
}

/* Only a majority has the current book. */
static int query_pins(struct op *op, const struct copies *c, enum fact *is_pinned)
{
	int res =
		shards_check_retire(op, c, false) ?: ancestry_is_pinned(op->cl, &op->nodes, &op->v);

	*is_pinned = fact_of(res);
	return res < 0 ? res : 0;
}

/* What is to become of a deletion that was interrupted. */
static int judge_intent(struct op *op, const struct copies *c, const struct meta_intent *i,
			enum deletion_step *step)
{
	struct deletion_found f = {.epoch = copies_epoch(c, 0),
				   .is_open = volume_seems_open(c),
				   .lacks_shard = copies_lack_any_shard(c),
				   .is_destroyed = copies_are_destroyed(c)};
	int err = 0;

	while (!err) {
		*step = deletion_next(&i->deletion, &f);
		if (*step == DELETION_QUERY_SNAPSHOTS)
			f.has_snapshots =
				fact_of(delete_check_snapshots(op, 0) == -ERR_HAS_SNAPSHOTS);
		else if (*step == DELETION_QUERY_PINS)
			err = query_pins(op, c, &f.is_pinned);
		else
			break;
	}
	return err;
}

static int delete_closed(struct op *op, const struct copies *c, unsigned flags, bool is_resumed,
			 bool *is_hidden)
{
	int res = check_unmirrored(op, flags) ?: delete_check_snapshots(op, flags);

	if (is_resumed && (res == -ENOTCONN || res == -ERR_HAS_SNAPSHOTS))
		return cluster_fail(
			op->cl, res,
			"volume %s is partly deleted, and may have snapshots: to delete the "
			"rest, run \"xbd volume delete %s --with-snapshots\"",
			op->v.name, op->v.name);
	res = res ?: GUARD(DELETE_UNPINNED, ancestry_is_pinned(op->cl, &op->nodes, &op->v));
	if (res < 0)
		return res;
	*is_hidden = res;
	if (!*is_hidden)
		return drop_volume(op, c, flags, is_resumed);
	if (meta_is_hidden(&op->v))
		return 0;
	/* Only a majority knows of its holds and its mirror. */
	return GUARD(HIDING_MAJORITY, shards_check_retire(op, c, flags & DELETE_FORCE))
		       ?: check_last_user(op, c, flags) ?: rename_hide(op, flags & DELETE_FORCE);
}

int delete_check(struct op *op, unsigned flags)
{
	AUTO(copies) c = {0};
	int err = delete_check_snapshots(op, flags) ?: volume_check_closed(op, &c);

	err = err ?: shards_check_retire(op, &c, flags & DELETE_FORCE);
	return err ?: check_last_user(op, &c, flags);
}

int delete_locked(struct op *op, unsigned flags, bool *is_hidden)
{
	enum deletion_step step;
	struct meta_intent begun;
	AUTO(copies) c = {0};
	int err = cluster_get_intent(op->cl, INTENT_DELETE, &op->v.uuid, &begun);

	*is_hidden = false;
	err = err ?: check_unmirrored(op, flags);
	err = err ?: GUARD(DELETE_AFTER_RENAME, intent_check_none(op, INTENT_RENAME));
	if (!err && !begun.version) /* a refusal should disturb no standby */
		err = delete_check_snapshots(op, flags);
	err = err ?: volume_check_closed(op, &c);
	if (err || !begun.version)
		return err ?: delete_closed(op, &c, flags, false, is_hidden);
	if ((err = judge_intent(op, &c, &begun, &step)))
		return err;
	if (step == DELETION_FINISH)
		return drop_volume(op, &c, flags, true);
	if (step == DELETION_WITHDRAW)
		err = intent_remove(op->cl, INTENT_DELETE, &op->v.uuid);
	return err ?: delete_closed(op, &c, flags, step == DELETION_NEEDS_USER, is_hidden);
}

static int settle_deletion(struct op *op, const struct meta_intent *i)
{
	enum deletion_step step = DELETION_WITHDRAW;
	AUTO(copies) c = {0};
	int err = 0;

	if (op->v.version)
		err = volume_query_replicas(op, &c) ?: judge_intent(op, &c, i, &step);
	if (err)
		return err;
	if (step == DELETION_NEEDS_USER)
		return cluster_fail(
			op->cl, -EAGAIN,
			"a host opened it while too many replicas were being deleted: run "
			"\"xbd volume delete %s\" again",
			i->name);
	if (step == DELETION_FINISH) {
		if (!(err = drop_volume(op, &c, DELETE_FORCE, true)))
			cluster_note(op->cl, "finished the interrupted deletion of volume %s",
				     i->name);
		return err;
	}
	if (op->v.version)
		cluster_note(op->cl, "volume %s is kept: it was used after an interrupted deletion",
			     i->name);
	return intent_remove(op->cl, INTENT_DELETE, &i->uuid);
}

static int settle_scratch(struct op *op)
{
	AUTO(copies) c = {0};
	int err = op->v.version ? volume_check_closed(op, &c) : 0;
	const enum scratch_step step = scratch_next(op->v.version, op->v.has_book);

	if (!err && step == SCRATCH_KEEP)
		cluster_note(op->cl, "scratch volume %s is kept: a snapshot of it was taken",
			     op->v.name);
	if (!err && step == SCRATCH_DELETE && !(err = drop_volume(op, &c, DELETE_FORCE, true)))
		meta_last_copy_remove(op->cl->conf, op->v.name); /* its name is never reused */
	return err ?: intent_remove(op->cl, INTENT_SCRATCH, &op->v.uuid);
}

int delete_finish_intent(struct cluster *cl, const struct meta_intent *i)
{
	struct op op;
	int err;

	op_init(&op, cl, OP_KEEP_OWNER);
	op.v.uuid = i->uuid;
	memcpy(op.v.name, i->name, sizeof(i->name));
	err = op_read(&op, i->name, &i->uuid);
	if (err && err != -XBD_ENOTFOUND && err != -XBD_ESTALE)
		return op_end(&op, err);
	if (i->kind == INTENT_RENAME)
		return op_end(&op, rename_settle(&op, i));
	return op_end(&op,
		      i->kind == INTENT_DELETE ? settle_deletion(&op, i) : settle_scratch(&op));
}
