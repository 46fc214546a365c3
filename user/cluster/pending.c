/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/pending.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/claim.h"
#include "cluster/delete.h"
#include "cluster/leftovers.h"

/* Right after a kill the volume's leases still run, which is not worth a note. */
static int settle_scratch(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_intent *i)
{
	int err = volume_delete_scratch(cl, nodes, i);

	return err == -EBUSY ? 0 : err;
}

/* Its command may have ended between the listing and the claim. */
static int settle(struct cluster *cl, const struct nodes *nodes, const struct meta_intent *listed)
{
	struct meta_intents now;
	int err = meta_intents_load(cl->meta, &now);
	const struct meta_intent *i = meta_intents_find(&now, listed->kind, &listed->uuid);

	if (err)
		cluster_fail_meta(cl, err);
	else if (i && i->kind == INTENT_CREATE)
		err = leftovers_undo_create(cl, nodes, i);
	else if (i && i->kind == INTENT_DELETE)
		err = volume_finish_delete(cl, nodes, i);
	else if (i && i->kind == INTENT_SCRATCH)
		err = settle_scratch(cl, nodes, i);
	else if (i && !(err = volume_finish_rename(cl, i)))
		cluster_note(cl, "finished the interrupted rename of volume %s to %s", i->name,
			     i->target);
	free(now.at);
	return err;
}

void pending_settle(struct cluster *cl, const char *deleting)
{
	struct meta_intents all;
	struct nodes nodes = {0};
	int err = meta_intents_load(cl->meta, &all);

	for (size_t k = 0; !err && k < all.n; k++) {
		const struct meta_intent *i = &all.at[k];
		struct claim claim = {CLAIM_EDIT, i->uuid};

		if ((i->kind != INTENT_CREATE && i->kind != INTENT_DELETE &&
		     i->kind != INTENT_RENAME && i->kind != INTENT_SCRATCH) ||
		    ((i->kind == INTENT_DELETE || i->kind == INTENT_SCRATCH) && deleting &&
		     !strcmp(deleting, i->name)) ||
		    claim_take(cl, &claim, 0))
			continue;
		if (!nodes.live)
			err = nodes_query(cl, &nodes);
		if (err || settle(cl, &nodes, i))
			cluster_note(
				cl, "an interrupted change of volume %s cannot be finished yet: %s",
				i->name, cl->why);
		claim_release(cl, &claim);
	}
	nodes_free(&nodes);
	free(all.at);
}
