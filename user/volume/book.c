/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Drives the ledger, and passes it the changes that commands ask for:
 *
 *   {"cmd":"book", "volume":UUID, "change":KIND, "id":UUID, ...}
 *
 * A command repeats that until the reply is {"done":true, "result":0 or -errno, "why":TEXT,
 * "take_us":N, ...}. Without "change" the reply only shows that this version knows books.
 */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/guard.h"
#include "base/json_text.h"
#include "base/time.h"
#include "control/query/mirrors.h"
#include "engine/book/bases.h"
#include "engine/book/changes.h"
#include "engine/book/mirror.h"
#include "engine/coordinator/use.h"
#include "engine/health/finding.h"
#include "volume/private.h"

#define SETTLE_NS   (3 * NS_S)
#define REPLY_NS    NS_S /* for a command to collect the result of its change */
#define SHORT_CHAIN 2u	 /* bases */
#define COPY_NS	    NS_S

static bool get_name(const json_t *req, const char *key, char name[XBD_NAME_MAX + 1])
{
	const char *text = get_text(req, key);

	if (text_name(text, "name", NULL, 0))
		return false;
	memcpy(name, text, strlen(text));
	return true;
}

static bool get_optional_uuid(const json_t *req, const char *key, struct xbd_uuid *uuid)
{
	return !json_object_get(req, key) || !xbd_uuid_parse(get_text(req, key), uuid);
}

static bool parse_create(const json_t *req, struct ledger_change *c)
{
	struct ledger_create *create = container_of(c, struct ledger_create, change);

	create->time_ns = (uint64_t)json_integer_value(json_object_get(req, "time_ns"));
	create->flags =
		json_is_true(json_object_get(req, "scheduled")) ? XBD_SNAPSHOT_SCHEDULED : 0;
	return get_name(req, "name", create->name) &&
	       get_optional_uuid(req, "group", &create->group) &&
	       get_optional_uuid(req, "snapshot", &create->snapshot);
}

static bool parse_delete(const json_t *req, struct ledger_change *c)
{
	struct ledger_delete *d = container_of(c, struct ledger_delete, change);

	return get_name(req, "name", d->name) && get_optional_uuid(req, "snapshot", &d->snapshot);
}

static void describe_delete(const struct ledger_change *c, json_t *reply)
{
	const struct ledger_delete *d = (const void *)c;

	json_object_set_new(reply, "hidden", json_boolean(d->is_hidden));
}

static bool parse_hold(const json_t *req, struct ledger_change *c)
{
	struct ledger_tag *h = container_of(c, struct ledger_tag, change);

	return get_name(req, "name", h->name) && get_name(req, "tag", h->tag);
}

static bool parse_keys(const json_t *req, struct ledger_change *c)
{
	struct xbd_book_keys *keys = &container_of(c, struct ledger_keys, change)->keys;

	return text_hex(get_text(req, "keys"), (uint8_t *)keys, sizeof(*keys)) == sizeof(*keys);
}

static bool parse_discard(const json_t *req, struct ledger_change *c)
{
	container_of(c, struct ledger_discard, change)->has_clones =
		!json_is_false(json_object_get(req, "has_clones"));
	return true;
}

static bool parse_mirror(const json_t *req, struct ledger_change *c)
{
	struct ledger_mirror *m = container_of(c, struct ledger_mirror, change);

	m->access = (enum mirror_access)json_integer_value(json_object_get(req, "access"));
	return m->access <= MIRROR_REPLACE && mirror_record_unpack(req, &m->record);
}

static void describe_mirror(const struct ledger_change *c, json_t *reply)
{
	const struct ledger_mirror *m = (const void *)c;

	mirror_record_pack(&m->record, reply);
}

static const struct request_kind {
	const char *name;
	const struct ledger_kind *kind;
	bool (*parse)(const json_t *req, struct ledger_change *c);	/* may be NULL */
	void (*describe)(const struct ledger_change *c, json_t *reply); /* may be NULL */
} kinds[] = {
	{"create", &ledger_create_kind, parse_create, NULL},
	{"create-in-group", &ledger_create_kind, parse_create, NULL},
	{"delete", &ledger_delete_kind, parse_delete, describe_delete},
	{"delete-unheld", &ledger_delete_kind, parse_delete, describe_delete},
	{"hold", &ledger_hold_kind, parse_hold, NULL},
	{"release", &ledger_release_kind, parse_hold, NULL},
	{"keys", &ledger_keys_kind, parse_keys, NULL},
	{"prune-keys", &ledger_prune_keys_kind, NULL, NULL},
	{"discard", &ledger_discard_kind, parse_discard, NULL},
	{"mirror", &ledger_mirror_kind, parse_mirror, describe_mirror},
	{"pin", &ledger_pin_kind, volume_parse_pin, NULL},
	{"unpin", &ledger_unpin_kind, volume_parse_pin, NULL},
	{"base", &ledger_set_base_kind, volume_parse_base, NULL},
	{"rollback", &ledger_rollback_kind, volume_parse_rollback, NULL},
	{"flatten", &ledger_flatten_kind, volume_parse_flatten, volume_describe_flatten},
	{"retire", &ledger_retire_kind, volume_parse_flatten, volume_describe_flatten},
};

