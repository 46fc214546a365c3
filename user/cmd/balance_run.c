/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/balance.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cluster/daemons.h"
#include "cluster/move.h"

#define POLL_MS	 200
#define LOOK_MS	 1000
#define START_MS 30000 /* for a volume that is opened to serve */

static volatile sig_atomic_t stopped;

static void note_stop(int signo)
{
	stopped = 1;
}

/* Ends early when Ctrl-C is pressed. */
static void pause_ms(unsigned ms)
{
	nanosleep(&(struct timespec){.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000l}, NULL);
}

static bool was_left(const struct balance_run *run, const char *volume)
{
	for (unsigned i = 0; i < run->nleft; i++)
		if (!strcmp(run->left[i], volume))
			return true;
	return false;
}

/* cluster.why has the reason, which is said once for a volume. */
static int leave_volume(struct balance_run *run, const char *volume)
{
	char(*left)[XBD_NAME_MAX + 1] = realloc(run->left, (run->nleft + 1) * sizeof(*left));

	if (!left)
		return cli_fail(run->c, "out of memory");
	progress_clear(&run->progress);
	run->left = left;
	snprintf(left[run->nleft++], sizeof(*left), "%s", volume);
	return cli_result(run->c, -EBUSY);
}

/* The status of the volume's export on this host, a new reference; NULL = there is none. */
static int ask_export(struct balance_run *run, const struct meta_volume *v, json_t **status)
{
	struct move m = {.cl = &run->c->cluster, .v = *v};

	return move_export_find(&m, status);
}

static void show_progress(struct balance_run *run, uint64_t regions, uint64_t copied,
			  const char *trouble)
{
	const struct balance_step *s = run->step;
	char what[3 * XBD_NAME_MAX + 32], why[XBD_NAME_MAX + 64];

	if (!s)
		return;
	snprintf(what, sizeof(what), "volume %s, %s%s%s", s->volume->name,
		 s->from ? s->from->name : "", s->from ? " to " : "", s->to->name);
	snprintf(why, sizeof(why), "node %s %s, the move waits for it", s->to->name,
		 trouble ? trouble : "");
	progress_show(&run->progress,
		      &(struct progress_now){what, regions, copied, trouble ? why : NULL});
}

/* All copies that can be reached have everything? Waits for it while the volume is open. */
static void wait_until_complete(struct balance_run *run, const struct meta_volume *v)
{
	uint32_t behind = 1;

	while (behind && !stopped && maintenance_runs(&run->open)) {
		uint64_t regions, copied;
		json_t *status;

		if (ask_export(run, v, &status))
			return;
		behind = status ? move_export_behind(status, &regions, &copied) : 1;
		if (status && behind)
			show_progress(run, regions, copied, NULL);
		json_decref(status);
		if (behind)
			pause_ms(POLL_MS);
	}
}

static void close_volume(struct balance_run *run)
{
	struct meta_volume v;

	if (!maintenance_runs(&run->open))
		return;
	if (!meta_volume_get(run->c->cluster.meta, run->open.volume, &v)) {
		wait_until_complete(run, &v);
		meta_volume_free(&v);
	}
	maintenance_stop(&run->open);
}

/*
 * A host that did not close the volume may come back: wait for it as long as need be. One that has
 * just died still counts as using it, until it should have been heard again.
 */
static int wait_until_free(struct balance_run *run, const struct meta_volume *v,
			   struct copies *copies)
{
	struct cluster *cl = &run->c->cluster;
	bool said = false;
	uint32_t ms = 0;
	int err;

	for (;;) {
		err = copies_ask(copies, cl, run->nodes, v);
		if (!err)
			err = copies_check_free(copies, cl);
		if (err == -EBUSY && (copies_quiet_ms(copies) < ms || ms >= COPIES_REST_MS))
			return err; /* it was heard since the first look */
		if ((err != -EAGAIN && err != -EBUSY) || stopped)
			return err;
		copies_free(copies);
		if (err == -EAGAIN && !said)
			cli_note("%s", cl->why);
		said |= err == -EAGAIN;
		pause_ms(LOOK_MS);
		ms += LOOK_MS;
	}
}

static int start_maintenance(struct balance_run *run, const struct meta_volume *v)
{
	struct copies copies;
	json_t *status = NULL;
	bool serves = false;
	int err = wait_until_free(run, v, &copies);

	if (!err && maintenance_start(&run->open, run->c, &copies))
		err = cluster_fail(&run->c->cluster, -EIO, "volume %s cannot be opened", v->name);
	copies_free(&copies);
	for (unsigned ms = 0; !err && !serves && !stopped; ms += POLL_MS) {
		pause_ms(POLL_MS);
		json_decref(status);
		status = NULL;
		err = ask_export(run, v, &status);
		serves = !err && status && daemon_true(status, "serving");
		if (!err && !serves && ms >= START_MS)
			err = cluster_fail(&run->c->cluster, -EAGAIN,
					   "volume %s cannot be opened: too many of its copies are "
					   "away",
					   v->name);
		if (!err && !status && !maintenance_runs(&run->open))
			err = cluster_fail(&run->c->cluster, -EIO,
					   "volume %s could not be opened, or another host was "
					   "faster",
					   v->name);
	}
	json_decref(status);
	return err;
}

/* Is the volume open on this host? If no host has it, it is opened. */
static int open_volume(struct balance_run *run, const struct meta_volume *v)
{
	json_t *status;
	int err;

	if (strcmp(run->open.volume, v->name))
		close_volume(run);
	err = ask_export(run, v, &status);
	if (!err && !status)
		err = start_maintenance(run, v);
	json_decref(status);
	return err;
}

