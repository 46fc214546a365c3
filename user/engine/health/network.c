/* SPDX-License-Identifier: BSD-2-Clause */
/* Diagnosis of a daemon's datapath and network. Most findings only cost performance: notes. */
#include <string.h>

#include "engine/core/path_choice.h"
#include "engine/health/diagnose.h"

static enum finding_code generic_code(const char *mode)
{
	static const struct {
		const char *mode;
		enum finding_code code;
	} codes[] = {
		{"xdp-native-zerocopy", FINDING_ZEROCOPY_UNAVAILABLE},
		{"xdp-native-copy", FINDING_NATIVE_XDP_UNAVAILABLE},
		{"fold-xdp", FINDING_NATIVE_XDP_UNAVAILABLE},
		{"fold-tc", FINDING_TC_UNAVAILABLE},
		{"fan-out", FINDING_TC_UNAVAILABLE},
	};

	for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++)
		if (!strcmp(codes[i].mode, mode))
			return codes[i].code;
	return FINDING_AF_XDP_UNAVAILABLE;
}

enum finding_code diagnose_rung(const struct rung_status *rung)
{
	return rung->code ? rung->code : generic_code(rung->name);
}

/* A mode that the configuration selects needs no explanation. */
static void note_mode(struct findings *l, const char *in_use, const char *better,
		      enum finding_code code, const char *why)
{
	if (*why && code != FINDING_MODE_CONFIGURED)
		findings_add(l, code ? code : generic_code(better),
			     &(struct finding_args){.context = in_use, .cause = why});
}

static enum finding_code find_fault(const struct path_status *a)
{
	if (!strcmp(a->condition, "silent"))
		return a->unrouted ? FINDING_PATH_UNROUTED : FINDING_PATH_SILENT;
	if (!strcmp(a->condition, "foreign"))
		return FINDING_PATH_FOREIGN;
	if (!strcmp(a->condition, "slow"))
		return FINDING_PATH_SLOW;
	return strcmp(a->condition, "lossy") ? FINDING_NONE : FINDING_PATH_LOSSY;
}

/* On the address in use, the volume's own load may cause the loss. */
static enum health health_of_path(const struct path_status *a)
{
	enum finding_code code = find_fault(a);

	if (code == FINDING_PATH_LOSSY && !a->used && a->loss_percent >= PATH_UNUSABLE_PERCENT)
		return HEALTH_DEGRADED;
	return finding_table[code].severity;
}

enum health health_of_paths(const struct daemon_status *s)
{
	enum health worst = HEALTH_GOOD;

	FOR_EACH (p, s->nodes)
		FOR_EACH (a, p->paths)
			worst = health_worse(worst, health_of_path(a));
	return worst;
}

static void check_address(struct findings *l, const struct peer_status *p,
			  const struct path_status *a)
{
	struct finding *f = NULL;

	if (find_fault(a))
		f = findings_add(l, find_fault(a),
				 &(struct finding_args){.node = p->name,
							.address = a->address,
							.n = NUMBER(a->loss_percent)});
	if (f)
		f->level = health_of_path(a);
	if (a->used && p->avoided_port)
		FINDINGS_ADD(l, PATH_AVOIDED, .node = p->name, .address = a->address,
			     .n = NUMBER(p->avoided_port));
}

void diagnose_paths(struct findings *l, const struct report *r)
{
	findings_about(l, r->kind, r->name, HEALTH_NOTE);
	FOR_EACH (p, r->status->nodes)
		FOR_EACH (a, p->paths)
			check_address(l, p, a);
}

static void check_packet_sizes(struct findings *l, const struct daemon_status *s, bool only_lossy)
{
	FOR_EACH (why, s->net.broken_offloads)
		FINDINGS_ADD(l, OFFLOAD_BROKEN, .reason = *why);
	FOR_EACH (p, s->nodes)
		if (only_lossy ? p->frag_lost && p->frag_len
			       : *p->frag_why && p->frag_len < XBD_BLOCK_SIZE)
			FINDINGS_ADD(l, PATH_MTU_LOW, .node = p->name, .n = NUMBER(p->frag_len),
				     .reason = p->frag_why);
}

static void check_arrivals(struct findings *l, const struct net_status *net)
{
	if (*net->ahead)
		FINDINGS_ADD(l, PROGRAM_AHEAD, .cause = net->ahead);
	if (net->damaged_xdp || net->damaged_udp)
		FINDINGS_ADD(l, PACKETS_DAMAGED, .n = NUMBER(net->damaged_xdp),
			     .m = NUMBER(net->damaged_udp));
}

void diagnose_datapath(struct findings *l, const struct report *r)
{
	const struct net_status *net = &r->status->net;
	const char *better = "";

	findings_about(l, r->kind, r->name, HEALTH_NOTE);
	FOR_EACH (rung, net->rungs)
		if (!rung->used && !strcmp(rung->part, "receiving"))
			better = rung->name;
	if (!r->export) /* UDP is normal for an export */
		note_mode(l, net->mode, better, net->code, net->why);
	if (net->fold)
		note_mode(l, "ACKs aggregated by TC, not XDP", "fold-xdp", net->fold_xdp_code,
			  net->fold_xdp_why);
	else
		note_mode(l, "no ACK aggregation", "fold-tc", net->fold_code, net->fold_why);
	note_mode(l, net->fan_out ? "no fan-out to some replicas" : "no fan-out", "fan-out",
		  net->fan_out_code, net->fan_out_why);
	check_arrivals(l, net);
	check_packet_sizes(l, r->status, true);
}

enum finding_code diagnose_firewall(const struct net_status *net)
{
	if (!strncmp(net->mode, "xdp", 3))
		return FINDING_FIREWALL_AFTER_XDP;
	return net->fan_out || net->fold ? FINDING_FIREWALL_BYPASSED : FINDING_NONE;
}

void diagnose_network(struct findings *l, const struct report *r)
{
	const struct net_status *net = &r->status->net;

	findings_about(l, r->kind, r->name, HEALTH_NOTE);
	if (*net->steering)
		FINDINGS_ADD(l, PACKETS_MISSTEERED, .n = NUMBER(net->other_queue),
			     .other = net->steering);
	if (diagnose_firewall(net))
		findings_add(l, diagnose_firewall(net), &(struct finding_args){0});
	check_arrivals(l, net);
	if (net->not_allowed)
		FINDINGS_ADD(l, PACKETS_NOT_ALLOWED, .n = NUMBER(net->not_allowed));
	if (net->unauthentic)
		FINDINGS_ADD(l, PACKETS_UNAUTHENTIC, .n = NUMBER(net->unauthentic));
	diagnose_paths(l, r);
	check_packet_sizes(l, r->status, false);
	FOR_EACH (p, r->status->nodes)
		FOR_EACH (other, p->cannot_reach)
			FINDINGS_ADD(l, NODES_PARTITIONED, .node = p->name, .other = *other);
}
