/* SPDX-License-Identifier: BSD-2-Clause */
#include "net/offload/relay.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "net/attach/attach.h"
#include "net/attach/rights.h"
#include "net/offload/own_address.h"
#include "proto/relay.h"
#include "relay.skel.h"

#define RECENT	 256u /* shards, by their low bits */
#define RENEW_NS (XBD_ROUTE_NS / 4)

struct relay {
	pthread_t thread;
	bool has_thread;
	bool ready; /* set by the thread at its end: the rest belongs to it until then */
	struct sockaddr_storage owner; /* of the first write: the route there tells the interface */
	struct offload_config cfg;
	struct relay_bpf *skel;
	struct attachment ingress, egress;
	struct reason why; /* "" = attached */
	struct {
		uint32_t shard;
		uint64_t renew_at;
	} recent[RECENT];
};

static int load_programs(struct relay *r)
{
	r->skel = relay_bpf__open();
	if (!r->skel)
		return -errno;
	*(uint64_t *)&r->skel->rodata->our_socket = r->cfg.socket;
	*(uint16_t *)&r->skel->rodata->our_port = address_endpoint(&r->cfg.listen).port;
	return relay_bpf__load(r->skel);
}

static int attach_programs(struct relay *r)
{
	struct net_config by_route = {.nodes = &r->owner, .nnodes = 1};
	int err;

	if (own_interface_find(&r->cfg.iface, &by_route) || r->cfg.iface.loopback)
		return FAIL_WITH(&r->why, -ENODEV, "no NIC has a route to the exporting host");
	err = load_programs(r);
	if (err)
		return bpf_load_failed(err, "the relay program", &r->why);
	return attach_tc(&r->egress, bpf_program__fd(r->skel->progs.xbd_relay_hop), &r->cfg,
			 TCX_EGRESS, &r->why)
		       ?: attach_tc(&r->ingress, bpf_program__fd(r->skel->progs.xbd_relay), &r->cfg,
				    TCX_INGRESS, &r->why);
}

static void *run_thread(void *arg)
{
	struct relay *r = arg;

	if (attach_programs(r))
		attachment_close(&r->egress);
	__atomic_store_n(&r->ready, true, __ATOMIC_RELEASE);
	return NULL;
}

static struct relay *start_relay(const struct net *n, const struct peer *owner)
{
	struct relay *r = calloc(1, sizeof(*r));
	sigset_t all, old;
	int err;

	if (!r)
		return NULL;
	r->ingress = r->egress = ATTACHMENT_NONE;
	if (n->no_bpf) {
		EXPLAIN(&r->why, MODE_CONFIGURED, "UDP asked for");
		r->ready = true;
		return r;
	}
	peer_sockaddr(&owner->key, &r->owner);
	udp_address(n->udp, &r->cfg.listen);
	r->cfg.socket = udp_cookie(n->udp);
	bpf_be_silent();
	sigfillset(&all); /* signals are for the loop's thread */
	pthread_sigmask(SIG_SETMASK, &all, &old);
	err = pthread_create(&r->thread, NULL, run_thread, r);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	r->has_thread = !err;
	if (err) {
		EXPLAIN(&r->why, NONE, "cannot start a thread to load its program: %s",
			xbd_strerror(-err));
		r->ready = true;
	}
	return r;
}

static bool is_ready(const struct relay *r)
{
	return r && __atomic_load_n(&r->ready, __ATOMIC_ACQUIRE);
}

/* Nothing else removes the entries of former shards and peers. Those in use come back. */
static void add_entry(const struct bpf_map *map, const void *key, const void *value, uint64_t flags)
{
	struct xbd_endpoint first; /* the longer of the keys */
	int fd = bpf_map__fd(map);

	if (bpf_map_update_elem(fd, key, value, flags) != -E2BIG)
		return;
	while (!bpf_map_get_next_key(fd, NULL, &first) && !bpf_map_delete_elem(fd, &first))
		;
}

static void set_route(struct net *n, const struct xbd_msg *m, const struct xbd_place *place)
{
	const struct peer_key *owner = &n->peers.peer[m->from].key;
	struct xbd_route route = {.until_ns = loop_now(n->l) + XBD_ROUTE_NS,
				  .key = n->kr.key[m->h.key],
				  .epoch = XBD_VER_EPOCH(m->h.ver),
				  .slot = xbd_relay_head(&m->h),
				  .key_id = m->h.key,
				  .owner = peer_endpoint(owner)};

	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++) {
		struct peer_key to = {0};

		memcpy(&to.addr, place->to[i].a.b, sizeof(to.addr));
		/* a clone keeps its IP version */
		if (!place->to[i].port || peer_key_is_ipv4(&to) != peer_key_is_ipv4(owner))
			continue;
		route.place.to[i] = place->to[i];
		add_entry(n->relay->skel->maps.hops, &place->to[i], &(struct xbd_hop){0},
			  BPF_NOEXIST);
	}
	add_entry(n->relay->skel->maps.routes, &m->h.shard, &route, BPF_ANY);
}

void relay_offload(struct net *n, const struct xbd_msg *m, const struct xbd_place *place)
{
	uint32_t i = m->h.shard % RECENT;
	struct relay *r;

	if (!n->relay)
		n->relay = start_relay(n, &n->peers.peer[m->from]);
	r = n->relay;
	if (!is_ready(r) || r->why.text[0] ||
	    (r->recent[i].shard == m->h.shard && loop_now(n->l) < r->recent[i].renew_at))
		return;
	if (n->info.offload_why[OFFLOAD_SEGMENT_BACK][0]) /* the clone of a batch needs it, too */
		return;
	r->recent[i].shard = m->h.shard;
	r->recent[i].renew_at = loop_now(n->l) + RENEW_NS;
	set_route(n, m, place);
}

void relay_forget(struct net *n, uint32_t shard)
{
	if (is_ready(n->relay) && !n->relay->why.text[0])
		(void)bpf_map_delete_elem(bpf_map__fd(n->relay->skel->maps.routes), &shard);
}

void relay_info(const struct net *n, struct net_info *out)
{
	const struct relay *r = n->relay;

	out->relays = is_ready(r);
	if (!out->relays)
		return;
	out->relay_why = r->why;
	if (!r->why.text[0] &&
	    !(attachment_is_active(&r->ingress) && attachment_is_active(&r->egress)))
		EXPLAIN(&out->relay_why, BPF_DETACHED, "its program was detached");
}

void relay_close(struct net *n)
{
	struct relay *r = n->relay;

	if (!r)
		return;
	if (r->has_thread)
		pthread_join(r->thread, NULL);
	attachment_close(&r->ingress);
	attachment_close(&r->egress);
	relay_bpf__destroy(r->skel);
	free(r);
}
