/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/leftovers.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/claim.h"
#include "cluster/holdings.h"
#include "cluster/shards.h"
#include "cluster/text.h"
#include "core/record.h"
#include "health/finding.h"
#include "meta/move.h"

#define ASK_TIMEOUT_MS	  1000u
#define PURGE_IF_UNOPENED 1 /* `number` of a purge that no deletion has asked for */

struct sweep {
	struct cluster *cl;
	const struct nodes *nodes;
	struct holdings holdings;
	struct meta_intents intents;
	struct meta_volume *volumes; /* sorted by UUID */
	size_t nvolumes;
	int left;
};

static int compare_volumes(const void *a, const void *b)
{
	return memcmp(&((const struct meta_volume *)a)->uuid,
		      &((const struct meta_volume *)b)->uuid, sizeof(struct xbd_uuid));
}

/* In this order, a shard that is being created has either an intent or a record. */
static int begin_sweep(struct sweep *s)
{
	int err = holdings_ask(&s->holdings, s->cl, s->nodes, NULL, ASK_TIMEOUT_MS);

	if (err)
		return err;
	err = meta_intents_load(s->cl->meta, &s->intents);
	if (!err)
		err = meta_volume_list(s->cl->meta, &s->volumes, &s->nvolumes);
	if (err)
		return cluster_fail_meta(s->cl, err);
	qsort(s->volumes, s->nvolumes, sizeof(*s->volumes), compare_volumes);
	return 0;
}

static void end_sweep(struct sweep *s)
{
	holdings_free(&s->holdings);
	free(s->intents.at);
	meta_volume_list_free(s->volumes, s->nvolumes);
}

static struct meta_volume *find_volume(const struct sweep *s, const struct xbd_uuid *uuid)
{
	return bsearch(&(struct meta_volume){.uuid = *uuid}, s->volumes, s->nvolumes,
		       sizeof(*s->volumes), compare_volumes);
}

static const struct meta_shard *find_shard(const struct meta_volume *v, const struct holding *h)
{
	if (v && h->rec.place && h->rec.place <= v->nshards &&
	    v->shards[h->rec.place - 1].id == h->id)
		return &v->shards[h->rec.place - 1];
	for (uint32_t i = 0; v && i < v->nshards; i++)
		if (v->shards[i].id == h->id)
			return &v->shards[i];
	return NULL;
}

static bool drop_holding(struct sweep *s, const struct holding *h, const char *volume,
			 const char *why)
{
	struct meta_volume v = {
		.uuid = h->rec.volume, .nshards = 1, .shards = &(struct meta_shard){.id = h->id}};
	const struct meta_node *n = &s->nodes->node[h->node];

	memcpy(v.name, volume, strlen(volume) + 1);
	if (!node_works(&s->nodes->live[h->node]) || shards_drop(s->cl, &v, n, &(uint8_t){1}))
		return false;
	cluster_note(s->cl, "freed shard %u of volume %s on node %s: %s", h->id, volume, n->name,
		     why);
	return true;
}

/* Do all members of the shard's newest record hold it, and is `h` none of them? */
static bool is_excluded(const struct sweep *s, const struct holding *h)
{
	const struct holding *first = h, *end = h, *all = s->holdings.all;
	const struct xbd_record *rec = &h->rec;
	unsigned heard = 0;

	while (first > all && first[-1].id == h->id &&
	       uuid_equal(&first[-1].rec.volume, &rec->volume))
		first--;
	while (end < all + s->holdings.n && end->id == h->id &&
	       uuid_equal(&end->rec.volume, &rec->volume))
		end++;
	for (const struct holding *o = first; o < end; o++)
		rec = rec_is_newer(&o->rec, rec) ? &o->rec : rec;
	for (const struct holding *o = first; o < end; o++)
		heard += !o->retired && o->rec.bal == rec->bal && rec_names(rec, &o->name);
	return heard == rec->n + (unsigned)rec_has_witness(rec) && !rec_names(rec, &h->name) &&
	       !memcmp(rec->member, rec->base, sizeof(rec->base));
}

/* The claim and the version keep out a move back to this node. */
static bool drop_excluded(struct sweep *s, const struct holding *h, const struct meta_volume *v)
{
	struct claim claim = {CLAIM_STEP, v->uuid};
	uint64_t version;
	bool dropped;

	if (!is_excluded(s, h) || claim_take(s->cl, &claim, 0))
		return false;
	dropped = !meta_volume_version(s->cl->meta, v->name, &version) && version == v->version &&
		  drop_holding(s, h, v->name, "its replica has moved to another node");
	claim_release(s->cl, &claim);
	return dropped;
}

/* Metadata that was restored from the moment of a creation has an intent, but no record. */
static bool was_opened(const struct sweep *s, const struct xbd_uuid *volume)
{
	for (const struct holding *h = s->holdings.all; h < s->holdings.all + s->holdings.n; h++)
		if (!h->retired && h->rec.bal > 1 && uuid_equal(&h->rec.volume, volume))
			return true;
	return false;
}

static const struct meta_intent *find_purge(const struct sweep *s, const struct xbd_uuid *volume)
{
	const struct meta_intent *purge = meta_intents_find(&s->intents, INTENT_PURGE, volume);

	return purge && purge->number == PURGE_IF_UNOPENED && was_opened(s, volume) ? NULL : purge;
}

