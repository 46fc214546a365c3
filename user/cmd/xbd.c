/* SPDX-License-Identifier: BSD-2-Clause */
/* The command line tool. */
#include <net/if.h>
#include <signal.h>
#include <stdlib.h>

#include "control/query/daemons.h"
#include "cmd/changes.h"
#include "cmd/complete.h"
#include "cmd/doc.h"
#include "cmd/ignored.h"
#include "cmd/secrets.h"
#include "cmd/stdout.h"
#include "serve/export/on_demand.h"

static int (*const commands[CMD_ID_END])(struct cli *c) = {
#define X(name, ...) [CMD_##name] = cmd_##name,
	COMMANDS(X)
#undef X
};

static void print_note(void *ctx, const char *text)
{
	cli_note("%s", text);
}

/* One line on what is wrong and one on where to read more. */
static int usage_error(struct cli *c, const char *why)
{
	const struct cmd *cmd = c->line.cmd;

	cli_usage(c, "%s", why);
	if (cmd) {
		fputs("usage: ", stderr);
		doc_usage(stderr, cmd);
	}
	if (cmd && cmd->id == CMD_store_check)
		return CHECK_USAGE;
	return CMD_USAGE;
}

static void offer(const struct completion *comp, const char *name)
{
	complete_offer(comp, name, strlen(name));
}

static void offer_records(const struct completion *comp, struct cli *c, bool volumes)
{
	struct meta_volume *v;
	struct meta_node *nodes;
	size_t n;

	if (cluster_open(&c->cluster, false))
		return;
	if (volumes && !meta_volume_list(c->cluster.meta, &v, &n)) {
		for (size_t i = 0; i < n; i++)
			offer(comp, v[i].name);
		meta_volume_list_free(v, n);
	} else if (!volumes && !meta_node_list(c->cluster.meta, &nodes, &n)) {
		for (size_t i = 0; i < n; i++)
			offer(comp, nodes[i].name);
		free(nodes);
	}
	cluster_close(&c->cluster);
}

static void offer_interfaces(const struct completion *comp)
{
	struct if_nameindex *all = if_nameindex();

	for (struct if_nameindex *i = all; i && i->if_index; i++)
		offer(comp, i->if_name);
	if (all)
		if_freenameindex(all);
}

/* ctx: the completion under way. */
static void offer_names(void *ctx, const char *kind)
{
	static struct cli c;
	const struct completion *comp = ctx;
	char name[XBD_NAME_MAX + 1];

	c.cluster = (struct cluster){.conf = &c.conf};
	conf_defaults(&c.conf);
	if (conf_load(comp->config, &c.conf, NULL, 0) ||
	    (comp->meta && conf_set(&c.conf, "meta", comp->meta, NULL, 0)))
		return;
	c.conf.etcd.timeout_ms = 1000; /* somebody waits at the keyboard */
	if (!strcmp(kind, "interface"))
		offer_interfaces(comp);
	else if (!strcmp(kind, "daemon"))
		for (unsigned i = 0; daemons_name(c.conf.run_dir, i, name); i++)
			offer(comp, name);
	else
		offer_records(comp, &c, !strcmp(kind, "volume"));
}

static int complete(int nwords, char **words)
{
	struct completion comp = {.f = stdout, .begun = "", .names = offer_names, .ctx = &comp};

	complete_line(&comp, nwords, words);
	return CMD_OK;
}

/* For the build, the completion and the export service; not for people. -1 = something else. */
static int run_hidden(int argc, char **argv)
{
	if (argc == 3 && !strcmp(argv[1], "--man"))
		return doc_man(stdout, argv[2]) ? CMD_OK : CMD_FAILED;
	if (argc == 2 && !strcmp(argv[1], "--completion")) {
		doc_completion(stdout);
		return CMD_OK;
	}
	if (argc == 3 && !strcmp(argv[1], ON_DEMAND_OPTION))
		return on_demand_run(argv[2]) ? CMD_FAILED : CMD_OK;
	if (argc >= 2 && !strcmp(argv[1], "--complete"))
		return complete(argc - 2, argv + 2);
	return -1;
}

