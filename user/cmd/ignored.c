/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/ignored.h"

#include "sys/config/effect.h"

static bool is_daemon(const struct cmd_line *line)
{
	enum cmd_id id = line->cmd->id;

	return id == CMD_export || id == CMD_node_run || id == CMD_witness_run ||
	       id == CMD_manager || (id == CMD_metrics && !cmd_opt(line, "once"));
}

static bool is_for_tcp(const char *name)
{
	return !strncmp(name, "tls", strlen("tls")) || !strcmp(name, "allow");
}

/* Completes "--OPTION has no effect"; NULL = it has one. */
static const char *find_missing_context(const struct cmd_line *line, const struct xbd_conf *conf,
					const struct cmd_opt *o)
{
	if (cmd_find_opt(&cmd_table[CMD_version], o->name)) /* a global option */
		return NULL;
	switch (line->cmd->id) {
	case CMD_export:
		return is_for_tcp(o->name) && !*conf->export.tcp ? "without --tcp" : NULL;
	case CMD_metrics:
		return o->conf && cmd_opt(line, "once") ? "with --once" : NULL;
	case CMD_map:
		return line->nargs ? NULL : "without a volume";
	case CMD_cluster_init:
		return !strcmp(o->name, "size") && !line->nargs ? "without a DISK" : NULL;
	case CMD_cluster_join:
		return !strcmp(o->name, "size") && line->nargs < 2 ? "without a DISK" : NULL;
	default:
		return NULL;
	}
}

static int check_option(const struct cmd_line *line, const struct xbd_conf *conf,
			const struct cmd_value *v, char *why, size_t why_size)
{
	const struct cmd_opt *o = v->opt;
	const char *context = find_missing_context(line, conf, o);

	if (cmd_is_list(o->arg) && strcmp(v->text, cmd_opt(line, o->name)))
		return text_why(why, why_size, -EINVAL,
				"--%s is repeated, but only its last value counts: give one list, "
				"separated by commas",
				o->name);
	if (context)
		return text_why(why, why_size, -EINVAL, "--%s has no effect %s", o->name, context);
	return 0;
}

/* Only a warning: the caller, such as the CSI driver, may not know this host's settings. */
static int check_override(const struct xbd_conf *conf, const struct cmd_opt *o, char *why,
			  size_t why_size)
{
	const char *cause = o->conf ? conf_find_override(conf, conf_find(o->conf)) : NULL;

	return cause ? text_why(why, why_size, -EINVAL, "--%s has no effect while %s", o->name,
				cause)
		     : 0;
}

enum ignored cmd_find_ignored(const struct cmd_line *line, const struct xbd_conf *conf, char *why,
			      size_t why_size)
{
	for (unsigned i = 0; i < line->nvalues; i++)
		if (check_option(line, conf, &line->value[i], why, why_size))
			return is_daemon(line) ? IGNORED_WARN : IGNORED_REFUSE;
	for (unsigned i = 0; i < line->nvalues; i++)
		if (check_override(conf, line->value[i].opt, why, why_size))
			return IGNORED_WARN;
	return is_daemon(line) && conf_check(conf, why, why_size) ? IGNORED_WARN : IGNORED_NONE;
}
