/* SPDX-License-Identifier: BSD-2-Clause */
/* What all ports of a store have counted, and the one level that status shows for them. */
#include <stdio.h>
#include <string.h>

#include "base/time.h"
#include "sys/net/af_xdp/xdp_private.h"
#include "sys/net/netlink/link.h"

bool xdp_ports_is_detached(const struct xdp_ports *s)
{
	struct link_info link;

	for (unsigned i = 0; i < s->ports.n; i++)
		if (s->port[i].xdp && !xdp_prog_attached(s->port[i].xdp->prog))
			return !link_read(s->ports.at[i].port.index, &link);
	return s->detached;
}

void xdp_ports_counters(const struct xdp_ports *s, uint64_t *out)
{
	for (unsigned v = 0; v < XBD_V_END; v++)
		out[v] += s->closed[v];
	EACH_PORT(s, port)
	store_entry_counters(port->xdp->entry, out);
}

/* A level that has failed lately: how, and when it is tried again. */
static void explain_failure(const struct xdp_ports *s, struct xdp_info *out)
{
	uint64_t now = loop_now(s->l), left = s->retry.at_ns > now ? s->retry.at_ns - now : 0;
	struct reason *why = &out->level_why[s->best - 1];

	EXPLAIN(why, NONE, "%.180s; retrying in %llu s", s->failed.text,
		(unsigned long long)(left / NS_S));
	why->code = s->failed.code;
	out->why = *why;
}

void xdp_ports_info(const struct xdp_ports *s, struct xdp_info *out)
{
	memset(out, 0, sizeof(*out));
	out->level = NET_LEVEL_UDP;
	out->why = s->why;
	for (unsigned i = 0; i < s->ports.n; i++) {
		const struct xdp_info *one = &s->port[i].info;

		if (s->ports.at[i].port.index &&
		    (out->level == NET_LEVEL_UDP || (s->port[i].xdp && one->level > out->level)))
			*out = *one;
	}
	for (unsigned i = 0; i < s->ports.n && out->level < NET_LEVEL_UDP; i++)
		if (!s->port[i].xdp && s->ports.at[i].port.index)
			EXPLAIN(&out->why, NONE, "no XDP on %s: %.200s", s->ports.at[i].port.name,
				s->port[i].info.why.text);
	for (enum net_level m = 0; m < NET_LEVEL_XDP_GENERIC && s->ports.why.text[0]; m++)
		out->level_why[m] = s->ports.why;
	if (out->level == NET_LEVEL_XDP_GENERIC && s->ports.why.text[0])
		out->why = s->ports.why;
	if (s->failed.text[0] && s->best)
		explain_failure(s, out);
	if (!xdp_ports_is_detached(s))
		return;
	out->level = NET_LEVEL_UDP;
	out->multibuf = false;
	EXPLAIN(&out->why, BPF_DETACHED,
		"the XDP program was detached: a restart attaches it again");
}
