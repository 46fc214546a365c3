/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/plan.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/error.h"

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

int volume_plan_load_snapshot(struct volume_plan *p, struct cluster *cl, const char *text,
			      bool with_older)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	int err = view_plan_parse(cl, text, volume, name);

	memset(p, 0, sizeof(*p));
	XBD_ASSERT(err);
	err = err < 0 ? err : view_plan_load(cl, volume, name, with_older, &p->snapshot);
	if (err)
		return err;
	p->v = p->snapshot->v;
	p->snapshot->v.shards = NULL;
	view_plan_label(text, p->label);
	for (uint32_t i = 0; i < p->snapshot->nnodes; i++) {
		struct volume_node *n = &p->node[p->nnodes];

		if (!text_addr(p->snapshot->node[i].addr, XBD_PORT, &n->addr, &n->addr_len, NULL,
			       0))
			p->nnodes++;
	}
	return 0;
}

void volume_plan_free(struct volume_plan *p)
{
	view_plan_free(p->snapshot);
	free(p->shards);
	meta_volume_free(&p->v);
	explicit_bzero(p, sizeof(*p));
}

int volume_plan_find_standby(const struct meta_volume *v, const struct xbd_conf *conf)
{
	char host[256] = "";

	(void)gethostname(host, sizeof(host) - 1);
	host[strcspn(host, ".")] = 0;
	return meta_standby_find(&v->standbys, conf->export.host[0] ? conf->export.host : host);
}

struct volume_config volume_plan_config(const struct volume_plan *p, const struct xbd_conf *conf)
{
	int place = volume_plan_find_standby(&p->v, conf);

	if (p->snapshot)
		return (struct volume_config){.conf = conf,
					      .volume = p->label,
					      .uuid = p->snapshot->record.snapshot.id,
					      .size = p->snapshot->record.snapshot.size,
					      .nodes = p->node,
					      .nnodes = p->nnodes,
					      .snapshot = p->snapshot,
					      .read_only = true,
					      .key = p->has_key ? &p->key : NULL};
	return (struct volume_config){
		.standby_named = place >= 0,
		.standby_rank = place >= 0 ? (uint32_t)place : p->v.standbys.n,
		.digest = meta_volume_digest(&p->v),
		.limits = p->v.limits,
		.key = p->has_key ? &p->key : NULL,
		.is_clone = meta_is_clone(&p->v),
		.conf = conf,
		.volume = p->v.name,
		.uuid = p->v.uuid,
		.size = p->v.size,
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
