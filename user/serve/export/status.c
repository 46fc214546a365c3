/* SPDX-License-Identifier: BSD-2-Clause */
/* What an export and its front ends report: on the volume's control socket, and to the worker. */
#include <stdio.h>
#include <string.h>

#include "control/admin/json.h"
#include "serve/export/messages.h"
#include "serve/export/private.h"
#include "serve/export/worker_private.h"

unsigned export_count_clients(struct export *x)
{
	unsigned n = 0;

	FOR_FRONTENDS (f, x)
		n += f->ops->count_clients(f->state);
	return n;
}

bool export_has_clients(struct export *x)
{
	return x->accepts && x->phase == EXPORT_SERVING && export_count_clients(x);
}

bool export_has_connections(const struct export *x)
{
	return x->phase == EXPORT_SERVING && !x->is_stopping &&
	       (!list_is_empty(&x->vol.blk.channels) || !list_is_empty(&x->vol.blk.paths));
}

bool export_needs_process(const struct export *x)
{
	for (unsigned i = 0; i < x->nfrontends; i++)
		if (x->frontends[i].ops == &ublk_frontend)
			return ublk_frontend.count_clients(x->frontends[i].state);
	return false;
}

void export_note_wait(void *ctx, bool well, const char *text)
{
	struct export *x = ctx;

	x->wait = text;
	x->is_wait_normal = well;
	if (!x->refused_until_ns)
		waiting_report(&x->waiting, well, text);
	worker_note_change(worker_volume_of(x->args));
}

void export_report_refusal(struct export *x, const char *why, uint64_t for_ns)
{
	uint64_t now = daemon_now(&x->worker->daemon);

	if (why) {
		x->refused_until_ns = now + for_ns;
		waiting_report(&x->waiting, false, why);
	} else if (x->refused_until_ns && now >= x->refused_until_ns) {
		x->refused_until_ns = 0;
		export_note_wait(x, x->is_wait_normal, x->wait);
	}
}

void export_add_status(void *ctx, json_t *reply)
{
	struct export *x = ctx;
	struct log_source *before = log_select(x->log);
	char backend[DEVICE_BACKEND_MAX];

	json_object_set_new(reply, "keeps_device", json_boolean(export_name_device(x, backend)));
	json_object_set_new(reply, "backend", json_string(backend));
	if (x->worker->cfg.is_for_many)
		json_object_set_new(reply, "worker", json_string(x->worker->name));
	if (worker_volume_of(x->args)->demand.state.is_steady)
		json_object_set_new(reply, "steady", json_true());
	export_add_device_status(x, reply);
	FOR_FRONTENDS (f, x)
		if (f->ops->add_status)
			f->ops->add_status(f->state, reply);
	json_object_set_new(reply, "clients", json_integer(export_count_clients(x)));
	log_select(before);
}

bool export_is_status_ready(void *ctx)
{
	bool ready = true;

	FOR_FRONTENDS (f, (struct export *)ctx)
		ready &= !f->ops->is_status_ready || f->ops->is_status_ready(f->state);
	return ready;
}

bool export_is_stalled(void *ctx)
{
	struct export *x = ctx;
	bool stalled = x->awaits_reconnect || x->stale_backend[0];

	FOR_FRONTENDS (f, x)
		stalled |= f->ops->is_stalled && f->ops->is_stalled(f->state);
	return stalled;
}

void export_add_stats(void *ctx, json_t *reply)
{
	struct latencies whole = {0}, replicas = {0};
	json_t *latency = admin_json_latency();
	struct export *x = ctx;

	/* The volumes of a worker have the same "loop", and those on one socket the same "net". */
	if (x->worker->cfg.is_for_many)
		json_object_update_new(reply,
				       json_pack("{s:s, s:i}", "worker", x->worker->name, "socket",
						 (int)(x->vol.member.lane - x->vol.hub->lane)));
	FOR_FRONTENDS (f, x) {
		const struct blk_stats *stats = f->ops->get_stats(f->state);

		f->ops->add_stats(f->state, reply);
		if (stats) {
			latencies_add(&whole, &stats->whole);
			latencies_add(&replicas, &stats->replicas);
		}
	}
	admin_json_add_latencies(latency, "whole", &whole);
	admin_json_add_latencies(latency, "replicas", &replicas);
	json_object_set_new(reply, "latency", latency);
	json_object_set_new(reply, "clients", json_integer(export_count_clients(x)));
}

json_t *export_control_frontend(void *ctx, const json_t *req)
{
	const char *action = json_string_value(json_object_get(req, "action"));
	struct export *x = ctx;
	json_t *reply = NULL;

	/* The connection of the kernel's NBD client looks like any other. */
	if (action && !strcmp(action, "connected")) {
		export_connect_device(x);
		return json_object();
	}
	FOR_FRONTENDS (f, x)
		if (!reply && action && f->ops->control)
			reply = f->ops->control(f->state, action, req);
	return reply ?: json_pack("{s:s}", "error", "this export does not support this action");
}
