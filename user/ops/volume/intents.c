/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/intents.h"

#include "base/guard.h"

int intent_set(struct op *op, enum intent_kind kind, const char *target, uint64_t number)
{
	struct meta_intent i = {.kind = kind, .uuid = op->v.uuid, .number = number};

	memcpy(i.name, op->v.name, sizeof(i.name));
	snprintf(i.target, sizeof(i.target), "%s", target);
	return GUARD(INTENT_LOCKS, op_check_locks(op))
		       ?: cluster_result(op->cl, meta_intent_set(op->cl->meta, &i));
}

int intent_clear(struct op *op, enum intent_kind kind)
{
	return cluster_result(op->cl, meta_intent_clear(op->cl->meta, kind, &op->v.uuid));
}

int intent_find(struct cluster *cl, enum intent_kind kind, const struct xbd_uuid *volume,
		struct meta_intent *out)
{
	AUTO(meta_intents) all = {0};
	int res = cluster_list_intents(cl, &all);
	const struct meta_intent *i = meta_intents_find(&all, kind, volume);

	if (i && out)
		*out = *i;
	return res ?: i != NULL;
}

int intent_check_none(struct op *op, enum intent_kind kind)
{
	const char *change = kind == INTENT_RENAME ? "rename" : "deletion";
	int res = intent_find(op->cl, kind, &op->v.uuid, NULL);

	if (res <= 0)
		return res;
	return cluster_fail(op->cl, -EAGAIN,
			    "a %s of volume %s was interrupted: repeat this command, which "
			    "finishes the %s first",
			    change, op->v.name, change);
}
