/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/view_plan.h"

#include "base/bits.h"
#include "base/minmax.h"
#include "control/query/ancestry.h"
#include "control/query/look_up.h"
#include "control/query/revision.h"

#define SNAPSHOTS_MAX (VIEW_VOLUMES_MAX * XBD_SNAPSHOTS_MAX)

struct loader {
	struct cluster *cl;
	struct view_plan *p;
	struct nodes nodes;
	struct meta_volumes all;		       /* read on demand */
	const struct meta_volume *v[VIEW_VOLUMES_MAX]; /* as in config.volume */
	uint32_t *base_block;			       /* by snapshot, as in its record */
	bool has_lost_record;
	bool uses_cache;
};

static void *copy_of(const void *from, size_t bytes)
{
	void *to = malloc(bytes);

	return to ? memcpy(to, from, bytes) : NULL;
}

int view_plan_parse(struct cluster *cl, const char *text, char volume[XBD_NAME_MAX + 1],
		    char name[XBD_NAME_MAX + 1])
{
	const char *at = strchr(text, '@');
	char first[XBD_NAME_MAX + 2];

	if (!at)
		return 0;
	snprintf(first, sizeof(first), "%.*s", (int)(at - text), text);
	if (text_name(first, "volume name", cl->why, sizeof(cl->why)) ||
	    text_name(at + 1, "snapshot name", cl->why, sizeof(cl->why)))
		return -EINVAL;
	memcpy(volume, first, strlen(first) + 1);
	memcpy(name, at + 1, strlen(at + 1) + 1);
	return 1;
}

void view_plan_label(const char *text, char label[XBD_NAME_MAX + 1])
{
	int volume_len = (int)min_u64(strcspn(text, "@"), XBD_NAME_MAX - 9);

	if (strlen(text) <= XBD_NAME_MAX)
		snprintf(label, XBD_NAME_MAX + 1, "%s", text);
	else
		snprintf(label, XBD_NAME_MAX + 1, "%.*s@%08x", volume_len, text,
			 crc32c(0, text, strlen(text)));
}

/* Its index; XBD_SLOT_NONE = the metadata lacks it; or an error. */
static int add_node(struct loader *l, const char *name)
{
	const struct meta_node *n = nodes_find(&l->nodes, name);
	struct view_plan *p = l->p;
	uint32_t at = 0;

	if (!n)
		return XBD_SLOT_NONE;
	while (at < p->nnodes && strcmp(p->node[at].name, name))
		at++;
	if (at == p->nnodes)
		for (at = 0; at < p->nnodes && p->node[at].name[0];)
			at++;
	if (at == VIEW_NODES_MAX)
		return cluster_fail(l->cl, -ENOSPC,
				    "the snapshot and its bases are on more than %u nodes: flatten "
				    "the volume",
				    VIEW_NODES_MAX);
	p->node[at] = *n;
	p->nnodes += at == p->nnodes;
	return (int)at;
}

static int place_shards(struct loader *l, struct view_volume *to, const struct meta_volume *v)
{
	for (uint32_t i = 0; i < min_u64(to->nshards, v->nshards); i++) {
		struct view_shard s = {.id = v->shards[i].id};

		memset(s.node, XBD_SLOT_NONE, sizeof(s.node));
		META_MEMBERS (&v->shards[i], k) {
			int at = add_node(l, v->shards[i].member[k].node);

			if (at < 0)
				return at;
			s.node[k] = (uint8_t)at;
		}
		to->shards[i] = s;
	}
	return 0;
}

/* -ERR_METADATA_OUTDATED, also for this host's cached copy; -ENOTCONN = too few nodes can tell. */
static int check_current(struct cluster *cl)
{
	struct revisions r;

	if (revisions_query(cl, NULL, &r))
		return 0;
	return r.lost.number ? -ERR_METADATA_OUTDATED : r.replies * 2 < r.nodes ? -ENOTCONN : 0;
}

static int find_volume(struct loader *l, const struct xbd_uuid *uuid, const struct meta_volume **v)
{
	int err = 0;

	if (!l->all.at)
		err = l->uses_cache ? volume_list_for_reader(l->cl, uuid, &l->all)
				    : cluster_list_volumes(l->cl, &l->all);
	*v = ancestry_find(l->all.at, l->all.n, uuid);
	if (err || *v)
		return err;
	/* Readers wait for a rebuild, or for nodes that can tell, but fail for a deleted volume. */
	err = check_current(l->cl) ?: -XBD_ENOTFOUND;
	return cluster_fail(l->cl, err,
			    "the snapshot's volume (UUID %s) is not in the metadata: it was "
			    "deleted, or the metadata needs \"xbd meta rebuild\"",
			    UUID_TEXT(uuid));
}

