/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/pins.h"

#include "base/guard.h"
#include "base/json_text.h"
#include "control/query/ancestry.h"
#include "control/query/daemons.h"
#include "control/query/holdings.h"
#include "control/query/revision.h"
#include "control/query/view.h"
#include "sys/io/clock.h"
#include "ops/volume/delete.h"

#define ASK_TIMEOUT_MS 1000u
#define STALL_MS       120000u
#define NOTE_MS	       10000
#define BASE_WAIT_MS   30000

/* --- waiting for the owner's copies --- */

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
	json_auto_t *all = NULL;
	int err = claim_take(r->cl, &(struct claim){CLAIM_BOOK, v->uuid}, 0);

	if (!err)
		r->locked = v->uuid;
	if (err != -ERR_LOCKED || claims_load(r->cl, &all))
		return err;
	return claims_find(all, &(struct claim){CLAIM_STEP, v->uuid}) ? err : 0;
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

/* --- pins that were lost with their disks --- */

static int restore_pin(struct owner *r, const struct meta_volume *parent,
		       const struct pin_list *pins, const struct meta_volume *clone)
{
	struct ancestry a;
	int err;

	FOR_EACH (pin, *pins)
		if (uuid_equal(&pin->clone, &clone->uuid))
			return 0;
	if (!ancestry_read(r->cl, r->nodes, clone, &a) && !a.origin.magic)
		return 0;
	err = owner_change(r, parent, "pin",
			   json_pack("{s:s, s:s}", "clone", UUID_TEXT(&clone->uuid), "snapshot",
				     UUID_TEXT(&clone->origin.id)),
			   NULL);
	/* The clone may have been deleted or flattened meanwhile. */
	return err == -XBD_ENOTFOUND ? 0 : err ?: ancestry_note(r->cl, clone);
}

int pins_restore(struct owner *r, const struct meta_volume *v)
{
	AUTO(meta_volumes) all = {0};
	struct pin_list pins = {0};
	int err;

	if (!ancestry_may_lack_pins(r->cl, r->nodes, v))
		return 0;
	err = cluster_list_volumes(r->cl, &all) ?: ancestry_read_pins(r->cl, r->nodes, v, &pins);
	FOR_EACH (clone, all)
		if (err >= 0 && uuid_equal(&clone->origin.volume, &v->uuid))
			err = restore_pin(r, v, &pins, clone);
	free(pins.at);
	return err < 0 ? err : 0;
}

/* --- the review of one volume --- */

struct review {
	struct owner *r;
	struct xbd_uuid uuid, parent; /* zero = it has none */
	bool waits, force;
	struct meta_volumes all;
	bool is_gone, is_released; /* out: the volume; its pin in a hidden parent */
	bool is_stale; /* out: another command has deleted or renamed it since `all` was read */
};

/* Fails at once if a change of the volume would have to wait for its nodes or its last owner. */
static int check_ready(struct review *w, const struct xbd_uuid *uuid)
{
	const struct meta_volume *v = ancestry_find(w->all.at, w->all.n, uuid);
	struct owner *r = w->r;
	AUTO(copies) c = {0};
	int err;

	if (!v || w->waits || r->cl->is_manager)
		return 0;
	err = copies_ask(&c, r->cl, r->nodes, v) ?: copies_check_free(&c, r->cl);
	return err == -EBUSY && !meta_is_hidden(v) ? 0 : err;
}

/* Does a store hold data of a volume that nobody has deleted? Then the metadata is too old. */
static int is_alive(struct owner *r, const struct xbd_uuid *uuid)
{
	struct meta_intent purge;
	AUTO(holdings) h = {0};
	int res = intent_find(r->cl, INTENT_PURGE, uuid, &purge);

	if (res < 0 || (res && !purge.number))
		return res < 0 ? res : 0;
	res = holdings_ask(&h, r->cl, r->nodes, NULL, ASK_TIMEOUT_MS)
		      ?: holdings_have(&h, uuid, true);
	return res;
}

/* Freeing space can wait, so it never fences the parent's owner. */
static int unpin(struct owner *r, const struct meta_volume *parent, const struct xbd_uuid *clone)
{
	bool before = r->keeps_owner;
	int err;

	r->keeps_owner = GUARD(UNPIN_KEEPS_OWNER, true);
	err = GUARD(UNPIN_PAUSE, manager_check_pause(r->cl));
	if (!err)
		err = owner_change(r, parent, "unpin",
				   json_pack("{s:s}", "clone", UUID_TEXT(clone)), NULL);
	r->keeps_owner = before;
	if (!err && r->cl->is_manager)
		cluster_note(r->cl, "released the reference of clone %s to volume %s",
			     UUID_TEXT(clone), parent->name);
	return err;
}

