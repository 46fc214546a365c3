/* SPDX-License-Identifier: BSD-2-Clause */
/* Starts, feeds and buries the workers. */
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/plural.h"
#include "control/query/service.h"
#include "serve/export/on_demand.h"
#include "serve/service/private.h"

#define HUNG_NS	   (30 * NS_S) /* as the watchdog of an export's unit */
#define UNUSED_NS  (10 * NS_S)
#define RETRY_NS   NS_S
#define RELIEF_NS  (30 * NS_S)
#define BLOCKED_NS (2 * NS_S)
#define NAME_BYTES 32

static const char *name_worker(const struct service *s, const struct service_worker *w,
			       char name[NAME_BYTES])
{
	snprintf(name, NAME_BYTES, SERVICE_WORKER_PREFIX "%u", worker_number(s, w));
	return name;
}

#define WORKER_NAME(s, w) name_worker(s, w, (char[NAME_BYTES]){0})

static void wake_service(void *service)
{
	loop_task_wake(&((struct service *)service)->task);
}

/* It runs this very program, also after an upgrade has replaced the file. Its channel may hold
 * connections at once, so SIGTERM must not end it unprepared. */
static int spawn_worker(struct service *s, struct service_worker *w)
{
	const char *const words[] = {"xbd", ON_DEMAND_OPTION, WORKER_NAME(s, w), NULL};
	int ends[2], err = parcel_open_channel(ends);

	if (err)
		return err;
	w->program = (struct program){.words = words,
				      .path = "/proc/self/exe",
				      .in = ends[1],
				      .out = s->mailbox[1],
				      .defers_stop = true};
	w->channel = ends[0];
	err = unix_send(w->channel, &s->conf, sizeof(s->conf), -1) < 0 ? -errno
								       : program_start(&w->program);
	w->program.words = NULL;
	close(ends[1]);
	if (err)
		close(w->channel);
	return err;
}

/* NULL = not now. */
static struct service_worker *start_worker(struct service *s, unsigned group)
{
	struct service_worker *w = s->worker;
	uint64_t now = service_now(s);
	int err;

	while (w < s->worker + SERVICE_WORKERS_MAX && w->program.pid)
		w++;
	if (w == s->worker + SERVICE_WORKERS_MAX || now < s->start_at)
		return NULL;
	*w = (struct service_worker){.group = group, .heard_ns = now, .used_ns = now};
	err = spawn_worker(s, w);
	if (err) {
		s->start_at = now + RETRY_NS;
		log_failed(err, "cannot start a worker", NULL);
		return NULL;
	}
	w->poll =
		loop_request_poll(&s->daemon->loop, w->channel, POLLHUP | POLLERR, wake_service, s);
	return w;
}

/* Only one process can have the port of export.listen. */
static bool allows_one_worker(const struct service *s)
{
	struct sockaddr_storage addr;

	return *s->conf.export.listen &&
	       !text_addr(s->conf.export.listen, 0, &addr, NULL, NULL, 0) &&
	       ((struct sockaddr_in *)&addr)->sin_port;
}

struct group {
	struct service_worker *at[SERVICE_WORKERS_MAX];
	struct worker_load load[SERVICE_WORKERS_MAX];
	unsigned n;
};

static void list_group(struct service *s, unsigned group, struct group *g)
{
	g->n = 0;
	FOR_SERVICE_WORKERS (w, s) {
		if (w->group != group || w->is_leaving)
			continue;
		g->at[g->n] = w;
		g->load[g->n++] = w->load;
	}
}

static struct service_worker *choose_in_group(struct service *s, unsigned group)
{
	struct group g;
	int index;

	list_group(s, group, &g);
	index = policy_choose_worker(g.load, g.n);
	if (index >= 0)
		return g.at[index];
	FOR_SERVICE_WORKERS (w, s)
		if (allows_one_worker(s))
			return NULL;
	return start_worker(s, group);
}

void workers_keep_one(struct service *s)
{
	(void)choose_in_group(s, 0);
}

static struct service_worker *choose_worker(const struct offer *o)
{
	struct service *s = o->service;
	unsigned number = o->assignment.next_worker;
	struct service_worker *next = number ? &s->worker[number - 1] : NULL;
	unsigned group = allows_one_worker(s) ? 0 : policy_find_group(&o->crashes, service_now(s));

