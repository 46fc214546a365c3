/* SPDX-License-Identifier: BSD-2-Clause */
/* xbd events, and the events that commands leave. */
#include "control/commit/events.h"

#include <pwd.h>
#include <time.h>
#include <unistd.h>

#include "base/json_text.h"
#include "cmd/cli.h"

#define RECORD_TIMEOUT_MS 2000u

static bool has_word(const char *const *list, const char *word, size_t len)
{
	for (; *list; list++)
		if (strlen(*list) == len && !strncmp(*list, word, len))
			return true;
	return false;
}

/* By exclusion, so that a new verb is recorded unless somebody decides otherwise. */
static bool changes_cluster(const struct cmd_line *line)
{
	static const char *const nouns[] = {"client",  "cluster", "config", "key",	 "manager",
					    "meta",    "mirror",  "node",   "rebalance", "snapshot",
					    "receive", "service", "site",   "volume",	 NULL};
	static const char *const others[] = {"agent", "backup", "check",  "copy",   "info",  "init",
					     "list",  "load",	"new",	  "offset", "probe", "run",
					     "serve", "show",	"status", "verify", NULL};
	const char *words = line->cmd->words, *verb = strchr(words, ' ');

	if (line->cmd->id == CMD_manager)
		return cmd_opt(line, "pause") || cmd_opt(line, "resume");
	if (cmd_opt(line, "dry-run") || (line->cmd->id == CMD_receive && cmd_opt(line, "offset")))
		return false;
	return line->cmd->id == CMD_cluster_init ||
	       (has_word(nouns, words, strcspn(words, " ")) &&
		!(verb && has_word(others, verb + 1, strlen(verb + 1))));
}

static bool is_own_option(const struct cmd *cmd, const struct cmd_opt *opt)
{
	for (const struct cmd_opt *o = cmd->opts; o && o->name; o++)
		if (o == opt)
			return true;
	return false;
}

/* Tokens and commands may contain secrets. */
static void describe_command(const struct cmd_line *line, char text[EVENT_TEXT_MAX])
{
	const struct cmd *cmd = line->cmd;

	snprintf(text, EVENT_TEXT_MAX, "xbd %s", cmd->words);
	for (unsigned i = 0; i < line->nargs; i++)
		out_append(text, EVENT_TEXT_MAX, " ", "%s",
			   !strncmp(line->arg[i], "xbd1-", 5) || (!i && cmd->id == CMD_cluster_join)
				   ? "TOKEN"
				   : line->arg[i]);
	for (const struct cmd_value *v = line->value; v < line->value + line->nvalues; v++) {
		const char *arg = v->opt->arg ?: "";

		if (is_own_option(cmd, v->opt))
			out_append(text, EVENT_TEXT_MAX, " ", "--%s%s%s", v->opt->name,
				   *arg ? " " : "", strstr(arg, "COMMAND") ? arg : v->text);
	}
}

/* The command has succeeded, so a failure here is not reported. */
void cli_record_command(struct cli *c)
{
	struct xbd_conf conf = c->conf;
	struct cluster cl = {.conf = &conf};
	char text[EVENT_TEXT_MAX], user[XBD_NAME_MAX + 1];
	const struct passwd *account;
	json_auto_t *event = NULL;

	if (!changes_cluster(&c->line))
		return;
	if (c->line.cmd->id == CMD_cluster_join) /* it has written the location of the metadata */
		(void)conf_load(c->line.config, &conf, NULL, 0);
	account = getpwuid(getuid());
	describe_command(&c->line, text);
	event_clean_text(getenv("SUDO_USER")
				 ?: account ? account->pw_name
					    : "",
			 user, sizeof(user));
	event = event_make(&conf, "command", text);
	PACK_INTO(event, "{s:s}", "user", user);
	if (conf.etcd.timeout_ms > RECORD_TIMEOUT_MS)
		conf.etcd.timeout_ms = RECORD_TIMEOUT_MS;
	(void)event_append(&cl, event);
	cluster_close(&cl);
}

static void add_row(struct out *table, const json_t *event)
{
	const time_t at = (time_t)json_integer_value(json_object_get(event, "time"));
	const char *user = get_text(event, "user");
	char when[32] = "", text[EVENT_TEXT_MAX];
	struct tm tm;

	if (localtime_r(&at, &tm))
		strftime(when, sizeof(when), "%Y-%m-%dT%H:%M:%S", &tm);
	OUT_ROW(table, when, get_text(event, "kind"),
		FORMAT("%s%s%s", user, *user ? "@" : "", get_text(event, "host")),
		event_clean_text(get_text(event, "text"), text, sizeof(text)));
}

int cmd_events(struct cli *c)
{
	unsigned limit = (unsigned)cmd_opt_number(&c->line, "last", META_EVENTS_MAX);
	json_auto_t *events = NULL;
	struct out *table;
	json_t *event;
	size_t i;

	if (cli_open(c) ||
	    cli_result(c, cluster_result(&c->cluster,
					 meta_events_load(c->cluster.meta, limit, &events))))
		return CMD_FAILED;
	if (c->line.json)
		return cli_pack(c, "{s:O}", "events", events);
	table = OUT_NEW("TIME", "KIND", "FROM", "EVENT");
	json_array_foreach(events, i, event)
	{
		add_row(table, event);
	}
	out_print(table);
	if (!json_array_size(events))
		puts("no events");
	return CMD_OK;
}
