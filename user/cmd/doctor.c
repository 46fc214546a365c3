/* SPDX-License-Identifier: BSD-2-Clause */
/* doctor, detach: the network path of each daemon. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "cluster/daemons.h"
#include "cmd/cli.h"
#include "cmd/host.h"
#include "cmd/key.h"
#include "cmd/status.h"
#include "cmd/survey.h"
#include "cmd/warn.h"
#include "net/attach/detach.h"

/* What helps, by words of the reason that a daemon gives. */
static const struct {
	const char *words, *text;
} remedy[] = {
	{"asked for", "change the setting"},
	{"costs more CPU time",
	 "nothing: UDP is the better choice here. \"node.prefer_xdp = true\" takes XDP anyway"},
	{"was detached", "restart the daemon"},
	{"lacks CAP_", "run the daemon as root, or give it that: under systemd by "
		       "AmbientCapabilities=, and LimitMEMLOCK=infinity for locked memory"},
	{"user namespace", "run the daemon outside of the container, or in one that is privileged"},
	{"security module",
	 "allow the daemon the system call bpf(): \"journalctl -k\" may say what refused it"},
	{"sch_ingress", "install the kernel's modules, or Linux 6.6 or newer"},
	{"the verifier",
	 "report it with this line; until then the daemon works without the program"},
	{"strips VLAN tags", "run the command in brackets; the daemon notices within a second"},
	{"links to other machines",
	 "name the network card that leads to the other hosts: node.interface"},
	{"does not show packets to XDP",
	 "give a virtual machine's card mergeable receive buffers (QEMU: mrg_rxbuf=on)"},
	{"do not arrive there", "restart the daemon; if it happens again, report it with the "
				"card's driver (\"ethtool -i IF\")"},
	{"copies that TC makes",
	 "let UDP packets to the nodes pass: a firewall rule (\"nft list ruleset\"), a TC filter "
	 "or another BPF program (\"bpftool net\") drops them; \"fan_out = false\" if it has to"},
	{"another xbd daemon", "restart the other daemons of this machine with the version of this "
			       "one: it joins them by itself"},
	{"belong to other stores",
	 "each store needs a receive queue of its own: \"ethtool -L IF combined N\" gives the card "
	 "more of them, if it has more"},
	{"that node.queues names", "name queues that the card has, and each for one store only"},
	{"another XDP program",
	 "if nobody needs that program, take it off and restart the daemon: \"bpftool net\" shows "
	 "it, \"ip link set IF xdp off\" or \"bpftool link detach id ID\" removes it"},
	{"cannot join the XDP programs",
	 "if nobody needs them, take them off and restart the daemon: \"xdp-loader status\" shows "
	 "them, \"xdp-loader unload IF --all\" removes them"},
};

/* What each level of the network path needs, if the reason is none of these. */
static const struct {
	const char *name, *text;
} advice[] = {
	{"xdp-native-zerocopy",
	 "use an MTU of at most 3046, and a NIC whose driver has AF_XDP zero-copy, such as mlx5, "
	 "ice, i40e, ixgbe, igc; or virtio from Linux 6.11 on, in QEMU with "
	 "iommu_platform=on,disable-legacy=on"},
	{"xdp-native-copy", "needs a driver with XDP, LRO off (ethtool -K IF lro off), and an MTU "
			    "that the driver takes with XDP"},
	{"xdp-generic-copy", "needs a kernel with AF_XDP (CONFIG_XDP_SOCKETS)"},
	{"fold-xdp", "needs a driver with XDP, LRO off (ethtool -K IF lro off), and an MTU that "
		     "the driver takes with XDP"},
	{"fold-tc", "needs all nodes behind one interface (export.listen)"},
	{"fan-out", "needs all nodes behind one interface (export.listen)"},
	{"relay-tc", "needs TC programs on the interface that leads to the exporting host"},
};

static const char *what_to_do(const char *rung, const char *why)
{
	for (size_t i = 0; i < sizeof(remedy) / sizeof(remedy[0]); i++)
		if (strstr(why, remedy[i].words))
			return remedy[i].text;
	for (size_t i = 0; i < sizeof(advice) / sizeof(advice[0]); i++)
		if (!strcmp(advice[i].name, rung))
			return advice[i].text;
	return "";
}

/* Add "advice" to each level of the network path that is not in use. */
static void add_advice(json_t *rungs)
{
	json_t *r;
	size_t i;

	json_array_foreach(rungs, i, r)
	{
		if (daemon_true(r, "used"))
			continue;
		json_object_set_new(
			r, "advice",
			json_string(what_to_do(daemon_text(r, "name"), daemon_text(r, "why"))));
	}
}