/* Its index, or an error. `v` is NULL if only the UUID is known. */
static int add_volume(struct loader *l, const struct xbd_uuid *uuid, const struct meta_volume *v)
{
	struct view_config *c = &l->p->config;
	struct view_volume *to = &c->volume[c->nvolumes];
	int err;

	for (uint32_t i = 0; i < c->nvolumes; i++)
		if (uuid_equal(&c->volume[i].uuid, uuid))
			return (int)i;
	if (c->nvolumes == VIEW_VOLUMES_MAX)
		return cluster_fail(l->cl, -XBD_ECORRUPT, "the snapshot has more than %u bases",
				    XBD_BASES_READ);
	err = v ? 0 : find_volume(l, uuid, &v);
	if (!v)
		return err;
	*to = (struct view_volume){*uuid, v->shard_blocks, v->nshards,
				   calloc(v->nshards, sizeof(*to->shards))};
	l->v[c->nvolumes++] = v;
	err = to->shards ? place_shards(l, to, v) : cluster_fail_memory(l->cl);
	return err ?: (int)c->nvolumes - 1;
}

static int add_snapshot(struct loader *l, uint32_t volume, const struct xbd_book_snapshot *s)
{
	struct view_config *c = &l->p->config;
	struct view_snapshot *to = &c->snapshot[c->nsnapshots];

	if (c->nsnapshots == SNAPSHOTS_MAX || s->nshards > l->v[volume]->nshards)
		return cluster_fail(l->cl, -XBD_ESTALE,
				    "the metadata of volume %s is older than its snapshot %s: run "
				    "\"xbd meta rebuild\"",
				    l->v[volume]->name, s->name);
	*to = (struct view_snapshot){.id = s->id,
				     .size = s->size,
				     .volume = volume,
				     .nshards = s->nshards,
				     .base = VIEW_NO_BASE,
				     .cut = copy_of(s->cut, s->nshards * sizeof(*to->cut))};
	if (!volume && !(s->flags & XBD_SNAPSHOT_HIDDEN))
		memcpy(to->name, s->name, sizeof(to->name));
	l->base_block[c->nsnapshots++] = s->base;
	return to->cut ? 0 : cluster_fail_memory(l->cl);
}

static int read_record(struct loader *l, const struct meta_volume *v, struct book_block *b)
{
	struct book_query q = {.block = b->block};
	int res = book_read_blocks(l->cl, &l->nodes, v, b, 1);

	if (res == -XBD_ECORRUPT && book_read(l->cl, &l->nodes, v, &q, 1) == res)
		l->has_lost_record = book_is_lost(&q);
	return res;
}

/* -ENODATA: the book has something else there. */
static int read_snapshot(struct loader *l, const struct meta_volume *v, uint32_t block,
			 const struct xbd_uuid *id, struct book_block *out)
{
	int unsure;

	out->block = block % XBD_BOOK_BLOCKS;
	unsure = read_record(l, v, out);
	if (unsure < 0 || (book_is_snapshot(out) && uuid_equal(&out->snapshot.id, id)))
		return unsure < 0 ? unsure : 0;
	return unsure ? -ENOTCONN
		      : cluster_fail(l->cl, -ENODATA, "the snapshot of volume %s has been deleted",
				     v->name);
}

/* Returns the index of the snapshot that the base names, or an error. */
static int add_target(struct loader *l, const struct xbd_book_base *base, struct book_block *record)
{
	const struct view_config *c = &l->p->config;
	int volume = add_volume(l, &base->volume, NULL), err;

	if (volume < 0)
		return volume;
	for (uint32_t i = 0; i < c->nsnapshots; i++)
		if (c->snapshot[i].volume == (uint32_t)volume &&
		    uuid_equal(&c->snapshot[i].id, &base->snapshot))
			return (int)i;
	err = read_snapshot(l, l->v[volume], base->block, &base->snapshot, record);
	err = err ?: add_snapshot(l, (uint32_t)volume, &record->snapshot);
	return err == -ENODATA ? -XBD_ENOTFOUND : err ?: (int)c->nsnapshots - 1;
}

