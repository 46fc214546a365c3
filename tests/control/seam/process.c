/* SPDX-License-Identifier: BSD-2-Clause */
/* Processes and threads as coroutines. The task that is due first runs until it waits. */
#undef _FORTIFY_SOURCE /* its longjmp refuses to change stacks */
#include "sys/io/process.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdio_ext.h>
#include <ucontext.h>

#include "seam.h"

#define STACK_BYTES   (8u << 20)
#define TASKS_MAX     256u
#define PROCESSES_MAX 8192
#define SWITCHES_MAX  5000000u

struct task {
	uint64_t wake;
	struct process *process;
	bool has_started, has_ended;
	int (*main)(void *arg);
	void *(*thread)(void *arg);
	void *arg, *stack;
	const pthread_cond_t *condition;
	jmp_buf context;
};

PER_SEED struct world world;
PER_SEED struct process *self;
static PER_SEED struct task *tasks[TASKS_MAX], *current;
static PER_SEED struct process *processes[PROCESSES_MAX];
static PER_SEED unsigned ntasks, switches;
static PER_SEED pid_t last_pid;
static jmp_buf scheduler;

static struct task *add_task(struct process *p, void *arg)
{
	struct task *t = malloc(sizeof(*t));

	XBD_ASSERT(ntasks < TASKS_MAX);
	*t = (struct task){world.now + random_below(NS_MS), p, .arg = arg,
			   .stack = malloc(STACK_BYTES)};
	return tasks[ntasks++] = t;
}

struct process *process_spawn(unsigned machine, int (*fn)(void *arg), void *arg)
{
	struct process *p = malloc(sizeof(*p));

	if (++last_pid == PROCESSES_MAX)
		violation("busy-loop", "too many processes were started");
	*p = (struct process){last_pid, machine, .main = add_task(p, arg)};
	p->main->main = fn;
	return processes[p->pid] = p;
}

struct task *task_current(void)
{
	return current;
}

/* All processes share the buffer of stdout. */
static void flush_output(void)
{
	if (__fpending(stdout))
		fflush(stdout);
}

void task_wait(uint64_t until)
{
	int saved = errno;

	flush_output();
	current->wake = max_u64(until, world.now + NS_US);
	if (!_setjmp(current->context))
		_longjmp(scheduler, 1);
	errno = saved;
}

void task_sleep(uint64_t ns)
{
	for (uint64_t end = world.now + ns; world.now < end;)
		task_wait(end);
}

void task_wake(struct task *t, uint64_t at)
{
	if (t)
		t->wake = min_u64(t->wake, at);
}

static void end_process(struct process *p, int result)
{
	flush_output();
	p->has_ended = true;
	p->result = result;
	descriptors_close_all(p);
	for (unsigned i = 0; i < ntasks; i++) {
		struct task *t = tasks[i];

		if (t->process == p) {
			t->has_ended = true;
			t->wake = p->paused_until = 0;
		} else if (t->process->parent == p && t->main && !t->process->outlives_parent) {
			process_kill(t->process, SIGTERM);
		}
	}
	task_wake(p->waiter, world.now);
	if (p->on_exit)
		p->on_exit(p);
}

void process_kill(struct process *p, int signo)
{
	if (p->has_ended)
		return;
	p->signo = signo;
	if (signo == SIGKILL || !(p->blocks_signals || p->catches_stop))
		end_process(p, -1);
	else if (p->blocks_signals)
		p->pending_signals++;
	else
		p->is_stopping = true;
	task_wake(p->main, world.now);
}

void process_pause(struct process *p, uint64_t ns)
{
	p->paused_at = world.now;
	p->paused_until = max_u64(p->paused_until, world.now + ns);
}

void process_resume(struct process *p)
{
	p->paused_until = 0;
	for (unsigned i = 0; i < ntasks; i++)
		if (tasks[i]->process == p)
			task_wake(tasks[i], world.now);
}

bool process_await(struct process *p, uint64_t ns)
{
	p->waiter = current;
	for (uint64_t end = world.now + ns; !p->has_ended && world.now < end;)
		task_wait(end);
	return p->has_ended;
}

struct process *process_find(pid_t pid)
{
	return processes[pid];
}

struct process *process_find_child(const struct process *parent, unsigned n)
{
	for (pid_t pid = parent->pid + 1; pid <= last_pid; pid++)
		if (processes[pid]->parent == parent && !processes[pid]->has_ended && !n--)
			return processes[pid];
	return NULL;
}

/* The steps of children count, too. */
void process_step(void)
{
	struct process *root = self;

	while (root->parent)
		root = root->parent;
	if (!root->fuse || --root->fuse)
		return;
	on_fuse();
	task_wait(0);
}

