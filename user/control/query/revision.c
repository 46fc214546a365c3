/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/revision.h"

#include "base/guard.h"
#include "control/meta/intent.h"
#include "control/meta/snapshot.h"
#include "engine/core/rules.h"

#define REPLY_MS 1000u /* of a node that has just replied to INFO */

static int take_revision(void *ctx, struct wire_call *call)
{
	struct revisions *r = ctx;

	if (call->err)
		return 0;
	r->replies++;
	r->durable += call->status == XBD_S_OK;
	r->writing += call->status == XBD_S_BUSY && node_works(call->tag.subject);
	if (call->revision.number > r->lost.number &&
	    !xbd_revision_includes(&r->ours.at, &call->revision))
		r->lost = call->revision;
	return 0;
}

static int send_ours(struct cluster *cl, const struct nodes *nodes, struct revisions *r)
{
	struct ask a = {cl, REPLY_MS, take_revision, r};
	const struct xbd_send offer = {
		.type = XBD_T_REVISION, .body = &r->ours.at, .body_len = sizeof(r->ours.at)};

	for (size_t i = 0; i < nodes->n; i++) {
		struct node_live *live = &nodes->live[i];

		r->nodes += live->answers || !nodes->node[i].drained;
		if (live->answers && live->info.flags & XBD_INFO_REVISES)
			ask_add(&a, node_call(&nodes->node[i], offer, XBD_T_REVISION_R,
					      (struct call_tag){live}));
		else
			r->replies += live->answers;
	}
	return ask_finish(&a);
}

/* Each query offers our revision, so stores that were down or are new catch up. */
static int offer_revision(struct cluster *cl, const struct nodes *nodes, struct revisions *r)
{
	int err = meta_revision_get(cl->meta, &r->ours) ?: send_ours(cl, nodes, r);

	if (!err && r->lost.number) /* another command may have raised it meanwhile */
		err = meta_revision_get(cl->meta, &r->ours);
	if (xbd_revision_includes(&r->ours.at, &r->lost) || !XBD_RULE(O2_RESTORE))
		memset(&r->lost, 0, sizeof(r->lost));
	return cluster_result(cl, err);
}

int revisions_query(struct cluster *cl, const struct nodes *nodes, struct revisions *r)
{
	AUTO(nodes) all = {0};

	memset(r, 0, sizeof(*r));
	if (nodes && nodes->live)
		return offer_revision(cl, nodes, r);
	return nodes_query(cl, &all) ?: offer_revision(cl, &all, r);
}

/* A cached copy is expected to be behind, and nothing is changed through it. */
int revision_read_current(struct cluster *cl, const struct nodes *nodes, struct revisions *r)
{
	int err = revisions_query(cl, nodes, r);

	if (err || !r->lost.number || meta_is_snapshot(cl->meta))
		return err;
	return cluster_fail(cl, -ERR_METADATA_OUTDATED,
			    "the metadata is older than the state of the stores, as after a "
			    "restore: run \"xbd meta rebuild\" first");
}

int revision_check(struct cluster *cl, const struct nodes *nodes)
{
	return revision_read_current(cl, nodes, &(struct revisions){0});
}

int revision_check_quorum(struct cluster *cl, const struct nodes *nodes)
{
	struct revisions r;
	int err = revision_read_current(cl, nodes, &r);

	if (err || !GUARD(REVISION_QUORUM, r.replies * 2 < r.nodes))
		return err;
	return cluster_fail(cl, -ENOTCONN,
			    "too few nodes respond to confirm that the metadata is current");
}

int revision_check_name(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	struct revisions r;
	int err = revisions_query(cl, nodes, &r);

	cl->doubts_name = r.replies * 2 <= v->replicas;
	if (err || /* a damaged record need not concern this volume */
	    (!GUARD(NAME_AFTER_OVERFLOW, !revision_lists_all(&r.lost, &r.ours.at)) &&
	     !revision_has_renamed(&r.lost, &r.ours.at, v)))
		return revision_check_revived(cl, v);
	return cluster_fail(
		cl, -ERR_METADATA_OUTDATED,
		"the name %s may belong to another volume by now: the metadata, or this "
		"host's cached copy, is older than the stores; run \"xbd meta rebuild\"",
		v->name);
}

static bool is_unchanged(struct meta *m, const struct meta_volume *v)
{
	uint64_t version;

	return !meta_volume_version(m, v->name, &version) && version == v->version;
}

/* A rename has both records too, but only while it has its intent. */
static bool has_twin(struct meta *m, const struct meta_volume *v, const struct meta_volumes *all)
{
	struct meta_intents intents = {0};
	bool found = false;

	FOR_EACH (o, *all)
		if (strcmp(o->name, v->name) && uuid_equal(&o->uuid, &v->uuid)) {
			found = !meta_intents_load(m, &intents) &&
				!meta_intents_find(&intents, INTENT_RENAME, &v->uuid) &&
				is_unchanged(m, v) && is_unchanged(m, o);
			break;
		}
	free(intents.at);
	return found;
}

bool revision_is_revived(struct cluster *cl, const struct xbd_revision *ours,
			 const struct meta_volume *v, const struct meta_volumes *all)
{
	return revision_has_renamed(ours, NULL, v) && has_twin(cl->meta, v, all);
}

int revision_check_copy(struct cluster *cl, struct meta *copy, const struct meta_volume *v)
{
	AUTO(meta_volumes) all = {0};
	struct meta_revision r, before;
	bool was_restored;

	if (meta_revision_get(cl->meta, &r))
		return 0;
	was_restored = copy && !meta_revision_get(copy, &before) &&
		       GUARD(COPY_NOT_RESTORED, revision_has_renamed(&before.at, &r.at, v));
	if (!was_restored &&
	    (!revision_has_renamed(&r.at, NULL, v) || cluster_list_volumes(cl, &all) ||
	     !revision_is_revived(cl, &r.at, v, &all)))
		return 0;
	return cluster_fail(cl, -ERR_METADATA_OUTDATED,
			    "the name %s may belong to another volume by now: its record is older "
			    "than the rest of the metadata; run \"xbd meta rebuild\"",
			    v->name);
}

int revision_check_revived(struct cluster *cl, const struct meta_volume *v)
{
	return revision_check_copy(cl, NULL, v);
}

void revision_advance_stores(struct cluster *cl, const struct nodes *nodes)
{
	struct revisions found, next = {0};

	if (revisions_query(cl, nodes, &found) || !found.lost.number)
		return;
	next.ours.at = found.lost;
	revision_advance(&next.ours.at);
	(void)send_ours(cl, nodes, &next);
}
