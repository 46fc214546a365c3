/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/identity.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "cluster/ask.h"
#include "cluster/text.h"
#include "io/clock.h"
#include "keys/keys.h"
#include "meta/addresses.h"

#define MOVE_TIMEOUT_MS	 1000u
#define PROBE_TIMEOUT_MS 300u /* nothing answers at most former addresses */
#define PAIRS_MAX	 (WIRE_CALLS_MAX / 2)

/* Queries to the address of a node (even index) and to another address (odd index). */
struct pairs {
	struct wire_call call[2 * PAIRS_MAX];
	const char *other[PAIRS_MAX];
	const struct meta_node *node[PAIRS_MAX];
	size_t n;
	uint64_t window_ms;
};

/* Uptime covers older versions, which send no start ID, and VMs cloned with their memory. */
bool identity_is_cloned(const struct wire_call *a, const struct wire_call *b, uint64_t window_ms)
{
	uint64_t x = a->info.alive_ms, y = b->info.alive_ms;

	if (a->err || b->err || !uuid_equal(&a->info.store, &b->info.store))
		return false;
	return XBD_BOOT(a->info.boot, a->ver2) != XBD_BOOT(b->info.boot, b->ver2) ||
	       (x > y ? x - y : y - x) > window_ms + PROBE_TIMEOUT_MS;
}

static struct wire_call make_query(const char *addr, uint32_t shard)
{
	struct wire_call call = {.send = {.type = XBD_T_INFO, .shard = shard},
				 .answer = XBD_T_INFO_R};

	(void)text_addr(addr, XBD_PORT, &call.addr, NULL, NULL, 0); /* else the call fails */
	return call;
}

static int record_addresses(struct cluster *cl, const struct meta_node *old,
			    const struct meta_node *n)
{
	int err = meta_addresses_add(cl->meta, &old->store, old->addr);

	if (!err)
		err = meta_addresses_add(cl->meta, &n->store, n->addr);
	return err ? cluster_fail_meta(cl, err) : 0;
}

int identity_check_move(struct cluster *cl, const struct meta_node *old, const struct meta_node *n,
			bool may_move)
{
	struct wire_call call[] = {make_query(old->addr, 0), make_query(n->addr, 0),
				   make_query(old->addr, 0)};
	const struct wire_call *there = &call[0], *here = &call[1], *ping = &call[2];
	bool same_store = uuid_equal(&old->store, &n->store), stays;
	int64_t start = clock_now_ms();
	int err;

	call[2].send.type = XBD_T_PING; /* XDP answers for a daemon that hangs */
	call[2].answer = XBD_T_PONG;
	ask_run(cl, call, 3, MOVE_TIMEOUT_MS);
	if (here->err)
		return cluster_fail(cl, here->err, "%s %s", n->addr, wire_call_error(here));
	stays = !there->err && uuid_equal(&there->info.store, &old->store);
	err = same_store ? record_addresses(cl, old, n) : 0;
	if (err)
		return err;
	if (identity_is_cloned(there, here, (uint64_t)(clock_now_ms() - start)))
		return cluster_fail(
			cl, -XBD_EEXISTS,
			"two stores claim the identity of node %s (%s): the registered one at %s, "
			"and the one at %s. One is a clone: stop it, and run \"xbd store format "
			"--force\" on it to use it as a new node",
			n->name, UUID_TEXT(&n->store), old->addr, n->addr);
	if (stays && !same_store && !(there->info.flags & XBD_INFO_FAILED))
		return cluster_fail(cl, -EBUSY,
				    "node %s still serves its store at %s: stop it before you "
				    "replace it, or give the new node another name",
				    n->name, old->addr);
	if (there->err && (there->why == ask_late || !ping->err))
		return cluster_fail(cl, -EAGAIN,
				    "a daemon still runs at %s, the address of node %s, but is "
				    "unresponsive, so %s may be a clone: stop that daemon, or "
				    "retry when it responds",
				    old->addr, n->name, n->addr);
	if (!stays && !may_move)
		return cluster_fail(cl, -XBD_EEXISTS,
				    "the store at %s has the identity of node %s, which does not "
				    "respond at %s. If the node has moved, run \"xbd node add %s "
				    "%s\" first; a clone needs \"xbd store format --force\"",
				    n->addr, n->name, old->addr, n->name, n->addr);
	return 0;
}

