/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/report.h"

#include <poll.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "base/minmax.h"
#include "control/claim.h"
#include "control/commit/events.h"
#include "control/meta/lock.h"
#include "control/query/backups.h"
#include "control/query/host_reports.h"
#include "control/query/nodes.h"
#include "engine/health/managers.h"
#include "sys/io/clock.h"
#include "ops/members/facts.h"
#include "ops/members/keyless.h"

#define ROUND_MS      3000 /* without an event */
#define SETTLE_MS     500  /* after one, for those that follow */
#define WRITE_MS      5000 /* between two reports, on average */
#define WRITE_BURST   6
#define NODES_MS      15000 /* between two queries of the nodes, while all respond */
#define UNREACHED_MS  15000
#define UNREACHED_MAX 16u
#define BACKUPS_MS    20000

struct reporter {
	struct site *s;
	struct facts facts;
	struct keyless keyless;
	struct meta *meta; /* holds the lock */
	char lock[HOST_REPORT_LOCK_MAX];
	uint64_t serial;
	json_t *published;
	json_t *silent; /* by node: since when it has not responded to this host */
	struct manager_gaps gaps;
	int64_t published_ms, allowed_ms, nodes_ms, locks_ms, backups_ms;
};

/* The serial is the time, so that a restarted agent outranks the report that it has left. */
static int take_lock(struct reporter *r, struct meta *m, json_t *report)
{
	AUTO_TEXT *text = host_report_format(report);
	char name[HOST_REPORT_LOCK_MAX];
	int64_t now = clock_now_ms();
	int err;

	r->serial = max_u64(r->serial + 1, clock_read_ns(CLOCK_REALTIME) / NS_MS);
	host_report_name_lock(r->s->self, r->serial, name);
	err = text ? meta_lock(m, name, text) : -ENOMEM;
	if (err)
		return err;
	if (m == r->meta)
		meta_unlock(m, r->lock);
	memcpy(r->lock, name, sizeof(name));
	json_decref(r->published);
	r->published = json_incref(report);
	r->published_ms = now;
	r->allowed_ms = (r->allowed_ms > now ? r->allowed_ms : now) + WRITE_MS;
	return 0;
}

/* The former lease may still hold, so it is given up only for a new one. */
static int reconnect(struct reporter *r, json_t *report)
{
	const struct meta_options o = {
		.etcd = &r->s->conf.etcd, .this_place = true, .lock_ttl_s = HOST_REPORT_TTL_S};
	char location[CONF_PATH_MAX];
	struct meta *m = NULL;
	int err;

	roster_location(r->s->roster, r->s->self, location);
	err = meta_open_with(&m, location, &o, NULL, 0) ?: take_lock(r, m, report);
	meta_close(err ? m : r->meta);
	r->meta = err ? r->meta : m;
	return err;
}

static void query_nodes(struct reporter *r)
{
	struct cluster cl = {.conf = &r->s->conf, .meta = r->meta};
	json_auto_t *before = r->silent;
	AUTO(nodes) nodes = {0};
	int err = nodes_query(&cl, &nodes);

	r->silent = json_object();
	for (size_t i = 0; !err && i < nodes.n; i++) {
		const struct meta_node *n = &nodes.node[i];

		if (!nodes.live[i].answers && nodes.live[i].err != -EINPROGRESS &&
		    !host_has_node(r->s->self, n->name, n->addr))
			SET_FIELDS(r->silent, "{s:I}", n->name,
				   get_number(before, n->name) ?: (json_int_t)clock_now_ms());
	}
	r->nodes_ms = clock_now_ms() + (json_object_size(r->silent) ? ROUND_MS : NODES_MS);
}

/* A standby that reaches a bare majority is ready, until the owner's host takes a node with it. */
static void add_unreached(struct reporter *r, json_t *report)
{
	json_auto_t *names = json_object();
	const char *name;
	json_t *since_ms;

	if (clock_now_ms() >= r->nodes_ms)
		query_nodes(r);
	json_object_foreach(r->silent, name, since_ms)
	{
		if (clock_now_ms() - json_integer_value(since_ms) >= UNREACHED_MS &&
		    json_object_size(names) < UNREACHED_MAX)
			json_object_set(names, name, json_true());
	}
	if (json_object_size(names))
		json_object_set(report, "unreached", names);
}

static void add_missing(struct reporter *r, json_t *report)
{
	struct cluster cl = {.conf = &r->s->conf, .meta = r->meta};
	json_auto_t *locks = NULL;

	if (clock_now_ms() - r->locks_ms >= ROUND_MS) {
		int err = claims_load_managers(&cl, &locks);

		r->locks_ms = clock_now_ms();
		managers_observe(&r->gaps, err ? NULL : locks, r->locks_ms);
	}
	managers_report(&r->gaps, report, r->locks_ms);
}

static void look_for_backups(struct reporter *r)
{
	struct cluster cl = {.conf = &r->s->conf, .meta = r->meta};
	AUTO(meta_backups) schedules = {0};
	char host[XBD_NAME_MAX + 1];

	if (clock_now_ms() < r->backups_ms)
		return;
	r->backups_ms = clock_now_ms() + BACKUPS_MS;
	if (!backups_load(&cl, &schedules))
		r->facts.has_backups = backups_run_on(&schedules, event_name_host(cl.conf, host));
}

static int publish(struct reporter *r)
{
	json_auto_t *report = facts_collect(r->s, &r->facts);
	int64_t now = clock_now_ms();
	int err = r->meta ? meta_renew_locks(r->meta) : -ENOLCK;

	if (err)
		managers_observe(&r->gaps, NULL, now);
	else
		add_missing(r, report);
	if (!err) {
		look_for_backups(r);
		keyless_report(&r->keyless, &(struct cluster){.conf = &r->s->conf, .meta = r->meta},
			       report);
	}
	if (!err && (*get_text(report, "standbys") || get_flag(report, "service")))
		add_unreached(r, report);
	if (!err && r->allowed_ms - now < (int64_t)WRITE_BURST * WRITE_MS &&
	    host_report_is_news(r->published, report, now - r->published_ms))
		err = take_lock(r, r->meta, report);
	return err ? reconnect(r, report) : 0;
}

/* From now on, other hosts take the lack of a report for a fault. */
static int mark_self(struct site *s, json_t *roster, void *unused)
{
	json_t *self = roster_find(roster, "key", PKI_PUBLIC(s->key));

	if (!self || host_has_reported(self))
		return 0;
	SET_FIELDS(self, "{s:s}", "reports", host_report_id(self));
	return 1;
}

/* Daemons create and delete their sockets there, and the agent's loop replaces its state. */
static void await_change(int watch, const char *run_dir)
{
	char events[4096];

	(void)inotify_add_watch(watch, run_dir, IN_CREATE | IN_DELETE | IN_MOVED_TO);
	(void)poll(&(struct pollfd){.fd = watch, .events = POLLIN}, 1, ROUND_MS);
	clock_sleep_ms(SETTLE_MS);
	while (read(watch, events, sizeof(events)) > 0)
		;
}

/* The agent's loop logs why etcd or the roster cannot be used. */
int report_run(void *site)
{
	struct reporter r = {.s = site};
	int watch = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);

	for (;;) {
		if (!site_load_member(r.s) && !publish(&r) && !host_has_reported(r.s->self)) {
			(void)site_edit(r.s, mark_self, NULL);
			site_disconnect(r.s);
		}
		await_change(watch, r.s->conf.run_dir);
	}
}
