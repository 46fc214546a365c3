/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/volume.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/error.h"
#include "cluster/copies.h"
#include "cluster/daemons.h"
#include "cluster/look_up.h"
#include "cluster/plan.h"
#include "cluster/shards.h"
#include "io/clock.h"

#define LOOK_EVERY_MS 50
#define GROWTH_MS     5000

/*
 * Is it certain that no record names the new shards, after the put of v failed with `err`? The
 * record that won a conflict may name them: "xbd meta rebuild" adopts the shards that it finds.
 */
static bool shards_are_unreferenced(struct meta *m, const struct meta_volume *v, uint32_t first,
				    int err)
{
	struct meta_volume stored;
	bool named = false;

	if (err != -XBD_ESTALE && err != -XBD_EEXISTS)
		return err != META_EUNSURE;
	err = meta_volume_get(m, v->name, &stored);
	if (err)
		return err == -XBD_ENOTFOUND;
	for (uint32_t i = first; i < v->nshards && i < stored.nshards; i++)
		named |= stored.shards[i].id == v->shards[i].id;
	meta_volume_free(&stored);
	return !named;
}

/* Write the record that names shards which exist from `first` on; else drop these again. */
static int put_volume(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		      uint32_t first)
{
	int err = meta_volume_put(cl->meta, v);
	char why[CLUSTER_WHY_MAX];

	if (!err && *meta_why(cl->meta))
		cluster_note(cl, "%s", meta_why(cl->meta));
	if (!err)
		return 0;
	cluster_fail_meta(cl, err);
	if (!shards_are_unreferenced(cl->meta, v, first, err))
		return err;
	memcpy(why, cl->why, sizeof(why)); /* the caller wants the first failure */
	if (shards_retire(cl, nodes, v, first, true))
		cluster_note(cl, "%s", cl->why);
	memcpy(cl->why, why, sizeof(why));
	return err;
}

int volume_add_shards(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		      const char *among)
{
	uint32_t had = v->nshards;
	int err = plan_shards(cl, nodes, v, among);

	if (!err && v->nshards > had)
		err = shards_check_nodes(cl, nodes, v, had, false);
	if (!err && v->nshards > had)
		err = shards_create(cl, nodes, v, had);
	return err ? err : put_volume(cl, nodes, v, had);
}

/* New shards avoid the nodes whose disks were declared lost, like drained ones. */
static int add_shards_without_lost(struct cluster *cl, const struct nodes *nodes,
				   struct meta_volume *v, const struct copies *c)
{
	struct nodes usable = *nodes;
	int err;

	usable.node = calloc(nodes->n + 1, sizeof(*usable.node));
	if (!usable.node)
		return cluster_fail(cl, -ENOMEM, "out of memory");
	memcpy(usable.node, nodes->node, nodes->n * sizeof(*usable.node));
	for (uint32_t i = 0; i < v->nshards; i++)
		META_MEMBERS (&v->shards[i], k) {
			const struct meta_node *n = nodes_find(nodes, v->shards[i].member[k].node);

			if (n && copies_is_lost(c, i, k))
				usable.node[n - nodes->node].drained = true;
		}
	err = volume_add_shards(cl, &usable, v, NULL);
	free(usable.node);
	return err;
}

int volume_grow(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v, uint64_t size)
{
	/* by an old record, empty shards would take the place of those added since */
	int err = volume_check_record(cl, nodes, v->name);
	struct copies c;

	XBD_ASSERT(size >= v->size);
	if (err)
		return err;
	v->size = size;
	err = copies_ask(&c, cl, nodes, v);
	if (!err)
		err = add_shards_without_lost(cl, nodes, v, &c);
	copies_free(&c);
	return err;
}

/* 0 = the export does not say, or serves nothing any more. */
static uint64_t ask_size(struct cluster *cl, const char *name)
{
	struct daemon_status *status;
	uint64_t size =
		export_query(cl, name, &status) || status->dead ? 0 : (uint64_t)status->volume.size;

	status_free(status);
	return size;
}

uint64_t volume_await_growth(struct cluster *cl, const struct meta_volume *v)
{
	json_t *reply;
	bool grows = !daemon_call(cl, "export", v->name, "read_records", &reply) &&
		     daemon_true(reply, "grows");
	uint64_t size;

	json_decref(reply);
	for (int ms = 0;
	     (size = ask_size(cl, v->name)) && size < v->size && grows && ms < GROWTH_MS;
	     ms += LOOK_EVERY_MS)
		clock_sleep_ms(LOOK_EVERY_MS);
	return size;
}

/* Drops the replicas from their stores, but for those whose disks were declared lost. */
static int retire_volume(struct cluster *cl, const struct nodes *nodes, const struct copies *c,
			 bool force)
{
	struct meta_volume rest = *c->v;
	int err;

	rest.shards = calloc(rest.nshards, sizeof(*rest.shards));
	if (!rest.shards)
		return cluster_fail(cl, -ENOMEM, "out of memory");
	for (uint32_t i = 0; i < rest.nshards; i++) {
		rest.shards[i] = c->v->shards[i];
		META_MEMBERS (&c->v->shards[i], k)
			if (copies_is_lost(c, i, k))
				rest.shards[i].member[k] = (struct meta_member){0};
	}
	err = shards_check_nodes(cl, nodes, &rest, 0, force);
	/* Nodes that were started a moment ago may not know of a host that uses the volume. So all
	 * are asked before the first one drops anything. */
	if (!err && copies_are_owned(c))
		err = cluster_fail(cl, -EBUSY,
				   "volume %s is in use: its nodes report that a host has it open; "
				   "stop that export first",
				   rest.name);
	if (!err)
		err = shards_retire(cl, nodes, &rest, 0, force);
	free(rest.shards);
	return err;
}

int volume_delete(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		  bool force)
{
	struct copies c;
	json_t *status;
	int err = daemon_call(cl, "export", v->name, "status", &status);

	json_decref(status);
	if (!err)
		return cluster_fail(cl, -XBD_EINUSE,
				    "volume %s is exported on this host: stop the export first",
				    v->name);
	err = copies_ask(&c, cl, nodes, v);
	if (!err)
		err = retire_volume(cl, nodes, &c, force);
	copies_free(&c);
	if (err)
		return err;
	err = meta_volume_delete(cl->meta, v->name, v->version);
	return err ? cluster_fail_meta(cl, err) : 0;
}
