/* SPDX-License-Identifier: BSD-2-Clause */
/* The records say that the volume has grown: the coordinator follows, then the user is told. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "client/plan.h"
#include "client/private.h"

static void refuse_growth(struct client *c, const char *why)
{
	client_warn(c,
		    "the volume has grown, but %s: start this export again to serve the new size",
		    why);
	c->wanted_size = 0;
}

/* The plan numbers nodes in its own way. NULL, or what is wrong. */
static const char *renumber_nodes(struct client *c, const struct client_plan *p,
				  struct co_shard_config *s)
{
	for (unsigned k = 0; k < XBD_SLOTS; k++) {
		const char *why;
		int at;

		if (s->node[k] == XBD_SLOT_NONE)
			continue;
		at = client_find_or_add(c, &p->node[s->node[k]], &why);
		if (at < 0)
			return why;
		s->node[k] = (uint8_t)at;
	}
	return NULL;
}

/* Shards that are open keep their members, which only the coordinator knows for sure. */
static const char *merge_shards(struct client *c, const struct client_plan *p,
				struct co_shard_config *shards)
{
	const char *why = NULL;

	for (uint32_t i = 0; i < p->v.nshards && !why; i++) {
		shards[i] = p->shards[i];
		if (i >= c->cfg->nshards)
			why = renumber_nodes(c, p, &shards[i]);
		else if (shards[i].id != c->cfg->shards[i].id)
			why = "its record names other shards";
		else
			memcpy(shards[i].node, c->cfg->shards[i].node, sizeof(shards[i].node));
	}
	return why;
}

void client_report_growth(void *ctx, const struct client_plan *p, bool numbers_reused)
{
	struct client *c = ctx;
	struct co_shard_config *shards;
	const char *why;

	if (numbers_reused && p->v.nshards > c->cfg->nshards) {
		client_warn(c,
			    "the volume has grown by shards whose numbers were used before: start "
			    "this export again to serve the new size");
		return;
	}
	shards = calloc(p->v.nshards, sizeof(*shards));
	why = shards ? merge_shards(c, p, shards) : "there is no memory";
	if (why) {
		free(shards);
		refuse_growth(c, why);
		return;
	}
	free(c->grown_shards);
	c->config.shards = c->grown_shards = shards;
	c->config.nshards = p->v.nshards;
	c->wanted_size = c->grown_size = p->v.size;
	client_set_places(c);
}

void client_grow(struct client *c)
{
	int err = co_grow(c->co, client_now(c), c->wanted_size, c->cfg->shards, c->cfg->nshards);
	char size[24];

	if (err == -EINPROGRESS)
		return;
	if (err) {
		refuse_growth(c, err == -E2BIG ? "by many shards" : xbd_strerror(err));
		return;
	}
	c->config.size = c->wanted_size;
	c->wanted_size = 0;
	c->ops->grown(c->ctx, c->config.size);
	text_size_human(c->config.size, size, sizeof(size));
	client_info(c, "the volume has %s now; clients see that when they connect", size);
}
