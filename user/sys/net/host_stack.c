/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/host_stack.h"

#include <errno.h>
#include <string.h>

#include "base/time.h"
#include "sys/net/netlink/route.h"

#define ROUTE_NS    NS_S	 /* between lookups: changes of neighbours are not watched */
#define DOUBTFUL_NS (50 * NS_MS) /* ... while the route is in doubt */
#define ADMIT_NS    (50 * NS_MS) /* between updates of a flow's entry */
#define SAMPLED_NS  (3 * XBD_FLOW_RENEW_NS)
#define REFUSED_NS  (2 * NS_S)
/* IPv6, UDP, our header and a seal. */
#define OVERHEAD (40u + 8u + sizeof(struct xbd_hdr) + sizeof(struct xbd_seal))

void host_stack_forget_routes(void *ctx)
{
	struct net *n = ctx;

	for (uint32_t i = 0; i < n->peers.count; i++)
		n->peers.peer[i].flow.looked_up_ns = 0;
}

void host_stack_open(struct net *n)
{
	/* An export's requests follow its routes, also when its address changes. */
	udp_report_arrival(n->udp, n->side == XBD_SIDE_STORE);
}

static void follow_route(struct net *n, struct peer *p)
{
	struct peer_flow *f = &p->flow;
	struct peer_key from;
	struct route route;
	int err;

	if (f->looked_up_ns &&
	    loop_now(n->l) - f->looked_up_ns < (f->doubtful ? DOUBTFUL_NS : ROUTE_NS))
		return;
	from = (struct peer_key){.addr = p->link.local, .port = n->port};
	err = route_find(&route, &from, &p->key);
	f->looked_up_ns = loop_now(n->l);
	f->doubtful = err == -EAGAIN;
	f->routed = !err && route.ifindex == f->ifindex;
	f->mtu = route.mtu;
	memcpy(f->next_hop, route.next_hop, sizeof(f->next_hop));
}

void host_stack_received(struct net *n, struct peer *p, const struct udp_arrival *a)
{
	struct xbd_flow flow = {.admitted_ns = loop_now(n->l)};
	struct peer_flow *f = &p->flow;

	if (a->ifindex != f->ifindex || !IN6_ARE_ADDR_EQUAL(&a->to, &p->link.local)) {
		f->routed = false;
		f->doubtful = true;
	}
	f->ifindex = a->ifindex;
	p->link.local = a->to;
	p->link.known = false; /* answers go the way that the last request came */
	if (!n->uses_xdp || loop_now(n->l) - f->admitted_ns < ADMIT_NS)
		return;
	follow_route(n, p);
	memcpy(flow.to.b, &a->to, sizeof(flow.to.b));
	memcpy(flow.next_hop, f->next_hop, sizeof(flow.next_hop));
	flow.routed = f->routed;
	xdp_ports_set_flow(n->xdp, &p->key, &flow);
	f->admitted_ns = flow.admitted_ns;
	f->socket_next = true;
}

void host_stack_bypassed(struct peer *p, const struct peer_link *link)
{
	/* the peer or a router may have another NIC now */
	p->flow.doubtful |= memcmp(p->link.mac, link->mac, sizeof(link->mac)) != 0;
	p->link = *link;
}

/* Connection tracking may have lost the flow: its next packet goes through the stack. */
void host_stack_refused(struct net *n, struct peer *p)
{
	p->flow.socket_until_ns = loop_now(n->l) + REFUSED_NS;
	if (p->flow.admitted_ns)
		xdp_ports_set_flow(n->xdp, &p->key, NULL);
	p->flow.admitted_ns = 0;
}

bool host_stack_may_bypass(struct net *n, struct peer *p, uint32_t body_len)
{
	struct peer_flow *f = &p->flow;

	if (p->socket && n->side == XBD_SIDE_CLIENT) /* XDP steers only the first port */
		return false;
	if (!p->link.known || f->socket_next || loop_now(n->l) < f->socket_until_ns)
		return false;
	/* A relay's target may have stopped sending: then nothing would take the socket any more.
	 */
	if (f->admitted_ns && loop_now(n->l) - f->admitted_ns > SAMPLED_NS)
		return false;
	follow_route(n, p);
	return f->routed && (!f->mtu || body_len + OVERHEAD <= f->mtu);
}
