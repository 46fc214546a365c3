/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/upgrade_units.h"

#include <sys/stat.h>
#include <unistd.h>

#include "base/guard.h"
#include "base/version.h"
#include "control/query/daemons.h"
#include "control/query/service.h"
#include "control/query/waiting.h"
#include "engine/health/diagnose.h"
#include "sys/io/clock.h"
#include "ops/host/tree.h"
#include "ops/members/prerequisites.h"
#include "ops/members/settings.h"
#include "ops/members/upgrade_plan.h"

#define SYSTEMD_MS 5000u
#define EXPORTS_MS 2000u
#define SETTLE_MS  2000 /* a daemon that fails at once must not count as running */
#define DELETED	   " (deleted)"

struct scan {
	struct site *s;
	struct reports daemons;
	struct waiting_list waiting;
	json_t *changes; /* of the settings */
};

/* An array with the properties of each unit. */
static json_t *parse_units(char *text)
{
	json_t *units = json_array(), *unit = NULL;

	for (char *line; (line = strsep(&text, "\n"));) {
		const char *key = strsep(&line, "=");

		if (line && !unit)
			json_array_append_new(units, unit = json_object());
		if (line)
			json_object_set_new(unit, key, json_string(line));
		else
			unit = NULL;
	}
	return units;
}

static json_t *query_units(void)
{
	struct program p = {
		.words =
			(const char *[]){
				"systemctl", "show", "--property",
				"Id,MainPID,ActiveState,Job,ExecMainStartTimestampMonotonic",
				"xbd*.service", NULL},
		.out = PROGRAM_CAPTURE};
	json_t *units = program_run(&p, SYSTEMD_MS) || p.status ? NULL : parse_units(p.output.text);

	program_free(&p);
	return units;
}

static json_int_t get_start_ms(const json_t *unit)
{
	return strtoll(get_text(unit, "ExecMainStartTimestampMonotonic"), NULL, 10) / 1000;
}

/* NULL = it is stopped. */
static const char *describe_state(const struct scan *c, const json_t *unit)
{
	const char *state = get_text(unit, "ActiveState"), *name = get_text(unit, "Id");
	bool has_job = *get_text(unit, "Job");

	if (!strcmp(state, "deactivating"))
		return "stopping";
	if (!strcmp(state, "active"))
		return has_job || clock_now_ms() - get_start_ms(unit) < SETTLE_MS ? "starting"
										  : "running";
	if (strcmp(state, "activating") && !has_job)
		return NULL;
	FOR_EACH (w, c->waiting)
		if (w->standby && daemon_kind_of(name) == DAEMON_EXPORT &&
		    !strcmp(w->name, UNIT_INSTANCE(name)))
			return "waiting";
	return "starting";
}

/*
 * On stacked overlay file systems the kernel does not mark a replaced file as deleted. Another
 * inode alone proves nothing there, because each layer may have its own numbers.
 */
static bool is_replaced(const char *path, ino_t mapped, const json_t *unit)
{
	const int64_t started_ms = (int64_t)(clock_read_ns(CLOCK_REALTIME) / NS_MS) -
				   (clock_now_ms() - get_start_ms(unit));
	struct stat st;

	if (strstr(path, DELETED))
		return true;
	return !stat(path, &st) && st.st_ino != mapped &&
	       st.st_ctim.tv_sec * 1000 + st.st_ctim.tv_nsec / (int64_t)NS_MS > started_ms;
}

/* 1 = the file of its program was replaced. A process that has just ended counts as current. */
static int has_old_program(struct site *s, const json_t *unit, json_int_t pid)
{
	char link[48], path[PATH_MAX];
	struct stat st;
	ssize_t len;

	snprintf(link, sizeof(link), "/proc/%lld/exe", (long long)pid);
	len = readlink(link, path, sizeof(path) - 1);
	if (len < 0 && errno != ENOENT && errno != ESRCH)
		return site_fail(s, -EPERM,
				 "cannot see which program %s runs (%s): xbd-agent needs "
				 "CAP_SYS_PTRACE",
				 get_text(unit, "Id"), strerror(errno));
	path[len < 0 ? 0 : len] = 0;
	return is_replaced(path, stat(link, &st) ? 0 : st.st_ino, unit);
}