/* Nothing may copy for a closed volume, so a rollback that extends a chain gets time for that. */
static bool is_copying_back(const struct volume *vol, const struct ledger_change *c)
{
	return c->kind == &ledger_rollback_kind &&
	       ((const struct ledger_rollback *)c)->base.depth > SHORT_CHAIN &&
	       volume_now(vol) - c->since_ns < COPY_NS &&
	       co_base_status(vol->co).flatten == -EINPROGRESS;
}

/* An opening for maintenance ends with the reply, and the stores must have freed their space. */
static bool is_settling(const struct volume *vol, const struct ledger_change *c)
{
	return vol->cfg->opener == OPEN_MAINTENANCE && volume_now(vol) - c->since_ns < SETTLE_NS &&
	       (!ledger_is_idle(vol->ledger) || co_is_syncing_cuts(vol->co) ||
		is_copying_back(vol, c));
}

static json_t *describe_change(const struct volume *vol, const struct request_kind *k,
			       const struct ledger_change *c)
{
	json_t *reply;

	if (!c || c->res == -EINPROGRESS || is_settling(vol, c))
		return json_pack("{s:b}", "done", false);
	reply = json_pack("{s:b, s:i, s:s, s:I}", "done", true, "result", c->res, "why", c->why,
			  "take_us", (json_int_t)(c->take_ns / NS_US));
	if (k->describe && !c->res)
		k->describe(c, reply);
	return reply;
}

/* Only the first phase starts the change: a successor of its owner has not paused for it. */
static json_t *steer_group(struct volume *vol, const struct request_kind *k,
			   const struct ledger_change *request, enum group_phase phase)
{
	const struct ledger_change *c =
		phase == GROUP_ANNOUNCE ? ledger_submit(vol->ledger, volume_now(vol), request)
					: ledger_find_change(vol->ledger, request);

	if (!c)
		return json_pack("{s:b, s:i}", "done", true, "result", -EAGAIN);
	if (ledger_steer_group(vol->ledger, volume_now(vol), c, phase) || phase == GROUP_CANCEL)
		return json_pack("{s:b}", "done", true);
	return describe_change(vol, k, c);
}

static int sync_host(struct volume *vol, const json_t *req, const struct ledger_change *c)
{
	const json_int_t ms = json_integer_value(json_object_get(req, "sync_ms"));

	return ms > 0 && vol->ops->sync ? vol->ops->sync(vol->ctx, &c->id, (uint64_t)ms) : 0;
}

static json_t *submit_change(struct volume *vol, const struct request_kind *k, const json_t *req)
{
	struct ledger_change *c = calloc(1, k->kind->size);
	json_t *reply, *phase = json_object_get(req, "phase");
	int unsynced = 0;

	if (!c)
		return NULL;
	c->kind = k->kind;
	loop_update_clock(vol->loop);
	if (xbd_uuid_parse(get_text(req, "id"), &c->id) || (k->parse && !k->parse(req, c)))
		reply = json_pack("{s:s}", "error", "the request is not valid");
	else if ((unsynced = sync_host(vol, req, c)) == -EINPROGRESS)
		reply = json_pack("{s:b}", "done", false);
	else if (phase)
		reply = steer_group(vol, k, c, (enum group_phase)json_integer_value(phase));
	else
		reply = describe_change(vol, k, ledger_submit(vol->ledger, volume_now(vol), c));
	if (unsynced == -ETIMEDOUT)
		json_object_set_new(reply, "unsynced", json_true());
	volume_wake(vol);
	free(c);
	return reply;
}

/* A command that misses its result repeats the change with the next owner, where it may fail. */
static json_t *note_reply(struct volume *vol, json_t *reply)
{
	bool is_pending = json_is_false(json_object_get(reply, "done"));

	/* The last reply is sent in the next loop iteration. */
	vol->poll_due_at = volume_now(vol) + (is_pending ? NS_S : NS_MS);
	return reply;
}

