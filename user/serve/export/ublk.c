/* SPDX-License-Identifier: BSD-2-Clause */
/* The ublk server as a front end of the export. `xbd map` controls it through the control socket.
 */
#include <string.h>

#include "base/error.h"
#include "serve/export/private.h"
#include "serve/frontend/ublk/server.h"

struct ublk_front {
	const struct frontend_args *args;
	bool is_stopping;
	uint64_t size; /* of the volume, as last reported to the device */
	struct blk_stats stats;
	struct ublk_server *server; /* NULL = it has had no device */
};

static int create_front(void *state, const struct frontend_args *args)
{
	((struct ublk_front *)state)->args = args;
	return 0;
}

static void run_server(void *state)
{
	struct ublk_front *u = state;

	if (!u->server)
		return;
	ublk_server_run(u->server);
	if (u->server->attached && u->size != u->server->channel.size) {
		u->size = u->server->channel.size;
		export_grow_device(export_of(u->args));
	}
}

static bool has_work(const void *state)
{
	const struct ublk_front *u = state;

	return u->server && ublk_server_has_work(u->server);
}

static bool drain_server(void *state)
{
	struct ublk_front *u = state;

	u->is_stopping = true;
	return !u->server || ublk_server_drain(u->server);
}

static bool pause_server(void *state, bool is_paused)
{
	const struct ublk_server *s = ((struct ublk_front *)state)->server;

	return !is_paused || !s || !s->attached || drain_server(state);
}

static unsigned count_clients(const void *state)
{
	const struct ublk_server *s = ((const struct ublk_front *)state)->server;

	return s && s->attached && !s->aborted;
}

static void destroy_front(void *state)
{
	struct ublk_front *u = state;

	if (count_clients(u) && u->args->process_continues)
		export_drop_device(export_of(u->args));
	if (u->server)
		ublk_server_close(u->server, u->args->process_continues);
}

static const struct blk_stats *get_stats(const void *state)
{
	return &((const struct ublk_front *)state)->stats;
}

static const char *describe_device(const struct ublk_front *u)
{
	struct mapped_device d;

	if (count_clients(u))
		return "attached";
	if (!export_look_up_device(export_of(u->args), &d) || !d.is_ublk || !d.size)
		return "none";
	return u->server && u->server->attached ? "aborted" : "detached";
}

static void add_status(void *state, json_t *reply)
{
	json_object_set_new(reply, "ublk", json_string(describe_device(state)));
}

static bool is_stalled(void *state)
{
	const struct ublk_front *u = state;

	return u->server && u->server->aborted;
}

static void add_stats(void *state, json_t *reply)
{
	json_object_set_new(reply, "ublk", frontend_counters_json(&get_stats(state)->count));
}

/* NULL, or why not. The export checks the backend itself: the command's status may be outdated. */
static const char *attach_device(struct ublk_front *u, const json_t *req)
{
	struct export *x = export_of(u->args);
	char own[DEVICE_BACKEND_MAX];
	const char *backend;
	bool is_kept;
	int fd, queues, err;

	if (json_unpack((json_t *)req, "{s:i, s:i, s:s}", "fd", &fd, "queues", &queues, "backend",
			&backend))
		return "the request is incomplete";
	is_kept = export_name_device(x, own);
	if (!x->accepts || (!is_kept && blk_is_holding(u->args->blk)) || strcmp(backend, own))
		return "another host has used the volume meanwhile";
	u->server =
		u->server ?: ublk_server_new(u->args->loop, u->args->task, u->args->blk, &u->stats);
	if (!u->server)
		return xbd_strerror(-ENOMEM);
	u->server->begin_writing = export_note_device_write;
	u->server->ctx = x;
	err = u->is_stopping ? -EBUSY : ublk_server_attach(u->server, fd, (unsigned)queues);
	u->size = u->server->channel.size;
	if (!err && is_kept)
		export_note_unwritten_device(x, backend);
	if (err == -EBUSY)
		return "the export is stopping, or requests of its previous device are still in "
		       "flight";
	return err ? xbd_strerror(err) : NULL;
}

static json_t *control_server(void *state, const char *action, const json_t *req)
{
	struct ublk_front *u = state;
	const char *error = NULL;

	if (!strcmp(action, "attach"))
		error = attach_device(u, req);
	else if (strcmp(action, "abort"))
		return NULL;
	else if (u->server)
		ublk_server_abort(u->server);
	return json_pack("{s:s*}", "error", error);
}

const struct frontend_ops ublk_frontend = {
	.state_bytes = sizeof(struct ublk_front),
	.create = create_front,
	.run = run_server,
	.has_work = has_work,
	.drain = drain_server,
	.pause = pause_server,
	.destroy = destroy_front,
	.count_clients = count_clients,
	.get_stats = get_stats,
	.add_status = add_status,
	.add_stats = add_stats,
	.is_stalled = is_stalled,
	.control = control_server,
};