static void print_rungs(const json_t *rungs)
{
	json_t *r;
	size_t i;

	json_array_foreach((json_t *)rungs, i, r)
	{
		printf("  %-16s  %-20s %s%s\n", daemon_text(r, "part"), daemon_text(r, "name"),
		       daemon_true(r, "used") ? "in use" : "no: ", daemon_text(r, "why"));
		if (!daemon_true(r, "used"))
			printf("  %-16s  %-20s -> %s\n", "", "", daemon_text(r, "advice"));
	}
}

/* Print the keys that a daemon accepts, and whether it receives packets with others. */
static void print_keys(const json_t *net)
{
	long long refused = daemon_number(net, "unauthentic");
	const json_t *k;
	size_t i;

	json_array_foreach(json_object_get(net, "keys"), i, k)
	{
		printf("  %-16s  %lld, fingerprint %s%s\n", "key", daemon_number(k, "id"),
		       daemon_text(k, "fingerprint"), daemon_true(k, "signs") ? ", in use" : "");
	}
	if (refused)
		printf("  %-16s  %lld packets refused: strangers, or a machine with another key "
		       "file\n"
		       "  %-16s  -> \"xbd key status\" compares the nodes; it is in order after a "
		       "rotation\n",
		       "key", refused, "");
}

/* A card spreads packets over its receive queues, whichever store they are for. */
static void print_steering(const json_t *net)
{
	if (*daemon_text(net, "steering"))
		printf("  %-16s  packets for this store come on queues that are not its own, and "
		       "go "
		       "on by the UDP socket (%lld so far)\n"
		       "  %-16s  -> \"%s\", if the card has such rules\n",
		       "receiving", daemon_number(net, "other_queue"), "",
		       daemon_text(net, "steering"));
}

/* What the firewall of the daemon's host does not see; "" = it sees everything. */
static const char *firewall_text(const json_t *net)
{
	if (!strncmp(daemon_text(net, "mode"), "xdp", 3))
		return "XDP runs before the firewall, which sees the first packet of each flow and "
		       "then "
		       "one a second: rules on addresses and ports hold within 2 s, rules on "
		       "single "
		       "packets or rates do not";
	if (daemon_true(net, "fan_out") || daemon_true(net, "fold"))
		return "BPF programs copy writes behind the firewall and take acknowledgements "
		       "before it";
	return "";
}

static void print_firewall(const json_t *net)
{
	if (*firewall_text(net))
		printf("  %-16s  %s\n", "firewall", firewall_text(net));
	if (daemon_number(net, "not_allowed"))
		printf("  %-16s  %lld packets refused: their source is not in node.allow\n"
		       "  %-16s  -> it must name the exporting hosts and the other nodes\n",
		       "sources", daemon_number(net, "not_allowed"), "");
}

static void print_broken_offloads(const json_t *net)
{
	const json_t *why;
	size_t i;

	json_array_foreach(json_object_get(net, "broken_offloads"), i, why)
	{
		printf("  %-16s  not used: %s\n"
		       "  %-16s  -> this only costs CPU time; update the driver or firmware of the "
		       "sender's NIC, or let its kernel segment (\"ethtool -K IF "
		       "tx-udp-segmentation off\")\n",
		       "offload", json_string_value(why), "");
	}
}

/* Nodes that an export cannot reach because of their keys. */
static void print_strangers(const json_t *answer)
{
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(answer, "nodes"), i, node)
	{
		if (*daemon_text(node, "keys"))
			printf("  %-16s  node %s runs, but %s\n", "key", daemon_text(node, "name"),
			       daemon_text(node, "keys"));
	}
}

/* How long fragments can be on the way to each node, and what would allow longer ones. */
static void print_paths(const json_t *answer)
{
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(answer, "nodes"), i, node)
	{
		const char *why = daemon_text(node, "frag_why");

		printf("  %-16s  %-20s fragments of %lld bytes%s%s\n", "way to node",
		       daemon_text(node, "name"), daemon_number(node, "frag_len"), *why ? ": " : "",
		       why);
		if (*why && daemon_number(node, "frag_len") < 4096)
			printf("  %-16s  %-20s -> an MTU of 4244 or more on all interfaces and "
			       "switches between lets a block travel in one packet\n",
			       "", "");
	}
}

/* Paths between nodes on which an export's relayed writes or repairs are lost. */
static void print_relay(const json_t *answer)
{
	const json_t *node, *other;
	bool any = false;
	size_t i, k;

	json_array_foreach(json_object_get(answer, "nodes"), i, node)
	{
		json_array_foreach(json_object_get(node, "cannot_reach"), k, other)
		{
			printf("  %-16s  node %s cannot reach node %s: the last writes or "
			       "repairs between them were lost\n",
			       "relay", daemon_text(node, "name"), json_string_value(other));
			any = true;
		}
	}
	if (any)
		printf("  %-16s  -> let the nodes send UDP to each other's ports, with the MTU "
		       "that this host uses; until then writes and resync avoid these paths and "
		       "may be slower\n",
		       "");
}

