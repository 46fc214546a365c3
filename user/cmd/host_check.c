/* SPDX-License-Identifier: BSD-2-Clause */
/* host check: tests XDP on the NICs that lead to a node. */
#include <stdlib.h>

#include "base/plural.h"
#include "base/version.h"
#include "cmd/host.h"
#include "ops/host/check.h"
#include "sys/io/clock.h"
#include "sys/keys/keys.h"
#include "sys/config/nets.h"

#define SECONDS_DEFAULT 60u
#define SECONDS_SHORT	20u
#define PEERS_TRIED	3u

static const char *const levels[] = {
#define X(name, text) text,
	NET_LEVELS(X)
#undef X
};
static const char *const verdicts[] = {[TRIAL_UNTESTED] = "untested",
				       [TRIAL_UNSUPPORTED] = "unsupported",
				       [TRIAL_PASSED] = "passed",
				       [TRIAL_FAILED] = "failed"};

struct run {
	struct nics nics;
	struct host_check check;
	struct xbd_keyring keys;
	char peer[XBD_ADDR_TEXT + XBD_NAME_MAX];
	bool is_short;
	unsigned seconds;
};

/* On standard error, so that it comes before the link drops, also with --json. */
static void tell_line(void *ctx, const char *line)
{
	cli_note("%s", line + (line[0] == '#' ? 2 : 0));
}

static json_t *tally_json(const struct tally *t)
{
	return json_pack("{s:i, s:i, s:i, s:i, s:i}", "sent", t->sent, "lost", t->lost,
			 "replies_by_xdp", t->by_xdp, "replies_damaged", t->damaged_in,
			 "requests_damaged", t->damaged_out);
}

static json_t *result_json(enum net_level level, const struct trial_result *r)
{
	json_t *queues = json_array(), *lengths = json_array();

	for (unsigned q = 0; q < XBD_QUEUES_MAX; q++)
		if (r->queues >> q & 1)
			json_array_append_new(queues, json_integer(q));
	for (unsigned i = 0; i < TRIAL_LENGTHS; i++)
		PACK_ITEM(lengths, "{s:i, s:o, s:o}", "bytes", trial_lengths[i], "sent_by_socket",
			  tally_json(&r->in[i]), "sent_by_xdp", tally_json(&r->out[i]));
	return json_pack("{s:s, s:s, s:s, s:o, s:I, s:I, s:I, s:o, s:o, s:o}", "mode",
			 levels[level], "verdict", verdicts[r->verdict], "why", r->why, "queues",
			 queues, "bind_link_down_ms", (json_int_t)r->bind_down_ms, "pinned_bytes",
			 (json_int_t)r->pinned_bytes, "cpu_ns", (json_int_t)r->cpu_ns, "lengths",
			 lengths, "other_traffic", tally_json(&r->ordinary), "other_traffic_unread",
			 tally_json(&r->unread));
}

static json_t *port_json(const struct port_check *p)
{
	const struct nic_identity *id = &p->record.identity;

	return json_pack("{s:s, s:s, s:s, s:s, s:i, s:i, s:o, s:s, s:s, s:[o, o]}", "name",
			 p->port.name, "driver", id->driver, "firmware", id->firmware, "kernel",
			 id->kernel, "mtu", p->port.mtu, "queues", p->port.queues,
			 "attach_link_down_ms", number_json(p->attach_down_ms), "best_mode",
			 levels[nic_record_level(&p->record)], "evidence", p->record.evidence,
			 "modes", result_json(0, &p->level[0]), result_json(1, &p->level[1]));
}

static void print_result(FILE *f, enum net_level level, const struct trial_result *r,
			 uint64_t udp_ns)
{
	int queues = __builtin_popcountll(r->queues);

	fprintf(f, "  %-20s %s", levels[level], verdicts[r->verdict]);
	if (r->verdict == TRIAL_PASSED)
		fprintf(f,
			" on %d queue%s; %s pinned for each; %.1f us of CPU time per probe, UDP "
			"%.1f\n",
			queues, PLURAL(queues), SIZE_TEXT(r->pinned_bytes), (double)r->cpu_ns / 1e3,
			(double)udp_ns / 1e3);
	else
		fprintf(f, ": %s\n", r->why);
}

static void print_ports(FILE *f, const struct run *r)
{
	for (const struct port_check *p = r->check.port; p < r->check.port + r->check.n; p++) {
		fprintf(f, "%s (%s, MTU %u), against %s:\n", p->port.name,
			p->record.identity.driver, p->port.mtu, r->peer);
		for (enum net_level level = 0; level < 2; level++)
			print_result(f, level, &p->level[level], r->check.trial.control.cpu_ns);
		if (p->level[NET_LEVEL_XDP_COPY].verdict != TRIAL_UNTESTED)
			fprintf(f, "  best mode allowed: %s\n",
				levels[nic_record_level(&p->record)]);
	}
}

static json_t *run_json(const struct run *r)
{
	json_t *ports = json_array();

	for (unsigned i = 0; i < r->check.n; i++)
		json_array_append_new(ports, port_json(&r->check.port[i]));
	return json_pack("{s:s, s:s, s:b, s:o, s:o}", "version", XBD_VERSION_TEXT, "peer", r->peer,
			 "peer_checks_pattern", true, "control",
			 result_json(NET_LEVEL_UDP, &r->check.trial.control), "ports", ports);
}

