/* SPDX-License-Identifier: BSD-2-Clause */
/* cluster set, cluster readdress, cluster recover */
#include <arpa/inet.h>

#include "cmd/cluster.h"
#include "cmd/unit.h"
#include "control/query/revision.h"
#include "ops/members/nodes.h"

int cmd_cluster_set(struct cli *c)
{
	struct host_change change = {.name = cmd_opt(&c->line, "name")};
	const char *name = c->line.arg[0];
	AUTO(site) s = {0};
	const json_t *host;
	int err = cli_open_site(c, &s) ?: cli_check_name(c, name, "host name");

	err = err ?: cli_read_place(c, &change.rack, &change.zone);
	if (!err && !change.name && !change.rack && !change.zone)
		err = cli_usage(c, "give --name, --rack or --zone");
	if (!err && change.name)
		err = cli_check_name(c, change.name, "host name");
	if (err || (err = cli_site_result(c, &s, members_change_host(&s, name, &change))))
		return err;
	name = change.name ?: name;
	host = roster_find(s.roster, "name", name) ?: roster_find(s.roster, "former_name", name);
	cli_print(c, "host %s: rack %s, zone %s\n", get_text(host, "name"),
		  *get_text(host, "rack") ? get_text(host, "rack") : "none",
		  *get_text(host, "zone") ? get_text(host, "zone") : "none");
	return cli_pack(c, "{s:s, s:s, s:s}", "name", get_text(host, "name"), "rack",
			get_text(host, "rack"), "zone", get_text(host, "zone"));
}

struct addresses_given {
	char own[INET6_ADDRSTRLEN];
	struct host_move move;
};

static void addresses_given_free(struct addresses_given *a)
{
	json_decref(a->move.others);
}

/* In the form that the roster has. */
static int read_address(struct cli *c, const char *option, const char *text,
			char out[INET6_ADDRSTRLEN])
{
	int family = strchr(text, ':') ? AF_INET6 : AF_INET;
	struct in6_addr addr = IN6ADDR_ANY_INIT;

	if (inet_pton(family, text, &addr) != 1 || IN6_IS_ADDR_UNSPECIFIED(&addr) ||
	    (family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&addr)))
		return cli_usage(c, "--%s: \"%s\" is not an IP address of a host, without a port",
				 option, text);
	inet_ntop(family, &addr, out, INET6_ADDRSTRLEN);
	return 0;
}

static int read_move(struct cli *c, struct addresses_given *a)
{
	const char *listen = cmd_opt(&c->line, "listen"), *list = cmd_opt(&c->line, "also");
	char word[2 * INET6_ADDRSTRLEN + 2], old[INET6_ADDRSTRLEN], new[INET6_ADDRSTRLEN];

	if (listen && read_address(c, "listen", listen, a->own))
		return CMD_USAGE;
	a->move = (struct host_move){.address = listen ? a->own : NULL, .others = json_object()};
	while (list_next(&list, word, sizeof(word))) {
		char *second = strchr(word, '=');

		if (!second)
			return cli_usage(c, "--also: expected OLD=NEW, not \"%s\"", word);
		*second++ = 0;
		if (read_address(c, "also", word, old) || read_address(c, "also", second, new))
			return CMD_USAGE;
		if (!site_has_address(new))
			return cli_error(c, -EINVAL,
					 "--also: this host does not have the address %s", new);
		json_object_set_new(a->move.others, old, json_string(new));
	}
	return 0;
}

/* The agent may be waiting for an etcd that is gone. */
static int finish_move(struct cli *c, struct site *s)
{
	return cli_result(c, unit_start(&c->cluster, "restart", "xbd-agent", NULL))
		       ?: cli_site_result(c, s, members_await_move(s));
}

static bool note_if_outdated(struct site *s)
{
	bool is_outdated =
		!site_connect(s) && revision_check(&s->cl, NULL) == -ERR_METADATA_OUTDATED;

	if (is_outdated)
		cli_note("the stores know of later changes: run \"xbd meta rebuild\"");
	return is_outdated;
}

int cmd_cluster_recover(struct cli *c)
{
	bool from_backup = cmd_opt(&c->line, "from-backup");
	AUTO(addresses_given) a = {0};
	AUTO(site) s = {0};
	int err = cli_open_site(c, &s) ?: read_move(c, &a) ?: cli_lock_host(c);

	err = err ?: cli_site_result(c, &s, members_recover(&s, &a.move, &from_backup));
	if (err || (err = finish_move(c, &s)))
		return err;
	cli_print(c, "this host is the only voter, with the metadata from %s\n",
		  from_backup ? SITE_BACKUP : "its etcd");
	if (a.move.address)
		cli_print(c,
			  "next, on each other host: xbd cluster readdress --listen ITS-ADDRESS "
			  "--peer %s\n",
			  a.own);
	else
		cli_print(c, "next: join a replacement for each lost host, or remove it\n");
	return cli_pack(c, "{s:b, s:b}", "from_backup", from_backup, "outdated",
			note_if_outdated(&s));
}

int cmd_cluster_readdress(struct cli *c)
{
	const char *given = cmd_opt(&c->line, "peer");
	char peer[INET6_ADDRSTRLEN];
	AUTO(addresses_given) a = {0};
	bool has_recovered;
	AUTO(site) s = {0};
	int err = cli_open_site(c, &s) ?: read_move(c, &a);

	if (!err && !a.move.address)
		err = cli_usage(c, "give the new address with --listen");
	if (!err && given)
		err = read_address(c, "peer", given, peer);
	err = err ?: cli_lock_host(c);
	err = err
		      ?: cli_site_result(c, &s,
					 members_readdress(&s, &a.move, given ? peer : NULL,
							   &has_recovered));
	err = err ?: finish_move(c, &s) ?: cli_site_result(c, &s, own_nodes_check_addresses(&s));
	if (err)
		return err;
	cli_print(c, "host %s and its nodes are at %s\n", get_text(s.self, "name"), a.own);
	return cli_pack(c, "{s:s, s:s, s:b, s:b}", "name", get_text(s.self, "name"), "address",
			a.own, "recovered", has_recovered, "outdated", note_if_outdated(&s));
}
