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
	bool is_done;	  /* the coordinator has reported the result of `req` */
	bool is_reported; /* a command has got its error; the next one reads again */
};

static void handle_done(struct co_req *req)
{
	container_of(req, struct key_change, req)->is_done = true;
}

static void submit(struct volume *vol, uint8_t kind)
{
	struct key_change *c = vol->key_change;

	c->is_done = c->is_reported = false;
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

static json_t *reply_error(int err)
{
	return json_pack("{s:o}", "error",
			 json_sprintf("cannot change the keys: %s", xbd_strerror(err)));
}

/*
 * Commands repeat their request until it is done, and each repetition takes the next step. Only
 * this owner writes the book, so after a successful request `block` is current for all of them.
 */
static json_t *continue_change(struct volume *vol, const struct xbd_book_keys *keys)
{
	struct key_change *c = vol->key_change;
	struct xbd_book_keys held;

	if (!c->is_done)
		return json_pack("{s:b}", "done", false);
	if (c->req.res && !c->is_reported) {
		c->is_reported = true;
		return reply_error(c->req.res);
	}
	memcpy(&held, c->block, sizeof(held));
	if (!c->req.res && !memcmp(&held, keys, sizeof(held)))
		return json_pack("{s:b}", "done", true);
	if (!c->req.res && held.changes + 1 != keys->changes)
		return reply_error(-XBD_ESTALE);
	if (c->req.refs == 1) {
		memcpy(c->block, keys, sizeof(*keys));
		submit(vol, c->req.res ? CO_READ : CO_WRITE);
	}
	return json_pack("{s:b}", "done", false);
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
	if (vol->key_change)
		return continue_change(vol, &keys);
	if (posix_memalign((void **)&vol->key_change, XBD_BLOCK_SIZE, sizeof(*vol->key_change)))
		return NULL;
	submit(vol, CO_READ);
	return json_pack("{s:b}", "done", false);
}
