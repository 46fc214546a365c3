/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/move/balance.h"

#include "base/minmax.h"
#include "base/plural.h"
#include "base/guard.h"
#include "control/query/awaited.h"
#include "control/meta/move.h"
#include "control/query/damage.h"
#include "control/query/domains.h"
#include "engine/core/rules.h"
#include "engine/placement/drop.h"
#include "ops/volume/shards.h"

#define SUCCESSOR_MS 2000u /* after a volume is closed: a host that waits for it comes first */

static const char *const reasons[][2] = {
#define X(name, word, text) {word, text},
	PLACE_REASONS(X)
#undef X
};

const char *balance_word(enum place_reason why)
{
	return reasons[why][0];
}

const char *balance_reason(enum place_reason why)
{
	return reasons[why][1];
}

const char *balance_name_step(const struct balance_step *s, char text[STEP_TEXT_MAX])
{
	snprintf(text, STEP_TEXT_MAX, "volume %s, %s%s%s", s->volume->name,
		 s->from ? s->from->name : "", s->from && s->to ? " to " : "",
		 s->to ? s->to->name : "");
	return text;
}

struct claim balance_claim(const struct balance_step *s)
{
	return (struct claim){CLAIM_STEP, s->volume->uuid, s->to ? s->to->name : NULL,
			      s->why == PLACE_REASON_CANCEL ? 0 : s->bytes / XBD_BLOCK_SIZE};
}

/* False = a node is not known. */
static bool describe_shard(const struct cluster_view *w, const struct copies *c,
			   struct place_shard *out)
{
	const struct meta_shard *s = &c->v->shards[out->index];
	const struct copy *witness = &c->of[out->index][XBD_SLOT_WITNESS];
	uint8_t adding = copies_find_adding(c, out->index);
	int64_t used = copies_used(c, out->index);
	uint64_t kept = 0; /* history moves with the shard */

	out->class = domains_number_class(&w->nodes, c->v->class);
	META_MEMBERS (s, i) {
		const struct meta_node *n = nodes_find(&w->nodes, s->member[i].node);
		const struct copy *copy = &c->of[out->index][i];
		uint8_t bit = (uint8_t)(1u << out->copies);

		if (!n)
			return false;
		if (s->joining >> i & 1) {
			out->target = (uint32_t)(n - w->nodes.node);
			out->target_has = copy->used;
			continue;
		}
		out->leaving |= s->leaving >> i & 1 ? bit : 0;
		out->adding |= adding >> i & 1 ? bit : 0;
		out->lacking |=
			copies_lacks(c, out->index, i) || damage_is_repairable(copy) ? bit : 0;
		kept = max_u64(kept, copy->kept);
		out->has[out->copies] = (uint32_t)min_u64(copy->used + copy->kept, UINT32_MAX);
		out->store[out->copies++] = (uint32_t)(n - w->nodes.node);
	}
	out->witness_lacks = witness->here && !witness->held && !out->witness_leaves;
	out->data = used < 0 ? out->blocks : (uint32_t)min_u64((uint64_t)used + kept, UINT32_MAX);
	out->reserved = c->v->thin ? 0 : out->blocks - (uint32_t)min_u64(out->blocks, out->data);
	return true;
}

static bool has_wanted_members(const struct copies *c)
{
	for (uint32_t i = 0; i < c->v->nshards; i++) {
		uint32_t members = 0;

		META_MEMBERS (&c->v->shards[i], k)
			members++;
		if (members != c->v->replicas || copies_find_adding(c, i))
			return false;
	}
	return true;
}

/*
 * The witness changes in all shards at once, after their replicas. An owner that uses a new witness
 * names it by itself, and may be out of reach: only a command for that volume waits for it.
 */
static void describe_witness(const struct cluster_view *w, const struct copies *c, unsigned goals,
			     struct place_shard *out)
{
	enum witness_change change;
	const struct meta_node *n = nodes_find_witness(&w->nodes, c->v, &change);
	bool is_in_use = true;

	if (!n)
		return;
	out->has_witness = true;
	out->witness = (uint32_t)(n - w->nodes.node);
	if (change == WITNESS_IS_SETTLED || !has_wanted_members(c))
		return;
	for (uint32_t i = 0; i < c->v->nshards; i++) {
		is_in_use &= c->of[i][XBD_SLOT_WITNESS].owned;
		out->witness_returns |= uuid_equal(&c->record[i].witness, &n->store);
	}
	out->witness_leaves = change == WITNESS_IS_LEAVING;
	out->witness_joins = change == WITNESS_IS_JOINING &&
			     node_works(&w->nodes.live[out->witness]) && !(is_in_use && goals);
}

