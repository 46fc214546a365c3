/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/survey.h"

#include <errno.h>
#include <string.h>

#include "cluster/daemons.h"
#include "cluster/identity.h"
#include "cluster/volume.h"
#include "cmd/cluster_warn.h"

/* Of one shard, as its nodes say. */
static void count_shard(const struct copies *c, uint32_t shard, struct copy_count *n)
{
	const struct meta_shard *s = &c->v->shards[shard];
	unsigned voting = 0;
	uint8_t voters;

	*n = (struct copy_count){.votes = copies_find_voters(c, shard, &voters)};
	for (unsigned k = 0; k < XBD_SLOTS; k++)
		voting += (voters >> k & 1) && c->of[shard][k].here;
	META_MEMBERS (s, k) {
		const struct copy *copy = &c->of[shard][k];

		if (s->joining >> k & 1)
			continue;
		n->wanted++;
		n->up += copy->here;
		n->complete +=
			copy->here && (copy->held || !copy->says) && !copies_lacks(c, shard, k);
	}
	n->room = n->wanted; /* cluster_warn_full() tells of those that have none */
	n->up += c->of[shard][XBD_SLOT_WITNESS].here;
	n->served = voting > n->votes / 2 && !copies_are_superseded(c, shard);
}

/* {"name","size","replicas","state","health","copies"}: copies of the shard that is worst off. */
static json_t *describe_volume(const struct meta_volume *v, const char *state, enum health health,
			       unsigned complete)
{
	return json_pack("{s:s, s:I, s:I, s:s, s:s, s:I}", "name", v->name, "size",
			 (json_int_t)v->size, "replicas", (json_int_t)v->replicas, "state", state,
			 "health", health_word(health), "copies", (json_int_t)complete);
}

static json_t *describe_copies(const struct copies *copies)
{
	const struct meta_volume *v = copies->v;
	unsigned complete = v->replicas;
	enum health worst = HEALTH_GOOD;

	for (uint32_t i = 0; i < v->nshards; i++) {
		struct copy_count n;
		enum health h;

		count_shard(copies, i, &n);
		h = health_of_copies(&n);
		worst = h > worst ? h : worst;
		complete = n.complete < complete ? n.complete : complete;
	}
	return describe_volume(v,
			       worst == HEALTH_DOWN	  ? "unreachable"
			       : copies_are_owned(copies) ? "open elsewhere"
							  : "not exported",
			       worst, complete);
}

/* What an export of this host says of the volume; NULL = none answers that still has it. */
static const json_t *find_export(const json_t *daemons, const char *volume)
{
	const json_t *d;
	size_t i;

	json_array_foreach(daemons, i, d)
	{
		const json_t *answer = json_object_get(d, "answer");

		if (answer && !strcmp(daemon_text(d, "kind"), "export") &&
		    !strcmp(daemon_text(d, "name"), volume) && !daemon_true(answer, "dead"))
			return answer;
	}
	return NULL;
}

static json_t *describe_export(const struct meta_volume *v, const json_t *answer)
{
	unsigned complete = v->replicas;
	const json_t *shard;
	size_t i;

	json_array_foreach(json_object_get(answer, "shards"), i, shard)
	{
		struct copy_count n;

		health_count_copies(shard, &n);
		complete = n.complete < complete ? n.complete : complete;
	}
	return describe_volume(v, "exported here", health_of_daemon(answer), complete);
}

json_t *survey_volume(struct cli *c, const struct nodes *nodes, const struct meta_volume *v,
		      const json_t *daemons, json_t *warnings)
{
	const json_t *answer = find_export(daemons, v->name);
	struct copies copies;
	json_t *o = NULL;

	if (answer)
		return describe_export(v, answer);
	if (!copies_ask(&copies, &c->cluster, nodes, v)) {
		o = describe_copies(&copies);
		cluster_warn_copies(warnings, nodes, &copies,
				    health_find(daemon_text(o, "health")));
		if (!strcmp(daemon_text(o, "state"), "unreachable"))
			cluster_warn_unreachable(warnings, &copies);
	}
	copies_free(&copies);
	return o;
}

static const char *node_state(const struct meta_node *n, const struct node_live *live)
{
	return !live->answers				   ? "no answer"
	       : live->info.flags & XBD_INFO_FAILED	   ? "failed"
	       : !uuid_equal(&live->info.store, &n->store) ? "other store"
	       : live->info.flags & XBD_INFO_NOSPACE	   ? "no space"
							   : "running";
}

