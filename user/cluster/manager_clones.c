/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/manager_clones.h"

#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/minmax.h"
#include "cluster/pins.h"
#include "io/clock.h"

#define SCAN_MS	     300000
#define DELAY_MIN_MS 1000u
#define DELAY_MAX_MS 60000u

/* 0 = there are none. */
static uint64_t digest_intents(const struct cluster_view *w)
{
	uint64_t digest = 0;

	for (size_t i = 0; i < w->intents.n; i++)
		if (w->intents.at[i].kind == INTENT_PINS)
			digest += 1 + w->intents.at[i].version + w->intents.at[i].uuid.b[0];
	return digest;
}

static bool has_books(const struct cluster_view *w)
{
	for (size_t i = 0; i < w->nvolumes; i++)
		if (w->volumes[i].has_book)
			return true;
	return false;
}

/* Intents that stay are looked at less and less often. */
void clone_worker_run(struct clone_worker *k, const struct stepper *base,
		      const struct cluster_view *w)
{
	int64_t now_ms = clock_now_ms();
	uint64_t digest = digest_intents(w);
	bool scans = now_ms >= k->next_scan_ms && has_books(w);
	struct stepper r = *base;
	pid_t parent = getpid();

	if (k->pid && !waitpid(k->pid, NULL, WNOHANG))
		return;
	k->pid = 0;
	if (!scans && (!digest || (digest == k->digest && now_ms < k->next_ms)))
		return;
	k->delay_ms = (unsigned)backoff_next(digest == k->digest ? k->delay_ms : 0, DELAY_MIN_MS,
					     DELAY_MAX_MS);
	k->digest = digest;
	k->next_ms = now_ms + k->delay_ms;
	k->next_scan_ms = scans ? now_ms + SCAN_MS : k->next_scan_ms;
	fflush(NULL);
	k->pid = fork();
	if (k->pid) {
		k->pid = k->pid < 0 ? 0 : k->pid;
		return;
	}
	prctl(PR_SET_PDEATHSIG, SIGTERM);
	r.nodes = &w->nodes;
	if (getppid() == parent && !cluster_open_in_child(r.cl))
		pins_maintain(&r, scans);
	fflush(NULL);
	_exit(0);
}

/* Its intents stay, and an opening ends with its parent. */
void clone_worker_stop(struct clone_worker *k)
{
	if (k->pid && !kill(k->pid, SIGKILL))
		(void)waitpid(k->pid, NULL, 0);
	*k = (struct clone_worker){0};
}
