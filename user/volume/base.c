/* SPDX-License-Identifier: BSD-2-Clause */
/* The base of a clone, or of a volume after a rollback: its reader, its changes and its status. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/json_text.h"
#include "engine/book/bases.h"
#include "volume/private.h"
#include "engine/health/ranges.h"
#include "volume/reader.h"

static void log_reader(void *ctx, bool warning, const char *text)
{
	volume_log(ctx, warning, "%s", text);
}

static int open_base(void *ctx, const struct xbd_book_base *base)
{
	struct volume *vol = ctx;
	const struct reader_config cfg = {
		.conf = vol->cfg->conf,
		.loop = vol->loop,
		.calls = &vol->hub->calls,
		.task = vol->task,
		.net = vol->net,
		.lane = vol->member.lane->shared,
		.base = base,
		.timeout_ms = vol->has_queue ? vol->cfg->conf->export.no_quorum_ms : 0,
		.log = log_reader,
		.serial = &vol->member.lane->view_serial,
		.is_peer_taken = hub_has_node_at,
		.ctx = vol,
	};
	char why[CLUSTER_WHY_MAX];
	int err = reader_open(&vol->base, &cfg, why, sizeof(why));

	if (err)
		volume_log_warn(vol, "cannot read the volume's base: %s", why);
	else
		list_append(&vol->member.lane->readers, &vol->member.reader_link);
	vol->base_runs = !err && vol->cfg->opener != OPEN_MAINTENANCE;
	return err;
}

static void close_base(void *ctx)
{
	struct volume *vol = ctx;

	volume_close_base(vol);
	if (!ledger_live_base(vol->ledger) && vol->cfg->opener != OPEN_MAINTENANCE)
		volume_log_info(vol, "flattening has finished");
}

static void submit_to_base(void *ctx, struct co_req *req)
{
	struct volume *vol = ctx;

	vol->base_runs = true;
	reader_submit(vol->base, req);
}

static bool has_clients(void *ctx)
{
	const struct volume *vol = ctx;

	return blk_count_clients(&vol->blk, 1) || vol->blk.in_flight;
}

void volume_use_bases(struct volume *vol)
{
	static const struct ledger_base_effects effects = {open_base, close_base, submit_to_base,
							   has_clients};

	ledger_use_bases(vol->ledger, &(struct ledger_base_config){
					      &effects, vol, vol->cfg->is_clone, vol->cfg->receives,
					      vol->cfg->opener == OPEN_MAINTENANCE});
}

void volume_close_base(struct volume *vol)
{
	if (vol->base)
		list_remove(&vol->member.reader_link);
	reader_close(vol->base);
	vol->base = NULL;
	vol->base_runs = false;
}

/* --- status --- */

static const char *explain_hold(struct volume *vol, char *buf, size_t size)
{
	int err = ledger_state(vol->ledger);

	switch (ledger_hold(vol->ledger)) {
	case LEDGER_SERVES:
		return vol->base ? reader_why(vol->base) : "";
	case LEDGER_HOLDS_UNFINISHED:
		return "\"xbd volume clone\" has not finished: if it was interrupted, stop this "
		       "export and repeat it";
	case LEDGER_HOLDS_RECEIVING:
		return "\"xbd receive\" has not finished: stop this export, then resume or abort "
		       "it";
	case LEDGER_HOLDS_DELETED:
		return "the volume was deleted, and is kept only for its clones";
	default:
		snprintf(buf, size, "the volume header cannot be read: %s", xbd_strerror(err));
		return err && err != -EAGAIN && err != -XBD_EFENCED ? buf : "";
	}
}

static json_t *describe_stop(const struct co_base_status *st)
{
	struct ranges lost = {0};

	if (st->flatten != -XBD_ECORRUPT)
		return json_string(xbd_strerror(st->flatten));
	ranges_add(&lost, st->lost_at, st->lost_end - st->lost_at);
	return json_sprintf("inherited blocks have no good copy, the first at %s",
			    RANGES_TEXT(&lost));
}

