/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A file server can block a process for any time, and systemd does not start the timer's unit while
 * it still runs. So each file system has a child process, and this one never touches a folder.
 */
#include <mntent.h>
#include <signal.h>
#include <time.h>

#include "base/guard.h"
#include "control/commit/events.h"
#include "ops/backup/backup.h"
#include "ops/backup/snapshots.h"
#include "ops/child.h"
#include "sys/io/clock.h"
#include "sys/io/shmem.h"

#define TICK_MS	 60000
#define CHECK_MS 45000 /* disks that sleep take half a minute */
#define STOP_MS	 15000

/* Shared with the child. */
struct job {
	struct meta_backup schedule;
	uint64_t newest;
	bool is_due, may_run, is_running;
	bool has_added;		  /* a job without volumes adds the schedules that are missing */
	_Atomic int64_t check_ms; /* when it began to read the folder; 0 = it does not */
	_Atomic bool has_ended;
	bool is_reported;
	struct backup_result result;
};

struct jobs {
	struct job *at;
	size_t n;
	bool is_full;
};

struct target {
	struct target *next;
	char mount[META_FOLDER_MAX];
	bool only_checks; /* beside a run, which may hang in the middle */
	struct shmem memory;
	struct jobs jobs;
	struct child child;
};

struct timer {
	struct backup_timer *user;
	struct cluster *cl;
	struct target *targets;
	int64_t tick_ms;
};

static void run_job(struct cluster *cl, struct job *j, bool is_full)
{
	j->result.err = backup_run(cl, &j->schedule.id, is_full, &j->result.backup);
	memcpy(j->result.why, cl->why, sizeof(cl->why));
	cluster_close(cl); /* a send may have left a read-only copy of the metadata */
}

static void record_stock(struct cluster *cl, const struct job *j, struct backup_stock stock)
{
	if (backup_record_stock(cl, &j->schedule, stock))
		cluster_note(cl, "%s", cl->why);
}

static void check_folder(struct cluster *cl, struct job *j)
{
	struct backup_stock stock = {.access = FOLDER_MISSING};
	AUTO(folder) f = {.cl = cl};

	memcpy(f.path, j->schedule.folder, sizeof(j->schedule.folder));
	j->check_ms = clock_now_ms();
	if (!(folder_check_owner(&f, &j->schedule.owner) ?: folder_read(&f)))
		stock = backup_take_stock(&f.series, j->newest);
	j->check_ms = 0;
	record_stock(cl, j, stock);
	j->is_due |= stock.is_broken && j->may_run;
}

static void add_missing(struct cluster *cl, struct job *j)
{
	int res;

	j->check_ms = clock_now_ms();
	res = backup_add_missing(cl, j->schedule);
	j->check_ms = 0;
	j->has_added = res > 0;
	if (res < 0)
		cluster_note(cl, "new volumes get no backups: %s", cl->why);
	j->has_ended = true;
}

static int run_jobs(struct cluster *cl, const void *arg)
{
	const struct jobs *all = arg;

	FOR_EACH (j, *all)
		if (!j->schedule.n)
			add_missing(cl, j);
		else if (GUARD(TIMER_CHECKS_FOLDER, true))
			check_folder(cl, j);
	process_catch_stop();
	FOR_EACH (j, *all) {
		if (j->is_due && !process_is_stopping())
			run_job(cl, j, all->is_full);
		j->has_ended = true;
	}
	return 0;
}

/* By the table of mounts, as a question to the file system could block. The last match is on top.
 */
static void find_mount(const char *folder, char mount[META_FOLDER_MAX])
{
	FILE *table = fopen("/proc/self/mounts", "re");
	char line[2 * PATH_MAX];
	struct mntent m;

	if (!table)
		return;
	while (getmntent_r(table, &m, line, sizeof(line))) {
		const size_t len = strlen(m.mnt_dir);

		if (!strncmp(folder, m.mnt_dir, len) && (!folder[len] || folder[len] == '/'))
			memcpy(mount, m.mnt_dir, len + 1);
	}
	fclose(table);
}

