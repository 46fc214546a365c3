/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/plan.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/guard.h"
#include "base/error.h"
#include "base/guard.h"
#include "base/minmax.h"
#include "base/sector.h"
#include "control/meta/move.h"
#include "control/query/ancestry.h"
#include "control/query/look_up.h"
#include "control/query/mirrors.h"
#include "control/query/receiving.h"
#include "control/query/unlock.h"
#include "control/query/read_hold.h"
#include "sys/config/host_name.h"

#define LEASE_WAIT_MS 1000u /* at most */
#define OPEN_TRIES    3

struct loader {
	struct volume_plan *p;
	struct meta *m;
	char *why;
	size_t why_size;
};

static int fail_meta(const struct loader *r, int err)
{
	const char *why = meta_why(r->m);

	return text_why(r->why, r->why_size, err, "%s", *why ? why : "out of memory");
}

static int read_node(const struct loader *r, const char *name, struct volume_node *out)
{
	struct meta_node n;
	int err = meta_node_get(r->m, name, &n);

	if (err == -XBD_ENOTFOUND)
		return text_why(r->why, r->why_size, err,
				"volume %s has replicas on node %s, which is not in the metadata; "
				"add the node",
				r->p->v.name, name);
	if (err)
		return fail_meta(r, err);
	err = text_addr(n.addr, XBD_PORT, &out->addr, &out->addr_len, NULL, 0);
	XBD_ASSERT(!err); /* the record was checked when it was read */
	memcpy(out->name, n.name, sizeof(out->name));
	memcpy(out->more, n.more, sizeof(out->more));
	out->store = n.store;
	return 0;
}

/* Index of a member's node among those of the plan, or an error. */
static int find_or_add_node(const struct loader *r, const char *name)
{
	struct volume_plan *p = r->p;
	int err;

	for (uint32_t i = 0; i < p->nnodes; i++)
		if (!strcmp(p->node[i].name, name))
			return (int)i;
	if (p->nnodes == CO_NODES_MAX)
		return text_why(r->why, r->why_size, -ENOSPC,
				"volume %s has replicas on more than %u nodes", p->v.name,
				CO_NODES_MAX);
	err = read_node(r, name, &p->node[p->nnodes]);
	return err ? err : (int)p->nnodes++;
}

static int fill_shard(const struct loader *r, uint32_t i)
{
	const struct volume_plan *p = r->p;
	const struct meta_shard *s = &p->v.shards[i];
	struct co_shard_config *out = &p->shards[i];
	int at;

	out->id = s->id;
	out->blocks = meta_shard_blocks(&p->v, i);
	meta_shard_record(&p->v, i, &out->rec);
	memset(out->node, XBD_SLOT_NONE, sizeof(out->node));
	out->joining = s->joining;
	out->leaving = s->leaving;
	META_MEMBERS (s, k) {
		at = find_or_add_node(r, s->member[k].node);
		if (at < 0)
			return at;
		out->node[k] = (uint8_t)at;
	}
	if (!p->v.witness.node[0])
		return 0;
	at = find_or_add_node(r, p->v.witness.node);
	if (at < 0)
		return at;
	out->node[XBD_SLOT_WITNESS] = (uint8_t)at;
	out->sheds_witness = meta_witness_change(&p->v, &p->node[at].store) == WITNESS_IS_LEAVING;
	return 0;
}

int volume_plan_load(struct volume_plan *p, struct meta *m, const struct meta_volume *v, char *why,
		     size_t why_size)
{
	const struct loader r = {.p = p, .m = m, .why = why, .why_size = why_size};
	int err = 0;

	memset(p, 0, sizeof(*p));
	p->v = *v;
	p->shards = calloc(p->v.nshards, sizeof(*p->shards));
	if (!p->shards)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	for (uint32_t i = 0; !err && i < p->v.nshards; i++)
		err = fill_shard(&r, i);
	return err;
}

static int load_snapshot(struct volume_plan *p, struct cluster *cl, const char *text,
			 bool with_older)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	int err = view_plan_parse(cl, text, volume, name);

	memset(p, 0, sizeof(*p));
	XBD_ASSERT(err);
	err = err < 0 ? err : view_plan_look_up(cl, volume, name, with_older, &p->snapshot);
	if (err)
		return err;
	p->v = p->snapshot->v;
	p->snapshot->v.shards = NULL;
	for (uint32_t i = 0; i < p->snapshot->nnodes; i++) {
		struct volume_node *n = &p->node[p->nnodes];

		memcpy(n->more, p->snapshot->node[i].more, sizeof(n->more));
		if (!text_addr(p->snapshot->node[i].addr, XBD_PORT, &n->addr, &n->addr_len, NULL,
			       0))
			p->nnodes++;
	}
	return 0;
}

