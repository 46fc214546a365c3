/* SPDX-License-Identifier: BSD-2-Clause */
/* config check: what reading the file does not find, but a command or daemon would refuse. */
#include <net/if.h>
#include <unistd.h>

#include "cmd/cli.h"
#include "sys/config/effect.h"
#include "sys/config/nets.h"
#include "serve/export/client_access.h"
#include "sys/keys/keys.h"

#define NBD_PORT 10809

/* A directory that is not there yet is made by the first command that writes. */
static int check_meta(struct cluster *cl)
{
	int err = cluster_open(cl, false);

	cluster_close(cl);
	return err == -ENOENT ? 0 : err;
}

/* That only root may read the keys is no mistake in the configuration. */
static int check_keys(struct cluster *cl)
{
	const char *path = keys_path(cl->conf->key_file);
	struct xbd_keyring kr;
	int err;

	if (geteuid() && access(path, R_OK) && errno == EACCES) {
		cli_note("the keys in %s were not checked: only root can read them", path);
		return 0;
	}
	err = keys_load(cl->conf->key_file, &kr, cl->why, sizeof(cl->why));
	explicit_bzero(&kr, sizeof(kr));
	return err;
}

static int check_interface(struct cluster *cl, const char *setting, const char *name)
{
	if (!*name || if_nametoindex(name))
		return 0;
	return cluster_fail(cl, -ENODEV, "%s: this host has no network interface \"%s\"", setting,
			    name);
}

static int check_address(struct cluster *cl, const char *setting, const char *text)
{
	char absent[XBD_ADDR_TEXT];

	if (!addresses_find_absent(text, absent))
		return 0;
	return cluster_fail(cl, -EADDRNOTAVAIL, "%s: no interface of this host has the address %s",
			    setting, absent);
}

/* Check by the functions of an export which clients may connect to it. */
static int check_export(struct cluster *cl)
{
	const struct conf_export *e = &cl->conf->export;
	const char *path =
		*e->unix_socket ? e->unix_socket : FORMAT("%s/VOLUME.nbd", cl->conf->run_dir);
	char what[CONF_WHY_MAX];
	struct client_access clients;
	struct sockaddr_storage tcp;
	int err = 0;

	if (*e->tcp)
		err = text_addr(e->tcp, NBD_PORT, &tcp, NULL, cl->why, sizeof(cl->why));
	if (err)
		return err;
	err = client_access_plan(&clients, e, *e->tcp ? &tcp : NULL, what, sizeof(what));
	if (*e->tcp && !*e->unix_socket)
		path = *e->vhost_user ? e->vhost_user : NULL;
	err = err ?: client_access_plan_unix(&(struct unix_access){0}, e, path, what, sizeof(what));
	client_access_free(&clients);
	return err ? cluster_fail(cl, -XBD_ECONFIG, "export: %s", what) : 0;
}

static int check_settings(struct cluster *cl)
{
	int err = conf_check(cl->conf, cl->why, sizeof(cl->why));

	err = err ?: check_meta(cl) ?: check_keys(cl);
	err = err ?: check_interface(cl, "node.interface", cl->conf->node.interface);
	err = err ?: check_interface(cl, "export.interface", cl->conf->export.interface);
	err = err ?: check_address(cl, "node.listen", cl->conf->node.listen);
	err = err ?: check_address(cl, "node.listen", cl->conf->node.more_listen);
	err = err ?: check_address(cl, "export.listen", cl->conf->export.listen);
	err = err ?: check_address(cl, "export.tcp", cl->conf->export.tcp);
	return err ?: check_export(cl);
}

/* No error: the other setting may be there for a while only, or an option may replace it. */
static void note_overrides(const struct xbd_conf *conf)
{
	size_t n;

	for (const struct conf_key *k = conf_keys(&n); n--; k++) {
		const char *cause = conf_find_override(conf, k);

		if (cause)
			cli_note("%s has no effect while %s", CONF_DOTTED(k), cause);
	}
}

/* The file was read before any command runs. */
int cmd_config_check(struct cli *c)
{
	const char *path = c->line.config ? c->line.config : CONF_FILE;

	if (check_settings(&c->cluster))
		return cli_error(c, -XBD_ECONFIG, "%s: %s", path, c->cluster.why);
	note_overrides(&c->conf);
	if (*c->conf.node.store && access(c->conf.node.store, F_OK))
		cli_note("node.store: %s does not exist; check the name, and that its disk is "
			 "connected or mounted",
			 c->conf.node.store);
	if (access(path, R_OK))
		cli_print(c, "%s: does not exist; the defaults are in effect\n", path);
	else
		cli_print(c, "%s: ok\n", path);
	return cli_pack(c, "{s:s, s:b, s:b}", "file", path, "exists", !access(path, R_OK), "ok",
			true);
}
