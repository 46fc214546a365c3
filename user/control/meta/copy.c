/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Records must never be changed in two places: both would give out the same shard numbers. So a
 * move goes by these steps, and after each of them at most one place takes changes:
 *
 *   1. TO leads to FROM
 *   2. FROM is frozen: it can be read, but not changed
 *   3. TO is filled
 *   4. TO leads nowhere any more: it is the place now
 *   5. FROM leads to TO
 */
#include "control/meta/copy.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/guard.h"
#include "control/meta/backups.h"
#include "control/meta/clients.h"
#include "control/meta/codec.h"
#include "control/meta/networks.h"
#include "control/meta/private.h"
#include "control/meta/revision.h"
#include "control/meta/sites.h"
#include "control/meta/snapshot.h"

struct place {
	const char *location;
	struct meta *m;
	struct meta_forward forward;
};

struct transfer {
	struct meta *from, *to;
	bool replace, same_cluster, differs;
	char *why;
	size_t why_size;
};

static int fail_at(const struct transfer *t, const struct meta *m, int err)
{
	return err ? text_why(t->why, t->why_size, err, "%s", *m->why ? m->why : "out of memory")
		   : 0;
}

int meta_count_records(struct meta *m, struct meta_count *count)
{
	struct meta_cluster cluster;
	struct meta_volume *volumes;
	struct meta_node *nodes;
	int err = meta_cluster_get(m, &cluster);

	if (err == -XBD_ENOTFOUND)
		return meta_fail(m, err, "%s contains no cluster metadata", m->place);
	if (!err)
		err = meta_node_list(m, &nodes, &count->nodes);
	if (err)
		return err;
	free(nodes);
	err = meta_volume_list(m, &volumes, &count->volumes);
	if (!err)
		meta_volume_list_free(volumes, count->volumes);
	return err;
}

/* Make a record of `to` what it is in `from`. Without `replace` only look whether that would lose
 * something. */
static int transfer_record(struct meta *listed, const char *key, void *transfer)
{
	struct transfer *t = transfer;
	char *want, *have = NULL;
	uint64_t version;
	int err = fail_at(t, t->from, meta_get_optional(t->from, key, &want, &version));

	if (!err)
		err = fail_at(t, t->to, meta_get_optional(t->to, key, &have, &version));
	if (err || (want && have ? !strcmp(want, have) : want == have))
		goto out;
	t->differs = true;
	if (GUARD(COPY_KEEPS_TARGET, !t->replace && have))
		err = text_why(t->why, t->why_size, -XBD_EEXISTS,
			       "%s already contains other metadata (%s)", t->to->place, key);
	else if (t->replace && want)
		err = fail_at(t, t->to, meta_put(t->to, key, strdup(want), &version));
	else if (t->replace)
		err = fail_at(t, t->to, meta_delete(t->to, key, version));
out:
	free(want);
	free(have);
	return err;
}

static int transfer_listed(struct transfer *t, struct meta *m, const char *kind)
{
	int err;

	t->why[0] = 0; /* stays empty if the listing fails, and not a record */
	err = meta_visit_all(m, kind, transfer_record, t);
	return t->why[0] ? err : fail_at(t, m, err);
}

/* At any time the volumes that are there have their shard numbers and nodes. */
static int transfer_all(struct transfer *t)
{
	int err = transfer_record(t->from, "cluster", t) ?: transfer_record(t->from, "again", t)
	 ?: transfer_listed(t, t->from, "node") ?: transfer_listed(t, t->from, "volume")
	 ?: transfer_listed(t, t->to, "volume") ?: transfer_listed(t, t->to, "node")
	 ?: transfer_record(t->from, META_KEY_NETWORKS, t);

	err = err ?: transfer_record(t->from, META_KEY_SITES, t);
	err = err ?: transfer_record(t->from, META_KEY_BACKUPS, t);
	return err ?: transfer_record(t->from, META_KEY_CLIENTS, t);
}

/*
 * While records are replaced there is no revision, so that an interrupted restore is noticed. A
 * backup that equals the metadata takes nothing back, and leaves the revision alone.
 */
int meta_restore(struct meta *m, struct meta *snapshot, bool replace, char *why, size_t why_size)
{
	struct transfer t = {.from = snapshot, .to = m, .why_size = why_size};
	uint64_t version;
	char *text;
	int err;

	t.why = why;
	err = transfer_all(&t);
	if (!t.differs || (err && !(err == -XBD_EEXISTS && replace)))
		return err;
	t.replace = true;
	err = meta_get_optional(m, META_KEY_REVISION, &text, &version);
	free(text);
	if (version)
		err = GUARD(RESTORE_DROPS_REVISION, meta_delete(m, META_KEY_REVISION, version));
	err = fail_at(&t, m, err) ?: transfer_all(&t);
	return err ?: transfer_record(snapshot, META_KEY_REVISION, &t);
}

