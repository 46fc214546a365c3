/* SPDX-License-Identifier: BSD-2-Clause */
/* The table of offers, and what each keeps in files. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "base/json_items.h"
#include "control/query/view_plan.h"
#include "serve/export/worker.h"
#include "serve/service/private.h"
#include "sys/config/paths.h"
#include "sys/io/foreign.h"

#define PROBE_NS (5 * NS_S) /* each probe wakes the other export */

struct offer *offer_find(const struct service *s, const char *name)
{
	/* NOLINTNEXTLINE(performance-no-int-to-ptr): the object is a hash table */
	return (struct offer *)(uintptr_t)json_integer_value(json_object_get(s->by_name, name));
}

struct offer *offer_get(struct service *s, const char *name)
{
	struct offer *o = offer_find(s, name);
	char why[WORKER_WHY_MAX];

	if (o || worker_check_name(name, why))
		return o;
	o = calloc(1, sizeof(*o) + strlen(name) + 1);
	if (!o || json_object_set_new(s->by_name, name, json_integer((json_int_t)(uintptr_t)o))) {
		free(o);
		return NULL;
	}
	memcpy(o->name, name, strlen(name) + 1);
	view_plan_label(name, o->label);
	o->service = s;
	o->waiting = (struct waiting){s->conf.run_dir, o->label};
	list_init(&o->parcels);
	list_append(&s->offers, &o->link);
	return o;
}

void offer_free(struct offer *o)
{
	XBD_ASSERT(!offer_is_in_use(o) && !o->listens && !o->pin);
	waiting_report(&o->waiting, false, NULL);
	json_decref(o->lost);
	json_decref(o->refusal);
	json_decref(o->grants.clients);
	json_decref(o->paths);
	json_object_del(o->service->by_name, o->name);
	list_remove(&o->link);
	free(o);
}

/* Parked writers come first, because the volume must know of them before it opens. */
void offer_enqueue(struct offer *o, struct parcel *p)
{
	if (!p)
		return;
	if (list_is_empty(&o->parcels))
		o->queued_ns = service_now(o->service);
	if (cargo_of(p).parked)
		list_prepend(&o->parcels, &p->link);
	else
		list_append(&o->parcels, &p->link);
	loop_task_wake(&o->service->task);
}

void offer_request_opening(struct offer *o, struct cargo cargo)
{
	if (cargo.takes_over || cargo.recovers || list_is_empty(&o->parcels))
		offer_enqueue(o, parcel_new(cargo_write(&cargo)));
}

void offer_set_paths(struct offer *o, json_t *paths, uint64_t confirmed)
{
	if (!o->grants.clients)
		return;
	json_decref(o->paths);
	o->paths = json_incref(paths);
	o->confirmed = confirmed;
	FOR_ITEMS (path, paths) { /* the lost ones come first */
		if (strcmp(get_text(path, "state"), "lost")) {
			json_object_del(o->lost, get_text(path, "client"));
			continue;
		}
		o->lost = o->lost ?: json_object();
		json_object_set_new(o->lost, get_text(path, "client"),
				    json_integer((json_int_t)service_now(o->service)));
	}
	o->service->portal.has_news = true;
	loop_task_wake(&o->service->portal.task);
}

static void name_mark(const struct offer *o, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/%s.open", o->service->conf.etcd.copy_dir, o->label);
}

/* Without the mark, the volume only stays left open until its next client comes. */
void offer_mark_open(const struct offer *o, bool is_open)
{
	char path[PATH_MAX];
	int fd;

	if (strchr(o->name, '@') || o->service->own)
		return;
	name_mark(o, path);
	if (!is_open)
		(void)unlink(path);
	else if (!path_make_dir_of(path) &&
		 (fd = foreign_open(AT_FDCWD, path, O_WRONLY | O_CREAT, 0600)) >= 0)
		close(fd);
}

void offer_handle(struct offer *o, struct assignment_event event)
{
	uint64_t now = service_now(o->service);
	struct service_worker *workers = o->service->worker;
	unsigned before = o->assignment.worker;
	struct assignment_effects effects = assignment_step(&o->assignment, &event, now);

	if (!before && o->assignment.worker)
		workers[o->assignment.worker - 1].nvolumes++;
	if (before && !o->assignment.worker) {
		workers[before - 1].nvolumes--;
		workers[before - 1].used_ns = now;
		offer_set_paths(o, NULL, 0);
	}
	if (effects.mark)
		offer_mark_open(o, effects.mark == MARK_SET);
	if (effects.reopen && !o->service->daemon->stopping)
		offer_request_opening(
			o, (struct cargo){.recovers = effects.reopen == REOPEN_TO_RECOVER});
}

bool offer_is_marked_open(const struct offer *o)
{
	char path[PATH_MAX];

	name_mark(o, path);
	return !access(path, F_OK);
}

static bool name_control_socket(const struct offer *o, bool is_owner, char path[ADMIN_PATH_MAX])
{
	return !admin_path(path, ADMIN_PATH_MAX, o->service->conf.run_dir,
			   is_owner ? "export" : "standby", o->label);
}

bool offer_is_foreign(struct offer *o)
{
	uint64_t now = service_now(o->service);
	char path[ADMIN_PATH_MAX];

	for (unsigned is_owner = 0; is_owner < 2; is_owner++) {
		if (!name_control_socket(o, is_owner, path) || access(path, F_OK))
			continue;
		if (now >= o->probe_at && admin_probe(path) != -ECONNREFUSED)
			o->probe_at = now + PROBE_NS;
		if (now < o->probe_at)
			return true;
	}
	return false;
}

void offer_remove_dead_sockets(const struct offer *o)
{
	char path[ADMIN_PATH_MAX];

	for (unsigned is_owner = 0; is_owner < 2; is_owner++)
		if (name_control_socket(o, is_owner, path) && !access(path, F_OK) &&
		    admin_probe(path) == -ECONNREFUSED)
			(void)unlink(path);
}
