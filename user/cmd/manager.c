/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/manager.h"

#include <stdio.h>

#include "base/minmax.h"
#include "cmd/cli.h"
#include "cmd/out.h"
#include "health/finding.h"
#include "io/log.h"

static volatile sig_atomic_t stopped;

static void on_signal(int signo)
{
	stopped = 1;
}

static void log_note(void *ctx, const char *text)
{
	log_info("%s", text);
}

static void ignore_progress(void *ctx, const struct balance_step *s, const struct move_progress *p)
{
}

static void maintain(void *ctx, const struct copies *copies)
{
	maintain_volume(ctx, copies);
}

static int run_manager(struct cli *c)
{
	static const struct step_ops ops = {ignore_progress, maintain};
	char text[64];

	if (c->line.json)
		return cli_usage(c, "--json: needs --dry-run, --pause or --resume");
	log_open(LOG_MANAGER, "cluster", false);
	c->cluster.note = log_note;
	sigaction(SIGINT, &(struct sigaction){.sa_handler = on_signal}, NULL);
	sigaction(SIGTERM, &(struct sigaction){.sa_handler = on_signal}, NULL);
	snprintf(text, sizeof(text), "manager, replace_after_s = %u",
		 c->conf.manager.replace_after_s);
	log_ready(text);
	manager_run(&c->cluster, &ops, c, &stopped);
	return CMD_OK;
}

/* What happens to a node that does not work; *seconds: until it is given up, or -1. */
static const char *describe_node(const struct cli *c, const struct cluster_view *w, size_t i,
				 int64_t *seconds)
{
	const struct place_sighting *seen = &w->seen[i];
	uint32_t wait_s = c->conf.manager.replace_after_s;

	*seconds = -1;
	if (seen->maintenance)
		return "maintenance";
	if (w->stores[i].state != PLACE_ABSENT)
		return w->stores[i].state == PLACE_OUT ? "given up" : NULL;
	if (seen->sign == PLACE_UNUSABLE)
		return "unusable";
	if (!w->outage)
		*seconds = wait_s - (int64_t)min_u64(seen->down_s, wait_s);
	return "down";
}

static int show_plan(struct cli *c, const struct cluster_view *w, const struct balance *b)
{
	bool paused = meta_intents_find(&w->intents, INTENT_PAUSE, NULL);
	json_t *nodes = json_array(), *o;

	if (!c->line.json)
		printf("manager: %s%s\n", manager_find(w) ?: "none is running",
		       paused ? ", paused" : "");
	for (size_t i = 0; i < w->nodes.n; i++) {
		int64_t seconds;
		const char *state = describe_node(c, w, i, &seconds), *name = w->nodes.node[i].name;

		if (state)
			json_array_append_new(nodes, json_pack("{s:s, s:s, s:o}", "name", name,
							       "state", state, "seconds_left",
							       cli_used_json(seconds)));
		if (state && !c->line.json)
			printf(seconds < 0 ? "node %s: %s\n"
					   : "node %s: %s, to be given up in %lld s\n",
			       name, state, (long long)seconds);
	}
	o = plan_json(b);
	json_object_update_new(o, json_pack("{s:s?, s:b, s:b, s:o}", "active", manager_find(w),
					    "paused", paused, "outage", w->outage, "nodes", nodes));
	if (c->line.json)
		return cli_json(o);
	json_decref(o);
	if (w->outage)
		puts(FINDING_LINE(CLUSTER_OUTAGE, 0));
	print_plan(b);
	return CMD_OK;
}

static int preview(struct cli *c)
{
	struct balance b;
	struct cluster_view w;
	int err = cli_result(c, manager_plan(&c->cluster, &w, &b));

	b.stuck += b.homeless;
	if (!err)
		err = show_plan(c, &w, &b);
	balance_free(&b);
	cluster_view_free(&w);
	return err;
}

int cmd_manager(struct cli *c)
{
	bool pause = cmd_opt(&c->line, "pause"), resume = cmd_opt(&c->line, "resume");
	bool dry_run = cmd_opt(&c->line, "dry-run");

	if (pause + resume + dry_run > 1)
		return cli_usage(c, "give only one of --dry-run, --pause and --resume");
	if (!pause && !resume && !dry_run)
		return run_manager(c);
	if (cli_open(c))
		return CMD_FAILED;
	if (dry_run)
		return preview(c);
	if (cli_result(c, manager_set_paused(&c->cluster, pause)))
		return CMD_FAILED;
	if (c->line.json)
		return cli_json(json_pack("{s:b}", "paused", pause));
	puts(pause ? "the manager is paused: its running steps stop within seconds"
		   : "the manager continues");
	return CMD_OK;
}
