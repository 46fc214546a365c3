/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/export/on_demand.h"

#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/error.h"
#include "base/guard.h"
#include "control/meta/follow.h"
#include "engine/health/diagnose.h"
#include "serve/export/on_demand_private.h"
#include "sys/io/clock.h"
#include "sys/io/loop_request.h"

#define TICK_NS	       NS_S
#define BLOCKED_NS     (BLOCKED_MS * NS_MS)
#define BUSY_PERCENT   50u /* from which the supervisor learns of the active volumes */
#define ORDERS_PER_RUN 16u

/* False: there is none. */
static bool take_order(struct link *l)
{
	static const enum demand_event events[ORDER_KINDS] = {[ORDER_YIELD] = DEMAND_YIELD,
							      [ORDER_CLOSE] = DEMAND_RELEASE,
							      [ORDER_MOVE] = DEMAND_MOVE};
	json_auto_t *state = NULL;
	struct worker_volume *v;
	enum order_kind kind;
	struct order order;
	struct parcel *p;
	int err = parcel_receive(l->orders, &p);

	if (err == -EPIPE)
		daemon_stop(&l->worker->daemon);
	if (err == -EBADMSG)
		log_warn("connections were lost, because memory or descriptors are exhausted");
	if (err)
		return err == -EBADMSG;
	state = json_incref(p->state);
	kind = order_read(&order, state) ? message_find_kind(order_words, ORDER_KINDS, order.word)
					 : ORDER_KINDS;
	XBD_ASSERT(kind < ORDER_KINDS); /* the supervisor is the same program */
	if (kind == ORDER_OPEN) {
		on_demand_open(l, &order, p);
		return true;
	}
	parcel_free(p);
	if ((v = worker_find(l->worker, order.volume)))
		on_demand_handle(v, events[kind]);
	return true;
}

static void run_tick(struct link *l, uint64_t now)
{
	uint64_t cpu_ns =
		clock_read_ns(CLOCK_THREAD_CPUTIME_ID) - l->worker->daemon.loop.spin.spent_ns;
	uint64_t percent = (max_u64(cpu_ns, l->cpu_ns) - l->cpu_ns) * 100 / (now - l->ticked_ns);
	json_auto_t *active = json_array();
	bool has_device = false, may_restart = true;

	if (now - l->ticked_ns >= TICK_NS + BLOCKED_NS)
		l->recovers_until_ns = now + TICK_NS + BLOCKED_NS;
	l->ticked_ns = now;
	l->cpu_ns = cpu_ns;
	if (!l->worker->nvolumes &&
	    !l->worker->cfg.pins) /* or the first client would wait for that */
		meta_preload(l->worker->cfg.conf->meta);
	FOR_WORKER_VOLUMES (v, l->worker) {
		if (on_demand_tick(v) && percent >= BUSY_PERCENT) {
			json_array_append_new(active, json_string(v->name));
			has_device = has_device || on_demand_has_device(v);
		}
		may_restart =
			may_restart && percent >= BUSY_PERCENT && on_demand_survives_restart(v);
	}
	if (l->worker->cfg.pins) /* it is the only one */
		return;
	on_demand_post(l, NEWS_LOAD,
		       (struct news){.percent = percent,
				     .active = active,
				     .needs_restart = has_device && may_restart},
		       NULL);
}

/* What was sent before the shutdown of the channel is still read, and returned. */
static void take_last_orders(void *link)
{
	struct link *l = link;

	l->is_shut = true;
	(void)shutdown(l->orders, SHUT_RD);
	while (take_order(l))
		;
}

static void run_link(struct loop_task *t)
{
	struct link *l = container_of(t, struct link, task);
	uint64_t now = daemon_now(&l->worker->daemon);
	unsigned n = 0;

	while (n < ORDERS_PER_RUN && !l->worker->daemon.stopping && take_order(l))
		n++;
	if (l->worker->daemon.stopping) {
		if (!l->is_shut)
			loop_task_wake(t); /* the next turn begins to stop the volumes */
		return;
	}
	if (n == ORDERS_PER_RUN)
		loop_task_wake(t);
	if (now - l->ticked_ns >= TICK_NS)
		run_tick(l, now);
	loop_task_wake_at(t, l->ticked_ns + TICK_NS);
}

/*
 * Orders and requests that came during a stall look new, so their wait is not reported yet. The
 * stall lasts for the status until they are served, or old enough.
 */
static bool is_status_ready(const struct link *l)
{
	uint64_t now = daemon_now(&l->worker->daemon);
	bool has_waiters = false;

	if (l->worker->daemon.stopping || !GUARD(STALL_AWAITS_CLIENTS, true))
		return true;
	FOR_WORKER_VOLUMES (v, l->worker)
		has_waiters |= now < l->recovers_until_ns && on_demand_has_waiters(v);
	return !has_waiters && now - l->ticked_ns < TICK_NS + BLOCKED_NS;
}

static json_t *handle_status(void *worker, const json_t *req)
{
	const struct worker *w = worker;

	return is_status_ready(w->demand.ctx) ? worker_describe(w, get_text(req, "volume"))
					      : admin_later;
}

static void wake_link(void *link)
{
	loop_task_wake(&((struct link *)link)->task);
}

/* Key commands must inherit neither. Returns the copy, or a negative errno. */
static int move_standard_fd(int fd)
{
	int copy = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	int null = open("/dev/null", O_RDWR | O_CLOEXEC);

	if (copy < 0 || null < 0 || dup2(null, fd) < 0)
		copy = -errno;
	if (null >= 0)
		close(null);
	return copy;
}

int on_demand_serve(struct worker *w, int orders, int mailbox)
{
	struct link link = {.worker = w, .orders = orders, .mailbox = mailbox}, *l = &link;
	int err;

	w->demand = (struct worker_demand){l, on_demand_end, take_last_orders};
	l->ticked_ns = daemon_now(&w->daemon);
	loop_task_init(&l->task, &w->tasks, run_link);
	loop_task_wake(&l->task);
	l->poll = loop_request_poll(&w->daemon.loop, l->orders, POLLRDHUP | POLLHUP | POLLERR,
				    wake_link, l);
	if (!l->poll)
		return log_failed(-ENOMEM, "cannot start", NULL);
	err = worker_run(w);
	if (!l->is_shut)
		take_last_orders(l);
	loop_request_close(&w->daemon.loop, l->poll);
	loop_task_cancel(&l->task);
	return err;
}

int on_demand_run(const char *name)
{
	static const struct admin_handler handlers[] = {{"status", handle_status}, {NULL, NULL}};
	int orders = move_standard_fd(STDIN_FILENO), mailbox = move_standard_fd(STDOUT_FILENO);
	struct xbd_conf conf;
	struct worker *w;
	int err;

	log_open(LOG_WORKER, name, false);
	(void)prctl(PR_SET_NAME, "xbd-worker"); /* in place of "exe" */
	unsetenv("NOTIFY_SOCKET");
	if (orders < 0 || mailbox < 0)
		return log_failed(orders < 0 ? orders : mailbox, "cannot redirect to /dev/null",
				  NULL);
	if (recv(orders, &conf, sizeof(conf), MSG_TRUNC) != sizeof(conf))
		return log_failed(-EPROTO, "cannot start", "only \"xbd service run\" starts this");
	err = worker_new(&w, &(struct worker_config){.conf = &conf, .is_for_many = true});
	err = err ?: worker_listen(w, name, handlers, w) ?: on_demand_serve(w, orders, mailbox);
	worker_free(w);
	return err;
}
