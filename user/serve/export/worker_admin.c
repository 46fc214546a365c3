/* SPDX-License-Identifier: BSD-2-Clause */
/* The control socket of a worker, RUN_DIR/worker-NAME.sock: its reply to "status". */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "control/admin/json.h"
#include "serve/export/private.h"
#include "serve/export/worker_private.h"
#include "sys/config/paths.h"
#include "sys/io/lock.h"
#include "sys/io/patience.h"

#define NUMBERS_MAX 1000u
#define LOCK_MS	    2000u

static const char *name_state(const struct worker_volume *v)
{
	const struct export *x = v->export;

	if (v->is_stopping || v->demand.state.is_overdue ||
	    (x && x->accepts && x->phase != EXPORT_SERVING))
		return "stopping";
	if (!x || !x->accepts)
		return v->why[0] ? "waiting" : "starting";
	if (volume_is_fenced(&x->vol))
		return "fenced";
	if (!x->vol.stands_by)
		return "ready";
	if (!v->demand.state.is_steady)
		return "standby";
	return x->wait && x->vol.co && volume_only_watches(&x->vol) ? "waiting" : "starting";
}

static struct worker_state find_state(const struct worker_volume *v)
{
	const struct export *x = v->export;

	return (struct worker_state){
		.why = x && x->wait && (v->demand.state.is_steady || !v->worker->cfg.is_for_many)
			       ? x->wait
			       : v->why,
		.uri = x ? x->uri : "",
		.is_replaced = v->phase != PHASE_OPEN && v->is_replaced,
		.is_ready = x && x->accepts && x->phase <= EXPORT_SERVING &&
			    !(x->vol.stands_by && v->demand.state.is_steady)};
}

void worker_note_change(const struct worker_volume *v)
{
	const struct worker_pins *pins = v->worker->cfg.pins;
	const struct worker_state state = find_state(v);

	if (pins)
		pins->changed(pins->ctx, v->name, &state);
}

static json_t *describe_volume(const struct worker_volume *v)
{
	const struct worker_state s = find_state(v);
	char why[sizeof(v->why)];

	snprintf(why, sizeof(why), "%s", s.why);
	return json_pack("{s:s, s:s, s:s*, s:s*}", "volume", v->name, "state", name_state(v),
			 "reason", why[0] ? text_sanitize(why) : NULL, "uri",
			 s.is_ready ? s.uri : NULL);
}

json_t *worker_describe(const struct worker *w, const char *only)
{
	uint64_t uptime_ms = (daemon_now(&w->daemon) - w->daemon.start_ns) / NS_MS;
	json_t *reply = admin_json_head("worker", w->name, uptime_ms), *list = json_array();

	FOR_WORKER_VOLUMES (v, w)
		if (!*only || !strcmp(only, v->name))
			json_array_append_new(list, describe_volume(v));
	json_object_set_new(reply, "volumes", list);
	return reply;
}

static int open_socket(struct worker *w, const struct admin_handler *handlers, void *ctx,
		       char why[ADMIN_WHY_MAX])
{
	char path[ADMIN_PATH_MAX];

	if (admin_path(path, sizeof(path), w->cfg.conf->run_dir, "worker", w->name))
		return text_why(why, ADMIN_WHY_MAX, -ENAMETOOLONG, ADMIN_PATH_LONG);
	return admin_open(&w->admin, &w->daemon.loop, path, handlers, ctx, why, ADMIN_WHY_MAX);
}

/* Without the lock, two workers that start together could each replace the other's socket. */
static int take_number(struct worker *w, const struct admin_handler *handlers, void *ctx,
		       char why[ADMIN_WHY_MAX])
{
	char path[ADMIN_PATH_MAX];
	struct lock lock = {.fd = -1, .guard = -1};
	int err = -XBD_EINUSE;
	bool is_locked;

	if (!admin_path(path, sizeof(path), w->cfg.conf->run_dir, "worker", "1") &&
	    !path_make_dir_of(path))
		lock.fd =
			open(w->cfg.conf->run_dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	is_locked = lock.fd >= 0 && !lock_take(&lock, LOCK_MS);
	for (unsigned i = 1; err == -XBD_EINUSE && i <= NUMBERS_MAX; i++) {
		snprintf(w->name, sizeof(w->name), "%u", i);
		err = open_socket(w, handlers, ctx, why);
	}
	if (is_locked)
		lock_release(&lock);
	if (lock.fd >= 0)
		close(lock.fd);
	return err;
}

int worker_listen(struct worker *w, const char *name, const struct admin_handler *handlers,
		  void *ctx)
{
	char why[ADMIN_WHY_MAX] = "";
	unsigned tries = 0;
	int err;

	if (name) {
		snprintf(w->name, sizeof(w->name), "%s", name);
		do /* it has no volume yet that would wait */
			err = open_socket(w, handlers, ctx, why);
		while (patience(err, &tries));
	} else {
		err = take_number(w, handlers, ctx, why);
	}
	log_open(LOG_WORKER, w->name, w->cfg.quiet);
	if (err)
		return log_failed(err, "control socket", why);
	log_info("started as worker %s", w->name);
	return 0;
}