static bool has_majority(const struct copies *c)
{
	for (uint32_t i = 0; i < c->v->nshards; i++) {
		uint8_t voters;
		unsigned votes = copies_find_voters(c, i, &voters), here = 0;

		for (uint32_t k = 0; k < XBD_SLOTS; k++)
			here += voters >> k & 1 && c->of[i][k].here;
		if (here <= votes / 2)
			return false;
	}
	return true;
}

/* As after all its disks were replaced. A repair would only hold the lock against a deletion. */
static bool has_vanished_shard(const struct copies *c)
{
	for (uint32_t i = 0; i < c->v->nshards; i++) {
		bool may_exist = false;

		META_MEMBERS (&c->v->shards[i], k)
			may_exist |= !c->of[i][k].here || c->of[i][k].held;
		if (!may_exist)
			return true;
	}
	return false;
}

/* A command tries, and says why it fails. A manager leaves alone what cannot be opened now. */
bool balance_is_frozen(struct cluster *cl, const struct cluster_view *w, const struct copies *c,
		       unsigned goals)
{
	int err = goals & PLACE_UNASKED ? copies_check_free(c, cl) : 0;

	for (uint32_t k = 0; k < XBD_SLOTS && goals & PLACE_UNASKED && !err; k++)
		if (c->of[0][k].closed && c->of[0][k].promised > 1 &&
		    c->of[0][k].quiet_ms < SUCCESSOR_MS)
			return true;
	return (err == -EBUSY ? XBD_RULE(O4_PROGRESS) && !has_majority(c) : err) ||
	       (goals & PLACE_UNASKED && has_vanished_shard(c)) ||
	       (goals & PLACE_UNASKED && GUARD(HEALING_AWAITS_NODE, awaited_find_node(c))) ||
	       meta_intents_find(&w->intents, INTENT_DELETE, &c->v->uuid) ||
	       meta_intents_find(&w->intents, INTENT_SCRATCH, &c->v->uuid) ||
	       meta_intents_find(&w->intents, INTENT_RENAME, &c->v->uuid);
}

/* A step that is claimed takes its space before the volume's record shows it. */
static void reserve_claimed(const struct cluster_view *w, const struct meta_volume *v,
			    struct place_store *stores)
{
	struct claim claim = {CLAIM_STEP, v->uuid};
	const struct meta_node *to =
		claims_find(w->claims, &claim) ? nodes_find(&w->nodes, claim.to) : NULL;

	for (uint32_t i = 0; to && i < v->nshards; i++) {
		int slot = meta_find_slot(&v->shards[i], to->name);

		if (slot >= 0 && (v->shards[i].joining | meta_adding_slots(v, i)) >> slot & 1)
			return;
	}
	if (to)
		stores[to - w->nodes.node].filled += claim.blocks;
}

/* Returns the number of shards. */
static uint32_t list_shards(struct balance *b, struct cluster *cl, const struct cluster_view *w,
			    const struct place_task *task, struct place_shard *shards)
{
	uint32_t n = 0;

	for (uint32_t k = 0; k < w->nvolumes; k++) {
		const struct meta_volume *v = &w->volumes[k];
		struct place_shard all = {
			.volume = &v->uuid,
			.volume_no = k,
			.wanted = v->replicas,
			.served = copies_are_owned(&w->copies[k]),
			.frozen = balance_is_frozen(cl, w, &w->copies[k], task->goals)};
		bool whole = true;

		describe_witness(w, &w->copies[k], task->goals, &all);
		for (uint32_t i = 0; i < v->nshards && whole; i++) {
			shards[n + i] = all;
			shards[n + i].index = i;
			shards[n + i].blocks = meta_shard_blocks(v, i);
			whole = describe_shard(w, &w->copies[k], &shards[n + i]);
		}
		n += whole ? v->nshards : 0;
		b->broken = whole ? b->broken : v;
		reserve_claimed(w, v, task->stores);
	}
	return n;
}

/* The steps of a volume are chained: `before` has, by step, the number of the one before it, + 1.
 */
static struct balance_step *find_step(struct balance *b, const struct balance_step *like,
				      uint32_t *last, uint32_t *before)
{
	struct balance_step *s;

	for (uint32_t at = *last; at; at = before[at - 1]) {
		s = &b->steps[at - 1];
		if (s->from == like->from && s->to == like->to && s->why == like->why)
			return s;
	}
	before[b->nsteps] = *last;
	s = &b->steps[b->nsteps];
	*last = ++b->nsteps;
	*s = *like;
	s->only = calloc(s->volume->nshards, sizeof(*s->only));
	return s;
}

