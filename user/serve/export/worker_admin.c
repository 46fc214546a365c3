/* SPDX-License-Identifier: BSD-2-Clause */
/* The control socket of a worker, RUN_DIR/worker-NAME.sock: lists, adds and removes volumes. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/json_text.h"
#include "control/admin/json.h"
#include "serve/export/worker_private.h"
#include "sys/config/paths.h"
#include "sys/io/lock.h"
#include "sys/io/patience.h"

#define NUMBERS_MAX 1000u
#define LOCK_MS	    2000u

static json_t *describe_volume(const struct worker_volume *v)
{
	static const char *const words[] = {
#define X(name, word) word,
		WORKER_STATES(X)
#undef X
	};
	char why[sizeof(v->why)];

	memcpy(why, v->why, sizeof(why));
	return json_pack("{s:s, s:s, s:s*}", "volume", v->name, "state",
			 words[worker_volume_state(v)], "reason",
			 why[0] ? text_sanitize(why) : NULL);
}

/* With "volume", it lists only that one. */
static json_t *handle_status(void *ctx, const json_t *req)
{
	const struct worker *w = ctx;
	const char *only = get_text(req, "volume");
	uint64_t uptime_ms = (daemon_now(&w->daemon) - w->daemon.start_ns) / NS_MS;
	json_t *reply, *list;

	if (w->demand.ctx && !w->demand.is_status_ready(w->demand.ctx))
		return admin_later;
	reply = admin_json_head("worker", w->name, uptime_ms);
	list = json_array();
	FOR_WORKER_VOLUMES (v, w)
		if (!*only || !strcmp(only, v->name))
			json_array_append_new(list, describe_volume(v));
	json_object_set_new(reply, "volumes", list);
	return reply;
}

static json_t *describe_result(int err, const char *why)
{
	return err ? json_pack("{s:s, s:i}", "refused", why, "errno", -err) : json_object();
}

static int check_change(const struct worker *w, const char *volume, char why[WORKER_WHY_MAX])
{
	if (w->demand.ctx)
		return text_why(why, WORKER_WHY_MAX, -EPERM,
				"worker %s belongs to the export service, which opens and closes "
				"volumes as their clients come and go",
				w->name);
	return worker_check_name(volume, why);
}

static json_t *handle_add(void *ctx, const json_t *req)
{
	const struct worker_request r = {
		.name = get_text(req, "volume"),
		.waits = json_is_true(json_object_get(req, "wait")),
		.stands_by = json_is_true(json_object_get(req, "standby")),
		.takes_over = json_is_true(json_object_get(req, "take_over")),
		.read_only = json_is_true(json_object_get(req, "read_only")),
	};
	char why[WORKER_WHY_MAX];
	int err = check_change(ctx, r.name, why) ?: worker_add(ctx, &r, why);

	if (!err)
		worker_find(ctx, r.name)->is_optional = true;
	return describe_result(err, why);
}

static json_t *handle_remove(void *ctx, const json_t *req)
{
	const char *name = get_text(req, "volume");
	char why[WORKER_WHY_MAX];

	return describe_result(check_change(ctx, name, why) ?: worker_remove(ctx, name, why), why);
}

static const struct admin_handler handlers[] = {
	{"status", handle_status},
	{"add", handle_add},
	{"remove", handle_remove},
	{NULL, NULL},
};

static int open_socket(struct worker *w, char why[ADMIN_WHY_MAX])
{
	char path[ADMIN_PATH_MAX];

	if (admin_path(path, sizeof(path), w->cfg.conf->run_dir, "worker", w->name))
		return text_why(why, ADMIN_WHY_MAX, -ENAMETOOLONG, ADMIN_PATH_LONG);
	return admin_open(&w->admin, &w->daemon.loop, path, handlers, w, why, ADMIN_WHY_MAX);
}

/* Without the lock, two workers that start together could each replace the other's socket. */
static int take_number(struct worker *w, char why[ADMIN_WHY_MAX])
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
		err = open_socket(w, why);
	}
	if (is_locked)
		lock_release(&lock);
	if (lock.fd >= 0)
		close(lock.fd);
	return err;
}

int worker_listen(struct worker *w)
{
	char why[ADMIN_WHY_MAX] = "";
	unsigned tries = 0;
	int err;

	if (w->cfg.name) {
		snprintf(w->name, sizeof(w->name), "%s", w->cfg.name);
		do /* it has no volume yet that would wait */
			err = open_socket(w, why);
		while (patience(err, &tries));
	} else {
		err = take_number(w, why);
	}
	log_open(LOG_WORKER, w->name, w->cfg.quiet);
	if (err)
		return log_failed(err, "control socket", why);
	log_info("started as worker %s", w->name);
	return 0;
}
