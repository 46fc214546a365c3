/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/snapshot/snapshot.h"

#include "base/guard.h"
#include "control/query/ancestry.h"
#include "control/query/daemons.h"
#include "control/query/unlock.h"
#include "sys/io/clock.h"
#include "ops/snapshot_limits.h"
#include "ops/volume/intents.h"
#include "ops/volume/pins.h"

#define TOO_DEEP "volume %s: its restored data must be copied before the next snapshot"

int snapshot_prepare(struct op *op, bool *is_flattened)
{
	struct ancestry a = {0};
	int err;

	if (GUARD(SNAPSHOT_VISIBLE, meta_is_hidden(&op->v)))
		return cluster_fail(op->cl, -XBD_ENOTFOUND, "volume %s was deleted", op->v.name);
	if (op->v.encrypted &&
	    GUARD(SNAPSHOT_HAS_KEY, encryption_lacks_keys(op->cl, &op->nodes, &op->v) == 1))
		return encryption_fail_keyless(op->cl, &op->v);
	if (meta_is_clone(&op->v) && !ancestry_read(op->cl, &op->nodes, &op->v, &a) &&
	    GUARD(SNAPSHOT_HAS_BASE, !a.has_head))
		return cluster_fail(op->cl, -EAGAIN,
				    "the cloning of volume %s was interrupted: repeat it",
				    op->v.name);
	if (a.depth > XBD_BASES_DEEP) /* an older owner would not check that */
		return cluster_fail(op->cl, -ELOOP, TOO_DEEP, op->v.name);
	if (a.has_base && (err = limits_check_nodes(op)))
		return err;
	*is_flattened = a.has_head && !a.has_base;
	owner_hold(&op->owner);
	return owner_allow_book(&op->owner, &op->v);
}

int snapshot_take(struct op *op, const char *name, bool is_scheduled, struct snapshot_taken *out)
{
	json_auto_t *reply = NULL;
	int err = cluster_new_uuid(op->cl, &out->id) ?: snapshot_prepare(op, &out->is_flattened);

	out->time_ns = clock_read_ns(CLOCK_REALTIME);
	if (!err)
		err = owner_change(&op->owner, &op->v, "create",
				   json_pack("{s:s, s:s, s:I, s:b, s:i}", "id", UUID_TEXT(&out->id),
					     "name", name, "time_ns", (json_int_t)out->time_ns,
					     "scheduled", is_scheduled, "sync_ms",
					     SNAPSHOT_SYNC_MS),
				   &reply);
	if (daemon_true(reply, "unsynced"))
		cluster_note(
			op->cl,
			"snapshot %s@%s may lack what a file system has cached, because that was "
			"not synced within %u s",
			op->v.name, name, SNAPSHOT_SYNC_MS / 1000);
	out->take_us = (uint64_t)daemon_number(reply, "take_us");
	if (err == -XBD_EEXISTS)
		return cluster_fail(op->cl, err, "snapshot %s@%s already exists", op->v.name, name);
	if (err == -ENOSPC)
		return cluster_fail(
			op->cl, err,
			"stores of volume %s have less than a tenth free, or only space "
			"that is reserved for other volumes: delete snapshots or add "
			"nodes; see \"xbd df\"",
			op->v.name);
	return err;
}

static int change_hold(struct op *op, const char *change, const char *name, const char *tag)
{
	struct cluster *cl = op->cl;
	int err;

	if (!op->v.has_book)
		return cluster_fail(cl, -XBD_ENOTFOUND, "volume %s has no snapshots", op->v.name);
	err = owner_change(&op->owner, &op->v, change,
			   json_pack("{s:s, s:s}", "name", name, "tag", tag), NULL);
	if (err == -XBD_ENOTFOUND)
		return cluster_fail(cl, err, "%s: see \"xbd snapshot list %s\"", cl->why,
				    op->v.name);
	return err;
}

int snapshot_set_hold(struct cluster *cl, const char *volume, const char *name, const char *tag,
		      bool is_held, unsigned flags)
{
	struct op op;
	int err = op_begin(&op, cl, volume, OP_EDIT | flags) ?: ancestry_check_visible(cl, &op.v);

	return op_end(&op, err ?: change_hold(&op, is_held ? "hold" : "release", name, tag));
}

static int request_deletion(struct op *op, const char *change, const char *name,
			    const struct xbd_uuid *id)
{
	json_t *args =
		json_pack("{s:s, s:s*}", "name", name, "snapshot", id ? UUID_TEXT(id) : NULL);
	json_auto_t *reply = NULL;

	return owner_change(&op->owner, &op->v, change, args, &reply)
		       ?: daemon_true(reply, "hidden");
}

int snapshot_drop(struct op *op, const char *name, const struct xbd_uuid *id)
{
	int res = op->v.has_book ? GUARD(SNAPSHOT_RESTORES_PINS, pins_restore(&op->owner, &op->v))
				 : -XBD_ENOTFOUND;

	res = res ?: request_deletion(op, "delete-unheld", name, id);
	if (res == -EBUSY) /* for the remedy, if a hold is the cause */
		return book_check_unheld(op->cl, &op->nodes, &op->v, name) ?: res;
	if (res == -EPROTO) /* an older owner ignores holds */
		res = GUARD(OLDER_OWNER_KEEPS_HELD,
			    book_check_unheld(op->cl, &op->nodes, &op->v, name))
			      ?: request_deletion(op, "delete", name, id);
	if (res == -XBD_ENOTFOUND)
		return cluster_fail(op->cl, res, "no snapshot %s@%s: see \"xbd snapshot list %s\"",
				    op->v.name, name, op->v.name);
	return res;
}

static void release_parent(struct op *op)
{
	op_unlock(op);
	if (meta_is_clone(&op->v) && pins_review(&op->owner, &op->v, false))
		cluster_note(op->cl, "the parent's snapshot is released later: %s", op->cl->why);
}

/* The copy may take hours, so the volume is not locked meanwhile. */
static int take_after_copy(struct op *op, const char *name, struct snapshot_taken *out)
{
	int err;

	op_unlock(op);
	err = pins_await_copy(&op->owner, &op->v);
	if (err)
		return cluster_fail(op->cl, err, TOO_DEEP "; %s", op->v.name, op->cl->why);
	return op_lock(op, CLAIM_EDIT) ?: snapshot_take(op, name, false, out);
}

int snapshot_create(struct cluster *cl, const char *volume, const char *name, unsigned flags,
		    struct snapshot_taken *out)
{
	struct op op;
	int err = op_begin(&op, cl, volume, OP_EDIT | flags);

	if (!err && (err = snapshot_take(&op, name, false, out)) == -ELOOP)
		err = take_after_copy(&op, name, out);
	if (!err && out->is_flattened) /* there may be no manager */
		release_parent(&op);
	return op_end(&op, err);
}

int snapshot_delete(struct cluster *cl, const char *volume, const char *name, unsigned flags)
{
	struct op op;
	int res = op_begin(&op, cl, volume, OP_EDIT | flags);

	if (!res && meta_is_clone(&op.v)) /* it may be the last to need the parent */
		res = intent_request_review(cl, &op.v);
	res = res ?: snapshot_drop(&op, name, NULL);
	if (res >= 0)
		release_parent(&op);
	return op_end(&op, res);
}
