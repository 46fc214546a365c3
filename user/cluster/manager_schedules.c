/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/manager_schedules.h"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/minmax.h"
#include "cluster/schedule.h"
#include "cluster/text.h"
#include "io/clock.h"

#define RETRY_S	     20u
#define STOP_MS	     3000
#define STOP_POLL_MS 20

static uint64_t get_note(const struct schedulers *all, const struct xbd_uuid *volume, size_t i)
{
	const json_t *notes = json_object_get(all->volumes, UUID_TEXT(volume));

	return (uint64_t)json_integer_value(json_array_get(notes, i));
}

static int run_child(struct stepper r, const struct meta_volume *v, uint64_t done, uint64_t now)
{
	struct nodes nodes;
	int err = cluster_open_in_child(r.cl) ?: nodes_load(r.cl, &nodes);

	r.nodes = &nodes;
	err = err ?: schedule_run(&r, v, done, now);
	if (err && !*r.stop)
		cluster_note(r.cl, "schedule of volume %s: %s", v->name, r.cl->why);
	fflush(NULL);
	return err != 0;
}

/* NULL: none is free, or one runs for the volume. */
static struct scheduler *find_free(struct schedulers *all, const struct meta_volume *v)
{
	struct scheduler *found = NULL;

	for (struct scheduler *k = all->at; k < all->at + SCHEDULERS_MAX; k++)
		if (!k->pid)
			found = k;
		else if (uuid_equal(&k->volume, &v->uuid))
			return NULL;
	return found;
}

/* Returns when to look at the volume again. */
static uint64_t start_if_due(struct schedulers *all, const struct stepper *base,
			     const struct meta_volume *v, uint64_t now)
{
	uint64_t done = min_u64(get_note(all, &v->uuid, 0), now + 1); /* the clock may go back */
	uint64_t retry_at = min_u64(get_note(all, &v->uuid, 1), now + RETRY_S);
	struct scheduler *k = find_free(all, v);
	pid_t parent = getpid(), pid;

	if (schedule_last_due(v, now) < done)
		return schedule_next_due(v, now);
	if (now < retry_at || !k)
		return max_u64(retry_at, now + 1);
	fflush(NULL);
	pid = fork();
	if (!pid) {
		prctl(PR_SET_PDEATHSIG, SIGTERM);
		_exit(getppid() == parent ? run_child(*base, v, done, now) : 1);
	}
	if (pid > 0)
		*k = (struct scheduler){pid, v->uuid, now};
	return min_u64(schedule_next_due(v, now), now + RETRY_S);
}

void schedulers_start(struct schedulers *all, const struct stepper *base)
{
	uint64_t now = (uint64_t)time(NULL), next = UINT64_MAX;
	struct meta_volume *list;
	size_t n;

	all->next = now + RETRY_S;
	if (meta_volume_list(base->cl->meta, &list, &n))
		return; /* the manager's pass reports it */
	for (size_t i = 0; i < n; i++)
		if (list[i].schedules.n && !meta_is_hidden(&list[i]))
			next = min_u64(next, start_if_due(all, base, &list[i], now));
	all->next = next == UINT64_MAX ? 0 : next;
	meta_volume_list_free(list, n);
}

static void end_child(struct schedulers *all, struct scheduler *k, bool has_succeeded)
{
	uint64_t done = has_succeeded ? k->since + 1 : get_note(all, &k->volume, 0);
	uint64_t retry_at = has_succeeded ? 0 : (uint64_t)time(NULL) + RETRY_S;

	all->volumes = all->volumes ?: json_object();
	json_object_set_new(all->volumes, UUID_TEXT(&k->volume),
			    json_pack("[I,I]", (json_int_t)done, (json_int_t)retry_at));
	k->pid = 0;
}

bool schedulers_reap(struct schedulers *all)
{
	int status;

	for (struct scheduler *k = all->at; k < all->at + SCHEDULERS_MAX; k++)
		if (k->pid && waitpid(k->pid, &status, WNOHANG) == k->pid)
			end_child(all, k, WIFEXITED(status) && !WEXITSTATUS(status));
	return all->next && (uint64_t)time(NULL) >= all->next;
}

static bool is_any_running(const struct schedulers *all)
{
	for (const struct scheduler *k = all->at; k < all->at + SCHEDULERS_MAX; k++)
		if (k->pid)
			return true;
	return false;
}

/* Killing one is safe, but a volume whose opening is cut short counts as in use for a while. */
void schedulers_stop(struct schedulers *all)
{
	for (int64_t end = clock_now_ms() + STOP_MS; is_any_running(all) && clock_now_ms() < end;) {
		clock_sleep_ms(STOP_POLL_MS);
		(void)schedulers_reap(all);
	}
	for (struct scheduler *k = all->at; k < all->at + SCHEDULERS_MAX; k++)
		if (k->pid && !kill(k->pid, SIGKILL))
			(void)waitpid(k->pid, NULL, 0);
	json_decref(all->volumes);
	*all = (struct schedulers){0};
}
