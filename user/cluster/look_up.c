/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/look_up.h"

#include <string.h>

#include "base/error.h"
#include "cluster/ancestry.h"
#include "cluster/identity.h"
#include "cluster/reconcile.h"
#include "cluster/text.h"
#include "meta/snapshot.h"

/* Go on with a snapshot of what the volume needs, and keep it for the day when etcd is gone. */
static int keep_last_copy(struct cluster *cl, const char *name, bool of_all)
{
	char why[META_WHY_MAX];
	struct meta *snapshot;
	int err = meta_snapshot_take(cl->meta, of_all ? NULL : name, &snapshot);

	if (err) /* a damaged record need not be one of this volume */
		return err == -XBD_ECORRUPT ? 0 : cluster_fail_meta(cl, err);
	if (meta_last_copy_save(snapshot, cl->conf, name, why, sizeof(why)))
		cluster_note(cl,
			     "%s: volume %s cannot be opened on this host while etcd is down; set "
			     "etcd.copy_dir to a directory that this user can write to",
			     why, name);
	cluster_close(cl);
	cl->meta = snapshot;
	return 0;
}

static int open_records(struct cluster *cl, const char *name, bool of_all)
{
	struct meta *copy;
	int err = cluster_open(cl, false);

	if (!err && meta_is_remote(cl->meta))
		err = keep_last_copy(cl, name, of_all);
	if (err != META_EUNREACHABLE || meta_last_copy_load(&copy, cl->conf, name))
		return err;
	cluster_note(cl, "%s", cl->why);
	cluster_note(cl, "opening volume %s with this host's cached copy of the metadata", name);
	cluster_close(cl);
	cl->meta = copy;
	return 0;
}

int volume_open_all_records(struct cluster *cl, const struct xbd_uuid *volume)
{
	return open_records(cl, UUID_TEXT(volume), true);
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
		return cluster_fail(cl, -ENOMEM, "out of memory");
	default:
		return 0;
	}
}

static int read_volume(struct cluster *cl, const char *name, struct meta_volume *v)
{
	int err = meta_volume_get(cl->meta, name, v);

	return err ? cluster_fail_meta(cl, err) : 0;
}

/* What its own nodes say. If they cannot be asked, opening the volume fails and says why. */
static bool looks_right(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
			unsigned timeout_ms)
{
	struct reconcile_report report;
	struct holdings h;
	bool right = holdings_ask(&h, cl, nodes, v, timeout_ms) ||
		     (reconcile_volume(v, nodes, &h, &report) == RECONCILE_SAME && !report.doubt);

	holdings_free(&h);
	return right;
}

/* By what all nodes say. 1 = it was corrected. */
static int correct_volume(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
			  unsigned timeout_ms)
{
	struct reconcile_report report;
	enum reconcile_outcome outcome;
	struct holdings h;
	int err = holdings_ask(&h, cl, nodes, NULL, timeout_ms);

	outcome = err ? RECONCILE_SAME : reconcile_volume(v, nodes, &h, &report);
	holdings_free(&h);
	if (outcome == RECONCILE_CORRECTED)
		return 1;
	return err ? err : volume_explain_outcome(cl, v->name, (int)outcome, &report);
}

/* v is as it was read, and is freed on failure. 1 = it was corrected. */
static int compare_with_stores(struct cluster *cl, const struct nodes *nodes, const char *name,
			       unsigned timeout_ms, struct meta_volume *v)
{
	int err;

	if (looks_right(cl, nodes, v, timeout_ms))
		return 0;
	meta_volume_free(v);
	err = read_volume(cl, name, v);
	if (!err)
		err = correct_volume(cl, nodes, v, LOOK_UP_PATIENT_MS);
	if (err < 0)
		meta_volume_free(v);
	return err;
}

int volume_check_record(struct cluster *cl, const struct nodes *nodes, const char *name)
{
	struct meta_volume v;
	int err = read_volume(cl, name, &v);

	if (!err)
		err = compare_with_stores(cl, nodes, name, LOOK_UP_PATIENT_MS, &v);
	if (err < 0)
		return err;
	meta_volume_free(&v);
	return err ? cluster_fail(cl, -XBD_ESTALE,
				  "the metadata of volume %s is older than the state of its "
				  "stores: run \"xbd meta rebuild\" first",
				  name)
		   : 0;
}

int volume_look_up(struct cluster *cl, const char *name, unsigned timeout_ms, struct meta_volume *v)
{
	struct nodes nodes;
	int err = open_records(cl, name, false), cloned;

	if (!err)
		err = read_volume(cl, name, v);
	if (!err && ancestry_check_visible(cl, v)) {
		meta_volume_free(v);
		return -EINVAL;
	}
	if (err || nodes_load(cl, &nodes)) /* the damaged record need not be one of its nodes' */
		return err;
	err = compare_with_stores(cl, &nodes, name, timeout_ms, v);
	cloned = err < 0 ? 0 : identity_check_volume(cl, &nodes, v);
	nodes_free(&nodes);
	if (cloned) {
		meta_volume_free(v);
		return cloned;
	}
	if (err > 0)
		cluster_note(cl,
			     "the metadata of volume %s is older than the state of its stores, "
			     "which takes precedence; run \"xbd meta rebuild\" to correct it",
			     name);
	return err < 0 ? err : 0;
}
