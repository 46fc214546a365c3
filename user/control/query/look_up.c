/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/look_up.h"

#include "base/guard.h"
#include "control/meta/snapshot.h"
#include "control/query/ancestry.h"
#include "control/query/identity.h"
#include "control/query/reconcile.h"
#include "control/query/revision.h"

enum scope {
	SCOPE_VOLUME,
	SCOPE_ALL,
	SCOPE_READER, /* of one volume, but etcd stays open, because a copy has no locks */
};

/* Go on with a snapshot of what the volume needs, and keep it for the day when etcd is gone. */
static int keep_last_copy(struct cluster *cl, const char *name, enum scope scope)
{
	const bool of_all = scope == SCOPE_ALL;
	char why[META_WHY_MAX];
	AUTO(meta_volume) v = {0};
	struct meta *snapshot;
	int err = meta_snapshot_take(cl->meta, of_all ? NULL : name, &snapshot);

	if (err) /* a damaged record need not be one of this volume */
		return err == -XBD_ECORRUPT ? 0 : cluster_result(cl, err);
	if (!of_all && !meta_volume_get(snapshot, name, &v) &&
	    (err = revision_check_copy(cl, snapshot, &v))) {
		meta_close(snapshot);
		return err;
	}
	if (meta_last_copy_save(snapshot, cl->conf, name, why, sizeof(why)))
		cluster_note(cl,
			     "%s: volume %s cannot be opened on this host while etcd is down; set "
			     "etcd.copy_dir to a directory that this user can write to",
			     why, name);
	if (scope == SCOPE_READER) {
		meta_close(snapshot);
		return 0;
	}
	cluster_close(cl);
	cl->meta = snapshot;
	return 0;
}

static int open_records(struct cluster *cl, const char *name, enum scope scope)
{
	struct meta *copy;
	int err = cluster_open(cl, false);

	if (!err && meta_is_remote(cl->meta))
		err = keep_last_copy(cl, name, scope);
	if (err != META_EUNREACHABLE || meta_last_copy_load(&copy, cl->conf, name))
		return err;
	cluster_note(cl, "%s", cl->why);
	cluster_note(cl, "opening volume %s with this host's cached copy of the metadata", name);
	cluster_close(cl);
	cl->meta = copy;
	cl->uses_copy = true;
	return 0;
}

int volume_open_all_records(struct cluster *cl, const struct xbd_uuid *volume)
{
	return open_records(cl, UUID_TEXT(volume), SCOPE_ALL);
}

int volume_open_for_reader(struct cluster *cl, const char *name)
{
	return open_records(cl, name, SCOPE_READER);
}

int volume_list_for_reader(struct cluster *cl, const struct xbd_uuid *base,
			   struct meta_volumes *all)
{
	struct cluster own = {.conf = cl->conf, .stop_fd = cl->stop_fd};
	bool uses_copy = meta_is_snapshot(cl->meta);
	int err;

	if (!uses_copy && !meta_is_remote(cl->meta))
		return cluster_list_volumes(cl, all);
	if (uses_copy) /* etcd has had its timeout */
		err = meta_last_copy_load(&own.meta, cl->conf, UUID_TEXT(base));
	else
		err = volume_open_all_records(&own, base);
	err = err ?: cluster_list_volumes(&own, all);
	cluster_close(&own);
	if (uses_copy && (err || !ancestry_find(all->at, all->n, base)))
		return cluster_fail(cl, META_EUNREACHABLE,
				    "etcd does not respond, and this host's cached copy of the "
				    "metadata lacks a base of the snapshot");
	return err ? cluster_fail(cl, err, "%s", own.why) : 0;
}

int volume_explain_outcome(struct cluster *cl, const char *name, int outcome,
			   const struct reconcile_report *report)
{
	switch (outcome) {
	case RECONCILE_DELETED:
		return cluster_fail(cl, -XBD_ENOTFOUND,
				    "volume %s was deleted according to its stores: run \"xbd meta "
				    "rebuild\" to remove it from the metadata",
				    name);
	case RECONCILE_UNKNOWN_STORE:
		return cluster_fail(cl, -XBD_ESTALE,
				    "volume %s also has replicas on store %s, which belongs to no "
				    "registered node: add its node with \"xbd meta rebuild --nodes "
				    "ADDRESS\", or use --force if the store is permanently lost",
				    name, UUID_TEXT(&report->unknown));
	case RECONCILE_INCOMPLETE:
		return cluster_fail(cl, -XBD_ESTALE,
				    "volume %s has shards that are unknown to the metadata and to "
				    "all responding nodes: start the missing nodes, and add them "
				    "with \"xbd meta rebuild --nodes ADDRESS,...\"",
				    name);
	case RECONCILE_NO_MEMORY:
		return cluster_fail_memory(cl);
	default:
		return 0;
	}
}

