/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/nodes.h"

#define ASK_TIMEOUT_MS 1000u

int nodes_load(struct cluster *cl, struct nodes *nodes)
{
	*nodes = (struct nodes){0};
	return cluster_result(cl, meta_node_list(cl->meta, &nodes->node, &nodes->n));
}

void nodes_free(struct nodes *nodes)
{
	free(nodes->node);
	free(nodes->live);
	nodes->node = NULL;
	nodes->live = NULL;
}

static void take_answer(struct meta_node *n, struct node_live *live, const struct wire_call *call)
{
	if (!call->err && call->info.flags & XBD_INFO_OPENING) {
		live->err = -EINPROGRESS;
		live->opened = call->info.ended;
		live->reopens = call->info.flags & XBD_INFO_REOPENS;
		snprintf(live->why, sizeof(live->why), "is %s its store (%u %%)",
			 live->reopens ? "reopening" : "opening", live->opened);
		return;
	}
	live->answers = !call->err;
	live->err = call->err;
	live->here = !call->err && uuid_equal(&call->info.store, &n->store);
	if (call->err)
		snprintf(live->why, sizeof(live->why), "%s", wire_call_error(call));
	else
		live->info = call->info;
	if (!live->here)
		return;
	live->blocks = call->info.blocks;
	if (n->blocks && live->blocks) /* the store may have grown */
		n->blocks = live->blocks;
	live->highest = call->block < XBD_SHARDS_MAX ? call->block : 0;
	live->free = call->info.blocks_free;
	live->reserve = call->info.flags & XBD_INFO_RESERVE ? call->commit : 0;
	if (call->info.machine)
		n->machine = call->info.machine;
}

int nodes_ask(struct cluster *cl, struct nodes *nodes)
{
	struct wire_call *call = calloc(nodes->n + 1, sizeof(*call));
	size_t silent = 0;
	bool late = false;

	nodes->live = call ? calloc(nodes->n + 1, sizeof(*nodes->live)) : NULL;
	if (!nodes->live) {
		free(call);
		return cluster_fail_memory(cl);
	}
	for (size_t i = 0; i < nodes->n; i++) {
		call[i] = node_info_call(&nodes->node[i], 0);
		call[i].send.ver2 = XBD_INFO_OPENING;
	}
	ask_quickly(cl, call, nodes->n);
	for (size_t i = 0; i < nodes->n; i++) {
		silent += call[i].err == -ETIMEDOUT;
		late |= call[i].why == ask_late;
	}
	/* One dead node must not slow every command down; many may mean that this host is slow. */
	if (late || silent * 2 >= nodes->n)
		ask_run(cl, call, nodes->n, ASK_TIMEOUT_MS);
	for (size_t i = 0; i < nodes->n; i++)
		take_answer(&nodes->node[i], &nodes->live[i], &call[i]);
	free(call);
	return 0;
}

int nodes_query(struct cluster *cl, struct nodes *nodes)
{
	return nodes_load(cl, nodes) ?: nodes_ask(cl, nodes);
}

bool node_works(const struct node_live *live)
{
	return live->here && !(live->info.flags & (XBD_INFO_FAILED | XBD_INFO_HUNG));
}

static int compare_name(const void *name, const void *node)
{
	return strcmp(name, ((const struct meta_node *)node)->name);
}

/* They are sorted, unless the caller has added some. */
const struct meta_node *nodes_find(const struct nodes *nodes, const char *name)
{
	const struct meta_node *n;

	if (!*name || !nodes->n)
		return NULL;
	n = bsearch(name, nodes->node, nodes->n, sizeof(*n), compare_name);
	for (size_t i = 0; !n && i < nodes->n; i++)
		if (!strcmp(nodes->node[i].name, name))
			n = &nodes->node[i];
	return n;
}

const struct meta_node *nodes_find_responsive(const struct nodes *nodes, const char *name)
{
	const struct meta_node *n = nodes_find(nodes, name);

	return n && (!nodes->live || nodes->live[n - nodes->node].answers) ? n : NULL;
}