/* line: "ADDRESSES PERMISSIONS OFFSET DEVICE INODE PATH" */
static bool is_old_mapping(char *line, const json_t *unit)
{
	const char *path = strchr(line, '/');
	int inode_at = 0;

	line[strcspn(line, "\n")] = 0;
	(void)sscanf(line, "%*s r-xp %*s %*s %n", &inode_at);
	return inode_at && path && strstr(path, ".so") &&
	       is_replaced(path, strtoull(line + inode_at, NULL, 10), unit);
}

static bool has_old_library(const json_t *unit, json_int_t pid)
{
	char path[48], line[PATH_MAX + 128];
	bool found = false;
	FILE *maps;

	snprintf(path, sizeof(path), "/proc/%lld/maps", (long long)pid);
	maps = fopen(path, "re");
	while (maps && !found && fgets(line, sizeof(line), maps))
		found = is_old_mapping(line, unit);
	if (maps)
		(void)fclose(maps);
	return found;
}

/* The kernel's connection looks like any other, but its device names the export. */
static bool has_nbd_device(const json_t *status)
{
	const char *wanted = get_text(status, "backend");
	struct tree_names devices = tree_list("/sys/block");
	char backend[2 * XBD_NAME_MAX];
	bool found = false;

	for (size_t i = 0; i < devices.n && *wanted; i++) {
		tree_line(backend, sizeof(backend), "/sys/block/%s/backend", devices.name[i]);
		backend[strcspn(backend, "+")] = 0;
		found |= !strcmp(backend, wanted);
	}
	tree_free(&devices);
	return found && !get_flag(status, "nbd_detached") && !get_flag(status, "device_stale");
}

static void describe_export(struct scan *c, json_t *daemon)
{
	const char *volume = UNIT_INSTANCE(get_text(daemon, "unit"));
	const struct report *r = reports_find(&c->daemons, "export", volume);
	json_auto_t *status = r && r->status ? json_incref(r->status->json) : NULL;
	bool is_owner = status;

	if (!r || report_has_exited(r))
		(void)daemon_call(&c->s->cl, "standby", volume, "status", &status);
	/* Until it is ready, an export accepts no clients. */
	if (status || !strcmp(get_text(daemon, "state"), "running"))
		SET_FIELDS(daemon, "{s:b, s:I, s:b, s:s*}", "owner", is_owner, "clients",
			   get_number(status, "clients"), "parks",
			   json_object_get(status, "unparkable") != NULL, "spare",
			   upgrade_judge_clients(status, has_nbd_device(status)));
}

/* It passes its connections on, but only once their requests have ended. */
static void describe_service(const struct scan *c, json_t *daemon)
{
	FOR_EACH (r, c->daemons) {
		if (!r->export || !r->status ||
		    !service_owns_worker(get_text(r->status->json, "worker")))
			continue;
		SET_FIELDS(daemon, "{s:b}", "owner", true);
		if (r->status->oldest_request.age_ms >= BLOCKED_MS)
			SET_FIELDS(daemon, "{s:o}", "spare",
				   json_sprintf("requests of volume %s do not end", r->name));
	}
}

static int add_daemon(struct scan *c, const json_t *unit, json_t *list)
{
	const char *name = get_text(unit, "Id"), *state = describe_state(c, unit), *cause = NULL;
	json_int_t pid = strtoll(get_text(unit, "MainPID"), NULL, 10);
	enum daemon_kind kind = daemon_kind_of(name);
	char version[VERSION_TEXT_MAX];
	json_t *daemon;
	int is_old;

	if (kind == DAEMON_END || !state)
		return 0;
	is_old = pid ? has_old_program(c->s, unit, pid) : 0;
	if (is_old < 0)
		return is_old;
	if (is_old)
		cause = "program";
	else if (pid && strcmp(state, "starting") &&
		 has_old_library(unit, pid)) /* or it is still systemd */
		cause = "library";
	else if (pid && get_start_ms(unit) < get_number(c->changes, daemon_words[kind]))
		cause = "settings";
	daemon = json_pack("{s:s, s:I, s:s, s:s*}", "unit", name, "pid", pid, "state", state,
			   "outdated", cause);
	if (cause && kind == DAEMON_ETCD)
		SET_FIELDS(daemon, "{s:s}", "installed", prerequisites_find_etcd(version));
	if (cause && !strcmp(name, SERVICE_UNIT))
		describe_service(c, daemon);
	else if (cause && kind == DAEMON_EXPORT)
		describe_export(c, daemon);
	return json_array_append_new(list, daemon) ? cluster_fail_memory(&c->s->cl) : 0;
}

