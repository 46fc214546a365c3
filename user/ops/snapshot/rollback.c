/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/snapshot/rollback.h"

#include "base/guard.h"
#include "control/query/last_user.h"
#include "control/query/mirrors.h"
#include "ops/clients/publish.h"
#include "ops/snapshot/snapshot.h"
#include "ops/snapshot/undo.h"
#include "ops/volume/closed.h"
#include "ops/volume/intents.h"
#include "ops/volume/pins.h"
#include "ops/volume/restorable.h"
#include "ops/volume/space.h"

static int check_snapshot(struct op *op, const char *name)
{
	AUTO(book_blocks) book = {0};

	if (!book_read_snapshots(op->cl, &op->nodes, &op->v, &book) &&
	    !book_find_snapshot(&book, name))
		return -XBD_ENOTFOUND;
	return GUARD(ROLLBACK_READABLE, restorable_check(op, name, "choose another snapshot"));
}

static int check_unused(struct op *op, bool force)
{
	struct daemon_status *here = NULL;
	int err = owner_query(&op->owner, &op->v, &here);

	/* A standby on this host can do it, and its successor may be out of reach. */
	if (!err && here)
		err = GUARD(ROLLBACK_SEES_STANDBYS, owner_check_other_clients(op->cl, &op->v));
	else if (!err)
		err = owner_evict_unused(&op->owner, &op->v);
	status_free(here);
	err = err ?: volume_check_no_clients(op);
	if (err || force)
		return err;
	return GUARD(ROLLBACK_NEEDS_CLOSE, last_user_query(op->cl, &op->nodes, &op->v, true));
}

static int keep_present(struct op *op, struct rollback *r)
{
	char name[XBD_NAME_MAX + 1];
	int err = undo_choose_name(op, name);

	if (!err && (err = snapshot_take(op, name, false, &(struct snapshot_taken){0})) == -ELOOP)
		err = pins_await_copy(&op->owner, &op->v)
			      ?: snapshot_take(op, name, false, &(struct snapshot_taken){0});
	if (!err)
		memcpy(r->undo, name, sizeof(name));
	return err;
}

static int prepare(struct op *op, struct rollback *r)
{
	int err = r->keeps_nothing ? 0 : GUARD(ROLLBACK_KEEPS_PRESENT, keep_present(op, r));

	err = err ?: space_check_rollback(op, r->snapshot);
	if (r->keeps_nothing || (err != -ENOSPC && err != -EMLINK && err != -XBD_ECORRUPT))
		return err;
	return cluster_fail(op->cl, err,
			    "%s; or add --no-undo, which keeps nothing of its present "
			    "content",
			    op->cl->why);
}

/* After any other error, the rollback may still take effect. */
static bool is_refusal(int err)
{
	return err == -EBUSY || err == -EHOSTDOWN || err == -XBD_ENOTFOUND || err == -ELOOP ||
	       err == -EMLINK || err == -EAGAIN;
}

static int change_content(struct op *op, struct rollback *r)
{
	int err = prepare(op, r) ?: clients_detach(op->cl, &op->v, r->force);
	const bool has_asked = !err;
	struct failure first;

	if (!err)
		err = owner_change(
			&op->owner, &op->v, "rollback",
			json_pack("{s:s, s:b}", "name", r->snapshot, "if_closed", !r->force), NULL);
	first = cluster_save_failure(op->cl, err);
	if (*r->undo && err && (!has_asked || is_refusal(err)) && !process_is_stopping())
		(void)snapshot_drop(op, r->undo, NULL);
	return cluster_restore_failure(op->cl, &first);
}

int volume_roll_back(struct cluster *cl, const char *name, struct rollback *r)
{
	struct op op;
	int err = pending_begin(&op, cl, name, OP_NODES | OP_EDIT)
			  ?: GUARD(EDIT_AFTER_DELETE, intent_check_none(&op, INTENT_DELETE));

	*r->undo = 0;
	err = err ?: mirror_check_primary(cl, &op.v) ?: clients_check_gone(cl, &op.v, r->force);
	if (err)
		return op_end(&op, err);
	err = op.v.has_book ? check_snapshot(&op, r->snapshot) : -XBD_ENOTFOUND;
	err = err ?: check_unused(&op, r->force) ?: change_content(&op, r);
	if (err == -EHOSTDOWN) /* names the host */
		(void)last_user_query(cl, &op.nodes, &op.v, false);
	if (err == -XBD_ENOTFOUND)
		cluster_fail(cl, err, "no snapshot %s@%s; see \"xbd snapshot list %s\"", name,
			     r->snapshot, name);
	if (!err) /* the manager finishes flattening if no host opens it */
		(void)intent_request_review(cl, &op.v);
	if (!err && *r->undo && undo_prune(&op, UNDO_KEPT) < 0)
		cluster_note(cl, "the snapshots of earlier rollbacks stay: %s", cl->why);
	return op_end(&op, err);
}
