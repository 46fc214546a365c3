/* SPDX-License-Identifier: BSD-2-Clause */
/* cluster invite, cluster list, cluster remove, cluster agent */
#include "cmd/cluster.h"

#include <fcntl.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "base/json_items.h"
#include "cmd/unit.h"
#include "ops/clients/publish.h"
#include "sys/io/log.h"

#define TOKEN_VALID_S 3600u
#define LOCK_FILE     "/run/xbd-cluster.lock"

static bool uses_defaults(const struct cli *c)
{
	return (!c->line.config || !strcmp(c->line.config, CONF_FILE)) &&
	       !cmd_opt(&c->line, "meta") && !cmd_opt(&c->line, "key-file");
}

bool cli_is_managed(const struct cli *c)
{
	return uses_defaults(c) && site_exists();
}

int cli_open_site(struct cli *c, struct site *s)
{
	site_init(s, &c->cluster, unit_run);
	return uses_defaults(c) ? 0
				: cli_usage(c, "a managed cluster uses " CONF_FILE
					       ": omit --config, --meta and --key-file");
}

void cli_default_listen(struct cli *c)
{
	struct conf_node *n = &c->conf.node;
	AUTO(site) s = {0};

	if (!*n->listen && cli_is_managed(c) && !cli_open_site(c, &s) && !site_load_member(&s))
		snprintf(n->listen, sizeof(n->listen), "%s", get_text(s.self, "address"));
}

