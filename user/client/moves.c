/* SPDX-License-Identifier: BSD-2-Clause */
/* Replicas move to other nodes, as commands on the control socket or records in etcd ask for it. */
#include <errno.h>

#include "base/error.h"
#include "client/private.h"

static void set_limit(struct client *c, const json_t *limit)
{
	uint64_t bytes_per_s = (uint64_t)json_integer_value(limit);

	if (!json_is_integer(limit) || bytes_per_s == c->move_rate)
		return;
	c->move_rate = bytes_per_s;
	co_limit_moves(c->co, client_now(c), bytes_per_s);
	c->has_input = true;
}

/* {"cmd":"pause_moves"}: what was copied stays; the next "move" goes on. */
json_t *client_handle_pause(void *ctx, const json_t *req)
{
	struct client *c = ctx;

	if (c->move_rate != CO_MOVES_PAUSED)
		client_info(c, "moves wait until they are asked for again");
	c->move_rate = CO_MOVES_PAUSED;
	co_limit_moves(c->co, client_now(c), CO_MOVES_PAUSED);
	return json_pack("{s:b}", "paused", true);
}

/* {"cmd":"cancel_moves","shards":[[INDEX,TO],...]}. The answer counts those that are done with. */
json_t *client_handle_cancel(void *ctx, const json_t *req)
{
	struct client *c = ctx;
	json_t *one;
	int index, to, err, cancelled = 0, late = 0;
	size_t i;

	json_array_foreach(json_object_get(req, "shards"), i, one)
	{
		if (json_unpack(one, "[i,i]", &index, &to) || index < 0 ||
		    (unsigned)to >= XBD_REPLICAS_MAX)
			return json_pack("{s:s}", "error", "a shard is not understood");
		err = co_move_cancel(c->co, client_now(c), (uint32_t)index, (uint8_t)to);
		cancelled += !err;
		late += err == -EALREADY;
	}
	c->has_input = true;
	return json_pack("{s:i, s:i}", "cancelled", cancelled, "late", late);
}

/* Does the coordinator know of this move already? */
static bool is_known_move(const struct client *c, uint32_t index, uint8_t to, uint8_t node)
{
	struct co_shard_status s;

	return co_shard_status(c->co, index, &s) && s.replica[to].node == node;
}

static const char *explain_refusal(int err)
{
	switch (err) {
	case -EBUSY:
		return "its slot is in use, another replica of this shard is moving, or too few of "
		       "the others have everything";
	case -XBD_EFENCED:
		return "another host has taken over the volume";
	default:
		return "no replica to move, or the node has one of this shard already";
	}
}

/*
 * {"cmd":"move","node":{"name","addr"},"shards":[[INDEX,FROM,TO],...],"limit":BYTES_PER_S}: replica
 * slots, as the metadata has them. Everything may be asked for again. Without a limit that of
 * before stays.
 */
json_t *client_handle_move(void *ctx, const json_t *req)
{
	struct client *c = ctx;
	const json_t *node = json_object_get(req, "node");
	json_t *list = json_object_get(req, "shards"), *one;
	int index, from, to, err;
	unsigned started = 0;
	const char *why;
	int at = client_find_or_add_node(c, node, &why);
	size_t i;

	if (at < 0)
		return json_pack("{s:s}", "error", why);
	set_limit(c, json_object_get(req, "limit"));
	json_array_foreach(list, i, one)
	{
		if (json_unpack(one, "[i,i,i]", &index, &from, &to) || index < 0 ||
		    (unsigned)from >= XBD_REPLICAS_MAX || (unsigned)to >= XBD_REPLICAS_MAX)
			return json_pack("{s:s}", "error", "a shard to move is not understood");
		started += !is_known_move(c, (uint32_t)index, (uint8_t)to, (uint8_t)at);
		err = co_move(c->co, client_now(c), (uint32_t)index, (uint8_t)from, (uint8_t)to,
			      (uint8_t)at);
		c->has_input = true;
		if (err)
			return json_pack(
				"{s:o}", "error",
				json_sprintf("replica %d of shard number %d to node %s: %s", from,
					     index, c->node[at].name, explain_refusal(err)));
	}
	client_set_places(c);
	if (started)
		client_info(c, "moving %u replica%s to node %s", started, started == 1 ? "" : "s",
			    c->node[at].name);
	return json_pack("{s:I}", "moving", (json_int_t)i);
}

/* 1 = the move has begun now. */
static unsigned follow_move(struct client *c, const struct client_plan *p, uint32_t index)
{
	const struct co_shard_config *s = &p->shards[index];
	uint8_t from = (uint8_t)__builtin_ctz(s->leaving), to = (uint8_t)__builtin_ctz(s->joining);
	const struct client_node *n = &p->node[s->node[to]];
	const char *why;
	int err, at = client_find_or_add(c, n, &why);

	if (at >= 0 && is_known_move(c, index, to, (uint8_t)at))
		return 0;
	err = at < 0 ? at : co_move(c->co, client_now(c), index, from, to, (uint8_t)at);
	if (err)
		client_warn(c, "shard %u does not move to node %s, as its record says: %s", s->id,
			    n->name, at < 0 ? why : explain_refusal(err));
	return !err;
}

/* A command on another host has begun them. */
void client_report_moves(void *ctx, const struct client_plan *p)
{
	struct client *c = ctx;
	unsigned started = 0;

	if (c->cfg->stands_by || co_is_fenced(c->co))
		return;
	for (uint32_t i = 0; i < p->v.nshards && i < c->cfg->nshards; i++)
		if (p->shards[i].joining && p->shards[i].leaving &&
		    p->shards[i].id == c->cfg->shards[i].id)
			started += follow_move(c, p, i);
	if (!started)
		return;
	if (c->move_rate == CO_MOVES_PAUSED)
		c->move_rate = c->cfg->conf->export.move_rate;
	co_limit_moves(c->co, client_now(c), c->move_rate);
	c->has_input = true;
	client_set_places(c);
	client_info(c, "moving %u replica%s, as the records say", started, started == 1 ? "" : "s");
}
