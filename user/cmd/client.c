/* SPDX-License-Identifier: BSD-2-Clause */
/* volume publish, unpublish, probe; client list, rekey, remove */
#include "cmd/client.h"

#include "base/json_items.h"
#include "base/json_text.h"
#include "control/query/portals.h"
#include "ops/clients/publish.h"
#include "serve/frontend/nvme/wire.h"
#include "sys/config/nets.h"

#define NQN_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.:_-"

static int check_nqn(struct cli *c, const char *nqn)
{
	if (!strncmp(nqn, "nqn.", 4) && strlen(nqn) > 4 && strlen(nqn) < NVME_NQN_BYTES &&
	    !nqn[strspn(nqn, NQN_CHARACTERS)])
		return 0;
	return cli_usage(c,
			 "--nqn: expected the content of the client's /etc/nvme/hostnqn, such as "
			 "nqn.2014-08.org.nvmexpress:uuid:UUID");
}

static int read_request(struct cli *c, const char *name, struct client_request *r)
{
	const struct cmd_line *l = &c->line;
	char why[CONF_WHY_MAX] = "it is empty";
	struct nets nets;

	*r = (struct client_request){name,
				     cmd_opt(l, "nqn"),
				     cmd_opt(l, "address"),
				     cmd_opt(l, "nbd"),
				     cmd_opt(l, "with-tls"),
				     cmd_opt(l, "no-secret"),
				     cmd_opt(l, "shared"),
				     cmd_opt(l, "force")};
	if (cli_check_name(c, name, "client name") || (r->nqn && check_nqn(c, r->nqn)))
		return CMD_USAGE;
	if (r->addresses && (nets_parse(r->addresses, &nets, why, sizeof(why)) || !nets.n))
		return cli_usage(c, "--address: %s", why);
	if (r->lacks_secret && !r->addresses)
		return cli_usage(c, "--no-secret needs --address: anybody can claim an NQN");
	if (r->lacks_secret && (r->uses_tls || r->uses_nbd))
		return cli_usage(
			c, "--no-secret excludes --with-tls and --nbd, whose keys need a secret");
	return 0;
}

static int read_grant(struct cli *c, struct client_request *r)
{
	if (strchr(c->line.arg[0], '@'))
		return cli_usage(c, "a snapshot cannot be published: publish a clone of it");
	return cli_check_name(c, c->line.arg[0], "volume name")
		       ?: read_request(c, c->line.arg[1], r);
}

int cmd_volume_publish(struct cli *c)
{
	struct client_request r = {0};
	int err =
		read_grant(c, &r) ?: cli_result(c, volume_publish(&c->cluster, c->line.arg[0], &r));

	if (err)
		return err;
	cli_note("volume %s: published to client %s; run this script there as root", c->line.arg[0],
		 r.name);
	return client_print_script(c, r.name, r.uses_nbd);
}

int cmd_volume_unpublish(struct cli *c)
{
	const char *volume = c->line.arg[0];
	struct client_request r = {0};
	int err = read_grant(c, &r) ?: cli_result(c, volume_unpublish(&c->cluster, volume, &r));

	if (err)
		return err;
	cli_print(c, "volume %s: unpublished from client %s\n", volume, r.name);
	return cli_pack(c, "{s:s, s:s, s:b}", "volume", volume, "client", r.name, "published",
			false);
}

int cmd_volume_probe(struct cli *c)
{
	const char *volume = c->line.arg[0];
	int err = cli_check_name(c, volume, "volume name")
			  ?: cli_result(c, volume_probe(&c->cluster, volume));

	if (err)
		return err;
	cli_print(c, "volume %s: this host can serve it\n", volume);
	return cli_pack(c, "{s:s, s:b}", "volume", volume, "can_serve", true);
}

int cmd_client_rekey(struct cli *c)
{
	struct client_request r;
	int err =
		read_request(c, c->line.arg[0], &r) ?: cli_result(c, client_rekey(&c->cluster, &r));

	if (err)
		return err;
	cli_note("client %s: its I/O waits until this script has run there as root", r.name);
	return client_print_script(c, r.name, r.uses_nbd);
}

int cmd_client_remove(struct cli *c)
{
	struct client_request r;
	int err = read_request(c, c->line.arg[0], &r)
			  ?: cli_result(c, client_remove(&c->cluster, &r));

	if (err)
		return err;
	cli_print(c, "client %s: removed\n", r.name);
	return cli_pack(c, "{s:s, s:b}", "name", r.name, "removed", true);
}

#define HOSTS_TEXT(volume, key) join_hosts(json_object_get(volume, key), (char[FORMAT_MAX]){0})
static const char *join_hosts(const json_t *hosts, char text[FORMAT_MAX])
{
	FOR_ITEMS (host, hosts)
		out_append(text, FORMAT_MAX, ",", "%s", json_string_value(host));
	return text;
}

static const char *describe_state(const json_t *volume, char text[FORMAT_MAX])
{
	snprintf(text, FORMAT_MAX, "%s%s", get_text(volume, "state"),
		 json_is_true(json_object_get(volume, "shared")) ? ", shared" : "");
	return text;
}

struct out *clients_table(const json_t *clients)
{
	struct out *o = OUT_NEW("CLIENT", "ACCESS", "VOLUME", "ACTIVE", "STANDBY", "NBD", "STATE");

	FOR_ITEMS (client, clients) {
		const json_t *volumes = json_object_get(client, "volumes");

		if (!json_array_size(volumes))
			OUT_ROW(o, get_text(client, "name"), get_text(client, "access"));
		FOR_ITEMS (v, volumes)
			OUT_ROW(o, get_text(client, "name"), get_text(client, "access"),
				get_text(v, "name"), HOSTS_TEXT(v, "active"),
				HOSTS_TEXT(v, "standby"), HOSTS_TEXT(v, "nbd"),
				describe_state(v, (char[FORMAT_MAX]){0}));
	}
	return o;
}

int cmd_client_list(struct cli *c)
{
	struct cluster *cl = &c->cluster;
	json_auto_t *portals = NULL;
	AUTO(meta_volumes) volumes = {0};
	AUTO(meta_clients) all = {0};
	json_t *list;

	if (cli_open(c) || cli_result(c, clients_load(cl, &all)) ||
	    cli_result(c, cluster_list_volumes(cl, &volumes) ?: portals_load(cl, &portals)))
		return CMD_FAILED;
	list = clients_describe(all.record, &volumes, portals);
	if (!json_array_size(list))
		cli_print(c, "no clients\n");
	cli_table(c, clients_table(list));
	FOR_ITEMS (client, list)
		FOR_ITEMS (r, json_object_get(client, "refusals"))
			cli_print(c, "host %s refuses client %s %s\n", get_text(r, "host"),
				  get_text(client, "name"), get_text(r, "reason"));
	return cli_pack(c, "{s:o}", "clients", list);
}
