/* SPDX-License-Identifier: BSD-2-Clause */
/* The life of controllers: their queues come and go, and their paths change state. */
#include <stdio.h>
#include <stdlib.h>

#include "base/guard.h"
#include "base/time.h"
#include "serve/frontend/nvme/name.h"
#include "serve/frontend/nvme/private.h"

#define CONNECT_NS	(15 * NS_S) /* Linux sends no Keep Alive before it has its I/O queue */
#define REPEAT_FIRST_NS (2 * NS_S)
#define REPEAT_LAST_NS	(64 * NS_S) /* a standby has noticed by then that it is cut off */

static void wake_queue(struct nvme_controller *c, struct nvme_queue *q)
{
	if (q)
		c->subsystem->ops->wake(c->subsystem, q);
}

static void wake_controller(struct blk_channel *ch)
{
	struct nvme_controller *c = ch->ctx;

	c->subsystem->has_work |= c->path.state != c->seen_state;
	wake_queue(c, c->io_queue);
}

static void handle_completion(struct blk_request *req)
{
	struct nvme_controller *c = req->channel->ctx;

	nvme_io_complete(c, req);
	c->subsystem->has_work |= c->is_ended;
	wake_queue(c, c->io_queue);
}

static void trim_buffers(struct blk_channel *ch)
{
	struct nvme_controller *c = ch->ctx;

	if (c->io_queue)
		c->subsystem->ops->trim(c->subsystem, c->io_queue);
}

static const struct blk_channel_ops channel_ops = {
	.done = handle_completion, .wake = wake_controller, .trim = trim_buffers};

void nvme_subsystem_init(struct nvme_subsystem *s, const struct nvme_subsystem_ops *ops,
			 struct blk *blk, const struct xbd_uuid *uuid, const char *uuid_text,
			 const char *name)
{
	*s = (struct nvme_subsystem){.ops = ops, .blk = blk, .uuid = *uuid};
	snprintf(s->uuid_text, sizeof(s->uuid_text), "%s", uuid_text);
	snprintf(s->model, sizeof(s->model), "xbd %.36s", name);
	list_init(&s->controllers);
	list_init(&s->spare);
}

static uint64_t next_expiry(const struct nvme_controller *c)
{
	return blk_now(c->subsystem->blk) +
	       (c->path.is_ready ? c->admin.keep_alive_ms * NS_MS : CONNECT_NS);
}

static void close_queue(struct nvme_controller *c, struct nvme_queue *q)
{
	if (!q || q->fault)
		return;
	nvme_queue_fail(q, c->path.cause);
	wake_queue(c, q);
}

static void end_controller(struct nvme_controller *c, const char *cause)
{
	blk_path_end(&c->path, cause);
	if (!c->is_ended)
		nvme_io_cancel(c);
	c->is_ended = true;
	close_queue(c, c->io_queue);
	if (!c->lingers)
		close_queue(c, c->admin_queue);
}

void nvme_controller_close(struct nvme_controller *c, const char *cause)
{
	c->lingers = false;
	end_controller(c, cause);
}

static const char *check_admin_queue(const struct nvme_subsystem *s, const struct nvme_greeting *g,
				     const char *client)
{
	unsigned all = 0, own = 0;

	if (!g->keep_alive_ms || g->keep_alive_ms > NVME_KEEP_ALIVE_MAX_MS)
		return "its keep-alive timeout must be 1 to 300 s";
	FOR_CONTROLLERS (c, s) {
		if (c->admin.controller == g->controller)
			return "its controller ID is in use";
		all++;
		own += !strcmp(c->path.client, client);
	}
	return all >= NVME_CONTROLLERS_MAX || own >= NVME_CLIENT_CONTROLLERS_MAX
		       ? "the volume has too many controllers on this host"
		       : NULL;
}

static const char *add_controller(struct nvme_subsystem *s, struct nvme_queue *q,
				  const struct nvme_greeting *g, const char *client,
				  const char *model)
{
	struct nvme_controller *c = LIST_FIRST(struct nvme_controller, &s->spare, link);

	if (c)
		list_remove(&c->link);
	c = c ?: calloc(1, sizeof(*c));
	if (!c)
		return "this host is out of memory";
	c->subsystem = s;
	c->admin_queue = q;
	memcpy(c->nqn, g->subsystem, sizeof(c->nqn));
	c->admin = (struct nvme_admin){&nvme_controller_pages, c->nqn,		s->uuid_text, model,
				       g->controller,	       g->keep_alive_ms};
	c->announced_size = blk_size(s->blk);
	c->seen_state = BLK_PATH_STANDBY;
	c->repeat_at = c->repeat_ns = 0;
	c->has_announced_state = c->lingers = c->is_ended = false;
	nvme_io_init(c);
	snprintf(c->path.client, sizeof(c->path.client), "%s", client);
	blk_path_open(&c->path, s->blk, &channel_ops, &s->stats, c, next_expiry(c));
	list_append(&s->controllers, &c->link);
	q->controller = c;
	return NULL;
}

static const char *add_io_queue(struct nvme_subsystem *s, struct nvme_queue *q,
				const struct nvme_greeting *g, const char *client, bool is_shared)
{
	FOR_CONTROLLERS (c, s) {
		if (c->admin.controller != g->controller || c->path.is_ready ||
		    c->path.state == BLK_PATH_DEAD ||
		    GUARD(NVME_OWN_CONTROLLER,
			  strcmp(c->path.client, client) || strcmp(c->nqn, g->subsystem)))
			continue;
		c->io_queue = q;
		c->path.is_shared = is_shared;
		blk_path_set_ready(&c->path, blk_now(s->blk) + c->admin.keep_alive_ms * NS_MS);
		q->controller = c;
		return NULL;
	}
	return "its I/O queue belongs to no controller";
}

