/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/manager_workers.h"

#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/minmax.h"
#include "cluster/text.h"
#include "io/clock.h"

#define DELAY_MIN_MS 2000
#define DELAY_MAX_MS 600000
#define STOP_MS	     15000
#define STOP_POLL_MS 50

enum outcome { DONE, FAILED, INTERRUPTED };

struct delay_key {
	char text[XBD_UUID_TEXT + 1];
};

/* A repair that cannot succeed must not hold up the volume's moves. */
static struct delay_key name_delay(const struct xbd_uuid *volume, enum place_reason why)
{
	struct delay_key k;

	snprintf(k.text, sizeof(k.text), "%c%s", why == PLACE_REASON_REPAIR ? 'r' : 'm',
		 UUID_TEXT(volume));
	return k;
}

static int find_free(const struct workers *all)
{
	for (int i = 0; i < WORKERS_MAX; i++)
		if (!all->at[i].pid)
			return i;
	return -1;
}

bool workers_can_start(const struct workers *all, const struct cluster_view *w,
		       const struct balance_step *s)
{
	const json_t *delay =
		json_object_get(all->delays, name_delay(&s->volume->uuid, s->why).text);
	struct claim claim = balance_claim(s);

	for (int i = 0; i < WORKERS_MAX; i++)
		if (all->at[i].pid && uuid_equal(&all->at[i].claim.uuid, &s->volume->uuid))
			return false;
	return find_free(all) >= 0 && !claims_find(w->claims, &claim) &&
	       clock_now_ms() >= json_integer_value(json_array_get(delay, 0));
}

static enum outcome run_worker(struct stepper *r, const struct balance_step *s)
{
	int err = cluster_open_in_child(r->cl);

	if (!err)
		err = step_run(r, s);
	if (!err) {
		cluster_note(r->cl, "%s: done", balance_name_step(s));
		return DONE;
	}
	cluster_note(r->cl, "%s: %s", balance_name_step(s),
		     err == -EINTR	? "stopped"
		     : err == -ERESTART ? "interrupted by a change in the cluster"
					: r->cl->why);
	return err == -EINTR || err == -ERESTART ? INTERRUPTED : FAILED;
}

int workers_start(struct workers *all, const struct cluster_view *w, const struct balance_step *s)
{
	struct worker *k = &all->at[find_free(all)];
	struct cluster *cl = all->stepper.cl;
	struct claim claim = balance_claim(s);
	pid_t parent = getpid(), pid;
	int err = claim_take(cl, &claim, 0);

	if (err)
		return err == -EBUSY ? 0 : err;
	cluster_note(cl, "%s: %s %u shard%s, %s to copy, because %s", balance_name_step(s),
		     balance_word(s->why), s->shards, s->shards == 1 ? "" : "s",
		     SIZE_TEXT(s->bytes), balance_reason(s->why));
	fflush(NULL);
	pid = fork();
	if (pid < 0) {
		err = cluster_fail(cl, -errno, "cannot start a worker: %s", strerror(errno));
		claim_release(cl, &claim);
		return err;
	}
	if (!pid) {
		prctl(PR_SET_PDEATHSIG, SIGTERM);
		all->stepper.nodes = &w->nodes;
		_exit((int)(getppid() == parent ? run_worker(&all->stepper, s) : INTERRUPTED));
	}
	*k = (struct worker){pid, {CLAIM_STEP, s->volume->uuid}, s->why};
	return 0;
}

/* The delay doubles with each failure in a row. */
static void end_worker(struct workers *all, struct worker *k, int status)
{
	struct delay_key key = name_delay(&k->claim.uuid, k->why);
	json_int_t ms =
		json_integer_value(json_array_get(json_object_get(all->delays, key.text), 1));
	int outcome = WIFEXITED(status) ? WEXITSTATUS(status) : FAILED;

	claim_release(all->stepper.cl, &k->claim);
	k->pid = 0;
	if (!all->delays)
		all->delays = json_object();
	ms = outcome == FAILED ? (json_int_t)backoff_next((uint64_t)ms, DELAY_MIN_MS, DELAY_MAX_MS)
			       : DELAY_MIN_MS;
	if (outcome == DONE)
		json_object_del(all->delays, key.text);
	else
		json_object_set_new(all->delays, key.text,
				    json_pack("[I,I]", clock_now_ms() + ms, ms));
}

unsigned workers_reap(struct workers *all)
{
	unsigned n = 0;
	int status;

	for (struct worker *k = all->at; k < all->at + WORKERS_MAX; k++)
		if (k->pid && waitpid(k->pid, &status, WNOHANG) == k->pid) {
			end_worker(all, k, status);
			n++;
		}
	return n;
}

static bool signal_workers(const struct workers *all, int signo)
{
	bool any = false;

	for (const struct worker *k = all->at; k < all->at + WORKERS_MAX; k++)
		any |= k->pid && !kill(k->pid, signo);
	return any;
}

void workers_stop(struct workers *all)
{
	int64_t end = clock_now_ms() + STOP_MS;

	for (int signo = SIGTERM; signal_workers(all, signo);
	     signo = clock_now_ms() < end ? 0 : SIGKILL) {
		cluster_sleep_ms(all->stepper.cl, STOP_POLL_MS);
		workers_reap(all);
	}
	json_decref(all->delays);
	all->delays = NULL;
}