/* NULL = no memory. */
static struct target *find_target(struct timer *t, const struct meta_backup *b, bool only_checks,
				  size_t jobs_max)
{
	struct target wanted = {.next = t->targets, .only_checks = only_checks},
		      *found = t->targets;

	if (GUARD(TIMER_SEPARATES_TARGETS, true))
		find_mount(b->folder, wanted.mount);
	while (found && (strcmp(found->mount, wanted.mount) || found->only_checks != only_checks))
		found = found->next;
	if (found)
		return found;
	if (shmem_create(&wanted.memory, jobs_max * sizeof(struct job)) ||
	    !(found = malloc(sizeof(*found)))) {
		shmem_close(&wanted.memory);
		return NULL;
	}
	wanted.jobs.at = wanted.memory.data;
	*found = wanted;
	return t->targets = found;
}

static long find_offset(uint64_t seconds)
{
	struct tm local = {0};

	(void)localtime_r(&(time_t){(time_t)seconds}, &local);
	return local.tm_gmtoff;
}

struct tick {
	struct meta_backups schedules;
	struct meta_volumes volumes;
	struct meta_intents intents;
	struct nodes nodes;
	json_t *claims;
	bool lacks_schedule; /* a volume, and this host has the pattern */
	char host[XBD_NAME_MAX + 1];
};

static void tick_free(struct tick *k)
{
	meta_backups_free(&k->schedules);
	meta_volumes_free(&k->volumes);
	meta_intents_free(&k->intents);
	nodes_free(&k->nodes);
	json_decref(k->claims);
}

static int load_tick(struct cluster *cl, struct tick *k)
{
	int err = backups_load(cl, &k->schedules);

	event_name_host(cl->conf, k->host);
	if (err || !backups_run_on(&k->schedules, k->host) || (err = claims_load(cl, &k->claims)))
		return err;
	(void)backup_follow_volumes(cl); /* or at the next tick */
	err = cluster_list_volumes(cl, &k->volumes) ?: cluster_list_intents(cl, &k->intents);
	FOR_EACH (v, k->volumes)
		k->lacks_schedule |= !strcmp(k->schedules.for_all.host, k->host) &&
				     backup_awaits_schedule(&k->schedules, &k->intents, v);
	return err ?: nodes_load(cl, &k->nodes);
}

static int add_job(struct timer *t, const struct tick *k, const struct meta_backup *b)
{
	const struct backup_volumes volumes = backup_find_volumes(b, &k->volumes);
	struct backup_state state = backup_read_state(b, &k->intents, k->claims);
	struct target *target =
		find_target(t, b, !strcmp(state.runner ?: "", k->host), k->schedules.n + 1);
	const uint64_t now = (uint64_t)time(NULL);
	const struct backup_offsets offsets = {find_offset(state.newest), find_offset(now)};
	struct job *j;

	if (target && target->child.pid)
		target = find_target(t, b, true, k->schedules.n + 1);
	if (!target)
		return cluster_fail_memory(t->cl);
	if (target->child.pid)
		return 0;
	state.present = backup_read_contents(t->cl, &k->nodes, &volumes);
	j = &target->jobs.at[target->jobs.n++];
	j->schedule = *b;
	j->newest = state.newest;
	j->may_run = b->n && !target->only_checks && !backup_backs_off(&state, now);
	j->is_due = j->may_run && backup_is_due(&state, now, offsets);
	j->is_running = state.runner;
	return 0;
}

/* The owner of a volume sees only its own writes fail. */
static void spare_other_volumes(struct cluster *cl, struct tick *k, const struct jobs *started)
{
	if (!k->nodes.live && nodes_ask(cl, &k->nodes))
		return;
	FOR_EACH (j, *started) {
		const struct backup_volumes volumes =
			backup_find_volumes(&j->schedule, &k->volumes);

		FOR_EACH (v, volumes)
			if (!j->is_due && !j->is_running)
				backup_give_way(cl, &k->nodes, *v);
	}
}

