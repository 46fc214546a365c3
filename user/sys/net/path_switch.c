/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/path_switch.h"

#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>

#include "base/container.h"
#include "base/crc32c.h"
#include "base/guard.h"
#include "base/uuid.h"
#include "sys/io/netlink.h"
#include "sys/net/offload/offload.h"
#include "sys/net/offload/own_address.h"
#include "sys/net/packet_path.h"
#include "sys/net/padding.h"
#include "sys/net/pmtu.h"

static struct peer_paths *paths_of(struct path_choice *c)
{
	return container_of(c, struct peer_paths, choice);
}

static void send_probe(void *ctx, struct path_choice *c, struct path path, bool asks_who,
		       uint16_t len)
{
	struct net *n = ctx;
	const struct xbd_send s = {.type = asks_who ? XBD_T_INFO : XBD_T_PING,
				   .sender = XBD_SLOT_NONE,
				   .ver = PROBE_VER,
				   .stamp = loop_now(n->l) & XBD_STAMP_MASK,
				   .body = len ? padding_get() : NULL,
				   .body_len = len,
				   .body_stays = true};

	udp_send_from(n->udp, path.socket, &n->peers.peer[paths_of(c)->handle[path.address]], &s,
		      &n->kr);
}

static uint16_t find_data_len(void *ctx, struct path_choice *c, uint8_t address)
{
	return (uint16_t)pmtu_probe_len(ctx, paths_of(c)->peer, paths_of(c)->handle[address]);
}

static void close_socket(void *ctx, uint8_t socket)
{
	struct net *n = ctx;

	offload_set_socket(n, socket, false);
	udp_close_socket(n->udp, socket);
}

static bool open_socket(void *ctx, uint8_t socket)
{
	struct net *n = ctx;

	close_socket(n, socket);
	if (udp_open_port(n->udp, socket))
		return false;
	packet_path_watch(n, udp_fd(n->udp, socket));
	return true;
}

/* The node's handle takes the key of another address. */
static void use_address(struct net *n, struct peer_paths *pp, uint8_t address)
{
	struct peer *p = &n->peers.peer[pp->peer];
	uint32_t alias = pp->handle[address];

	if (alias == pp->peer)
		return;
	offload_remove_sender(n, pp->peer);
	peers_swap_keys(&n->peers, pp->peer, alias);
	offload_add_sender(n, pp->peer);
	pp->handle[p->address] = alias;
	pp->handle[address] = pp->peer;
	n->peers.peer[alias].address = p->address;
	p->address = address;
	n->last = PEER_NONE;
}

static void use_path(void *ctx, struct path_choice *c, struct path before)
{
	struct peer_paths *pp = paths_of(c);
	struct net *n = ctx;

	use_address(n, pp, c->active.address);
	n->peers.peer[pp->peer].socket = c->active.socket;
	offload_set_socket(n, c->active.socket, true);
	offload_forget_hop(n, pp->peer);
	pmtu_restart(n, pp->peer);
	n->ops->path_changed(n->ctx, pp->peer, before.address != c->active.address);
}

static void wake(void *ctx, uint64_t at)
{
	struct net *n = ctx;

	if (!n->path_timer.heap_index || at < n->path_timer.deadline_ns)
		loop_timer_set(n->l, &n->path_timer, at);
}

static void on_timer(struct loop_timer *t)
{
	struct net *n = container_of(t, struct net, path_timer);
	uint64_t next = paths_tick(&n->paths, loop_now(n->l));

	if (next != UINT64_MAX)
		wake(n, next);
}

void path_switch_open(struct net *n, const struct net_config *cfg)
{
	static const struct path_effects effects = {.probe = send_probe,
						    .data_len = find_data_len,
						    .open = open_socket,
						    .close = close_socket,
						    .changed = use_path,
						    .wake = wake};

	paths_init(&n->paths, &effects, n, address_endpoint(&cfg->listen).port);
	n->path_timer.fn = on_timer;
	n->spread = cfg->spread;
	if (cfg->fallback) /* the settings were checked when they were read */
		(void)nets_parse(cfg->fallback, &n->fallback, NULL, 0);
}

void path_switch_close(struct net *n)
{
	loop_timer_cancel(n->l, &n->path_timer);
	for (uint32_t i = 0; i < n->peers.count; i++)
		free(n->peers.peer[i].paths);
}

void path_switch_add(struct net *n, uint32_t peer)
{
	struct peer *p = &n->peers.peer[peer];

	if (p->paths || !n->ops->path_changed || !(p->paths = calloc(1, sizeof(*p->paths))))
		return;
	p->paths->peer = p->paths->handle[0] = peer;
	path_choice_add(&n->paths, &p->paths->choice, 1, 0, 0);
}

