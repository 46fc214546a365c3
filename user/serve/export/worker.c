/* SPDX-License-Identifier: BSD-2-Clause */
/* The worker's process: its loop iteration, its set of volumes, and its start and end. */
#include <errno.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include "base/minmax.h"
#include "base/time.h"
#include "serve/export/private.h"
#include "serve/export/worker_private.h"
#include "sys/io/service.h"

#define READY_NS   (10 * NS_S) /* a volume that starts for longer must not fail the unit */
#define MMAP_BYTES (128 << 10)

static bool names_one_socket(const char *path)
{
	return *path && path[strlen(path) - 1] != '/';
}

int worker_check_settings(const struct xbd_conf *conf, char why[WORKER_WHY_MAX])
{
	const struct conf_export *c = &conf->export;
	bool is_unix = names_one_socket(c->unix_socket);

	if (*c->tcp)
		return text_why(why, WORKER_WHY_MAX, -EINVAL,
				"--tcp (export.tcp) is the port of one volume: export that volume "
				"by itself");
	if (is_unix || names_one_socket(c->vhost_user))
		return text_why(why, WORKER_WHY_MAX, -EINVAL,
				"%s names one socket: for several volumes, give a directory that "
				"ends in a slash, such as %s/",
				is_unix ? "--unix (export.unix)"
					: "--vhost-user (export.vhost_user)",
				conf->run_dir);
	return 0;
}

int worker_check_name(const char *name, char why[WORKER_WHY_MAX])
{
	char volume[XBD_NAME_MAX + 1], snapshot[XBD_NAME_MAX + 1];
	struct cluster cl = {0};
	int err;

	if (!strchr(name, '@'))
		return text_name(name, "volume name", why, WORKER_WHY_MAX);
	err = view_plan_parse(&cl, name, volume, snapshot);
	return err < 0 ? text_why(why, WORKER_WHY_MAX, err, "%s", cl.why) : 0;
}

int worker_check_request(const struct worker_request *r, char why[WORKER_WHY_MAX])
{
	const char *first = r->stands_by ? "standby" : r->takes_over ? "take-over" : "lost";

	if (r->stands_by && (r->takes_over || r->declares_lost))
		return text_why(why, WORKER_WHY_MAX, -EINVAL, "give --standby or --%s, not both",
				r->takes_over ? "take-over" : "lost");
	if (r->waits && r->takes_over)
		return text_why(why, WORKER_WHY_MAX, -EINVAL,
				"give --wait or --take-over, not both");
	if (strchr(r->name, '@') && (r->stands_by || r->takes_over || r->declares_lost))
		return text_why(why, WORKER_WHY_MAX, -EINVAL,
				"--%s does not apply to a snapshot, which has no owner", first);
	return 0;
}

struct worker_volume *worker_find(const struct worker *w, const char *name)
{
	FOR_WORKER_VOLUMES (v, w)
		if (!strcmp(v->name, name))
			return v;
	return NULL;
}

static struct worker_volume *find_failed(const struct worker *w)
{
	FOR_WORKER_VOLUMES (v, w)
		if (v->phase == PHASE_FAILED)
			return v;
	return NULL;
}

int worker_add(struct worker *w, const struct worker_request *r, char why[WORKER_WHY_MAX])
{
	struct worker_volume *v = worker_find(w, r->name);
	int err = worker_check_request(r, why);

	XBD_ASSERT(w->cfg.is_for_many ? !r->hooks && !r->declares_lost : r->hooks && !w->nvolumes);
	if (err)
		return err;
	if (w->daemon.stopping)
		return text_why(why, WORKER_WHY_MAX, -ESHUTDOWN, "worker %s is stopping", w->name);
	if (v && v->phase != PHASE_FAILED)
		return text_why(why, WORKER_WHY_MAX, -XBD_EEXISTS, "worker %s %s volume %s",
				w->name, v->is_stopping ? "is still stopping" : "already has",
				v->name);
	if (w->nactive == WORKER_VOLUMES_MAX)
		return text_why(why, WORKER_WHY_MAX, -ENOSPC,
				"worker %s has %u volumes, which is the limit: start another one",
				w->name, WORKER_VOLUMES_MAX);
	if (v || w->nvolumes == WORKER_VOLUMES_MAX)
		worker_volume_free(v ?: find_failed(w));
	if (!worker_volume_new(w, r, NULL))
		return text_why(why, WORKER_WHY_MAX, -ENOMEM, "out of memory");
	return 0;
}

int worker_remove(struct worker *w, const char *name, char why[WORKER_WHY_MAX])
{
	struct worker_volume *v = worker_find(w, name);

	if (!v)
		return text_why(why, WORKER_WHY_MAX, -XBD_ENOTFOUND, "worker %s has no volume %s",
				w->name, name);
	if (v->export && export_needs_process(v->export))
		return text_why(why, WORKER_WHY_MAX, -EBUSY,
				"volume %s is mapped through ublk: run \"xbd unmap %s\" first",
				name, name);
	if (v->phase == PHASE_FAILED) {
		w->linger_until = 0;
		worker_volume_free(v);
	} else {
		worker_volume_stop(v);
	}
	return 0;
}