/* Only its owner knows at once which replicas of a volume lack writes. */
static json_t *list_lagging(const struct reports *daemons)
{
	json_t *volumes = json_array();

	FOR_EACH (r, *daemons) {
		bool lags = false;

		if (!r->export || !r->status || r->status->dead)
			continue;
		FOR_EACH (shard, r->status->shards)
			FOR_EACH (replica, shard->replicas)
				lags |= !replica->witness && replica->state != CO_REPLICA_SYNCED &&
					replica->state != CO_REPLICA_LEFT &&
					replica->state != CO_REPLICA_NONE;
		if (lags)
			json_array_append_new(volumes, json_string(r->name));
	}
	return volumes;
}

static int list_daemons(struct site *s, json_t *reply)
{
	json_auto_t *units = query_units(), *list = json_array();
	struct scan c = {.s = s};
	int err = 0;

	if (!units)
		return site_fail(s, -EIO, "systemd does not respond: see \"systemctl status\"");
	c.changes = settings_read_changes();
	(void)daemons_query_all(&c.daemons, s->conf.run_dir, NULL, (const char *[]){"status"}, 1,
				EXPORTS_MS);
	waiting_list(&c.waiting, s->conf.run_dir, NULL);
	FOR_ITEMS (unit, units)
		err = err ?: add_daemon(&c, unit, list);
	SET_FIELDS(reply, "{s:s, s:O, s:o}", "xbd", XBD_VERSION_TEXT, "daemons", list, "lagging",
		   list_lagging(&c.daemons));
	reports_free(&c.daemons);
	free(c.waiting.at);
	json_decref(c.changes);
	return err;
}

/* The process ID makes a repeated or late request harmless. */
static int restart_daemons(struct site *s, const struct request *r, const json_t *list)
{
	const json_t *named = NULL;

	FOR_ITEMS (daemon, list)
		named = get_number(daemon, "pid") == r->restart ? daemon : named;
	if (!*get_text(named, "outdated"))
		return site_fail(s, -EAGAIN, "the daemon has been restarted meanwhile");
	if (*get_text(named, "spare") && !r->force)
		return site_fail(s, -EAGAIN, "a client has connected meanwhile");
	FOR_ITEMS (daemon, list) {
		const char *unit = get_text(daemon, "unit");
		bool is_sibling = daemon_kind_of(unit) == DAEMON_NODE &&
				  daemon_kind_of(get_text(named, "unit")) == DAEMON_NODE;

		if (daemon != named && !(is_sibling && *get_text(daemon, "outdated")))
			continue;
		cluster_note(&s->cl, "restarting %s for \"xbd cluster upgrade\"", unit);
		if (SYSTEMCTL(s, "--no-block", "try-restart", unit))
			return site_fail(s, -EIO, "cannot restart %s: see \"systemctl status\"",
					 unit);
	}
	return 0;
}

int upgrade_serve(struct site *s, const char *key, const struct request *r, json_t *reply)
{
	const json_t *sender = roster_find(s->roster, "key", key);
	int err;

	if (GUARD(RESTART_BY_MEMBER, !sender || get_flag(sender, "leaving")))
		return site_fail(s, -EACCES, "the sender is no host of this cluster");
	err = settings_catch_up(s, r->version, reply) ?: list_daemons(s, reply);
	return err || !r->restart ? err : restart_daemons(s, r, json_object_get(reply, "daemons"));
}
