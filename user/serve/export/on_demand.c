/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/export/on_demand.h"

#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/error.h"
#include "base/minmax.h"
#include "base/time.h"
#include "control/meta/follow.h"
#include "serve/export/private.h"
#include "serve/export/worker_private.h"
#include "sys/io/clock.h"
#include "sys/io/loop_request.h"

#define TICK_NS	       NS_S
#define LINGER_NS      (5 * NS_S)
#define RECOVERY_NS    (60 * NS_S) /* until a silent owner has surely been replaced */
#define MOVE_MS	       200u
#define ACTIVE_PARTS   50u /* in a tick */
#define BUSY_PERCENT   50u /* from which the supervisor learns of the active volumes */
#define ORDERS_PER_RUN 16u

struct link {
	struct worker *worker;
	int orders, mailbox;
	struct loop_request *poll;
	struct loop_task task;
	bool is_shut;
	uint64_t ticked_ns, cpu_ns;
};

static void post_parcel(struct link *l, struct parcel *p, const char *news, const char *volume)
{
	int err = !p || json_object_update_new(p->state,
					       json_pack("{s:i, s:s, s:i, s:s*}", "format",
							 ON_DEMAND_FORMAT, "news", news, "worker",
							 (int)getpid(), "volume", volume))
			  ? -ENOMEM
			  : parcel_send(l->mailbox, p);

	if (err && err != -EPIPE)
		log_warn("cannot report \"%s\" to the supervisor: %s", news, xbd_strerror(err));
	parcel_free(p);
}

#define POST(l, news, volume, ...) post_parcel(l, parcel_new(json_pack(__VA_ARGS__)), news, volume)

static json_t *pack_text(const char *text)
{
	char copy[CLUSTER_WHY_MAX];

	snprintf(copy, sizeof(copy), "%s", text);
	return json_string(text_sanitize(copy));
}

/* why: NULL = the volume has not failed. */
static void return_parcel(struct link *l, struct parcel *p, const char *volume, const char *why)
{
	if (!json_array_size(json_object_get(p->state, "connections"))) {
		parcel_free(p);
		return;
	}
	if (why)
		json_object_set_new(p->state, "refusal", pack_text(why));
	post_parcel(l, p, "returned", volume);
}

/* Only a volume that could not be opened refuses the clients that have waited for it. */
static void report_end(void *link, struct worker_volume *v, int err)
{
	const char *why = err && !v->is_stopping && !v->demand.was_open ? v->why : NULL;
	struct mapped_device d;

	LIST_FOR_EACH_SAFE (struct parcel, p, &v->demand.parcels, link)
		return_parcel(link, p, v->name, why);
	POST(link, "closed", v->name, "{s:I, s:b, s:b, s:b, s:o*, s:i}", "serial",
	     (json_int_t)v->demand.serial, "failed", err != 0, "left_open", err == -ETIMEDOUT,
	     "has_device", v->worker->daemon.stopping && device_list(v->label, &d, 1), "refusal",
	     why ? pack_text(why) : NULL, "errno", -((v->look_up ? v->look_up->err : 0) ?: err));
}

static bool is_serving(const struct worker_volume *v)
{
	return v->export && v->export->phase == EXPORT_SERVING && !v->export->is_stopping &&
	       !v->export->vol.leave_at;
}

static bool has_client(const struct parcel *p)
{
	FOR_ITEMS (entry, json_object_get(p->state, "connections")) {
		/* A closed TCP connection only looks half-closed. */
		struct pollfd socket = {.fd = parcel_get_fd(p, entry, "socket"),
					.events = *get_text(entry, "client") ? POLLRDHUP : 0};

		if (poll(&socket, 1, 0) <= 0)
			return true;
	}
	return false;
}

static bool is_in_use(struct worker_volume *v)
{
	struct mapped_device d;

	LIST_FOR_EACH_SAFE (struct parcel, p, &v->demand.parcels, link)
		if (!has_client(p))
			parcel_free(p);
	if (!list_is_empty(&v->demand.parcels))
		return true;
	if (!is_serving(v))
		return !v->export && device_list(v->label, &d, 1);
	return export_has_connections(v->export) || export_look_up_device(v->export, &d);
}

/* A command may delete it now, and another volume may get its name. */
static bool has_vacated(const struct worker_volume *v)
{
	return is_serving(v) && daemon_now(&v->worker->daemon) < v->export->vol.handover.away_until;
}

/* Another snapshot may have its name by now. A device would hang without its export. */
static bool is_spent(struct worker_volume *v)
{
	struct mapped_device d;

	if (!is_serving(v) || !v->export->vol.snapshot || export_look_up_device(v->export, &d))
		return false;
	return volume_is_snapshot_deleted(&v->export->vol) ||
	       (v->demand.had_client && !is_in_use(v));
}

static void close_quickly(struct worker_volume *v)
{
	if (!v->is_stopping)
		worker_volume_stop(v);
	if (v->export && !v->export->park_until_ns) {
		v->export->hurries = true;
		loop_task_wake(&v->task);
	}
}

