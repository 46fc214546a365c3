/* SPDX-License-Identifier: BSD-2-Clause */
/* The turn of an exporting host: all that it does while it runs, in order. */
#include "base/assert.h"
#include "base/error.h"
#include "export/private.h"

/* Something is ready to be done, so that the turn must not wait for an event. */
static bool has_work(const struct export *x)
{
	return client_has_work(&x->client) || (x->nbd && nbd_server_has_work(x->nbd));
}

/* Let clients in once the volume is served; give up if another host has taken it over before. */
static void wait_for_volume(struct export *x)
{
	if (co_is_fenced(x->client.co)) {
		export_fail(x, -XBD_EFENCED, NULL);
		return;
	}
	if (client_is_outdated(&x->client)) {
		export_fail(x, -XBD_ESTALE, CLIENT_WHY_OUTDATED);
		return;
	}
	if (!co_is_serving(x->client.co) || x->args->volume.maintenance)
		return;
	x->standby.role = EXPORT_SERVES;
	export_admit_clients(x);
	export_resume_device(x);
}

int export_turn(struct daemon *d, bool may_sleep)
{
	struct export *x = container_of(d, struct export, daemon);
	int err;

	XBD_ASSERT(x->client.co && x->client.net);
	/* Receive: messages of nodes and requests of clients go to the coordinator. */
	err = loop_receive(&d->loop, may_sleep && !has_work(x));
	client_receive(&x->client);
	/* Step: what the nodes have answered completes requests. */
	client_step(&x->client);
	if (x->nbd) {
		/* Reply to clients. Requests that waited for a buffer may go on by that. */
		nbd_server_run(x->nbd);
		client_step(&x->client);
	}
	if (x->standby.role != EXPORT_OPENS && !d->stopping)
		export_run_standby(x);
	if (!x->client.co) /* a standby could not go on */
		return err;
	/* Send what all of these have for the nodes. */
	daemon_wake_at(d, client_send(&x->client));
	if (x->standby.role == EXPORT_OPENS && !d->stopping)
		wait_for_volume(x);
	return err;
}
