/* SPDX-License-Identifier: BSD-2-Clause */
/* Has the owner copy or free a volume's data, and waits for the end. */
#include "base/guard.h"
#include "base/json_text.h"
#include "control/query/daemons.h"
#include "control/query/take_over.h"
#include "sys/io/clock.h"
#include "ops/volume/pins.h"

#define STALL_MS     120000u
#define NOTE_MS	     10000
#define BASE_WAIT_MS 30000

static int await_progress(struct cluster *cl, const struct meta_volume *v, const json_t *reply,
			  struct deadline *d)
{
	int err = (int)daemon_number(reply, "stopped_by");

	if (err == -XBD_ECORRUPT)
		return cluster_fail(
			cl, err,
			"flattening of volume %s cannot finish: %s; overwrite the ranges that "
			"\"xbd status\" lists, or run \"xbd volume flatten %s --lost-as-zeroes\"",
			v->name, get_text(reply, "lost"), v->name);
	if (err)
		return cluster_fail(
			cl, err,
			"flattening of volume %s has stopped, and its owner retries it: %s",
			v->name,
			err == -ENOSPC ? "its stores are full, except for the space reserved for "
					 "clients; see \"xbd df\""
			: err == -EIO  ? "a block is unreadable; see \"xbd status\""
				       : xbd_strerror(err));
	if (daemon_number(reply, "waited_ms") > BASE_WAIT_MS)
		return cluster_fail(cl, -ETIMEDOUT,
				    "flattening of volume %s waits for the nodes of its base, and "
				    "continues when they are back: see \"xbd status\"",
				    v->name);
	err = cluster_wait(cl, d);
	if (err != -ETIMEDOUT)
		return err;
	return cluster_fail(cl, -ERR_STALLED, "volume %s makes no progress: see \"xbd status\"",
			    v->name);
}

/* A deletion or a rename holds both locks, and needs the volume closed: the manager gives way. */
static int lock_or_give_way(struct owner *r, const struct meta_volume *v)
{
	struct deadline d = {STALL_MS};
	int err;

	while ((err = claim_take(r->cl, &(struct claim){CLAIM_BOOK, v->uuid}, 0)) == -ERR_LOCKED) {
		json_auto_t *all = NULL;

		if (claims_load(r->cl, &all) ||
		    claims_find(all, &(struct claim){CLAIM_STEP, v->uuid}))
			return err;
		if (!GUARD(GIVES_WAY_WHILE_WAITING, true))
			return 0;
		if (cluster_wait(r->cl, &d))
			return err;
	}
	if (!err)
		r->locked = v->uuid;
	return err;
}

/* Other commands may use the opening meanwhile. An export needs no manager to go on. */
static int await_change(struct owner *r, const struct meta_volume *v, const char *change,
			json_t *first_args)
{
	json_auto_t *args = first_args;
	struct deadline d = {STALL_MS};
	int64_t noted_ms = clock_now_ms(), position = 0;
	bool goes_on = true;
	int err = 0;

	owner_hold(r);
	while (!err && goes_on) {
		json_auto_t *reply = NULL;

		err = owner_change(r, v, change, json_copy(args), &reply);
		json_object_del(args, "retry");
		if (!uuid_zero(&r->locked))
			claim_release(r->cl, &(struct claim){CLAIM_BOOK, v->uuid});
		r->locked = (struct xbd_uuid){0};
		goes_on = !err && !daemon_true(reply, "ended") &&
			  (r->maintenance.pid || !r->cl->is_manager);
		if (position != daemon_number(reply, "position"))
			deadline_note_progress(&d);
		position = daemon_number(reply, "position");
		if (goes_on)
			err = await_progress(r->cl, v, reply, &d);
		if (goes_on && !err && r->cl->is_manager)
			err = lock_or_give_way(r, v);
		if (goes_on && !r->cl->is_manager && clock_now_ms() >= noted_ms + NOTE_MS) {
			noted_ms = clock_now_ms();
			cluster_note(r->cl, "volume %s: at %s of %s", v->name,
				     SIZE_TEXT((uint64_t)position), SIZE_TEXT(v->size));
		}
	}
	owner_release(r);
	return err;
}

/* An export that restarts closes the volume too, and its clients reconnect. */
static bool was_just_closed(const struct copies *c)
{
	for (const struct copy *one = c->of[0]; one < c->of[0] + XBD_SLOTS; one++)
		if (one->held && one->closed && one->quiet_ms < TAKE_OVER_SILENCE_MS)
			return true;
	return false;
}

static int check_closed(struct owner *r, const struct meta_volume *v)
{
	struct meta_intent silent;
	AUTO(copies) c = {0};
	int err = copies_ask(&c, r->cl, r->nodes, v)
			  ?: cluster_get_intent(r->cl, INTENT_SILENT, &v->uuid, &silent);

	if (err)
		return err;
	if (GUARD(FLATTEN_AWAITS_OWNER,
		  take_over_was_left_open(&c) &&
			  !take_over_is_idle(r->cl, r->nodes, v, UINT32_MAX)) ||
	    GUARD(FLATTEN_AWAITS_SILENT,
		  silent.version && take_over_is_idle(r->cl, r->nodes, v, silent.silent.epoch)))
		return cluster_fail(r->cl, -EHOSTDOWN,
				    "the last owner of volume %s has not closed it, and flattening "
				    "would fence its clients: export the volume again",
				    v->name);
	if (GUARD(FLATTEN_AWAITS_RESTART,
		  was_just_closed(&c) && !take_over_is_idle(r->cl, r->nodes, v, UINT32_MAX)))
		return cluster_fail(
			r->cl, -EAGAIN,
			"volume %s has just been closed, and its export may be restarting",
			v->name);
	return 0;
}

int pins_check_no_client_waits(struct owner *r, const struct meta_volume *v)
{
	struct daemon_status *status = NULL;
	int err = owner_find(r, v, &status);

	if (!err && !status)
		err = owner_await_free(r, v) ?: check_closed(r, v);
	status_free(status);
	return err;
}

int pins_flatten(struct owner *r, const struct meta_volume *v, bool zeroes_lost)
{
	return await_change(r, v, "flatten",
			    json_pack("{s:b, s:b}", "retry", true, "lost_as_zeroes", zeroes_lost));
}

int pins_await_copy(struct owner *r, const struct meta_volume *v)
{
	return await_change(r, v, "flatten",
			    json_pack("{s:b, s:b}", "retry", true, "resume", true));
}

int pins_free_unpinned(struct owner *r, const struct meta_volume *v)
{
	XBD_ASSERT(meta_is_hidden(v));
	return await_change(r, v, "retire", json_object());
}
