/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/partial_group.h"

#include "control/query/book.h"
#include "engine/core/rules.h"
#include "ops/volume/intents.h"

struct meta_intent partial_group_describe(const struct xbd_uuid *group, const struct op *members,
					  unsigned n)
{
	struct meta_intent i = intent_for(members, INTENT_GROUP);

	XBD_ASSERT(n <= XBD_GROUP_MAX);
	i.uuid = *group;
	for (i.group.n = 0; i.group.n < n; i.group.n++)
		memcpy(i.group.volume[i.group.n], UUID_TEXT(&members[i.group.n].v.uuid),
		       INTENT_TAG_LEN);
	return i;
}

static int check_member(struct op *op, const struct xbd_uuid *id, enum member_found *found)
{
	AUTO(book_blocks) book = {0};
	/* The stores may show a write that the next opening drops, so the volume is opened first.
	 */
	int err = owner_keep(&op->owner, &op->v)
			  ?: book_read_snapshots(op->cl, &op->nodes, &op->v, &book);

	if (err)
		return err > 0 ? -ENOTCONN : err;
	*found = MEMBER_LACKS_SNAPSHOT;
	FOR_EACH (b, book)
		if (uuid_equal(&b->snapshot.id, id))
			*found = MEMBER_HAS_SNAPSHOT;
	return 0;
}

/* The owner runs this after the creation, if that is still in progress. A user's hold wins. */
static int delete_member(struct op *op, const struct xbd_uuid *id)
{
	int err = owner_change(&op->owner, &op->v, "delete-unheld",
			       json_pack("{s:s, s:s}", "name", "group", "snapshot", UUID_TEXT(id)),
			       NULL);

	if (!err)
		cluster_note(op->cl,
			     "deleted the part of an incomplete group snapshot that volume %s had",
			     op->v.name);
	if (err == -EBUSY && book_check_unheld(op->cl, &op->nodes, &op->v, NULL) == -EBUSY)
		return 0;
	return err == -XBD_ENOTFOUND ? 0 : err;
}

static const struct meta_volume *find_member(const struct meta_volumes *all, const char *tag)
{
	FOR_EACH (v, *all)
		if (!meta_is_hidden(v) && !memcmp(tag, UUID_TEXT(&v->uuid), INTENT_TAG_LEN))
			return v;
	return NULL;
}

/* With `found`, looks for the member's snapshot; without, deletes it. */
static int visit_member(struct cluster *cl, const struct meta_volumes *all,
			const struct meta_intent *i, unsigned k, enum member_found *found)
{
	const struct meta_volume *v = find_member(all, i->group.volume[k]);
	const struct xbd_uuid id = xbd_group_snapshot(i->uuid, k);
	struct op op;
	int err;

	if (!v)
		return 0;
	err = op_begin(&op, cl, v->name, 0);
	if (!err)
		err = found ? check_member(&op, &id, found) : delete_member(&op, &id);
	return op_end(&op, err);
}

int partial_group_end(struct cluster *cl, const struct meta_intent *i, enum group_step step)
{
	/* A restore that brings the intent back must be noticed. */
	struct commit c = {.cl = cl, .raises = step == GROUP_KEEP_SNAPSHOTS};

	commit_clear_intent(&c, INTENT_GROUP, &i->uuid);
	return commit_apply(&c);
}

int partial_group_settle(struct cluster *cl, const struct meta_intent *i, enum group_step *step)
{
	enum member_found found[XBD_GROUP_MAX] = {MEMBER_GONE};
	AUTO(meta_volumes) all = {0};
	int err = cluster_list_volumes(cl, &all);

	*step = GROUP_KEEP_SNAPSHOTS;
	for (unsigned k = 0; !err && k < i->group.n && *step == GROUP_KEEP_SNAPSHOTS; k++) {
		err = visit_member(cl, &all, i, k, &found[k]);
		*step = group_next(&i->group, found);
	}
	if (*step == GROUP_DELETE_SNAPSHOTS && XBD_RULE(O6_PARTIAL))
		for (unsigned k = 0; !err && k < i->group.n; k++)
			err = visit_member(cl, &all, i, k, NULL);
	return err ?: partial_group_end(cl, i, *step);
}
