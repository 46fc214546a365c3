/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/upgrade.h"

#include "control/claim.h"
#include "control/commit/commit.h"
#include "sys/io/clock.h"
#include "ops/node/node.h"

#define AGENT_MS   6000u /* below the lifetime of the lock */
#define PAUSE_MS   1000u
#define FIRST_MS   30000 /* for obstacles before the first step */
#define STALL_MS   120000
#define EXPLAIN_MS 10000

void upgrade_free(struct upgrade *u)
{
	upgrade_plan_free(&u->plan);
	json_decref(u->restarted);
	json_decref(u->tolerated);
}

json_t *upgrade_ask_agents(struct site *s)
{
	const struct request r = {.op = REQUEST_DAEMONS,
				  .version = get_number(s->roster, "version")};

	return site_send_agents(s, NULL, &r, AGENT_MS);
}

static void drop_lock(struct upgrade *u)
{
	cluster_close(u->cl);
	u->has_lock = false;
}

/* A restart of the only voter may end the lock. What was seen before that is not used. */
static int hold_lock(struct upgrade *u)
{
	int err;

	if (u->has_lock && meta_renew_locks(u->cl->meta) == -ENOLCK)
		drop_lock(u);
	err = cluster_open(u->cl, false);
	if (err || u->dry_run || u->has_lock)
		return err;
	err = claim_take(u->cl, &(struct claim){.kind = CLAIM_UPGRADE}, CLAIM_WAIT_MS);
	u->has_lock = !err;
	if (err)
		drop_lock(u);
	return err;
}

/* Adds an obstacle if a volume would stop without the nodes of this host. */
static void check_spare(struct site *s, struct upgrade *u, const char *host)
{
	const json_t *record = roster_find(s->roster, "name", host);
	struct maintenance m = {.force = true, .dry_run = true, .is_restart = true};
	AUTO(nodes) nodes = {0};
	int err = nodes_load(u->cl, &nodes);

	for (size_t i = 0; !err && i < nodes.n; i++)
		if (host_has_node(record, nodes.node[i].name, nodes.node[i].addr))
			m.node = nodes.node[i].name;
	if (!err && m.node)
		err = maintenance_change(u->cl, &m);
	if (err)
		UPGRADE_OBSTRUCT(&u->plan, "spare", host, "%s", u->cl->why);
	else if (json_array_size(m.stopped))
		UPGRADE_OBSTRUCT(
			&u->plan, "spare", host,
			"the I/O of volume %s%s would pause while the nodes of %s restart: "
			"end the maintenance of other nodes, or add replicas",
			json_string_value(json_array_get(m.stopped, 0)),
			json_array_size(m.stopped) > 1 ? " and others" : "", host);
	json_decref(m.nodes);
	json_decref(m.stopped);
	json_decref(m.lagging);
	json_decref(m.members);
}

/* Before the first step all hosts are checked, so that an upgrade that cannot end is not begun. */
static void check_spares(struct site *s, struct upgrade *u)
{
	const char *checked = "";

	FOR_ITEMS (daemon, u->plan.pending) {
		const char *host = get_text(daemon, "host");

		if (daemon_kind_of(get_text(daemon, "unit")) == DAEMON_NODE &&
		    strcmp(host, checked))
			check_spare(s, u, checked = host);
		if (json_array_size(u->restarted))
			return;
	}
}

/* Makes u->plan from the present state. */
static int look(struct site *s, struct upgrade *u)
{
	int err = hold_lock(u);
	const struct failure lock = cluster_save_failure(u->cl, err);
	json_auto_t *replies = NULL;
	struct etcd_members etcd;
	const char *subject;
	json_t *text;

	if (err == -ERR_LOCKED || (err && !json_array_size(u->restarted)))
		return cluster_restore_failure(&s->cl, &lock);
	if (site_refresh(s))
		site_disconnect(s);
	if (site_list_etcd(s, &etcd))
		etcd.n = 0;
	replies = upgrade_ask_agents(s);
	upgrade_plan_free(&u->plan);
	upgrade_plan_make(
		&(struct upgrade_input){s->roster, replies, &etcd, u->exports, u->restarted},
		&u->plan);
	if (*u->plan.failure)
		return site_fail(s, -XBD_ESTALE, "%s", u->plan.failure);
	if (*u->plan.refusal && !u->force)
		return site_fail(s, -ERR_UNSAFE, "%s", u->plan.refusal);
	if (err)
		UPGRADE_OBSTRUCT(&u->plan, "lock", "", "%s", lock.why);
	else
		u->survey(u->cl, &u->plan);
	if (u->force && !u->tolerated)
		u->tolerated = json_deep_copy(u->plan.obstacles);
	json_object_foreach(u->tolerated, subject, text)
	{
		json_object_del(u->plan.obstacles, subject);
	}
	if (!u->force && !json_object_size(u->plan.obstacles))
		check_spares(s, u);
	return 0;
}

