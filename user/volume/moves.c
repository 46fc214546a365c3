/* SPDX-License-Identifier: BSD-2-Clause */
/* Replicas move to other nodes, as commands ask for it. */
#include <errno.h>
#include <string.h>

#include "base/error.h"
#include "base/plural.h"
#include "volume/private.h"

#define AWAITED_NS (6 * NS_S) /* a command repeats its request sooner */

static void set_limit(struct volume *vol, const json_t *limit)
{
	uint64_t bytes_per_s = (uint64_t)json_integer_value(limit);

	if (!json_is_integer(limit) || bytes_per_s == vol->move_rate)
		return;
	vol->move_rate = bytes_per_s;
	co_limit_moves(vol->co, volume_now(vol), bytes_per_s);
	volume_wake(vol);
}

/* {"cmd":"pause_moves"}: what was copied stays; the next "move" goes on. */
json_t *volume_handle_pause(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;

	if (vol->move_rate != CO_MOVES_PAUSED)
		volume_log_info(vol, "moves are paused until they are requested again");
	vol->move_rate = CO_MOVES_PAUSED;
	co_limit_moves(vol->co, volume_now(vol), CO_MOVES_PAUSED);
	return json_pack("{s:b}", "paused", true);
}

/* {"cmd":"cancel_moves","shards":[[INDEX,TO],...]}. The answer counts those that are done with. */
json_t *volume_handle_cancel(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;
	json_t *one;
	int index, to, err, cancelled = 0, late = 0;
	size_t i;

	json_array_foreach(json_object_get(req, "shards"), i, one)
	{
		if (json_unpack(one, "[i,i]", &index, &to) || index < 0 ||
		    (unsigned)to >= XBD_REPLICAS_MAX)
			return json_pack("{s:s}", "error", "invalid shard in the request");
		err = co_move_cancel(vol->co, volume_now(vol), (uint32_t)index, (uint8_t)to);
		cancelled += !err;
		late += err == -EALREADY;
	}
	volume_wake(vol);
	return json_pack("{s:i, s:i}", "cancelled", cancelled, "late", late);
}

/* Does the coordinator know of this move already? */
static bool is_known_move(const struct volume *vol, uint32_t index, uint8_t to, uint8_t node)
{
	struct co_shard_status s;

	return co_shard_status(vol->co, index, &s) && s.replica[to].node == node;
}

static const char *explain_refusal(int err)
{
	switch (err) {
	case -EBUSY:
		return "its slot is in use, another replica of this shard is moving, or too few "
		       "other replicas are in sync";
	case -XBD_EFENCED:
		return "another host has taken over the volume";
	default:
		return "no replica to move, or the node already has a replica of this shard";
	}
}

/*
 * {"cmd":"move","node":{"name","addr"},"shards":[[INDEX,FROM,TO],...],"limit":BYTES_PER_S}: replica
 * slots, as the metadata has them. Everything may be asked for again. Without a limit that of
 * before stays.
 */
json_t *volume_handle_move(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;
	const json_t *node = json_object_get(req, "node");
	json_t *list = json_object_get(req, "shards"), *one;
	int index, from, to, err;
	unsigned started = 0;
	const char *why;
	int at = volume_find_or_add_node(vol, node, &why);
	size_t i;

	vol->moved_until = volume_now(vol) + AWAITED_NS;
	if (at < 0)
		return json_pack("{s:s}", "error", why);
	set_limit(vol, json_object_get(req, "limit"));
	json_array_foreach(list, i, one)
	{
		if (json_unpack(one, "[i,i,i]", &index, &from, &to) || index < 0 ||
		    (unsigned)from >= XBD_REPLICAS_MAX || (unsigned)to >= XBD_REPLICAS_MAX)
			return json_pack("{s:s}", "error", "invalid shard in the move request");
		started += !is_known_move(vol, (uint32_t)index, (uint8_t)to, (uint8_t)at);
		err = co_move(vol->co, volume_now(vol), (uint32_t)index, (uint8_t)from, (uint8_t)to,
			      (uint8_t)at);
		volume_wake(vol);
		if (err)
			return json_pack(
				"{s:o}", "error",
				json_sprintf("replica %d of shard number %d to node %s: %s", from,
					     index, vol->node[at].name, explain_refusal(err)));
	}
	volume_set_places(vol);
	if (started)
		volume_log_info(vol, "moving %u replica%s to node %s", started, PLURAL(started),
				vol->node[at].name);
	return json_pack("{s:I}", "moving", (json_int_t)i);
}