/* Only a new coordinator can fence a living owner. The command repeats its request. */
static bool watches_idly(struct worker_volume *v)
{
	return is_serving(v) && volume_only_watches(&v->export->vol) && !is_in_use(v);
}

static struct worker_volume *add_volume(struct link *l, const char *name, const json_t *order,
					char why[WORKER_WHY_MAX])
{
	const struct worker_request r = {.name = name,
					 .stands_by = !strchr(name, '@'),
					 .takes_over = parcel_flag(order, "takes_over"),
					 .on_demand = true,
					 .was_open = json_object_get(order, "parked")};

	return worker_check_name(name, why) || worker_add(l->worker, &r, why)
		       ? NULL
		       : worker_find(l->worker, name);
}

/* The supervisor confirms a revocation once this has reported the number of its grants. */
static void apply_grants(struct link *l, struct worker_volume *v)
{
	json_t *paths, *news;
	bool is_drained = true;

	if (!v->demand.grants)
		return;
	paths = json_array();
	if (v->export)
		FOR_FRONTENDS (f, v->export)
			is_drained &= !f->ops->apply_grants ||
				      f->ops->apply_grants(f->state, v->demand.grants, paths);
	/* A path that dies later, as without a quorum, is no revoked one. */
	is_drained |= json_equal(json_object_get(v->demand.paths, "confirmed"),
				 json_object_get(v->demand.grants, "number"));
	news = json_pack("{s:o, s:O*}", "paths", paths, "confirmed",
			 is_drained ? json_object_get(v->demand.grants, "number") : NULL);
	if (!is_drained || !json_equal(news, v->demand.paths)) {
		post_parcel(l, parcel_new(json_copy(news)), "paths", v->name);
		loop_task_wake(&v->task);
	}
	json_decref(v->demand.paths);
	v->demand.paths = news;
}

static void open_volume(struct link *l, struct parcel *p, const char *name)
{
	struct worker_volume *v = worker_find(l->worker, name);
	uint64_t now = daemon_now(&l->worker->daemon), serial = parcel_number(p->state, "serial");
	json_t *grants = json_object_get(p->state, "grants");
	char why[WORKER_WHY_MAX];

	v = v ?: add_volume(l, name, p->state, why);
	if (!v) {
		return_parcel(l, p, name, l->is_shut ? NULL : why);
		POST(l, "closed", name, "{s:I, s:b, s:o*, s:i}", "serial", (json_int_t)serial,
		     "left_open", true, "refusal", l->is_shut ? NULL : pack_text(why), "errno",
		     EINVAL);
		return;
	}
	if (v->is_stopping || (has_vacated(v) && !is_in_use(v)) || is_spent(v) ||
	    (parcel_flag(p->state, "takes_over") && watches_idly(v)))
		close_quickly(v);
	v->demand.serial = serial;
	v->demand.used_ns = now;
	v->demand.had_client |= json_array_size(json_object_get(p->state, "connections")) > 0;
	if (parcel_flag(p->state, "recovers"))
		v->demand.recovers_until_ns = now + RECOVERY_NS;
	json_decref(v->demand.grants);
	v->demand.grants = json_is_object(grants) ? json_incref(grants) : NULL;
	apply_grants(l, v);
	list_append(&v->demand.parcels, &p->link);
	if (is_serving(v) && !v->export->park_until_ns) {
		log_select(&v->log);
		export_adopt_parcels(v->export);
		log_select(NULL);
	}
}

/* It was left open, and closes once it has had an owner again. */
static bool is_recovering(struct worker_volume *v, uint64_t now)
{
	const struct volume *vol = is_serving(v) ? &v->export->vol : NULL;

	if (vol && (vol->snapshot || !vol->cfg->stands_by))
		v->demand.recovers_until_ns = 0;
	else if (v->demand.recovers_until_ns && (!vol || volume_is_blind(vol)))
		v->demand.recovers_until_ns = now + RECOVERY_NS;
	return now < v->demand.recovers_until_ns;
}

/* Its last owner may still count as alive, so a closing now would leave it open. */
static bool is_opening(struct worker_volume *v)
{
	return !v->is_stopping &&
	       (!is_serving(v) || is_recovering(v, daemon_now(&v->worker->daemon)));
}

/* ublk is bound to the process, and the portal's connections cannot be parked. */
static bool can_move(const struct worker_volume *v)
{
	struct mapped_device d;

	return is_serving(v) && !export_look_up_device(v->export, &d) &&
	       !json_array_size(json_object_get(v->demand.paths, "paths"));
}

static void release_volume(struct link *l, const char *name, const char *order)
{
	struct worker_volume *v = worker_find(l->worker, name);
	bool moves = !strcmp(order, "move");

	if (!v)
		return;
	if (v->is_stopping ||
	    (!moves && !is_in_use(v) && (!strcmp(order, "yield") || !is_opening(v)))) {
		close_quickly(v);
	} else if (moves && can_move(v)) {
		v->demand.is_moving = true;
		export_begin_parking(v->export, MOVE_MS, true);
	} else {
		POST(l, "stays", name, "{}");
	}
}

