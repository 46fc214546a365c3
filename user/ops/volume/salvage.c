/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/salvage.h"

#include "control/query/ask.h"

#define POLL_MS	   300
#define TIMEOUT_MS 15000 /* without progress; a running export continues afterwards */

static bool is_retired(struct op *op, uint32_t index, const struct meta_node *n)
{
	struct wire_call call = node_info_call(n, op->v.shards[index].id);

	ask_quickly(op->cl, &call, 1);
	return !call.err && uuid_equal(&call.info.store, &n->store) &&
	       !(call.info.flags & XBD_INFO_HELD);
}

/* The request is repeated, because the owner skips a shard that is opening or being verified. */
static int await_retirement(struct op *op, uint32_t index, const struct meta_node *n)
{
	struct deadline d = {TIMEOUT_MS, POLL_MS};
	json_int_t work = 0;
	int err = 0;

	while (!err && !is_retired(op, index, n)) {
		json_auto_t *reply = NULL;

		err = owner_call(&op->owner, &op->v,
				 json_pack("{s:s, s:i, s:o}", "cmd", "salvage", "shard", (int)index,
					   "node", owner_describe_node(n)),
				 &reply);
		if (json_integer_value(json_object_get(reply, "work")) != work)
			deadline_note_progress(&d);
		work = json_integer_value(json_object_get(reply, "work"));
		err = err ?: cluster_wait(op->cl, &d);
	}
	if (err != -ETIMEDOUT)
		return err;
	return cluster_fail(op->cl, -ERR_STALLED, "its owner has made no progress for %u s",
			    TIMEOUT_MS / 1000);
}

int salvage_replica(struct cluster *cl, const struct meta_volume *v, uint32_t index,
		    const struct meta_node *n)
{
	struct op op;
	int err;

	XBD_ASSERT(index < v->nshards);
	if (v->replicas == XBD_REPLICAS_MAX)
		return cluster_fail(cl, -ENOSPC,
				    "the volume has no free replica slot: move a replica back with "
				    "\"xbd volume move\"");
	err = op_begin(&op, cl, v->name, OP_NODES | OP_KEEP_OWNER);
	if (!err && (!uuid_equal(&op.v.uuid, &v->uuid) || op.v.version != v->version))
		err = cluster_fail(cl, -ERESTART, "the volume was changed meanwhile");
	return op_end(&op, err ?: owner_reach(&op.owner, &op.v) ?: await_retirement(&op, index, n));
}
