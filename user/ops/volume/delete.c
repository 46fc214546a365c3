/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/delete.h"

#include <glob.h>

#include "base/guard.h"
#include "base/plural.h"
#include "control/admin/admin.h"
#include "control/meta/snapshot.h"
#include "control/query/ancestry.h"
#include "control/query/daemons.h"
#include "control/query/look_up.h"
#include "control/query/revision.h"
#include "control/query/take_over.h"
#include "ops/volume/shards.h"

#define REOPEN_MS      500u
#define WITH_SNAPSHOTS "snapshots" /* `target` of an INTENT_DELETE */

static int check_not_exported(struct cluster *cl, const struct meta_volume *v)
{
	json_auto_t *status = NULL;
	int err = daemon_call(cl, "export", v->name, "status", &status);

	if (err == -ETIMEDOUT) /* its leases have run out, but it may continue at any time */
		return cluster_fail(
			cl, -XBD_EINUSE,
			"the export of volume %s on this host is stopped or hung: end it first",
			v->name);
	return err ? 0
		   : cluster_fail(cl, -XBD_EINUSE,
				  "volume %s is exported on this host: stop the export first",
				  v->name);
}

/* Nodes do not know of readers, so only those of this host are found. */
static int check_snapshots_not_exported(struct cluster *cl, const struct meta_volume *v)
{
	char name[XBD_NAME_MAX + 3], pattern[ADMIN_PATH_MAX];
	bool is_exported = false;
	glob_t found;

	snprintf(name, sizeof(name), "%s@*", v->name);
	if (admin_path(pattern, sizeof(pattern), cl->conf->run_dir, "export", name) ||
	    glob(pattern, 0, NULL, &found))
		return 0;
	for (size_t i = 0; i < found.gl_pathc; i++)
		is_exported |= admin_pid(found.gl_pathv[i]) > 0;
	globfree(&found);
	if (!is_exported)
		return 0;
	return cluster_fail(
		cl, -XBD_EINUSE,
		"a snapshot of volume %s is exported on this host: stop the export first", v->name);
}

/*
 * The stores refuse to drop a shard that was used after this query of the nodes. So what is checked
 * afterwards still holds when they drop it, even if a lock expires or a host does not take it.
 */
static int query_replicas(struct op *op, struct copies *c)
{
	return op_query(op) ?: copies_ask(c, op->cl, &op->nodes, &op->v);
}

/* While an owner changes its epoch, it has promises but no lease. */
static bool is_open(const struct copies *c)
{
	for (const struct copy *r = c->of[0]; r < c->of[0] + XBD_SLOTS; r++)
		if (r->held && r->promised > 1 && !r->closed && !r->unheard &&
		    r->quiet_ms < REOPEN_MS)
			return true;
	return copies_are_owned(c);
}

static int query_closed(struct op *op, struct copies *c)
{
	int err = GUARD(NOT_EXPORTED_HERE, check_not_exported(op->cl, &op->v));

	err = err ?: query_replicas(op, c);
	if (err || !GUARD(NOT_OPEN, is_open(c)))
		return err;
	return cluster_fail(op->cl, -EBUSY,
			    "volume %s is in use: its nodes report that a host has it open; stop "
			    "that export first",
			    op->v.name);
}

/* The lock waits for commands that have opened the volume, and keeps out new pins. */
static int check_closed(struct op *op, struct copies *c)
{
	int err = GUARD(DELETE_BOOK_LOCK, op_lock(op, CLAIM_BOOK));

	err = err ?: owner_evict_unused(&op->owner, &op->v);
	return err ?: query_closed(op, c);
}

static int check_record_unchanged(struct op *op)
{
	uint64_t version;
	int err = cluster_result(op->cl, meta_volume_version(op->cl->meta, op->v.name, &version));

	if (err || !GUARD(DELETE_SAME_RECORD, version != op->v.version))
		return err ?: GUARD(DELETE_LOCKS, op_check_locks(op));
	return cluster_fail(op->cl, -XBD_ESTALE,
			    "another command has changed volume %s meanwhile: repeat this one",
			    op->v.name);
}

static int delete_record(struct op *op)
{
	return cluster_result(op->cl, meta_volume_delete(op->cl->meta, op->v.name, op->v.version));
}

/* --- renaming --- */

