/* SPDX-License-Identifier: BSD-2-Clause */
/* Whether a volume can be restored under its name, and where its replicas go. */
#include "base/guard.h"
#include "base/plural.h"
#include "control/query/ancestry.h"
#include "control/query/mirrors.h"
#include "ops/backup/backup.h"
#include "ops/backup/snapshots.h"
#include "ops/volume/class.h"

#define DEFAULT_REPLICAS 3u

/* The original has the backup's snapshot too, and so has its mirror. */
static int find_restored(struct cluster *cl, const struct meta_volume *v,
			 const struct backup_file *file, struct xbd_book_snapshot *out)
{
	struct xbd_book_mirror mirror;
	int err;

	if (GUARD(RESTORE_IS_NOT_ORIGINAL, uuid_equal(&v->uuid, &file->uuid)))
		return 0;
	err = mirror_read(cl, v, &mirror);
	return err || mirror.magic ? err : backup_find_snapshot(cl, v, &file->snapshot, out);
}

static int check_existing(struct cluster *cl, const struct meta_volume *v, const struct restore *r)
{
	struct xbd_book_snapshot s;
	int res = find_restored(cl, v, r->file, &s);

	if (!res)
		return cluster_fail(cl, -XBD_EEXISTS,
				    "volume %s exists: add --replace to put it back, or --prefix "
				    "for a new volume",
				    v->name);
	if (res > 0)
		res = GUARD(RESTORE_IS_UNCHANGED, backup_was_written_since(cl, v, &s));
	if (res <= 0)
		return res ?: TARGET_IS_RESTORED;
	cluster_fail(
		cl, -XBD_EEXISTS,
		"volume %s was written since its restore from this backup: add --replace to put it "
		"back, or --prefix for a new volume",
		v->name);
	return TARGET_WAS_WRITTEN;
}

static uint32_t count_nodes(const struct nodes *nodes, const char *class)
{
	uint32_t n = 0;

	for (size_t i = 0; i < nodes->n; i++)
		n += !nodes->node[i].witness && !nodes->node[i].drained &&
		     class_admits(class, &nodes->node[i]);
	return n;
}

static uint32_t count_listed(const char *list)
{
	uint32_t n = 1;

	while (*list)
		n += *list++ == ',';
	return n;
}

static int choose_class(struct cluster *cl, const struct nodes *nodes, struct restore *r)
{
	if (r->request.class || r->request.nodes || !*r->file->class)
		return 0;
	r->request.class = r->file->class;
	if (count_nodes(nodes, r->file->class))
		return 0;
	return cluster_fail(cl, -ENOSPC,
			    "volume %s had the class %s, but no node of that class can take it: "
			    "run \"xbd node set NODE --class %s\", or give another --class, or "
			    "--class none",
			    r->request.name, r->file->class, r->file->class);
}

/* The options for the quorum depend on each other: all are inherited, or none. */
static void choose_replicas(struct restore *r)
{
	struct volume_request *q = &r->request;

	if (q->replicas || q->mode || q->witness || q->min_copies)
		return;
	q->replicas = r->file->replicas;
	q->min_copies = r->file->min_copies;
	q->mode = q->min_copies ? "in-sync" : NULL;
}

static int plan_placement(struct cluster *cl, struct restore *r)
{
	struct volume_request *q = &r->request;
	char class[XBD_NAME_MAX + 1];
	AUTO(nodes) nodes = {0};
	uint32_t usable, replicas;
	int err = nodes_load(cl, &nodes) ?: choose_class(cl, &nodes, r);

	if (err)
		return err;
	q->thin |= r->file->is_thin;
	q->shard_size = r->file->shard_size;
	class_copy(class, q->class ?: "");
	usable = q->nodes ? count_listed(q->nodes) : count_nodes(&nodes, class);
	choose_replicas(r);
	replicas = q->replicas ?: DEFAULT_REPLICAS;
	if (replicas <= usable)
		return 0;
	return cluster_fail(cl, -ENOSPC,
			    "volume %s needs %u node%s%s%s, but has only %u here: add nodes, or "
			    "give --replicas%s",
			    q->name, replicas, PLURAL(replicas), *class ? " of class " : "", class,
			    usable, *class ? " or --class" : "");
}

int backup_plan_restore(struct cluster *cl, struct restore *r)
{
	AUTO(meta_volume) v = {0};
	int err = cluster_open(cl, false);

	XBD_ASSERT(series_can_restore(&r->folder->series, r->backup));
	if (err)
		return err;
	err = cluster_get_volume(cl, r->request.name, &v);
	if (err == -XBD_ENOTFOUND)
		return plan_placement(cl, r);
	r->replaces = !err && r->may_replace;
	r->replaced = v.uuid;
	return err || r->replaces ? err : check_existing(cl, &v, r);
}

int backup_follow_rename(struct cluster *cl, const struct xbd_uuid *volume,
			 char name[XBD_NAME_MAX + 1])
{
	AUTO(meta_volumes) all = {0};
	int err = cluster_open(cl, false) ?: cluster_list_volumes(cl, &all);
	const struct meta_volume *original = ancestry_find(all.at, all.n, volume);

	if (err || !original || meta_is_hidden(original))
		return err;
	FOR_EACH (v, all)
		if (GUARD(REPLACE_NEVER_GUESSES, v != original && !strcmp(v->name, name)))
			return cluster_fail(cl, -XBD_EEXISTS,
					    "the backup is of volume %s, whose former name %s "
					    "another volume has now: rename or delete one of them",
					    original->name, name);
	memcpy(name, original->name, sizeof(original->name));
	return 0;
}

int backup_blame(struct cluster *cl, const struct restore *r, int err)
{
	char subject[XBD_NAME_MAX + sizeof("volume ")];
	const size_t len = (size_t)snprintf(subject, sizeof(subject), "volume %s", r->request.name);

	if (!err || (!strncmp(cl->why, subject, len) && strchr(": ", cl->why[len])))
		return err;
	return cluster_fail(cl, err, "%s: %s", subject, cl->why);
}
