/* SPDX-License-Identifier: BSD-2-Clause */
/* Whether a client that connects to this host's export service would be served. */
#include <dirent.h>
#include <fnmatch.h>
#include <unistd.h>

#include "base/container.h"
#include "base/guard.h"
#include "base/json_items.h"
#include "control/admin/admin.h"
#include "control/query/daemons.h"
#include "control/query/service.h"
#include "control/query/waiting.h"

#define REPLY_MS   2000u
#define RESTART_MS 2000u /* a shorter gap is the usual pause of a restart */
#define RETRY_MS   50u
#define PATH_BYTES (CONF_PATH_MAX + NAME_MAX + 8)

enum verdict {
	SERVICE_IS_FINE, /* or it is not meant to run */
	SERVICE_IS_UNKNOWN,
	SERVICE_HAS_DIED,
	SERVICE_HANGS,
	SERVICE_IS_AWAITED, /* clients wait for a process that does not run */
};

struct check {
	const struct xbd_conf *conf;
	char cause[ADMIN_WHY_MAX];
	const char *remedy; /* NULL = that of the finding */
};

#define CONCLUDE(c, verdict, ...) (snprintf((c)->cause, sizeof((c)->cause), __VA_ARGS__), verdict)

static bool has_gone(int err)
{
	return err == -ENOENT || err == -ECONNREFUSED || err == -ECONNRESET || err == -EPIPE;
}

static void query_status(struct admin_question *q, unsigned n)
{
	json_auto_t *request = json_pack("{s:s}", "cmd", "status");

	for (unsigned i = 0; i < n; i++)
		q[i].request = request;
	admin_ask(q, n, REPLY_MS);
	for (unsigned i = 0; i < n; i++)
		q[i].request = NULL;
}

static const char *choose_directory(const struct xbd_conf *conf, const char *setting)
{
	return *setting && !service_names_one_socket(setting) ? setting : conf->run_dir;
}

static bool has_own_export(const struct xbd_conf *conf, const char *volume)
{
	char path[ADMIN_PATH_MAX];

	for (unsigned is_owner = 0; is_owner < 2; is_owner++)
		if (!admin_path(path, sizeof(path), conf->run_dir, is_owner ? "export" : "standby",
				volume) &&
		    !access(path, F_OK))
			return true;
	return false;
}

/* An export may name its sockets after something else than its volume. */
static bool is_listed_by_export(const struct xbd_conf *conf, const char *file)
{
	AUTO(reports) all = {0};

	(void)daemons_list(&all, conf->run_dir);
	FOR_EACH (r, all) {
		struct admin_question q = {.path = r->path};

		if (!strcmp(r->kind, "node"))
			continue;
		query_status(&q, 1);
		r->reply = q.answer;
		FOR_ITEMS (address, json_object_get(r->reply, "listen"))
			if (!strcmp(strrchr(json_string_value(address) ?: "", '/') ?: "", file))
				return true;
	}
	return false;
}

static bool is_waiting(const struct xbd_conf *conf, const char *volume)
{
	struct waiting_list all;

	waiting_list(&all, conf->run_dir, volume);
	free(all.at);
	return all.n;
}

/* Unless the supervisor has it, that is the service manager, which may have clients too. */
static bool is_held(const struct xbd_conf *conf, const char *volume)
{
	char nbd[PATH_BYTES];

	snprintf(nbd, sizeof(nbd), "%s/%s.nbd", choose_directory(conf, conf->export.unix_socket),
		 volume);
	return !has_own_export(conf, volume) && admin_is_bound(nbd) && !is_waiting(conf, volume) &&
	       !is_listed_by_export(conf, strrchr(nbd, '/'));
}

static int is_nbd_socket(const struct dirent *e)
{
	return !fnmatch("?*.nbd", e->d_name, 0);
}

static bool are_sockets_held(const struct xbd_conf *conf)
{
	struct dirent **e = NULL;
	int n = scandir(choose_directory(conf, conf->export.unix_socket), &e, is_nbd_socket, NULL);
	bool found = false;

	for (int i = 0; i < n; free(e[i++])) {
		*strrchr(e[i]->d_name, '.') = 0;
		found = found || is_held(conf, e[i]->d_name);
	}
	free(e);
	return found;
}

static int is_worker_socket(const struct dirent *e)
{
	return !fnmatch("worker-" SERVICE_WORKER_PREFIX "?*.sock", e->d_name, 0);
}

static enum verdict judge_workers(struct check *c, const struct admin_question *q, unsigned n)
{
	bool any_runs = false;

	for (unsigned i = 0; i < n; i++) {
		if (q[i].err == -ETIMEDOUT)
			return CONCLUDE(c, SERVICE_HANGS,
					"a worker of its export service does not respond on %s, so "
					"that worker's clients wait",
					q[i].path);
		any_runs |= !has_gone(q[i].err);
	}
	if (any_runs)
		return SERVICE_IS_FINE;
	return CONCLUDE(c, SERVICE_IS_AWAITED,
			"no worker of its export service has started, so clients there wait");
}

/* The supervisor keeps one worker at all times. */
static enum verdict check_workers(struct check *c)
{
	struct dirent **e = NULL;
	int found = scandir(c->conf->run_dir, &e, is_worker_socket, versionsort);
	unsigned n = found > 0 ? (unsigned)found : 0;
	struct admin_question *q;
	char (*paths)[PATH_BYTES];
	enum verdict verdict;

