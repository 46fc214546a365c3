/* SPDX-License-Identifier: BSD-2-Clause */
/* The storage nodes of the volume: those it was started with, and those that moves bring. */
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "sys/config/uuid.h"
#include "engine/health/finding.h"
#include "volume/private.h"

/* The node that has a replica slot of a shard. Moves change it while the volume is open. */
static uint8_t node_of_slot(const struct volume *vol, uint32_t shard, unsigned slot)
{
	struct co_shard_status st;

	if (vol->co && co_shard_status(vol->co, shard, &st))
		return st.replica[slot].node;
	return vol->cfg->shards[shard].node[slot];
}

/* A volume remembers a node after its replicas have moved away, and after its removal. */
static bool has_slot(const struct volume *vol, uint32_t node)
{
	for (uint32_t i = 0; i < vol->cfg->nshards; i++)
		for (unsigned k = 0; k < XBD_SLOTS; k++)
			if (node_of_slot(vol, i, k) == node)
				return true;
	return false;
}

static bool is_peer_needed(const struct hub_lane *l, uint32_t peer)
{
	FOR_VOLUMES (vol, l)
		if (vol->node_of_peer[peer] != UINT8_MAX && has_slot(vol, vol->node_of_peer[peer]))
			return true;
	return false;
}

/* A node that no volume needs gives its further addresses up. */
static uint32_t add_peer(struct volume *vol, const struct volume_node *n)
{
	uint32_t peer = net_peer_add(vol->net, (const struct sockaddr *)&n->addr, n->addr_len);
	struct addresses first = {.n = 1};

	if (!net_peer_addr(vol->net, peer, first.at) || !memcmp(first.at, &n->addr, n->addr_len) ||
	    is_peer_needed(vol->member.lane, peer))
		return peer;
	net_peer_set_addresses(vol->net, peer, &first, &(struct xbd_uuid){0});
	return net_peer_add(vol->net, (const struct sockaddr *)&n->addr, n->addr_len);
}

/* Not if another node still has the first address. */
static void set_addresses(struct volume *vol, uint32_t node, uint32_t peer,
			  const struct volume_node *n)
{
	struct addresses all;

	addresses_join(&all, &n->addr, n->more);
	vol->said[node] = *n;
	vol->said_peer[node] = peer;
	if (vol->node_of_peer[peer] == UINT8_MAX || vol->node_of_peer[peer] == node)
		net_peer_set_addresses(vol->net, peer, &all, &n->store);
}

static void set_peer(struct volume *vol, uint32_t node)
{
	uint32_t peer = vol->peer[node];

	if (vol->co && peer == NODE_ADDRESS_NONE)
		co_set_peer(vol->co, node, CO_NO_PEER, XBD_SLOT_NONE);
	else if (vol->co)
		co_set_peer(vol->co, node, peer, net_ackagg_add_sender(vol->net, peer));
}

int volume_add_node(struct volume *vol, const struct volume_node *n, const char **why)
{
	uint32_t peer;
	int at;

	*why = "";
	peer = add_peer(vol, n);
	if (peer >= NET_PEERS_MAX) {
		*why = "its address cannot be used from the address of this host";
		return -EAFNOSUPPORT;
	}
	/* If another node has this address already, one of them has moved: the new one is sent
	 * nothing until its store has answered. */
	at = node_address_add(&vol->addresses, n->name, &n->store,
			      vol->node_of_peer[peer] == UINT8_MAX ? peer : NODE_ADDRESS_NONE);
	if (at < 0) {
		*why = "the volume uses the maximum number of nodes";
		return at;
	}
	XBD_ASSERT((uint32_t)at == vol->nnodes);
	vol->node[at] = *n;
	vol->peer[at] = vol->addresses.node[at].current;
	vol->nnodes++;
	set_addresses(vol, (uint32_t)at, peer, n);
	set_peer(vol, (uint32_t)at);
	if (vol->peer[at] == NODE_ADDRESS_NONE) {
		(void)node_address_report(&vol->addresses, (uint32_t)at, &n->store, peer,
					  volume_now(vol));
		return at;
	}
	vol->node_of_peer[peer] = (uint8_t)at;
	return at;
}

