/* SPDX-License-Identifier: BSD-2-Clause */
/* The vhost-user server as a front end of the export. */
#include <stdio.h>
#include <string.h>

#include "serve/export/client_access.h"
#include "serve/export/private.h"
#include "serve/frontend/vhost/server.h"

struct vhost_front {
	const struct frontend_args *args;
	struct vhost_server *server; /* NULL = it has no socket */
	struct blk_stats stats;
};

_Static_assert(sizeof(struct writer_record) + sizeof(uint32_t[XBD_SHARDS_MAX]) ==
		       VHOST_WRITER_BYTES,
	       "the largest record fills its space");

static void save_writer(void *ctx, struct writer_record *record)
{
	export_save_writer(ctx, record);
}

static int create_front(void *state, const struct frontend_args *args)
{
	((struct vhost_front *)state)->args = args;
	return 0;
}

static void log_problem(const char *text)
{
	log_warn("vhost-user: %s", text);
}

static int open_server(void *state)
{
	struct vhost_front *v = state;
	struct export *x = export_of(v->args);
	struct vhost_server_config cfg = {
		.export = {.blk = v->args->blk,
			   .stats = &v->stats,
			   .ctx = x,
			   .save_writer = save_writer,
			   .writer_version = &x->vol.epochs_served},
		.task = v->args->task,
		.warn = log_problem,
	};
	char uuid[XBD_UUID_TEXT];

	if (!*v->args->conf->export.vhost_user || v->server)
		return 0;
	xbd_uuid_text(&x->vol.cfg->uuid, uuid);
	memcpy(cfg.export.serial, uuid, sizeof(cfg.export.serial));
	v->server = vhost_server_open(v->args->loop, &cfg);
	return v->server ? 0 : log_failed(-ENOMEM, "vhost-user", NULL);
}

static void run_server(void *state)
{
	struct vhost_front *v = state;

	if (v->server)
		vhost_server_run(v->server);
}

static bool has_work(const void *state)
{
	const struct vhost_front *v = state;

	return v->server && vhost_server_has_work(v->server);
}

static bool drain_server(void *state)
{
	struct vhost_front *v = state;

	return !v->server || vhost_server_drain(v->server);
}

static bool pause_server(void *state, bool is_paused)
{
	struct vhost_front *v = state;

	return !v->server || vhost_server_pause(v->server, is_paused);
}

static void park_clients(void *state, struct parcel *p, json_t *entries)
{
	struct vhost_front *v = state;

	if (v->server)
		vhost_server_park(v->server, p, entries);
}

static void adopt_client(void *state, struct parcel *p, const json_t *entry,
			 const struct writer_record *parked)
{
	struct vhost_front *v = state;

	if (v->server)
		vhost_server_adopt(v->server, p, entry, parked);
}

static void destroy_front(void *state)
{
	vhost_server_close(((struct vhost_front *)state)->server);
}

static unsigned count_clients(const void *state)
{
	const struct vhost_front *v = state;

	return v->server ? vhost_server_clients(v->server) : 0;
}

static const struct blk_stats *get_stats(const void *state)
{
	return &((const struct vhost_front *)state)->stats;
}

/* Appends to the arrays of the NBD front end. */
static void add_status(void *state, json_t *reply)
{
	struct vhost_front *v = state;
	char address[CONF_PATH_MAX + 16], access[128];

	if (!v->server || !export_of(v->args)->accepts)
		return;
	snprintf(address, sizeof(address), "vhost-user:%s", v->args->conf->export.vhost_user);
	client_access_unix_text(&v->args->conf->export, access, sizeof(access));
	json_array_append_new(json_object_get(reply, "listen"), json_string(address));
	json_array_append_new(json_object_get(reply, "access"),
			      json_pack("{s:s, s:s}", "address", address, "access", access));
	json_object_set_new(reply, "vhost_error",
			    json_string(vhost_server_problem(v->server) ?: ""));
}

static bool is_stalled(void *state)
{
	struct vhost_front *v = state;

	return v->server && vhost_server_problem(v->server);
}

static void add_stats(void *state, json_t *reply)
{
	json_object_set_new(reply, "vhost", frontend_counters_json(&get_stats(state)->count));
}

const struct frontend_ops vhost_frontend = {
	.state_bytes = sizeof(struct vhost_front),
	.create = create_front,
	.listen = open_server,
	.run = run_server,
	.has_work = has_work,
	.drain = drain_server,
	.pause = pause_server,
	.park = park_clients,
	.adopt = adopt_client,
	.protocol = "vhost-user",
	.destroy = destroy_front,
	.count_clients = count_clients,
	.get_stats = get_stats,
	.add_status = add_status,
	.add_stats = add_stats,
	.is_stalled = is_stalled,
};