/* False = the metadata does not know it. */
static bool sweep_holding(struct sweep *s, const struct holding *h, bool drop)
{
	const struct meta_intent *purge = find_purge(s, &h->rec.volume);
	const struct meta_volume *v = find_volume(s, &h->rec.volume);
	const struct meta_shard *shard = find_shard(v, h);
	const char *node = s->nodes->node[h->node].name;

	if (shard && meta_find_slot(shard, node) < 0 && strcmp(v->witness.node, node))
		s->left += !drop || !drop_excluded(s, h, v);
	else if (purge && !v)
		s->left += !drop || !drop_holding(s, h, purge->name, "the volume was deleted");
	return shard || (purge && !v) ||
	       meta_intents_find(&s->intents, INTENT_CREATE, &h->rec.volume) ||
	       meta_intents_find(&s->intents, INTENT_DELETE, &h->rec.volume);
}

static bool has_heard_all(const struct sweep *s)
{
	for (size_t i = 0; i < s->nodes->n; i++)
		if (s->holdings.silent[i] || !node_works(&s->nodes->live[i]))
			return false;
	return true;
}

static bool is_held(const struct sweep *s, const struct xbd_uuid *volume)
{
	for (size_t i = 0; i < s->holdings.n; i++)
		if (!s->holdings.all[i].retired &&
		    uuid_equal(&s->holdings.all[i].rec.volume, volume))
			return true;
	return false;
}

int leftovers_sweep(struct cluster *cl, const struct nodes *nodes, bool drop, int *unknown)
{
	struct sweep s = {.cl = cl, .nodes = nodes};
	int err = begin_sweep(&s);

	for (size_t i = 0; i < nodes->n; i++)
		unknown[i] = err || s.holdings.silent[i] ? -1 : 0;
	for (size_t i = 0; !err && i < s.holdings.n; i++) {
		const struct holding *h = &s.holdings.all[i];

		if (!h->retired && !sweep_holding(&s, h, drop) && unknown[h->node] >= 0)
			unknown[h->node]++;
	}
	for (size_t i = 0; !err && drop && i < s.intents.n && has_heard_all(&s); i++)
		if (s.intents.at[i].kind == INTENT_PURGE &&
		    (!s.left || !is_held(&s, &s.intents.at[i].uuid)) &&
		    !meta_intents_find(&s.intents, INTENT_DELETE, &s.intents.at[i].uuid))
			(void)meta_intent_clear(cl->meta, INTENT_PURGE, &s.intents.at[i].uuid);
	end_sweep(&s);
	return err ? err : s.left;
}

int leftovers_free(struct cluster *cl, const struct nodes *nodes, const char *node)
{
	int *unknown = calloc(nodes->n + 1, sizeof(*unknown));
	int err = unknown ? leftovers_sweep(cl, nodes, true, unknown)
			  : cluster_fail(cl, -ENOMEM, "out of memory");

	for (size_t i = 0; unknown && i < nodes->n; i++)
		if (unknown[i] > 0 && (!node || !strcmp(node, nodes->node[i].name)))
			cluster_note(cl, "%s",
				     FINDING_LINE(SHARDS_UNKNOWN, .node = nodes->node[i].name,
						  .n = NUMBER(unknown[i])));
	free(unknown);
	return err < 0 ? err : 0;
}

int leftovers_count_unknown(struct cluster *cl, const struct meta_node *n)
{
	struct meta_node copy = *n;
	int unknown = 0;

	(void)leftovers_sweep(cl, &(struct nodes){&copy, 1}, false, &unknown);
	return unknown > 0 ? unknown : 0;
}

static int undo_create(struct sweep *s, const struct meta_intent *intent)
{
	struct meta_volume *v = find_volume(s, &intent->uuid);
	struct meta_intent purge = *intent;
	bool fenced = !v, keep = !v && was_opened(s, &intent->uuid);
	int err = 0;

	for (size_t i = 0; i < s->holdings.n && !err && !keep; i++) {
		const struct holding *h = &s->holdings.all[i];

		if (h->retired || !uuid_equal(&h->rec.volume, &intent->uuid) || find_shard(v, h) ||
		    h->rec.bal > 1)
			continue;
		/* A write of the killed command may still be on its way: it must find a new
		 * version. */
		err = fenced ? 0 : meta_volume_put(s->cl->meta, v);
		fenced = true;
		s->left += err || !drop_holding(s, h, intent->name, "its creation was interrupted");
	}
	purge.kind = INTENT_PURGE;
	purge.number = PURGE_IF_UNOPENED;
	if (!err && !v && !keep && (s->left || !has_heard_all(s)))
		err = meta_intent_set(s->cl->meta, &purge);
	if (!err && (!v || !s->left))
		err = meta_intent_clear(s->cl->meta, INTENT_CREATE, &intent->uuid);
	return err ? cluster_fail_meta(s->cl, err) : 0;
}

int leftovers_undo_create(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_intent *i)
{
	struct sweep s = {.cl = cl, .nodes = nodes};
	int err = begin_sweep(&s);

	if (!err)
		err = undo_create(&s, i);
	end_sweep(&s);
	return err;
}