void volume_add_base_status(struct volume *vol, json_t *status)
{
	const struct xbd_book_base *base = ledger_live_base(vol->ledger);
	struct co_base_status st = co_base_status(vol->co);
	bool has_failed = st.flatten && st.flatten != -ENOENT && st.flatten != -EINPROGRESS;
	char buf[128];
	const char *why = vol->cfg->opener == OPEN_MAINTENANCE && !vol->base
				  ? ""
				  : explain_hold(vol, buf, sizeof(buf));

	if (*why)
		json_object_set_new(status, "base_error", json_string(why));
	if (!base)
		return;
	if (has_failed)
		json_object_set_new(status, "flatten_error", describe_stop(&st));
	json_object_set_new(
		status, "base",
		json_pack("{s:s, s:I, s:b, s:I, s:I}", "kind",
			  uuid_equal(&base->volume, &vol->cfg->uuid) ? "rollback" : "clone",
			  "depth", (json_int_t)base->depth, "flattening", st.flatten != -ENOENT,
			  "position", (json_int_t)st.flatten_at, "copied", (json_int_t)st.copied));
}

/* --- changes (book.c) --- */

static bool get_uuid(const json_t *req, const char *key, struct xbd_uuid *uuid)
{
	return !xbd_uuid_parse(get_text(req, key), uuid);
}

bool volume_parse_pin(const json_t *req, struct ledger_change *c)
{
	struct ledger_pin *p = container_of(c, struct ledger_pin, change);
	const json_t *more = json_object_get(req, "more");

	for (; p->nmore < json_array_size(more); p->nmore++)
		if (p->nmore == LEDGER_MORE_PINS ||
		    xbd_uuid_parse(json_string_value(json_array_get(more, p->nmore)) ?: "",
				   &p->more[p->nmore]))
			return false;
	return get_uuid(req, "clone", &p->clone) &&
	       (c->kind == &ledger_unpin_kind || get_uuid(req, "snapshot", &p->snapshot));
}

bool volume_parse_base(const json_t *req, struct ledger_change *c)
{
	struct ledger_set_base *set = container_of(c, struct ledger_set_base, change);
	const char *keys = json_string_value(json_object_get(req, "keys"));
	struct xbd_book_base *base = &set->base;

	base->magic = XBD_BOOK_BASE_MAGIC;
	base->block = (uint32_t)json_integer_value(json_object_get(req, "block"));
	base->size = (uint64_t)json_integer_value(json_object_get(req, "size"));
	base->depth = (uint32_t)json_integer_value(json_object_get(req, "depth"));
	return get_uuid(req, "parent", &base->volume) &&
	       get_uuid(req, "snapshot", &base->snapshot) && base->size &&
	       base->size % XBD_BLOCK_SIZE == 0 && base->depth &&
	       base->depth <= XBD_BASES_READ + 1 &&
	       (!keys ||
		text_hex(keys, (uint8_t *)&set->keys, sizeof(set->keys)) == sizeof(set->keys));
}

bool volume_parse_rollback(const json_t *req, struct ledger_change *c)
{
	const char *name = json_string_value(json_object_get(req, "name"));

	if (!name || text_name(name, "name", NULL, 0))
		return false;
	memcpy(container_of(c, struct ledger_rollback, change)->name, name, strlen(name) + 1);
	return true;
}

bool volume_parse_flatten(const json_t *req, struct ledger_change *c)
{
	struct ledger_flatten *f = container_of(c, struct ledger_flatten, change);

	f->only_resumes = json_is_true(json_object_get(req, "resume"));
	f->retries = json_is_true(json_object_get(req, "retry"));
	f->zeroes_lost = json_is_true(json_object_get(req, "lost_as_zeroes"));
	return true;
}

void volume_describe_flatten(const struct ledger_change *c, json_t *reply)
{
	const struct ledger_flatten *f = (const void *)c;
	const struct co_base_status *st = &f->status;
	bool has_ended = f->has_ended || (c->kind == &ledger_retire_kind && !st->flatten);
	bool runs = st->flatten == -EINPROGRESS || st->flatten == -ENOENT;

	if (st->flatten == -XBD_ECORRUPT)
		json_object_set_new(reply, "lost", describe_stop(st));
	json_object_update_new(reply, json_pack("{s:b, s:i, s:I, s:I}", "ended", has_ended,
						"stopped_by", runs ? 0 : st->flatten, "position",
						(json_int_t)st->flatten_at, "waited_ms",
						(json_int_t)st->waited_ms));
}