void volume_plan_free(struct volume_plan *p)
{
	lock_holder_free(p->hold);
	view_plan_free(p->snapshot);
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it misses that the plan is zeroed below */
	free(p->shards);
	meta_volume_free(&p->v);
	explicit_bzero(p, sizeof(*p));
}

/* A managed host can get another name while this process runs. */
static int find_renamed(const struct meta_volume *v, const struct xbd_conf *conf)
{
	struct xbd_conf *now = strcmp(conf->etcd.source, CONF_FILE) || !v->standbys.n
				       ? NULL
				       : malloc(sizeof(*now));
	int rank = -1;

	if (now)
		conf_defaults(now);
	if (now && !access(CONF_CLUSTER_FILE, F_OK) && !conf_load(CONF_FILE, now, NULL, 0))
		rank = meta_standby_find(&v->standbys, now->export.host);
	free(now);
	return rank;
}

int volume_find_standby_rank(const struct meta_volume *v, const struct xbd_conf *conf)
{
	char host[HOST_NAME_BYTES];
	int rank = meta_standby_find(&v->standbys, host_name_find(conf, host));

	return rank >= 0 ? rank : find_renamed(v, conf);
}

struct volume_config volume_plan_config(const struct volume_plan *p, const struct xbd_conf *conf)
{
	int place = volume_find_standby_rank(&p->v, conf);

	if (p->snapshot)
		return (struct volume_config){.conf = conf,
					      .volume = p->label,
					      .uuid = p->snapshot->record.snapshot.id,
					      .size = p->snapshot->record.snapshot.size,
					      .sector_size = sector_size_of(&p->snapshot->v.uuid),
					      .padding = padding_of(&p->snapshot->v.uuid),
					      .nodes = p->node,
					      .nnodes = p->nnodes,
					      .snapshot = p->snapshot,
					      .read_only = true,
					      .key = p->has_key ? &p->key : NULL};
	return (struct volume_config){
		.standby_named = place >= 0,
		.standby_rank = place >= 0 ? (uint32_t)place : p->v.standbys.n,
		.digest = meta_volume_digest(&p->v),
		.is_cached = p->is_cached,
		.limits = p->v.limits,
		.key = p->has_key ? &p->key : NULL,
		.is_clone = meta_is_clone(&p->v),
		.conf = conf,
		.volume = *p->label ? p->label : p->v.name,
		.uuid = p->v.uuid,
		.size = p->v.size,
		.sector_size = sector_size_of(&p->v.uuid),
		.padding = padding_of(&p->v.uuid),
		.shard_blocks = p->v.shard_blocks,
		.nodes = p->node,
		.nnodes = p->nnodes,
		.shards = p->shards,
		.nshards = p->v.nshards,
	};
}

void volume_plan_delete(struct volume_plan *p)
{
	if (p)
		volume_plan_free(p);
	free(p);
}

static int look_up_name(struct volume_plan *p, struct cluster *cl, const char *name,
			const struct volume_opening *o)
{
	struct meta_volume v;

	volume_plan_free(p);
	if (strchr(name, '@'))
		return load_snapshot(p, cl, name, o->with_older);
	return text_name(name, "volume name", cl->why, sizeof(cl->why))
		       ?: volume_look_up(cl, name, o->timeout_ms ?: LOOK_UP_QUICK_MS, &v)
		       ?: volume_plan_load(p, cl->meta, &v, cl->why, sizeof(cl->why));
}

