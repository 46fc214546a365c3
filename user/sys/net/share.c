/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/share.h"

#include "base/minmax.h"
#include "sys/net/offload/ackagg.h"
#include "sys/net/offload/offload.h"

#define WINDOW_NS      (10 * NS_S)
#define WINDOW_PACKETS 200u /* fewer say little: each flow begins on the socket */
#define LOW_PERCENT    90
#define DAMAGE_NS      (30 * NS_S)

void net_get_counters(const struct net *n, struct net_counters *out)
{
	*out = n->count;
	offload_counters(n, out);
	if (!n->xdp)
		return;
	xdp_ports_counters(n->xdp, out->verdict_xdp);
	for (unsigned v = 0; v < XBD_V_END; v++)
		out->verdict[v] += out->verdict_xdp[v];
}

static struct share_counts count_packets(const struct net *n)
{
	uint64_t acks[XBD_ACKAGG_PACKETS] = {0};
	struct net_counters c;

	net_get_counters(n, &c);
	if (n->ackagg)
		ackagg_count_packets(n->ackagg, acks);
	return (struct share_counts){
		.rx = c.rx_xsk + c.rx_udp - c.rx_local - c.rx_probes + acks[XBD_ACKAGG_CONSUMED],
		.rx_kernel = c.rx_xsk + acks[XBD_ACKAGG_CONSUMED] + acks[XBD_ACKAGG_PASSED],
		.tx = c.tx_packets - c.tx_local + n->cloned_packets,
		.tx_kernel = c.tx_xsk + n->shared_packets + n->cloned_packets,
		.acks = n->remote_acks,
		.acks_seen = acks[XBD_ACKAGG_CONSUMED] + acks[XBD_ACKAGG_PASSED],
		.missteered = c.verdict_xdp[XBD_V_OTHER_QUEUE],
		.unfit = c.verdict_xdp[XBD_V_NO_SOCKET] + c.verdict_xdp[XBD_V_MERGED],
		.sampled = c.verdict_xdp[XBD_V_FIREWALL],
	};
}

void share_advance(struct net *n)
{
	struct share_window *w = &n->share;
	struct share_counts now;

	if (!n->has_bpf || loop_now(n->l) < w->advance_at)
		return;
	w->advance_at = loop_now(n->l) + WINDOW_NS;
	now = count_packets(n);
	if (now.rx - w->next.rx < WINDOW_PACKETS)
		return;
	w->from = w->next;
	w->next = now;
}

/* Rounded down, so that 100 means all. -1 = too few to tell. */
static int percent_of(uint64_t part, uint64_t all)
{
	return all < WINDOW_PACKETS || all > INT64_MAX ? -1 : (int)(min_u64(part, all) * 100 / all);
}

static const char *explain_node_rx(const struct share_counts *d)
{
	uint64_t passed = d->missteered + d->unfit + d->sampled;
	uint64_t unseen = d->rx - min_u64(d->rx, d->rx_kernel + passed);
	uint64_t most = max_u64(max_u64(d->missteered, d->unfit), max_u64(d->sampled, unseen));

	if (most == d->missteered)
		return "packets arrive on receive queues where this daemon has no socket";
	if (most == d->unfit)
		return "frames are merged, or longer than this kernel's AF_XDP sockets take";
	if (most == d->sampled)
		return "the load is light, and one packet per flow and second passes the firewall";
	return "packets arrive on an interface without XDP, or arrived before it was in use";
}

static void explain_rx(const struct net *n, const struct share_counts *d, struct net_info *out)
{
	char *why = out->rx_share_why, program[96];
	bool misses_acks = out->ackagg && d->acks >= WINDOW_PACKETS && d->acks_seen < d->acks / 10;

	if (misses_acks && ackagg_find_ahead(n->ackagg, program, sizeof(program)))
		snprintf(out->ahead, sizeof(out->ahead),
			 "ACKs do not reach xbd's program: %s runs first", program);
	if (out->rx_share < 0 || out->rx_share >= LOW_PERCENT)
		return;
	if (out->level < NET_LEVEL_UDP && (n->side == XBD_SIDE_STORE || d->missteered))
		snprintf(why, NET_SHARE_WHY, "%s", explain_node_rx(d));
	else if (n->side == XBD_SIDE_STORE)
		snprintf(why, NET_SHARE_WHY, "%.*s", NET_SHARE_WHY - 1, out->why.text);
	else if (out->ahead[0])
		snprintf(why, NET_SHARE_WHY, "%s", out->ahead);
	else if (!out->ackagg)
		snprintf(why, NET_SHARE_WHY, "no ACK aggregation: %.120s", out->ackagg_why.text);
	else
		snprintf(why, NET_SHARE_WHY, "%s use the UDP socket",
			 misses_acks		      ? "merged ACKs"
			 : out->level < NET_LEVEL_UDP ? "control messages"
						      : "read data and control messages");
}

static const char *explain_tx(const struct net *n, const struct net_info *info)
{
	if (n->side == XBD_SIDE_CLIENT)
		return info->fanout ? "only writes for several remote replicas are fanned out"
				    : "no fan-out";
	if (info->level == NET_LEVEL_UDP)
		return "AF_XDP is not in use";
	if (info->offload_why[OFFLOAD_AF_XDP_BACK][0])
		return "packets sent by AF_XDP do not arrive";
	if (info->rx_share < LOW_PERCENT)
		return "replies leave the way that their requests came";
	return n->data_by_xdp ? "the route back uses another interface, or the firewall refuses"
			      : "data leaves through the UDP socket, which costs less on this NIC";
}

void share_info(const struct net *n, struct net_info *out)
{
	const struct share_counts *from = &n->share.from;
	struct share_counts d;

	out->damaged_xdp = n->count.damaged_xdp;
	out->damaged_udp = n->count.damaged_udp;
	out->damaged_lately = loop_now(n->l) < n->damage_until_ns ? n->damaged_lately : 0;
	out->rx_share = out->tx_share = -1;
	if (!n->has_bpf)
		return;
	d = count_packets(n);
#define X(name) d.name -= from->name;
	SHARE_COUNTS(X)
#undef X
	out->rx_share = percent_of(d.rx_kernel, d.rx);
	out->tx_share = percent_of(d.tx_kernel, d.tx);
	explain_rx(n, &d, out);
	if (out->tx_share >= 0 && out->tx_share < LOW_PERCENT)
		snprintf(out->tx_share_why, NET_SHARE_WHY, "%s", explain_tx(n, out));
}

void share_note_damage(struct net *n, unsigned port, uint64_t packets)
{
	if (loop_now(n->l) >= n->damage_until_ns)
		n->damaged_lately = 0;
	n->damaged_lately += packets;
	n->damage_until_ns = loop_now(n->l) + DAMAGE_NS;
	if (port == SHARE_BY_SOCKET) {
		n->count.damaged_udp += packets;
		return;
	}
	n->count.damaged_xdp += packets;
	xdp_ports_note_damage(n->xdp, port, packets);
}

void net_note_damage(struct net *n)
{
	share_note_damage(n, n->arriving ? n->arriving->link.port : SHARE_BY_SOCKET, 1);
}
