/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/leftovers.h"

#include "base/guard.h"
#include "control/meta/move.h"
#include "control/query/cuts.h"
#include "control/query/holdings.h"
#include "control/query/revision.h"
#include "engine/core/record.h"
#include "sys/io/clock.h"
#include "ops/next_step.h"
#include "ops/volume/intents.h"
#include "ops/volume/salvage.h"
#include "ops/volume/shards.h"

#define PERMIT_MS      1000
#define ASK_TIMEOUT_MS 1000u

struct sweep {
	struct cluster *cl;
	const struct nodes *nodes;
	struct holdings holdings;
	struct meta_intents intents;
	struct meta_volumes volumes; /* sorted by UUID */
	int left;
	struct xbd_uuid stalled; /* a volume whose other shards would each take the timeout too */
	struct {
		struct xbd_uuid volume; /* zero = none */
		struct permit permit;
		int64_t at_ms;
		int err;
	} last; /* a volume may have thousands of shards */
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

	err = err ?: cluster_list_intents(s->cl, &s->intents);
	err = err ?: cluster_list_volumes(s->cl, &s->volumes);
	if (!err)
		qsort(s->volumes.at, s->volumes.n, sizeof(*s->volumes.at), compare_volumes);
	return err;
}

static void sweep_free(struct sweep *s)
{
	holdings_free(&s->holdings);
	free(s->intents.at);
	meta_volumes_free(&s->volumes);
}

static struct meta_volume *find_volume(const struct sweep *s, const struct xbd_uuid *uuid)
{
	return bsearch(&(struct meta_volume){.uuid = *uuid}, s->volumes.at, s->volumes.n,
		       sizeof(*s->volumes.at), compare_volumes);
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

/* record: that which the decision rests on; NULL = the volume has none. A refusal stands. */
static int obtain_permit(struct sweep *s, const struct xbd_uuid *volume,
			 const struct meta_volume *record)
{
	struct commit c = {.cl = s->cl, .nodes = s->nodes};

	if (uuid_equal(&s->last.volume, volume) &&
	    (s->last.err || clock_now_ms() - s->last.at_ms < PERMIT_MS))
		return s->last.err;
	if (record)
		commit_expect_volume(&c, record);
	s->last.volume = *volume;
	s->last.at_ms = clock_now_ms();
	s->last.err = commit_permit(&c, volume, &s->last.permit);
	return s->last.err;
}

static bool drop_holding(struct sweep *s, const struct holding *h, const struct meta_volume *record,
			 const char *volume, const char *why)
{
	struct meta_volume v = {
		.uuid = h->rec.volume, .nshards = 1, .shards = &(struct meta_shard){.id = h->id}};
	const struct meta_node *n = &s->nodes->node[h->node];

	memcpy(v.name, volume, strlen(volume) + 1);
	if (!node_works(&s->nodes->live[h->node]) || obtain_permit(s, &v.uuid, record) ||
	    shards_drop(s->cl, &v, n, &(uint8_t){1}, &s->last.permit))
		return false;
	cluster_note(s->cl, "freed shard %u of volume %s on node %s: %s", h->id, volume, n->name,
		     why);
	return true;
}

static bool is_needed(struct cluster *cl, const struct nodes *nodes, const struct holding *h,
		      const struct meta_volume *v)
{
	return !nodes->node[h->node].witness &&
	       cuts_may_need_former(cl, nodes, v, (uint32_t)(find_shard(v, h) - v->shards));
}

/* A disk that was declared lost may have served on. Its promise would then fence the owner. */
static int check_promise(struct sweep *s, const struct holding *h)
{
	for (const struct holding *o = s->holdings.all; o < s->holdings.all + s->holdings.n; o++)
		if (o->id == h->id && uuid_equal(&o->rec.volume, &h->rec.volume) &&
		    !rec_is_newer(&h->rec, &o->rec) && o != h && o->promised >= h->promised)
			return 0;
	return cluster_fail(s->cl, -XBD_ESTALE, "it has a later epoch than the members");
}

static bool salvage_holding(struct sweep *s, const struct holding *h, const struct meta_volume *v)
{
	const struct meta_node *n = &s->nodes->node[h->node];
	int err;

	if (!node_works(&s->nodes->live[h->node]) || uuid_equal(&s->stalled, &v->uuid) ||
	    obtain_permit(s, &v->uuid, v))
		return false;
	err = check_promise(s, h)
		      ?: salvage_replica(s->cl, v, (uint32_t)(find_shard(v, h) - v->shards), n);
	if (err == -ERR_STALLED)
		s->stalled = v->uuid;
	if (err)
		cluster_note(s->cl,
			     "node %s keeps its former replica of shard %u of volume %s, which may "
			     "have the only good copy of a block: %s",
			     n->name, h->id, v->name, s->cl->why);
	else
		cluster_note(s->cl,
			     "freed shard %u of volume %s on node %s: its good copies of damaged "
			     "blocks are on the other replicas now",
			     h->id, v->name, n->name);
	return !err;
}

/* The claim and the version keep out a move back to this node. */
static bool drop_excluded(struct sweep *s, const struct holding *h, const struct meta_volume *v)
{
	struct claim claim = {CLAIM_STEP, v->uuid};
	bool dropped;

	if (!holdings_exclude(&s->holdings, h) ||
	    GUARD(SWEEP_STEP_LOCK, claim_take(s->cl, &claim, 0)))
		return false;
	s->last.volume = (struct xbd_uuid){0}; /* a permit from before the claim is of no use */
	if (GUARD(SWEEP_KEEPS_LAST_COPY, is_needed(s->cl, s->nodes, h, v)))
		dropped = salvage_holding(s, h, v);
	else
		dropped = drop_holding(s, h, v, v->name, "its replica has moved to another node");
	claim_release(s->cl, &claim);
	return dropped;
}

static enum holding_step sweep_holding(struct sweep *s, const struct holding *h, bool drop)
{
	const struct xbd_uuid *uuid = &h->rec.volume;
	const struct meta_intent *purge = meta_intents_find(&s->intents, INTENT_PURGE, uuid);
	const struct meta_volume *v = find_volume(s, uuid);
	const struct meta_shard *shard = find_shard(v, h);
	const char *node = s->nodes->node[h->node].name;
	const enum holding_step step = holding_next(&(struct holding_found){
		.purge = purge ? &purge->purge : NULL,
		.has_record = v,
		.lists_shard = shard,
		.lists_node = shard &&
			      (meta_find_slot(shard, node) >= 0 || !strcmp(v->witness.node, node)),
		.was_opened = purge && purge->purge.only_unopened &&
			      holdings_have(&s->holdings, uuid, true),
		.is_in_transit = meta_intents_find(&s->intents, INTENT_CREATE, uuid) ||
				 meta_intents_find(&s->intents, INTENT_DELETE, uuid),
	});

