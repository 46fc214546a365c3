/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/identity.h"

#include "base/guard.h"
#include "control/claim.h"
#include "control/meta/addresses.h"
#include "control/meta/move.h"
#include "sys/io/clock.h"

#define MOVE_TIMEOUT_MS 1000u
#define UPTIME_SLACK_MS 300u

/*
 * Are two INFO replies, received within window_ms, from different daemons with one store UUID?
 * Uptime covers VMs cloned with their memory.
 */
static bool is_cloned(const struct wire_call *a, const struct wire_call *b, uint64_t window_ms)
{
	uint64_t x = a->info.alive_ms, y = b->info.alive_ms;

	if (a->err || b->err || !uuid_equal(&a->info.store, &b->info.store))
		return false;
	return XBD_BOOT(a->info.boot, a->ver2) != XBD_BOOT(b->info.boot, b->ver2) ||
	       (x > y ? x - y : y - x) > window_ms + UPTIME_SLACK_MS;
}

static struct wire_call make_query(const char *addr, uint32_t shard)
{
	struct wire_call call = {.send = {.type = XBD_T_INFO, .shard = shard},
				 .answer = XBD_T_INFO_R};

	(void)text_addr(addr, XBD_PORT, &call.addr, NULL, NULL, 0); /* else the call fails */
	return call;
}

int identity_check_move(struct cluster *cl, const struct meta_node *old, const struct meta_node *n,
			bool may_move)
{
	struct wire_call call[] = {make_query(old->addr, 0), make_query(n->addr, 0),
				   make_query(old->addr, 0)};
	const struct wire_call *there = &call[0], *here = &call[1], *ping = &call[2];
	bool same_store = uuid_equal(&old->store, &n->store), stays;
	int64_t start = clock_now_ms();

	call[2].send.type = XBD_T_PING; /* XDP answers for a daemon that hangs */
	call[2].answer = XBD_T_PONG;
	ask_run(cl, call, 3, MOVE_TIMEOUT_MS);
	if (here->err)
		return cluster_fail(cl, here->err, "%s %s", n->addr, wire_call_error(here));
	stays = !there->err && uuid_equal(&there->info.store, &old->store);
	if (GUARD(MOVED_NOT_CLONED, is_cloned(there, here, (uint64_t)(clock_now_ms() - start))))
		return cluster_fail(
			cl, -XBD_EEXISTS,
			"two stores claim the identity of node %s (%s): the registered one at %s, "
			"and the one at %s. Stop the clone, and keep it until you are sure that "
			"the "
			"other is the original: see \"Cloned disks\" in xbd(7)",
			n->name, UUID_TEXT(&n->store), old->addr, n->addr);
	if (GUARD(REPLACED_IS_GONE, stays && !same_store) && !(there->info.flags & XBD_INFO_FAILED))
		return cluster_fail(cl, -EBUSY,
				    "node %s still serves its store at %s: stop it before you "
				    "replace it, or give the new node another name",
				    n->name, old->addr);
	if (there->err && GUARD(MOVED_NOT_HUNG, there->why == ask_late || !ping->err))
		return cluster_fail(cl, -EAGAIN,
				    "a daemon still runs at %s, the address of node %s, but is "
				    "unresponsive, so %s may be a clone: stop that daemon, or "
				    "retry when it responds",
				    old->addr, n->name, n->addr);
	if (GUARD(MOVE_IS_ASKED, !stays && !may_move))
		return cluster_fail(cl, -XBD_EEXISTS,
				    "the store at %s has the identity of node %s, which does not "
				    "respond at %s. If the node has moved, run \"xbd node add %s "
				    "%s\" first; for a clone, see \"Cloned disks\" in xbd(7)",
				    n->addr, n->name, old->addr, n->name, n->addr);
	return 0;
}

