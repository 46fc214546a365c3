/* SPDX-License-Identifier: BSD-2-Clause */
/* export */
#include <stdlib.h>

#include "cmd/cli.h"
#include "control/commit/commit.h"
#include "control/query/look_up.h"
#include "ops/clients/publish.h"
#include "ops/volume/lost_parents.h"
#include "serve/export/worker.h"

#define EXIT_DELETED 6 /* the unit does not restart after it */

/* The export of a single volume. */
struct start {
	struct cli *c;
	const char *lost; /* nodes whose disks are gone for good */
	struct volume_plan *plan;
};

/* The nodes may concern only its deleted parents, and then the plan stays as it is. */
static int plan_without_lost(struct cluster *cl, struct volume_plan *p, const char *list)
{
	AUTO(copies) copies = {0};
	AUTO(nodes) nodes = {0};
	AUTO(nodes) lost = {0};
	int err = lost_parents_declare(cl, &p->v, list) ?: nodes_load(cl, &nodes);
	uint8_t any = 0;
	uint64_t gen;

	err = err ?: lost_parse(cl, &nodes, list, &lost) ?: copies_ask(&copies, cl, &nodes, &p->v);
	err = err ?: lost_check_missing(&copies, cl, &lost);
	if (err)
		return err;
	gen = lost_next_generation(&copies);
	for (uint32_t i = 0; i < p->v.nshards; i++) {
		p->shards[i].lost = lost_find_slots(&lost, &p->v, i);
		any |= p->shards[i].lost;
	}
	for (uint32_t i = 0; any && i < p->v.nshards; i++) {
		p->shards[i].rec.gen = gen;
		p->shards[i].raises_gen = true;
		p->shards[i].after = lost_choose_epoch(&copies, i, p->shards[i].lost, gen);
	}
	return 0;
}

static int declare_lost(void *ctx)
{
	const struct start *s = ctx;
	struct cluster *cl = &s->c->cluster;
	int err = commit_generation(cl, &s->plan->v, s->plan->shards[0].rec.gen);

	cluster_close(cl);
	return err ? log_failed(err, "--lost", cl->why) : 0;
}

/* A deleted volume serves no clients, so the command ends afterwards: 1 = it was one. */
static int declare_without_clients(struct cli *c, const char *list)
{
	struct cluster *cl = &c->cluster;
	AUTO(meta_volume) v = {0};
	int err = cluster_get_volume(cl, c->line.arg[0], &v);

	if (!err && meta_is_hidden(&v))
		return lost_parents_declare(cl, &v, list) ?: 1;
	err = err ? 0 : lost_open_damaged(cl, &v, list);
	cluster_close(cl);
	return err;
}

static void print_note(void *ctx, const char *text)
{
	cli_note("%s", text);
}

static void log_note(void *ctx, const char *text)
{
	log_warn("%s", text);
}

static void print_refusal(void *ctx, int err, const char *why)
{
	cli_error(((struct start *)ctx)->c, err, "%s", why);
}

static int prepare_plan(void *ctx, struct volume_plan *p)
{
	struct start *s = ctx;
	struct cluster *cl = &s->c->cluster;
	int err = 0;

	s->plan = p;
	if (!p->v.encrypted && cmd_opt(&s->c->line, "volume-key-command"))
		err = cluster_fail(cl, -EINVAL, "--volume-key-command: volume %s is not encrypted",
				   p->v.name);
	else if (s->lost)
		err = cluster_open(cl, false) ?: plan_without_lost(cl, p, s->lost);
	cluster_close(cl);
	return cli_result(s->c, err);
}

static struct worker_request read_request(const struct cli *c, const char *name)
{
	return (struct worker_request){
		.name = name,
		.waits = cmd_opt(&c->line, "wait"),
		.stands_by = cmd_opt(&c->line, "standby"),
		.takes_over = cmd_opt(&c->line, "take-over"),
		.read_only = cmd_opt(&c->line, "read-only"),
		.export_name = cmd_opt(&c->line, "name"),
		.declares_lost = cmd_opt(&c->line, "lost"),
	};
}

int cli_check_exports(struct cli *c)
{
	char why[WORKER_WHY_MAX];

	for (unsigned i = 0; i < c->line.nargs; i++) {
		struct worker_request r = read_request(c, c->line.arg[i]);

		if (worker_check_request(&r, why))
			return cli_usage(c, "%s", why);
		for (unsigned k = 0; k < i; k++)
			if (!strcmp(c->line.arg[k], r.name))
				return cli_usage(c, "volume %s is named twice", r.name);
	}
	return 0;
}

