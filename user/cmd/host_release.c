/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * host release: the last step of a shutdown before the exports stop. Workers wait for all other
 * services and then take the devices down. Any of that can block, so the main process removes the
 * devices that stop making progress. Last, it waits for other hosts that shut down too.
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "control/query/daemons.h"
#include "control/query/service.h"
#include "control/query/waiting.h"
#include "cmd/map.h"
#include "cmd/unit.h"
#include "serve/device/holders.h"
#include "serve/device/system_files.h"
#include "engine/health/diagnose.h"
#include "ops/node/shutdown.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"

#define OWN_UNIT    "xbd-shutdown.service"
#define UNUSABLE_MS 30000
#define STARTING_MS 80000  /* with UNUSABLE_MS, shorter than STALLED_MS */
#define STALLED_MS  120000 /* longer than holders_release() waits for processes */
#define REMOVE_MS   15000
#define REVIVE_MS   5000
#define CHECK_MS    1000
#define POLL_MS	    100

enum phase { WAIT_FOR_UNITS, RELEASE, REMOVE };

struct watch {
	int64_t usable_ms, revive_ms, absent_ms;
	unsigned long long completed;
	pid_t remover;
};

/* The stop job of a device unit only waits for its removal. */
static bool is_any_unit_stopping(const char *jobs)
{
	char unit[256], type[32], state[32];

	for (int len; sscanf(jobs, "%*u %255s %31s %31s%n", unit, type, state, &len) == 3;
	     jobs += len)
		if (!strcmp(type, "stop") && !strcmp(state, "running") && strcmp(unit, OWN_UNIT) &&
		    strcmp(strrchr(unit, '.') ?: "", ".device"))
			return true;
	return false;
}

static char *list_jobs(void)
{
	return unit_query((const char *[]){"systemctl", "list-jobs", "--no-legend", "--full",
					   "--plain", NULL});
}

/*
 * No static order can name all users of volumes. When no other job runs, the remaining ones all
 * wait for this one: they are the exports and what those need.
 */
static int wait_for_other_units(void)
{
	char *jobs = NULL;

	for (bool is_settled = false; !is_settled; clock_sleep_ms(2ull * POLL_MS)) {
		char *before = jobs;

		jobs = list_jobs();
		/* Twice the same, because no job runs for a moment between two. */
		is_settled =
			!jobs || (before && !strcmp(before, jobs) && !is_any_unit_stopping(jobs));
		free(before);
	}
	free(jobs);
	return CMD_OK;
}

static void report_holder(const struct holder *h)
{
	cli_note("releasing: %s%s", holder_prefix(h), h->name);
}

/* In a process of its own, which holds the volume's lock and can block. */
static pid_t start_unmap(struct cli *c, const struct mapped_device *d, bool force)
{
	pid_t pid = fork();

	if (pid)
		return pid;
	c->line.arg[0] = d->volume;
	_exit(map_remove(c, d, force));
}

static int unmap_all(struct cli *c, bool force)
{
	struct mapped_device *d;
	unsigned n = map_list_devices(&d);
	bool failed = false;

	for (unsigned i = 0; i < n; i++)
		failed |= start_unmap(c, &d[i], force) < 0;
	for (int status; wait(&status) > 0;)
		failed |= status != 0;
	free(d);
	return failed ? CMD_FAILED : CMD_OK;
}

static int release_all(struct cli *c, bool is_shutdown)
{
	char *jobs = is_shutdown ? list_jobs() : NULL;
	struct mapped_device *d;
	unsigned n = map_list_devices(&d);

	if (n)
		holders_release(d, n, jobs ?: "", report_holder);
	free(d);
	free(jobs);
	if (!unmap_all(c, false))
		return CMD_OK;
	/* A device that outlives its export would block the rest of the shutdown forever. */
	cli_note("flushing and removing the remaining devices");
	sync();
	return unmap_all(c, true);
}

/* A slow volume has old requests too, but completes some. */
static bool has_completed_requests(const struct mapped_device *d, struct watch *w)
{
	unsigned long long reads = 0, writes = 0, before = w->completed;

	FOR_LINES (line, SYS_BLOCK "/%s/stat", d->name)
		(void)sscanf(line, "%llu %*u %*u %*u %llu", &reads, &writes);
	w->completed = reads + writes;
	return w->completed != before;
}

/* Of an export that does not reply. On a busy host, its start can take long. */
static bool may_be_starting(struct cli *c, const struct mapped_device *d, struct watch *w)
{
	struct waiting_list exports = {0};

	w->absent_ms = w->absent_ms ?: clock_now_ms();
	waiting_list(&exports, c->conf.run_dir, d->volume);
	free(exports.at);
	return !exports.n && clock_now_ms() - w->absent_ms < STARTING_MS;
}

static bool has_requests(const struct mapped_device *d)
{
	unsigned reads = 1, writes = 1;

	FOR_LINES (line, SYS_BLOCK "/%s/inflight", d->name)
		(void)sscanf(line, "%u %u", &reads, &writes);
	return reads || writes;
}

