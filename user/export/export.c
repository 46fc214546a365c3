/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Start and end of an exporting process: it starts everything and begins to open the volume; the
 * turns (turn.c) let clients in when it is served. On SIGTERM the same backwards.
 */
#include "export/export.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/container.h"
#include "base/error.h"
#include "export/private.h"
#include "io/log.h"

#define STOP_MS 5000u /* how long requests may take to end when asked to stop */
#define WHY	512

/* The volume is opened last: an export that cannot start must not have fenced another. */
static int start_all(struct export *x)
{
	char why[WHY] = "";
	const struct volume_config *volume = &x->args->volume;
	int err = daemon_start(&x->daemon, volume->conf->spin_us);

	if (err)
		return err;
	err = export_plan_line(x);
	if (err)
		return log_failed(err, volume->conf->run_dir, ADMIN_PATH_LONG);
	if (!volume->maintenance)
		err = export_plan_clients(x, why, sizeof(why));
	if (err)
		return log_failed(err, "NBD socket", why);
	err = export_open_client(x, volume);
	if (err) {
		log_warn("%s", x->vol.why);
		return err;
	}
	err = volume->maintenance ? 0 : export_listen(x, why);
	if (err)
		return log_failed(err, "cannot listen for NBD clients", why);
	err = x->args->before_opening ? x->args->before_opening(x->args->ctx) : 0;
	if (err)
		return err;
	x->standby.digest = volume->digest;
	if (volume->stands_by) {
		export_stand_by(x);
		export_admit_clients(x);
	} else {
		volume_take(&x->vol);
	}
	return 0;
}

static void handle_nbd_end(void *ctx)
{
	struct export *x = ctx;

	x->nbd_ended = true;
}

static bool has_nbd_ended(struct daemon *d)
{
	return container_of(d, struct export, daemon)->nbd_ended;
}

/* No new requests. Those that the coordinator has are finished, if that does not take too long. */
static int finish_requests(struct export *x)
{
	int err;

	if (x->standby.role == EXPORT_OPENS || co_is_fenced(x->vol.co)) {
		x->nbd_ended = true;
		return 0;
	}
	nbd_server_shutdown(x->nbd, handle_nbd_end, x);
	err = daemon_finish(&x->daemon, has_nbd_ended, STOP_MS);
	if (!x->nbd_ended)
		log_warn("stopped with requests unfinished");
	return err;
}

static int stop_all(struct export *x)
{
	int err = x->vol.co ? finish_requests(x) : 0;

	volume_stop(&x->vol, x->nbd_ended);
	nbd_server_close(x->nbd);
	client_access_free(&x->clients);
	volume_close(&x->vol);
	daemon_free(&x->daemon);
	return err;
}

int export_run(const struct export_args *args)
{
	struct export *x = calloc(1, sizeof(*x));
	int err, stop_err;

	log_open(LOG_EXPORT, args->volume.volume, args->quiet);
	if (!x)
		return log_failed(-ENOMEM, args->volume.volume, NULL);
	x->daemon.turn = export_turn;
	x->args = args;
	x->name = args->export_name ? args->export_name : args->volume.volume;
	err = start_all(x);
	if (!err)
		err = daemon_run(&x->daemon);
	if (!err)
		err = x->err;
	if (!err && co_is_fenced(x->vol.co))
		err = -XBD_EFENCED;
	stop_err = stop_all(x);
	if (x->line.id)
		export_leave_device(x, err == -XBD_EFENCED);
	free(x->standby.epoch);
	free(x);
	err = err ? err : stop_err;
	if (!err)
		log_info("stopped");
	return err;
}
