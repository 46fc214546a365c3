/* SPDX-License-Identifier: BSD-2-Clause */
/* The turn of an exporting host: all that it does while it runs, in order. */
#include "base/assert.h"
#include "base/error.h"
#include "export/private.h"

/* Something is ready to be done, so that the turn must not wait for an event. */
static bool has_work(const struct export *x)
{
	return volume_has_work(&x->vol) || (x->nbd && nbd_server_has_work(x->nbd));
}

/* Let clients in once the volume is served; give up if another host has taken it over before. */
static void wait_for_volume(struct export *x)
{
	if (co_is_fenced(x->vol.co)) {
		export_fail(x, -XBD_EFENCED, NULL);
		return;
	}
	if (volume_is_outdated(&x->vol)) {
		export_fail(x, -XBD_ESTALE, VOLUME_WHY_OUTDATED);
		return;
	}
	if (!co_is_serving(x->vol.co) || x->args->volume.maintenance)
		return;
	x->standby.role = EXPORT_SERVES;
	export_admit_clients(x);
	export_resume_device(x);
}

int export_turn(struct daemon *d, bool may_sleep)
{
	struct export *x = container_of(d, struct export, daemon);
	int err;

	XBD_ASSERT(x->vol.co && x->vol.net);
	/* Receive: messages of nodes and requests of clients go to the coordinator. */
	err = loop_receive(&d->loop, may_sleep && !has_work(x));
	volume_receive(&x->vol);
	/* Step: what the nodes have answered completes requests. */
	volume_step(&x->vol);
	if (x->nbd) {
		/* Reply to clients. Requests that waited for a buffer may go on by that. */
		nbd_server_run(x->nbd);
		volume_step(&x->vol);
	}
	if (x->standby.role != EXPORT_OPENS && !d->stopping)
		export_run_standby(x);
	if (!x->vol.co) /* a standby could not go on */
		return err;
	/* Send what all of these have for the nodes. */
	daemon_wake_at(d, volume_send(&x->vol));
	if (x->standby.role == EXPORT_OPENS && !d->stopping)
		wait_for_volume(x);
	return err;
}
