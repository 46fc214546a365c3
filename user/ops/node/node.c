/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/node/node.h"

#include "base/guard.h"
#include "base/plural.h"
#include "control/claim.h"
#include "control/query/daemons.h"
#include "control/query/domains.h"
#include "control/query/hosts.h"
#include "control/query/identity.h"
#include "ops/volume/leftovers.h"

#define OTHER_METADATA                                                                             \
	"To use that cluster here, set \"meta\" to its metadata: see \"Adding a second exporting " \
	"host\" in xbd(7). If its metadata is lost, run \"xbd meta rebuild --nodes "               \
	"ADDRESS,...\". "                                                                          \
	"To give the disk to this cluster, run \"xbd node remove\" in the other one, after a "     \
	"drain"

/* The cluster's record, or with version 0 the one to be made. */
static int load_cluster(struct cluster *cl, struct meta_cluster *record)
{
	int err = meta_cluster_get(cl->meta, record);

	if (err != -XBD_ENOTFOUND)
		return cluster_result(cl, err);
	*record = (struct meta_cluster){.uuid = cl->conf->cluster, .next_shard = 1};
	err = uuid_zero(&record->uuid) ? xbd_uuid_random(&record->uuid) : 0;
	return err ? cluster_fail(cl, err, "cannot get random numbers") : 0;
}

/* A store that an older version registered belongs to no cluster: only its shards tell. */
static int check_shards(struct cluster *cl, const struct meta_node *n, const struct xbd_info *info,
			const struct meta_cluster *record)
{
	int unknown =
		info->shards && uuid_zero(&info->cluster) ? leftovers_count_unknown(cl, n) : 0;

	if (unknown && record->next_shard <= 1)
		return cluster_fail(cl, -EINVAL,
				    "node %s holds volumes of another cluster. " OTHER_METADATA,
				    n->name);
	if (unknown)
		cluster_note(cl, "%s",
			     FINDING_LINE(SHARDS_UNKNOWN, .node = n->name, .n = NUMBER(unknown)));
	return 0;
}

/* Is what answers the node that the user means, and one that can be added? */
static int check_info(struct cluster *cl, const struct meta_node *n, const struct xbd_info *info,
		      bool rebuilds)
{
	char other[XBD_NAME_MAX + 1];
	struct meta_cluster record;
	int err = load_cluster(cl, &record);

	if (err)
		return err;
	info_name_text(info, other);
	if (GUARD(NODE_HAS_NAME, !info_has_name(info, n->name)))
		return cluster_fail(cl, -XBD_ENOTFOUND,
				    "the node at %s is named \"%s\", not \"%s\"", n->addr, other,
				    n->name);
	if (info->flags & XBD_INFO_FAILED)
		return cluster_fail(cl, -XBD_EFAILED,
				    "node %s (%s) is out of service after a disk error", n->name,
				    n->addr);
	if (!uuid_zero(&info->cluster) &&
	    GUARD(NODE_OF_CLUSTER, !uuid_equal(&info->cluster, &record.uuid)))
		return cluster_fail(
			cl, -EINVAL,
			"the store of node %s belongs to cluster %s, but %s is %s. " OTHER_METADATA,
			n->name, UUID_TEXT(&info->cluster),
			record.version ? "this" : "this host's metadata",
			record.version ? "another cluster" : "empty");
	return rebuilds ? 0 : check_shards(cl, n, info, &record);
}

static int ensure_cluster(struct cluster *cl)
{
	struct commit c = {.cl = cl};
	struct meta_cluster record;
	int err = load_cluster(cl, &record);

	if (err || record.version)
		return err;
	commit_put_cluster(&c, &record);
	return commit_apply(&c);
}

/* A new disk is where the old one was. With another address as well it is another machine, and its
 * empty store must not take the place of a good one. */
