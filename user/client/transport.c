/* SPDX-License-Identifier: BSD-2-Clause */
/* The coordinator's messages to the nodes, and all that comes from them. */
#include "base/assert.h"
#include "client/private.h"

static void send_message(void *ctx, uint64_t node_mask, const struct xbd_send *s)
{
	struct client *c = ctx;
	uint32_t peers[CO_NODES_MAX];
	unsigned n = 0;

	/* If a node has moved, or has lost its disk, another one may have its address and would be
	 * filled in its place. The coordinator asks again when it is known which node that is. */
	if (s->type == XBD_T_CREATE &&
	    !node_address_may_fill(&c->addresses, (uint32_t)__builtin_ctzll(node_mask),
				   client_now(c)))
		return;
	if (s->relayed && s->commit) {
		peers[n++] = c->peer[s->via];
		node_mask &= ~(1ull << s->via);
	}
	for (uint64_t m = node_mask; m; m &= m - 1) {
		unsigned node = (unsigned)__builtin_ctzll(m);

		XBD_ASSERT(node < c->nnodes);
		if (c->peer[node] != NODE_ADDRESS_NONE)
			peers[n++] = c->peer[node];
	}
	if (n)
		net_send(c->net, peers, n, s);
}

static void handle_event(void *ctx, enum co_event what, uint32_t shard, uint8_t slot, uint64_t arg)
{
	struct client *c = ctx;

	c->phase_changed = true;
	client_log_event(c, what, shard, slot, arg);
}

static void ping_host(void *ctx, uint32_t node)
{
	struct client *c = ctx;

	node_address_verify(&c->addresses, node, client_now(c));
	net_ping(c->net, c->peer[node]);
}

static uint64_t measure_backlog(void *ctx)
{
	const struct client *c = ctx;

	return net_backlog(c->net);
}

static bool locate_node(void *ctx, uint32_t source, uint32_t target, struct xbd_copy_target *out)
{
	const struct client *c = ctx;

	return net_describe_copy_target(c->net, c->peer[source], c->peer[target], out);
}

const struct co_effects client_co_ops = {.send = send_message,
					 .event = handle_event,
					 .ping = ping_host,
					 .backlog = measure_backlog,
					 .locate = locate_node};

static void receive_message(void *ctx, const struct xbd_msg *m)
{
	struct client *c = ctx;
	uint8_t node = m->from < NET_PEERS_MAX ? c->node_of_peer[m->from] : UINT8_MAX;

	if (m->h.type == XBD_T_INFO_R) {
		client_take_node_info(c, m);
		if (!c->co || co_standby_state(c->co) == CO_STANDBY_OFF)
			return;
		node = m->from < NET_PEERS_MAX ? c->node_of_peer[m->from] : UINT8_MAX;
	}
	if (node == UINT8_MAX || !c->co) {
		c->strangers++;
		return;
	}
	co_receive(c->co, client_now(c), node, m);
	c->has_input = true;
}

_Static_assert(NET_NO_DAEMON == CO_NO_DAEMON, "one meaning");

/* A node's host says when its daemon last ran. */
static void handle_idle(void *ctx, uint32_t peer, uint64_t idle_ns)
{
	struct client *c = ctx;
	uint8_t node = c->node_of_peer[peer];

	if (node == UINT8_MAX || !c->co)
		return;
	co_host_answered(c->co, client_now(c), node, idle_ns);
	c->has_input = true;
}

/* Other fragments than before get through to a node; 0: none do. */
static void handle_path(void *ctx, uint32_t peer, uint32_t frag_len)
{
	struct client *c = ctx;
	uint8_t node = c->node_of_peer[peer];

	if (node == UINT8_MAX || !c->co)
		return;
	client_log_path(c, node, frag_len);
	co_data_path_changed(c->co, client_now(c), node, frag_len != 0);
	c->has_input = true;
}

static void log_fanout(void *ctx, uint32_t peer, bool arrives)
{
	struct client *c = ctx;
	uint8_t node = c->node_of_peer[peer];

	if (node == UINT8_MAX)
		return;
	if (arrives)
		client_info(c, "node %s: writes copied by TC arrive again", c->node[node].name);
	else
		client_warn(
			c,
			"node %s: writes copied by TC do not arrive, what is sent singly does: it "
			"gets them singly from now on, and a few by TC now and then to see",
			c->node[node].name);
}

static void log_offload(void *ctx, const char *why, bool delivers)
{
	if (delivers)
		client_info(ctx, NET_OFFLOAD_BACK, why);
	else
		client_warn(ctx, NET_OFFLOAD_OFF, why);
}

static void log_own_address(void *ctx, bool there)
{
	const struct client *c = ctx;
	const char *addr = c->cfg->conf->export.listen;

	if (there)
		client_info(c, "this host has the address %s again", addr);
	else
		client_warn(
			c,
			"no interface of this host has the address %s any more (export.listen): no "
			"node can be reached until it is back, or the export started without it",
			addr);
}

const struct net_ops client_net_ops = {
	.rx = receive_message,
	.host_alive = handle_idle,
	.pmtu_changed = handle_path,
	.fanout_changed = log_fanout,
	.offload_changed = log_offload,
	.address_changed = log_own_address,
};