static uint32_t count_blocks_to_copy(const struct place_shard *s, const struct place_move *m)
{
	uint32_t has = m->why == PLACE_REASON_BEGUN ? s->target_has : 0;

	if (m->why == PLACE_REASON_DROP || m->why == PLACE_REASON_CANCEL ||
	    m->why == PLACE_REASON_WITNESS)
		return 0;
	if (m->from == PLACE_NONE && m->copy != PLACE_NONE)
		has = s->has[m->copy];
	return s->data - (uint32_t)min_u64(has, s->data);
}

static int group_moves(struct balance *b, const struct cluster_view *w,
		       const struct place_shard *shards, const struct place_move *moves, uint32_t n)
{
	uint32_t *last = calloc(w->nvolumes + n + 1, sizeof(*last));
	int err = 0;

	b->steps = calloc(n + 1, sizeof(*b->steps));
	for (const struct place_move *m = moves; last && b->steps && m < moves + n && !err; m++) {
		const struct place_shard *shard = &shards[m->shard];
		const struct balance_step like = {
			.volume = &w->volumes[shard->volume_no],
			.from = m->from == PLACE_NONE ? NULL : &w->nodes.node[m->from],
			.to = m->to == PLACE_NONE ? NULL : &w->nodes.node[m->to],
			.why = m->why};
		struct balance_step *s =
			find_step(b, &like, &last[shard->volume_no], last + w->nvolumes);

		if (!s || !s->only) {
			err = -ENOMEM;
			break;
		}
		s->only[shard->index] = true;
		s->shards++;
		s->blocks += shard->blocks;
		s->bytes += (uint64_t)count_blocks_to_copy(shard, m) * XBD_BLOCK_SIZE;
	}
	err = last && b->steps ? err : -ENOMEM;
	free(last);
	return err;
}

static uint64_t count_stalls(const void *ctx, uint32_t volume_no, uint32_t store)
{
	const struct cluster_view *w = ctx;
	const struct meta_intent *i =
		view_find_stall(w, &w->volumes[volume_no], &w->nodes.node[store]);

	return i ? i->stall.failures : 0;
}

int balance_plan(struct balance *b, struct cluster *cl, const struct cluster_view *w,
		 unsigned goals)
{
	struct place_task task = {.stores = calloc(w->nodes.n + 1, sizeof(*task.stores)),
				  .nstores = (uint32_t)w->nodes.n,
				  .goals = goals,
				  .full_percent = cl->conf->full_percent,
				  .count_stalls = count_stalls,
				  .ctx = w};
	struct place_shard *shards;
	struct place_move *moves;
	size_t count = 1;
	int n = -ENOMEM;

	*b = (struct balance){0};
	for (size_t k = 0; k < w->nvolumes; k++)
		count += w->volumes[k].nshards;
	task.shards = shards = calloc(count, sizeof(*shards));
	moves = calloc(PLACE_MOVES_MAX(count), sizeof(*moves));
	if (task.stores && shards && moves) {
		memcpy(task.stores, w->stores, w->nodes.n * sizeof(*task.stores));
		task.nshards = list_shards(b, cl, w, &task, shards);
		n = place_plan_moves(&task, moves);
	}
	if (n >= 0)
		n = group_moves(b, w, shards, moves, (uint32_t)n);
	b->stuck = task.stuck;
	b->homeless = task.homeless;
	free(task.stores);
	free(shards);
	free(moves);
	return n ? cluster_fail(cl, n, "out of memory") : 0;
}

int balance_check_placed(const struct balance *b, struct cluster *cl)
{
	if (!b->stuck)
		return 0;
	return cluster_fail(cl, -ENOSPC,
			    "no node can take %u replica%s that must be moved or added (see \"xbd "
			    "status\"): add a node and run this command again",
			    b->stuck, PLURAL(b->stuck));
}

int balance_fail_count(struct cluster *cl, const struct meta_volume *v, uint32_t index,
		       uint32_t possible, uint32_t wanted)
{
	return cluster_fail(
		cl, -ENOSPC,
		"shard %u of volume %s can have only %u of %u replica%s: no other node%s%s "
		"is running, out of maintenance, in another failure domain, and has "
		"room%s. Add one and retry, or set a lower number",
		v->shards[index].id, v->name, possible, wanted, PLURAL(wanted),
		*v->class ? " of class " : "", v->class, v->thin ? "" : " to reserve its size");
}

