/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/copies.h"

#include <arpa/inet.h>

#include "base/guard.h"
#include "base/plural.h"
#include "control/meta/move.h"
#include "control/query/holdings.h"
#include "engine/core/crash.h"

#define ASK_TIMEOUT_MS 1000u

static void take_answer(struct copy *c, const struct wire_call *call)
{
	const struct xbd_info *info = &call->info;

	*c = (struct copy){
		.here = !(info->flags & XBD_INFO_FAILED),
		.held = info->flags & XBD_INFO_HELD,
		.owned = info->flags & XBD_INFO_OWNED,
		.closed = info->flags & XBD_INFO_CLOSED,
		.unheard = info->promised > 1 && info->quiet_ms >= info->alive_ms,
		.is_joining = info->flags & XBD_INFO_JOINING,
		.counted = info->flags & XBD_INFO_USED,
		.damaged = info->flags & XBD_INFO_DAMAGED,
		.wants_comparison = info->flags & XBD_INFO_COMPARE,
		.has_crashed = info->flags & XBD_INFO_CRASHED,
		.holds_space = info->flags & XBD_INFO_HOLDS_SPACE,
		.used = info->flags & XBD_INFO_USED ? info->ended : 0,
		.name = info->store,
		.promised = info->promised,
		.quiet_ms = info->quiet_ms,
		.boot = (uint32_t)info->boot,
		.synced = XBD_VER_EPOCH(call->ver2),
		.commit = call->commit,
	};
}

static void take_state(struct copies *c, uint32_t shard, const struct wire_call *call)
{
	const struct xbd_record *rec = &call->state.rec;
	struct copy *copy = &c->of[shard][call->tag.slot];
	const uint32_t accepted_in = crash_find_accepting_start(&call->state);
	struct xbd_record listed;

	if (!rec->n) { /* lost with the shard page */
		meta_shard_record(c->v, shard, &listed);
		rec = &listed;
	}
	if (call->status != XBD_S_OK || call->block != call->send.shard ||
	    !uuid_equal(&rec->volume, &c->v->uuid))
		return;
	/* `state.store` keeps a former UUID of the store until the next promise */
	copy->name = uuid_xor(&copy->name, &call->state.alias);
	copy->has_alias = !uuid_zero(&call->state.alias);
	copy->has_record = true;
	copy->ballot = rec->bal;
	copy->away = crash_get_away(call->state.seen);
	copy->is_old_restarted = !call->count && accepted_in && accepted_in < copy->boot;
	copy->has_crashed |= copy->is_old_restarted;
	if (!c->record[shard].n || rec_is_newer(rec, &c->record[shard]))
		c->record[shard] = *rec;
}

static void take_owner(struct copies *c, const struct xbd_info *info)
{
	if (!(info->flags & XBD_INFO_OWNER) || !info->name[0] || info->promised <= c->owner_epoch)
		return;
	c->owner_epoch = info->promised;
	(void)inet_ntop(info->name[0] == 4 ? AF_INET : AF_INET6, info->name + 1, c->owner,
			sizeof(c->owner));
}

static int take_reply(void *ctx, struct wire_call *call)
{
	struct copies *c = call->tag.subject;

	if (!call->err && call->answer == XBD_T_STATE_R) {
		take_state(c, call->tag.index, call);
	} else if (!call->err) {
		take_owner(c, &call->info);
		c->has_unlisted_book |= call->info.flags & XBD_INFO_BOOK && !c->v->has_book;
		take_answer(&c->of[call->tag.index][call->tag.slot], call);
	}
	return 0;
}

static void add_call(struct ask *a, const struct nodes *nodes, struct call_tag tag, uint8_t type)
{
	const struct copies *c = tag.subject;
	const struct meta_node *n =
		nodes_find_responsive(nodes, node_in(c->v, tag.index, tag.slot));
	struct xbd_send send = {.type = type, .shard = c->v->shards[tag.index].id};

	if (type == XBD_T_INFO)
		send.ver2 = XBD_INFO_USED | (tag.index ? 0 : XBD_INFO_OWNER);
	if (n)
		ask_add(a,
			node_call(n, send, type == XBD_T_INFO ? XBD_T_INFO_R : XBD_T_STATE_R, tag));
}

