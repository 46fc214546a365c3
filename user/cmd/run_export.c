/* SPDX-License-Identifier: BSD-2-Clause */
/* export, and exports for maintenance: from the metadata to export_run */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "volume/plan.h"
#include "cluster/encryption.h"
#include "cluster/look_up.h"
#include "cluster/lost.h"
#include "cluster/nodes.h"
#include "cluster/receiving.h"
#include "cmd/cli.h"
#include "cmd/export_wait.h"
#include "cmd/waiting.h"
#include "export/export.h"
#include "io/log.h"
#include "io/service.h"

#define KEYS_RETRY_MS 500

/* Slots of shard `i` that are on this node. */
static uint8_t slots_on(const struct volume_plan *p, uint32_t i, const char *node)
{
	uint8_t slots = 0;

	META_MEMBERS (&p->v.shards[i], k)
		if (!strcmp(p->v.shards[i].member[k].node, node))
			slots |= (uint8_t)(1u << k);
	if (!strcmp(p->v.witness.node, node))
		slots |= 1u << XBD_SLOT_WITNESS;
	return slots;
}

/* `list`: nodes whose disks are gone for good. */
static int mark_nodes_lost(struct cli *c, struct volume_plan *p, const struct nodes *nodes,
			   const char *list)
{
	while (*list) {
		const struct meta_node *n = nodes_next(&c->cluster, nodes, "lost", &list);
		uint8_t any = 0;

		if (!n)
			return cli_result(c, -ENOENT);
		for (uint32_t i = 0; i < p->v.nshards; i++) {
			uint8_t slots = slots_on(p, i, n->name);

			p->shards[i].lost |= slots;
			any |= slots;
		}
		if (!any)
			return cli_fail(c, "--lost: node %s has no replica of volume %s", n->name,
					p->v.name);
	}
	return 0;
}

static int plan_generation(struct cli *c, struct volume_plan *p, const struct nodes *nodes)
{
	struct copies copies;
	uint64_t gen = 0;
	int err = copies_ask(&copies, &c->cluster, nodes, &p->v);

	if (!err)
		gen = lost_next_generation(&copies);
	for (uint32_t i = 0; !err && i < p->v.nshards; i++) {
		p->shards[i].rec.gen = gen;
		p->shards[i].raises_gen = true;
		p->shards[i].after = lost_choose_epoch(&copies, i, p->shards[i].lost, gen);
	}
	copies_free(&copies);
	return cli_result(c, err);
}

static int mark_lost(struct cli *c, struct volume_plan *p)
{
	const char *list = cmd_opt(&c->line, "lost");
	struct nodes nodes;
	int err;

	if (!list)
		return 0;
	err = cli_result(c, nodes_load(&c->cluster, &nodes));
	if (err)
		return err;
	err = mark_nodes_lost(c, p, &nodes, list);
	if (!err)
		err = plan_generation(c, p, &nodes);
	nodes_free(&nodes);
	return err;
}

static int load_plan(struct volume_plan *p, struct cli *c, const struct meta_volume *v)
{
	char why[CMD_WHY_MAX];

	return volume_plan_load(p, c->cluster.meta, v, why, sizeof(why)) ? cli_fail(c, "%s", why)
									 : 0;
}

/* What an export calls back for while it stands by. */
struct standby {
	struct cli *c;
	const struct volume_plan *first;
	struct volume_plan plan[2]; /* the one in use, and the one before or after it */
	unsigned next;
	int waiting_fd;
};

static struct volume_config make_config(struct cli *c, const struct volume_plan *p)
{
	struct volume_config cfg = volume_plan_config(p, &c->conf);

	cfg.read_only |= cmd_opt(&c->line, "read-only") != NULL;
	cfg.stands_by = cmd_opt(&c->line, "standby") != NULL;
	return cfg;
}

static int look_up_again(void *ctx, struct volume_config *volume)
{
	struct standby *s = ctx;
	struct cluster *cl = &s->c->cluster;
	struct volume_plan *p = &s->plan[s->next];
	struct meta_volume v;
	int err = volume_look_up(cl, s->c->line.arg[0], LOOK_UP_QUICK_MS, &v);

	volume_plan_free(p);
	if (!err)
		err = volume_plan_load(p, cl->meta, &v, cl->why, sizeof(cl->why));
	cluster_close(cl);
	if (err)
		return log_failed(err, "cannot reload the changed metadata of the volume", cl->why);
	*volume = make_config(s->c, p);
	s->next ^= 1;
	return 0;
}

