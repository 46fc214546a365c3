/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/volume_limits.h"

#include <errno.h>
#include <stdio.h>

#include "cluster/daemons.h"

struct change {
	struct cli *c;
	struct rate_limits *out;
};

bool limits_are_given(const struct cli *c)
{
	return cmd_opt(&c->line, "max-iops") || cmd_opt(&c->line, "max-bandwidth") ||
	       cmd_opt(&c->line, "burst");
}

static int edit_limits(struct meta_volume *v, void *ctx)
{
	const struct change *change = ctx;
	const struct cmd_line *line = &change->c->line;
	struct rate_limits *l = &v->limits;

	l->iops = (uint32_t)cmd_opt_number(line, "max-iops", l->iops);
	l->bandwidth = cmd_opt_size(line, "max-bandwidth", l->bandwidth);
	l->burst_s =
		(uint32_t)cmd_opt_number(line, "burst", rate_limits_are_set(l) ? l->burst_s : 0);
	if (l->burst_s && !rate_limits_are_set(l))
		return cluster_fail(&change->c->cluster, -EINVAL,
				    "--burst needs a limit: add --max-iops or --max-bandwidth");
	*change->out = *l;
	return 1;
}

int limits_check(const struct cli *c)
{
	uint64_t bandwidth = cmd_opt_size(&c->line, "max-bandwidth", 0);

	if (bandwidth && (bandwidth < RATE_BANDWIDTH_MIN || bandwidth > RATE_BANDWIDTH_MAX))
		return cli_usage(c, "--max-bandwidth: must be 128K to 1T bytes per second, such as "
				    "100M, or 0 for no limit");
	return 0;
}

int limits_set(struct cli *c, struct rate_limits *out)
{
	const char *volume = c->line.arg[0];
	json_t *reply;

	if (cli_open(c) || cli_result(c, cluster_edit_volume(&c->cluster, volume, edit_limits,
							     &(struct change){c, out})))
		return CMD_FAILED;
	(void)daemon_call(&c->cluster, "export", volume, "read_records", &reply);
	json_decref(reply);
	return 0;
}

const char *limits_text(const struct rate_limits *l)
{
	static char text[128];
	int at = 0;

	if (l->iops)
		at += snprintf(text, sizeof(text), "%u requests/s, ", l->iops);
	if (l->bandwidth)
		at += snprintf(text + at, sizeof(text) - (size_t)at, "%s/s, ",
			       cli_size(l->bandwidth));
	if (!at)
		return "none";
	snprintf(text + at - 2, sizeof(text) - (size_t)at, l->burst_s ? ", burst %u s" : "",
		 l->burst_s);
	return text;
}

json_t *limits_json(const struct rate_limits *l)
{
	return json_pack("{s:I, s:I, s:I}", "iops", (json_int_t)l->iops, "bandwidth",
			 (json_int_t)l->bandwidth, "burst_s", (json_int_t)l->burst_s);
}
