/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The block device that `xbd map` made of the volume outlives its export: it waits for the next
 * one, which gives it a new connection. If another host has written to the volume since, the device
 * is taken away: its cached data is old, and its writes would destroy what that host wrote.
 *
 * A shared device does not pin the volume. While it is connected it is a client like any other, so
 * its line continues until the block layer fences it as an old writer.
 */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/time.h"
#include "serve/export/private.h"
#include "sys/io/log.h"
#include "serve/device/device.h"
#include "sys/io/file.h"

#define MAPPED_NS  250000000u
#define MAPPING_NS (4 * NS_S)
#define MARK_BYTES (ADMIN_PATH_MAX + 16)

int export_plan_line(struct export *x)
{
	int err = line_path(x->line_path, sizeof(x->line_path), x->args->volume.conf->run_dir,
			    LINE_EXPORT, x->args->volume.volume);

	if (err)
		return err;
	x->line.path = x->line_path;
	x->line.served = &x->served;
	x->line.volume = x->args->volume.uuid;
	if (x->args->volume.snapshot) /* its content is the same in every export */
		memcpy(&x->line.id, &x->line.volume, sizeof(x->line.id));
	return 0;
}

static void format_backend(const struct export *x, uint64_t line, char *buf, size_t size)
{
	snprintf(buf, size, "xbd:%s:%016" PRIx64, x->args->volume.volume, line);
}

static bool is_of_line(const struct export *x, const struct mapped_device *d, uint64_t line)
{
	char backend[DEVICE_BACKEND_MAX];

	format_backend(x, line, backend, sizeof(backend));
	return !strcmp(d->backend, backend);
}

/* The listing reads a file for each device of the host, so all volumes share one per iteration. */
bool export_look_up_device(const struct export *x, struct mapped_device *d)
{
	static struct mapped_device *all;
	static uint64_t listed_in = UINT64_MAX;
	static unsigned n, room;
	uint64_t turn = x->frontend_args.loop->stats.turns;

	while (listed_in != turn && (n = device_list_briefly(all, room)) > room) {
		struct mapped_device *more = reallocarray(all, n, 2 * sizeof(*all));

		if (!more)
			return device_list(x->args->volume.volume, d, 1);
		all = more;
		room = 2 * n;
	}
	listed_in = turn;
	for (unsigned i = 0; i < n; i++) {
		if (!strcmp(all[i].volume, x->args->volume.volume)) {
			*d = all[i];
			return true;
		}
	}
	return false;
}

/* A stale device does not count: with NBD it stays until its last user closes it. */
static bool find_device(const struct export *x, struct mapped_device *d)
{
	return export_look_up_device(x, d) && strcmp(d->backend, x->stale_backend);
}

/* Until it is reconnected, the block layer does not know whether the device has written. */
static bool follows_handovers(const struct export *x, const struct mapped_device *d)
{
	return d->is_shared && !x->awaits_reconnect;
}

bool export_name_device(const struct export *x, char backend[DEVICE_BACKEND_MAX])
{
	struct mapped_device d;
	bool is_kept = find_device(x, &d) && d.is_ublk && follows_handovers(x, &d);

	if (is_kept)
		memcpy(backend, d.backend, DEVICE_BACKEND_MAX);
	else
		format_backend(x, x->line.id, backend, DEVICE_BACKEND_MAX);
	return is_kept;
}

/* A symbolic link to the device's identifier. */
static const char *name_unwritten_mark(const struct export *x, char path[MARK_BYTES])
{
	snprintf(path, MARK_BYTES, "%s.unwritten", x->line_path);
	return path;
}

#define UNWRITTEN_MARK(x) name_unwritten_mark(x, (char[MARK_BYTES]){0})

/* Without the mark, the device only counts as a writer. */
void export_note_unwritten_device(const struct export *x, const char *backend)
{
	(void)file_symlink(backend, UNWRITTEN_MARK(x));
}

/* With the mark left, an old writer could come back as a new client. */
void export_note_device_write(void *ctx)
{
	int err = unlink(UNWRITTEN_MARK(ctx)) ? errno : 0;

	XBD_ASSERT(!err || err == ENOENT);
}

static bool is_unwritten(const struct export *x, const struct mapped_device *d)
{
	char backend[DEVICE_BACKEND_MAX] = "";

	return d->is_ublk && d->is_shared &&
	       readlink(UNWRITTEN_MARK(x), backend, sizeof(backend) - 1) > 0 &&
	       !strcmp(backend, d->backend);
}

static uint64_t generation_of(const struct export *x)
{
	return x->vol.cfg->shards[0].rec.gen;
}