	if (next && next->program.pid && !next->is_leaving && next->group == group)
		return next;
	return choose_in_group(s, group);
}

/* p may be NULL. */
static int send_order(struct offer *o, struct service_worker *w, const struct parcel *p,
		      enum order_kind kind)
{
	json_auto_t *grants = o->grants.clients ? grants_write(&o->grants) : NULL;
	const struct order order = {.word = order_words[kind],
				    .volume = o->name,
				    .serial = o->assignment.serial + 1,
				    .grants = grants};
	int err = !grants && o->grants.clients ? -ENOMEM
					       : message_send(w->channel, order_write(&order), p);

	w->is_leaving |= err == -EPIPE;
	return err;
}

static void report_delay(struct offer *o, bool is_paused)
{
	if (service_now(o->service) - o->queued_ns < BLOCKED_NS)
		return;
	o->refused_until = 0;
	waiting_report(
		&o->waiting, false,
		is_paused ? "it has crashed its worker repeatedly, and is opened again after a "
			    "pause: see \"journalctl -u xbd-volumes\""
			  : "no worker of the export service takes it: see \"journalctl -u "
			    "xbd-volumes\"");
}

void workers_dispatch(struct offer *o)
{
	uint64_t now = service_now(o->service);
	bool is_paused = now < policy_find_pause_end(&o->crashes);
	struct service_worker *w = offer_worker(o);
	bool may_send = assignment_may_send(&o->assignment, now);

	if (list_is_empty(&o->parcels) || (!w && !may_send))
		return;
	if (!w && !is_paused)
		w = choose_worker(o);
	LIST_FOR_EACH_SAFE (struct parcel, p, &o->parcels, link) {
		if (!w || w->is_leaving || !may_send || send_order(o, w, p, ORDER_OPEN)) {
			report_delay(o, is_paused);
			return;
		}
		waiting_report(&o->waiting, false, NULL); /* the worker reports from now on */
		parcel_free(p);
		offer_handle(o, (struct assignment_event){.kind = ASSIGNMENT_SENT_OPEN,
							  .worker = worker_number(o->service, w)});
	}
}

void workers_order_leave(struct offer *o, enum order_kind kind, unsigned to)
{
	if (o->assignment.state == ASSIGNMENT_OPEN && !send_order(o, offer_worker(o), NULL, kind))
		offer_handle(
			o, (struct assignment_event){.kind = ASSIGNMENT_SENT_LEAVE, .worker = to});
}

static void measure_cpus(struct service *s)
{
	struct cpu_machine before = s->cpu_ticks;

	if (service_now(s) - s->cpus_ns < NS_S / 2)
		return;
	s->cpus_ns = service_now(s);
	s->cpu_ticks = cpu_read_machine();
	s->cpus = (struct host_cpus){.count = (unsigned)sysconf(_SC_NPROCESSORS_ONLN)};
	if (s->cpu_ticks.total > before.total)
		s->cpus.idle_percent =
			(unsigned)((s->cpu_ticks.idle - before.idle) * 100 * s->cpus.count /
				   (s->cpu_ticks.total - before.total));
}

static void redirect(struct offer *o, const struct service_worker *to)
{
	offer_handle(o, (struct assignment_event){.kind = ASSIGNMENT_REDIRECTED,
						  .worker = worker_number(o->service, to)});
}

/* A ublk device is bound to its process until that ends, so then a successor gets the other half.
 */
static void move_half(struct service *s, const struct news *news, struct service_worker *from,
		      struct service_worker *to)
{
	const struct service_worker *successor = news->needs_restart ? start_worker(s, 0) : NULL;
	const json_t *active = news->active;

	log_info("worker %s is busy: moving %zu of its volumes to worker %s", WORKER_NAME(s, from),
		 json_array_size(active) / 2, WORKER_NAME(s, to));
	s->relieve_at = service_now(s) + RELIEF_NS;
	to->used_ns = service_now(s);
	FOR_OFFERS (o, s)
		if (successor && offer_worker(o) == from)
			redirect(o, successor);
	for (size_t i = 1; i < json_array_size(active); i += 2) {
		struct offer *o = offer_find(s, json_string_value(json_array_get(active, i)) ?: "");

		if (!o || offer_worker(o) != from)
			continue;
		if (successor)
			redirect(o, to);
		else
			workers_order_leave(o, ORDER_MOVE, worker_number(s, to));
	}
	if (!successor)
		return;
	log_info("it has mapped volumes, so worker %s replaces it", WORKER_NAME(s, successor));
	workers_dismiss(from);
}