static int refuse_other_store(struct cluster *cl, const struct meta_node *known,
			      const struct meta_node *n)
{
	if (!strcmp(known->addr, n->addr))
		return cluster_fail(cl, -XBD_EEXISTS,
				    "node %s is registered with a different store, %s; if its disk "
				    "was replaced, add it with --replace",
				    n->name, UUID_TEXT(&known->store));
	return cluster_fail(cl, -XBD_EEXISTS,
			    "two machines have a node named %s: the registered one at %s, and one "
			    "with a different store at %s. Rename the new one with \"xbd node join "
			    "--name\"; see \"Names of nodes\" in xbd(7)",
			    n->name, known->addr, n->addr);
}

/* What may change in the record of a known node. */
enum change { CHANGE_NOTHING, CHANGE_ADDRESS, CHANGE_STORE };

/* For identity_find_clones(). */
static int record_sighting(struct cluster *cl, const struct meta_node *n)
{
	struct commit c = {.cl = cl};

	commit_add_sighting(&c, n);
	return commit_apply(&c);
}

/* Two names for one store would put two replicas on one disk. */
static int check_store(struct cluster *cl, const struct nodes *nodes, const struct meta_node *n,
		       enum change allowed)
{
	const struct meta_node *other = nodes_find_store(nodes, n, &n->store);
	const struct meta_node *old = nodes_find(nodes, n->name);
	int err = 0;

	if (GUARD(ONE_NAME_PER_STORE, other)) {
		if (strcmp(other->addr, n->addr)) /* so that status reports a clone there */
			(void)record_sighting(cl, n);
		return cluster_fail(cl, -XBD_EEXISTS,
				    "this store is already registered as node %s, and must keep "
				    "that name: see \"Moving a disk to another server\" in xbd(7)",
				    other->name);
	}
	if (old && !uuid_equal(&old->store, &n->store) &&
	    GUARD(REPLACE_IS_ASKED, allowed != CHANGE_STORE))
		return refuse_other_store(cl, old, n);
	if (!old || !strcmp(old->addr, n->addr))
		return 0;
	if (uuid_equal(&old->store, &n->store))
		err = record_sighting(cl, old) ?: record_sighting(cl, n);
	return err ?: identity_check_move(cl, old, n, allowed != CHANGE_NOTHING);
}

/* Exports of this host would notice by themselves, a second later. */
static void tell_exports(const struct cluster *cl, const struct meta_node *n)
{
	json_auto_t *req =
		json_pack("{s:s, s:s, s:s, s:s, s:s}", "cmd", "node", "name", n->name, "addr",
			  n->addr, "more", n->more, "store", UUID_TEXT(&n->store));

	exports_tell(cl->conf->run_dir, req);
}

/*
 * The node n answers at this address, so it is not that of `displaced` any more. If the two have
 * changed places, the other's record follows at once. old_addr: where n was before, or "".
 */
static int follow_displaced(struct cluster *cl, struct meta_node *displaced,
			    const struct meta_node *n, const char *old_addr)
{
	struct meta_node moved = *displaced;
	struct commit c = {.cl = cl};
	struct xbd_info info;
	int err;

	snprintf(moved.addr, sizeof(moved.addr), "%s", old_addr);
	if (!*old_addr || node_query(cl, &moved, &info) || !uuid_equal(&info.store, &moved.store)) {
		cluster_note(cl,
			     "%s was the address of node %s: when that node runs again, register "
			     "its new address with \"xbd node add %s ADDRESS\"",
			     n->addr, displaced->name, displaced->name);
		return 0;
	}
	if (*moved.more)
		cluster_note(cl,
			     "give the further addresses of node %s again with \"xbd node add\"",
			     moved.name);
	moved.more[0] = 0;
	*displaced = moved;
	commit_put_node(&c, displaced);
	err = commit_apply(&c);
	if (err)
		return err;
	cluster_note(cl, "node %s is now at %s", displaced->name, displaced->addr);
	tell_exports(cl, displaced);
	return 0;
}

