/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/metrics/metrics.h"

#include "cmd/status.h"
#include "observe/metrics/page_query.h"
#include "observe/metrics/server.h"

static int print_once(struct cli *c)
{
	AUTO(survey) s = {.cl = &c->cluster};
	json_auto_t *status = NULL;

	if (metrics_query_daemons(&s))
		return cli_error(c, -EPERM,
				 "permission denied on the daemons' control sockets: use sudo");
	survey_all(&s, NULL, c->line.config);
	status = status_json(&s);
	metrics_print_copy(stdout, &s, &(struct status_copy){.status = status});
	return CMD_OK;
}

_Static_assert(CLI_OPTIONS_MAX <= PAGE_OPTIONS_MAX, "they fit");

int cmd_metrics(struct cli *c)
{
	const char *listen = c->conf.metrics.listen, *options[PAGE_OPTIONS_MAX + 1];
	struct metrics_server *s;
	char why[CMD_WHY_MAX];

	if (cmd_opt(&c->line, "once"))
		return print_once(c);
	if (metrics_server_open(&s, listen, &c->conf, c->line.config, why, sizeof(why)))
		return cli_fail(c, "%s", why);
	printf("metrics of the daemons in %s: http://%s/metrics\n", c->conf.run_dir, listen);
	cli_copy_options(c, options);
	if (metrics_server_add_page(s, options, why, sizeof(why)))
		cli_note("the status page is not served on loopback: %s", why);
	else
		printf("status page: %s\n", why);
	fflush(stdout);
	for (;;)
		metrics_server_turn(s);
}