/* Handovers ask in every loop iteration, and the answer comes from sysfs. */
bool export_is_mapped(void *ctx)
{
	struct export *x = ctx;
	uint64_t now = loop_now(x->frontend_args.loop);
	struct mapped_device d;

	if (now >= x->mapped_until_ns && find_device(x, &d) && !follows_handovers(x, &d))
		x->mapped_until_ns = now + MAPPED_NS;
	return now < x->mapped_until_ns;
}

static bool has_served_device(const struct export *x)
{
	struct mapped_device d;

	return find_device(x, &d) && is_of_line(x, &d, x->served.id);
}

/* A connection that the device gets later would not count as a writer's. */
bool export_has_device(void *ctx)
{
	const struct export *x = ctx;
	struct mapped_device d;

	return !x->awaits_reconnect && find_device(x, &d) && !d.is_shared &&
	       is_of_line(x, &d, x->served.id);
}

bool export_has_shared_device(void *ctx)
{
	struct mapped_device d;

	return find_device(ctx, &d) && d.is_shared;
}

static void log_line_error(const struct export *x, int err)
{
	if (err)
		export_warn(
			x,
			"cannot write %s: %s: a block device created by xbd map will not outlive "
			"this export",
			x->line_path, strerror(-err));
}

void export_own_epoch(void *ctx, uint32_t before, uint32_t epoch)
{
	struct export *x = ctx;

	log_line_error(x, line_own(&x->line, before, epoch));
}

static void save_epochs(struct export *x)
{
	struct line_served *s = &x->served;

	x->saved_epochs = x->vol.epochs_served;
	s->id = x->line.id;
	s->is_partial = false;
	s->gen = x->vol.co ? generation_of(x) : 0;
	for (s->n = 0; x->vol.co && s->n < x->vol.cfg->nshards; s->n++)
		s->epoch[s->n] = volume_served_epoch(&x->vol, s->n);
	log_line_error(x, line_write(&x->line));
	export_update_writers(x);
}

static void remove_stale_device(struct export *x, const struct mapped_device *d)
{
	export_warn(x,
		    "another host has used volume %s since /dev/%s was connected: disconnecting "
		    "that device; unmount its file systems and run xbd map again",
		    x->args->volume.volume, d->name);
	memcpy(x->stale_backend, d->backend, sizeof(x->stale_backend));
	x->awaits_reconnect = false;
	export_start_xbd(x, "unmap", "--force", false);
}

/* A standby can run beside an owner on the same host, to which the device then belongs. */
static bool has_local_owner(const struct export *x)
{
	const struct volume_config *cfg = x->vol.cfg;
	char path[ADMIN_PATH_MAX];
	int err;

	if (admin_path(path, sizeof(path), cfg->conf->run_dir, "export", cfg->volume) ||
	    !strcmp(path, x->vol.admin_path))
		return false;
	err = admin_probe(path);
	return err != -ENOENT && err != -ECONNREFUSED;
}

/* A partial record has only the first shard. */
static void await_volume(struct export *x)
{
	const struct line_served *s = &x->served;
	uint32_t n = s->is_partial ? x->vol.cfg->nshards : s->n;
	struct writer_record *r = s->n ? writer_new(&x->vol.cfg->uuid, n) : NULL;

	if (!r)
		return;
	r->line = s->id;
	for (uint32_t i = 0; i < n; i++)
		r->epoch[i] = i < s->n ? s->epoch[i] : WRITER_EPOCH_UNKNOWN;
	handover_set_device(&x->vol.handover, x->vol.co, r);
	free(r);
}

void export_adopt_device(struct export *x, bool is_connected)
{
	struct line last = x->line;
	struct mapped_device d;
	bool exists = find_device(x, &d);

	x->awaits_reconnect = exists && !is_connected && !is_unwritten(x, &d);
	if (exists && !is_connected && !x->awaits_reconnect)
		export_start_xbd(x, "map", "--again", false);
	if (!exists || follows_handovers(x, &d) || !x->vol.co || has_local_owner(x))
		return;
	x->served.gen = generation_of(x);
	line_read(&last);
	if (is_of_line(x, &d, x->served.id))
		await_volume(x);
	else if (last.id && !is_of_line(x, &d, last.id))
		remove_stale_device(x, &d);
}

static bool is_owner(const struct export *x)
{
	return x->vol.handover.role == HANDOVER_SERVING || x->vol.handover.role == HANDOVER_LEAVING;
}

static void adopt_line(struct export *x, const struct mapped_device *d)
{
	x->line.id = strtoull(strrchr(d->backend, ':') + 1, NULL, 16);
	save_epochs(x);
}

void export_connect_device(struct export *x)
{
	bool was_detached = x->awaits_reconnect;
	struct mapped_device d;

	x->awaits_reconnect = false;
	if (!find_device(x, &d) || !d.is_shared)
		return;
	if (was_detached)
		blk_mark_all_writers(&x->vol.blk);
	else if (is_owner(x))
		adopt_line(x, &d);
}