/* What is not said again stays. */
static void keep_place(struct meta_node *n, const struct meta_node *old, bool has_changed_hosts)
{
	n->drained = old->drained;
	if (!n->class[0])
		memcpy(n->class, old->class, sizeof(n->class));
	if (has_changed_hosts)
		return;
	if (!n->host[0])
		memcpy(n->host, old->host, sizeof(n->host));
	if (!n->rack[0])
		memcpy(n->rack, old->rack, sizeof(n->rack));
	if (!n->zone[0])
		memcpy(n->zone, old->zone, sizeof(n->zone));
}

/* So that the next volume is placed well. The host's agent maintains the labels afterwards. */
static int place_node(struct cluster *cl, struct meta_node *n, const struct meta_node *old)
{
	AUTO(cluster_hosts) hosts = {0};
	int err = cluster_hosts_load(cl, &hosts);
	const struct cluster_host *h = hosts_find_node(&hosts, n);
	const struct cluster_host *before = old ? hosts_find(&hosts, old->host) : NULL;

	if (old)
		keep_place(n, old, h && before && h != before);
	if (h && !*n->host)
		snprintf(n->host, sizeof(n->host), "%s", h->name);
	if (h && !*n->rack)
		snprintf(n->rack, sizeof(n->rack), "%s", h->rack);
	if (h && !*n->zone)
		snprintf(n->zone, sizeof(n->zone), "%s", h->zone);
	return err;
}

void node_forget_store(struct commit *c, const struct xbd_uuid *store)
{
	commit_clear_intent(c, INTENT_MAINTENANCE, store);
	commit_clear_intent(c, INTENT_DOWN, store);
	commit_clear_intent(c, INTENT_OUT, store);
	commit_clear_intent(c, INTENT_UNKNOWN, store);
}

static bool is_same_node(const struct meta_node *a, const struct meta_node *b)
{
	return uuid_equal(&a->store, &b->store) && a->blocks == b->blocks &&
	       a->machine == b->machine && !strcmp(a->addr, b->addr) && !strcmp(a->more, b->more) &&
	       !strcmp(a->host, b->host) && !strcmp(a->rack, b->rack) &&
	       !strcmp(a->zone, b->zone) && !strcmp(a->class, b->class);
}

/* A new store under an old name gets that node's replicas, wherever it is. */
static int check_replacement(struct cluster *cl, const struct nodes *nodes,
			     const struct meta_node *n)
{
	AUTO(meta_volumes) all = {0};
	int err = cluster_list_volumes(cl, &all);

	FOR_EACH (v, all)
		FOR_ALL_SLOTS (v, i, k)
			if (!err && !strcmp(node_in(v, i, k), n->name))
				err = domains_check_vote(cl, nodes, v, i, n->name, n);
	return err;
}

static int store_node(struct cluster *cl, struct meta_node *n, enum change allowed)
{
	struct commit c = {.cl = cl};
	AUTO(nodes) nodes = {0};
	int err = nodes_load(cl, &nodes) ?: check_store(cl, &nodes, n, allowed);
	const struct meta_node *old = nodes_find(&nodes, n->name);

	n->version = old ? old->version : 0;
	err = err ?: place_node(cl, n, old);
	if (!err && old && !uuid_equal(&old->store, &n->store))
		err = check_replacement(cl, &nodes, n);
	if (old && !*n->more && !n->drops_more && !strcmp(old->addr, n->addr))
		memcpy(n->more, old->more, sizeof(n->more));
	cl->has_changed |= !err && (!old || !is_same_node(old, n));
	commit_put_addresses(&c, n);
	commit_put_node(&c, n);
	if (old && !uuid_equal(&old->store, &n->store))
		node_forget_store(&c, &old->store);
	err = err ?: commit_apply(&c);
	if (err)
		return err;
	tell_exports(cl, n);
	for (size_t i = 0; i < nodes.n && !err; i++) {
		struct meta_node *o = &nodes.node[i];

		if (o != old && !strcmp(o->addr, n->addr))
			err = follow_displaced(cl, o, n, old ? old->addr : "");
	}
	return err;
}