const struct meta_node *nodes_find_store(const struct nodes *nodes, const struct meta_node *n,
					 const struct xbd_uuid *store)
{
	for (size_t i = 0; i < nodes->n; i++)
		if (strcmp(nodes->node[i].name, n->name) &&
		    uuid_equal(&nodes->node[i].store, store))
			return &nodes->node[i];
	return NULL;
}

int nodes_check_unique(struct cluster *cl, const struct nodes *nodes, const struct meta_node *n)
{
	const struct meta_node *other = nodes_find_store(nodes, n, &n->store);

	if (!other)
		return 0;
	return cluster_fail(
		cl, -EEXIST,
		"nodes %s and %s claim the identity of one store: remove the clone with "
		"\"xbd node remove\"",
		n->name, other->name);
}

bool nodes_parse_address(const char *text, char addr[XBD_ADDR_TEXT])
{
	struct sockaddr_storage ss;

	if (text_addr(text, XBD_PORT, &ss, NULL, NULL, 0))
		return false;
	text_addr_format((const struct sockaddr *)&ss, addr, XBD_ADDR_TEXT);
	return true;
}

bool node_has_address(const struct meta_node *n, const char *addr)
{
	char text[XBD_ADDR_TEXT];
	struct addresses all;

	node_addresses(n, &all);
	for (unsigned i = 0; i < all.n; i++) {
		text_addr_format((const struct sockaddr *)&all.at[i], text, sizeof(text));
		if (!strcmp(text, addr))
			return true;
	}
	return false;
}

static const struct meta_node *find_at(const struct nodes *nodes, const char *text)
{
	char addr[XBD_ADDR_TEXT];

	for (size_t i = 0; nodes_parse_address(text, addr) && i < nodes->n; i++)
		if (node_has_address(&nodes->node[i], addr))
			return &nodes->node[i];
	return NULL;
}

const struct meta_node *nodes_next(struct cluster *cl, const struct nodes *nodes,
				   const char *option, const char **list)
{
	size_t len = strcspn(*list, ",");
	const struct meta_node *n;
	char name[XBD_NAME_MAX + 1] = "";

	if (len > XBD_NAME_MAX) {
		cluster_fail(cl, -EINVAL, "--%s: \"%.*s\" is not a node name", option, (int)len,
			     *list);
		return NULL;
	}
	list_next(list, name, sizeof(name));
	n = nodes_find(nodes, name) ?: find_at(nodes, name);
	if (!n)
		cluster_fail(cl, -EINVAL, "--%s: no node \"%s\"; see \"xbd node list\"", option,
			     name);
	return n;
}

void node_address(const struct meta_node *n, struct sockaddr_storage *addr)
{
	int err = text_addr(n->addr, XBD_PORT, addr, NULL, NULL, 0);

	XBD_ASSERT(!err); /* the record was checked when it was read */
}

void node_addresses(const struct meta_node *n, struct addresses *all)
{
	struct sockaddr_storage first;

	node_address(n, &first);
	addresses_join(all, &first, n->more);
}

struct wire_call node_call(const struct meta_node *n, struct xbd_send send, uint8_t answer,
			   struct call_tag tag)
{
	struct wire_call call = {.send = send, .answer = answer, .tag = tag};

	node_address(n, &call.addr);
	memcpy(call.more, n->more, sizeof(call.more));
	call.store = n->store;
	return call;
}

struct wire_call node_info_call(const struct meta_node *n, uint32_t shard)
{
	return node_call(n, (struct xbd_send){.type = XBD_T_INFO, .shard = shard}, XBD_T_INFO_R,
			 (struct call_tag){0});
}