/* The new record comes first, so that the volume always has one. */
static int move_record(struct op *op, const char *name)
{
	struct meta *m = op->cl->meta;
	struct meta_volume v = op->v, found = {0};
	bool is_resumed = !meta_volume_get(m, name, &found) && uuid_equal(&found.uuid, &v.uuid);
	int err;

	snprintf(v.name, sizeof(v.name), "%s", name);
	v.version = is_resumed ? found.version : 0;
	v.has_book |= is_resumed && found.has_book; /* a snapshot was taken under the new name */
	meta_volume_free(&found);
	err = GUARD(RENAME_LOCKS, op_check_locks(op));
	err = err ?: cluster_result(op->cl, meta_volume_put(m, &v));
	err = err ?: delete_record(op);
	if (err ||
	    !GUARD(RENAME_KEEPS_RECORD, meta_volume_version(m, name, &v.version) == -XBD_ENOTFOUND))
		return err;
	v.version = 0; /* the metadata was restored between the two steps */
	return op_check_locks(op) ?: cluster_result(op->cl, meta_volume_put(m, &v));
}

/* The record under the new name decides how it has ended. op->v.version = 0: the old one is gone.
 */
static int finish_rename(struct op *op, const char *name)
{
	AUTO(meta_volume) now = {0};
	int err = op->v.version ? move_record(op, name) : 0, res;

	if (err && err != -XBD_EEXISTS)
		return err;
	res = meta_volume_get(op->cl->meta, name, &now);
	if (!res && uuid_equal(&now.uuid, &op->v.uuid))
		res = err
			      ?: GUARD(RENAME_REVISION,
				       revision_raise(op->cl, &op->nodes, &now.uuid, name));
	else
		res = res == -XBD_ENOTFOUND ? 0 : cluster_result(op->cl, res);
	return res ?: intent_clear(op, INTENT_RENAME) ?: err;
}

/* The volume has kept its name, so it may have got data or snapshots that nobody has deleted. */
static int withdraw_hiding(struct op *op, const char *name)
{
	AUTO(meta_volume) hidden = {0};
	int err = meta_volume_get(op->cl->meta, name, &hidden);

	if (!err && uuid_equal(&hidden.uuid, &op->v.uuid))
		err = op_check_locks(op) ?: meta_volume_delete(op->cl->meta, name, hidden.version);
	if (err && err != -XBD_ENOTFOUND)
		return cluster_result(op->cl, err);
	cluster_note(op->cl, "volume %s is kept: its deletion was interrupted", op->v.name);
	return intent_clear(op, INTENT_RENAME);
}

/* An owner knows the volume by name, so a rename that has changed nothing yet gives way to it. */
static int resume_rename(struct op *op, const char *name)
{
	AUTO(copies) c = {0};
	uint64_t version;
	int err = op->v.version ? query_replicas(op, &c) : op_query(op);
	bool is_owned = !err && op->v.version && GUARD(RENAME_YIELDS, is_open(&c));

	if (is_owned && meta_volume_version(op->cl->meta, name, &version) == -XBD_ENOTFOUND) {
		cluster_note(op->cl, "volume %s is not renamed: a host has opened it", op->v.name);
		return intent_clear(op, INTENT_RENAME);
	}
	err = err ?: finish_rename(op, name);
	if (!err)
		cluster_note(op->cl, "finished the interrupted rename of volume %s to %s",
			     op->v.name, name);
	return err;
}

static int change_name(struct op *op, const char *name)
{
	return intent_set(op, INTENT_RENAME, name, 0) ?: finish_rename(op, name);
}

int rename_locked(struct op *op, const char *name)
{
	struct meta_volume renamed = op->v;
	AUTO(copies) c = {0};
	int err;

	snprintf(renamed.name, sizeof(renamed.name), "%s", name);
	if (GUARD(RENAME_VISIBLE, meta_is_hidden(&op->v) || meta_is_hidden(&renamed)))
		return cluster_fail(op->cl, -EINVAL,
				    "%s is the name of a deleted volume that clones need",
				    meta_is_hidden(&op->v) ? op->v.name : name);
	if (!meta_volume_version(op->cl->meta, name, &renamed.version))
		return cluster_fail(op->cl, -XBD_EEXISTS, "volume %s already exists", name);
	err = GUARD(RENAME_NO_READER, check_snapshots_not_exported(op->cl, &op->v));
	err = err ?: check_closed(op, &c);
	/* only a majority knows of any owner */
	err = err ?: GUARD(RENAME_MAJORITY, shards_check_retire(op, &c, false));
	err = err ?: change_name(op, name);
	return err ?: op_read(op, name, &renamed.uuid); /* a restore may have undone it unnoticed */
}