static int unpin_unknown(struct review *w, const struct meta_volume *v)
{
	struct pin_list pins;
	int err = ancestry_read_pins(w->r->cl, w->r->nodes, v, &pins);

	for (size_t i = 0; err >= 0 && i < pins.n; i++)
		if (!ancestry_find(w->all.at, w->all.n, &pins.at[i].clone))
			err = GUARD(FORCE_KEEPS_LIVE_CLONE, is_alive(w->r, &pins.at[i].clone))
				      ?: unpin(w->r, v, &pins.at[i].clone);
	free(pins.at);
	return err < 0 ? err : 0;
}

/* The review held no lock, so a clone may have got its base since. */
static int remove_volume(struct review *w, const struct meta_volume *v, const char *why)
{
	struct ancestry a = {0};
	struct op op;
	int res = op_begin(&op, w->r->cl, v->name, OP_STEP | OP_EDIT | OP_NODES);

	w->is_stale = res == -XBD_ENOTFOUND || (!res && !uuid_equal(&op.v.uuid, &v->uuid));
	if (!res && !meta_is_hidden(v))
		res = ancestry_read(op.cl, &op.nodes, v, &a);
	if (!res && !a.has_head && !w->is_stale) {
		res = GUARD(REMOVAL_PAUSE, manager_check_pause(op.cl));
		res = res ?: delete_locked(&op, DELETE_FORCE | DELETE_SNAPSHOTS);
		w->is_gone = !res;
	}
	if (w->is_gone)
		cluster_note(op.cl, "freed volume %s: %s", v->name, why);
	return op_end(&op, res > 0 || res == -XBD_ENOTFOUND ? 0 : res);
}

static int set_thin(struct meta_volume *v, void *unused)
{
	v->thin = true;
	return 1;
}

/* It is never written again, so it also stops counting with its full size. */
static int trim_hidden(struct owner *r, const struct meta_volume *v)
{
	int err = GUARD(TRIM_PAUSE, manager_check_pause(r->cl)) ?: pins_restore(r, v);

	if (!err && r->cl->is_manager)
		cluster_note(r->cl, "freeing the data of volume %s that no clone needs", v->name);
	if (!err && !v->thin)
		err = cluster_edit_volume(r->cl, v->name, set_thin, NULL);
	return err ?: await_change(r, v, "retire", json_object());
}

static int review_hidden(struct review *w, const struct meta_volume *v, struct ancestry *a)
{
	struct owner *r = w->r;
	int res = (w->force ? unpin_unknown(w, v) : 0) ?: ancestry_is_pinned(r->cl, r->nodes, v);

	if (res <= 0)
		return res ?: remove_volume(w, v, "no clone needs it any more");
	res = ancestry_is_trimmed(r->cl, r->nodes, v) ?: trim_hidden(r, v);
	return res < 0 ? res : ancestry_read(r->cl, r->nodes, v, a);
}

/* An owner that was stopped may have left a base that nothing names. The next one frees it. */
static bool has_unused_origin(struct owner *r, const struct meta_volume *v,
			      const struct ancestry *a)
{
	AUTO(book_blocks) book = {0};

	if (!a->origin.magic || a->has_base || book_read_snapshots(r->cl, r->nodes, v, &book))
		return false;
	FOR_EACH (b, book)
		if (b->snapshot.base)
			return false;
	return true;
}

static int review_visible(struct review *w, const struct meta_volume *v, struct ancestry *a)
{
	struct owner *r = w->r;
	bool keeps_owner = r->keeps_owner;
	int err = ancestry_read(r->cl, r->nodes, v, a);

	if (!err && meta_is_clone(v) && !a->has_head)
		return remove_volume(w, v, "its cloning was interrupted");
	if (err || !(a->flags & XBD_HEAD_FLATTENS ? r->cl->is_manager : has_unused_origin(r, v, a)))
		return err;
	r->keeps_owner = true;
	err = pins_await_copy(r, v);
	r->keeps_owner = keeps_owner;
	if (err == -EBUSY || err == -ERR_LOCKED)
		return 0;
	return err ?: ancestry_read(r->cl, r->nodes, v, a);
}

static int clear_origin(struct meta_volume *v, void *uuid)
{
	if (!uuid_equal(&v->uuid, uuid))
		return 0;
	v->origin = (struct meta_origin){0};
	return 1;
}

/* v is NULL if the volume is gone. */
static int release_parent(struct review *w, const struct meta_volume *v)
{
	const struct meta_volume *parent = ancestry_find(w->all.at, w->all.n, &w->parent);
	struct cluster *cl = w->r->cl;
	int err = check_ready(w, &w->parent);

	if (!err && parent)
		err = pins_restore(w->r, parent) ?: unpin(w->r, parent, &w->uuid);
	w->is_released = parent && (meta_is_hidden(parent) || meta_is_clone(parent));
	if (!err && w->is_released)
		err = ancestry_note(cl, parent);
	return err || !v ? err : cluster_edit_volume(cl, v->name, clear_origin, &w->uuid);
}