int node_query(struct cluster *cl, const struct meta_node *n, struct xbd_info *info)
{
	struct wire_call call = node_info_call(n, 0);

	ask_run(cl, &call, 1, WIRE_TIMEOUT_MS);
	*info = call.info;
	if (!call.err)
		return 0;
	if (!n->name[0])
		return cluster_fail(cl, call.err, "%s %s", n->addr, wire_call_error(&call));
	return cluster_fail(cl, call.err, "node %s (%s) %s", n->name, n->addr,
			    wire_call_error(&call));
}

void node_bind(struct cluster *cl, const struct meta_node *n, bool bind)
{
	struct wire_call call = node_info_call(n, 0);
	struct meta_cluster cluster;

	if (meta_cluster_get(cl->meta, &cluster))
		return;
	call.send.block = bind ? XBD_INFO_BIND : XBD_INFO_UNBIND;
	memcpy(&call.send.ver2, cluster.uuid.b, sizeof(call.send.ver2));
	memcpy(&call.send.commit, cluster.uuid.b + sizeof(call.send.ver2),
	       sizeof(call.send.commit));
	ask_run(cl, &call, 1, ASK_TIMEOUT_MS);
}

void nodes_adopt(struct cluster *cl, const struct nodes *nodes)
{
	for (size_t i = 0; nodes->live && i < nodes->n; i++)
		if (node_works(&nodes->live[i]) && uuid_zero(&nodes->live[i].info.cluster))
			node_bind(cl, &nodes->node[i], true);
}

int node_check_store(struct cluster *cl, const struct meta_node *n, const struct xbd_info *info)
{
	if (!uuid_equal(&info->store, &n->store))
		return cluster_fail(cl, -XBD_ESTALE,
				    "node %s (%s) has store %s, but the metadata lists %s: either "
				    "its disk was replaced (run \"xbd node add --replace\"), or "
				    "another node has this address",
				    n->name, n->addr, UUID_TEXT(&info->store),
				    UUID_TEXT(&n->store));
	if (info->flags & XBD_INFO_FAILED)
		return cluster_fail(cl, -XBD_EFAILED,
				    "node %s (%s) is out of service after a disk error", n->name,
				    n->addr);
	if (info->flags & XBD_INFO_HUNG)
		return cluster_fail(cl, -XBD_EFAILED, "%s",
				    FINDING_LINE(NODE_DISK_HUNG, .node = n->name));
	return 0;
}

struct meta_member node_member(const struct meta_node *n)
{
	struct meta_member m = {.store = n->store};

	memcpy(m.node, n->name, sizeof(m.node));
	return m;
}

int node_check_size(struct cluster *cl, const char *name, uint64_t store_blocks,
		    const struct meta_volume *v, const char *remedy)
{
	uint64_t blocks = 0;

	FOR_ALL_MEMBERS (v, i, k)
		if (!strcmp(v->shards[i].member[k].node, name))
			blocks += meta_shard_blocks(v, i);
	if (v->thin || blocks <= store_blocks)
		return 0;
	return cluster_fail(cl, -ENOSPC,
			    "not enough space: node %s would hold %s of this volume, but the size "
			    "of its store is %s; %s",
			    name, SIZE_TEXT(blocks * XBD_BLOCK_SIZE),
			    SIZE_TEXT(store_blocks * XBD_BLOCK_SIZE), remedy);
}

uint64_t node_count_shards(const char *name, const struct meta_volume *v, size_t nvolumes)
{
	uint64_t count = 0;

	for (size_t i = 0; i < nvolumes; i++) {
		FOR_ALL_MEMBERS (&v[i], s, m)
			count += !strcmp(v[i].shards[s].member[m].node, name);
		if (!strcmp(v[i].witness.node, name))
			count += v[i].nshards;
	}
	return count;
}

const struct meta_node *nodes_find_witness(const struct nodes *nodes, const struct meta_volume *v,
					   enum witness_change *change)
{
	const struct meta_node *n = nodes_find(nodes, v->witness.node);

	*change = n ? meta_witness_change(v, &n->store) : WITNESS_IS_SETTLED;
	return n;
}