/* to = NULL: nowhere. */
static int set_forward(const struct transfer *t, struct place *p, const char *to, bool done)
{
	struct meta_forward *f = &p->forward;
	int err;

	if (!to)
		return fail_at(t, p->m, meta_delete(p->m, META_KEY_MOVED, f->version));
	snprintf(f->to, sizeof(f->to), "%s", to);
	f->done = done;
	err = meta_update(p->m, &meta_forward_schema, META_KEY_MOVED, meta_forward_encode(f),
			  &f->version);
	return fail_at(t, p->m, err);
}

/* A failed read is an error: taken for "no", it would let the target be overwritten. */
static int compare_clusters(struct transfer *t)
{
	struct meta_cluster from, to;
	int err = meta_cluster_get(t->from, &from);

	if (err)
		return fail_at(t, t->from, err);
	err = meta_cluster_get(t->to, &to);
	t->same_cluster = !err && uuid_equal(&from.uuid, &to.uuid);
	return err == -XBD_ENOTFOUND ? 0 : fail_at(t, t->to, err);
}

/* A place that the cluster has left may be used again; else nothing there may be lost. */
static int check_target(struct transfer *t, const struct place *to)
{
	bool left = to->forward.done && t->same_cluster;
	char why[META_WHY_MAX];
	int err;

	if (to->forward.version && !to->forward.done)
		return text_why(t->why, t->why_size, -XBD_EEXISTS,
				"the metadata in %s is being moved to %s: finish that move first",
				to->location, to->forward.to);
	err = left ? 0 : transfer_all(t);
	if (err != -XBD_EEXISTS)
		return err;
	snprintf(why, sizeof(why), "%s", t->why);
	return text_why(t->why, t->why_size, err,
			"%.300s: use an empty directory, or set another etcd.prefix", why);
}

/* Steps 1 to 3. */
static int fill_target(struct transfer *t, struct place *from, struct place *to, bool keep)
{
	struct meta_forward same;
	int err = check_target(t, to);

	if (!err)
		err = set_forward(t, to, from->location, true);
	if (!err)
		err = fail_at(t, from->m, meta_forward_get(from->m, &same));
	if (err)
		return err;
	if (same.done) { /* what was written to the one has come out at the other */
		(void)set_forward(t, to, NULL, false);
		return text_why(t->why, t->why_size, -EINVAL, "%s and %s are the same location",
				from->location, to->location);
	}
	err = keep ? 0 : set_forward(t, from, to->location, false);
	if (!err)
		err = fail_at(t, from->m, meta_snapshot_take(from->m, NULL, &t->from));
	if (!err) {
		t->replace = true;
		err = transfer_all(t);
		meta_close(t->from);
	}
	t->from = from->m; /* intents are in no snapshot */
	if (!err)
		err = transfer_listed(t, from->m, META_KIND_INTENT);
	if (!err)
		err = transfer_listed(t, to->m, META_KIND_INTENT);
	if (err && from->forward.version) /* the cluster goes on where it was */
		(void)set_forward(&(struct transfer){0}, from, NULL, false);
	return err;
}

static int copy_places(struct transfer *t, struct place *from, struct place *to, bool keep)
{
	bool begun = from->forward.version;
	int err;

	if (begun && (keep || strcmp(from->forward.to, to->location)))
		return text_why(
			t->why, t->why_size, -EROFS,
			from->forward.done
				? "the metadata in %s has moved to %s: copy it from there"
				: "the metadata in %s is being moved to %s: finish that move first",
			from->location, from->forward.to);
	if (from->forward.done)
		return 0;
	err = compare_clusters(t);
	if (!err && (!begun || to->forward.version || !t->same_cluster)) {
		err = fill_target(t, from, to, keep);
		if (!err)
			err = set_forward(t, to, NULL, false);
	}
	return err || keep ? err : set_forward(t, from, to->location, true);
}

static int open_place(const struct transfer *t, struct place *p, const struct conf_etcd *etcd,
		      bool create)
{
	const struct meta_options o = {.etcd = etcd, .create = create, .this_place = true};
	int err = meta_open_with(&p->m, p->location, &o, t->why, t->why_size);

	return err ? err : fail_at(t, p->m, meta_forward_get(p->m, &p->forward));
}

int meta_copy(const char *from, const char *to, const struct conf_etcd *etcd, bool keep,
	      struct meta_count *count, char *why, size_t why_size)
{
	struct place source = {.location = from}, target = {.location = to};
	struct transfer t = {.why_size = why_size};
	int err;

	t.why = why;
	err = open_place(&t, &source, etcd, false);
	if (!err)
		err = fail_at(&t, source.m, meta_count_records(source.m, count));
	if (!err)
		err = open_place(&t, &target, etcd, true);
	t.from = source.m;
	t.to = target.m;
	if (!err)
		err = copy_places(&t, &source, &target, keep);
	if (!err)
		err = fail_at(&t, target.m, meta_count_records(target.m, count));
	meta_close(source.m);
	meta_close(target.m);
	return err;
}