static int review_listed(struct review *w)
{
	const struct meta_volume *v = ancestry_find(w->all.at, w->all.n, &w->uuid);
	struct cluster *cl = w->r->cl;
	struct ancestry a = {0};
	int err = 0;

	if (v) {
		w->parent = meta_is_clone(v) ? v->origin.volume : w->parent;
		err = meta_is_hidden(v) ? review_hidden(w, v, &a) : review_visible(w, v, &a);
	} else {
		if (!uuid_zero(&w->parent))
			err = check_ready(w, &w->parent)
				      ?: GUARD(REVIEW_KEEPS_LIVE_CLONE, is_alive(w->r, &w->uuid));
		w->is_gone = !err;
	}
	if (err > 0)
		return cluster_fail(cl, -ERR_METADATA_OUTDATED,
				    "its stores hold it, but the metadata does not: run \"xbd meta "
				    "rebuild\"");
	if (!err && !uuid_zero(&w->parent) &&
	    (w->is_gone || (a.has_head && !GUARD(PIN_WHILE_NEEDED, a.origin.magic))))
		err = release_parent(w, w->is_gone ? NULL : v);
	/* That command may still fail to remove the pin: then the intent is all that names it. */
	if (err || w->is_stale || (a.flags & XBD_HEAD_FLATTENS && !w->is_gone))
		return err;
	err = cluster_result(cl, meta_intent_clear(cl->meta, INTENT_PINS, &w->uuid));
	/* A clone may have noted it during this review. */
	if (v && meta_is_hidden(v) && !w->is_gone &&
	    (ancestry_is_pinned(cl, w->r->nodes, v) <= 0 ||
	     ancestry_is_trimmed(cl, w->r->nodes, v) <= 0))
		return ancestry_note(cl, v);
	return err;
}

/*
 * Under the claim, no command is creating or renaming the volume: its absence is real. 1 = not now:
 * after an interrupted deletion it may have a hidden record and still be in use.
 */
static int list_volumes(struct review *w)
{
	struct claim claim = {CLAIM_EDIT, w->uuid};
	struct cluster *cl = w->r->cl;
	int err = GUARD(REVIEW_LOCK, claim_take(cl, &claim, w->waits ? CLAIM_WAIT_MS : 0));

	if (err)
		return err == -ERR_LOCKED && !w->waits ? 1 : err;
	err = intent_find(cl, INTENT_RENAME, &w->uuid, NULL) ?: cluster_list_volumes(cl, &w->all);
	claim_release(cl, &claim);
	return err;
}

/* It ends, because each further round follows an origin that was just cleared. */
static int review_chain(struct review w)
{
	for (;;) {
		int err = list_volumes(&w);

		if (err)
			return err < 0 ? err : 0;
		err = check_ready(&w, &w.uuid);
		err = err ?: GUARD(REVIEW_QUORUM, revision_check_quorum(w.r->cl, w.r->nodes));
		err = err ?: review_listed(&w);
		meta_volumes_free(&w.all);
		if (err || !w.is_released)
			return err;
		w = (struct review){.r = w.r, .uuid = w.parent, .waits = w.waits};
	}
}

int pins_review(struct owner *r, const struct meta_volume *v, bool force)
{
	return review_chain((struct review){r, v->uuid, v->origin.volume, true, force});
}

/* --- all volumes --- */

static void try_review(const struct review *w, const char *name)
{
	if (!process_is_stopping() && review_chain(*w))
		cluster_note(w->r->cl, "cannot clean up after volume %s yet: %s", name,
			     w->r->cl->why);
}

static void review_intents(struct owner *r)
{
	AUTO(meta_intents) all = {0};
	int err = meta_intents_load(r->cl->meta, &all);

	for (size_t i = 0; !err && i < all.n; i++) {
		struct review w = {.r = r, .uuid = all.at[i].uuid};

		if (all.at[i].kind == INTENT_PINS && !xbd_uuid_parse(all.at[i].target, &w.parent))
			try_review(&w, all.at[i].name);
	}
}

/* One read of the book, because there may be thousands of clones. */
static bool needs_review(struct owner *r, const struct meta_volume *v)
{
	struct book_query q = {.block = XBD_BOOK_HEAD, .v = v};
	struct xbd_book_head head;

	if (!v->has_book || book_read_quickly(r->cl, r->nodes, &q, 1) || !book_is_certain(&q))
		return false;
	memcpy(&head, q.data, sizeof(head));
	return meta_is_hidden(v) || head.flags || (meta_is_clone(v) && !head.base);
}

void pins_maintain(struct owner *r, bool all)
{
	AUTO(meta_volumes) volumes = {0};

	review_intents(r);
	if (!all || cluster_list_volumes(r->cl, &volumes))
		return;
	FOR_EACH (v, volumes)
		if (!process_is_stopping() && needs_review(r, v))
			try_review(&(struct review){r, v->uuid, v->origin.volume}, v->name);
}
