/* SPDX-License-Identifier: BSD-2-Clause */
/* xbd notify, and the notifier that runs beside a manager. */
#include "observe/notify/notify.h"

#include <sys/prctl.h>

#include "base/json_text.h"
#include "cmd/cli.h"
#include "ops/child.h"
#include "sys/io/log.h"
#include "sys/config/json_input.h"

#define STOP_MS 60000u /* a delivery is finished and recorded first */

static void warn(const char *text)
{
	log_warn("%s", text);
}

static struct notify_setup make_setup(const struct cli *c, const char *options[CLI_OPTIONS_MAX + 1])
{
	cli_copy_options(c, options);
	return (struct notify_setup){
		.conf = c->conf, .config = c->line.config, .options = options, .warn = warn};
}

static int run_notifier(void *cli)
{
	const char *options[CLI_OPTIONS_MAX + 1];
	struct notify_setup setup = make_setup(cli, options);

	(void)prctl(PR_SET_NAME, "xbd-notifier");
	process_catch_stop();
	notify_watch(&setup);
	return 0;
}

int cli_start_notifier(struct cli *c, struct child *notifier)
{
	int err = child_fork(&c->cluster, notifier, run_notifier, c, sizeof(*c));

	notifier->stop_ms = STOP_MS;
	return err;
}

int cmd_notify_test(struct cli *c)
{
	const char *options[CLI_OPTIONS_MAX + 1];
	const struct notify_setup setup = make_setup(c, options);
	const bool is_mail = !*c->conf.notify.command;
	AUTO(picture) p = {0};
	json_auto_t *message = NULL;

	picture_take(&p, &setup);
	message = message_make(&c->conf, &p, NOTIFY_TEST, p.view.health, false);
	if (cli_result(c, deliver(&setup, message, c->cluster.why)))
		return CMD_FAILED;
	if (c->line.json)
		return cli_pack(c, "{s:s, s:O}", "via", is_mail ? "mail" : "command", "message",
				message);
	if (is_mail)
		printf("sendmail has accepted a test message to %s\n", c->conf.notify.mail_to);
	else
		puts("notify.command has accepted a test message");
	cli_check_manager(c, "no other message is sent");
	return CMD_OK;
}

int cmd_notify_send(struct cli *c)
{
	const struct notify_setup setup = {.conf = c->conf};
	json_auto_t *message = NULL;

	if (json_read_stream(stdin, (struct json_limit){16u << 20, 200000}, 0, &message) ||
	    !*get_text(message, "summary"))
		return cli_usage(c, "standard input has no message: see xbd-notify-send(1)");
	if (cli_result(c, deliver_here(&setup, message, c->cluster.why)))
		return CMD_FAILED;
	return cli_pack(c, "{s:s}", "via", *c->conf.notify.command ? "command" : "mail");
}