	if (step == HOLDING_DROP_IF_EXCLUDED) {
		XBD_ASSERT(v);
		s->left += !drop || !drop_excluded(s, h, v);
	} else if (step == HOLDING_PURGE) {
		XBD_ASSERT(purge && !v);
		s->left +=
			!drop || !drop_holding(s, h, NULL, purge->name, "the volume was deleted");
	}
	return step;
}

static bool has_heard_all(const struct sweep *s)
{
	for (size_t i = 0; i < s->nodes->n; i++)
		if (s->holdings.silent[i] || !node_works(&s->nodes->live[i]))
			return false;
	return true;
}

int leftovers_sweep(struct cluster *cl, const struct nodes *nodes, bool drop, int *unknown)
{
	AUTO(sweep) s = {.cl = cl, .nodes = nodes};
	int err = begin_sweep(&s);

	drop = drop && !err && !GUARD(SWEEP_QUORUM, revision_check_quorum(cl, nodes));
	for (size_t i = 0; i < nodes->n; i++)
		unknown[i] = err || s.holdings.silent[i] ? -1 : 0;
	for (size_t i = 0; !err && i < s.holdings.n; i++) {
		const struct holding *h = &s.holdings.all[i];

		if (!h->retired && sweep_holding(&s, h, drop) == HOLDING_KEEP_UNKNOWN &&
		    unknown[h->node] >= 0)
			unknown[h->node]++;
	}
	for (size_t i = 0; !err && drop && i < s.intents.n && has_heard_all(&s); i++)
		if (s.intents.at[i].kind == INTENT_PURGE &&
		    (!s.left || !holdings_have(&s.holdings, &s.intents.at[i].uuid, false)) &&
		    !meta_intents_find(&s.intents, INTENT_DELETE, &s.intents.at[i].uuid))
			(void)intent_remove(cl, INTENT_PURGE, &s.intents.at[i].uuid);
	return err ?: s.left;
}

int leftovers_free(struct cluster *cl, const struct nodes *nodes, const char *node)
{
	int *unknown = calloc(nodes->n + 1, sizeof(*unknown));
	int err = unknown ? leftovers_sweep(cl, nodes, true, unknown) : cluster_fail_memory(cl);

	for (size_t i = 0; unknown && i < nodes->n; i++)
		if (unknown[i] > 0 && (!node || !strcmp(node, nodes->node[i].name)))
			cluster_note(cl, "%s",
				     FINDING_LINE(SHARDS_UNKNOWN, .node = nodes->node[i].name,
						  .n = NUMBER(unknown[i])));
	free(unknown);
	return err < 0 ? err : 0;
}

int leftovers_check_unneeded(struct cluster *cl, const char *node)
{
	AUTO(nodes) nodes = {0};
	AUTO(sweep) s = {.cl = cl, .nodes = &nodes};
	int err = nodes_query(cl, &nodes) ?: begin_sweep(&s);

	for (size_t i = 0; !err && i < s.holdings.n; i++) {
		const struct holding *h = &s.holdings.all[i];
		const struct meta_volume *v = find_volume(&s, &h->rec.volume);

		if (!h->retired && !strcmp(nodes.node[h->node].name, node) &&
		    node_works(&nodes.live[h->node]) && find_shard(v, h) &&
		    is_needed(cl, &nodes, h, v))
			err = cluster_fail(
				cl, -EBUSY,
				"node %s may have the only good copy of a block of volume %s: "
				"start "
				"the nodes that are down and run \"xbd rebalance\", or see \"Lost "
				"blocks\" in xbd(7)",
				node, v->name);
	}
	return err;
}

int leftovers_count_unknown(struct cluster *cl, const struct meta_node *n)
{
	struct meta_node copy = *n;
	int unknown = 0;

	(void)leftovers_sweep(cl, &(struct nodes){&copy, 1}, false, &unknown);
	return unknown > 0 ? unknown : 0;
}

/* An older release's commit ignores its lock, and may be in flight: it must find a new version. */
static int fence_record(struct op *op, struct meta_volume *v)
{
	struct commit c = op_commit(op);

	commit_put_volume(&c, v);
	return commit_apply(&c);
}

static int end_creation(struct op *op, enum creation_step step)
{
	struct meta_intent purge = intent_for(op, INTENT_PURGE);
	struct commit c = op_commit(op);

	purge.purge.only_unopened = true;
	if (step == CREATION_PURGE_LATER)
		commit_set_intent(&c, &purge);
	if (step != CREATION_WAIT)
		commit_clear_intent(&c, INTENT_CREATE, &op->v.uuid);
	return commit_apply(&c);
}

int leftovers_undo_create(struct op *op)
{
	AUTO(sweep) s = {.cl = op->cl, .nodes = &op->nodes};
	struct creation_found f;
	struct meta_volume *v;
	int err = begin_sweep(&s);
	bool is_fenced = false;

	if (err)
		return err;
	v = find_volume(&s, &op->v.uuid);
	f = (struct creation_found){
		.has_record = v,
		.has_purge = meta_intents_find(&s.intents, INTENT_PURGE, &op->v.uuid),
		.was_opened = holdings_have(&s.holdings, &op->v.uuid, true),
		.may_remain = !has_heard_all(&s),
	};
	for (size_t i = 0; i < s.holdings.n; i++) {
		const struct holding *h = &s.holdings.all[i];

		if (h->retired || !uuid_equal(&h->rec.volume, &op->v.uuid) ||
		    !creation_drops(&f, find_shard(v, h), h->rec.bal > 1))
			continue;
		if (v && !is_fenced && (err = GUARD(UNDO_FENCES, fence_record(op, v))))
			return err;
		is_fenced = true;
		f.may_remain |= !drop_holding(&s, h, v, op->v.name, "its creation was interrupted");
	}
	return end_creation(op, creation_next(&f));
}

void leftovers_purge_later(struct commit *c, const struct holdings *h, const struct meta_volume *v)
{
	struct meta_intent purge = meta_intent_make(INTENT_PURGE, &v->uuid, v->name);

	purge.purge.only_unopened = !holdings_have(h, &v->uuid, true);
	if (holdings_have(h, &v->uuid, false))
		commit_set_intent(c, &purge);
}
