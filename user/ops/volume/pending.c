/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/intents.h"

#include "base/guard.h"
#include "control/query/revision.h"
#include "ops/volume/delete.h"
#include "ops/volume/leftovers.h"
#include "ops/volume/partial_group.h"

/* Its command may have ended between the listing and the lock. */
static int settle(struct op *op, const struct meta_intent *listed)
{
	struct meta_intent now, *i = &now;
	enum group_step step;
	int res = cluster_get_intent(op->cl, listed->kind, &listed->uuid, i);

	if (res || !i->version)
		return res;
	res = op->nodes.live ? 0 : op_query(op);
	res = res ?: GUARD(SETTLE_QUORUM, revision_check_quorum(op->cl, &op->nodes));
	if (res || i->kind == INTENT_GROUP)
		return res ?: partial_group_settle(op->cl, i, &step);
	op->v.uuid = i->uuid;
	memcpy(op->v.name, i->name, sizeof(i->name));
	res = i->kind == INTENT_CREATE ? leftovers_undo_create(op)
				       : delete_finish_intent(op->cl, i);
	if (!res && i->kind == INTENT_SCRATCH)
		cluster_note(op->cl, "cleaned up scratch volume %s: its command has ended",
			     i->name);
	/* right after a kill its leases still run, which is not worth a note */
	return res == -EBUSY && i->kind == INTENT_SCRATCH ? 0 : res;
}

static bool is_pending(const struct meta_intent *i, const char *deleting)
{
	if (i->kind == INTENT_DELETE || i->kind == INTENT_SCRATCH)
		return !deleting || strcmp(deleting, i->name);
	return i->kind == INTENT_CREATE || i->kind == INTENT_RENAME || i->kind == INTENT_GROUP;
}

void pending_settle(struct cluster *cl, const char *deleting)
{
	AUTO(meta_intents) all = {0};
	json_auto_t *held = NULL;
	struct op op;
	int err = meta_intents_load(cl->meta, &all);

	op_init(&op, cl, OP_KEEP_OWNER);
	for (size_t k = 0; !err && k < all.n; k++) {
		const struct meta_intent *i = &all.at[k];
		struct claim lock = {CLAIM_EDIT, i->uuid};

		if (!is_pending(i, deleting))
			continue;
		if (!held) /* trying a lock is a write, and most belong to commands that run */
			(void)claims_load(cl, &held);
		if (GUARD(SETTLE_LOCK, claims_find(held, &lock) || claim_take(cl, &lock, 0)))
			continue;
		if (settle(&op, i))
			cluster_note(
				cl, "an interrupted change of volume %s cannot be finished yet: %s",
				i->name, cl->why);
		claim_release(cl, &lock);
	}
	op_end(&op, 0);
}

int pending_begin(struct op *op, struct cluster *cl, const char *name, unsigned flags)
{
	int err = cluster_open(cl, false);

	op_init(op, cl, 0);
	if (!err)
		pending_settle(cl, NULL);
	err = err ?: op_begin(op, cl, name, flags);
	return err ?: GUARD(EDIT_AFTER_RENAME, intent_check_none(op, INTENT_RENAME));
}