/* One daemon must reply at all addresses. */
static int check_more(struct cluster *cl, const struct meta_node *n)
{
	struct wire_call call[XBD_ADDRESSES_MAX];
	char text[XBD_ADDR_TEXT];
	struct addresses all;

	node_addresses(n, &all);
	for (unsigned i = 0; i < all.n; i++)
		call[i] = (struct wire_call){
			.addr = all.at[i], .send.type = XBD_T_INFO, .answer = XBD_T_INFO_R};
	if (all.n > 1)
		ask_run(cl, call, all.n, WIRE_TIMEOUT_MS);
	for (unsigned i = 0; all.n > 1 && i < all.n; i++) {
		text_addr_format((const struct sockaddr *)&all.at[i], text, sizeof(text));
		if (call[i].err)
			return cluster_fail(
				cl, call[i].err,
				"node %s (%s) %s; its node.listen must have every address", n->name,
				text, wire_call_error(&call[i]));
		if (!uuid_equal(&call[i].info.store, &call->info.store) ||
		    XBD_BOOT(call[i].info.boot, call[i].ver2) !=
			    XBD_BOOT(call->info.boot, call->ver2))
			return cluster_fail(cl, -EINVAL,
					    "different daemons reply at %s and %s: list only the "
					    "addresses of node %s",
					    n->addr, text, n->name);
	}
	return 0;
}

/* Leaves *old alone if there is no such node, or no metadata yet. */
static int read_known(struct cluster *cl, const char *name, struct meta_node *old)
{
	bool was_open = cl->meta;
	int err = cluster_open(cl, false) ?: cluster_result(cl, meta_node_get(cl->meta, name, old));

	if (err && !was_open) /* it may still have to be created */
		cluster_close(cl);
	return err == META_EUNREACHABLE ? err : 0;
}

/* One registered address stands for all, and then any of them may reply. */
static int query_addresses(struct cluster *cl, struct meta_node *n, struct xbd_info *info)
{
	struct meta_node old = {0};
	int err = read_known(cl, n->name, &old);

	if (*old.more && !*n->more && !n->drops_more && node_has_address(&old, n->addr)) {
		memcpy(n->addr, old.addr, sizeof(n->addr));
		memcpy(n->more, old.more, sizeof(n->more));
	}
	if (err)
		return err;
	if (strcmp(old.addr, n->addr) || strcmp(old.more, n->more))
		return node_query(cl, n, info) ?: GUARD(ADDRESSES_OF_ONE_DAEMON, check_more(cl, n));
	n->store = old.store;
	return node_query(cl, n, info);
}

static void take_info(struct meta_node *n, const struct xbd_info *info)
{
	n->store = info->store;
	n->witness = info->flags & XBD_INFO_WITNESS;
	n->blocks = info->blocks;
	n->machine = info->machine;
}

/* The edit lock without a UUID is that of the list of nodes. */
static int add_node(struct cluster *cl, struct meta_node *n, enum change allowed, bool rebuilds)
{
	const struct claim list = {CLAIM_EDIT};
	struct xbd_info info;
	int err = query_addresses(cl, n, &info) ?: cluster_open(cl, true);

	if (err || (err = claim_take(cl, &list, CLAIM_WAIT_MS)))
		return err;
	take_info(n, &info);
	err = check_info(cl, n, &info, rebuilds) ?: ensure_cluster(cl);
	err = err ?: store_node(cl, n, allowed);
	if (!err && uuid_zero(&info.cluster))
		node_bind(cl, n, true);
	claim_release(cl, &list);
	return err;
}

int node_add(struct cluster *cl, struct meta_node *n, bool replace)
{
	return add_node(cl, n, replace ? CHANGE_STORE : CHANGE_ADDRESS, false);
}

/* If the addresses of `old` lead to the same daemon, n->addr is a further one. */
static void join_addresses(struct cluster *cl, const struct meta_node *old, struct meta_node *n)
{
	char list[2 * XBD_ADDR_TEXT + XBD_MORE_TEXT];
	struct meta_node both = *n;

	snprintf(list, sizeof(list), "%s,%s", ADDRESSES_TEXT(old->addr, old->more), n->addr);
	if (!addresses_split(list, both.addr, both.more, NULL, 0) && !check_more(cl, &both))
		*n = both;
}

