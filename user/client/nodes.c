/* SPDX-License-Identifier: BSD-2-Clause */
/* The storage nodes of the volume: those it was started with, and those that moves bring. */
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "config/uuid.h"
#include "client/private.h"

int client_add_node(struct client *c, const struct client_node *n, const char **why)
{
	uint32_t peer;
	int at;

	*why = "";
	peer = net_peer_add(c->net, (const struct sockaddr *)&n->addr, n->addr_len);
	if (peer >= NET_PEERS_MAX) {
		*why = "its address cannot be used from the address of this host";
		return -EAFNOSUPPORT;
	}
	/* If another node has this address already, one of them has moved: the new one is sent
	 * nothing until its store has answered. */
	at = node_address_add(&c->addresses, n->name, &n->store,
			      c->node_of_peer[peer] == UINT8_MAX ? peer : NODE_ADDRESS_NONE);
	if (at < 0) {
		*why = "no more nodes can be used by one volume";
		return at;
	}
	XBD_ASSERT((uint32_t)at == c->nnodes);
	c->node[at] = *n;
	c->peer[at] = c->addresses.node[at].current;
	c->nnodes++;
	if (c->peer[at] == NODE_ADDRESS_NONE) {
		(void)node_address_report(&c->addresses, (uint32_t)at, &n->store, peer,
					  client_now(c));
		return at;
	}
	c->node_of_peer[peer] = (uint8_t)at;
	(void)net_ackagg_add_sender(c->net, peer, (uint32_t)at);
	return at;
}

/* Does any node use the address, or may it soon? */
static bool is_in_use(const struct node_addresses *a, uint32_t peer)
{
	for (uint32_t i = 0; i < a->n; i++)
		if (a->node[i].current == peer || a->node[i].reported == peer)
			return true;
	return false;
}

static void log_address(const struct client *c, uint32_t node)
{
	char text[XBD_ADDR_TEXT];

	text_addr_format((const struct sockaddr *)&c->node[node].addr, text, sizeof(text));
	if (c->peer[node] == NODE_ADDRESS_NONE)
		client_warn(c, "node %s: another node has its address %s now", c->node[node].name,
			    text);
	else
		client_info(c, "node %s is at %s from now on", c->node[node].name, text);
}

/* Nodes have other addresses: from now on packets go there and come from there. */
static void use_new_addresses(struct client *c)
{
	uint32_t before[CO_NODES_MAX];

	memcpy(before, c->peer, sizeof(before));
	memset(c->node_of_peer, UINT8_MAX, sizeof(c->node_of_peer));
	for (uint32_t i = 0; i < c->nnodes; i++)
		if (before[i] != NODE_ADDRESS_NONE && !is_in_use(&c->addresses, before[i]))
			net_peer_release(c->net, before[i]);
	for (uint32_t i = 0; i < c->nnodes; i++) {
		uint32_t peer = c->peer[i] = c->addresses.node[i].current;

		if (peer != NODE_ADDRESS_NONE) {
			c->node_of_peer[peer] = (uint8_t)i;
			(void)net_ackagg_add_sender(c->net, peer, i);
			(void)net_peer_addr(c->net, peer, &c->node[i].addr);
			c->node[i].addr_len = c->node[i].addr.ss_family == AF_INET6
						      ? sizeof(struct sockaddr_in6)
						      : sizeof(struct sockaddr_in);
		}
		if (peer == before[i])
			continue;
		log_address(c, i);
		if (c->co && peer != NODE_ADDRESS_NONE)
			co_address_changed(c->co, client_now(c), i);
	}
	c->has_input = true;
	client_set_places(c);
}

void client_report_node(void *ctx, const struct client_node *n)
{
	struct client *c = ctx;
	int at = node_address_find(&c->addresses, n->name);
	char text[XBD_ADDR_TEXT];
	uint32_t peer;

	if (at < 0)
		return;
	text_addr_format((const struct sockaddr *)&n->addr, text, sizeof(text));
	peer = net_peer_add(c->net, (const struct sockaddr *)&n->addr, n->addr_len);
	if (peer >= NET_PEERS_MAX)
		client_warn(c, "node %s: its new address %s cannot be used from this host", n->name,
			    text);
	else if (node_address_report(&c->addresses, (uint32_t)at, &n->store, peer, client_now(c)))
		client_info(
			c,
			"node %s is said to be at %s now: it is used there once its store answers",
			n->name, text);
}