/* A store that answers at the addresses of two nodes, or a store and its clone, count once. */
static void drop_duplicates(struct copies *c, const struct nodes *nodes, uint32_t shard)
{
	struct copy *copy = c->of[shard];

	for (uint32_t k = 0; k < XBD_SLOTS; k++) {
		const struct meta_node *n = nodes_find(nodes, node_in(c->v, shard, k));

		if (!n || uuid_equal(&n->store, &copy[k].name))
			continue;
		for (uint32_t other = 0; other < XBD_SLOTS; other++)
			if (other != k && copy[other].here &&
			    uuid_equal(&copy[other].name, &copy[k].name))
				copy[k] = (struct copy){0};
	}
}

static bool misses_replica(const struct copies *c, uint32_t shard)
{
	for (uint32_t k = 0; k < XBD_SLOTS; k++)
		if (node_in(c->v, shard, k)[0] && !(c->of[shard][k].here && c->of[shard][k].held))
			return true;
	return false;
}

static bool may_be_damaged(const struct copies *c, uint32_t shard)
{
	const struct meta_shard *s = &c->v->shards[shard];

	META_MEMBERS (s, k) {
		const struct copy *copy = &c->of[shard][k];

		if (!(s->joining >> k & 1) && (!copy->synced || copy->is_joining ||
					       (!uuid_equal(&copy->name, &s->member[k].store) &&
						uuid_same_store(&copy->name, &s->member[k].store))))
			return true;
	}
	return false;
}

uint8_t copies_find_intact(const struct copies *c, uint32_t shard)
{
	uint8_t slots = 0;

	for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++) {
		const struct copy *copy = &c->of[shard][k];

		if (copy->here && copy->synced && rec_names(&c->record[shard], &copy->name))
			slots |= (uint8_t)(1u << k);
	}
	return slots;
}

bool copies_are_damaged(const struct copies *c, uint32_t shard)
{
	const struct xbd_record *rec = &c->record[shard];
	uint8_t voters;
	unsigned votes = copies_find_voters(c, shard, &voters);
	bool has_damaged = false;

	for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++) {
		const struct copy *copy = &c->of[shard][k];

		has_damaged |=
			copy->here && copy->has_record &&
			rec_is_damaged_member(rec, k, &copy->name, copy->has_alias, copy->synced);
	}
	return has_damaged && ((unsigned)__builtin_popcount(voters) <= votes / 2 ||
			       !(copies_find_intact(c, shard) & rec->d_mask));
}

static void ask_records(struct ask *a, const struct nodes *nodes, struct copies *c)
{
	for (uint32_t i = 0; i < c->v->nshards; i++) {
		drop_duplicates(c, nodes, i);
		for (uint32_t k = 0; k < XBD_SLOTS; k++)
			if (c->of[i][k].held && (misses_replica(c, i) || may_be_damaged(c, i)))
				add_call(a, nodes, (struct call_tag){c, i, k}, XBD_T_STATE);
	}
}

int copies_ask_all(struct copies *c, struct cluster *cl, const struct nodes *nodes,
		   const struct meta_volume *v, size_t n)
{
	struct ask a = {.cl = cl, .timeout_ms = ASK_TIMEOUT_MS, .take = take_reply};
	bool ok = true;
	int err;

	for (size_t at = 0; at < n; at++) {
		c[at] = (struct copies){.v = &v[at],
					.of = calloc(v[at].nshards, sizeof(*c->of)),
					.record = calloc(v[at].nshards, sizeof(*c->record))};
		ok &= c[at].of && c[at].record;
	}
	if (!ok)
		return cluster_fail_memory(cl);
	for (size_t at = 0; at < n; at++)
		FOR_ALL_SLOTS (&v[at], i, k)
			add_call(&a, nodes, (struct call_tag){&c[at], i, k}, XBD_T_INFO);
	(void)ask_finish(&a); /* an error stays */
	for (size_t at = 0; at < n; at++)
		ask_records(&a, nodes, &c[at]);
	err = ask_finish(&a);
	for (size_t at = 0; at < n; at++)
		for (uint32_t i = 0; i < v[at].nshards; i++)
			if (!misses_replica(&c[at], i) && !copies_are_damaged(&c[at], i))
				c[at].record[i] = (struct xbd_record){0};
	return err;
}

int copies_ask(struct copies *c, struct cluster *cl, const struct nodes *nodes,
	       const struct meta_volume *v)
{
	return copies_ask_all(c, cl, nodes, v, 1);
}