/* The node at n->addr, by the name that it says it has. */
static int identify(struct cluster *cl, struct meta_node *n, struct xbd_info *info)
{
	struct meta_node old = {0};
	int err = node_query(cl, n, info);

	if (err)
		return err;
	info_name_text(info, n->name);
	if (!info_has_name(info, n->name))
		return cluster_fail(cl, -ENAMETOOLONG,
				    "the name of the node at %s is too long to be reported: "
				    "register it with \"xbd node add NAME %s\"",
				    n->addr, n->addr);
	if (!read_known(cl, n->name, &old) && *old.addr)
		join_addresses(cl, &old, n);
	return 0;
}

/* If so, n->addr gets it. */
static bool is_new_address(const struct nodes *nodes, const char *text, struct meta_node *n)
{
	bool is_new = nodes_parse_address(text, n->addr);

	for (size_t i = 0; is_new && i < nodes->n; i++)
		is_new = !node_has_address(&nodes->node[i], n->addr) &&
			 strcmp(nodes->node[i].name, text);
	return is_new;
}

static int add_unless_known(struct cluster *cl, const char *text, bool may_move)
{
	struct meta_node n = {0};
	AUTO(nodes) nodes = {0};
	struct xbd_info info;
	int err = nodes_load(cl, &nodes);

	if (err || !is_new_address(&nodes, text, &n))
		return err;
	err = identify(cl, &n, &info)
		      ?: add_node(cl, &n, may_move ? CHANGE_ADDRESS : CHANGE_NOTHING, may_move);
	if (!err)
		cluster_note(cl, "registered node %s at %s", n.name,
			     ADDRESSES_TEXT(n.addr, n.more));
	return err;
}

/* As add_unless_known, but only *nodes gets the node. A new one has version 0. */
static int preview_node(struct cluster *cl, struct nodes *nodes, struct meta_node *n)
{
	struct meta_node *old, *all;
	struct xbd_info info;
	int err = identify(cl, n, &info);

	if (err)
		return err;
	take_info(n, &info);
	old = (struct meta_node *)nodes_find(nodes, n->name);
	if (old && !old->version && uuid_equal(&old->store, &n->store)) { /* a further address */
		err = identity_check_move(cl, old, n, false);
		if (!err)
			join_addresses(cl, old, n);
	} else {
		err = check_info(cl, n, &info, false) ?: check_store(cl, nodes, n, CHANGE_NOTHING);
	}
	err = err ?: place_node(cl, n, old);
	if (old && !err) {
		n->version = old->version;
		*old = *n;
	}
	if (old || err)
		return err;
	all = reallocarray(nodes->node, nodes->n + 1, sizeof(*all));
	if (!all)
		return cluster_fail_memory(cl);
	nodes->node = all;
	all[nodes->n++] = *n;
	return 0;
}

int node_preview_listed(struct cluster *cl, const char *list, struct nodes *nodes, bool *has_new)
{
	char text[XBD_ADDR_TEXT];
	int err = nodes_load(cl, nodes);

	*has_new = false;
	while (!err && list_next(&list, text, sizeof(text))) {
		struct meta_node n = {0};

		if (!is_new_address(nodes, text, &n))
			continue;
		*has_new = true;
		err = preview_node(cl, nodes, &n);
	}
	return err;
}

int node_add_listed(struct cluster *cl, const char *list, bool may_move)
{
	char text[XBD_ADDR_TEXT];
	int err = 0;

	while (!err && list_next(&list, text, sizeof(text)))
		err = add_unless_known(cl, text, may_move);
	return err;
}

int node_ask(struct cluster *cl, const char *name, struct meta_node *n, struct xbd_info *info)
{
	return cluster_result(cl, meta_node_get(cl->meta, name, n)) ?: node_query(cl, n, info);
}