/* One node's change may have freed an address or a handle that another was waiting for. */
static void repeat_reports(struct volume *vol)
{
	for (uint32_t i = 0; i < vol->nnodes; i++) {
		const struct node_address *a = &vol->addresses.node[i];
		const struct volume_node n = vol->said[i];
		uint32_t peer;

		if (a->reported == NODE_ADDRESS_NONE &&
		    (memcmp(&n.addr, &vol->node[i].addr, n.addr_len) != 0 || !has_slot(vol, i)))
			continue; /* it was found elsewhere or has left: its record is outdated */
		peer = net_peer_add(vol->net, (const struct sockaddr *)&n.addr, n.addr_len);
		if (peer >= NET_PEERS_MAX)
			continue;
		if (a->reported != NODE_ADDRESS_NONE && a->reported != peer && a->current != peer &&
		    vol->said_peer[i] == a->reported)
			(void)node_address_report(&vol->addresses, i, &n.store, peer,
						  volume_now(vol));
		set_addresses(vol, i, peer, &n);
	}
}

static void log_address(const struct volume *vol, uint32_t node)
{
	char text[XBD_ADDR_TEXT];

	text_addr_format((const struct sockaddr *)&vol->node[node].addr, text, sizeof(text));
	if (vol->peer[node] == NODE_ADDRESS_NONE)
		volume_log_warn(vol, "%s",
				FINDING_LINE(NODE_ADDRESS_TAKEN, .context = text,
					     .node = vol->node[node].name,
					     .other = "another node"));
	else
		volume_log_info(vol, "node %s is now at %s", vol->node[node].name, text);
}

/* Nodes have other addresses: from now on packets go there and come from there. */
static void use_new_addresses(struct volume *vol)
{
	uint32_t before[CO_NODES_MAX];

	memcpy(before, vol->peer, sizeof(before));
	memset(vol->node_of_peer, UINT8_MAX, sizeof(vol->node_of_peer));
	for (uint32_t i = 0; i < vol->nnodes; i++)
		hub_release_peer(vol->member.lane, before[i]);
	for (uint32_t i = 0; i < vol->nnodes; i++) {
		uint32_t peer = vol->peer[i] = vol->addresses.node[i].current;

		if (peer != NODE_ADDRESS_NONE) {
			vol->node_of_peer[peer] = (uint8_t)i;
			(void)net_peer_addr(vol->net, peer, &vol->node[i].addr);
			vol->node[i].addr_len = vol->node[i].addr.ss_family == AF_INET6
							? sizeof(struct sockaddr_in6)
							: sizeof(struct sockaddr_in);
		}
		set_peer(vol, i);
		if (peer == before[i])
			continue;
		log_address(vol, i);
		if (vol->co && peer != NODE_ADDRESS_NONE)
			co_address_changed(vol->co, volume_now(vol), i);
	}
	repeat_reports(vol);
	volume_wake(vol);
	volume_set_places(vol);
}

void volume_report_node(void *ctx, const struct volume_node *n)
{
	struct volume *vol = ctx;
	int at = node_address_find(&vol->addresses, n->name);
	char text[XBD_ADDR_TEXT];
	uint32_t peer;

	if (at < 0)
		return;
	text_addr_format((const struct sockaddr *)&n->addr, text, sizeof(text));
	peer = add_peer(vol, n);
	if (peer >= NET_PEERS_MAX) {
		volume_log_warn(vol, "node %s: its new address %s cannot be used from this host",
				n->name, text);
		return;
	}
	set_addresses(vol, (uint32_t)at, peer, n);
	if (peer == vol->peer[at]) /* a further address may be the first now */
		vol->node[at].addr = n->addr;
	if (node_address_report(&vol->addresses, (uint32_t)at, &n->store, peer, volume_now(vol)))
		volume_log_info(
			vol, "node %s is reported at %s: switching when its store responds there",
			n->name, text);
	repeat_reports(vol);
	loop_task_wake(vol->task);
}

