/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/workers.h"

#include <dirent.h>
#include <fnmatch.h>

#include "base/json_text.h"
#include "control/query/daemons.h"
#include "control/query/service.h"
#include "sys/io/file.h"

static int is_worker_socket(const struct dirent *e)
{
	return !fnmatch("worker-?*.sock", e->d_name, 0);
}

static bool has_gone(int err)
{
	return err == -ENOENT || err == -ECONNREFUSED || err == -ECONNRESET || err == -EPIPE;
}

int workers_list(struct cluster *cl, json_t **out)
{
	struct dirent **e = NULL;
	int n = scandir(cl->conf->run_dir, &e, is_worker_socket, versionsort);

	*out = json_array();
	if (n < 0)
		return errno == ENOENT ? 0 : FILE_FAIL(cl->why, -errno, "read", cl->conf->run_dir);
	for (int i = 0; i < n; free(e[i++])) {
		char *name = strchr(e[i]->d_name, '-') + 1;
		json_t *status;
		int err;

		*strrchr(name, '.') = 0;
		err = daemon_call(cl, "worker", name, "status", &status);
		if (err && !has_gone(err))
			status = json_pack("{s:s, s:s}", "name", name, "error", cl->why);
		json_array_append_new(*out, status);
	}
	free(e);
	return 0;
}

json_t *workers_find_volume(const json_t *status, const char *volume)
{
	const json_t *volumes = json_object_get(status, "volumes");

	for (size_t i = 0; i < json_array_size(volumes); i++)
		if (!strcmp(get_text(json_array_get(volumes, i), "volume"), volume))
			return json_array_get(volumes, i);
	return NULL;
}

int workers_change(struct cluster *cl, const char *worker, json_t *req)
{
	json_auto_t *reply = NULL;
	int err = req ? 0 : cluster_fail_memory(cl);

	if (service_owns_worker(worker))
		err = cluster_fail(
			cl, -EPERM,
			"worker %s belongs to the export service, which opens and closes "
			"volumes as their clients come and go",
			worker);
	err = err ?: daemon_request(cl, "worker", worker, req, &reply);
	json_decref(req);
	if (err == -ENOENT || err == -ECONNREFUSED)
		return cluster_fail(cl, -XBD_ENOTFOUND,
				    "no worker %s runs on this host: see \"xbd worker list\"",
				    worker);
	if (err || daemon_number(reply, "errno") <= 0)
		return err;
	return cluster_fail(cl, -(int)daemon_number(reply, "errno"), "%s",
			    get_text(reply, "refused"));
}

int workers_await(struct cluster *cl, const char *worker, const char *volume, const char *state,
		  struct deadline *d, json_t **out)
{
	json_auto_t *req = json_pack("{s:s, s:s}", "cmd", "status", "volume", volume);
	int err;

	*out = NULL;
	do {
		json_auto_t *status = NULL;
		json_t *entry;

		err = daemon_request(cl, "worker", worker, req, &status);
		if (err)
			return has_gone(err) ? 0 : err;
		entry = workers_find_volume(status, volume);
		if (strcmp(get_text(entry, "state"), state)) {
			*out = json_incref(entry);
			return 0;
		}
	} while (!(err = cluster_wait(cl, d)));
	if (err != -ETIMEDOUT)
		return err;
	return cluster_fail(cl, err,
			    "volume %s is still %s after %u s, and worker %s continues: see its "
			    "log and \"xbd status\"",
			    volume, state, d->timeout_ms / 1000, worker);
}

bool daemon_shares_counters(const struct report *r, const char *section)
{
	return *get_text(r->reply, "worker") &&
	       (!strcmp(section, "net") || !strcmp(section, "loop"));
}

const struct report *daemons_find_sharer(const struct reports *all, const struct report *r,
					 const char *section)
{
	const char *worker = get_text(r->reply, "worker");
	long long socket = daemon_number(r->reply, "socket");

	if (!daemon_shares_counters(r, section))
		return r;
	FOR_EACH (o, *all)
		if (!strcmp(get_text(o->reply, "worker"), worker) &&
		    (strcmp(section, "net") || daemon_number(o->reply, "socket") == socket))
			return o;
	return r;
}
