/* SPDX-License-Identifier: BSD-2-Clause */
/* The NVMe/TCP server as a front end of the export. Only the export service gives it clients. */
#include "base/guard.h"
#include "serve/export/private.h"
#include "serve/frontend/nvme/server.h"

struct nvme_front {
	const struct frontend_args *args;
	struct nvme_server server;
	bool is_open; /* since its first connection */
};

static int create_front(void *state, const struct frontend_args *args)
{
	((struct nvme_front *)state)->args = args;
	return 0;
}

static void log_line(struct nvme_server *s, bool warning, const char *text)
{
	const struct nvme_front *n = container_of(s, struct nvme_front, server);
	struct log_source *before = log_select(export_of(n->args)->log);

	(warning ? log_warn : log_info)("NVMe: %s", text);
	log_select(before);
}

static bool knows_size(const struct nvme_server *s)
{
	const struct nvme_front *n = container_of(s, struct nvme_front, server);

	return !GUARD(STANDBY_WITHHOLDS_SIZE, !volume_knows_size(&export_of(n->args)->vol));
}

static void adopt_client(void *state, struct parcel *p, const json_t *entry,
			 const struct writer_record *parked)
{
	struct nvme_front *n = state;
	const struct xbd_uuid *uuid = &export_of(n->args)->vol.cfg->uuid;

	if (!n->is_open) {
		char text[XBD_UUID_TEXT];

		xbd_uuid_text(uuid, text);
		n->server = (struct nvme_server){.loop = n->args->loop,
						 .task = n->args->task,
						 .log = log_line,
						 .knows_size = knows_size};
		nvme_subsystem_init(&n->server.subsystem, &nvme_server_ops, n->args->blk, uuid,
				    text, n->args->volume);
		nvme_server_init(&n->server);
		n->is_open = true;
	}
	nvme_server_adopt(&n->server, p, entry);
}

static void run_server(void *state)
{
	struct nvme_front *n = state;

	if (n->is_open)
		nvme_server_run(&n->server);
}

static bool has_work(const void *state)
{
	const struct nvme_front *n = state;

	return n->is_open && nvme_server_has_work(&n->server);
}

/* The client continues on another path, so nothing is parked. */
static bool disconnect_clients(void *state)
{
	struct nvme_front *n = state;

	return !n->is_open || nvme_server_disconnect(&n->server, "this host closes the volume");
}

static bool drain_server(void *state)
{
	struct nvme_front *n = state;

	return !n->is_open ||
	       (disconnect_clients(n) && list_is_empty(&n->server.subsystem.controllers));
}

static bool pause_server(void *state, bool is_paused)
{
	return !is_paused || drain_server(state);
}

static bool apply_grants(void *state, const struct grants *grants, json_t *paths)
{
	struct nvme_front *n = state;

	return !n->is_open || nvme_server_apply_grants(&n->server, grants, paths);
}

static void destroy_front(void *state)
{
	struct nvme_front *n = state;

	if (n->is_open)
		nvme_server_free(&n->server);
}

static unsigned count_clients(const void *state)
{
	const struct nvme_front *n = state;
	unsigned count = 0;

	if (n->is_open)
		FOR_CONTROLLERS (c, &n->server.subsystem)
			count += c->path.state == BLK_PATH_ACTIVE;
	return count;
}

static const struct blk_stats *get_stats(const void *state)
{
	return &((const struct nvme_front *)state)->server.subsystem.stats;
}

static void add_stats(void *state, json_t *reply)
{
	json_object_set_new(reply, "nvme", frontend_counters_json(&get_stats(state)->count));
}

const struct frontend_ops nvme_frontend = {
	.state_bytes = sizeof(struct nvme_front),
	.create = create_front,
	.run = run_server,
	.has_work = has_work,
	.drain = drain_server,
	.disconnect = disconnect_clients,
	.pause = pause_server,
	.adopt = adopt_client,
	.protocol = "nvme",
	.apply_grants = apply_grants,
	.destroy = destroy_front,
	.count_clients = count_clients,
	.get_stats = get_stats,
	.add_stats = add_stats,
};