static void add_pair(struct pairs *p, const struct meta_node *n, const char *other, uint32_t shard)
{
	p->call[2 * p->n] = make_query(n->addr, shard);
	p->call[2 * p->n + 1] = make_query(other, shard);
	p->other[p->n] = other;
	p->node[p->n++] = n;
}

/* Not by ask_run(), which would spend more time on the reason for each timeout. */
static void run_pairs(struct cluster *cl, struct pairs *p)
{
	int64_t start = clock_now_ms();
	struct xbd_keyring keys;

	if (p->n && keys_load(cl->conf->key_file, &keys, NULL, 0))
		p->n = 0;
	if (p->n)
		wire_call_run(&keys, p->call, (unsigned)(2 * p->n), PROBE_TIMEOUT_MS);
	explicit_bzero(&keys, sizeof(keys));
	p->window_ms = (uint64_t)(clock_now_ms() - start);
}

static bool is_cloned_pair(const struct pairs *p, size_t i)
{
	return identity_is_cloned(&p->call[2 * i], &p->call[2 * i + 1], p->window_ms) &&
	       uuid_equal(&p->call[2 * i].info.store, &p->node[i]->store);
}

static bool is_other_address(const struct meta_node *n, const struct xbd_uuid *store,
			     const char *addr)
{
	return uuid_equal(&n->store, store) && strcmp(n->addr, addr);
}

static void note_clones(struct cluster *cl, struct nodes *nodes, struct pairs *p)
{
	run_pairs(cl, p);
	for (size_t i = 0; i < p->n; i++)
		if (is_cloned_pair(p, i))
			snprintf(nodes->live[p->node[i] - nodes->node].clone_at, XBD_ADDR_TEXT,
				 "%s", p->other[i]);
	p->n = 0;
}

static void probe_address(struct cluster *cl, struct nodes *nodes, struct pairs *p,
			  const struct xbd_uuid *store, const char *addr)
{
	for (size_t i = 0; i < nodes->n; i++) {
		if (nodes->live[i].here && is_other_address(&nodes->node[i], store, addr))
			add_pair(p, &nodes->node[i], addr, 0);
		if (p->n == PAIRS_MAX)
			note_clones(cl, nodes, p);
	}
}

void identity_find_clones(struct cluster *cl, struct nodes *nodes)
{
	struct meta_address seen[META_ADDRESSES_MAX];
	int nseen = meta_addresses_get(cl->meta, seen);
	struct pairs p = {0};

	for (int k = 0; k < nseen; k++)
		probe_address(cl, nodes, &p, &seen[k].store, seen[k].addr);
	for (size_t k = 0; k < nodes->n; k++)
		if (nodes->live[k].answers)
			probe_address(cl, nodes, &p, &nodes->live[k].info.store,
				      nodes->node[k].addr);
	note_clones(cl, nodes, &p);
}

/* A commit point contains its epoch, so a later epoch is ahead, too. It trails the writes, so equal
 * ones do not show that the store in the metadata has everything. */
static int check_pairs(struct cluster *cl, struct pairs *p, const struct meta_volume *v)
{
	run_pairs(cl, p);
	for (size_t i = 0; i < p->n; i++)
		if (is_cloned_pair(p, i) && p->call[2 * i + 1].commit >= p->call[2 * i].commit)
			return cluster_fail(
				cl, -XBD_EEXISTS,
				"two stores claim the identity of node %s, and the one at %s may "
				"have newer data of volume %s than the one at %s: stop the clone, "
				"then run \"xbd node add %s\" with the address of the original",
				p->node[i]->name, p->other[i], v->name, p->node[i]->addr,
				p->node[i]->name);
	p->n = 0;
	return 0;
}

static int check_address(struct cluster *cl, const struct meta_volume *v, const struct meta_node *n,
			 const char *addr)
{
	struct pairs p = {0};

	for (uint32_t i = 0; i < v->nshards; i++) {
		int err;

		META_MEMBERS (&v->shards[i], k)
			if (!strcmp(v->shards[i].member[k].node, n->name))
				add_pair(&p, n, addr, v->shards[i].id);
		if (p.n < PAIRS_MAX)
			continue;
		err = check_pairs(cl, &p, v);
		if (err || p.call[1].err) /* one timeout is enough */
			return err;
	}
	return check_pairs(cl, &p, v);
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