bool worker_outlives_volume(const struct worker *w)
{
	return !w->daemon.stopping && (w->cfg.name || w->nactive > 1);
}

void worker_lock_memory(struct worker *w)
{
	if (!w->has_locked_memory || !w->cfg.is_for_many)
		daemon_lock_memory(&w->daemon, w->cfg.is_for_many);
	w->has_locked_memory = true;
}

static void tell_service(struct loop_task *t)
{
	struct worker *w = container_of(t, struct worker, report);
	uint64_t ready_at = w->daemon.start_ns + READY_NS;
	unsigned n[WORKER_STATE_END] = {0};
	char status[128];

	if (!w->cfg.is_for_many || w->daemon.stopping)
		return;
	FOR_WORKER_VOLUMES (v, w)
		n[worker_volume_state(v)]++;
	snprintf(status, sizeof(status), "STATUS=volumes: %u, waiting: %u, failed: %u", w->nvolumes,
		 n[WORKER_STARTING] + n[WORKER_WAITING], n[WORKER_FAILED]);
	service_tell(status);
	if (w->is_ready)
		return;
	w->is_ready = !n[WORKER_STARTING] || daemon_now(&w->daemon) >= ready_at;
	if (w->is_ready)
		service_tell("READY=1");
	loop_task_wake_at(t, w->is_ready ? UINT64_MAX : ready_at);
}

/* The second one makes the exports hurry. */
static void pass_signal_on(struct worker *w)
{
	w->signals = w->daemon.stopping + w->daemon.hurry;
	FOR_WORKER_VOLUMES (v, w) {
		w->is_exit_awaited |= v->export && export_has_clients(v->export);
		if (v->phase != PHASE_FAILED)
			worker_volume_stop(v);
	}
}

static bool lingers(const struct worker *w)
{
	return daemon_now(&w->daemon) < w->linger_until;
}

static int run_turn(struct daemon *d, bool may_sleep)
{
	struct worker *w = container_of(d, struct worker, daemon);
	/* Receive: messages of nodes and requests of clients wake their volumes. */
	int err = loop_receive(&d->loop, may_sleep && !loop_tasks_are_ready(&w->tasks) &&
						 !hub_has_work(&w->hub));

	hub_receive(&w->hub);
	if (d->stopping && w->signals != 1u + d->hurry)
		pass_signal_on(w);
	loop_tasks_run(&w->tasks);
	/* Send what all of them have for the nodes. */
	daemon_wake_at(d, min_u64(hub_flush(&w->hub), lingers(w) ? w->linger_until : UINT64_MAX));
	return err;
}

static bool is_needed(const struct worker *w)
{
	return w->nactive || (!w->daemon.stopping && (w->cfg.name || lingers(w)));
}

static void raise_limits(void)
{
	struct rlimit files;

	if (!getrlimit(RLIMIT_NOFILE, &files)) {
		files.rlim_cur = files.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &files);
	}
	/* By default glibc raises this after a free(), and then touches large, sparse tables. */
	(void)mallopt(M_MMAP_THRESHOLD, MMAP_BYTES);
}

static void log_for_hub(bool warning, const char *text)
{
	struct log_source *before = log_select(NULL);

	if (warning)
		log_warn("%s", text);
	else
		log_info("%s", text);
	log_select(before);
}

int worker_new(struct worker **out, const struct worker_config *cfg)
{
	struct worker *w = calloc(1, sizeof(*w));
	int err;

	XBD_ASSERT(cfg->is_for_many || !cfg->name);
	*out = w;
	if (!w)
		return log_failed(-ENOMEM, "cannot start", NULL);
	w->cfg = *cfg;
	w->daemon.turn = run_turn;
	list_init(&w->volumes);
	loop_tasks_init(&w->tasks, &w->daemon.loop);
	loop_task_init(&w->report, &w->tasks, tell_service);
	hub_init(&w->hub, &w->daemon.loop, cfg->conf, cfg->is_for_many);
	err = daemon_start(&w->daemon, cfg->conf->spin_us);
	if (err || !cfg->is_for_many)
		return err;
	w->hub.log = log_for_hub;
	raise_limits();
	loop_task_wake(&w->report);
	return worker_listen(w);
}

int worker_run(struct worker *w)
{
	int err = 0;

	while (!err && is_needed(w))
		err = run_turn(&w->daemon, true);
	return err ? log_failed(err, "event loop", NULL) : w->result;
}

void worker_free(struct worker *w)
{
	if (!w || w->nactive) /* without their loop, volumes cannot close */
		return;
	admin_close(w->admin);
	LIST_FOR_EACH_SAFE (struct worker_volume, v, &w->volumes, link)
		worker_volume_free(v);
	hub_free(&w->hub);
	daemon_free(&w->daemon);
	export_wait_for_unmaps();
	free(w);
}

int export_run(const struct export_args *args)
{
	const struct worker_request r = {.name = args->volume.volume};
	struct worker *w;
	int err;

	log_open(LOG_EXPORT, r.name, args->quiet);
	err = worker_new(&w, &(struct worker_config){.conf = args->volume.conf});
	if (!err && !worker_volume_new(w, &r, args))
		err = log_failed(-ENOMEM, r.name, NULL);
	err = err ?: worker_run(w);
	worker_free(w);
	return err;
}