/* An export must start without the metadata, too. Its own look-up reports the other errors. */
static void prepare_tcp(struct cli *c, const struct worker_request *r)
{
	struct cluster cl = {.conf = &c->conf, .command = c->cluster.command};
	AUTO(meta_volume) v = {0};
	bool lacks_book;

	if (!*c->conf.export.tcp || r->read_only || strchr(r->name, '@'))
		return;
	lacks_book = !volume_look_up(&cl, r->name, LOOK_UP_QUICK_MS, &v) && !v.has_book;
	cluster_close(&cl); /* it may be a cached copy */
	if (lacks_book && (cluster_open(&cl, false) || volume_allow_remote_writers(&cl, &v)))
		log_warn("only this host will know the fenced TCP clients, because the metadata "
			 "cannot be changed: %s; run this export once with write access to it",
			 cl.why);
	cluster_close(&cl);
}

static int export_one(struct cli *c)
{
	struct start s = {c, cmd_opt(&c->line, "lost")};
	const struct worker_hooks hooks = {print_note, print_refusal, prepare_plan,
					   s.lost ? declare_lost : NULL};
	struct worker_request r = read_request(c, c->line.arg[0]);
	char label[XBD_NAME_MAX + 1], why[WORKER_WHY_MAX];
	int err = s.lost ? declare_without_clients(c, s.lost) : 0;
	struct worker *w;

	if (err)
		return err < 0 ? cli_result(c, err) : CMD_OK;
	r.hooks = &hooks;
	r.ctx = &s;
	view_plan_label(r.name, label);
	log_open(LOG_EXPORT, label, cmd_opt(&c->line, "quiet") != NULL);
	prepare_tcp(c, &r);
	if (r.waits)
		c->cluster.note = log_note;
	err = worker_new(&w, &(struct worker_config){.conf = &c->conf});
	if (!err && (err = worker_add(w, &r, why)))
		cli_error(c, err, "%s", why);
	err = err ?: worker_run(w);
	worker_free(w);
	c->cluster.note = NULL;
	if (err == -EIDRM)
		return getenv("NOTIFY_SOCKET") ? EXIT_DELETED : CMD_OK;
	return err && err != -EMEDIUMTYPE ? CMD_FAILED : CMD_OK;
}

static int check_many(struct cli *c)
{
	static const char *const for_one[] = {"name", "lost"};
	static const char *const for_each[] = {"wait", "standby", "take-over", "read-only"};
	char why[WORKER_WHY_MAX];

	for (size_t i = 0; i < sizeof(for_one) / sizeof(for_one[0]); i++)
		if (cmd_opt(&c->line, for_one[i]))
			return cli_usage(c, "--%s is for one volume: export that volume by itself",
					 for_one[i]);
	for (size_t i = 0; i < sizeof(for_each) / sizeof(for_each[0]); i++)
		if (!c->line.nargs && cmd_opt(&c->line, for_each[i]))
			return cli_usage(c, "--%s needs a volume: give it to \"xbd worker add\"",
					 for_each[i]);
	if (c->line.nargs > WORKER_VOLUMES_MAX)
		return cli_usage(c, "a worker serves at most %u volumes", WORKER_VOLUMES_MAX);
	return worker_check_settings(&c->conf, why) ? cli_usage(c, "%s", why) : 0;
}

static int export_many(struct cli *c)
{
	const struct worker_config cfg = {.conf = &c->conf,
					  .is_for_many = true,
					  .name = cmd_opt(&c->line, "worker"),
					  .quiet = cmd_opt(&c->line, "quiet")};
	bool lacks_volume = false;
	char why[WORKER_WHY_MAX];
	struct worker *w;
	int err = check_many(c);

	if (err)
		return err;
	log_open(LOG_WORKER, cfg.name ?: "", cfg.quiet);
	err = worker_new(&w, &cfg);
	for (unsigned i = 0; !err && i < c->line.nargs; i++) {
		struct worker_request r = read_request(c, c->line.arg[i]);

		if (worker_check_name(r.name, why) || worker_add(w, &r, why)) {
			log_warn("%s", why);
			lacks_volume = true;
		}
	}
	err = err ?: worker_run(w);
	worker_free(w);
	return err || lacks_volume ? CMD_FAILED : CMD_OK;
}

int cmd_export(struct cli *c)
{
	bool is_named = cmd_opt(&c->line, "worker");

	if (!c->line.nargs && !is_named)
		return cli_usage(c, "VOLUME is missing");
	return cli_check_exports(c)
		       ?: (c->line.nargs == 1 && !is_named ? export_one : export_many)(c);
}
