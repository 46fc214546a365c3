/* SPDX-License-Identifier: BSD-2-Clause */
/* The loop of "xbd cluster agent". Every iteration starts from the files and etcd. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "control/query/service.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"
#include "sys/io/service.h"
#include "ops/members/agent.h"
#include "ops/members/apply.h"
#include "ops/members/chores.h"
#include "ops/members/members.h"
#include "ops/members/nodes.h"
#include "ops/members/plan.h"
#include "ops/members/report.h"
#include "ops/members/server.h"

#define BUSY_MS		250 /* between two iterations, at least */
#define RETRY_MS	1000
#define CHANGING_MS	2000u /* while the roster shows work for a leader */
#define IDLE_MS		10000u
#define RESTART_MS	30000u
#define GOSSIP_MS	300000
#define CHORES_MS	2000 /* between two runs, at least */
#define SETTLE_MS	1500 /* a command has made all its changes by then */
#define CHORES_IDLE_MS	3600000
#define ETCD_TIMEOUT_MS 4000

/* A host that was absent may know none of the voters, or trust none of their certificates. */
static int gossip(struct agent *a)
{
	json_auto_t *replies = site_ask_agents(a->s, NULL, NULL);
	int err = site_adopt_newest(a->s, replies);

	a->gossip_ms = clock_now_ms();
	a->is_removed = err == -ERR_NOT_MANAGED;
	return err;
}

/* The next member restarts when this host reports its stage, so that must wait for etcd. */
static int restart_etcd(struct site *s)
{
	struct deadline d = {RESTART_MS};
	const struct etcd_member *own;
	struct etcd_members all;

	cluster_note(&s->cl, "restarting etcd, to load the CAs");
	site_disconnect(s);
	if (SYSTEMCTL(s, "try-restart", UNIT_ETCD))
		return site_fail(s, -EIO, "cannot restart " UNIT_ETCD);
	do
		own = site_list_etcd(s, &all) ? NULL : site_find_member(&all, s->self);
	while (!(own && own->has_leader) && !cluster_wait(&s->cl, &d));
	return 0;
}

static int apply_roster(struct agent *a, bool has_metadata)
{
	struct site *s = a->s;
	json_int_t phase, stage;
	int err = apply_files(s);

	if (err || !s->self)
		return err;
	phase = get_number(s->roster, "phase");
	stage = get_number(s->roster, "stage");
	err = apply_etcd(s);
	if (!err && apply_needs_restart() &&
	    (phase == PHASE_IDLE || phase == PHASE_USE || !has_metadata ||
	     !strcmp(get_text(s->roster, "turn"), get_text(s->self, "name"))))
		err = restart_etcd(s);
	if (err || apply_needs_restart())
		return err;
	if (stage != a->stage && stage)
		apply_key_to_daemons(s);
	a->stage = stage;
	a->applied = get_number(s->roster, "version");
	a->applied_ms = clock_now_ms();
	return 0;
}

static int run_chores(struct agent *a)
{
	int64_t age_ms = clock_now_ms() - a->chores_ms;
	struct failure nodes;
	int err;

	if (a->chores_ms &&
	    (age_ms < (a->has_news ? CHORES_MS : CHORES_IDLE_MS) || clock_now_ms() < a->settled_ms))
		return a->chores.err ? cluster_restore_failure(&a->s->cl, &a->chores) : 0;
	a->chores_ms = clock_now_ms();
	nodes = cluster_save_failure(&a->s->cl, own_nodes_follow(a->s, &a->restarted));
	err = (a->s->self ? chores_run(a->s, a->lead.is_leader) : 0)
		      ?: cluster_restore_failure(&a->s->cl, &nodes);
	a->has_news = err;
	a->chores = cluster_save_failure(&a->s->cl, err);
	return err;
}

static bool is_changing(const json_t *roster)
{
	unsigned voters = 0, able = 0;
	bool is_leaving = false;

	FOR_HOSTS (h, roster) {
		voters += get_flag(h, "voter");
		able += get_flag(h, "can_vote");
		is_leaving |= get_flag(h, "leaving");
	}
	return is_leaving || get_number(roster, "phase") || get_flag(roster, "rotate") ||
	       voters != (able >= PLAN_VOTERS ? PLAN_VOTERS : 1);
}

/* It queries every member of etcd, which a change of a volume does not call for. */
static int run_lead(struct agent *a)
{
	struct site *s = a->s;
	int err;

	if (!host_has_seat(s->self) || clock_now_ms() < a->lead_at)
		return 0;
	err = lead_step(s, &a->lead);
	if (!err && !a->lead.is_busy && !*a->lead.waiting && !is_changing(s->roster))
		a->lead_at = clock_now_ms() + IDLE_MS / 2;
	return err;
}