/* The command's own check is older than this opening. NULL = the change may start. */
static json_t *check_last_user(const struct volume *vol, const json_t *req)
{
	if (strcmp(get_text(req, "change"), "rollback") ||
	    !json_is_true(json_object_get(req, "if_closed")) || co_use_is_own(vol->co))
		return NULL;
	if (!co_is_serving(vol->co))
		return json_pack("{s:b}", "done", false);
	return json_pack("{s:b, s:i, s:s}", "done", true, "result", -EHOSTDOWN, "why",
			 "its last host has not closed it: add --force if its clients are gone");
}

json_t *volume_handle_book(void *ctx, const json_t *req)
{
	const char *change = get_text(req, "change");
	struct volume *vol = ctx;
	struct xbd_uuid uuid;

	if (xbd_uuid_parse(get_text(req, "volume"), &uuid) || !uuid_equal(&uuid, &vol->cfg->uuid))
		return json_pack("{s:s}", "error",
				 "this export serves another volume of that name");
	if (!vol->co || vol->stands_by || co_is_fenced(vol->co))
		return json_pack("{s:b, s:i}", "done", true, "result", -XBD_EFENCED);
	vol->is_displaced |= !strcmp(change, "displace");
	if (!change[0] || !strcmp(change, "displace"))
		return json_pack("{s:b}", "done", true);
	for (size_t i = 0; i < sizeof(kinds) / sizeof(*kinds); i++)
		if (!strcmp(change, kinds[i].name))
			return note_reply(vol, GUARD(OWNER_CHECKS_CLOSE, check_last_user(vol, req))
						       ?: submit_change(vol, &kinds[i], req));
	return json_pack("{s:b, s:i, s:s}", "done", true, "result", -EOPNOTSUPP, "why",
			 "its export runs an older version of xbd: upgrade and restart it");
}

static bool is_read_error(int state)
{
	return state && state != -EAGAIN && state != -XBD_EFENCED;
}

static const char *describe_error(int state)
{
	return state == -XBD_EFORMAT ? "its format is not supported by this version"
				     : xbd_strerror(state);
}

json_t *volume_describe_book(const struct volume *vol)
{
	int state = ledger_state(vol->ledger), n = 0;
	struct co_counters counters;
	uint64_t newest = 0;

	for (uint32_t i = 0, no; (no = ledger_snapshot_at(vol->ledger, i)); i++) {
		const struct xbd_book_snapshot *s = ledger_get(vol->ledger, no);

		if (s->flags & XBD_SNAPSHOT_HIDDEN)
			continue;
		n++;
		newest = max_u64(newest, s->time_ns / NS_S);
	}
	co_counters(vol->co, &counters);
	return json_pack("{s:i, s:I, s:I, s:I, s:b, s:s}", "snapshots", n, "newest",
			 (json_int_t)newest, "take_us",
			 (json_int_t)(ledger_take_ns(vol->ledger) / NS_US), "repaired",
			 (json_int_t)(counters.kept_repairs * XBD_BLOCK_SIZE), "busy",
			 !ledger_is_idle(vol->ledger) || co_is_syncing_cuts(vol->co), "error",
			 is_read_error(state) ? describe_error(state) : "");
}

/* An export leaves a secondary, because the mirror has to open it. */
static void follow_mirror(struct volume *vol)
{
	const struct xbd_book_mirror *m = ledger_get_mirror(vol->ledger);

	vol->blk.fences_new = m && m->role != XBD_ROLE_PRIMARY && !vol->cfg->receives;
	if (m && xbd_mirror_is_copy(m) && !vol->cfg->program &&
	    vol->cfg->opener != OPEN_MAINTENANCE)
		vol->leave_at = vol->leave_at ?: volume_now(vol) + REPLY_NS;
}

void volume_run_ledger(struct volume *vol)
{
	int state;

	volume_give_way(vol);
	vol->has_input |= ledger_tick(vol->ledger, volume_now(vol));
	if (vol->book_generation == ledger_generation(vol->ledger))
		return;
	vol->book_generation = ledger_generation(vol->ledger);
	follow_mirror(vol);
	volume_offer_space(vol);
	volume_gate_follow_book(vol);
	state = ledger_state(vol->ledger);
	if (state == vol->book_state)
		return;
	vol->book_state = state;
	if (is_read_error(state))
		volume_log_warn(vol, "%s",
				FINDING_LINE(BOOK_UNREADABLE, .reason = describe_error(state)));
}