/* Queries only nodes that have just replied: one that is cut off must not delay opening twice. */
static int check_name(struct cluster *cl, const struct nodes *nodes, const struct holdings *h,
		      const struct meta_volume *v)
{
	struct nodes heard = {calloc(nodes->n + 1, sizeof(*heard.node))};
	int err = heard.node ? 0 : cluster_fail_memory(cl);

	for (size_t i = 0; heard.node && i < h->n; i++)
		if (!nodes_find(&heard, nodes->node[h->all[i].node].name))
			heard.node[heard.n++] = nodes->node[h->all[i].node];
	/* A single one may have been down during a forced deletion, so then all are queried. */
	err = err ?: nodes_ask(cl, &heard);
	err = err ?: GUARD(NAME_CURRENT, revision_check_name(cl, heard.n == 1 ? NULL : &heard, v));
	nodes_free(&heard);
	return err;
}

/* Corrects v by its own nodes, or by all. 1 = it was corrected, or its own nodes leave doubt. */
static int correct_volume(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
			  bool by_all, unsigned timeout_ms)
{
	struct reconcile_report report = {0};
	AUTO(holdings) h = {0};
	int err = holdings_ask(&h, cl, nodes, by_all ? NULL : v, timeout_ms)
			  ?: check_name(cl, nodes, &h, v);
	enum reconcile_outcome outcome =
		err ? RECONCILE_SAME : reconcile_volume(v, nodes, &h, &report);

	if (by_all ? outcome == RECONCILE_CORRECTED : outcome != RECONCILE_SAME || report.doubt)
		return 1;
	return err ?: volume_explain_outcome(cl, v->name, (int)outcome, &report);
}

/* v is as it was read. 1 = it was corrected. */
static int compare_with_stores(struct cluster *cl, const struct nodes *nodes, const char *name,
			       unsigned timeout_ms, struct meta_volume *v)
{
	int res = correct_volume(cl, nodes, v, false, timeout_ms);

	if (res <= 0)
		return res;
	meta_volume_free(v);
	return cluster_get_volume(cl, name, v)
		       ?: correct_volume(cl, nodes, v, true, LOOK_UP_PATIENT_MS);
}

int volume_check_record(struct cluster *cl, const struct nodes *nodes, const char *name)
{
	AUTO(meta_volume) v = {0};
	int res = cluster_get_volume(cl, name, &v)
			  ?: compare_with_stores(cl, nodes, name, LOOK_UP_PATIENT_MS, &v);

	if (res <= 0)
		return res;
	return cluster_fail(cl, -ERR_METADATA_OUTDATED,
			    "the metadata of volume %s is older than the state of its "
			    "stores: run \"xbd meta rebuild\" first",
			    name);
}

int volume_look_up(struct cluster *cl, const char *name, unsigned timeout_ms, struct meta_volume *v)
{
	AUTO(nodes) nodes = {0};
	int res = open_records(cl, name, SCOPE_VOLUME) ?: cluster_get_volume(cl, name, v);

	if (res)
		return res;
	res = GUARD(EXPORT_VISIBLE, ancestry_check_visible(cl, v));
	if (!res && nodes_load(cl, &nodes)) /* the damaged record need not be one of its nodes' */
		return 0;
	if (!res)
		res = GUARD(STORES_OVERRULE_RECORD,
			    compare_with_stores(cl, &nodes, name, timeout_ms, v));
	if (res > 0)
		cluster_note(cl,
			     "the metadata of volume %s is older than the state of its stores, "
			     "which takes precedence; run \"xbd meta rebuild\" to correct it",
			     name);
	res = res < 0 ? res : GUARD(EXPORT_NOT_CLONED, identity_check_volume(cl, &nodes, v));
	if (res)
		meta_volume_free(v);
	return res;
}
