/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/net.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/container.h"
#include "base/error.h"
#include "base/minmax.h"
#include "sys/net/af_xdp/ports.h"
#include "sys/net/attach/detach.h"
#include "sys/net/host_stack.h"
#include "sys/net/netlink/route.h"
#include "sys/net/offload/ackagg.h"
#include "sys/net/offload/offload.h"
#include "sys/net/offload/own_address.h"
#include "sys/net/packet_path.h"
#include "sys/net/path_switch.h"
#include "sys/net/peer/frag_len.h"
#include "sys/net/ping.h"
#include "sys/net/pmtu.h"
#include "sys/net/probe.h"
#include "sys/net/receive.h"
#include "sys/net/send.h"
#include "sys/net/share.h"
#include "sys/net/signing.h"

_Static_assert(NET_PEERS_MAX == PEERS_MAX, "one table");

#define FLUSH_RETRY_NS (50 * NS_US) /* less than a full NIC ring takes to drain */

static const char *const level_texts[] = {
#define X(name, text) text,
	NET_LEVELS(X)
#undef X
};

static void on_udp_refused(void *ctx, const struct sockaddr *to)
{
	struct net *n = ctx;
	struct peer_key key;
	uint32_t peer = peer_key_of(&key, to) ? PEER_NONE : peers_find(&n->peers, &key);

	if (peer != PEER_NONE)
		host_stack_refused(n, &n->peers.peer[peer]);
}

static void on_truncated(void *ctx, unsigned port, unsigned count)
{
	struct net *n = ctx;

	n->count.verdict[XBD_V_SHORT] += count;
	share_note_damage(n, port, count);
}

static const struct xdp_ops xdp_callbacks = {
	.rx = receive_from_xdp, .truncated = on_truncated, .opened = packet_path_watch};
static const struct udp_ops udp_callbacks = {.rx = receive_from_udp, .refused = on_udp_refused};

void net_receive(struct net *n)
{
	xdp_ports_receive(n->xdp);
	if (n->delivered && n->ops->rx_end)
		n->ops->rx_end(n->ctx);
	n->delivered = false;
}

bool net_has_work(const struct net *n)
{
	return n->delivered || udp_pending(n->udp) || xdp_ports_busy(n->xdp);
}

static void run_hook(struct loop_hook *h)
{
	net_receive(container_of(h, struct net, hook));
	net_flush(container_of(h, struct net, hook));
}

static void retry_flush(struct loop_timer *t)
{
	net_flush(container_of(t, struct net, flush_timer));
}

static bool is_hook_busy(struct loop_hook *h)
{
	return net_has_work(container_of(h, struct net, hook));
}

/* Fills n->iface. Without an interface there is no XDP, and each peer's route decides about the
 * length of fragments. */
static int find_interface(struct net *n, const struct net_config *cfg, char *why)
{
	int err = own_interface_find(&n->iface, cfg);
	bool insists = cfg->transport == NET_XDP && cfg->side == XBD_SIDE_STORE;
	bool needed = cfg->interface || (insists && !(cfg->more_listen && *cfg->more_listen));

	if (err && needed)
		return text_why(
			why, NET_WHY, err, "%s%s: %s", cfg->interface ? "interface " : "",
			cfg->interface ? cfg->interface : "no interface has the listen address",
			err == -ENODEV ? "does not exist" : xbd_strerror(err));
	if (!err && n->iface.mtu < NET_MTU_MIN)
		return text_why(why, NET_WHY, -EMSGSIZE,
				"MTU %u of %s is too small; the minimum is %u", n->iface.mtu,
				n->iface.name, NET_MTU_MIN);
	return 0;
}

static void fill_info(struct net *n)
{
	struct net_info *i = &n->info;

	i->side = n->side;
	i->level = NET_LEVEL_UDP;
	i->mtu = n->iface.mtu;
	i->queues = 1;
	snprintf(i->interface, sizeof(i->interface), "%s", n->iface.name);
}

static void info_from_xdp(struct net_info *i, const struct xdp_info *x)
{
	i->level = x->level;
	i->queues = x->queues ? x->queues : 1;
	i->dispatcher = x->dispatcher;
	i->multibuf = x->multibuf;
	i->fenced = x->level < NET_LEVEL_UDP && i->side == XBD_SIDE_STORE;
	i->why = x->why;
	memcpy(i->level_why, x->level_why, sizeof(i->level_why));
	memcpy(i->pin_why, x->pin_why, sizeof(i->pin_why));
	memcpy(i->steering, x->steering, sizeof(i->steering));
}