static void tell_waiting(void *ctx, bool well, const char *text)
{
	struct standby *s = ctx;
	const char *run_dir = s->c->conf.run_dir, *volume = s->c->line.arg[0];
	char status[256];

	snprintf(status, sizeof(status), "STATUS=%s", text ? text : "");
	service_tell(status);
	if (!text) {
		waiting_end(s->waiting_fd, run_dir, volume);
		s->waiting_fd = -1;
		return;
	}
	if (s->waiting_fd < 0)
		s->waiting_fd = waiting_begin(run_dir, volume);
	waiting_tell(s->waiting_fd, well, text);
}

static int declare_lost(void *ctx)
{
	const struct standby *s = ctx;
	struct cluster *cl = &s->c->cluster;
	int err = lost_store_generation(cl, &s->first->v, s->first->shards[0].rec.gen);

	cluster_close(cl);
	return err ? log_failed(err, "--lost", cl->why) : 0;
}

static int run_export(struct cli *c, const struct volume_plan *p)
{
	struct standby *s = calloc(1, sizeof(*s));
	struct export_args args = {
		.volume = make_config(c, p),
		.export_name = cmd_opt(&c->line, "name"),
		.quiet = cmd_opt(&c->line, "quiet") != NULL,
		.ctx = s,
		.look_up = look_up_again,
		.tell = tell_waiting,
		.before_opening = cmd_opt(&c->line, "lost") ? declare_lost : NULL,
	};
	int err;

	if (!s)
		return cli_fail(c, "out of memory");
	s->c = c;
	s->first = p;
	s->waiting_fd = -1;
	if (p->snapshot && !args.export_name)
		args.export_name = c->line.arg[0];
	if (cmd_opt(&c->line, "lost")) /* holds once: a standby looks the volume up again */
		args.volume.digest = 0;
	err = export_run(&args);
	tell_waiting(s, true, NULL);
	volume_plan_free(&s->plan[0]);
	volume_plan_free(&s->plan[1]);
	free(s);
	return err;
}

static bool needs_free_volume(struct cli *c, const struct meta_volume *v)
{
	return c->conf.export.take_over == CONF_TAKE_IF_FREE && !cmd_opt(&c->line, "take-over") &&
	       !cmd_opt(&c->line, "standby") && !cmd_opt(&c->line, "wait") &&
	       !cmd_opt(&c->line, "lost") && volume_plan_find_standby(v, &c->conf) < 0;
}

/* Like an export of a plain volume, it waits for nodes that are not up yet. */
static int unlock_volume(struct cli *c, struct volume_plan *p)
{
	int err;

	if (!p->v.encrypted && cmd_opt(&c->line, "volume-key-command"))
		return cli_fail(c, "--volume-key-command: volume %s is not encrypted", p->v.name);
	for (bool noted = false;
	     (err = encryption_unlock(&c->cluster, &p->v, &p->key)) == -ENOTCONN; noted = true) {
		if (!noted)
			cli_note("waiting for the keys: %s", c->cluster.why);
		service_tell("WATCHDOG=1");
		cluster_sleep_ms(&c->cluster, KEYS_RETRY_MS);
	}
	p->has_key = p->v.encrypted;
	return cli_result(c, err);
}

/* 0, an error of export_run, or CMD_FAILED after a message. */
static int export_once(struct cli *c, unsigned timeout_ms)
{
	struct volume_plan *p = calloc(1, sizeof(*p));
	struct meta_volume v;
	int err;

	if (!p)
		return cli_fail(c, "out of memory");
	if (cmd_opt(&c->line, "wait"))
		err = export_wait(c, c->line.arg[0], timeout_ms, &v);
	else
		err = cli_result(c, volume_look_up(&c->cluster, c->line.arg[0], timeout_ms, &v));
	if (!err)
		err = load_plan(p, c, &v);
	if (!err)
		err = cli_result(c, receiving_check_none(&c->cluster, &p->v));
	if (!err)
		err = unlock_volume(c, p);
	if (!err)
		err = mark_lost(c, p);
	if (!err && needs_free_volume(c, &p->v))
		err = export_check_free(c, &p->v);
	cluster_close(&c->cluster);
	if (!err)
		err = run_export(c, p);
	volume_plan_delete(p);
	return err;
}

