/* SPDX-License-Identifier: BSD-2-Clause */
/* Nodes and exports that lack a feature, and reply as the releases without it do. */
#include "control/query/portals.h"
#include "volume/private.h"
#include "seam.h"

static bool lacks(const char *feature)
{
	return !strcmp(world.machine[self->machine].lacks ?: "none", feature);
}

static json_t *refuse(void)
{
	return json_pack("{s:s}", "error", "unknown request");
}

const struct xbd_send *older_convert(const struct xbd_send *s)
{
	struct xbd_send *old;
	struct xbd_info *info;

	if (s->type != XBD_T_INFO_R || !lacks("snapshots"))
		return s;
	old = memcpy(malloc(sizeof(*s)), s, sizeof(*s));
	old->body = info = memcpy(malloc(s->body_len), s->body, s->body_len);
	info->flags &= ~XBD_INFO_BOOKS;
	return old;
}

/* Up to 0.1.4, all shards get the same figure, and copies leave a shard's own part if it has cuts.
 */
REPLACE(struct store_room, store_find_room, struct store *st, uint32_t shard)
{
	struct xbd_cut cut;

	if (!lacks("own_space"))
		return REAL(store_find_room)(st, shard);
	if (store_list_cuts(st, shard, 0, &cut, 1))
		shard = XBD_SHARDS_MAX;
	return (struct store_room){store_free_space(st) / XBD_BLOCK_SIZE,
				   REAL(store_find_room)(st, shard).reserved};
}

REPLACE(bool, portals_know_generations, json_t *by_host)
{
	return !lacks("generations") && REAL(portals_know_generations)(by_host);
}

REPLACE(json_t *, volume_handle_book, void *ctx, const json_t *req)
{
	const char *change = json_string_value(json_object_get(req, "change")) ?: "";
	json_t *reply;

	if (lacks("snapshots") || lacks(change))
		return refuse();
	reply = REAL(volume_handle_book)(ctx, req);
	if (lacks("delete-unheld") && !strcmp(change, "delete") &&
	    json_integer_value(json_object_get(reply, "result")) == -EBUSY)
		json_object_del(reply, "result"); /* it would have ignored the hold */
	return reply;
}

REPLACE(json_t *, volume_describe_book, const struct volume *vol)
{
	return lacks("snapshots") ? NULL : REAL(volume_describe_book)(vol);
}

REPLACE(json_t *, volume_handle_replicas, void *ctx, const json_t *req)
{
	return lacks("set_replicas") ? refuse() : REAL(volume_handle_replicas)(ctx, req);
}