/*
 * {"cmd":"set_replicas","shards":[[INDEX,SLOT],...]} drops these replicas; with "node" and "limit"
 * as in "move" it adds them. Shards that are busy are skipped: the caller repeats the request.
 */
json_t *volume_handle_replicas(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;
	const json_t *node = json_object_get(req, "node");
	const char *why = NULL;
	int at = node ? volume_find_or_add_node(vol, node, &why) : 0, index, slot, busy = 0;
	json_t *one;
	size_t i;

	vol->moved_until = volume_now(vol) + AWAITED_NS;
	if (at < 0)
		return json_pack("{s:s}", "error", why);
	set_limit(vol, json_object_get(req, "limit"));
	json_array_foreach(json_object_get(req, "shards"), i, one)
	{
		if (json_unpack(one, "[i,i]", &index, &slot) || index < 0 ||
		    (unsigned)slot >= XBD_REPLICAS_MAX)
			return json_pack("{s:s}", "error", "invalid shard in the request");
		busy += 0 != (node ? co_add_replica(vol->co, volume_now(vol), (uint32_t)index,
						    (uint8_t)slot, (uint8_t)at)
				   : co_drop_replica(vol->co, volume_now(vol), (uint32_t)index,
						     (uint8_t)slot));
	}
	volume_wake(vol);
	volume_set_places(vol);
	return json_pack("{s:i}", "busy", busy);
}

/* {"cmd":"salvage","node":...,"shard":INDEX}: see co_salvage(). The caller repeats the request. */
json_t *volume_handle_salvage(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;
	const json_t *index = json_object_get(req, "shard");
	struct co_counters n;
	const char *why;
	int at;

	if (!json_is_integer(index) || (uint64_t)json_integer_value(index) >= vol->cfg->nshards)
		return json_pack("{s:s}", "error", "invalid shard in the request");
	at = volume_find_or_add_node(vol, json_object_get(req, "node"), &why);
	if (at < 0)
		return json_pack("{s:s}", "error", why);
	(void)co_salvage(vol->co, volume_now(vol), (uint32_t)json_integer_value(index),
			 (uint8_t)at);
	volume_wake(vol);
	volume_set_places(vol);
	co_counters(vol->co, &n);
	return json_pack("{s:I}", "work",
			 (json_int_t)(n.repairs + n.kept_repairs + n.compared_regions));
}

/*
 * {"cmd":"set_witness","node":...} makes that node the witness of all shards, and with
 * "leaves":true instead the witness leaves. Shards that are busy are skipped: the caller repeats
 * the request.
 */
json_t *volume_handle_witness(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;
	const json_t *node = json_object_get(req, "node");
	const char *why = NULL;
	int at = node ? volume_find_or_add_node(vol, node, &why) : (int)XBD_SLOT_NONE;
	int busy = 0;
	bool changes = node || json_is_true(json_object_get(req, "leaves"));

	if (at < 0)
		return json_pack("{s:s}", "error", why);
	for (uint32_t i = 0; changes && i < vol->cfg->nshards; i++)
		busy += 0 != co_set_witness(vol->co, volume_now(vol), i, (uint8_t)at,
					    node ? &vol->said[at].store : NULL);
	volume_wake(vol);
	volume_set_addresses(vol);
	return json_pack("{s:i}", "busy", busy);
}

json_t *volume_handle_relayed(void *ctx, const json_t *req)
{
	const char *cmd = json_string_value(json_object_get(req, "cmd"));
	const struct volume *vol = ctx;
	const struct admin_handler *h;

	if (!cmd || !vol->co || vol->stands_by || co_is_fenced(vol->co))
		return NULL;
	h = admin_find_handler(volume_relay_handlers, cmd);
	if (h)
		return h->fn(ctx, req);
	return json_pack("{s:s}", "error", "the export does not support this command");
}