static int export_snapshot(struct cli *c)
{
	static const char *const owners_only[] = {"standby", "take-over", "lost"};
	struct volume_plan *p;
	int err;

	for (size_t i = 0; i < sizeof(owners_only) / sizeof(owners_only[0]); i++)
		if (cmd_opt(&c->line, owners_only[i]))
			return cli_usage(c, "--%s does not apply to a snapshot, which has no owner",
					 owners_only[i]);
	p = calloc(1, sizeof(*p));
	if (!p)
		return cli_fail(c, "out of memory");
	for (bool noted = false;; noted = true) {
		err = volume_plan_load_snapshot(p, &c->cluster, c->line.arg[0], true);
		if ((err != -ENOTCONN && err != META_EUNREACHABLE) || !cmd_opt(&c->line, "wait"))
			break;
		if (!noted)
			cli_note("waiting for the snapshot: %s", c->cluster.why);
		service_tell("WATCHDOG=1");
		cluster_sleep_ms(&c->cluster, KEYS_RETRY_MS);
	}
	err = cli_result(c, err) ?: unlock_volume(c, p);
	cluster_close(&c->cluster);
	err = err ?: run_export(c, p);
	volume_plan_delete(p);
	return err ? CMD_FAILED : CMD_OK;
}

static bool are_options_at_odds(struct cli *c)
{
	static const char *const pairs[][2] = {
		{"standby", "take-over"}, {"standby", "lost"}, {"wait", "take-over"}};

	for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++)
		if (cmd_opt(&c->line, pairs[i][0]) && cmd_opt(&c->line, pairs[i][1]))
			return cli_fail(c, "give --%s or --%s, not both", pairs[i][0], pairs[i][1]);
	return false;
}

int cmd_export(struct cli *c)
{
	sigset_t signals;
	int err;

	if (are_options_at_odds(c))
		return CMD_USAGE;
	if (strchr(c->line.arg[0], '@'))
		return export_snapshot(c);
	sigprocmask(SIG_SETMASK, NULL, &signals);
	err = export_once(c, LOOK_UP_QUICK_MS);
	if (err == -XBD_ESTALE) { /* no request has run, and the nodes answer by now */
		sigprocmask(SIG_SETMASK, &signals, NULL); /* no loop takes them while it waits */
		err = export_once(c, LOOK_UP_PATIENT_MS);
	}
	return err ? CMD_FAILED : CMD_OK;
}

/* No client waits for it: plain sockets are enough, and leave the programs of exports alone. */
void maintain_volume(struct cli *c, const struct copies *copies)
{
	struct volume_plan *p = calloc(1, sizeof(*p));
	struct export_args args = {.quiet = true};
	struct meta_volume v;

	if (!p)
		return;
	if (meta_volume_get(c->cluster.meta, copies->v->name, &v)) {
		cli_fail_meta(c);
	} else if (!load_plan(p, c, &v)) {
		for (uint32_t i = 0; i < p->v.nshards; i++)
			p->shards[i].after = copies_epoch(copies, i);
		c->conf.export.transport = NET_UDP;
		c->conf.export.fold = NET_ACKAGG_OFF;
		c->conf.export.fan_out = false;
		args.volume = volume_plan_config(p, &c->conf);
		args.volume.maintenance = true;
		(void)export_run(&args);
	}
	volume_plan_delete(p);
}

static void maintain(void *ctx, const struct copies *copies)
{
	maintain_volume(ctx, copies);
}

struct stepper cli_stepper(struct cli *c, const struct nodes *nodes)
{
	static const struct step_ops ops = {.maintain = maintain};
	static const sig_atomic_t never;

	return (struct stepper){.cl = &c->cluster,
				.nodes = nodes,
				.stop = &never,
				.ops = &ops,
				.ctx = c,
				.keeps_owner = cmd_opt(&c->line, "keep-owner")};
}