/* Opened in part or in whole, but not on the loop's list of hooks. */
static void free_net(struct net *n)
{
	loop_worker_drain(n->worker);
	loop_timer_cancel(n->l, &n->flush_timer);
	loop_timer_cancel(n->l, &n->pmtu_timer);
	loop_timer_cancel(n->l, &n->probe_timer);
	path_switch_close(n);
	own_address_close(n);
	port_unreachable_close(n->port_unreachable);
	packet_path_close(n);
	loop_worker_close(n->worker);
	udp_close(n->udp);
	sealer_free(n->sealer);
	peers_free(&n->peers);
	free(n);
}

/* All that needs neither socket nor interface. */
static int init_net(struct net *n, const struct net_config *cfg, char *why)
{
	n->side = cfg->side;
	n->no_bpf = cfg->transport == NET_UDP;
	n->is_opening = cfg->is_opening;
	n->last = PEER_NONE;
	if (cfg->allow)
		n->allow = *cfg->allow;
	if (cfg->keys)
		n->kr = *cfg->keys;
	else
		codec_keyring_public(&n->kr);
	n->signs = n->kr.use;
	n->sealer = sealer_new();
	if (n->sealer)
		return 0;
	return text_why(why, NET_WHY, -ENOMEM, "out of memory, or libcrypto has no AES-128-GCM");
}

static int start_net(struct net *n, const struct net_config *cfg, char *why)
{
	struct sockaddr_storage listen;
	struct addresses all;
	int err;

	err = loop_worker_open(&n->worker, n->l);
	if (err)
		return text_why(why, NET_WHY, err, "cannot create an eventfd: %s",
				xbd_strerror(err));
	addresses_join(&all, &cfg->listen, cfg->more_listen ?: "");
	err = find_interface(n, cfg, why)
		      ?: udp_open(&n->udp, n->l, &all, &udp_callbacks, n, &n->count, why);
	if (err)
		return err;
	udp_address(n->udp, 0, &listen);
	n->port = address_endpoint(&listen).port;
	if (n->side == XBD_SIDE_STORE && address_is_any(&listen))
		udp_report_arrival(n->udp, true);
	net_detach_orphans(&listen);
	udp_set_sealer(n->udp, n->sealer);
	if (peers_init(&n->peers, udp_family(n->udp),
		       n->side == XBD_SIDE_STORE ? PEERS_MAX_STORE : PEERS_MAX))
		return text_why(why, NET_WHY, -ENOMEM, "out of memory");
	frag_rule_init(&n->frag, cfg->frag_len, n->iface.mtu);
	fill_info(n);
	n->info.reads_by_xdp = cfg->reads_by_xdp;
	if (n->side == XBD_SIDE_CLIENT)
		own_address_open(n, cfg);
	err = packet_path_choose(n, cfg, &xdp_callbacks, why);
	if (err)
		return err;
	if (n->side == XBD_SIDE_CLIENT) {
		ping_open(n);
		pmtu_open(n);
		path_switch_open(n, cfg);
	}
	return 0;
}

int net_open(struct net **out, struct loop *l, const struct net_config *cfg,
	     const struct net_ops *ops, void *ctx, char *why)
{
	struct net *n;
	int err;

	why[0] = 0;
	if (cfg->frag_len && !frag_len_is_valid(cfg->frag_len))
		return text_why(why, NET_WHY, -EINVAL,
				"invalid fragment size %u; use 1024, 1368, 2048 or 4096",
				cfg->frag_len);
	n = calloc(1, sizeof(*n));
	if (!n)
		return text_why(why, NET_WHY, -ENOMEM, "out of memory");
	n->l = l;
	n->epoll = -1;
	n->flush_timer.fn = retry_flush;
	n->ops = ops;
	n->ctx = ctx;
	err = init_net(n, cfg, why);
	if (!err)
		err = start_net(n, cfg, why);
	if (err) {
		free_net(n);
		return err;
	}
	why[0] = 0;
	n->hook = (struct loop_hook){.fn = run_hook, .busy = is_hook_busy};
	loop_hook_add(l, &n->hook);
	*out = n;
	return 0;
}

void net_close(struct net *n)
{
	if (!n)
		return;
	net_flush(n);
	loop_hook_remove(n->l, &n->hook);
	free_net(n);
}

uint32_t net_peer_add(struct net *n, const struct sockaddr *addr, socklen_t len)
{
	struct peer_key key;
	struct peer *p;
	uint32_t i, mtu;

	if (peer_key_of(&key, addr))
		return UINT32_MAX;
	i = peers_get(&n->peers, &key, true);
	if (i == PEER_NONE)
		return UINT32_MAX;
	i = path_switch_find_node(n, i);
	p = &n->peers.peer[i];
	p->is_local = !net_remote_address(n, i).port;
	n->has_local |= p->is_local;
	mtu = iface_path_mtu((struct sockaddr *)&p->sa, p->sa_len);
	if (!p->mtu_at)
		p->frag_len = mtu ? codec_frag_len(mtu) : 0;
	pmtu_add_peer(n, i, mtu);
	if (!p->paths)
		own_address_follow(n);
	path_switch_add(n, i);
	return i;
}