uint64_t client_ask_nodes(struct client *c)
{
	struct xbd_send s = {.type = XBD_T_INFO, .sender = XBD_SLOT_NONE};
	uint64_t now = client_now(c), stamp;
	uint32_t peer;
	bool in_vain;

	while (node_address_next_question(&c->addresses, now, &peer, &stamp, &in_vain)) {
		if (in_vain)
			net_peer_forget_neighbour(c->net, peer);
		s.stamp = stamp;
		net_send(c->net, &peer, 1, &s);
	}
	return node_address_deadline(&c->addresses);
}

void client_take_node_info(struct client *c, const struct xbd_msg *m)
{
	struct xbd_info info;

	codec_copy_body(&info, m);
	info.boot = XBD_BOOT(info.boot, m->h.ver2);
	if (node_address_answered(&c->addresses, m->from, m->h.stamp & XBD_STAMP_MASK, &info,
				  client_now(c)))
		use_new_addresses(c);
}

/* The node that has a replica slot of a shard. Moves change it while the volume is open. */
static uint8_t node_of_slot(const struct client *c, uint32_t shard, unsigned slot)
{
	struct co_shard_status st;

	if (c->co && co_shard_status(c->co, shard, &st))
		return st.replica[slot].node;
	return c->cfg->shards[shard].node[slot];
}

void client_set_addresses(struct client *c)
{
	for (uint32_t i = 0; c->co && i < c->nnodes; i++) {
		struct xbd_endpoint at = net_remote_address(c->net, c->peer[i]);

		co_set_node_address(c->co, i, &at);
	}
}

void client_set_places(struct client *c)
{
	const struct client_config *a = c->cfg;
	struct net_place *rows = calloc(a->nshards, sizeof(*rows));

	for (uint32_t i = 0; rows && i < a->nshards; i++) {
		rows[i].shard = a->shards[i].id;
		for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++) {
			uint8_t node = node_of_slot(c, i, k);

			rows[i].peer[k] = node == XBD_SLOT_NONE ? UINT32_MAX : c->peer[node];
		}
	}
	if (rows)
		(void)net_set_places(c->net, rows, a->nshards);
	free(rows);
	client_set_addresses(c);
}

/* Name, address and, if it is said, the store of a node. */
static int parse_node(const json_t *o, struct client_node *n, const char **why)
{
	const char *name, *addr, *store = NULL;

	*n = (struct client_node){0};
	*why = "the request names no node and address";
	if (json_unpack((json_t *)o, "{s:s, s:s, s?s}", "name", &name, "addr", &addr, "store",
			&store) ||
	    text_name(name, "node name", NULL, 0) ||
	    text_addr(addr, XBD_PORT, &n->addr, &n->addr_len, NULL, 0) ||
	    (store && xbd_uuid_parse(store, &n->store)))
		return -EINVAL;
	memcpy(n->name, name, strlen(name) + 1);
	return 0;
}

int client_find_or_add(struct client *c, const struct client_node *n, const char **why)
{
	int at = node_address_find(&c->addresses, n->name);

	if (at >= 0) {
		client_report_node(c, n);
		return at;
	}
	at = client_add_node(c, n, why);
	if (at >= 0)
		record_watch_add(c->records, n);
	return at;
}

int client_find_or_add_node(struct client *c, const json_t *o, const char **why)
{
	struct client_node n;
	int err = parse_node(o, &n, why);

	return err ? err : client_find_or_add(c, &n, why);
}

/* {"cmd":"node","name","addr","store"}: where a node is now. */
json_t *client_handle_node(void *ctx, const json_t *req)
{
	struct client *c = ctx;
	struct client_node n;
	const char *why;

	if (parse_node(req, &n, &why))
		return json_pack("{s:s}", "error", why);
	client_report_node(c, &n);
	return json_pack("{s:b}", "used", node_address_find(&c->addresses, n.name) >= 0);
}