int copies_ask_records(struct copies *c, struct cluster *cl, const struct nodes *nodes)
{
	struct ask a = {.cl = cl, .timeout_ms = ASK_TIMEOUT_MS, .take = take_reply};

	FOR_ALL_SLOTS (c->v, i, k)
		if (c->of[i][k].held)
			add_call(&a, nodes, (struct call_tag){c, i, k}, XBD_T_STATE);
	return ask_finish(&a);
}

int64_t copies_used(const struct copies *c, uint32_t shard)
{
	int64_t most = -1;

	for (uint32_t k = 0; k < XBD_REPLICAS_MAX; k++)
		if (c->of[shard][k].counted && c->of[shard][k].used > most)
			most = c->of[shard][k].used;
	return most;
}

int64_t copies_used_in_all(const struct copies *c)
{
	int64_t sum = 0;

	for (uint32_t i = 0; i < c->v->nshards; i++) {
		if (copies_used(c, i) < 0)
			return -1;
		sum += copies_used(c, i);
	}
	return sum;
}

uint64_t copies_kept(const struct copies *c, const char *node)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < c->v->nshards; i++) {
		uint64_t most = 0;

		META_MEMBERS (&c->v->shards[i], k)
			if (c->of[i][k].kept > most &&
			    (!node || !strcmp(node, node_in(c->v, i, k))))
				most = c->of[i][k].kept;
		sum += most;
	}
	return sum;
}

void copies_free(struct copies *c)
{
	free(c->of);
	free(c->record);
	c->of = NULL;
	c->record = NULL;
}

uint8_t copies_find_idle(const struct copies *c, uint32_t shard)
{
	const struct meta_shard *s = &c->v->shards[shard];
	const struct copy *target = s->joining ? &c->of[shard][__builtin_ctz(s->joining)] : NULL;

	return target && target->held && rec_names(&c->record[shard], &target->name) ? s->leaving
										     : s->joining;
}

/* The record was read only if a replica is missing. */
bool copies_are_superseded(const struct copies *c, uint32_t shard)
{
	return c->record[shard].n && rec_gen_is_older(c->record[shard].gen, c->v->gen);
}

static bool is_dropped(const struct copies *c, uint32_t shard)
{
	unsigned members = 0, dropped = 0;

	for (uint32_t k = 0; k < XBD_SLOTS; k++) {
		const struct copy *one = &c->of[shard][k];

		if (node_in(c->v, shard, k)[0] && !(c->v->shards[shard].joining >> k & 1)) {
			members++;
			dropped += one->here && !one->held;
		}
	}
	return dropped * 2 >= members;
}

bool copies_are_destroyed(const struct copies *c)
{
	return is_dropped(c, 0);
}

bool copies_lack_any_shard(const struct copies *c)
{
	for (uint32_t i = 0; i < c->v->nshards; i++)
		if (is_dropped(c, i))
			return true;
	return false;
}

bool copies_is_lost(const struct copies *c, uint32_t shard, uint32_t slot)
{
	const struct xbd_record *rec = &c->record[shard];
	const struct meta_shard *s = &c->v->shards[shard];

	return rec->n && rec->n < c->v->replicas && !copies_are_superseded(c, shard) &&
	       s->member[slot].node[0] && !(s->joining >> slot & 1) && !c->of[shard][slot].here &&
	       uuid_zero(&rec->member[slot]) && uuid_zero(&rec->base[slot]);
}

uint8_t copies_find_adding(const struct copies *c, uint32_t shard)
{
	const struct xbd_record *rec = &c->record[shard];
	const struct meta_shard *s = &c->v->shards[shard];
	uint8_t slots = meta_adding_slots(c->v, shard);

	if (slots || s->joining || !rec->n || rec->n >= c->v->replicas ||
	    rec_wanted_replicas(rec) > rec->n)
		return slots;
	META_MEMBERS (s, k)
		if (c->of[shard][k].here && !c->of[shard][k].held && uuid_zero(&rec->member[k]))
			return (uint8_t)(1u << k);
	return 0;
}

unsigned copies_find_voters(const struct copies *c, uint32_t shard, uint8_t *slots)
{
	const struct xbd_record *rec = &c->record[shard];
	unsigned listed = 0;

	*slots = 0;
	for (uint32_t k = 0; k < XBD_SLOTS; k++) {
		const struct copy *copy = &c->of[shard][k];
		/* a store that joins does not count yet */
		bool member = node_in(c->v, shard, k)[0] && !(c->v->shards[shard].joining >> k & 1);

		listed += member;
		if (rec->n ? copy->held && rec_names(rec, &copy->name) : member)
			*slots |= (uint8_t)(1u << k);
	}
	return rec->n ? rec->n + (unsigned)rec_has_witness(rec) : listed;
}

