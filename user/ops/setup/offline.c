/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/setup/offline.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "sys/io/file.h"

static void on_ended(void *ctx, int err)
{
	struct offline *o = ctx;

	o->running = false;
	o->err = err;
}

static void on_hook(struct loop_hook *h)
{
	struct offline *o = (struct offline *)((char *)h - offsetof(struct offline, hook));

	do
		store_kick(o->store);
	while (io_disk_run(o->disk));
}

/*
 * The hook at the end of a turn submits the first requests, so the first turn must not wait for
 * events.
 */
static int wait_for_end(struct offline *o)
{
	int err = loop_turn(&o->loop, false);

	while (o->running && !err)
		err = loop_turn(&o->loop, true);
	return err ? err : o->err;
}

static int open_store(struct offline *o, bool look)
{
	o->store = store_new(io_disk_get(o->disk));
	if (!o->store)
		return -ENOMEM;
	o->hook.fn = on_hook;
	loop_hook_add(&o->loop, &o->hook);
	o->running = true;
	store_check_tables(o->store);
	if (look)
		store_open_read_only(o->store, on_ended, o);
	else
		store_open(o->store, on_ended, o);
	return wait_for_end(o);
}

int offline_open_disk(struct offline *o, const char *path, bool look, const char **why)
{
	int err;

	memset(o, 0, sizeof(*o));
	*why = o->why;
	err = loop_init(&o->loop, 64, 8);
	if (err)
		return SET_WHY(o->why, system_error(err), "cannot set up io_uring: %s",
			       loop_why(err) ?: xbd_strerror(err));
	err = (look ? io_disk_open_read : io_disk_open)(&o->disk, &o->loop, path, why);
	return err == -EINVAL ? err : file_error(err); /* -EINVAL: no disk, or an unsuitable one */
}

int offline_open(struct offline *o, const char *path, bool look, const char **why)
{
	int err = offline_open_disk(o, path, look, why);

	if (!err && (err = open_store(o, look))) {
		const char *what = o->store ? store_error_text(o->store) : "";

		snprintf(o->why, sizeof(o->why), "%s: %s", path, *what ? what : xbd_strerror(err));
		*why = o->why;
		return file_error(err);
	}
	return err;
}

int offline_format(struct offline *o, const struct store_format_args *args)
{
	o->store = store_new(io_disk_get(o->disk));
	if (!o->store)
		return -ENOMEM;
	o->running = true;
	store_format(o->store, args, on_ended, o);
	return wait_for_end(o);
}

int offline_reopen(struct offline *o, uint64_t table_cache)
{
	store_free(o->store);
	o->store = store_new(io_disk_get(o->disk));
	if (!o->store)
		return -ENOMEM;
	store_set_table_cache(o->store, table_cache, 0);
	o->running = true;
	store_open_read_only(o->store, on_ended, o);
	return wait_for_end(o);
}

int offline_close(struct offline *o)
{
	o->running = true;
	store_close(o->store, on_ended, o);
	return wait_for_end(o);
}

void offline_free(struct offline *o)
{
	if (o->hook.fn)
		loop_hook_remove(&o->loop, &o->hook);
	store_free(o->store);
	io_disk_close(o->disk);
	if (o->loop.heap)
		loop_free(&o->loop);
}
