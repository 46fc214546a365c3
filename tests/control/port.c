/* SPDX-License-Identifier: BSD-2-Clause */
/* The export's side of a port. The front end's state is a pointer to its port, or NULL. */
#include "port.h"

static struct port *port_of(const void *state)
{
	return *(struct port *const *)state;
}

void port_wake(struct port *p)
{
	loop_task_wake(p->volume_task);
	task_wake(p->export->process->main, world.now);
}

static void complete(struct blk_request *request)
{
	struct port *p = container_of(request, struct port, request);

	p->is_busy = false;
	task_wake(p->user, world.now);
}

static bool has_work(const void *state)
{
	const struct port *p = port_of(state);

	return p && p->accepts && !p->is_busy && (p->is_queued || p->is_wanted != p->is_open);
}

static void run(void *state)
{
	static const struct blk_channel_ops ops = {complete};
	struct port *p = port_of(state);

	/* It leaves just before its export is stopped. */
	if (p && p->export->was_stopped && !p->export->keeps_client && !p->is_queued)
		p->is_wanted = false;
	if (!has_work(state))
		return;
	if (p->is_queued) {
		p->is_queued = false;
		p->is_busy = true;
		blk_channel_resize(&p->channel);
		blk_submit(&p->channel, &p->request);
		return;
	}
	if (p->is_wanted)
		blk_channel_open(&p->channel, p->blk, &ops, NULL, p);
	else
		blk_channel_close(&p->channel);
	p->is_open = p->is_wanted;
	trace("client of %s %s", p->name, p->is_open ? "connects" : "disconnects");
	task_wake(p->user, world.now);
}

static int create(void *state, const struct frontend_args *args)
{
	struct port *p = *(struct port **)state = self->command->port;

	if (p) {
		p->blk = args->blk;
		p->volume_task = args->task;
	}
	return 0;
}

static int listen_for_client(void *state)
{
	return 0;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): as in struct frontend_ops */
static void accept_client(void *state, char *uri, size_t size)
{
	if (port_of(state))
		port_of(state)->accepts = true;
}

static bool drain(void *state)
{
	struct port *p = port_of(state);

	if (p)
		p->accepts = false;
	return !p || !p->is_busy;
}

static void destroy(void *state)
{
	struct port *p = port_of(state);

	if (p && p->is_open)
		blk_channel_close(&p->channel);
	if (p) {
		p->accepts = p->is_open = false;
		p->volume_task = NULL;
	}
}

static unsigned count_clients(const void *state)
{
	return port_of(state) && port_of(state)->is_open;
}

static const struct blk_stats *get_stats(const void *state)
{
	return NULL;
}

static void add_nothing(void *state, json_t *reply)
{
}

static bool pause_nothing(void *state, bool is_paused)
{
	return true;
}

REPLACE_DATA(vhost_frontend) = {.state_bytes = sizeof(struct port *),
				.create = create,
				.listen = listen_for_client,
				.accept = accept_client,
				.run = run,
				.has_work = has_work,
				.drain = drain,
				.pause = pause_nothing,
				.destroy = destroy,
				.count_clients = count_clients,
				.get_stats = get_stats,
				.add_status = add_nothing,
				.add_stats = add_nothing};