/* Queries a node (call[0]) and another address (call[1]). True = a clone of its store is there. */
static bool finds_clone(struct cluster *cl, const struct meta_node *n, const char *other,
			uint32_t shard, struct wire_call call[2])
{
	int64_t start = clock_now_ms();

	call[0] = make_query(n->addr, shard);
	call[1] = make_query(other, shard);
	ask_quickly(cl, call, 2);
	return is_cloned(&call[0], &call[1], (uint64_t)(clock_now_ms() - start)) &&
	       uuid_equal(&call[0].info.store, &n->store);
}

static bool is_other_address(const struct meta_node *n, const struct xbd_uuid *store,
			     const char *addr)
{
	return uuid_equal(&n->store, store) && strcmp(n->addr, addr);
}

static void probe_address(struct cluster *cl, struct nodes *nodes, const struct xbd_uuid *store,
			  const char *addr)
{
	struct wire_call call[2];

	for (size_t i = 0; i < nodes->n; i++)
		if (nodes->live[i].here && is_other_address(&nodes->node[i], store, addr) &&
		    finds_clone(cl, &nodes->node[i], addr, 0, call))
			snprintf(nodes->live[i].clone_at, XBD_ADDR_TEXT, "%s", addr);
}

/* All former addresses share one timeout. */
void identity_find_clones(struct cluster *cl, struct nodes *nodes)
{
	struct meta_address seen[META_ADDRESSES_MAX];
	struct wire_call call[META_ADDRESSES_MAX];
	int nseen = meta_addresses_get(cl->meta, seen);

	for (int k = 0; k < nseen; k++)
		call[k] = make_query(seen[k].addr, 0);
	if (nseen > 0)
		ask_quickly(cl, call, (size_t)nseen);
	for (int k = 0; k < nseen; k++)
		if (!call[k].err)
			probe_address(cl, nodes, &call[k].info.store, seen[k].addr);
	for (size_t k = 0; k < nodes->n; k++)
		if (nodes->live[k].answers)
			probe_address(cl, nodes, &nodes->live[k].info.store, nodes->node[k].addr);
}

/* A commit point contains its epoch, so a later epoch is ahead, too. It trails the writes, so equal
 * ones do not show that the store in the metadata has everything. */
static int check_address(struct cluster *cl, const struct meta_volume *v, const struct meta_node *n,
			 const char *addr)
{
	struct wire_call call[2];

	for (uint32_t i = 0; i < v->nshards; i++) {
		if (meta_find_slot(&v->shards[i], n->name) < 0)
			continue;
		if (!finds_clone(cl, n, addr, v->shards[i].id, call))
			break;
		if (call[1].commit >= call[0].commit)
			return cluster_fail(
				cl, -XBD_EEXISTS,
				"two stores claim the identity of node %s, and the one at %s may "
				"have newer data of volume %s than the one at %s: stop the clone, "
				"then run \"xbd node add %s\" with the address of the original",
				n->name, addr, v->name, n->addr, n->name);
	}
	return 0;
}

int identity_check_volume(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v)
{
	struct meta_address seen[META_ADDRESSES_MAX];
	int nseen = v->replicas == 1 ? meta_addresses_get(cl->meta, seen) : 0, err = 0;

	for (int k = 0; k < nseen && !err; k++)
		for (size_t i = 0; i < nodes->n && !err; i++)
			if (is_other_address(&nodes->node[i], &seen[k].store, seen[k].addr))
				err = check_address(cl, v, &nodes->node[i], seen[k].addr);
	return err;
}

int node_check_staying(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	AUTO(nodes) now = {0};
	json_auto_t *claims = NULL;
	int err = claims_load(cl, &claims) ?: nodes_load(cl, &now);

	for (const struct meta_node *n = nodes->node; !err && n < nodes->node + nodes->n; n++)
		if ((claims_find(claims, &(struct claim){CLAIM_EDIT, n->store}) ||
		     !nodes_find(&now, n->name)) &&
		    node_count_shards(n->name, v, 1))
			err = cluster_fail(cl, -EAGAIN, "node %s is being removed: try again",
					   n->name);
	return err;
}
