/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/child.h"

#include <signal.h>

#include "base/minmax.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"

#define STOP_MS 15000

struct start {
	struct xbd_conf conf;
	struct cluster cl;
	child_fn *fn;
	max_align_t arg[];
};

static int run_child(void *arg)
{
	struct start *s = arg;
	int result = 1;

	s->cl.conf = &s->conf;
	if (cluster_open(&s->cl, false))
		cluster_note(&s->cl, "%s", s->cl.why);
	else
		result = s->fn(&s->cl, s->arg);
	cluster_close(&s->cl);
	return result;
}

int child_fork(struct cluster *cl, struct child *c, int (*fn)(void *arg), void *arg, size_t size)
{
	pid_t pid = process_start(fn, arg, size);

	if (pid < 0)
		return cluster_fail(cl, system_error(pid), "cannot start a process: %s",
				    strerror(-pid));
	*c = (struct child){.pid = pid};
	return 0;
}

int child_start(struct cluster *cl, struct child *c, child_fn *fn, const void *arg, size_t size)
{
	struct start *s = malloc(sizeof(*s) + size);
	int err;

	if (!s)
		return cluster_fail_memory(cl);
	*s = (struct start){.conf = *cl->conf,
			    .cl = {.note = cl->note,
				   .record = cl->record,
				   .command = cl->command,
				   .is_manager = cl->is_manager},
			    .fn = fn};
	memcpy(s->arg, arg, size);
	err = child_fork(cl, c, run_child, s, sizeof(*s) + size);
	free(s);
	return err;
}

bool child_is_running(struct child *c)
{
	if (c->pid && process_reap(c->pid, &c->result))
		c->pid = 0;
	return c->pid;
}

/* Not cluster_wait, which returns at once in a process that is stopping. */
void child_stop(struct cluster *cl, struct child *c)
{
	for (unsigned ms = 0, pause; child_is_running(c); ms += pause) {
		if (!ms || ms >= (c->stop_ms ?: STOP_MS))
			process_signal(c->pid, ms ? SIGKILL : SIGTERM);
		pause = (unsigned)clamp_u64(ms / 4, 1, 200);
		cluster_sleep_ms(cl, pause);
	}
}

void child_abandon(struct cluster *cl, struct child *c, int64_t until_ms)
{
	while (child_is_running(c) && clock_now_ms() < until_ms)
		cluster_sleep_ms(cl, 50);
	if (c->pid)
		process_signal(c->pid, SIGKILL);
	*c = (struct child){.result = c->pid ? -1 : c->result};
}