uint64_t volume_ask_nodes(struct volume *vol)
{
	uint64_t now = volume_now(vol), at = node_address_deadline(&vol->addresses), stamp;
	uint32_t peer;
	bool in_vain;

	if (now < at)
		return at;
	while (node_address_next_question(&vol->addresses, now, &peer, &stamp, &in_vain)) {
		const struct xbd_send s = {
			.type = XBD_T_INFO, .sender = XBD_SLOT_NONE, .stamp = stamp};

		if (in_vain)
			net_peer_check_neighbor(vol->net, peer);
		net_send(vol->net, &peer, 1, &s);
	}
	return node_address_deadline(&vol->addresses);
}

void volume_take_node_info(struct volume *vol, const struct xbd_msg *m)
{
	struct xbd_info info;

	codec_copy_body(&info, m);
	info.boot = XBD_BOOT(info.boot, m->h.ver2);
	if (node_address_answered(&vol->addresses, m->from, m->h.stamp & XBD_STAMP_MASK, &info,
				  volume_now(vol)))
		use_new_addresses(vol);
}

void volume_set_addresses(struct volume *vol)
{
	for (uint32_t i = 0; vol->co && i < vol->nnodes; i++) {
		struct xbd_endpoint at = net_remote_address(vol->net, vol->peer[i]);
		struct net_pmtu pmtu;

		set_peer(vol, i);
		co_set_node_address(vol->co, i, &at);
		net_get_pmtu(vol->net, vol->peer[i], &pmtu);
		if (pmtu.limit == NET_LIMIT_ALL_LOST) /* the lane knew that before this volume */
			co_data_path_changed(vol->co, volume_now(vol), i, false);
	}
}

static void set_rows(struct volume *vol, bool has_peers)
{
	for (uint32_t i = 0; i < vol->cfg->nshards; i++) {
		struct net_place row = {.shard = vol->cfg->shards[i].id};

		for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++) {
			uint8_t node = has_peers ? node_of_slot(vol, i, k) : XBD_SLOT_NONE;

			row.peer[k] = node == XBD_SLOT_NONE ? UINT32_MAX : vol->peer[node];
		}
		(void)net_set_places(vol->net, &row, 1);
	}
}

void volume_set_places(struct volume *vol)
{
	set_rows(vol, true);
	volume_set_addresses(vol);
}

void volume_remove_places(struct volume *vol)
{
	set_rows(vol, false);
}

/* Name, address and, if it is said, the store of a node. */
static int parse_node(const struct volume *vol, const json_t *o, struct volume_node *n,
		      const char **why)
{
	const char *name, *addr, *store = NULL, *more = NULL;
	int at;

	*n = (struct volume_node){0};
	*why = "the request names no node and address";
	if (json_unpack((json_t *)o, "{s:s, s:s, s?s, s?s}", "name", &name, "addr", &addr, "store",
			&store, "more", &more) ||
	    text_name(name, "node name", NULL, 0) ||
	    text_addr(addr, XBD_PORT, &n->addr, &n->addr_len, NULL, 0) ||
	    (store && xbd_uuid_parse(store, &n->store)))
		return -EINVAL;
	memcpy(n->name, name, strlen(name) + 1);
	at = node_address_find(&vol->addresses,
			       name); /* older commands know no further addresses */
	snprintf(n->more, sizeof(n->more), "%s", more ?: at >= 0 ? vol->said[at].more : "");
	return 0;
}

int volume_find_or_add(struct volume *vol, const struct volume_node *n, const char **why)
{
	int at = node_address_find(&vol->addresses, n->name);

	if (at >= 0) {
		volume_report_node(vol, n);
		return at;
	}
	at = volume_add_node(vol, n, why);
	if (at >= 0)
		record_watch_add(vol->records, n);
	return at;
}

int volume_find_or_add_node(struct volume *vol, const json_t *o, const char **why)
{
	struct volume_node n;
	int err = parse_node(vol, o, &n, why);

	return err ? err : volume_find_or_add(vol, &n, why);
}

/* {"cmd":"node","name","addr","store"}: where a node is now. */
json_t *volume_handle_node(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;
	struct volume_node n;
	const char *why;

	if (parse_node(vol, req, &n, &why))
		return json_pack("{s:s}", "error", why);
	volume_report_node(vol, &n);
	return json_pack("{s:b}", "used", node_address_find(&vol->addresses, n.name) >= 0);
}
