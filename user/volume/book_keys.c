/* SPDX-License-Identifier: BSD-2-Clause */
/* A command replaces the wrapped keys in the book: read, compare, write. */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "proto/book.h"
#include "volume/private.h"

struct key_change {
	uint8_t block[XBD_BLOCK_SIZE];
	struct co_req req;
	struct xbd_book_keys keys;
	bool is_done; /* the coordinator has reported the result of `req` */
};

static void handle_done(struct co_req *req)
{
	container_of(req, struct key_change, req)->is_done = true;
}

static void submit(struct volume *vol, uint8_t kind)
{
	struct key_change *c = vol->key_change;

	c->is_done = false;
	/* this reference is never dropped, so nothing is released */
	c->req = (struct co_req){.kind = kind,
				 .refs = 1,
				 .in_book = true,
				 .len = XBD_BLOCK_SIZE,
				 .buf = c->block,
				 .done = handle_done};
	loop_update_clock(vol->loop);
	co_submit(vol->co, volume_now(vol), &c->req);
	vol->has_input = true;
}

static bool is_in_use(const struct key_change *c)
{
	return c && (!c->is_done || c->req.refs > 1);
}

/* The command repeats its request until it is done, and each repetition takes the next step. */
static json_t *continue_change(struct volume *vol)
{
	struct key_change *c = vol->key_change;
	struct xbd_book_keys held;
	int err = c->req.res;

	memcpy(&held, c->block, sizeof(held));
	if (!c->is_done || (!err && !memcmp(&held, &c->keys, sizeof(held))))
		return json_pack("{s:b}", "done", c->is_done);
	if (!err && held.changes + 1 == c->keys.changes) {
		memcpy(c->block, &c->keys, sizeof(c->keys));
		submit(vol, CO_WRITE);
		return json_pack("{s:b}", "done", false);
	}
	return json_pack(
		"{s:o}", "error",
		json_sprintf("cannot change the keys: %s", xbd_strerror(err ?: -XBD_ESTALE)));
}

/* {"cmd":"set_keys","volume":UUID,"keys":HEX} */
json_t *volume_handle_set_keys(void *ctx, const json_t *req)
{
	const char *hex = json_string_value(json_object_get(req, "keys"));
	struct volume *vol = ctx;
	struct xbd_book_keys keys;
	json_t *refusal = volume_check_book_request(vol, req);

	if (refusal)
		return refusal;
	if (!hex || text_hex(hex, (uint8_t *)&keys, sizeof(keys)) != sizeof(keys))
		return json_pack("{s:s}", "error", "invalid keys in the request");
	if (vol->key_change && !memcmp(&keys, &vol->key_change->keys, sizeof(keys)))
		return continue_change(vol);
	if (is_in_use(vol->key_change))
		return json_pack("{s:b}", "done", false);
	if (!vol->key_change &&
	    posix_memalign((void **)&vol->key_change, XBD_BLOCK_SIZE, sizeof(*vol->key_change)))
		return NULL;
	vol->key_change->keys = keys;
	submit(vol, CO_READ);
	return json_pack("{s:b}", "done", false);
}