json_t *survey_node(const struct nodes *nodes, size_t i)
{
	const struct meta_node *n = &nodes->node[i];
	const struct node_live *live = &nodes->live[i];
	uint64_t blocks = live->answers ? live->info.blocks : n->blocks;

	return json_pack("{s:s, s:s, s:s, s:s, s:b, s:b, s:s, s:I, s:I, s:I}", "name", n->name,
			 "address", n->addr, "state", node_state(n, live), "why", live->why,
			 "witness", n->witness, "drained", n->drained, "store", cli_uuid(&n->store),
			 "size", (json_int_t)(blocks * XBD_BLOCK_SIZE), "free",
			 (json_int_t)(live->info.blocks_free * XBD_BLOCK_SIZE), "shards",
			 (json_int_t)live->info.shards);
}

/* Has a daemon of this host said so already, and perhaps why? */
static bool is_blamed(const json_t *warnings, const char *node)
{
	const json_t *w;
	size_t i;

	json_array_foreach(warnings, i, w)
	{
		bool itself = !strcmp(daemon_text(w, "kind"), "node") &&
			      !strcmp(daemon_text(w, "name"), node);

		if (itself || (!strcmp(daemon_text(w, "kind"), "export") &&
			       !strcmp(daemon_text(w, "node"), node)))
			return true;
	}
	return false;
}

/* As grave as it is for the volumes that have copies there. */
static enum health find_level(const json_t *volumes, const struct meta_volume *v, const char *node)
{
	enum health worst = HEALTH_DEGRADED;
	const json_t *o;
	size_t i;

	json_array_foreach(volumes, i, o)
	{
		enum health h = health_find(daemon_text(o, "health"));

		if (node_count_shards(node, &v[i], 1) && h > worst)
			worst = h;
	}
	return worst;
}

void survey_warn_nodes(const struct nodes *nodes, const struct meta_volume *v,
		       const json_t *volumes, json_t *warnings)
{
	for (size_t i = 0; i < nodes->n; i++) {
		const struct meta_node *n = &nodes->node[i];
		json_t *o = survey_node(nodes, i);

		if (!cluster_warn_identity(warnings, nodes, i) && !is_blamed(warnings, n->name))
			cluster_warn_node(warnings, n, daemon_text(o, "state"),
					  daemon_text(o, "why"), find_level(volumes, v, n->name));
		json_decref(o);
	}
}

static json_t *survey_all(struct cli *c, const struct nodes *nodes, const json_t *daemons,
			  json_t *warnings)
{
	json_t *volumes = json_array(), *list = json_array();
	struct balance b;
	bool planned = !balance_plan(&b, &c->cluster, nodes, 0);

	if (!planned)
		cluster_warn_records(warnings, c->cluster.why);
	for (size_t i = 0; i < b.nvolumes; i++) {
		json_array_append_new(volumes,
				      survey_volume(c, nodes, &b.volumes[i], daemons, warnings));
		cluster_warn_full(c, nodes, &b.volumes[i], warnings);
	}
	for (uint32_t i = 0; planned && i < b.nsteps; i++)
		cluster_warn_step(warnings, &b.steps[i]);
	for (size_t i = 0; i < nodes->n; i++)
		json_array_append_new(list, survey_node(nodes, i));
	survey_warn_nodes(nodes, b.volumes, volumes, warnings);
	balance_free(&b);
	return json_pack("{s:o, s:o}", "nodes", list, "volumes", volumes);
}

void survey_identities(struct cli *c, json_t *warnings)
{
	struct nodes nodes = {0};

	if (!cluster_open(&c->cluster, false) && !nodes_load(&c->cluster, &nodes) &&
	    !nodes_ask(&c->cluster, &nodes)) {
		identity_find_clones(&c->cluster, &nodes);
		for (size_t i = 0; i < nodes.n; i++)
			(void)cluster_warn_identity(warnings, &nodes, i);
	}
	nodes_free(&nodes);
}

json_t *survey_cluster(struct cli *c, const json_t *daemons, json_t *warnings)
{
	struct nodes nodes = {0};
	json_t *o = NULL;
	int err = cluster_open(&c->cluster, false);

	if (err == -ENOENT) /* this host has no records, and needs none */
		return NULL;
	if (err ? !strncmp(c->conf.meta, "etcd:", 5) : meta_is_remote(c->cluster.meta))
		cluster_warn_etcd_certificates(warnings, &c->conf.etcd);
	if (!err)
		err = nodes_load(&c->cluster, &nodes);
	if (!err)
		err = nodes_ask(&c->cluster, &nodes);
	if (!err)
		identity_find_clones(&c->cluster, &nodes);
	if (err)
		cluster_warn_records(warnings, c->cluster.why);
	else
		o = survey_all(c, &nodes, daemons, warnings);
	nodes_free(&nodes);
	return o;
}