static const char *get_obstacle(const struct upgrade *u)
{
	return json_string_value(json_object_iter_value(json_object_iter(u->plan.obstacles)));
}

/* Returns when the next step may be taken, or the last one has left the cluster well. */
static int await_calm(struct site *s, struct upgrade *u)
{
	const bool is_first = !json_array_size(u->restarted);
	const int64_t start_ms = clock_now_ms();
	int64_t repair_ms = start_ms, said_ms = start_ms;
	struct deadline d = {.timeout_ms = u->timeout_s * 1000, .pause_ms = PAUSE_MS};
	int err;

	while (!(err = look(s, u)) && get_obstacle(u)) {
		int64_t now_ms = clock_now_ms();

		repair_ms = u->plan.is_repairing ? now_ms : repair_ms;
		if (now_ms - repair_ms >= (is_first ? FIRST_MS : STALL_MS) ||
		    cluster_wait(u->cl, &d))
			return site_fail(s, is_first ? -ERR_UNSAFE : -ERR_STALLED, "%s; %s",
					 get_obstacle(u),
					 is_first ? "nothing was restarted; --force accepts this"
						  : "then repeat the command");
		if (now_ms - said_ms >= EXPLAIN_MS) {
			cluster_note(&s->cl, "waiting: %s", get_obstacle(u));
			said_ms = now_ms;
		}
		cluster_sleep_ms(u->cl, PAUSE_MS / 2);
	}
	return err;
}

/* A reply may be lost, as when the agent itself restarts: the next look shows the outcome. */
static int take_step(struct site *s, struct upgrade *u)
{
	const json_t *first = json_array_get(u->plan.pending, 0), *reply;
	const char *host = get_text(first, "host");
	const struct request r = {.op = REQUEST_DAEMONS,
				  .restart = get_number(first, "pid"),
				  .force = *get_text(first, "spare")};
	json_auto_t *replies = NULL;

	if (commit_check_claims(u->cl)) {
		site_fail(s, -EAGAIN, "%s", u->cl->why);
		drop_lock(u);
		return -EAGAIN;
	}
	replies = site_send_agents(s, host, &r, AGENT_MS);
	reply = json_object_get(replies, host);
	if (*get_text(reply, "error"))
		return site_fail(s, get_number(reply, "errno") == EAGAIN ? -EAGAIN : -EIO, "%s: %s",
				 host, get_text(reply, "error"));
	for (size_t i = 0, n = upgrade_plan_step(&u->plan); i < n; i++) {
		json_t *daemon = json_array_get(u->plan.pending, i);

		cluster_note(&s->cl, "%s: restarting %s", host, get_text(daemon, "unit"));
		json_array_append(u->restarted, daemon);
	}
	return 0;
}

static int name_old_hosts(struct site *s, const struct upgrade *u)
{
	char names[CLUSTER_WHY_MAX / 2] = "";

	FOR_ITEMS (host, u->plan.old_hosts)
		snprintf(names + strlen(names), sizeof(names) - strlen(names), "%s%s",
			 *names ? ", " : "", json_string_value(host));
	return site_fail(s, -EOPNOTSUPP,
			 "the packages are still old on %s: install the new ones there, and repeat "
			 "the command; after an installation from source, first restart xbd-agent",
			 names);
}

int members_upgrade(struct site *s, struct upgrade *u)
{
	int err = site_load_member(s), refused = 0;
	const char *subject;
	json_t *text;

	u->restarted = json_array();
	while (!err && !(err = await_calm(s, u)) && !u->dry_run &&
	       json_array_size(u->plan.pending)) {
		err = take_step(s, u);
		refused = err ? refused + 1 : 0;
		err = err == -EAGAIN && refused < CLUSTER_PUT_TRIES ? 0 : err;
	}
	if (err)
		return err;
	if (u->dry_run)
		json_array_extend(u->restarted, u->plan.pending);
	json_object_foreach(u->tolerated, subject, text)
	{
		cluster_note(&s->cl, "ignored: %s", json_string_value(text));
	}
	return json_array_size(u->plan.old_hosts) ? name_old_hosts(s, u) : 0;
}