/* What this machine lacks of what xbd host apply has set up. */
static void add_host(const struct cli *c, const json_t *daemons, json_t *out)
{
	json_t *problems = host_find_problems(c, daemons), *p;
	size_t i;

	if (json_array_size(problems) && !c->line.json)
		puts("this machine (xbd host)");
	json_array_foreach(problems, i, p)
	{
		if (!c->line.json)
			printf("  %s\n  -> %s\n", daemon_text(p, "what"), daemon_text(p, "advice"));
	}
	if (json_array_size(problems))
		json_array_append_new(out, json_pack("{s:s, s:s, s:O}", "kind", "host", "name", "",
						     "problems", problems));
	json_decref(problems);
}

static void add_identities(struct cli *c, json_t *warnings, json_t *out)
{
	json_t *found = json_array();

	survey_identities(c, found);
	json_array_extend(warnings, found);
	if (json_array_size(found))
		json_array_append_new(out, json_pack("{s:s, s:s, s:O}", "kind", "cluster", "name",
						     "", "warnings", found));
	json_decref(found);
}

int cmd_doctor(struct cli *c)
{
	const char *problem = NULL, *name = c->line.nargs ? c->line.arg[0] : NULL;
	json_t *daemons = daemons_ask(c->conf.run_dir, "status", name, &problem),
	       *out = json_array(), *d, *warnings;
	size_t i;

	key_explain(c, daemons);
	json_array_foreach(daemons, i, d)
	{
		json_t *net = json_object_get(json_object_get(d, "answer"), "net");
		json_t *rungs = json_object_get(net, "rungs");

		add_advice(rungs);
		if (!c->line.json) {
			printf("%s %s%s%s\n", daemon_text(d, "kind"), daemon_text(d, "name"),
			       rungs ? "" : ": ", rungs ? "" : daemon_text(d, "error"));
			print_rungs(rungs);
			print_steering(net);
			print_broken_offloads(net);
			print_firewall(net);
			print_keys(net);
			print_strangers(json_object_get(d, "answer"));
			print_paths(json_object_get(d, "answer"));
			print_relay(json_object_get(d, "answer"));
		}
		json_array_append_new(
			out, json_pack("{s:s, s:s, s:s, s:O?, s:O?, s:O?, s:O?}", "kind",
				       daemon_text(d, "kind"), "name", daemon_text(d, "name"),
				       "firewall", firewall_text(net), "broken_offloads",
				       json_object_get(net, "broken_offloads"), "rungs", rungs,
				       "keys", json_object_get(net, "keys"), "nodes",
				       json_object_get(json_object_get(d, "answer"), "nodes")));
	}
	if (!json_array_size(daemons) && !c->line.json)
		printf("no daemon of xbd has a control socket in %s: start one and ask again\n",
		       c->conf.run_dir);
	if (!name)
		add_host(c, daemons, out);
	warnings = warn_all(daemons);
	if (!name)
		add_identities(c, warnings, out);
	if (!c->line.json)
		status_print_warnings(warnings);
	json_decref(warnings);
	json_decref(daemons);
	if (c->line.json)
		return cli_json(out);
	json_decref(out);
	return CMD_OK;
}

/* ctx: a list for --json, or NULL. */
static void tell_detached(void *ctx, const char *program, const char *interface)
{
	if (ctx)
		json_array_append_new(
			ctx, json_pack("{s:s, s:s}", "interface", interface, "program", program));
	else
		printf("%s: %s detached\n", interface, program);
}

int cmd_detach(struct cli *c)
{
	const char *dir = c->conf.node.pin_dir;
	json_t *list = c->line.json ? json_array() : NULL;
	int n = net_detach_programs(tell_detached, list), pins;

	if (n < 0)
		json_decref(list);
	if (n == -EPERM)
		return cli_fail(c, "no permission to look at BPF programs: run it as root");
	if (n < 0)
		return cli_fail(c, "cannot take the programs off the network interfaces: %s",
				xbd_strerror(n));
	pins = dir[0] ? net_unpin_maps(dir) : 0;
	if (list)
		return cli_json(json_pack("{s:o, s:i}", "detached", list, "maps_removed", pins));
	if (pins)
		printf("%s: %d maps removed\n", dir, pins);
	if (!n && !pins)
		puts("nothing of xbd is attached here");
	return CMD_OK;
}
