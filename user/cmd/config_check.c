/* SPDX-License-Identifier: BSD-2-Clause */
/* config check: what reading the file does not find, but a command or daemon would refuse. */
#include <errno.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cmd/cli.h"
#include "config/nets.h"
#include "export/client_access.h"
#include "keys/keys.h"

#define NBD_PORT 10809

/* A directory that is not there yet is made by the first command that writes. */
static int check_meta(const struct xbd_conf *conf, char *why, size_t why_size)
{
	struct meta *m;
	int err = meta_open_with(&m, conf->meta, &(struct meta_options){.etcd = &conf->etcd}, why,
				 why_size);

	if (!err)
		meta_close(m);
	return err == -ENOENT ? 0 : err;
}

/* That only root may read the keys is no mistake in the configuration. */
static int check_keys(const struct xbd_conf *conf, char *why, size_t why_size)
{
	const char *path = keys_path(conf->key_file);
	struct xbd_keyring kr;
	int err;

	if (geteuid() && access(path, R_OK) && errno == EACCES) {
		cli_note("the keys in %s were not checked: only root can read them", path);
		return 0;
	}
	err = keys_load(conf->key_file, &kr, why, why_size);
	explicit_bzero(&kr, sizeof(kr));
	return err;
}

static int check_interface(const char *setting, const char *name, char *why, size_t why_size)
{
	if (!*name || if_nametoindex(name))
		return 0;
	return text_why(why, why_size, -ENODEV, "%s: this host has no network interface \"%s\"",
			setting, name);
}

static int check_address(const char *setting, const char *text, char *why, size_t why_size)
{
	struct sockaddr_storage addr;
	socklen_t len;

	if (!*text || text_addr(text, 0, &addr, &len, NULL, 0) || is_own_address(&addr, len))
		return 0;
	return text_why(why, why_size, -EADDRNOTAVAIL,
			"%s: no interface of this host has the address %s", setting, text);
}

/* Check by the functions of an export which clients may connect to it. */
static int check_export(const struct xbd_conf *conf, char *why, size_t why_size)
{
	const struct conf_export *e = &conf->export;
	char path[2 * CONF_PATH_MAX], what[CONF_WHY_MAX];
	struct client_access clients;
	struct sockaddr_storage tcp;
	int err = 0;

	if (*e->unix_socket)
		snprintf(path, sizeof(path), "%s", e->unix_socket);
	else
		snprintf(path, sizeof(path), "%s/VOLUME.nbd", conf->run_dir);
	if (*e->tcp)
		err = text_addr(e->tcp, NBD_PORT, &tcp, NULL, why, why_size);
	if (err)
		return err;
	err = client_access_plan(&clients, e, *e->tcp ? &tcp : NULL,
				 *e->tcp && !*e->unix_socket ? NULL : path, what, sizeof(what));
	client_access_free(&clients);
	return err ? text_why(why, why_size, err, "export: %s", what) : 0;
}

static int check_host(const struct xbd_conf *conf, char *why, size_t why_size)
{
	int err = check_interface("node.interface", conf->node.interface, why, why_size);

	if (!err)
		err = check_interface("export.interface", conf->export.interface, why, why_size);
	if (!err)
		err = check_address("node.listen", conf->node.listen, why, why_size);
	if (!err)
		err = check_address("export.listen", conf->export.listen, why, why_size);
	return err ? err : check_address("export.tcp", conf->export.tcp, why, why_size);
}

static int check_settings(const struct xbd_conf *conf, char *why, size_t why_size)
{
	int err = check_meta(conf, why, why_size);

	if (!err)
		err = check_keys(conf, why, why_size);
	if (!err)
		err = check_host(conf, why, why_size);
	return err ? err : check_export(conf, why, why_size);
}

/* The file was read before any command runs, so each single setting is right if we come here. */
int cmd_config_check(struct cli *c)
{
	const char *path = c->line.config ? c->line.config : CONF_FILE;
	char why[2 * CONF_WHY_MAX];

	if (check_settings(&c->conf, why, sizeof(why)))
		return cli_fail(c, "%s: %s", path, why);
	if (*c->conf.node.store && access(c->conf.node.store, F_OK))
		cli_note("node.store: %s does not exist yet: create it with \"xbd store format\"",
			 c->conf.node.store);
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:b, s:b}", "file", path, "exists",
					  !access(path, R_OK), "ok", true));
	if (access(path, R_OK))
		printf("%s: does not exist; the defaults are in effect\n", path);
	else
		printf("%s: ok\n", path);
	return CMD_OK;
}