/* err: of the look-up by name, which stands if the volume has no other name. */
static int follow_rename(struct volume_plan *p, struct cluster *cl, const struct volume_opening *o,
			 int err)
{
	const struct failure first = cluster_save_failure(cl, err);
	const char *snapshot = o->name + strcspn(o->name, "@");
	char volume[XBD_NAME_MAX + 1], name[2 * sizeof(volume)];
	AUTO(meta_volumes) all = {0};
	const struct meta_volume *v;

	snprintf(volume, sizeof(volume), "%.*s", (int)(snapshot - o->name), o->name);
	cluster_close(cl);
	err = volume_open_all_records(cl, &o->volume) ?: cluster_list_volumes(cl, &all);
	v = ancestry_find(all.at, all.n, &o->volume);
	/* A deleted volume keeps a hidden name while it has clones. */
	if (err || !v || GUARD(HIDDEN_IS_DELETED, meta_is_hidden(v)) || !strcmp(v->name, volume))
		return err ?: cluster_restore_failure(cl, &first);
	snprintf(name, sizeof(name), "%s%s", v->name, snapshot);
	err = look_up_name(p, cl, name, o);
	p->is_renamed = !err;
	return err == -XBD_ENOTFOUND ? look_up_name(p, cl, o->name, o) : err;
}

int volume_plan_look_up(struct volume_plan *p, struct cluster *cl, const struct volume_opening *o)
{
	int err = look_up_name(p, cl, o->name, o);

	if (!uuid_zero(&o->volume) &&
	    (err ? err == -XBD_ENOTFOUND : !uuid_equal(&p->v.uuid, &o->volume)))
		err = follow_rename(p, cl, o, err);
	view_plan_label(o->name, p->label);
	p->is_cached = cl->uses_copy;
	return err;
}

static int admit_clients(struct volume_plan *p, struct cluster *cl, struct volume_opening *o)
{
	int err = p->snapshot ? 0 : receiving_check_none(cl, &p->v);

	err = err ?: encryption_unlock(cl, &p->v, &p->key);
	p->has_key = p->v.encrypted;
	o->is_admitted = !err;
	o->is_refused = err && err != -ENOTCONN;
	return err;
}

/* The lease of an owner that was killed outlasts it for a moment. */
static int check_free(struct cluster *cl, const struct meta_volume *v, bool is_program)
{
	struct deadline d = {
		(unsigned)min_u64(cl->conf->export.lease_ms * 5ull / 4, LEASE_WAIT_MS)};
	int err;

	if (cl->conf->export.take_over != CONF_TAKE_IF_FREE)
		return 0;
	/* A program may be a guest that was started twice. An export is an administrator's. */
	if (volume_find_standby_rank(v, cl->conf) >= 0)
		return is_program ? GUARD(PROGRAM_SPARES_CLIENTS, take_over_if_unused(cl, v)) : 0;
	do
		err = take_over_query(cl, v, OPENER_IF_FREE);
	while ((err == -EBUSY || err == -XBD_EINUSE) && !cluster_wait(cl, &d));
	return err;
}

static int hold_snapshot(struct volume_plan *p, struct cluster *cl, struct lock_keeper *keeper)
{
	const struct xbd_book_snapshot *s = &p->snapshot->record.snapshot;
	const struct read_target t = {cl->command ? READ_EXPORT : READ_LIBRARY, s->id, s->name};

	return read_hold_take(cl, keeper, &p->v, &t, 1, &p->hold);
}

static int open_once(struct volume_plan *p, struct cluster *cl, struct volume_opening *o)
{
	int err = volume_plan_look_up(p, cl, o);

	if (!err && p->snapshot)
		err = hold_snapshot(p, cl, o->holds);
	else if (!err && o->opener != OPENER_RECEIVE)
		err = mirror_check_primary(cl, &p->v);
	if (err || p->snapshot || o->opener == OPENER_FORCED)
		return err ?: admit_clients(p, cl, o);
	if (o->opener == OPENER_RECEIVE) /* it writes ciphertext */
		return take_over_query(cl, &p->v, o->opener);
	XBD_ASSERT(o->opener == OPENER_IF_FREE);
	return admit_clients(p, cl, o) ?: check_free(cl, &p->v, !cl->command);
}

static bool has_changed(struct cluster *cl, const struct volume_plan *p)
{
	uint64_t version;

	return !p->snapshot && !meta_volume_version(cl->meta, p->v.name, &version) &&
	       version != p->v.version;
}

/* While the checks wait for nodes or the last owner, that owner may move or drop replicas. */
int volume_plan_open(struct volume_plan *p, struct cluster *cl, struct volume_opening *o)
{
	int err = open_once(p, cl, o);

	for (int tries = 1; !err && tries < OPEN_TRIES && has_changed(cl, p); tries++)
		err = open_once(p, cl, o);
	return err;
}
