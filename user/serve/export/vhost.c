/* SPDX-License-Identifier: BSD-2-Clause */
/* The vhost-user server as a front end of the export, and the record that exposes old writers. */
#include <stdio.h>
#include <string.h>

#include "serve/export/client_access.h"
#include "serve/export/private.h"
#include "serve/frontend/vhost/server.h"
#include "sys/io/patience.h"

struct vhost_front {
	const struct frontend_args *args;
	const char *path;	     /* NULL = not configured */
	struct vhost_server *server; /* NULL = not listening */
	bool accepts;
	struct client_access clients;
	struct blk_stats stats;
};

/* When the guest could last write. Later releases must be able to read it. */
struct writer_record {
	struct xbd_uuid volume;
	uint64_t line;
	uint32_t nshards;
	uint32_t reserved[9];
	uint32_t epoch[XBD_SHARDS_MAX];
};

_Static_assert(sizeof(struct writer_record) == VHOST_WRITER_BYTES, "it fills its space");

static void save_writer(void *ctx, uint8_t *record)
{
	struct writer_record *r = (struct writer_record *)record;
	const struct export *x = ctx;

	for (uint32_t i = 0; i < x->vol.cfg->nshards; i++)
		r->epoch[i] = volume_served_epoch(&x->vol, i);
	r->nshards = x->vol.cfg->nshards;
	r->volume = x->vol.cfg->uuid;
	r->line = x->line.id;
}

/* The line also ends if another host only had the volume, as an idle standby does. */
static bool is_old_writer(void *ctx, const uint8_t *record)
{
	const struct writer_record *r = (const struct writer_record *)record;
	const struct export *x = ctx;

	if (!uuid_equal(&r->volume, &x->vol.cfg->uuid))
		return true;
	if (r->line && r->line == x->line.id)
		return false;
	for (uint32_t i = 0; i < x->vol.cfg->nshards; i++)
		if (i >= r->nshards || volume_was_written_after(&x->vol, i, r->epoch[i]))
			return true;
	return false;
}

static bool inherit_writer(void *ctx, const uint8_t *record)
{
	const struct writer_record *r = (const struct writer_record *)record;
	struct export *x = ctx;

	return uuid_equal(&r->volume, &x->vol.cfg->uuid) &&
	       volume_inherit_writer(&x->vol, r->epoch, r->nshards);
}

static int create_front(void *state, const struct frontend_args *args)
{
	struct vhost_front *v = state;
	char why[512] = "";
	int err;

	v->args = args;
	if (!args->conf || !args->conf->export.vhost_user[0])
		return 0;
	v->path = args->conf->export.vhost_user;
	err = client_access_plan_unix(&v->clients, &args->conf->export, v->path, why, sizeof(why));
	return err ? log_failed(err, "vhost-user socket", why) : 0;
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
			   .is_old_writer = is_old_writer,
			   .inherit_writer = inherit_writer,
			   .writer_version = &x->vol.epochs_served},
		.path = v->path,
		.access = &v->clients.socket,
		.warn = log_problem,
	};
	char why[UNIX_WHY], uuid[XBD_UUID_TEXT];
	unsigned tries = 0;
	int err;

	if (!v->path)
		return 0;
	xbd_uuid_text(&x->vol.cfg->uuid, uuid);
	memcpy(cfg.export.serial, uuid, sizeof(cfg.export.serial));
	do
		err = vhost_server_open(&v->server, v->args->loop, &cfg, why);
	while (patience(err, &tries));
	return err ? log_failed(err, "cannot listen for vhost-user clients", why) : 0;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): as in struct frontend_ops */
static void accept_clients(void *state, char *uri, size_t size)
{
	struct vhost_front *v = state;

	v->accepts = v->server;
	if (v->server)
		vhost_server_accept(v->server);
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

	if (!v->accepts)
		return;
	snprintf(address, sizeof(address), "vhost-user:%s", v->path);
	client_access_unix_text(&v->clients, access, sizeof(access));
	json_array_append_new(json_object_get(reply, "listen"), json_string(address));
	json_array_append_new(json_object_get(reply, "access"),
			      json_pack("{s:s, s:s}", "address", address, "access", access));
	json_object_set_new(reply, "vhost_error",
			    json_string(vhost_server_problem(v->server) ?: ""));
}

static bool is_stalled(void *state)
{
	struct vhost_front *v = state;

	return v->accepts && vhost_server_problem(v->server);
}

static void add_stats(void *state, json_t *reply)
{
	json_object_set_new(reply, "vhost", frontend_counters_json(&get_stats(state)->count));
}

const struct frontend_ops vhost_frontend = {
	.state_bytes = sizeof(struct vhost_front),
	.create = create_front,
	.listen = open_server,
	.accept = accept_clients,
	.run = run_server,
	.has_work = has_work,
	.drain = drain_server,
	.destroy = destroy_front,
	.count_clients = count_clients,
	.get_stats = get_stats,
	.add_status = add_status,
	.add_stats = add_stats,
	.is_stalled = is_stalled,
};