/* Fails unless an owner or a standby replies. The kernel hides the requests of a detached device.
 */
static int query_export(struct cli *c, const struct mapped_device *d, bool *is_usable)
{
	struct daemon_status *s;
	json_t *reply;
	int err = daemon_call(&c->cluster, "export", d->volume, "status", &reply);

	if (err && d->is_shared) /* its volume may be at the target of a migration */
		err = daemon_call(&c->cluster, "standby", d->volume, "status", &reply);
	s = status_decode(reply);
	*is_usable = s && !status_is_device_detached(s) &&
		     ((s->serving && s->oldest_request.age_ms < BLOCKED_MS) || !has_requests(d));
	status_free(s);
	return err;
}

/* A guest may run, or migrate, until its platform's units have stopped. */
static void watch_device(struct cli *c, const struct mapped_device *d, struct watch *w,
			 enum phase phase, bool is_shutdown)
{
	struct mapped_device now;
	int status = 0, err;
	bool is_usable;

	if (w->remover > 0 && (waitpid(w->remover, &status, WNOHANG) <= 0 || !status))
		return;
	w->remover = 0;
	err = query_export(c, d, &is_usable);
	if (!w->usable_ms || is_usable || (d->is_shared && phase == WAIT_FOR_UNITS) ||
	    (err && is_shutdown && may_be_starting(c, d, w)))
		w->usable_ms = clock_now_ms();
	if ((!err && clock_now_ms() - w->usable_ms < UNUSABLE_MS) ||
	    !device_list(d->volume, &now, 1))
		return;
	if (clock_now_ms() - w->usable_ms >= UNUSABLE_MS) {
		cli_note("volume %s has been unusable for %u s: removing /dev/%s, which discards "
			 "its unflushed data",
			 d->volume, UNUSABLE_MS / 1000, d->name);
		w->remover = start_unmap(c, d, true);
	} else if (is_shutdown && clock_now_ms() >= w->revive_ms &&
		   !service_open(&c->cluster, d->volume) && unit_revive_export(d->volume)) {
		w->revive_ms = clock_now_ms() + REVIVE_MS;
	}
}

static int run_phase(struct cli *c, enum phase phase, bool is_shutdown)
{
	if (phase == WAIT_FOR_UNITS)
		return is_shutdown ? wait_for_other_units() : CMD_OK;
	if (phase == RELEASE)
		return release_all(c, is_shutdown);
	cli_note("no progress for %u s: removing the remaining devices", STALLED_MS / 1000);
	(void)unmap_all(c, true);
	return CMD_FAILED;
}

/* Each phase runs in a worker. Other units have timeouts of their own. */
static int run_phases(struct cli *c, const struct mapped_device *d, struct watch *w, unsigned n,
		      bool is_shutdown)
{
	static const int64_t timeout_ms[] = {INT64_MAX, STALLED_MS, REMOVE_MS};

	for (enum phase phase = WAIT_FOR_UNITS; phase <= REMOVE; phase++) {
		int64_t progress_ms = clock_now_ms();
		pid_t worker = fork();
		int status = -1;

		if (worker < 0)
			return cli_error(c, system_error(-errno), "cannot start a process: %s",
					 strerror(errno));
		if (!worker)
			_exit(run_phase(c, phase, is_shutdown));
		for (unsigned ms = 0; !waitpid(worker, &status, WNOHANG) &&
				      clock_now_ms() - progress_ms < timeout_ms[phase];
		     ms += POLL_MS) {
			for (unsigned i = 0; ms % CHECK_MS == 0 && i < n; i++) {
				if (has_completed_requests(&d[i], &w[i]))
					progress_ms = w[i].usable_ms = clock_now_ms();
				watch_device(c, &d[i], &w[i], phase, is_shutdown);
			}
			clock_sleep_ms(POLL_MS);
		}
		if (status == -1)
			kill(worker, SIGKILL);
		else if (phase == RELEASE)
			return status ? CMD_FAILED : CMD_OK;
	}
	return CMD_FAILED;
}

int cmd_host_release(struct cli *c)
{
	char *state = unit_query((const char *[]){"systemctl", "is-system-running", NULL});
	bool is_shutdown = state && !strcmp(state, "stopping\n");
	struct host_shutdown shutdown;
	struct mapped_device *d;
	struct watch *w;
	unsigned n;
	int result;

	free(state);
	if (geteuid())
		return cli_error(c, -EPERM, "needs root");
	if (!is_shutdown && !cmd_opt(&c->line, "force"))
		return cli_error(c, -ERR_UNSAFE,
				 "the host is not shutting down, so nothing was released; --force "
				 "terminates the users of all mapped devices anyway");
	n = map_list_devices(&d);
	if (is_shutdown)
		host_shutdown_begin(&shutdown, &c->cluster, n);
	w = calloc(n + 1, sizeof(*w));
	result = w && !chdir("/") ? run_phases(c, d, w, n, is_shutdown)
				  : cli_error(c, system_error(-errno), "%s", strerror(errno));
	if (is_shutdown)
		host_shutdown_finish(&shutdown);
	free(w);
	free(d);
	return result;
}