static int run_against(struct run *r, const struct sockaddr_storage *node, const char *name)
{
	snprintf(r->peer, sizeof(r->peer), "%s", name);
	r->check = (struct host_check){
		.is_short = r->is_short,
		.trial = {.node = *node,
			  .keys = &r->keys,
			  .frames = r->nics.conf->node.frames,
			  .end_ms = clock_now_ms() + r->seconds * 1000ll},
	};
	return host_check_run(&r->nics, &r->check);
}

/* -ENOENT = none is on another host. */
static int run_against_any(struct run *r, const struct nodes *nodes)
{
	unsigned tried = 0;
	int err = -ENOENT;

	for (size_t i = 0; i < nodes->n && err && err != -EPERM && tried < PEERS_TRIED; i++) {
		struct sockaddr_storage at;

		node_address(&nodes->node[i], &at);
		if (is_own_address(&at, sizeof(at)))
			continue;
		err = run_against(r, &at, nodes->node[i].name);
		tried++;
	}
	return err;
}

static struct run *open_run(struct cli *c, const struct xbd_conf *conf, bool is_short)
{
	struct run *r = calloc(1, sizeof(*r));

	if (!r)
		return NULL;
	r->nics = (struct nics){.conf = conf, .config = c->line.config, .tell = tell_line};
	r->is_short = is_short;
	r->seconds = is_short ? SECONDS_SHORT : SECONDS_DEFAULT;
	return r;
}

static int load_keys(struct run *r)
{
	return keys_load(r->nics.conf->key_file, &r->keys, r->nics.why, sizeof(r->nics.why));
}

static void close_run(struct run *r)
{
	explicit_bzero(&r->keys, sizeof(r->keys));
	free(r);
}

void host_check_briefly(struct cli *c, const struct xbd_conf *conf, const struct nodes *nodes)
{
	struct run *r = open_run(c, conf, true);
	struct nic_wishes wanted;
	int err;

	if (!r)
		return;
	nics_list_wishes(&r->nics, &wanted);
	err = wanted.n ? load_keys(r) ?: run_against_any(r, nodes) : 0;
	if (err == -ENOENT)
		cli_note(
			"once another server has joined, \"xbd host check\" tests this host's NICs "
			"for zero-copy mode");
	else if (err)
		cli_note("the NICs were not tested against %s: %s; repeat that with \"xbd host "
			 "check\"",
			 r->peer, r->nics.why);
	else
		print_ports(cli_steps(c), r);
	close_run(r);
}

/* 0, or CMD_FAILED after a message. */
static int run_command(struct cli *c, struct run *r)
{
	const char *peer = cmd_opt(&c->line, "peer");
	AUTO(nodes) nodes = {0};
	const struct meta_node *node;
	struct sockaddr_storage at;
	int err = load_keys(r);

	if (err)
		return cli_error(c, err, "%s", r->nics.why);
	if (peer && !text_addr(peer, XBD_PORT, &at, NULL, NULL, 0)) {
		err = run_against(r, &at, peer);
	} else if (cli_open(c) || cli_result(c, nodes_load(&c->cluster, &nodes))) {
		return CMD_FAILED;
	} else if (!peer) {
		err = run_against_any(r, &nodes);
	} else if ((node = nodes_find(&nodes, peer))) {
		node_address(node, &at);
		err = run_against(r, &at, peer);
	} else {
		return cli_error(c, -XBD_ENOTFOUND, "--peer: no node %s; see \"xbd node list\"",
				 peer);
	}
	if (err == -ENOENT)
		return cli_error(
			c, -XBD_ENOTFOUND,
			"no node on another host is registered: give an address with --peer");
	if (err == -EPERM)
		return cli_error(c, err, "%s", r->nics.why);
	return err ? cli_error(c, err, "node %s: %s", r->peer, r->nics.why) : 0;
}

/* Fails if a mode has failed, or if nothing could be tested. */
static int judge_run(const struct run *r)
{
	bool has_passed = false;

	for (const struct port_check *p = r->check.port; p < r->check.port + r->check.n; p++) {
		if (p->level[0].verdict == TRIAL_FAILED || p->level[1].verdict == TRIAL_FAILED)
			return CMD_FAILED;
		has_passed |= p->level[NET_LEVEL_XDP_COPY].verdict == TRIAL_PASSED;
	}
	return has_passed ? CMD_OK : CMD_FAILED;
}

int cmd_host_check(struct cli *c)
{
	struct run *r = open_run(c, &c->conf, cmd_opt(&c->line, "short"));
	int err;

	if (!r)
		return cli_error(c, -ENOMEM, "out of memory");
	r->seconds = (unsigned)cmd_opt_number(&c->line, "seconds", r->seconds);
	process_catch_stop();
	err = run_command(c, r);
	if (!err && !r->check.n)
		err = cli_fail(c,
			       "no port that leads to %s has XDP attached; without --short, the "
			       "check attaches it for the test",
			       r->peer);
	if (!err) {
		if (c->line.json)
			cli_json(c, run_json(r));
		else
			print_ports(cli_steps(c), r);
		err = judge_run(r);
	}
	close_run(r);
	return err;
}