/* A plan has one step per shard, so this plans until none is left. Each step counts as done. */
static int complete_shards(struct place_task *task, struct place_shard *shards)
{
	struct place_move *moves = calloc(PLACE_MOVES_MAX(task->nshards), sizeof(*moves));
	int n = -ENOMEM;

	while (moves && (n = place_plan_moves(task, moves)) > 0)
		for (const struct place_move *m = moves; m < moves + n; m++) {
			struct place_shard *s = &shards[m->shard];

			s->store[m->why == PLACE_REASON_ADD ? s->copies++ : m->copy] = m->to;
		}
	free(moves);
	return n;
}

static int refuse_reduction(struct cluster *cl, const struct meta_volume *v, uint32_t count)
{
	return cluster_fail(cl, -EINVAL,
			    "one machine would hold a majority of %u replicas of volume %s: move a "
			    "replica to a further machine first, or set a lower number",
			    count, v->name);
}

int balance_check_targets(struct cluster *cl, struct cluster_view *w, const struct copies *c,
			  uint32_t count)
{
	const struct meta_volume *v = c->v;
	struct place_shard *shards = calloc(v->nshards, sizeof(*shards));
	struct place_task task = {.stores = w->stores,
				  .shards = shards,
				  .nstores = (uint32_t)w->nodes.n,
				  .goals = PLACE_RESERVE,
				  .full_percent = cl->conf->full_percent};
	int err = 0;

	for (uint32_t i = 0; shards && !err && i < v->nshards; i++) {
		struct place_shard *s = &shards[task.nshards];

		*s = (struct place_shard){.volume = &v->uuid,
					  .index = i,
					  .blocks = meta_shard_blocks(v, i),
					  .wanted = count,
					  .served = true}; /* so that no repair is planned */
		if (!describe_shard(w, c, s))
			continue;
		if (s->leaving)
			s->store[__builtin_ctz(s->leaving)] = s->target;
		if (s->copies > count && !s->adding && !place_can_reduce(w->stores, s))
			err = refuse_reduction(cl, v, count);
		task.nshards += s->copies < count;
		s->leaving = s->adding = 0;
	}
	if (!err && (!shards || (task.nshards && complete_shards(&task, shards))))
		err = cluster_fail_memory(cl);
	for (uint32_t i = 0; !err && i < task.nshards; i++)
		if (shards[i].copies < count)
			err = balance_fail_count(cl, v, shards[i].index, shards[i].copies, count);
	free(shards);
	return err;
}

int balance_check(const struct balance *b, struct cluster *cl)
{
	if (!b->broken)
		return 0;
	return cluster_fail(
		cl, -ENOENT,
		"volume %s has replicas on a node that is not in the metadata: see \"xbd "
		"volume info %s\"",
		b->broken->name, b->broken->name);
}

static bool joins_a_replica(const struct nodes *nodes, const struct balance_step *s, uint32_t index)
{
	const struct meta_shard *shard = &s->volume->shards[index];

	META_MEMBERS (shard, k) {
		const struct meta_node *n = nodes_find(nodes, shard->member[k].node);

		if (n && node_shares_machine(n, s->to) && !node_shares_machine(n, s->from))
			return true;
	}
	return false;
}

const struct balance_step *balance_find_colocation(const struct balance *b,
						   const struct nodes *nodes)
{
	for (const struct balance_step *s = b->steps; s < b->steps + b->nsteps; s++)
		for (uint32_t i = 0; s->why == PLACE_REASON_DRAIN && i < s->volume->nshards; i++)
			if (s->only[i] && joins_a_replica(nodes, s, i))
				return s;
	return NULL;
}

void balance_free(struct balance *b)
{
	for (uint32_t i = 0; i < b->nsteps; i++)
		free(b->steps[i].only);
	free(b->steps);
	*b = (struct balance){0};
}

static int check_count(struct cluster *cl, const struct meta_volume *v)
{
	for (uint32_t i = 0; i < v->nshards; i++) {
		uint32_t members = 0;

		META_MEMBERS (&v->shards[i], k)
			members++;
		if (members != v->replicas)
			return balance_fail_count(cl, v, i, members, v->replicas);
	}
	return 0;
}

static int check_witness(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	enum witness_change change;

	if (!nodes_find_witness(nodes, v, &change) || change == WITNESS_IS_SETTLED)
		return 0;
	return cluster_fail(cl, -ENOTCONN,
			    "witness %s has not joined volume %s yet: it and all "
			    "replicas must be running; see \"xbd status\"",
			    v->witness.node, v->name);
}

int balance_check_volume(struct cluster *cl, const struct cluster_view *w, const char *name)
{
	for (const struct meta_volume *v = w->volumes; v < w->volumes + w->nvolumes; v++)
		if (!strcmp(v->name, name))
			return plan_name_drained(cl, check_count(cl, v))
				       ?: check_witness(cl, &w->nodes, v);
	return 0;
}
