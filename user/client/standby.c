/* SPDX-License-Identifier: BSD-2-Clause */
/* A client that stands by, and one that leaves the volume to another host. */
#include <string.h>

#include "base/error.h"
#include "client/private.h"

void client_stand_by(struct client *c, const struct co_standby_config *cfg)
{
	co_stand_by(c->co, client_now(c), cfg);
	c->has_input = true;
}

/* Commands find the process that has the volume by the name of its control socket. */
static void set_standby(struct client *c, bool stands_by)
{
	if (c->config.stands_by == stands_by)
		return;
	c->config.stands_by = stands_by;
	c->summoned_until = 0;
	c->admin_at = client_now(c);
}

void client_end_standby(struct client *c)
{
	set_standby(c, false);
}

int client_leave(struct client *c, bool hands_over)
{
	if (hands_over) {
		co_close(c->co, client_now(c));
		net_flush(c->net);
	}
	co_leave(c->co);
	co_free(c->co);
	c->co = NULL;
	request_queue_free(&c->queue);
	if (c->grown_size > c->config.size) { /* its shards are those of that size already */
		c->config.size = c->grown_size;
		c->wanted_size = 0;
		c->ops->grown(c->ctx, c->config.size);
	}
	c->fenced = c->up_to_date = false;
	memset(c->silence, 0, sizeof(c->silence));
	set_standby(c, true);
	client_set_places(c);
	return client_make_coordinator(c);
}

bool client_is_summoned(const struct client *c)
{
	return client_now(c) < c->summoned_until;
}

/* {"cmd":"take"}: get the volume from the host that has it, whether clients wait or not. */
json_t *client_handle_take(void *ctx, const json_t *req)
{
	struct client *c = ctx;

	if (c->cfg->stands_by)
		c->summoned_until = client_now(c) + CLIENT_SUMMON_MS * 1000000ull;
	return json_pack("{s:b}", "stands_by", c->cfg->stands_by);
}

uint32_t client_record_digest(const struct client *c)
{
	return record_watch_digest(c->records);
}