/* What has to work whatever stands in the configuration. */
static bool needs_no_conf(struct cli *c)
{
	return c->line.cmd->id == CMD_version || c->line.cmd->id == CMD_help ||
	       c->line.cmd->id == CMD_stream_verify;
}

/* A mistake in xbd.conf must not cost the guests their shutdown. */
static int load_conf(struct cli *c, char why[CMD_WHY_MAX])
{
	int err = conf_load(c->line.config, &c->conf, why, CMD_WHY_MAX);

	if (err && c->line.cmd->id == CMD_backup_verify) { /* it only tells a schedule of damage */
		conf_defaults(&c->conf);
		return 0;
	}
	if (!err || c->line.cmd->id != CMD_host_release || c->line.config)
		return err;
	cli_note("%s; continuing without that file", why);
	(void)conf_load(CONF_SHARED_FILE, &c->conf, why, CMD_WHY_MAX);
	(void)conf_load(CONF_CLUSTER_FILE, &c->conf, why, CMD_WHY_MAX);
	return 0;
}

static int run_command(struct cli *c)
{
	char why[CMD_WHY_MAX];
	enum ignored ignored;
	int status;

	if (c->line.cmd->id == CMD_config_check && c->line.nargs) {
		if (c->line.config)
			return usage_error(c, "specify FILE or --config, not both");
		c->line.config = c->line.arg[0];
	}
	conf_defaults(&c->conf);
	if (!needs_no_conf(c) && load_conf(c, why))
		return cli_error(c, -XBD_ECONFIG, "%s", why);
	if (cmd_apply(&c->line, &c->conf, why, sizeof(why)))
		return usage_error(c, why);
	ignored = cmd_find_ignored(&c->line, &c->conf, why, sizeof(why));
	if (ignored == IGNORED_REFUSE)
		return usage_error(c, why);
	if (ignored == IGNORED_WARN && c->line.cmd->id != CMD_node_run) /* xbdd reports it */
		cli_note("%s", why);
	c->cluster.command = c->line.cmd->words;
	status = secrets_protect_output(c) ?: commands[c->line.cmd->id](c);
	cli_record_command(c, status);
	if (status != CMD_OK)
		return status;
	return command_is_change(&c->line) && !c->has_printed_json ? cli_json(c, json_object())
								   : CMD_OK;
}

/* Returns the exit status. Incomplete output is a failure, but an earlier one keeps its code. */
static int end_output(struct cli *c, int status)
{
	json_auto_t *earlier = status ? json_incref(c->error) : NULL;
	bool is_check = c->line.cmd && c->line.cmd->id == CMD_store_check;
	int err = stdout_end();

	if (err) {
		cli_file_error(c, err, "write", "the output");
		status = is_check ? status | CHECK_FAILED : CMD_FAILED;
	}
	/* Not on standard output, where released clients take any object for a result. */
	if (status && c->error && c->line.json && !json_dumpf(earlier ?: c->error, stderr, 0))
		fputc('\n', stderr);
	json_decref(c->error);
	return status;
}

static void print_help(const struct cmd_line *line)
{
	if (line->cmd)
		doc_command(stdout, line->cmd);
	else if (line->group)
		doc_group(stdout, line->group);
	else
		doc_overview(stdout);
}

int main(int argc, char **argv)
{
	struct cli c = {0};
	char why[CMD_WHY_MAX] = "a command is missing; see \"xbd help\"";
	int err;

	secrets_hide_arguments(argc, argv);
	stdout_begin();
	signal(SIGPIPE, SIG_IGN);
	c.cluster = (struct cluster){.conf = &c.conf, .note = print_note};
	err = run_hidden(argc, argv);
	if (err >= 0)
		return end_output(&c, err);
	if (cmd_parse(argc, argv, &c.line, why, sizeof(why)) || (!c.line.cmd && !c.line.help)) {
		for (int i = 1; i < argc; i++)
			c.line.json |= !strcmp(argv[i], "--json");
		err = usage_error(&c, why);
	} else if (c.line.help) {
		print_help(&c.line);
		err = CMD_OK;
	} else {
		err = run_command(&c);
	}
	cluster_close(&c.cluster);
	return end_output(&c, err);
}
