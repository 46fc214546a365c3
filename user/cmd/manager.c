/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/manager/manager.h"

#include "base/minmax.h"
#include "cmd/cli.h"
#include "control/commit/events.h"
#include "ops/child.h"
#include "sys/io/log.h"

static void log_note(void *ctx, const char *text)
{
	log_info("%s", text);
}

static void record_repair(struct cluster *cl, const char *text)
{
	json_auto_t *event = event_make(cl->conf, "repair", text);

	(void)event_append(cl, event);
}

struct notifier_process {
	struct cli *c;
	struct child child;
};

/* Nobody would learn that the notifier has crashed. */
static void keep_notifier(void *process)
{
	struct notifier_process *n = process;

	if (n->child.pid && !child_is_running(&n->child))
		log_warn("the notifier has ended: restarting it");
	if (!n->child.pid && cli_start_notifier(n->c, &n->child))
		log_warn("no notifier runs: %s", n->c->cluster.why);
}

int cmd_manager(struct cli *c)
{
	struct notifier_process notifier = {.c = c};

	if (c->line.json)
		return cli_usage(c,
				 "--json: the daemon prints no result; use \"xbd manager status\"");
	log_open(LOG_MANAGER, "cluster", false);
	c->cluster.note = log_note;
	c->cluster.record = record_repair;
	process_catch_stop();
	c->cluster.is_manager = true;
	log_ready(FORMAT("manager, replace_after_s = %u", c->conf.manager.replace_after_s));
	manager_run(&c->cluster, keep_notifier, &notifier);
	child_stop(&c->cluster, &notifier.child);
	return CMD_OK;
}

/* What happens to a node that does not work; *seconds: until it is given up, or -1. */
static const char *describe_node(struct cli *c, const struct cluster_view *w, size_t i,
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

	cli_print(c, "manager: %s%s\n", manager_find(w) ?: "none is running",
		  paused ? ", paused" : "");
	for (size_t i = 0; i < w->nodes.n; i++) {
		int64_t seconds;
		const char *state = describe_node(c, w, i, &seconds), *name = w->nodes.node[i].name;

		if (state)
			PACK_ITEM(nodes, "{s:s, s:s, s:o}", "name", name, "state", state,
				  "seconds_left", number_json(seconds));
		if (state && !c->line.json)
			printf(seconds < 0 ? "node %s: %s\n"
					   : "node %s: %s, to be given up in %lld s\n",
			       name, state, (long long)seconds);
	}
	o = plan_json(b);
	PACK_INTO(o, "{s:s?, s:b, s:b, s:o}", "active", manager_find(w), "paused", paused, "outage",
		  w->outage, "nodes", nodes);
	if (c->line.json)
		return cli_json(c, o);
	json_decref(o);
	if (w->outage)
		puts(FINDING_LINE(CLUSTER_OUTAGE, 0));
	print_plan(b);
	return CMD_OK;
}

int cmd_manager_status(struct cli *c)
{
	struct balance b;
	struct cluster_view w;
	int err;

	if (cli_open(c))
		return CMD_FAILED;
	err = cli_result(c, manager_plan(&c->cluster, &w, &b));
	b.stuck += b.homeless;
	err = err ?: show_plan(c, &w, &b);
	balance_free(&b);
	cluster_view_free(&w);
	return err;
}

static int set_paused(struct cli *c, bool pause)
{
	if (cli_open(c) || cli_result(c, manager_set_paused(&c->cluster, pause)))
		return CMD_FAILED;
	if (c->line.json)
		return cli_pack(c, "{s:b}", "paused", pause);
	puts(pause ? "the manager is paused: its running steps stop within seconds"
		   : "the manager continues");
	return CMD_OK;
}

int cmd_manager_pause(struct cli *c)
{
	return set_paused(c, true);
}

int cmd_manager_resume(struct cli *c)
{
	return set_paused(c, false);
}
