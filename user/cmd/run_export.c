/* SPDX-License-Identifier: BSD-2-Clause */
/* export */
#include <signal.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/guard.h"
#include "cmd/cli.h"
#include "control/commit/commit.h"
#include "control/query/look_up.h"
#include "control/query/take_over.h"
#include "control/query/waiting.h"
#include "serve/export/export.h"
#include "sys/io/clock.h"
#include "sys/io/service.h"
#include "serve/device/device.h"
#include "ops/volume/lost_parents.h"
#include "volume/notice.h"
#include "volume/plan.h"

#define RETRY_MS     1000u
#define NOTES_MAX    16u
#define EXIT_DELETED 6 /* the unit does not restart after it */

struct start {
	struct cli *c;
	struct volume_plan plan;
	bool waits, stands_by;
	const char *lost; /* nodes whose disks are gone for good */
	uint32_t free_epoch;
	struct waiting waiting;
	struct lock_holder *notice;
	char reported[CLUSTER_WHY_MAX];
	uint32_t notes[NOTES_MAX]; /* checksums */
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
	int err = commit_generation(cl, &s->plan.v, s->plan.shards[0].rec.gen);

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

/* A note that each attempt repeats is logged once. */
static void log_note(void *ctx, const char *text)
{
	uint32_t *logged = ctx, sum = crc32c(0, text, strlen(text));

	if (!logged) /* in a child process */
		log_warn("%s", text);
	for (unsigned i = 0; logged && i < NOTES_MAX && logged[i] != sum; i++) {
		if (logged[i])
			continue;
		logged[i] = sum;
		log_warn("%s", text);
		return;
	}
}

static void await_change(struct start *s, int err)
{
	struct volume_config cfg = volume_plan_config(&s->plan, &s->c->conf);
	bool is_owned = s->plan.shards && (err == -EBUSY || err == -XBD_EINUSE);
	bool is_normal = is_owned || err == -EMEDIUMTYPE;
	struct cluster *cl = &s->c->cluster;

	if (is_owned)
		cluster_fail(cl, err, "another %s uses volume %s: waiting until it stops",
			     err == -EBUSY ? "host" : "process", cfg.volume);
	if (strcmp(s->reported, cl->why)) {
		memcpy(s->reported, cl->why, sizeof(s->reported));
		/* first, so that status agrees with a log line as soon as that appears */
		export_report_wait(&s->waiting, is_normal, cl->why);
		notice_set_waiting(&s->notice, cl->conf, s->c->line.arg[0],
				   is_normal ? NULL : cl->why);
		if (s->waits)
			log_info("%s", cl->why);
		else
			cli_note("%s: waiting", cl->why);
	}
	service_tell("WATCHDOG=1");
	cluster_close(cl); /* all is read again: nodes may have new addresses */
	if (!is_owned || err != -EBUSY || volume_watch_owner(&cfg, TAKE_OVER_SILENCE_MS))
		clock_sleep_ms(RETRY_MS);
}

static bool is_worth_waiting(const struct start *s, const struct volume_opening *o, int err)
{
	if (!s->waits) /* without a majority it could not serve either */
		return err == -ENOTCONN && s->plan.nnodes;
	if (strchr(o->name, '@'))
		return err == -ENOTCONN || err == META_EUNREACHABLE;
	/* The unit of a deleted volume must not block the boot: it fails and retries. */
	return !o->is_refused && !(err == -XBD_ENOTFOUND && getenv("NOTIFY_SOCKET"));
}

/* An export that a host starts by itself waits: the volume may have moved while it was down. */
static int await_plan(struct start *s, unsigned timeout_ms)
{
	struct volume_opening o = {s->c->line.arg[0], s->waits ? OPENER_WAITING : OPENER_IF_FREE,
				   timeout_ms, .with_older = true};
	struct cluster *cl = &s->c->cluster;
	struct mapped_device d;
	int err;

	if (s->stands_by || cmd_opt(&s->c->line, "take-over") || (s->lost && !s->waits))
		o.opener = OPENER_FORCED;
	while ((err = volume_plan_open(&s->plan, cl, &o)) && is_worth_waiting(s, &o, err)) {
		/* A mapped device must get its volume back or fail, which a standby sees to. */
		s->stands_by |= err == -EBUSY && !s->lost && device_list(o.name, &d, 1);
		/* With --lost, the coordinator waits for the other disks. */
		if (o.opener == OPENER_WAITING && (s->stands_by || (s->lost && err == -ENOTCONN)))
			o.opener = OPENER_FORCED;
		else
			await_change(s, err);
	}
	s->free_epoch = o.opener == OPENER_WAITING && !s->lost ? o.epoch : 0;
	export_report_wait(&s->waiting, true, NULL);
	lock_holder_free(s->notice);
	s->notice = NULL;
	s->reported[0] = 0;
	if (err == -EBUSY && o.is_admitted)
		return cluster_fail(cl, err,
				    "another host serves volume %s: add --standby to follow it, or "
				    "--take-over to fence it",
				    o.name);
	if (!err && !s->plan.v.encrypted && cmd_opt(&s->c->line, "volume-key-command"))
		return cluster_fail(cl, -EINVAL, "--volume-key-command: volume %s is not encrypted",
				    s->plan.v.name);
	return err || !s->lost ? err : plan_without_lost(cl, &s->plan, s->lost);
}

/* 0, an error of export_run, or CMD_FAILED after a message. */
static int export_once(struct start *s, unsigned timeout_ms)
{
	struct cli *c = s->c;
	int err = cli_result(c, await_plan(s, timeout_ms));
	struct export_args args = {
		.volume = volume_plan_config(&s->plan, &c->conf),
		.export_name = cmd_opt(&c->line, "name") ?: c->line.arg[0],
		.quiet = cmd_opt(&c->line, "quiet") != NULL,
		.ctx = s,
		.before_opening = s->lost ? declare_lost : NULL,
	};

	cluster_close(&c->cluster);
	args.volume.stands_by = s->stands_by;
	args.volume.free_epoch = GUARD(WAITING_YIELDS, s->free_epoch);
	args.volume.read_only |= cmd_opt(&c->line, "read-only") != NULL;
	if (s->waits && !cmd_opt(&c->line, "standby"))
		args.volume.silence_ms = TAKE_OVER_SILENCE_MS;
	if (s->lost) /* holds once: a standby looks the volume up again */
		args.volume.digest = 0;
	return err ?: export_run(&args);
}

/* Waiting exports on several hosts find the volume free at the same time. */
static int export_in_turn(struct start *s, unsigned timeout_ms, const sigset_t *signals)
{
	int err;

	do {
		sigprocmask(SIG_SETMASK, signals, NULL); /* no loop takes them while it waits */
		err = export_once(s, timeout_ms);
	} while (err == -ERESTART);
	return err;
}

static int check_options(struct cli *c)
{
	static const char *const owners_only[] = {"standby", "take-over", "lost"};
	static const char *const pairs[][2] = {
		{"standby", "take-over"}, {"standby", "lost"}, {"wait", "take-over"}};

	for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++)
		if (cmd_opt(&c->line, pairs[i][0]) && cmd_opt(&c->line, pairs[i][1]))
			return cli_usage(c, "give --%s or --%s, not both", pairs[i][0],
					 pairs[i][1]);
	for (size_t i = 0; i < sizeof(owners_only) / sizeof(owners_only[0]); i++)
		if (strchr(c->line.arg[0], '@') && cmd_opt(&c->line, owners_only[i]))
			return cli_usage(c, "--%s does not apply to a snapshot, which has no owner",
					 owners_only[i]);
	return 0;
}