static void run_task(void)
{
	if (current->main)
		end_process(self, current->main(current->arg) & 0xff);
	else
		current->thread(current->arg);
	current->has_ended = true;
	task_wait(0);
}

/* Only the start uses setcontext(), which makes a system call. */
static void switch_to(struct task *t)
{
	ucontext_t start;

	current = t;
	self = t->process;
	if (_setjmp(scheduler))
		return;
	if (current->has_started)
		_longjmp(current->context, 1);
	current->has_started = true;
	getcontext(&start);
	start.uc_stack = (stack_t){.ss_sp = current->stack, .ss_size = STACK_BYTES};
	start.uc_link = NULL;
	makecontext(&start, run_task, 0);
	setcontext(&start);
}

void process_run_all(const struct process *until)
{
	while (!until->has_ended) {
		uint64_t first = NEVER;
		unsigned at = 0;
		struct task *t;

		for (unsigned i = 0; i < ntasks; i++)
			if (tasks[i]->wake < first)
				first = tasks[at = i]->wake;
		XBD_ASSERT(first != NEVER);
		t = tasks[at];
		world.now = max_u64(world.now, first);
		if (t->has_ended) {
			free(t->stack);
			tasks[at] = tasks[--ntasks];
		} else if (t->process->paused_until > world.now) {
			t->wake = t->process->paused_until;
		} else {
			switch_to(t);
		}
		if (++switches > SWITCHES_MAX)
			violation("busy-loop", "process %d does not come to rest", self->pid);
	}
}

REPLACE(pid_t, process_start, int (*fn)(void *arg), void *arg, size_t size)
{
	struct process *p;

	process_step();
	p = process_spawn(self->machine, fn, memcpy(malloc(size), arg, size));
	p->parent = self;
	p->command = self->command;
	trace("starts process %d", p->pid);
	return p->pid;
}

REPLACE(bool, process_reap, pid_t pid, int *result)
{
	XBD_ASSERT(processes[pid]->parent == self);
	if (processes[pid]->has_ended)
		*result = processes[pid]->result;
	return processes[pid]->has_ended;
}

REPLACE(void, process_signal, pid_t pid, int signo)
{
	XBD_ASSERT(pid > 0 && processes[pid]->parent == self);
	process_kill(processes[pid], signo);
}

REPLACE(void, process_catch_stop, void)
{
	self->catches_stop = true;
}

REPLACE(bool, process_is_stopping, void)
{
	return self->is_stopping;
}

REPLACE(int, pthread_create, pthread_t *id, const pthread_attr_t *attr, void *(*fn)(void *),
	void *arg)
{
	struct task *t = add_task(self, arg);

	t->thread = fn;
	*id = (pthread_t)t;
	return 0;
}

static uint64_t from_wall_clock(const struct timespec *ts)
{
	return (uint64_t)ts->tv_sec * NS_S + (uint64_t)ts->tv_nsec -
	       world.machine[self->machine].wall_ns;
}

REPLACE(int, pthread_timedjoin_np, pthread_t id, void **result, const struct timespec *until)
{
	for (; !((struct task *)id)->has_ended; task_sleep(NS_MS))
		if (until && world.now >= from_wall_clock(until))
			return ETIMEDOUT;
	return 0;
}

REPLACE(int, pthread_join, pthread_t id, void **result)
{
	return __wrap_pthread_timedjoin_np(id, result, NULL);
}

REPLACE(int, pthread_detach, pthread_t id)
{
	return 0;
}

REPLACE(int, pthread_mutex_lock, pthread_mutex_t *mutex)
{
	while (pthread_mutex_trylock(mutex))
		task_sleep(NS_MS);
	return 0;
}

static int await_signal(const pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t end)
{
	int err;

	pthread_mutex_unlock(mutex);
	for (current->condition = condition; current->condition && world.now < end;)
		task_wait(end);
	err = current->condition ? ETIMEDOUT : 0;
	current->condition = NULL;
	__wrap_pthread_mutex_lock(mutex);
	return err;
}

REPLACE(int, pthread_cond_wait, pthread_cond_t *condition, pthread_mutex_t *mutex)
{
	return await_signal(condition, mutex, NEVER);
}

REPLACE(int, pthread_cond_timedwait, pthread_cond_t *condition, pthread_mutex_t *mutex,
	const struct timespec *until)
{
	return await_signal(condition, mutex, from_wall_clock(until));
}

REPLACE(int, pthread_cond_signal, pthread_cond_t *condition)
{
	for (unsigned i = 0; i < ntasks; i++)
		if (tasks[i]->condition == condition) {
			tasks[i]->condition = NULL;
			task_wake(tasks[i], world.now);
		}
	return 0;
}