static int start_targets(struct timer *t, bool is_full)
{
	AUTO(tick) k = {0};
	int err = load_tick(t->cl, &k);

	FOR_EACH (b, k.schedules)
		if (!err && !strcmp(b->host, k.host))
			err = add_job(t, &k, b);
	if (!err && k.lacks_schedule)
		err = add_job(t, &k, &k.schedules.for_all);
	for (struct target *target = t->targets; !err && target; target = target->next) {
		if (target->child.pid)
			continue;
		target->jobs.is_full = is_full;
		spare_other_volumes(t->cl, &k, &target->jobs);
		err = child_start(t->cl, &target->child, run_jobs, &target->jobs,
				  sizeof(target->jobs));
	}
	cluster_close(t->cl);
	return err;
}

static void fail_job(struct job *j, int err, const char *why)
{
	if (j->is_due) {
		j->result.err = err;
		snprintf(j->result.why, sizeof(j->result.why), "%s", why);
	}
	j->has_ended = true;
}

static void end_hung_check(struct timer *t, struct target *target)
{
	bool is_hung = false;

	FOR_EACH (j, target->jobs) {
		const int64_t since_ms = j->check_ms;

		is_hung |= !j->has_ended && since_ms && clock_now_ms() - since_ms > CHECK_MS;
	}
	if (!is_hung)
		return;
	process_signal(target->child.pid, SIGKILL);
	FOR_EACH (j, target->jobs) {
		if (j->schedule.n)
			record_stock(t->cl, j, (struct backup_stock){.access = FOLDER_HUNG});
		fail_job(j, -ETIMEDOUT, "its folder does not respond: check the file server");
	}
	cluster_close(t->cl);
}

/* False: it has ended, and all its results are reported. */
static bool follow_target(struct timer *t, struct target *target)
{
	if (child_is_running(&target->child))
		end_hung_check(t, target);
	FOR_EACH (j, target->jobs) {
		if (!target->child.pid && !j->has_ended)
			fail_job(j, -ECHILD, "its process has failed or was killed");
		if (j->has_ended && !j->is_reported) {
			j->is_reported = true;
			t->user->report(t->user, &j->schedule, &j->result);
		}
		if (j->has_added && !target->child.pid)
			t->tick_ms = 0;
	}
	return target->child.pid;
}

static void follow_targets(struct timer *t)
{
	for (struct target **at = &t->targets, *target; (target = *at);) {
		if (follow_target(t, target)) {
			at = &target->next;
			continue;
		}
		*at = target->next;
		shmem_close(&target->memory);
		free(target);
	}
}

static void stop_targets(struct timer *t)
{
	const int64_t until_ms = clock_now_ms() + STOP_MS;

	for (const struct target *target = t->targets; target; target = target->next)
		process_signal(target->child.pid, SIGTERM);
	for (struct target *target = t->targets; target; target = target->next)
		child_abandon(t->cl, &target->child, until_ms);
	follow_targets(t);
}

int backup_run_due(struct backup_timer *user)
{
	struct timer t = {user, user->cl, .tick_ms = clock_now_ms() + TICK_MS};
	struct deadline d = {.timeout_ms = UINT_MAX};
	int err = start_targets(&t, user->is_full);
	const struct failure first = cluster_save_failure(t.cl, err);

	for (follow_targets(&t); t.targets || !t.tick_ms; follow_targets(&t)) {
		if (cluster_wait(t.cl, &d) == -EINTR) {
			stop_targets(&t);
			return cluster_fail(t.cl, -EINTR, "interrupted");
		}
		deadline_note_progress(&d);
		if (clock_now_ms() < t.tick_ms)
			continue;
		t.tick_ms = clock_now_ms() + TICK_MS;
		if (start_targets(&t, false))
			cluster_note(t.cl, "%s", t.cl->why);
	}
	return cluster_restore_failure(t.cl, &first);
}