/* The same, but a host that has the volume will do if it can be reached. */
static int reach_volume(struct balance_run *run, const struct meta_volume *v)
{
	int err = open_volume(run, v);

	run->remote = err == -EBUSY && move_is_remote(&run->c->cluster, run->nodes, v);
	return run->remote ? 0 : err;
}

/* Another host may have opened a volume that was open for this command only. */
static bool watch_move(void *ctx, const struct move_progress *p)
{
	struct balance_run *run = ctx;

	if (p)
		show_progress(run, p->regions, p->bytes, p->trouble);
	return !stopped && (p || run->remote || maintenance_runs(&run->open));
}

/* An export that goes on serving must not go on copying. */
static int explain_end(struct balance_run *run, struct move *m)
{
	struct cluster *cl = &run->c->cluster;
	json_t *status;

	if (!stopped)
		return cluster_fail(cl, -ECANCELED,
				    "volume %s was opened by another host, which goes on with the "
				    "move: give this command there to finish it",
				    m->v.name);
	if (!move_export_find(m, &status) && status)
		(void)move_export_pause(m);
	json_decref(status);
	return -EINTR;
}

static int move_copies(struct balance_run *run, const struct balance_step *s)
{
	bool exported = false;
	struct move m;
	int err = move_begin(&m, &run->c->cluster, run->nodes, s->volume->name, s->from->name,
			     s->to->name, s->only, &exported);

	if (!err && m.count)
		err = move_finish(&m, watch_move, run);
	if (err == -ECANCELED)
		err = explain_end(run, &m);
	move_free(&m);
	return err;
}

static void print_done(const struct balance_run *run, const struct balance_step *s)
{
	if (run->c->line.json)
		return;
	if (s->from)
		printf("volume %s, %s to %s: moved\n", s->volume->name, s->from->name, s->to->name);
	else
		printf("volume %s, %s: repaired\n", s->volume->name, s->to->name);
	fflush(stdout);
}

static int do_step(struct balance_run *run, const struct balance_step *s)
{
	int err;

	run->step = s;
	progress_begin_step(&run->progress, s->bytes);
	err = s->from ? reach_volume(run, s->volume) : open_volume(run, s->volume);
	if (!err && s->from)
		err = move_copies(run, s);
	else if (!err)
		wait_until_complete(run, s->volume);
	run->step = NULL;
	if (stopped)
		return -EINTR;
	progress_end_step(&run->progress);
	if (!err)
		print_done(run, s);
	return err;
}

/* Ctrl-C was pressed. */
static int say_what_is_left(struct balance_run *run)
{
	const struct cmd_line *line = &run->c->line;
	const char *node = line->arg[0] ? line->arg[0] : "", *space = *node ? " " : "";

	progress_clear(&run->progress);
	cli_note("stopped: what was copied stays, and the old copies still count; \"xbd %s%s%s\" "
		 "goes on, with --undo it gives up",
		 line->cmd->words, space, node);
	return CMD_FAILED;
}

int balance_run_steps(struct balance_run *run, const struct balance *b, unsigned *done)
{
	uint64_t bytes = 0;

	*done = 0;
	for (uint32_t i = 0; i < b->nsteps; i++)
		bytes += b->steps[i].bytes;
	progress_begin(&run->progress, run->c->line.json, bytes);
	for (uint32_t i = 0; i < b->nsteps && !stopped; i++) {
		const struct balance_step *s = &b->steps[i];
		int err = was_left(run, s->volume->name) ? -EBUSY : do_step(run, s);

		*done += !err;
		if (err && !stopped && !was_left(run, s->volume->name))
			(void)leave_volume(run, s->volume->name);
	}
	if (stopped) {
		*done = 0;
		return say_what_is_left(run);
	}
	return run->nleft ? CMD_FAILED : CMD_OK;
}

static bool is_moving(const struct meta_volume *v, const char *node)
{
	for (uint32_t i = 0; i < v->nshards; i++)
		for (uint32_t k = 0; k < XBD_REPLICAS_MAX; k++)
			if ((v->shards[i].leaving >> k & 1) &&
			    (!node || !strcmp(v->shards[i].member[k].node, node)))
				return true;
	return false;
}

static int undo_volume(struct balance_run *run, const struct meta_volume *v, const char *node)
{
	uint32_t cancelled = 0;
	int err = reach_volume(run, v);

	if (!err)
		err = move_cancel(&run->c->cluster, v->name, node, run->remote, &cancelled);
	if (err)
		return leave_volume(run, v->name);
	if (!run->c->line.json)
		printf("volume %s: %u cop%s not moved after all\n", v->name, cancelled,
		       cancelled == 1 ? "y is" : "ies are");
	fflush(stdout);
	return CMD_OK;
}

int balance_run_undo(struct balance_run *run, const char *node)
{
	struct meta_volume *v;
	int err = CMD_OK;
	size_t n;

	if (meta_volume_list(run->c->cluster.meta, &v, &n))
		return cli_fail_meta(run->c);
	for (size_t i = 0; i < n && !stopped; i++)
		if (is_moving(&v[i], node) && undo_volume(run, &v[i], node))
			err = CMD_FAILED;
	meta_volume_list_free(v, n);
	return err;
}

void balance_run_begin(struct balance_run *run, struct cli *c, const struct nodes *nodes)
{
	/* without SA_RESTART, so that a pause ends at once */
	sigaction(SIGINT, &(struct sigaction){.sa_handler = note_stop}, NULL);
	*run = (struct balance_run){.c = c, .nodes = nodes};
}

void balance_run_end(struct balance_run *run)
{
	close_volume(run);
	free(run->left);
}
