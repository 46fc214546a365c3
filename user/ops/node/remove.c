/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/guard.h"
#include "base/plural.h"
#include "control/claim.h"
#include "ops/node/node.h"
#include "ops/volume/leftovers.h"

/* If its daemon runs, the store can join another cluster from now on. */
static void release_store(struct cluster *cl, const struct meta_node *n)
{
	struct wire_call call = node_info_call(n, 0);
	int unknown;

	ask_quickly(cl, &call, 1);
	if (call.err || !uuid_equal(&call.info.store, &n->store))
		return;
	unknown = leftovers_count_unknown(cl, n);
	if (unknown)
		cluster_note(cl, "%s",
			     FINDING_LINE(SHARDS_UNKNOWN, .node = n->name, .n = NUMBER(unknown)));
	node_bind(cl, n, false);
}

static int refuse_while_placing(struct cluster *cl)
{
	return cluster_fail(cl, -ERR_LOCKED, "another command is placing shards");
}

/* No record names the shards of a creation yet. */
static int check_no_creation(struct cluster *cl, json_t **claims)
{
	AUTO(meta_intents) all = {0};
	int err = cluster_list_intents(cl, &all) ?: claims_load(cl, claims);

	for (size_t i = 0; !err && i < all.n; i++)
		if (all.at[i].kind == INTENT_CREATE &&
		    claims_find(*claims, &(struct claim){CLAIM_EDIT, all.at[i].uuid}))
			err = refuse_while_placing(cl);
	return err;
}

/* -ERR_LOCKED: it may be about to get shards. */
static int check_empty(struct cluster *cl, const char *name)
{
	AUTO(meta_volumes) all = {0};
	json_auto_t *claims = NULL;
	int err = GUARD(REMOVE_AFTER_CREATION, check_no_creation(cl, &claims));

	err = err ?: cluster_list_volumes(cl, &all);
	for (size_t i = 0; i < all.n && !err; i++) {
		struct claim step = {CLAIM_STEP, all.at[i].uuid};

		if (GUARD(REMOVE_EMPTY, node_count_shards(name, &all.at[i], 1)))
			err = cluster_fail(
				cl, -EBUSY,
				"node %s still holds %s shard%s, for example of volume %s", name,
				NUMBER(node_count_shards(name, all.at, all.n)),
				PLURAL(node_count_shards(name, all.at, all.n)), all.at[i].name);
		else if (claims_find(claims, &step) && step.to && !strcmp(step.to, name))
			err = refuse_while_placing(cl);
	}
	return err;
}

static int remove_locked(struct cluster *cl, const struct meta_node *n)
{
	struct deadline d = {CLAIM_WAIT_MS};
	struct commit c = {.cl = cl};
	struct meta_node gone = {0};
	int err;

	do
		err = check_empty(cl, n->name);
	while (err == -ERR_LOCKED && !cluster_wait(cl, &d));
	memcpy(gone.name, n->name, sizeof(gone.name));
	commit_delete_node(&c, n);
	commit_put_addresses(&c, &gone);
	node_forget_store(&c, &n->store);
	err = err ?: commit_apply(&c);
	if (!err)
		release_store(cl, n);
	return err;
}

/* The edit lock of a store announces its removal: see node_check_staying(). */
int node_remove(struct cluster *cl, const char *name, bool force)
{
	struct meta_node n;
	int err = meta_node_get(cl->meta, name, &n);

	if (err)
		return cluster_result(cl, err);
	if (check_empty(cl, name) == -EBUSY) /* a refusal should not disturb other commands */
		return -EBUSY;
	err = force ? 0 : GUARD(REMOVE_KEEPS_LAST_COPY, leftovers_check_unneeded(cl, name));
	if (err)
		return err;
	err = claim_take(cl, &(struct claim){CLAIM_EDIT, n.store}, CLAIM_WAIT_MS)
		      ?: remove_locked(cl, &n);
	claim_release(cl, &(struct claim){CLAIM_EDIT, n.store});
	return err;
}