bool net_peer_addr(const struct net *n, uint32_t peer, struct sockaddr_storage *addr)
{
	if (peer >= n->peers.count || !n->peers.peer[peer].used)
		return false;
	if (n->peers.peer[peer].paths)
		peer = n->peers.peer[peer].paths->handle[0];
	peer_sockaddr(&n->peers.peer[peer].key, addr);
	return true;
}

bool net_peer_is_added(const struct net *n, uint32_t peer)
{
	return peer < n->peers.count && n->peers.peer[peer].added && !n->peers.peer[peer].alias_of;
}

void net_peer_release(struct net *n, uint32_t peer)
{
	if (peer >= n->peers.count)
		return;
	offload_remove_sender(n, peer);
	n->peers.peer[peer].sender = 0;
	n->peers.peer[peer].added = false;
	path_switch_remove(n, peer);
}

void net_peer_check_neighbor(struct net *n, uint32_t peer)
{
	if (peer >= n->peers.count || !n->peers.peer[peer].used)
		return;
	n->peers.peer[peer].flow.is_probed = true;
	n->peers.peer[peer].flow.confirm_ns = 0;
	host_stack_change_neighbor(n, &n->peers.peer[peer], route_check_neighbor);
}

void net_send(struct net *n, const uint32_t *peers, unsigned count, const struct xbd_send *s)
{
	if (n->side == XBD_SIDE_CLIENT) {
		for (unsigned i = 0; i < count; i++) {
			probe_note_sent(n, peers[i], s->type);
			path_switch_note_sent(n, peers[i], s);
		}
		pmtu_send(n, peers, count, s);
		return;
	}
	for (unsigned i = 0; i < count; i++) {
		signing_choose_key(n, peers[i]);
		send_message(n, &peers[i], 1, s);
	}
}

void net_flush(struct net *n)
{
	if (xdp_ports_flush(n->xdp))
		loop_timer_set(n->l, &n->flush_timer, loop_now(n->l) + FLUSH_RETRY_NS);
	udp_flush(n->udp);
}

bool net_defer_flush(struct net *n)
{
	return udp_defer_flush(n->udp);
}

uint64_t net_backlog(const struct net *n)
{
	uint64_t bytes = udp_backlog(n->udp);

	for (unsigned i = 0; n->data_by_xdp && i < PORTS_MAX; i++)
		if (xdp_ports_get(n->xdp, i))
			bytes += xdp_backlog(xdp_ports_get(n->xdp, i));
	return bytes;
}

void net_raise_fence(struct net *n, uint32_t shard, uint32_t epoch)
{
	XBD_ASSERT(shard < XBD_SHARDS_MAX);
	xdp_ports_raise_fence(n->xdp, shard, epoch);
}

void net_set_opening(struct net *n, bool is_opening)
{
	n->is_opening = is_opening;
}

void net_set_keyring(struct net *n, const struct xbd_keyring *kr)
{
	XBD_ASSERT(kr->use < XBD_KEYS);
	n->kr = *kr;
	n->signs = kr->use;
	pmtu_keys_changed(n);
	xdp_ports_set_keys(n->xdp, kr);
	if (n->ackagg)
		(void)ackagg_set_keys(n->ackagg, kr);
}

int net_set_allow(struct net *n, const struct nets *allow)
{
	n->allow = *allow;
	return n->xdp ? xdp_ports_update_sources(n->xdp) : 0;
}

void net_get_info(const struct net *n, struct net_info *out)
{
	struct net_counters count;
	struct xdp_info x;

	*out = n->info;
	out->frag_len = min_u64(n->frag.usual, n->frag.longest);
	if (n->xdp) {
		xdp_ports_info(n->xdp, &x);
		info_from_xdp(out, &x);
	}
	own_address_info(n, out);
	offload_info(n, out);
	signing_info(n, out);
	pmtu_info(n, out);
	probe_info(n, out);
	net_get_counters(n, &count);
	for (unsigned i = 0; i < XBD_ACKAGG_END; i++)
		out->ackagg_packets += count.ackagg[i];
	out->fanout_packets = count.fanout[XBD_FANOUT_SENT];
	out->xdp_packets = count.rx_xsk;
	out->udp_packets = count.rx_udp;
	out->other_queue = count.verdict[XBD_V_OTHER_QUEUE];
	out->not_allowed = count.verdict[XBD_V_SOURCE];
	out->unauthentic = count.verdict[XBD_V_KEY] + count.verdict[XBD_V_TAG];
	out->level_text = level_texts[out->level];
	share_info(n, out);
}
