/* SPDX-License-Identifier: BSD-2-Clause */
/* xbd events, and the events that commands leave. */
#include "control/commit/events.h"

#include <pwd.h>
#include <unistd.h>

#include "base/json_text.h"
#include "cmd/changes.h"

#define RECORD_TIMEOUT_MS 2000u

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

/* A failure here is not reported, as it does not change the command's result. */
void cli_record_command(struct cli *c, int status)
{
	struct xbd_conf conf = c->conf;
	struct cluster cl = {.conf = &conf};
	char text[EVENT_TEXT_MAX], user[XBD_NAME_MAX + 1];
	const struct passwd *account;
	json_auto_t *event = NULL;

	if (!command_changes_cluster(&c->line) ||
	    !(status == CMD_OK ? command_has_changed(c) : c->cluster.has_changed))
		return;
	if (c->line.cmd->id == CMD_cluster_join) /* it has written the location of the metadata */
		(void)conf_load(c->line.config, &conf, NULL, 0);
	account = getpwuid(getuid());
	describe_command(&c->line, text);
	if (status != CMD_OK)
		out_append(text, EVENT_TEXT_MAX, " ", "(did not finish)");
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
	const char *user = get_text(event, "user");
	char text[EVENT_TEXT_MAX];

	OUT_ROW(table, TIME_CELL(json_integer_value(json_object_get(event, "time"))),
		get_text(event, "kind"),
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
