/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/metrics/metrics.h"

#include "cmd/cli.h"
#include "observe/metrics/page_query.h"
#include "observe/metrics/server.h"

static int print_once(struct cli *c)
{
	if (metrics_collect(stdout,
			    &(struct collector){.conf = &c->conf, .config = c->line.config}))
		return cli_error(c, -EPERM,
				 "permission denied on the daemons' control sockets: use sudo");
	return CMD_OK;
}

/* The commands behind the page get the options that select the cluster. */
static void copy_global_options(const struct cli *c, const char *options[PAGE_OPTIONS_MAX + 1])
{
	static const char *const names[] = {"--config", "--meta", "--key-file", "--run-dir"};

	_Static_assert(2 * sizeof(names) / sizeof(names[0]) <= PAGE_OPTIONS_MAX, "they fit");
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		const char *value = i ? cmd_opt(&c->line, names[i] + 2) : c->line.config;

		if (!value)
			continue;
		*options++ = names[i];
		*options++ = value;
	}
	*options = NULL;
}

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
	copy_global_options(c, options);
	if (metrics_server_add_page(s, options, why, sizeof(why)))
		cli_note("the status page is not served on loopback: %s", why);
	else
		printf("status page: %s\n", why);
	fflush(stdout);
	for (;;)
		metrics_server_turn(s);
}