void workers_note_load(struct service *s, struct service_worker *w, const struct news *news)
{
	struct service_worker *to = NULL;
	unsigned busy = 0;
	struct group g;
	int index;

	policy_note_load(&w->load, (unsigned)news->percent,
			 (unsigned)json_array_size(news->active));
	if (!w->load.busy_reports || w->group || w->is_leaving || allows_one_worker(s))
		return;
	measure_cpus(s);
	list_group(s, 0, &g);
	while (busy < g.n && g.at[busy] != w)
		busy++;
	index = policy_choose_relief(g.load, g.n, busy, s->cpus);
	if (service_now(s) >= s->relieve_at && index != POLICY_NO_WORKER)
		to = index == POLICY_NEW_WORKER ? start_worker(s, 0) : g.at[index];
	if (to)
		move_half(s, news, w, to);
}

void workers_dismiss(struct service_worker *w)
{
	w->is_leaving = true;
	(void)shutdown(w->channel, SHUT_WR);
}

void workers_supervise(struct service *s)
{
	uint64_t now = service_now(s);
	bool has_common = false;

	FOR_SERVICE_WORKERS (w, s) {
		bool is_first = !w->group && !w->is_leaving && !has_common;

		has_common |= is_first;
		if (!is_first && !w->is_leaving && !w->nvolumes && now - w->used_ns >= UNUSED_NS)
			workers_dismiss(w);
		if (now - w->heard_ns < HUNG_NS)
			continue;
		log_warn("worker %s has not responded for %u s: killing it", WORKER_NAME(s, w),
			 (unsigned)(HUNG_NS / NS_S));
		w->heard_ns = now;
		process_signal(w->program.pid, SIGKILL);
	}
}

static void note_crash(struct service *s, struct service_worker *w)
{
	struct crash_record **records = calloc(w->nvolumes + 1ul, sizeof(struct crash_record *));
	unsigned n = 0;

	FOR_OFFERS (o, s)
		if (offer_worker(o) == w && records)
			records[n++] = &o->crashes;
	policy_note_crash(records, n, service_now(s), &s->last_group);
	free(records);
}

static void log_crash(const struct service *s, const struct service_worker *w)
{
	if (w->program.signal)
		log_warn("worker %s was ended by signal %d (%s), with %u volume%s",
			 WORKER_NAME(s, w), w->program.signal, strsignal(w->program.signal),
			 w->nvolumes, PLURAL(w->nvolumes));
	else
		log_warn("worker %s has exited with status %d, with %u volume%s", WORKER_NAME(s, w),
			 w->program.status, w->nvolumes, PLURAL(w->nvolumes));
}

void workers_bury(struct service *s, struct service_worker *w)
{
	bool has_failed = w->program.status != 0, is_stopping = s->daemon->stopping;
	char path[ADMIN_PATH_MAX];

	XBD_ASSERT(!w->program.pid);
	if (w->poll)
		loop_request_close(&s->daemon->loop, w->poll);
	close(w->channel);
	if (!admin_path(path, sizeof(path), s->conf.run_dir, "worker", WORKER_NAME(s, w)))
		(void)unlink(path);
	if (has_failed) {
		log_crash(s, w);
		note_crash(s, w);
	}
	if (has_failed && !w->nvolumes) /* it may be unable to start */
		s->start_at = service_now(s) + RETRY_NS / 4;
	FOR_OFFERS (o, s) {
		if (offer_worker(o) != w)
			continue;
		offer_handle(o, (struct assignment_event){.kind = ASSIGNMENT_WORKER_ENDED,
							  .worker = worker_number(s, w),
							  .has_failed = has_failed});
		offer_remove_dead_sockets(o);
		if (has_failed && o->crashes.group && !is_stopping)
			log_warn("%s was in %u crashes: it is isolated from the other volumes",
				 o->name, o->crashes.count);
	}
}