/* Leaves it with its first address and path, and out of the list of choices. */
static void drop_aliases(struct net *n, struct peer_paths *pp)
{
	use_address(n, pp, 0);
	n->peers.peer[pp->peer].socket = 0;
	for (unsigned a = 1; a < pp->choice.naddresses; a++) {
		struct peer *alias = &n->peers.peer[pp->handle[a]];

		alias->added = false;
		alias->alias_of = alias->address = 0;
	}
	path_choice_remove(&pp->choice, loop_now(n->l));
}

void path_switch_remove(struct net *n, uint32_t peer)
{
	struct peer *p = &n->peers.peer[peer];

	if (p->paths)
		drop_aliases(n, p->paths);
	free(p->paths);
	p->paths = NULL;
}

uint32_t path_switch_find_node(const struct net *n, uint32_t handle)
{
	return n->peers.peer[handle].alias_of ?: handle;
}

static uint32_t get_handle(struct net *n, const struct sockaddr_storage *sa)
{
	struct peer_key key;

	n->peers.now_ns = loop_now(n->l);
	return peer_key_of(&key, (const struct sockaddr *)sa) ? PEER_NONE
							      : peers_get(&n->peers, &key, false);
}

static void restart_choice(struct net *n, struct peer_paths *pp, uint8_t count, bool has_moved)
{
	unsigned fallbacks = 0;

	for (unsigned a = 0; a < count; a++)
		if (nets_have(&n->fallback, (struct sockaddr *)&n->peers.peer[pp->handle[a]].sa))
			fallbacks |= 1u << a;
	path_choice_add(&n->paths, &pp->choice, count, fallbacks, n->spread);
	if (has_moved)
		use_path(n, &pp->choice, (struct path){0, XBD_ADDRESSES_MAX});
}

/* Not the first address of another node. A further one is taken from it: its record is older. */
static bool claim_alias(struct net *n, uint32_t alias)
{
	uint32_t other = n->peers.peer[alias].alias_of;
	struct peer_paths *pp = n->peers.peer[other ?: alias].paths;

	if (!pp)
		return true;
	if (pp->handle[0] == alias)
		return false;
	drop_aliases(n, pp);
	restart_choice(n, pp, 1, true);
	return true;
}

static bool has_addresses(struct net *n, const struct peer_paths *pp, const struct addresses *list)
{
	for (unsigned a = 0; a < list->n; a++)
		if (a >= pp->choice.naddresses || get_handle(n, &list->at[a]) != pp->handle[a])
			return false;
	return list->n == pp->choice.naddresses;
}

void net_peer_set_addresses(struct net *n, uint32_t peer, const struct addresses *list,
			    const struct xbd_uuid *store)
{
	struct peer_paths *pp = n->peers.peer[peer].paths;
	bool has_moved;
	uint8_t count = 1;

	/* Its first address may still be a further one of another node. */
	if (!pp || (get_handle(n, list->at) != pp->handle[0] && !uuid_equal(&pp->store, store)))
		return;
	pp->store = *store;
	if (has_addresses(n, pp, list))
		return;
	has_moved = pp->choice.has_moved;
	drop_aliases(n, pp);
	pp->handle[1] = get_handle(n, &list->at[0]);
	if (pp->handle[1] != peer && pp->handle[1] != PEER_NONE) { /* it was a further one */
		offload_remove_sender(n, peer);
		peers_swap_keys(&n->peers, peer, pp->handle[1]);
		offload_add_sender(n, peer);
		has_moved = true;
	}
	for (unsigned a = 1; a < list->n; a++) {
		uint32_t alias = get_handle(n, &list->at[a]);
		struct peer *p;

		if (alias == PEER_NONE || !claim_alias(n, alias))
			continue;
		alias = get_handle(n, &list->at[a]); /* the other node may have had it in use */
		p = &n->peers.peer[alias];
		p->added = true;
		p->mtu_at = 0;
		p->alias_of = peer;
		p->address = count;
		pp->handle[count++] = alias;
	}
	n->last = PEER_NONE;
	restart_choice(n, pp, count, has_moved);
	own_address_follow(n);
}

static void take_probe(struct net *n, struct peer_paths *pp, const struct xbd_msg *m,
		       struct path path)
{
	uint64_t now = loop_now(n->l);
	struct path_reply r = {path, now - ((now - m->h.stamp) & XBD_STAMP_MASK)};
	struct xbd_info info;

