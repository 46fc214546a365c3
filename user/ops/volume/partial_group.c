/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/partial_group.h"

#include "control/query/book.h"
#include "control/query/revision.h"
#include "engine/core/rules.h"

#define TAG_LEN 18 /* the start of each volume's UUID is in the intent's text */

struct meta_intent partial_group_describe(const struct xbd_uuid *group, const struct op *members,
					  unsigned n)
{
	struct meta_intent i = {.kind = INTENT_GROUP, .uuid = *group};

	_Static_assert(XBD_GROUP_MAX * (size_t)TAG_LEN < sizeof(i.text), "the tags fit");
	memcpy(i.name, members->v.name, sizeof(i.name));
	for (size_t k = 0; k < n; k++)
		memcpy(i.text + k * TAG_LEN, UUID_TEXT(&members[k].v.uuid), TAG_LEN);
	return i;
}

/* 1 = the volume lacks it. */
static int check_member(struct op *op, const struct xbd_uuid *id)
{
	AUTO(book_blocks) book = {0};
	/* The stores may show a write that the next opening drops, so the volume is opened first.
	 */
	int err = owner_keep(&op->owner, &op->v)
			  ?: book_read_snapshots(op->cl, &op->nodes, &op->v, &book);

	FOR_EACH (b, book)
		if (!err && uuid_equal(&b->snapshot.id, id))
			return 0;
	return err > 0 ? -ENOTCONN : err ?: 1;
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
	return err == -XBD_ENOTFOUND || err == -EOPNOTSUPP ? 0 : err;
}

static int visit_members(struct cluster *cl, const struct meta_intent *i,
			 int (*visit)(struct op *op, const struct xbd_uuid *id))
{
	AUTO(meta_volumes) all = {0};
	int res = cluster_list_volumes(cl, &all);

	for (size_t k = 0; k < strlen(i->text) / TAG_LEN; k++)
		FOR_EACH (v, all) {
			struct xbd_uuid id = xbd_group_snapshot(i->uuid, (unsigned)k);
			struct op op;

			if (!res && !meta_is_hidden(v) &&
			    !memcmp(i->text + k * TAG_LEN, UUID_TEXT(&v->uuid), TAG_LEN))
				res = op_end(&op, op_begin(&op, cl, v->name, 0) ?: visit(&op, &id));
		}
	return res;
}

int partial_group_settle(struct cluster *cl, const struct meta_intent *i)
{
	int is_partial = visit_members(cl, i, check_member), err = is_partial < 0 ? is_partial : 0;

	if (is_partial > 0 && XBD_RULE(O6_PARTIAL))
		err = visit_members(cl, i, delete_member);
	err = err ?: cluster_result(cl, meta_intent_clear(cl->meta, i->kind, &i->uuid));
	if (!err && !is_partial)
		(void)revision_raise(cl, NULL, NULL, NULL);
	return err ?: !is_partial;
}