void nvme_queue_attach(struct nvme_subsystem *s, struct nvme_queue *q,
		       const struct nvme_greeting *g, const char *client, bool is_shared)
{
	struct nvme_name name;

	XBD_ASSERT(g->state == NVME_GREETED && !q->controller && !q->fault);
	if (!nvme_name_parse(g->subsystem, &name) || strcmp(name.uuid, s->uuid_text))
		q->fault = "it asks for another subsystem";
	else if (q->id)
		q->fault = add_io_queue(s, q, g, client, is_shared);
	else /* udev's links have the model, so it stays as it is for grants of 0.1.5 */
		q->fault = check_admin_queue(s, g, client)
				   ?: add_controller(s, q, g, client,
						     name.generation ? s->model : "xbd");
}

/* pause_ns: 0 = at once, and for the last time. */
static void plan_repeat(struct nvme_controller *c, uint64_t pause_ns)
{
	c->repeat_at = blk_now(c->subsystem->blk) + pause_ns;
	c->repeat_ns = pause_ns < REPEAT_LAST_NS ? 2 * pause_ns : 0;
}

/*
 * Linux does not use a path with an old size, so the size comes first. The active path repeats it,
 * because the last scan may have been one through a standby with an old size.
 */
static void send_events(struct nvme_controller *c)
{
	uint64_t size = blk_size(c->subsystem->blk);

	if (size != c->announced_size) {
		if (!nvme_knows_size(c) ||
		    !nvme_admin_notify(&c->admin, c->admin_queue, NVME_EVENT_NAMESPACE))
			return;
		if (c->announced_size && c->path.state == BLK_PATH_ACTIVE)
			plan_repeat(c, REPEAT_FIRST_NS);
		c->announced_size = size;
	} else if (c->path.state == BLK_PATH_ACTIVE && !c->has_announced_state) {
		c->has_announced_state =
			nvme_admin_notify(&c->admin, c->admin_queue, NVME_EVENT_ANA);
		if (c->has_announced_state && !c->repeat_at)
			plan_repeat(c, 0);
	} else if (c->repeat_at && blk_now(c->subsystem->blk) >= c->repeat_at &&
		   nvme_admin_notify(&c->admin, c->admin_queue, NVME_EVENT_NAMESPACE)) {
		c->repeat_at = 0;
		if (c->repeat_ns)
			plan_repeat(c, c->repeat_ns);
	}
}

void nvme_queue_run(struct nvme_queue *q)
{
	struct nvme_controller *c = q->controller;
	bool has_input = false;

	if (q == c->admin_queue) {
		has_input = nvme_admin_run(&c->admin, q);
		send_events(c);
	} else if (c->path.state != BLK_PATH_DEAD) {
		has_input = nvme_io_run(c);
	}
	if (has_input)
		blk_path_renew(&c->path, next_expiry(c));
	if (q->fault) {
		end_controller(c, q->fault);
	} else if (c->admin.has_stopped && c->path.state != BLK_PATH_DEAD) {
		c->lingers = true;
		end_controller(c, NVME_DISCONNECTED);
	}
}

bool nvme_queue_awaits_room(const struct nvme_queue *q)
{
	const struct nvme_controller *c = q->controller;

	return !c || q != c->io_queue || !list_is_empty(&c->ready) || !list_is_empty(&c->awaiting);
}

/* Linux closes its I/O queue before it sends the shutdown, for which it would wait a minute. */
void nvme_queue_detach(struct nvme_queue *q)
{
	struct nvme_controller *c = q->controller;

	XBD_ASSERT(q->fault);
	if (!c)
		return;
	if (q == c->io_queue) {
		c->lingers |= c->path.state != BLK_PATH_DEAD;
		c->io_queue = NULL;
	} else {
		c->admin_queue = NULL;
	}
	q->controller = NULL;
	end_controller(c, q->fault);
	c->subsystem->has_work = true;
}

static void run_controller(struct nvme_controller *c, bool has_grown)
{
	struct nvme_subsystem *s = c->subsystem;
	bool is_news = c->path.state != c->seen_state;

	if (is_news && (c->path.state == BLK_PATH_ACTIVE || c->seen_state == BLK_PATH_ACTIVE ||
			c->path.has_expired))
		s->ops->report(s, &c->path);
	c->seen_state = c->path.state;
	if (has_grown)
		(void)blk_channel_resize(&c->path.channel);
	if (is_news || has_grown)
		wake_queue(c, c->admin_queue);
	if (c->path.state != BLK_PATH_DEAD)
		return;
	end_controller(c, c->path.cause);
	if (c->admin_queue || c->io_queue || c->path.channel.outstanding)
		return;
	blk_path_close(&c->path);
	list_remove(&c->link);
	list_append(&s->spare, &c->link);
}

void nvme_subsystem_run(struct nvme_subsystem *s)
{
	bool has_grown = s->size != blk_size(s->blk);

	if (!s->has_work && !has_grown)
		return;
	s->has_work = false;
	s->size = blk_size(s->blk);
	LIST_FOR_EACH_SAFE (struct nvme_controller, c, &s->controllers, link)
		run_controller(c, has_grown);
}

void nvme_subsystem_free(struct nvme_subsystem *s)
{
	FOR_CONTROLLERS (c, s) {
		XBD_ASSERT(!c->admin_queue && !c->io_queue);
		blk_path_close(&c->path);
	}
	list_append_all(&s->spare, &s->controllers);
	LIST_FOR_EACH_SAFE (struct nvme_controller, c, &s->spare, link)
		free(c);
	list_init(&s->spare);
}
