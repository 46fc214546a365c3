/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "control/query/clients.h"
#include "control/query/service.h"
#include "base/assert.h"
#include "base/error.h"
#include "base/sector.h"
#include "serve/lib/private.h"

#define RING_ENTRIES 256u
#define POOL_BYTES   (64u << 20) /* taken only as far as it is used */

struct xbd_volume *xbd_new(void)
{
	struct xbd_volume *v = calloc(1, sizeof(*v));

	if (!v)
		return NULL;
	conf_defaults(&v->conf);
	return v;
}

static int load_conf(struct xbd_volume *v, const char *path)
{
	char why[CONF_WHY_MAX];
	int err = conf_load(path, &v->conf, why, sizeof(why));

	v->has_conf |= !err;
	return err ? lib_fail(v, err, "%s", why) : 0;
}

int xbd_configure(struct xbd_volume *v, const char *path)
{
	if (v->open)
		return lib_fail(v, -EBUSY, "settings cannot change while the volume is open");
	conf_defaults(&v->conf);
	v->has_conf = false;
	return load_conf(v, path);
}

int xbd_set(struct xbd_volume *v, const char *key, const char *value)
{
	char why[CONF_WHY_MAX];
	int err;

	if (v->open)
		return lib_fail(v, -EBUSY, "settings cannot change while the volume is open");
	err = v->has_conf ? 0 : load_conf(v, NULL);
	if (err)
		return err;
	err = conf_set(&v->conf, key, value, why, sizeof(why));
	return err ? lib_fail(v, err, "%s", why) : 0;
}

void xbd_set_log(struct xbd_volume *v, xbd_log_fn *log, void *arg)
{
	v->log = log;
	v->log_arg = arg;
}

void xbd_set_resize(struct xbd_volume *v, xbd_resize_fn *resized, void *arg)
{
	v->resized = resized;
	v->resize_arg = arg;
}

static void log_note(void *ctx, const char *text)
{
	struct xbd_volume *v = ctx;

	if (v->log)
		v->log(v->log_arg, XBD_LOG_WARNING, text);
}

/* Sets *defer if too few nodes reply to tell whether there is an owner. NULL: only a look-up. */
static int load_plan(struct xbd_volume *v, const char *name, struct volume_plan *p, bool *defer)
{
	struct cluster cl = {.conf = &v->conf, .note = log_note, .note_ctx = v};
	struct volume_opening o = {name, OPENER_IF_FREE};
	int err = v->has_conf ? 0 : load_conf(v, NULL);

	if (err)
		return err;
	err = defer ? volume_plan_open(p, &cl, &o) : volume_plan_look_up(p, &cl, &o);
	if (o.is_admitted && err == -EBUSY)
		err = cluster_fail(&cl, -XBD_EINUSE,
				   "another host serves volume %s: stop it there, or set "
				   "export.take_over to \"always\" to fence it",
				   name);
	if (defer && o.is_admitted && err == -ENOTCONN) {
		cluster_note(&cl, "%s; requests wait until the nodes report it as free", cl.why);
		*defer = true;
		err = 0;
	}
	if (!err && defer && !p->snapshot)
		err = clients_check_local(&cl, &p->v) ? -XBD_EINUSE : service_yield(&cl, name);
	cluster_close(&cl);
	return err ? lib_fail(v, err, "%s", cl.why) : 0;
}

int xbd_look_up(struct xbd_volume *v, const char *name, uint64_t *size)
{
	struct volume_plan *p = calloc(1, sizeof(*p));
	int err;

	if (!p)
		return lib_fail(v, -ENOMEM, "out of memory");
	err = load_plan(v, name, p, NULL);
	if (!err)
		*size = size_without_padding(
			&p->v.uuid, p->snapshot ? p->snapshot->record.snapshot.size : p->v.size);
	volume_plan_free(p);
	free(p);
	return err;
}

static void log_line(void *ctx, bool warning, const struct log_subject *about, const char *text)
{
	struct xbd_volume *v = ctx;

	if (v->log)
		v->log(v->log_arg, warning ? XBD_LOG_WARNING : XBD_LOG_INFO, text);
}

static const struct volume_ops client_callbacks = {.log = log_line};

/* The turn looks at what is due. */
static void handle_timer(struct loop_timer *t)
{
}