	if (m->h.type == XBD_T_INFO_R) {
		codec_copy_body(&info, m);
		r.daemon = (XBD_BOOT(info.boot, m->h.ver2) ^
			    (uint64_t)crc32c(0, &info.store, sizeof(info.store)) << 16)
				   ?: 1;
		r.has_other_store = !uuid_zero(&pp->store) &&
				    GUARD(PATH_STORE, !uuid_equal(&pp->store, &info.store));
	}
	path_take_reply(&pp->choice, now, &r);
}

bool path_switch_take_unusual(struct net *n, struct xbd_msg *m, uint8_t socket)
{
	struct path path = {socket, n->peers.peer[m->from].address};
	struct peer_paths *pp;

	m->from = path_switch_find_node(n, m->from);
	pp = n->peers.peer[m->from].paths;
	if (!pp)
		return false;
	if (m->h.ver == PROBE_VER && (m->h.type == XBD_T_INFO_R || m->h.type == XBD_T_PONG)) {
		take_probe(n, pp, m, path);
		return true;
	}
	if (path_switch_is_reply(m->h.type))
		path_note_reply(&pp->choice, path);
	return GUARD(PATH_OF_NODE, pp->choice.address[path.address].is_foreign);
}

void net_note_loss(struct net *n, uint32_t peer)
{
	if (peer < n->peers.count && n->peers.peer[peer].paths)
		path_note_loss(&n->peers.peer[peer].paths->choice, loop_now(n->l));
}

void net_note_load(struct net *n, uint32_t peer, const struct path_load *load)
{
	if (peer < n->peers.count && n->peers.peer[peer].paths && !n->peers.peer[peer].is_local)
		path_note_load(&n->peers.peer[peer].paths->choice, loop_now(n->l), load);
}

static void read_route(void *is_direct, const struct nlmsghdr *h)
{
	const struct rtmsg *rt = mnl_nlmsg_get_payload(h);

	*(bool *)is_direct = rt->rtm_type == RTN_UNICAST && rt->rtm_dst_len &&
			     netlink_attr(h, sizeof(*rt), RTA_OIF) &&
			     !netlink_attr(h, sizeof(*rt), RTA_GATEWAY) &&
			     !netlink_attr(h, sizeof(*rt), RTA_VIA);
}

/* A route by a gateway proves nothing: most hosts have a default route. */
static bool is_on_own_network(const struct peer_key *to)
{
	size_t len = peer_key_is_ipv4(to) ? 4 : 16;
	union netlink_request r;
	struct rtmsg *rt = netlink_start(&r, RTM_GETROUTE, 0, sizeof(*rt));
	bool is_direct = false;

	rt->rtm_family = len == 4 ? AF_INET : AF_INET6;
	rt->rtm_dst_len = (uint8_t)(len * 8);
	rt->rtm_flags = RTM_F_FIB_MATCH;
	mnl_attr_put(&r.h, RTA_DST, len, &to->addr.s6_addr[16 - len]);
	(void)netlink_call_route(&r, read_route, &is_direct);
	return is_direct;
}

/* from: the export's socket, which export.listen may confine to one network. */
static bool is_unrouted(const struct net *n, const struct peer_paths *pp, uint8_t address,
			const struct sockaddr_storage *from)
{
	if (path_get_state(&pp->choice, address) != PATH_SILENT ||
	    pp->choice.address[address].daemon)
		return false;
	return !address_is_any(from) || !is_on_own_network(&n->peers.peer[pp->handle[address]].key);
}

void net_get_paths(const struct net *n, uint32_t peer, struct net_paths *out)
{
	const struct peer_paths *pp = peer < n->peers.count ? n->peers.peer[peer].paths : NULL;
	struct sockaddr_storage from;

	*out = (struct net_paths){0};
	if (!pp)
		return;
	udp_address(n->udp, pp->choice.active.socket, &from);
	out->port = ntohs(address_endpoint(&from).port);
	out->avoided_port = path_avoids_first_port(&pp->choice) ? ntohs(n->port) : 0;
	out->left_for = pp->choice.left_for;
	out->active = pp->choice.active.address;
	for (; out->n < pp->choice.naddresses; out->n++) {
		peer_text(out->at[out->n].address, &n->peers.peer[pp->handle[out->n]].key);
		out->at[out->n].state = path_get_state(&pp->choice, out->n);
		out->at[out->n].is_fallback = pp->choice.address[out->n].is_fallback;
		out->at[out->n].is_unrouted = is_unrouted(n, pp, out->n, &from);
		out->at[out->n].loss_percent = pp->choice.address[out->n].loss_percent;
	}
}