/* Appends snapshots, whose bases it then comes to as well. Neighbors mostly have the same base. */
static int add_bases(struct loader *l)
{
	struct view_config *c = &l->p->config;
	struct book_block b = {0}, record;
	uint32_t volume = 0;
	int at = 0;

	for (uint32_t i = 0; i < c->nsnapshots; i++) {
		struct view_snapshot *s = &c->snapshot[i];

		if (!l->base_block[i])
			continue;
		if (b.block != l->base_block[i] || volume != s->volume) {
			b.block = l->base_block[i];
			volume = s->volume;
			at = read_record(l, l->v[volume], &b);
			if (at >= 0 && b.base.magic != XBD_BOOK_BASE_MAGIC)
				at = at ? -ENOTCONN
					: cluster_fail(
						  l->cl, -XBD_ENOTFOUND,
						  "volume %s has no record of the base of a "
						  "snapshot, or a newer version has written it",
						  l->v[volume]->name);
			at = at < 0 ? at : add_target(l, &b.base, &record);
		}
		if (at < 0)
			return at;
		s->base = (uint32_t)at;
		s->upto = copy_of(b.base.upto, s->nshards * sizeof(*s->upto));
		if (!s->upto)
			return cluster_fail_memory(l->cl);
	}
	return 0;
}

static int begin(struct loader *l)
{
	int err = cluster_open(l->cl, false) ?: nodes_load(l->cl, &l->nodes);

	if (err || l->p)
		return err;
	l->p = calloc(1, sizeof(*l->p));
	if (!l->p)
		return cluster_fail_memory(l->cl);
	l->p->config.snapshot = calloc(SNAPSHOTS_MAX, sizeof(*l->p->config.snapshot));
	l->base_block = calloc(SNAPSHOTS_MAX, sizeof(*l->base_block));
	if (!l->p->config.snapshot || !l->base_block)
		return cluster_fail_memory(l->cl);
	return 0;
}

static int end(struct loader *l, int err, struct view_plan **out)
{
	if (out && err)
		view_plan_free(l->p);
	if (out)
		*out = err ? NULL : l->p;
	meta_volumes_free(&l->all);
	nodes_free(&l->nodes);
	free(l->base_block);
	return err;
}

static int add_named(struct loader *l, const char *name, bool with_older)
{
	const struct meta_volume *v = &l->p->v;
	AUTO(book_blocks) list = {0};
	int unsure = book_read_snapshots(l->cl, &l->nodes, v, &list), err;
	const struct book_block *b = book_find_snapshot(&list, name);

	/* a minority may know a deleted snapshot under a name that is in use again */
	if (unsure)
		return unsure < 0 ? unsure : -ENOTCONN;
	if (!b)
		return cluster_fail(l->cl, -XBD_ENOTFOUND,
				    "volume %s has no snapshot %s: see \"xbd snapshot list %s\"",
				    v->name, name, v->name);
	l->p->record = *b;
	err = add_snapshot(l, 0, &b->snapshot);
	for (const struct book_block *o = list.at; !err && with_older && o < b; o++)
		if (!(o->snapshot.flags & XBD_SNAPSHOT_HIDDEN))
			err = add_snapshot(l, 0, &o->snapshot);
	return err;
}

static int load_named(struct loader *l, const char *volume, const char *name, bool with_older)
{
	int err = begin(l);

	if (err)
		return err;
	err = cluster_get_volume(l->cl, volume, &l->p->v)
		      ?: revision_check_name(l->cl, NULL, &l->p->v);
	err = err ?: add_volume(l, &l->p->v.uuid, &l->p->v) ?: add_named(l, name, with_older);
	return err ?: add_bases(l);
}

int view_plan_load(struct cluster *cl, const char *volume, const char *name, bool with_older,
		   struct view_plan **out)
{
	struct loader l = {.cl = cl};

	return end(&l, load_named(&l, volume, name, with_older), out);
}

int view_plan_look_up(struct cluster *cl, const char *volume, const char *name, bool with_older,
		      struct view_plan **out)
{
	struct loader l = {.cl = cl, .uses_cache = true};
	int err = volume_open_for_reader(cl, volume) ?: load_named(&l, volume, name, with_older);

	return end(&l, err, out);
}