static uint32_t patience_ms(const struct copies *c)
{
	return c->patience_ms ? c->patience_ms : COPIES_QUIET_MS;
}

static bool awaits_idle_owner(const struct copy *copy)
{
	return copy->unheard && !copy->closed && copy->quiet_ms < COPIES_REST_MS;
}

bool copies_may_have_idle_owner(const struct copies *c)
{
	for (uint32_t k = 0; k < XBD_SLOTS; k++)
		if (awaits_idle_owner(&c->of[0][k]))
			return true;
	return false;
}

/* Who would still have the volume without being heard? Nobody, if it was closed or that long ago.
 */
static bool is_free(const struct copies *c, const struct copy *copy)
{
	return !copy->held || copy->closed ||
	       (copy->quiet_ms >= patience_ms(c) && !awaits_idle_owner(copy));
}

/* A host that uses the shard has a majority of its stores, which has a store in common with any
 * other majority. */
static int check_majority(const struct copies *c, struct cluster *cl, uint32_t shard)
{
	uint8_t voters;
	unsigned votes = copies_find_voters(c, shard, &voters), here = 0, free = 0;

	for (uint32_t k = 0; k < XBD_SLOTS; k++) {
		const struct copy *copy = &c->of[shard][k];

		if (!(voters >> k & 1))
			continue;
		here += copy->here;
		free += copy->here && is_free(c, copy);
	}
	if (copies_are_superseded(c, shard))
		return cluster_fail(cl, -ENOTCONN, "volume %s: %s", c->v->name,
				    FINDING_LINE(VOLUME_SUPERSEDED, 0));
	if (GUARD(FREE_MAJORITY, here <= votes / 2))
		return cluster_fail(
			cl, -ENOTCONN,
			"volume %s cannot be opened: only %u of the %u node%s of shard %u respond",
			c->v->name, here, votes, PLURAL(votes), c->v->shards[shard].id);
	if (!GUARD(FREE_QUIET, free <= votes / 2))
		return 0;
	return cluster_fail(cl, -EAGAIN,
			    "volume %s was not closed by its last owner, or its nodes have just "
			    "started: the owner may return, so the volume is not opened for %u s",
			    c->v->name, patience_ms(c) / 1000);
}

/* The node that says so, or NULL. */
static const char *find_owned(const struct copies *c)
{
	FOR_ALL_SLOTS (c->v, i, k)
		if (c->of[i][k].owned)
			return node_in(c->v, i, k);
	return NULL;
}

bool copies_are_owned(const struct copies *c)
{
	return find_owned(c);
}

uint32_t copies_quiet_ms(const struct copies *c)
{
	uint32_t ms = UINT32_MAX;

	FOR_ALL_SLOTS (c->v, i, k)
		if (c->of[i][k].owned && c->of[i][k].quiet_ms < ms)
			ms = c->of[i][k].quiet_ms;
	return ms;
}

int copies_check_free(const struct copies *c, struct cluster *cl)
{
	const char *node = find_owned(c);
	int err = 0;

	if (GUARD(FREE_NOT_OWNED, node))
		return cluster_fail(cl, -EBUSY,
				    "volume %s is open on another host, according to node %s: run "
				    "this command on that host",
				    c->v->name, node);
	for (uint32_t i = 0; i < c->v->nshards && !err; i++)
		err = check_majority(c, cl, i);
	return err;
}

uint32_t copies_epoch(const struct copies *c, uint32_t shard)
{
	uint32_t epoch = 0;

	for (uint32_t k = 0; k < XBD_SLOTS; k++)
		epoch = (uint32_t)max_u64(epoch, c->of[shard][k].promised);
	return epoch;
}

/* After a crash of the host commit points differ, though the copies may all have everything. */
bool copies_lacks(const struct copies *c, uint32_t shard, uint32_t slot)
{
	const struct copy *copy = &c->of[shard][slot];

	if (!copy->here || slot == XBD_SLOT_WITNESS)
		return false;
	if (!copy->held || copy->is_joining || copy->lacks_history || copy->has_stray_cuts)
		return true;
	for (uint32_t k = 0; k < XBD_REPLICAS_MAX; k++) {
		const struct copy *other = &c->of[shard][k];

		if (other->synced > copy->synced ||
		    (other->synced == copy->synced && other->closed && copy->closed &&
		     other->commit > copy->commit))
			return true;
	}
	return false;
}