int agent_iterate(struct agent *a)
{
	struct site *s = a->s;
	struct failure first;
	int err, unreachable;

	a->lead.is_busy = false;
	a->lead.waiting[0] = 0;
	/* The certificate comes first: with an expired one, etcd cannot be reached. */
	err = site_load(s) ?: !s->self ? 0 : site_load_member(s);
	if (!err && s->self && (pki_is_due(s->cert) || !a->applied))
		err = apply_files(s);
	if (err || !s->self)
		return err;
	unreachable = a->is_current ? 0 : site_refresh(s);
	first = cluster_save_failure(&s->cl, unreachable);
	if (unreachable || !a->gossip_ms || clock_now_ms() - a->gossip_ms > GOSSIP_MS)
		err = gossip(a);
	if (a->applied != get_number(s->roster, "version")) {
		a->has_news = true;
		a->settled_ms = a->lead_at = 0;
	}
	if (!err && (a->applied != get_number(s->roster, "version") ||
		     clock_now_ms() - a->applied_ms > IDLE_MS))
		err = apply_roster(a, !unreachable);
	if (err || unreachable || !s->self)
		return err ?: cluster_restore_failure(&s->cl, &first);
	err = site_connect(s) ?: run_lead(a);
	err = err ?: run_chores(a);
	if (!err && host_has_seat(s->self) && !preflight_has_etcd())
		return site_fail(s, -ENOENT,
				 "etcd cannot start again: install the package xbd-cluster");
	return err;
}

static void report(struct agent *a, int err)
{
	const char *problem = err ? a->s->cl.why : "";
	struct stat backup = {0};
	struct new_file f;
	json_auto_t *o = NULL;

	if (strcmp(problem, a->problem))
		cluster_note(&a->s->cl, "%s", err ? problem : "the problem is gone");
	snprintf(a->problem, sizeof(a->problem), "%s", problem);
	(void)stat(SITE_BACKUP, &backup);
	o = json_pack("{s:I, s:I, s:I, s:s, s:s, s:b}", "uptime",
		      (json_int_t)(clock_now_ms() / 1000), "stage", a->stage, "backup",
		      (json_int_t)backup.st_mtime, "problem", problem, "waiting",
		      err ? "" : a->lead.waiting, "reports", true); /* for agents of 0.1.6 */
	if (a->s->self && !site_has_address(get_text(a->s->self, "address")))
		SET_FIELDS(o, "{s:s}", "lost_address", get_text(a->s->self, "address"));
	if (o && !file_begin(&f, AT_FDCWD, SITE_REPORT, NULL, 0644)) {
		json_dumpf(o, f.out, 0);
		(void)file_commit(&f, FILE_NO_SYNC);
	}
	service_tell("WATCHDOG=1");
}

static void pause_until_news(struct agent *a, int err)
{
	struct site *s = a->s;
	bool is_soon = a->has_news || is_changing(s->roster);
	int news = -EAGAIN;

	clock_sleep_ms(err ? RETRY_MS : a->lead.is_busy ? 2 * BUSY_MS : BUSY_MS);
	if (!err && s->cl.meta)
		news = meta_watch(s->cl.meta, a->lead.is_busy ? 0
					      : is_soon	      ? CHANGING_MS
							      : IDLE_MS);
	if (!a->has_news && news > 0 && news & META_CHANGED) {
		a->has_news = true;
		a->settled_ms = clock_now_ms() + SETTLE_MS;
	}
	a->is_current = !news;
	if (news < 0)
		site_disconnect(s);
}

/* Its nodes and exports keep running, until the new key shuts them out. */
static int retire(struct site *s)
{
	cluster_note(&s->cl, "this host was removed from the cluster, or replaced: stopping");
	(void)apply_removal(s);
	(void)unlink(SITE_ETCD_ENV);
	(void)unlink(SITE_REPORT);
	if (SYSTEMCTL(s, "disable", "--now", "--no-block", UNIT_ETCD, "xbd-manager.service") ||
	    SYSTEMCTL(s, "disable", SERVICE_UNIT, UNIT_AGENT))
		return site_fail(s, -EIO, "cannot disable the units of the cluster");
	return 0;
}

/* The server follows the host's address, and waits for it. */
static int follow_address(struct agent *a)
{
	const char *address = get_text(a->s->self, "address");
	struct site *s = a->s;

	if (a->server.pid && !child_is_running(&a->server))
		return site_fail(s, -EIO, "TCP port %u is not served", PORT_AGENT);
	if (strcmp(a->served, address))
		child_stop(&s->cl, &a->server);
	if (a->server.pid || !site_has_address(address))
		return 0;
	snprintf(a->served, sizeof(a->served), "%s", address);
	site_disconnect(s);
	return child_fork(&s->cl, &a->server, server_run, s, sizeof(*s));
}

int members_run_agent(struct site *s)
{
	struct agent a = {.s = s, .stage = -1, .has_news = true};
	int err = site_load(s);

	if (err || !s->self)
		return err ?: retire(s);
	s->conf.etcd.timeout_ms = ETCD_TIMEOUT_MS;
	report(&a, 0);
	if ((err = child_fork(&s->cl, &a.reporter, report_run, s, sizeof(*s))))
		return err;
	/* After a crash between apply_etcd's two steps. */
	if (!*get_text(s->roster, "unfinished"))
		(void)SYSTEMCTL(s, "start", UNIT_ETCD);
	while (s->self && !a.is_removed) {
		if (!child_is_running(&a.reporter))
			return site_fail(s, -EIO, "the process that reports has ended");
		if ((err = follow_address(&a)))
			return err;
		err = agent_iterate(&a);
		report(&a, err);
		if (s->self && !a.is_removed)
			pause_until_news(&a, err);
	}
	child_stop(&s->cl, &a.server);
	child_stop(&s->cl, &a.reporter);
	lead_free(&a.lead);
	return retire(s);
}