/* False: there is none. */
static bool take_order(struct link *l)
{
	json_auto_t *state = NULL;
	struct parcel *p;
	int err = parcel_receive(l->orders, &p);
	const char *order;

	if (err == -EPIPE)
		daemon_stop(&l->worker->daemon);
	if (err == -EBADMSG)
		log_warn("connections were lost, because memory or descriptors are exhausted");
	if (err)
		return err == -EBADMSG;
	state = json_incref(p->state);
	order = get_text(state, "order");
	if (strcmp(order, "open")) {
		release_volume(l, get_text(state, "volume"), order);
		parcel_free(p);
	} else {
		json_auto_t *name = json_incref(json_object_get(state, "volume"));

		open_volume(l, p, json_string_value(name) ?: "");
	}
	return true;
}

/* Its multipath clients never reconnect by themselves, so they would not see the new size. */
static bool must_reopen(const struct worker_volume *v)
{
	struct mapped_device d;

	return is_serving(v) && v->export->vol.is_outgrown &&
	       !list_is_empty(&v->export->vol.blk.paths) && !export_look_up_device(v->export, &d);
}

static void close_if_idle(struct worker_volume *v, uint64_t now)
{
	if (v->is_stopping || v->demand.is_moving)
		return;
	if (must_reopen(v))
		close_quickly(v);
	else if (is_in_use(v) || (is_serving(v) && now < v->export->vol.summoned_until))
		v->demand.used_ns = now;
	else if (has_vacated(v) || is_spent(v) ||
		 (!is_recovering(v, now) && now - v->demand.used_ns >= LINGER_NS))
		worker_volume_stop(v);
}

static bool was_active(struct worker_volume *v)
{
	uint64_t before = v->demand.parts;

	v->demand.parts = 0;
	if (!is_serving(v))
		return false;
	FOR_FRONTENDS (f, v->export) {
		const struct blk_stats *stats = f->ops->get_stats(f->state);

		v->demand.parts += stats ? stats->parts : 0;
	}
	return v->demand.parts >= before + ACTIVE_PARTS;
}

static void run_tick(struct link *l, uint64_t now)
{
	uint64_t cpu_ns = clock_read_ns(CLOCK_THREAD_CPUTIME_ID);
	uint64_t percent = (cpu_ns - l->cpu_ns) * 100 / (now - l->ticked_ns);
	json_t *active = json_array();

	l->ticked_ns = now;
	l->cpu_ns = cpu_ns;
	if (list_is_empty(&l->worker->volumes)) /* or the first client would wait for that */
		meta_preload(l->worker->cfg.conf->meta);
	FOR_WORKER_VOLUMES (v, l->worker) {
		close_if_idle(v, now);
		apply_grants(l, v);
		if (was_active(v) && percent >= BUSY_PERCENT)
			json_array_append_new(active, json_string(v->name));
	}
	POST(l, "load", NULL, "{s:I, s:o}", "percent", (json_int_t)percent, "active", active);
}

/* Returns whether a move is still undecided. */
static bool end_failed_moves(struct link *l)
{
	bool is_undecided = false;

	FOR_WORKER_VOLUMES (v, l->worker) {
		if (!v->demand.is_moving || !is_serving(v))
			continue;
		is_undecided |= v->demand.is_moving = v->export->park_until_ns;
		if (v->demand.is_moving)
			continue;
		export_adopt_parcels(v->export);
		POST(l, "stays", v->name, "{}");
	}
	return is_undecided;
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
	loop_task_wake_at(t,
			  end_failed_moves(l) ? now + MOVE_MS * NS_MS / 4 : l->ticked_ns + TICK_NS);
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

static int serve_link(struct link *l)
{
	struct worker *w = l->worker;
	int err;

	w->demand = (struct worker_demand){l, report_end, take_last_orders};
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
	struct xbd_conf conf;
	struct link l = {.orders = move_standard_fd(STDIN_FILENO),
			 .mailbox = move_standard_fd(STDOUT_FILENO)};
	int err;

	log_open(LOG_WORKER, name, false);
	(void)prctl(PR_SET_NAME, "xbd-worker"); /* in place of "exe" */
	unsetenv("NOTIFY_SOCKET");
	if (l.orders < 0 || l.mailbox < 0)
		return log_failed(l.orders < 0 ? l.orders : l.mailbox,
				  "cannot redirect to /dev/null", NULL);
	if (recv(l.orders, &conf, sizeof(conf), MSG_TRUNC) != sizeof(conf))
		return log_failed(-EPROTO, "cannot start", "only \"xbd service run\" starts this");
	err = worker_new(&l.worker,
			 &(struct worker_config){.conf = &conf, .is_for_many = true, .name = name});
	err = err ?: serve_link(&l);
	worker_free(l.worker);
	return err;
}