/* The stores cannot refuse this, so it is undone if a host has opened the volume meanwhile. */
static int hide_volume(struct op *op)
{
	const struct meta_volume was = op->v;
	char name[XBD_NAME_MAX + 1];
	AUTO(copies) now = {0};
	int err;

	if (meta_is_hidden(&was))
		return 1;
	meta_hidden_name(&was, name);
	err = ancestry_note(op->cl, &op->v) ?: change_name(op, name);
	if (err || query_replicas(op, &now) || !GUARD(HIDING_YIELDS, is_open(&now)) ||
	    take_over_is_idle(op->cl, &op->nodes, &op->v, UINT32_MAX))
		return err ?: 1;
	err = op_read(op, name, &was.uuid) ?: change_name(op, was.name);
	return err
		       ?: cluster_fail(op->cl, -EBUSY,
				       "volume %s is in use: a host has just opened it; stop that "
				       "export first",
				       was.name);
}

/* --- deleting --- */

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
		n += !(book.at[i].snapshot.flags & XBD_SNAPSHOT_HIDDEN);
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

/* Such a node would keep its replica, after the others have dropped theirs. */
static int check_none_just_started(struct op *op, const struct copies *c)
{
	FOR_ALL_SLOTS (&op->v, i, k) {
		const struct copy *one = &c->of[i][k];

		if (one->here && one->held && one->unheard && !one->closed &&
		    one->quiet_ms < XBD_HEARD_REST_MS)
			return shards_refuse_just_started(op->cl, &op->v, node_in(&op->v, i, k));
	}
	return 0;
}

static uint64_t count_held(const struct copies *c)
{
	uint64_t n = 0;

	FOR_ALL_SLOTS (c->v, i, k)
		n += !c->of[i][k].here || c->of[i][k].held || !c->of[i][k].says;
	return n;
}

/* A refusal that has dropped nothing must not turn into a deletion later. */
static bool withdraw_if_whole(struct op *op, const struct copies *before)
{
	AUTO(copies) now = {0};

	return !copies_ask(&now, op->cl, &op->nodes, &op->v) &&
	       count_held(&now) >= count_held(before) &&
	       GUARD(DELETE_WITHDRAWN,
		     !meta_intent_clear(op->cl->meta, INTENT_DELETE, &op->v.uuid));
}

static int drop_volume(struct op *op, const struct copies *c, unsigned flags, bool is_resumed)
{
	int err = GUARD(DELETE_MAJORITY, shards_check_retire(op, c, flags & DELETE_FORCE));

	err = err ?: check_none_just_started(op, c);
	/* With a book that the record lacks, nobody has looked for snapshots and clones. */
	if (!err && GUARD(DELETE_KNOWS_BOOK, c->has_unlisted_book))
		err = volume_check_record(op->cl, &op->nodes, op->v.name);
	if (!err && meta_is_clone(&op->v))
		err = ancestry_note(op->cl, &op->v);
	if (!err && !is_resumed)
		err = intent_set(op, INTENT_DELETE, flags & DELETE_SNAPSHOTS ? WITH_SNAPSHOTS : "",
				 copies_epoch(c, 0));
	if (err)
		return err;
	err = check_record_unchanged(op) ?: shards_retire(op);
	if (err && !is_resumed && !withdraw_if_whole(op, c) && err == -EBUSY)
		return cluster_fail(op->cl, -EAGAIN,
				    "volume %s is in use, but its deletion has begun: stop the "
				    "export, and repeat this command",
				    op->v.name);
	err = err ?: shards_check_retire(op, c, flags & DELETE_FORCE);
	if (!err && shards_may_remain(op))
		err = intent_set(op, INTENT_PURGE, "", 0);
	/* Its replicas could still be opened, so after a restore its name must be in doubt. */
	if (!err && shards_check_retire(op, c, false))
		err = GUARD(FORCED_DELETE_REVISION,
			    revision_raise(op->cl, &op->nodes, &op->v.uuid, ""));
	err = err ?: delete_record(op);
	if (err)
		return err;
	(void)intent_clear(op, INTENT_DELETE);
	(void)intent_clear(op, INTENT_SILENT);
	(void)intent_clear(op, INTENT_RETENTION);
	(void)intent_clear(op, INTENT_SPACE);
	shards_note_absent(op, 0,
			   "leaves replicas that the manager or \"xbd rebalance\" frees "
			   "when their node returns");
	return 0;
}

/*
 * Has a host used the volume since the deletion was recorded? An owner that was only cut off then
 * returns in the same epoch, so the book is checked again, as far as it is left. 1, 0 or an error.
 */
static int was_used_since(struct op *op, const struct copies *c, const struct meta_intent *i)
{
	if (GUARD(DELETE_UNUSED_SINCE, copies_epoch(c, 0) > i->number))
		return 1;
	if (copies_are_destroyed(c))
		return 0;
	if (GUARD(DELETE_RECHECKED,
		  is_open(c) || (strcmp(i->target, WITH_SNAPSHOTS) &&
				 delete_check_snapshots(op, 0) == -ERR_HAS_SNAPSHOTS)))
		return 1;
	return shards_check_retire(op, c, false) ?: ancestry_is_pinned(op->cl, &op->nodes, &op->v);
}