int cli_lock_host(struct cli *c)
{
	int fd = open(LOCK_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return geteuid() ? cli_error(c, -EPERM, "run this as root")
				 : cli_errno(c, "open", LOCK_FILE);
	if (!flock(fd, LOCK_EX | LOCK_NB))
		return 0;
	close(fd);
	return cli_error(c, -ERR_LOCKED, "another \"xbd cluster\" command is setting this host up");
}

int cli_read_place(struct cli *c, const char **rack, const char **zone)
{
	*rack = cmd_opt(&c->line, "rack");
	*zone = cmd_opt(&c->line, "zone");
	return (*rack && **rack ? cli_check_name(c, *rack, "rack") : 0)
		       ?: (*zone && **zone ? cli_check_name(c, *zone, "zone") : 0);
}

int cli_site_result(struct cli *c, const struct site *s, int err)
{
	c->cluster.has_changed |= s->cl.has_changed;
	return err ? cli_error(c, err, "%s", s->cl.why) : 0;
}

/* A shell runs echo itself, so the token is in no list of processes, even with sudo before xbd. */
int cli_invite(struct cli *c, struct site *s, unsigned default_uses, json_t *more)
{
	unsigned uses = (unsigned)cmd_opt_number(&c->line, "uses", default_uses);
	unsigned valid_s = (unsigned)cmd_opt_number(&c->line, "expires", TOKEN_VALID_S);
	json_auto_t *o = more;
	char token[TOKEN_TEXT_MAX];

	if (cli_site_result(c, s, members_invite(s, uses, valid_s, token)))
		return CMD_FAILED;
	cli_print(c,
		  "to add %s%u host%s within %u %s, run there, with its disks:\n"
		  "    echo %s | xbd cluster join - DISK...\n",
		  uses > 1 ? "up to " : "", uses, PLURAL(uses),
		  valid_s < 120 ? valid_s : valid_s / 60, valid_s < 120 ? "s" : "minutes", token);
	PACK_INTO(o, "{s:s, s:i, s:I}", "token", token, "uses", (int)uses, "expires",
		  (json_int_t)time(NULL) + valid_s);
	return cli_json(c, json_incref(o));
}

int cmd_cluster_invite(struct cli *c)
{
	AUTO(site) s = {0};

	return cli_open_site(c, &s) ?: cli_invite(c, &s, 1, json_object());
}

static const char *describe_etcd(const struct etcd_member *m)
{
	if (!m->responds)
		return "down";
	return m->leader ? "leader" : m->has_leader ? "up" : "no leader";
}

/* etcd: NULL if no member responds. */
static json_t *list_host(const json_t *h, const json_t *reply, const struct etcd_members *etcd,
			 struct out *table)
{
	const struct etcd_member *m = etcd ? site_find_member(etcd, h) : NULL;
	const char *seat = get_flag(h, "voter") ? "voter" : host_has_seat(h) ? "learner" : NULL;
	const char *state = m ? describe_etcd(m) : seat ? "unknown" : NULL;
	const char *agent = !reply			  ? "down"
			    : !get_flag(reply, "alive")	  ? "hung"
			    : *get_text(reply, "problem") ? "failing"
							  : "up";
	json_int_t left_s = get_number(reply, "certificate_s"),
		   backup = get_number(reply, "backup");

	OUT_ROW(table, get_text(h, "name"), get_text(h, "address"),
		get_flag(h, "leaving") ? "leaving" : get_text(h, "role"), agent, seat, state,
		reply ? FORMAT("%lldd", left_s / PKI_DAY_S) : "",
		backup ? FORMAT("%lldm", (time(NULL) - backup) / 60) : "", get_text(h, "rack"),
		get_text(h, "zone"));
	return json_pack("{s:s, s:s, s:s, s:b, s:s, s:s?, s:s?, s:o, s:o, s:s, s:s, s:s, s:O?}",
			 "name", get_text(h, "name"), "address", get_text(h, "address"), "role",
			 get_text(h, "role"), "leaving", get_flag(h, "leaving"), "agent", agent,
			 "seat", seat, "etcd", state, "certificate_seconds_left",
			 number_json(reply ? left_s : -1), "last_backup", number_json(backup ?: -1),
			 "problem", get_text(reply, "problem"), "rack", get_text(h, "rack"), "zone",
			 get_text(h, "zone"), "nodes", json_object_get(h, "nodes"));
}

static void print_remarks(const struct site *s, const json_t *replies, bool has_quorum,
			  bool is_rotating)
{
	unsigned voters = 0;

	FOR_HOSTS (h, s->roster) {
		const json_t *reply = json_object_get(replies, get_text(h, "name"));

		voters += get_flag(h, "voter");
		if (*get_text(reply, "problem"))
			printf("%s: %s\n", get_text(h, "name"), get_text(reply, "problem"));
		if (*get_text(reply, "waiting"))
			printf("waiting: %s\n", get_text(reply, "waiting"));
	}
	if (is_rotating)
		puts("a key rotation is in progress");
	if (!site_has_address(get_text(s->self, "address")))
		printf("this host no longer has its address %s: restore it, or run \"xbd cluster "
		       "readdress --listen NEW-ADDRESS\"\n",
		       get_text(s->self, "address"));
	else if (!has_quorum)
		puts("etcd has no majority: start the missing voters; if they are lost, run \"xbd "
		     "cluster recover\"");
	else if (voters < 3)
		puts("the metadata depends on every voter until three hosts with etcd have joined");
}

/* Needs no quorum: the agents have copies of the roster. */
int cmd_cluster_list(struct cli *c)
{
	json_auto_t *replies = NULL;
	struct etcd_members etcd;
	bool has_etcd, has_quorum = false, is_rotating;
	AUTO(site) s = {0};
	struct out *table;
	json_t *hosts;
	int err = cli_open_site(c, &s) ?: cli_site_result(c, &s, site_load_member(&s));

	if (err)
		return err;
	replies = site_ask_agents(&s, NULL, NULL);
	if (cli_site_result(c, &s, site_adopt_newest(&s, replies)))
		return CMD_FAILED;
	has_etcd = !site_list_etcd(&s, &etcd);
	for (size_t i = 0; has_etcd && i < etcd.n; i++)
		has_quorum |= etcd.at[i].responds && etcd.at[i].has_leader;
	is_rotating = get_number(s.roster, "phase") || get_flag(s.roster, "rotate");
	table = OUT_NEW("HOST", "ADDRESS", "ROLE", "AGENT", "SEAT", "ETCD", ">CERTIFICATE",
			">META-BACKUP", "RACK", "ZONE");
	hosts = json_array();
	FOR_HOSTS (h, s.roster)
		json_array_append_new(hosts,
				      list_host(h, json_object_get(replies, get_text(h, "name")),
						has_etcd ? &etcd : NULL, table));
	cli_table(c, table);
	if (!c->line.json)
		print_remarks(&s, replies, has_quorum, is_rotating);
	return cli_pack(c, "{s:s, s:b, s:b, s:o}", "uuid", get_text(s.roster, "uuid"), "quorum",
			has_quorum, "rotating", is_rotating, "hosts", hosts);
}

/* Only the operator can bring a new secret to a client. */
static json_t *expose_clients(struct cli *c, const char *host)
{
	AUTO(meta_clients) all = {0};
	json_t *names = json_array();

	if (clients_expose(&c->cluster, host) || clients_load(&c->cluster, &all))
		cli_note("warning: %s; host %s knows the secrets of all clients, if there are any: "
			 "run "
			 "\"xbd client rekey\" for each",
			 c->cluster.why, host);
	FOR_ITEMS (client, json_object_get(all.record, "clients")) {
		if (!*get_text(client, "exposed_to"))
			continue;
		cli_print(c, "it knows the secret of client %s: run \"xbd client rekey %s\"\n",
			  get_text(client, "name"), get_text(client, "name"));
		json_array_append(names, json_object_get(client, "name"));
	}
	return names;
}

int cmd_cluster_remove(struct cli *c)
{
	const char *name = c->line.arg[0];
	AUTO(site) s = {0};
	int err = cli_open_site(c, &s) ?: cli_check_name(c, name, "host name");

	err = err ?: cli_site_result(c, &s, members_remove(&s, name, cmd_opt(&c->line, "force")));
	if (err)
		return err;
	cli_print(c, "host %s is removed: etcd and the nodes no longer accept its credentials\n",
		  name);
	return cli_pack(c, "{s:s, s:b, s:o}", "name", name, "removed", true, "clients_to_rekey",
			expose_clients(c, name));
}

static void log_note(void *ctx, const char *text)
{
	log_info("%s", text);
}

int cmd_cluster_agent(struct cli *c)
{
	AUTO(site) s = {0};

	log_open(LOG_AGENT, "cluster", false);
	c->cluster.note = log_note;
	return cli_open_site(c, &s) ?: cli_site_result(c, &s, members_run_agent(&s));
}