	if (found < 0)
		return CONCLUDE(c, SERVICE_IS_UNKNOWN, "%s", xbd_strerror(-errno));
	q = calloc(n + 1, sizeof(*q));
	paths = calloc(n + 1, sizeof(*paths));
	XBD_ASSERT(q && paths);
	for (unsigned i = 0; i < n; free(e[i++])) {
		snprintf(paths[i], sizeof(paths[i]), "%s/%s", c->conf->run_dir, e[i]->d_name);
		q[i].path = paths[i];
	}
	query_status(q, n);
	verdict = judge_workers(c, q, n);
	for (unsigned i = 0; i < n; i++)
		json_decref(q[i].answer);
	free(paths);
	free(q);
	free(e);
	return verdict;
}

static enum verdict check_units(struct check *c, const json_t *status)
{
	FOR_ITEMS (name, json_object_get(status, "not_offered")) {
		if (!GUARD(HELD_SOCKET_IS_REPORTED,
			   is_held(c->conf, json_string_value(name) ?: "")))
			continue;
		c->remedy = "see \"journalctl -u 'xbd-export@*' -u 'xbd-standby@*'\" there";
		return CONCLUDE(c, SERVICE_IS_AWAITED,
				"the unit of volume %s has stopped and has not started again, so "
				"its clients wait",
				json_string_value(name));
	}
	return SERVICE_IS_FINE;
}

static enum verdict check_service(struct check *c)
{
	char path[ADMIN_PATH_MAX];
	struct admin_question q = {.path = path};
	json_auto_t *status = NULL;
	enum verdict workers;

	if (admin_path(path, sizeof(path), c->conf->run_dir, SERVICE_KIND, SERVICE_NAME))
		return SERVICE_IS_FINE;
	c->remedy = NULL;
	query_status(&q, 1);
	status = q.answer;
	if (!q.err)
		return check_workers(c) ?: check_units(c, status);
	if (q.err == -ETIMEDOUT)
		return CONCLUDE(c, SERVICE_HANGS,
				"the supervisor of its export service does not respond, so new "
				"clients there wait");
	if (!has_gone(q.err)) /* without the socket, run_dir has a finding of its own */
		return access(path, F_OK) ? SERVICE_IS_FINE
					  : CONCLUDE(c, SERVICE_IS_UNKNOWN, "%s", q.why);
	workers = check_workers(c);
	if (workers == SERVICE_HANGS)
		return workers;
	if (workers == SERVICE_IS_FINE)
		return CONCLUDE(c, SERVICE_IS_AWAITED,
				"its export service is stopping, and waits for requests to end, so "
				"other clients there wait");
	if (are_sockets_held(c->conf))
		return CONCLUDE(c, SERVICE_IS_AWAITED,
				"its export service or the unit of a volume has stopped and has "
				"not started again, so "
				"clients there wait");
	if (q.err == -ENOENT)
		return SERVICE_IS_FINE;
	/* io_uring keeps the socket of a process that has ended open for a moment. */
	if (q.err != -ECONNREFUSED)
		return CONCLUDE(c, SERVICE_IS_AWAITED,
				"its export service closes connections without a response, so "
				"clients there cannot use volumes");
	return CONCLUDE(c, SERVICE_HAS_DIED,
			"its export service has crashed and left %s behind, so clients there "
			"cannot use volumes",
			path);
}

void standbys_diagnose(struct findings *l, const struct xbd_conf *conf, const char *volume)
{
	AUTO(reports) all = {0};
	struct admin_question *q;
	unsigned n = 0;

	(void)daemons_list(&all, conf->run_dir);
	q = calloc(all.n + 1, sizeof(*q));
	XBD_ASSERT(q);
	FOR_EACH (r, all)
		if (!strcmp(r->kind, "standby") && (!volume || !strcmp(r->name, volume)))
			q[n++].path = r->path;
	query_status(q, n);
	for (unsigned i = 0; i < n; json_decref(q[i++].answer)) {
		if (q[i].err != -ETIMEDOUT)
			continue;
		findings_about(l, "export", container_of(q[i].path, struct report, path[0])->name,
			       HEALTH_DOWN);
		FINDINGS_ADD(l, DAEMON_UNRESPONSIVE, .path = q[i].path, .reason = q[i].why);
	}
	free(q);
}

enum health service_diagnose(struct findings *l, const struct xbd_conf *conf, const char *host)
{
	struct deadline d = {.timeout_ms = RESTART_MS, .pause_ms = RETRY_MS};
	struct cluster cl = {.conf = conf};
	struct check c = {.conf = conf};
	enum verdict verdict;
	struct finding *f;

	while ((verdict = check_service(&c)) == SERVICE_IS_AWAITED && !cluster_wait(&cl, &d))
		;
	if (verdict == SERVICE_IS_FINE)
		return HEALTH_GOOD;
	findings_about(l, "host", host, verdict >= SERVICE_HANGS ? HEALTH_DOWN : HEALTH_GOOD);
	if (verdict == SERVICE_IS_UNKNOWN)
		f = FINDINGS_ADD(l, CHECK_FAILED, .other = "its export service", .reason = c.cause);
	else
		f = FINDINGS_ADD(l, SERVICE_NOT_RUNNING, .cause = c.cause);
	if (f && c.remedy)
		snprintf(f->remedy, sizeof(f->remedy), "%s", c.remedy);
	l->impact = HEALTH_GOOD;
	return f ? f->level : HEALTH_UNKNOWN;
}