int view_plan_load_pair(struct cluster *cl, const struct xbd_book_base *base,
			const struct xbd_book_base *older, struct view_plan **out)
{
	struct loader l = {.cl = cl};
	struct book_block record;
	int err = begin(&l);

	err = err ?: add_target(&l, base, &l.p->record);
	if (!err && older)
		err = add_target(&l, older, &record);
	if (err >= 0) {
		XBD_ASSERT(l.v[0]);
		l.p->v = *l.v[0];
		l.p->v.shards = copy_of(l.v[0]->shards, l.v[0]->nshards * sizeof(*l.p->v.shards));
		err = l.p->v.shards ? add_bases(&l) : cluster_fail_memory(cl);
	}
	return end(&l, l.has_lost_record ? -ENOLINK : err, out);
}

int view_plan_load_base(struct cluster *cl, const struct xbd_book_base *base,
			struct view_plan **out)
{
	return view_plan_load_pair(cl, base, NULL, out);
}

struct view_plan *view_plan_copy_places(const struct view_plan *p)
{
	struct view_plan *to = copy_of(p, sizeof(*p));
	bool ok = true;

	if (!to)
		return NULL;
	to->v.shards = NULL;
	to->v.nshards = to->config.nsnapshots = 0;
	to->config.snapshot = NULL;
	for (struct view_volume *v = to->config.volume; v < to->config.volume + p->config.nvolumes;
	     v++) {
		v->shards = copy_of(v->shards, v->nshards * sizeof(*v->shards));
		ok = ok && v->shards;
	}
	if (ok)
		return to;
	view_plan_free(to);
	return NULL;
}

static void drop_unused_nodes(struct view_plan *p)
{
	const struct view_config *c = &p->config;
	uint64_t used = 0;

	for (const struct view_volume *v = c->volume; v < c->volume + c->nvolumes; v++)
		for (const struct view_shard *s = v->shards; s < v->shards + v->nshards; s++)
			for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++)
				used |= s->node[k] == XBD_SLOT_NONE ? 0 : bit64(s->node[k]);
	FOR_BITS (i, ~used)
		p->node[i].name[0] = 0;
}

int view_plan_refresh(struct cluster *cl, struct view_plan *p)
{
	struct loader l = {.cl = cl, .p = p};
	struct book_block record;
	int err = begin(&l);

	drop_unused_nodes(p);
	for (uint32_t i = 0; !err && i < p->config.nvolumes; i++) {
		err = find_volume(&l, &p->config.volume[i].uuid, &l.v[i]);
		if (l.v[i])
			err = place_shards(&l, &p->config.volume[i], l.v[i]);
		else if (i && (err == -XBD_ENOTFOUND || err == -ENOTCONN))
			err = 0; /* perhaps only older snapshots needed it */
	}
	if (err || !l.v[0])
		return end(&l, err, NULL);
	err = read_snapshot(&l, l.v[0], p->record.block, &p->record.snapshot.id, &record);
	/* Restored metadata may name nodes that the replicas have left. */
	if (err && check_current(cl) == -ERR_METADATA_OUTDATED)
		err = cluster_fail(cl, -ERR_METADATA_OUTDATED,
				   "the metadata is older than the state of the stores: run \"xbd "
				   "meta rebuild\"");
	return end(&l, err, NULL);
}

void view_plan_free(struct view_plan *p)
{
	if (!p)
		return;
	for (uint32_t i = 0; i < p->config.nvolumes; i++)
		free(p->config.volume[i].shards);
	for (uint32_t i = 0; i < p->config.nsnapshots; i++) {
		free(p->config.snapshot[i].cut);
		free(p->config.snapshot[i].upto);
	}
	free(p->config.snapshot);
	meta_volume_free(&p->v);
	free(p);
}

uint16_t view_plan_find(const struct view_plan *p, const char *name)
{
	const struct view_snapshot *all = p->config.snapshot;

	if (!strcmp(name, VIEW_PLAN_ORIGIN))
		for (uint32_t i = 0, n = 0; i != VIEW_NO_BASE && n < VIEW_VOLUMES_MAX;
		     i = all[i].base, n++)
			if (all[i].volume)
				return (uint16_t)i;
	for (uint32_t i = 1; *name && i < p->config.nsnapshots; i++)
		if (!strcmp(p->config.snapshot[i].name, name))
			return (uint16_t)i;
	return 0;
}