static int start_loop(struct xbd_volume *v)
{
	int err = loop_init(&v->loop, RING_ENTRIES, LIB_TIMERS);
	const char *why = err ? loop_why(err) : NULL;

	if (err)
		return lib_fail(v, err, "cannot set up io_uring: %s", why ?: xbd_strerror(err));
	v->loop.spin.max_ns = v->conf.spin_us * 1000;
	v->wake_timer.fn = v->timeout_timer.fn = handle_timer;
	return 0;
}

/* In a group it waits for no replica: that would need the turns of all its volumes. */
static void stop_volume(struct xbd_volume *v)
{
	if (!v->group) {
		volume_stop(&v->vol, VOLUME_STOP_MS);
		return;
	}
	volume_begin_stop(&v->vol, 0);
	if (volume_is_open(&v->vol))
		volume_continue_stop(&v->vol, false);
}

/* All that xbd_open has made, in whole or in part. */
static void close_volume(struct xbd_volume *v)
{
	if (v->has_loop) {
		stop_volume(v);
		if (v->used)
			lib_requests_fail(v, -XBD_ECLOSED);
		volume_close(&v->vol);
		if (v->group)
			loop_task_cancel(&v->task);
		else
			loop_free(&v->loop);
	}
	lib_poll_close(v);
	free(v->requests);
	volume_plan_free(&v->plan);
	memset(&v->vol, 0, sizeof(v->vol));
	/* the loop that had them is gone, and xbd_open may be tried again */
	v->wake_timer = v->timeout_timer = (struct loop_timer){0};
	v->requests = NULL;
	v->channel = (struct blk_channel){0};
	v->open = v->has_loop = false;
}

static int start_volume(struct xbd_volume *v, const char *name)
{
	struct loop *loop = &v->loop;
	bool defer = false;
	int err = load_plan(v, name, &v->plan, &defer);

	if (err)
		return err;
	err = v->group ? 0 : start_loop(v);
	if (err)
		return err;
	v->has_loop = true;
	v->config = volume_plan_config(&v->plan, &v->conf);
	if (v->group) {
		v->config.hub = &v->group->hub;
		v->config.task = &v->task;
		loop = &v->group->loop;
		loop_update_clock(loop);
		loop_task_wake(&v->task);
	}
	v->config.read_only = v->read_only |= v->plan.snapshot != NULL;
	v->config.program = program_invocation_short_name;
	v->config.admin_optional = true;
	v->config.no_admin = v->is_scratch;
	v->config.opener = defer ? OPEN_DEFERRED : OPEN_IF_FREE;
	v->config.buffer_bytes = POOL_BYTES;
	err = volume_open(&v->vol, loop, &v->config, &client_callbacks, v);
	if (!err && v->group)
		err = volume_listen(&v->vol);
	if (err)
		return lib_fail(v, err, "%s", v->vol.why);
	if (lib_requests_init(v))
		return lib_fail(v, -ENOMEM, "out of memory");
	volume_start(&v->vol);
	return 0;
}

int xbd_open(struct xbd_volume *v, const char *name, unsigned flags)
{
	struct xbd_health s;
	int err;

	if (v->open)
		return lib_fail(v, -EBUSY, "this handle already has an open volume");
	if (flags & ~XBD_READ_ONLY)
		return lib_fail(v, -EINVAL, "unknown flags: 0x%x", flags);
	if (clofork_enable())
		return lib_fail(v, -ENOMEM, "out of memory");
	v->generation = clofork_generation();
	v->thread = pthread_self();
	v->read_only = flags & XBD_READ_ONLY;
	err = start_volume(v, name);
	if (err) {
		close_volume(v);
		return err;
	}
	v->open = true;
	xbd_get_health(v, &s);
	if (v->log && s.bpf_why[0])
		v->log(v->log_arg, XBD_LOG_INFO, s.bpf_why);
	return 0;
}

void xbd_close(struct xbd_volume *v)
{
	if (!v)
		return;
	if (lib_is_inherited(v)) { /* leases, control socket and BPF programs are the parent's */
		free(v);
		return;
	}
	XBD_ASSERT(!v->running); /* not from within `done` */
	v->closing = true;
	if (v->open)
		close_volume(v);
	free(v);
}
