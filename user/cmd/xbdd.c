/* SPDX-License-Identifier: BSD-2-Clause */
/* xbdd, the storage daemon: from its command line and settings to node_run */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/version.h"
#include "cmd/doc.h"
#include "cmd/ignored.h"
#include "sys/io/file.h"
#include "sys/io/foreign.h"
#include "sys/io/log.h"
#include "ops/host/record.h"
#include "serve/node/locate.h"
#include "serve/node/node.h"
#include "cmd/stdout.h"

#define VERDICT_FILE "xbdd@%s.store"

/* xbdd takes the options of `xbd node run`, whose words it puts in front. */
static int parse_line(int argc, char **argv, struct cmd_line *line, char *why, size_t why_size)
{
	static char node[] = "node", word[] = "run";
	char **args = calloc((size_t)argc + 3, sizeof(char *));
	int err;

	if (!args)
		return -ENOMEM;
	args[0] = argv[0];
	args[1] = node;
	args[2] = word;
	for (int i = 1; i < argc; i++)
		args[i + 2] = argv[i];
	err = cmd_parse(argc + 2, args, line, why, why_size);
	free(args);
	return err;
}

static int require(const char *value, const char *what, const char *key, char *why, size_t size)
{
	if (*value)
		return 0;
	return text_why(why, size, -XBD_ECONFIG,
			"%s is required: use --%s %s or set node.%s in the configuration file",
			what, key, cmd_find_opt(&cmd_table[CMD_node_run], key)->arg, key);
}

/* The store's settings override the machine's, and the command line overrides both. */
static int read_settings(const struct cmd_line *line, struct xbd_conf *c, char *why, size_t size)
{
	const char *name = cmd_opt(line, "name");
	int err;

	conf_defaults(c);
	err = conf_load(line->config, c, why, size);
	if (!err && name)
		err = conf_set(c, "node.name", name, why, size);
	if (!err && c->node.name[0])
		err = conf_load_node(line->config, c->node.name, c, why, size);
	err = err ?: cmd_apply(line, c, why, size);
	if (cmd_opt(line, "allow")) /* then the files are not read again */
		c->etcd.source[0] = 0;
	err = err ?: require(c->node.name, "a name", "name", why, size);
	err = err ?: require(c->node.store, "a store", "store", why, size);
	return err ?: require(c->node.listen, "an address", "listen", why, size);
}

static int end_output(void)
{
	int err = stdout_end();

	if (err)
		fprintf(stderr, "xbdd: cannot write the output: %s\n", xbd_strerror(err));
	return err ? CMD_FAILED : CMD_OK;
}

/* A record that cannot be read stops no node: it then opens node.store. */
static int locate_store(const struct cmd_line *line, struct xbd_conf *c, char *why, size_t size)
{
	static struct server_seat recorded[SERVER_SEATS_MAX];
	json_auto_t *record = NULL;
	char dir[CONF_PATH_MAX], named[CONF_PATH_MAX];
	int err;

	if (cmd_opt(line, "store") || conf_node_dir(line->config, dir, sizeof(dir)))
		return 0;
	record = record_load(dir, why, size);
	if (!record)
		log_warn("%s", why);
	memcpy(named, c->node.store, sizeof(named));
	err = node_locate_store(&c->node, recorded, record_list_nodes(record, dir, recorded), why,
				size);
	if (err)
		log_warn("%s", why);
	else if (strcmp(named, c->node.store) != 0 && !cmd_opt(line, "find-store"))
		log_warn(
			"%s does not lead to this node's store, which is on %s; \"xbd host apply\" "
			"corrects node.store",
			named, c->node.store);
	return err;
}

/*
 * The user xbd can read only the disk that root has found for it, so only root knows why there is
 * none. The first character tells whether the disk is missing.
 */
static void leave_verdict(const struct xbd_conf *c, int err, const char *why)
{
	char path[PATH_MAX], text[CONF_WHY_MAX + 2];

	snprintf(path, sizeof(path), ROOT_RUN_DIR "/" VERDICT_FILE, c->node.name);
	snprintf(text, sizeof(text), "%d%s", err == -ENODEV, why);
	if (err)
		(void)file_replace(path, text);
	else
		(void)unlink(path);
}

static void leave_failure(const struct xbd_conf *c, int err, const char *why)
{
	char path[PATH_MAX], *verdict;

	snprintf(path, sizeof(path), ROOT_RUN_DIR "/" VERDICT_FILE, c->node.name);
	verdict = geteuid() ? foreign_read(path, CONF_WHY_MAX + 2) : NULL;
	if (verdict && *verdict)
		node_leave_failure(c, verdict + 1, *verdict == '1');
	else
		node_leave_failure(c, why, err == -ENODEV);
	free(verdict);
}

int main(int argc, char **argv)
{
	static struct xbd_conf conf;
	struct cmd_line line;
	char why[CONF_WHY_MAX] = "";
	int err;

	stdout_begin();
	if (parse_line(argc, argv, &line, why, sizeof(why))) {
		fprintf(stderr, "xbdd: %s\n", why);
		return CMD_USAGE;
	}
	if (line.help) {
		doc_xbdd(stdout);
		return end_output();
	}
	if (cmd_opt(&line, "version")) {
		puts("xbdd " XBD_VERSION_TEXT);
		return end_output();
	}
	if (read_settings(&line, &conf, why, sizeof(why))) {
		fprintf(stderr, "xbdd: %s\n", why);
		return CMD_USAGE;
	}
	log_open(LOG_NODE, conf.node.name, cmd_opt(&line, "quiet") != NULL);
	if (cmd_find_ignored(&line, &conf, why, sizeof(why)))
		log_warn("%s", why);
	err = locate_store(&line, &conf, why, sizeof(why));
	if (cmd_opt(&line, "find-store")) {
		if (!line.config)
			leave_verdict(&conf, err, why);
		if (!err)
			puts(conf.node.store);
		return err ? CMD_FAILED : end_output();
	}
	if (err)
		leave_failure(&conf, err, why);
	return err || node_run(&conf) ? CMD_FAILED : CMD_OK;
}