static int delete_closed(struct op *op, const struct copies *c, unsigned flags, bool is_resumed)
{
	int res = delete_check_snapshots(op, flags);

	if (is_resumed && (res == -ENOTCONN || res == -ERR_HAS_SNAPSHOTS))
		return cluster_fail(
			op->cl, res,
			"volume %s is partly deleted, and may have snapshots: to delete the "
			"rest, run \"xbd volume delete %s --with-snapshots\"",
			op->v.name, op->v.name);
	res = res ?: GUARD(DELETE_UNPINNED, ancestry_is_pinned(op->cl, &op->nodes, &op->v));
	return res > 0 ? hide_volume(op) : res ?: drop_volume(op, c, flags, is_resumed);
}

int delete_locked(struct op *op, unsigned flags)
{
	struct meta_intent begun;
	AUTO(copies) c = {0};
	int found = intent_find(op->cl, INTENT_DELETE, &op->v.uuid, &begun);
	int res = found < 0 ? found
			    : GUARD(DELETE_AFTER_RENAME, intent_check_none(op, INTENT_RENAME));

	if (!res && !found) /* a refusal should disturb no standby */
		res = delete_check_snapshots(op, flags);
	res = res ?: check_closed(op, &c);
	for (struct deadline d = {XBD_HEARD_REST_MS + REOPEN_MS, REOPEN_MS};
	     !res && check_none_just_started(op, &c) && !cluster_wait(op->cl, &d);) {
		copies_free(&c);
		res = query_closed(op, &c);
	}
	if (!res && found && !(found = was_used_since(op, &c, &begun)))
		return drop_volume(op, &c, flags, true);
	/* After a refusal, the intent must still explain the missing replicas. */
	if (!res && found > 0 && copies_lack_any_shard(&c))
		return delete_closed(op, &c, flags, true);
	if (!res && found > 0)
		res = intent_clear(op, INTENT_DELETE);
	return res ?: delete_closed(op, &c, flags, false);
}

static int finish_delete(struct op *op, const struct meta_intent *i)
{
	AUTO(copies) c = {0};
	int res = query_replicas(op, &c) ?: was_used_since(op, &c, i);

	/* The intent stays, because it is the only explanation of the missing replicas. */
	if (res > 0 && copies_lack_any_shard(&c))
		return cluster_fail(
			op->cl, -EAGAIN,
			"a host opened it while too many replicas were being deleted: run "
			"\"xbd volume delete %s\" again",
			i->name);
	if (res > 0)
		cluster_note(op->cl, "volume %s is kept: it was used after an interrupted deletion",
			     i->name);
	else if (!res && !(res = drop_volume(op, &c, DELETE_FORCE, true)))
		cluster_note(op->cl, "finished the interrupted deletion of volume %s", i->name);
	return res < 0 ? res : 0;
}

static int delete_scratch(struct op *op)
{
	AUTO(copies) c = {0};
	int err = check_closed(op, &c);

	if (!err && GUARD(SCRATCH_NO_SNAPSHOTS, op->v.has_book)) /* clones may depend on it */
		cluster_note(op->cl, "scratch volume %s is kept: a snapshot of it was taken",
			     op->v.name);
	else if (!err && !(err = drop_volume(op, &c, DELETE_FORCE, true)))
		meta_last_copy_remove(op->cl->conf, op->v.name); /* its name is never reused */
	return err;
}

int delete_finish_intent(struct cluster *cl, const struct meta_intent *i)
{
	char hidden[XBD_NAME_MAX + 1];
	struct op op;
	int err;

	op_init(&op, cl, OP_KEEP_OWNER);
	op.v.uuid = i->uuid;
	memcpy(op.v.name, i->name, sizeof(i->name));
	err = op_read(&op, i->name, &i->uuid);
	if (err && err != -XBD_ENOTFOUND && err != -XBD_ESTALE)
		return op_end(&op, err);
	meta_hidden_name(&op.v, hidden);
	if (i->kind == INTENT_RENAME && !err && GUARD(HIDING_WITHDRAWN, !strcmp(i->target, hidden)))
		return op_end(&op, withdraw_hiding(&op, hidden));
	if (i->kind == INTENT_RENAME)
		return op_end(&op, resume_rename(&op, i->target));
	err = err ? 0 : i->kind == INTENT_DELETE ? finish_delete(&op, i) : delete_scratch(&op);
	return op_end(&op, err ?: intent_clear(&op, i->kind));
}