int cmd_export(struct cli *c)
{
	char label[XBD_NAME_MAX + 1];
	struct start s = {c, .waits = cmd_opt(&c->line, "wait"),
			  .stands_by = cmd_opt(&c->line, "standby"),
			  .lost = cmd_opt(&c->line, "lost"), .waiting = {c->conf.run_dir, label}};
	sigset_t signals;
	int err = check_options(c);

	if (err)
		return err;
	err = s.lost ? declare_without_clients(c, s.lost) : 0;
	if (err)
		return err < 0 ? cli_result(c, err) : CMD_OK;
	view_plan_label(c->line.arg[0], label);
	if (s.waits) {
		log_open(LOG_EXPORT, label, cmd_opt(&c->line, "quiet") != NULL);
		c->cluster.note = log_note;
		c->cluster.note_ctx = s.notes;
	}
	sigprocmask(SIG_SETMASK, NULL, &signals);
	err = export_in_turn(&s, LOOK_UP_QUICK_MS, &signals);
	if (err == -XBD_ESTALE) /* no request has run, and the nodes answer by now */
		err = export_in_turn(&s, LOOK_UP_PATIENT_MS, &signals);
	c->cluster.note = NULL;
	c->cluster.note_ctx = NULL;
	volume_plan_free(&s.plan);
	if (err == -EIDRM)
		return getenv("NOTIFY_SOCKET") ? EXIT_DELETED : CMD_OK;
	return err && err != -EMEDIUMTYPE ? CMD_FAILED : CMD_OK;
}
