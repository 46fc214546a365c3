/* SPDX-License-Identifier: BSD-2-Clause */
/* cluster init, cluster join: from an installed package to a running member */
#include <arpa/inet.h>

#include "cmd/cluster.h"
#include "cmd/host.h"
#include "ops/setup/member.h"

#define INIT_USES 5u

static int read_address(struct cli *c, struct newcomer *n)
{
	const char *text = cmd_opt(&c->line, "listen");
	int family = text && strchr(text, ':') ? AF_INET6 : AF_INET;
	char first[XBD_ADDR_TEXT], why[CMD_WHY_MAX];
	struct in6_addr addr = IN6ADDR_ANY_INIT;

	if (text && strchr(text, ',')) {
		if (addresses_split(text, first, n->more, why, sizeof(why)))
			return cli_usage(c, "--listen: %s", why);
		text = first;
	}
	if (text && (inet_pton(family, text, &addr) != 1 || IN6_IS_ADDR_UNSPECIFIED(&addr) ||
		     (family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&addr))))
		return cli_usage(c, "--listen: must be an IP address of this host, without a port");
	if (text)
		inet_ntop(family, &addr, n->address, sizeof(n->address));
	return 0;
}

static int read_newcomer(struct cli *c, unsigned first_disk, struct newcomer *n)
{
	bool is_witness = cmd_opt(&c->line, "vote-only");

	*n = (struct newcomer){
		.disks = c->line.arg + first_disk,
		.ndisks = c->line.nargs - first_disk,
		.file_size = cmd_opt_size(&c->line, "size", 0),
		.force = cmd_opt(&c->line, "force"),
		.quick = cmd_opt(&c->line, "quick"),
		.replace = cmd_opt(&c->line, "replace"),
		.any_mtu = cmd_opt(&c->line, "any-mtu"),
		.adopts = cmd_opt(&c->line, "adopt"),
		.class = cmd_opt(&c->line, "class"),
		.backup = cmd_opt(&c->line, "backup"),
	};
	if (n->backup && !n->adopts)
		return cli_usage(c, "--backup needs --adopt");
	if (n->adopts && n->force)
		return cli_usage(c, "--adopt keeps all data: omit --force");
	n->role = is_witness ? ROLE_WITNESS : n->ndisks ? ROLE_STORAGE : ROLE_CLIENT;
	if (is_witness && n->ndisks)
		return cli_usage(c, "a witness has no disks");
	if (n->ndisks > NEWCOMER_DISKS_MAX)
		return cli_usage(c, "a host has at most %d disks", NEWCOMER_DISKS_MAX);
	if (read_address(c, n) || cli_read_place(c, &n->rack, &n->zone))
		return CMD_USAGE;
	return n->role == ROLE_CLIENT ? 0 : cli_result(c, setup_check_xbdd(&c->cluster));
}

/* The file may hold the whole output of the inviting command. A terminal sends no end of file. */
static bool scan_for_token(FILE *f, struct token *t)
{
	char text[16384] = "";
	size_t len = 0;

	for (int ch, n = 1; n < (int)sizeof(text) && (ch = fgetc(f)) != EOF; n++) {
		if (ch) /* UTF-16 has NULs */
			text[len++] = (char)ch;
		if (ch == '\n' && token_find(text, t))
			return true;
		if (isatty(fileno(f)) && strstr(strstr(text, TOKEN_PREFIX) ?: "", "\n\n"))
			break;
	}
	return token_find(text, t);
}

/* No message quotes the argument, which may be most of a valid token. */
static int read_token(struct cli *c, struct token *t)
{
	const char *word = c->line.arg[0];
	bool is_found = token_find(word, t);
	FILE *f = NULL;

	if (!is_found)
		f = strcmp(word, "-") ? fopen(word, "re") : stdin;
	if (!f && !strstr(word, TOKEN_PREFIX))
		return cli_usage(c, "TOKEN is neither a token nor a readable file: get one "
				    "with \"xbd cluster invite\"");
	if (f)
		is_found = scan_for_token(f, t);
	if (f && f != stdin)
		fclose(f);
	/* NOLINTNEXTLINE(clang-analyzer-unix.Stream): fopen() never returns stdin */
	return is_found ? 0
			: cli_error(c, -EKEYREJECTED,
				    "the token is mistyped or incomplete: copy it again");
}

/* Without a node on another host, the NICs stay in copy mode. */
static void check_nics(struct cli *c, struct site *s)
{
	AUTO(nodes) nodes = {0};

	if (!nodes_load(&s->cl, &nodes))
		host_check_briefly(c, &s->conf, &nodes);
}

/* *result: a new object. */
static int finish(struct cli *c, struct site *s, const struct newcomer *n, json_t **result)
{
	const struct setup u = cli_setup(c);
	json_auto_t *nodes = json_array();
	struct member_setup m = {s, n, u.tell, u.ctx, nodes};
	int err = cli_site_result(c, s, member_start(&m));

	*result = NULL;
	if (err)
		return err;
	if (n->ndisks)
		check_nics(c, s);
	setup_tell(&u, "host %s at %s is a member of cluster %s", get_text(s->self, "name"),
		   n->address, get_text(s->roster, "uuid"));
	*result = json_pack("{s:s, s:s, s:s, s:O, s:b}", "uuid", get_text(s->roster, "uuid"),
			    "name", get_text(s->self, "name"), "address", n->address, "nodes",
			    nodes, "awaits_disks", m.awaits_disks);
	return 0;
}

int cmd_cluster_init(struct cli *c)
{
	AUTO(site) s = {0};
	struct newcomer n;
	json_t *result;

	return cli_open_site(c, &s) ?: read_newcomer(c, 0, &n) ?: cli_lock_host(c)
	 ?: cli_site_result(c, &s, members_init(&s, &n)) ?: finish(c, &s, &n, &result)
	 ?: cli_invite(c, &s, INIT_USES, result);
}

int cmd_cluster_join(struct cli *c)
{
	AUTO(site) s = {0};
	struct newcomer n;
	struct token t;
	json_t *result;
	int err = cli_open_site(c, &s) ?: read_newcomer(c, 1, &n) ?: read_token(c, &t);

	err = err ?: cli_lock_host(c) ?: cli_site_result(c, &s, members_join(&s, &n, &t));
	return err ?: finish(c, &s, &n, &result) ?: cli_json(c, result);
}
