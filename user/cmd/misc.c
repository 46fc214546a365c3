/* SPDX-License-Identifier: BSD-2-Clause */
/* config show, version, help */
#include <bpf/libbpf.h>
#include <libconfig.h>
#include <liburing.h>
#include <sys/socket.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/version.h"
#include "cmd/cli.h"
#include "cmd/doc.h"
#include "sys/config/memory.h"

static json_t *key_json(const struct xbd_conf *conf, const struct conf_key *k, const char *value)
{
	const void *field = (const char *)conf + k->offset;

	if (k->kind == CONF_BOOL)
		return json_boolean(*(const bool *)field);
	if (k->kind == CONF_NUMBER)
		return json_integer(*(const uint32_t *)field);
	if (field == &conf->node.table_cache)
		return json_integer((json_int_t)conf_table_cache(conf, ""));
	if (k->kind == CONF_SIZE)
		return json_integer((json_int_t)conf_size(*(const uint64_t *)field));
	return json_string(value);
}

int cmd_config_show(struct cli *c)
{
	const char *node = cmd_opt(&c->line, "node"), *group = "";
	char why[CONF_WHY_MAX], value[2 * CONF_PATH_MAX];
	json_t *root, *o;
	size_t n;

	if (node && conf_load_node(c->line.config, node, &c->conf, why, sizeof(why)))
		return cli_fail(c, "%s", why);
	root = o = json_object();
	for (const struct conf_key *k = conf_keys(&n); n--; k++) {
		const char *quote = k->kind == CONF_BOOL || k->kind == CONF_NUMBER ? "" : "\"";

		if (strcmp(group, k->group)) {
			cli_print(c, "%s%s = {\n", *group ? "};\n" : "", k->group);
			group = k->group;
			o = json_object();
			json_object_set_new(root, group, o);
		}
		conf_value_text(&c->conf, k, value, sizeof(value));
		cli_print(c, "%s%s = %s%s%s;\n", *group ? "    " : "", k->name, quote, value,
			  quote);
		json_object_set_new(o, k->name, key_json(&c->conf, k, value));
	}
	cli_print(c, "};\n");
	return cli_json(c, root);
}

static const char *yes_or_error(bool there)
{
	return there ? "yes" : strerror(errno);
}

/* Features of the kernel that xbd uses, and whether this process may use them. */
static json_t *list_features(void)
{
	int xsk = socket(AF_XDP, SOCK_RAW | SOCK_CLOEXEC, 0);
	const char *af_xdp = yes_or_error(xsk >= 0), *btf, *uring;
	struct io_uring ring;
	int err;

	if (xsk >= 0)
		close(xsk);
	btf = yes_or_error(!access("/sys/kernel/btf/vmlinux", R_OK));
	err = io_uring_queue_init(2, &ring, 0);
	uring = err ? strerror(-err) : "yes";
	if (!err)
		io_uring_queue_exit(&ring);
	return json_pack("{s:s, s:s, s:s}", "io_uring", uring, "af_xdp", af_xdp, "btf", btf);
}

static json_t *list_versions(void)
{
	struct utsname u = {0};
	char conf[32];

	uname(&u);
	snprintf(conf, sizeof(conf), "%d.%d.%d", LIBCONFIG_VER_MAJOR, LIBCONFIG_VER_MINOR,
		 LIBCONFIG_VER_REVISION);
	return json_pack("{s:s, s:i, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:o}", "xbd",
			 XBD_VERSION_TEXT, "protocol", XBD_VERSION, "kernel", u.release, "machine",
			 u.machine, "libbpf", libbpf_version_string(), "liburing", XBD_LIBURING,
			 "libxdp", XBD_LIBXDP, "jansson", JANSSON_VERSION, "libconfig", conf,
			 "features", list_features());
}

static void print_texts(json_t *o)
{
	const char *key;
	json_t *v;

	json_object_foreach(o, key, v)
	{
		if (json_is_integer(v))
			printf("%-10s %lld\n", key, (long long)json_integer_value(v));
		else if (json_is_string(v))
			printf("%-10s %s\n", key, json_string_value(v));
	}
}

int cmd_version(struct cli *c)
{
	json_t *o = list_versions();

	if (c->line.json)
		return cli_json(c, o);
	print_texts(o);
	print_texts(json_object_get(o, "features"));
	json_decref(o);
	return CMD_OK;
}

int cmd_help(struct cli *c)
{
	const struct cmd *cmd;
	char words[128];

	if (!c->line.nargs) {
		(cmd_opt(&c->line, "all") ? doc_overview : doc_everyday)(stdout);
		return CMD_OK;
	}
	snprintf(words, sizeof(words), "%s%s%s", c->line.arg[0], c->line.nargs > 1 ? " " : "",
		 c->line.nargs > 1 ? c->line.arg[1] : "");
	cmd = cmd_find(words);
	if (cmd)
		doc_command(stdout, cmd);
	else if (c->line.nargs > 1 || !doc_group(stdout, words))
		return cli_error(c, -XBD_ENOTFOUND, "no command \"%s\"; see \"xbd help --all\"",
				 words);
	return CMD_OK;
}