static void fence_shared_device(struct export *x)
{
	struct mapped_device d;

	if (!find_device(x, &d) || !follows_handovers(x, &d) || has_local_owner(x))
		return;
	blk_mark_all_writers(&x->vol.blk);
	(void)blk_fence_writers(&x->vol.blk);
	remove_stale_device(x, &d);
}

void export_fence_device(void *ctx, const struct handover_verdict *verdict)
{
	struct export *x = ctx;
	struct mapped_device d;

	if (verdict->fenced_clients)
		fence_shared_device(x);
	if (verdict->device == WRITER_OLD && find_device(x, &d) && !has_local_owner(x))
		remove_stale_device(x, &d);
}

void export_follow_epochs(struct export *x)
{
	if (x->saved_epochs != x->vol.epochs_served && is_owner(x))
		save_epochs(x);
}

uint64_t export_follow_device(struct export *x)
{
	struct handover *h = &x->vol.handover;
	uint64_t now = loop_now(x->frontend_args.loop);

	export_follow_epochs(x);
	if (is_owner(x))
		return UINT64_MAX;
	/* A host that is no longer named must not take the volume back, even before another writes.
	 */
	if (h->role == HANDOVER_STANDBY && !volume_names_host(x->vol.cfg) &&
	    blk_waiters(&x->vol.blk).any)
		fence_shared_device(x);
	if (h->device && now >= x->device_check_ns) {
		x->device_check_ns = (now / MAPPED_NS + 1) * MAPPED_NS; /* with other volumes */
		if (!has_served_device(x) || has_local_owner(x))
			handover_set_device(h, x->vol.co, NULL);
	}
	return h->device ? x->device_check_ns : UINT64_MAX;
}

void export_resume_device(struct export *x, const struct handover_verdict *verdict)
{
	char backend[DEVICE_BACKEND_MAX];
	struct mapped_device d;

	/* Or the fenced host's device would get the volume back at once. */
	if (x->vol.cfg->opener == OPEN_SUMMONED && !x->saved_epochs)
		x->mapped_until_ns = loop_now(x->frontend_args.loop) + MAPPING_NS;
	if (verdict->fenced_clients)
		fence_shared_device(x);
	if (find_device(x, &d) && follows_handovers(x, &d)) {
		adopt_line(x, &d);
		return;
	}
	if (verdict->device == WRITER_CURRENT && x->served.gen == generation_of(x))
		x->line.id = x->served.id;
	/* A device that was reported stale stays so, even if the line has not ended. */
	format_backend(x, x->line.id, backend, sizeof(backend));
	x->line.id += !strcmp(backend, x->stale_backend);
	save_epochs(x);
	if (!find_device(x, &d))
		return;
	if (is_of_line(x, &d, x->line.id))
		export_start_xbd(x, "map", "--again", false);
	else
		remove_stale_device(x, &d);
}

void export_add_device_status(const struct export *x, json_t *reply)
{
	struct mapped_device d;
	bool exists = export_look_up_device(x, &d);
	bool stale = exists && !strcmp(d.backend, x->stale_backend);

	json_object_set_new(reply, "shares_devices", json_true());
	json_object_set_new(reply, "device_stale", json_boolean(stale));
	json_object_set_new(reply, "nbd_detached",
			    json_boolean(exists && !stale && !d.is_ublk && x->awaits_reconnect));
}

void export_grow_device(struct export *x)
{
	export_start_xbd(x, "map", "--again", false);
}

void export_drop_device(struct export *x)
{
	struct mapped_device d;

	if (!find_device(x, &d))
		return;
	export_warn(x,
		    "/dev/%s cannot wait for the next export, because this process continues to "
		    "serve other volumes: %s; unmount its file systems and run xbd map again",
		    d.name,
		    geteuid() ? "remove that device with xbd unmap --force"
			      : "removing that device");
	memcpy(x->stale_backend, d.backend, sizeof(x->stale_backend));
	export_start_xbd(x, "unmap", "--force", false);
}

void export_leave_device(struct export *x, bool fenced)
{
	struct mapped_device d;

	if (!export_look_up_device(x, &d)) {
		if (!x->vol.is_parked) /* it tells the next worker that the last owner was here */
			unlink(x->line_path);
		unlink(UNWRITTEN_MARK(x));
	} else if (d.is_ublk && x->frontend_args.process_continues &&
		   !strcmp(d.backend, x->stale_backend)) {
		return; /* it is being removed */
	} else if (fenced && x->vol.handover.role != HANDOVER_OPENING) {
		/* The removal of a ublk device waits for the end of this process. */
		export_start_xbd(x, "unmap", "--force", !d.is_ublk);
	} else {
		log_info("I/O on /dev/%s blocks until this host exports the volume again", d.name);
	}
}
