/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/volume.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "cluster/ancestry.h"
#include "cluster/copies.h"
#include "cluster/daemons.h"
#include "cluster/look_up.h"
#include "cluster/plan.h"
#include "cluster/shards.h"
#include "cluster/text.h"
#include "io/clock.h"
#include "meta/intent.h"
#include "meta/lock.h"

#define LOOK_EVERY_MS 50
#define GROWTH_MS     5000
#define GROWTH_TRIES  3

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
	/* without its claim, another command may have dropped the shards */
	int err = meta_renew_locks(cl->meta) ?: meta_volume_put(cl->meta, v);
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

/* After a failure the intent stays, and the next command drops what may be left. */
static int create_shards(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
			 uint32_t first)
{
	struct meta_intent intent = {.kind = INTENT_CREATE, .uuid = v->uuid};
	int err;

	memcpy(intent.name, v->name, sizeof(intent.name));
	err = meta_intent_set(cl->meta, &intent);
	if (err)
		return cluster_fail_meta(cl, err);
	err = shards_create(cl, nodes, v, first);
	if (!err)
		err = put_volume(cl, nodes, v, first);
	if (!err)
		(void)meta_intent_clear(cl->meta, INTENT_CREATE, &v->uuid);
	return err;
}

static int add_shards(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		      const char *among)
{
	uint32_t had = v->nshards;
	int err = plan_shards(cl, nodes, v, among);

	if (!err && v->nshards > had)
		err = shards_check_nodes(cl, nodes, v, had);
	if (err)
		return err;
	return v->nshards > had ? create_shards(cl, nodes, v, had) : put_volume(cl, nodes, v, had);
}

int volume_create_claimed(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
			  const char *among)
{
	nodes_adopt(cl, nodes);
	return add_shards(cl, nodes, v, among);
}

int volume_create(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		  const char *among)
{
	struct claim claim;
	int err = claim_volume(cl, &claim, &v->uuid);

	if (err)
		return err;
	err = volume_create_claimed(cl, nodes, v, among);
	claim_release(cl, &claim);
	return err;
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
	err = add_shards(cl, &usable, v, NULL);
	free(usable.node);
	return err;
}

static int grow_once(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		     struct volume_growth *g)
{
	uint64_t size = g->relative ? v->size + g->size : g->size;
	struct copies c;
	int err;

	g->old_size = v->size;
	if (size > INT64_MAX)
		return cluster_fail(cl, -E2BIG, "volume %s would be larger than 8 EiB", v->name);
	if (size < v->size)
		return cluster_fail(
			cl, -EINVAL,
			"volume %s has a size of %s and cannot shrink: the data at its end "
			"would be lost",
			v->name, SIZE_TEXT(v->size));
	if (size == v->size)
		return 0;
	/* by an old record, empty shards would take the place of those added since */
	err = volume_check_record(cl, nodes, v->name);
	if (err)
		return err;
	v->size = size;
	v->thin |= g->thin;
	err = copies_ask(&c, cl, nodes, v);
	if (!err)
		err = add_shards_without_lost(cl, nodes, v, &c);
	copies_free(&c);
	return err;
}

static int volume_reload(struct cluster *cl, struct meta_volume *v)
{
	struct meta_volume now;
	int err = meta_volume_get(cl->meta, v->name, &now);

	if (err)
		return cluster_fail_meta(cl, err);
	if (!uuid_equal(&now.uuid, &v->uuid)) {
		meta_volume_free(&now);
		return cluster_fail(cl, -XBD_EEXISTS,
				    "another volume has taken the name %s meanwhile", v->name);
	}
	meta_volume_free(v);
	*v = now;
	return 0;
}

/* Halfway through a rename the volume has two records: a change to one would spoil the other. */
static int check_not_renaming(struct cluster *cl, const struct meta_volume *v)
{
	struct meta_intents intents;
	int err = meta_intents_load(cl->meta, &intents);

	if (err)
		cluster_fail_meta(cl, err);
	else if (meta_intents_find(&intents, INTENT_RENAME, &v->uuid))
		err = cluster_fail(
			cl, -EAGAIN,
			"a rename of volume %s was interrupted: repeat this command, which "
			"finishes the rename first",
			v->name);
	free(intents.at);
	return err;
}

int volume_claim(struct cluster *cl, struct claim *claim, struct meta_volume *v)
{
	int err = claim_volume(cl, claim, &v->uuid);

	if (err)
		return err;
	err = check_not_renaming(cl, v) ?: volume_reload(cl, v);
	if (err)
		claim_release(cl, claim);
	return err;
}

/* A move may change the record meanwhile. */
int volume_grow(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		struct volume_growth *g)
{
	struct claim claim;
	int err = ancestry_check_visible(cl, v) ?: volume_claim(cl, &claim, v);

	if (err)
		return err;
	err = grow_once(cl, nodes, v, g);
	for (int tries = 0; err == -XBD_ESTALE && tries < GROWTH_TRIES; tries++) {
		uint64_t version = v->version;

		if (volume_reload(cl, v) || v->version == version || v->size != g->old_size)
			break;
		err = grow_once(cl, nodes, v, g);
	}
	claim_release(cl, &claim);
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
