/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/pins.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "cluster/ancestry.h"
#include "cluster/claim.h"
#include "cluster/daemons.h"
#include "cluster/delete.h"
#include "cluster/holdings.h"
#include "cluster/owner.h"
#include "cluster/text.h"
#include "io/clock.h"

#define ASK_TIMEOUT_MS 1000u
#define POLL_MAX_MS    200u
#define NOTE_MS	       10000
#define BASE_WAIT_MS   30000

/* --- waiting for the owner's copies --- */

static int check_progress(struct cluster *cl, const struct meta_volume *v, const json_t *reply)
{
	int err = (int)daemon_number(reply, "stopped_by");

	if (err)
		return cluster_fail(
			cl, err,
			"flattening of volume %s has stopped, and its owner retries it: %s",
			v->name,
			err == -ENOSPC ? "its stores are full; see \"xbd df\""
			: err == -EIO  ? "a block is unreadable; see \"xbd status\""
				       : xbd_strerror(err));
	if (daemon_number(reply, "waited_ms") > BASE_WAIT_MS)
		return cluster_fail(cl, -ETIMEDOUT,
				    "flattening of volume %s waits for the nodes of its base, and "
				    "continues when they are back: see \"xbd status\"",
				    v->name);
	return 0;
}

/* Other commands may use the opening meanwhile. An export needs no manager to go on. */
static int await_change(struct stepper *r, const struct meta_volume *v, const char *change)
{
	int64_t since_ms = clock_now_ms(), noted_ms = since_ms;
	bool goes_on = true;
	int err = 0;

	owner_hold(r);
	while (!err && goes_on) {
		json_t *reply;

		err = owner_change(r, v, change, json_object(), &reply);
		if (r->has_claim)
			claim_release(r->cl, &(struct claim){CLAIM_BOOK, v->uuid});
		r->has_claim = false;
		goes_on = !err && !daemon_true(reply, "ended") && (r->maintenance || !r->unasked);
		if (goes_on)
			err = *r->stop ? cluster_fail(r->cl, -EINTR, "interrupted")
				       : check_progress(r->cl, v, reply);
		if (goes_on && !r->unasked && clock_now_ms() >= noted_ms + NOTE_MS) {
			noted_ms = clock_now_ms();
			cluster_note(r->cl, "volume %s: at %s of %s", v->name,
				     SIZE_TEXT((uint64_t)daemon_number(reply, "position")),
				     SIZE_TEXT(v->size));
		}
		json_decref(reply);
		if (goes_on)
			cluster_sleep_ms(r->cl,
					 (unsigned)min_u64(step_poll_ms(since_ms), POLL_MAX_MS));
	}
	owner_release(r, v);
	return err;
}

int pins_flatten(struct stepper *r, const struct meta_volume *v)
{
	return await_change(r, v, "flatten");
}

/* --- the review of one volume --- */

struct review {
	struct stepper *r;
	struct xbd_uuid uuid, parent; /* zero = it has none */
	bool waits, force;
	struct meta_volume *all;
	size_t n;
	bool is_gone, is_released; /* out: the volume; its pin in a hidden parent */
};

/* Does a store hold data of a volume that nobody has deleted? Then the metadata is too old. */
static int is_alive(struct stepper *r, const struct xbd_uuid *uuid)
{
	struct meta_intents intents;
	struct holdings h = {0};
	int res = meta_intents_load(r->cl->meta, &intents);
	const struct meta_intent *purge = meta_intents_find(&intents, INTENT_PURGE, uuid);

	if (res)
		cluster_fail_meta(r->cl, res);
	else if (!purge || purge->number)
		res = holdings_ask(&h, r->cl, r->nodes, NULL, ASK_TIMEOUT_MS);
	for (size_t i = 0; !res && i < h.n; i++)
		res = !h.all[i].retired && h.all[i].rec.bal > 1 &&
		      uuid_equal(&h.all[i].rec.volume, uuid);
	holdings_free(&h);
	free(intents.at);
	return res;
}

/* Freeing space can wait, so it never fences the parent's owner. */
static int unpin(struct stepper *r, const struct meta_volume *parent, const struct xbd_uuid *clone)
{
	bool before = r->keeps_owner;
	int err;

	r->keeps_owner = true;
	err = owner_change(r, parent, "unpin", json_pack("{s:s}", "clone", UUID_TEXT(clone)), NULL);
	r->keeps_owner = before;
	return err;
}

static int unpin_unknown(struct review *w, const struct meta_volume *v)
{
	struct pin_list pins;
	int err = ancestry_read_pins(w->r->cl, w->r->nodes, v, &pins);

	for (size_t i = 0; err >= 0 && i < pins.n; i++)
		if (!ancestry_find(w->all, w->n, &pins.at[i].clone))
			err = is_alive(w->r, &pins.at[i].clone)
				      ?: unpin(w->r, v, &pins.at[i].clone);
	free(pins.at);
	return err < 0 ? err : 0;
}

static int remove_volume(struct review *w, const struct meta_volume *v, const char *why)
{
	struct cluster *cl = w->r->cl;
	struct meta_volume copy;
	int err = meta_volume_get(cl->meta, v->name, &copy);

	if (err)
		return err == -XBD_ENOTFOUND ? 0 : cluster_fail_meta(cl, err);
	if (uuid_equal(&copy.uuid, &v->uuid)) {
		err = volume_delete(cl, w->r->nodes, &copy, true);
		w->is_gone = !err;
	}
	if (w->is_gone)
		cluster_note(cl, "freed volume %s: %s", v->name, why);
	meta_volume_free(&copy);
	return err > 0 || err == -XBD_ENOTFOUND ? 0 : err;
}

static int review_hidden(struct review *w, const struct meta_volume *v, struct ancestry *a)
{
	struct stepper *r = w->r;
	int res = (w->force ? unpin_unknown(w, v) : 0) ?: ancestry_is_pinned(r->cl, r->nodes, v);

	if (res <= 0)
		return res ?: remove_volume(w, v, "no clone needs it any more");
	res = ancestry_read(r->cl, r->nodes, v, a);
	if (res || a->flags & XBD_HEAD_DELETED)
		return res;
	return await_change(r, v, "retire") ?: ancestry_read(r->cl, r->nodes, v, a);
}

static int review_visible(struct review *w, const struct meta_volume *v, struct ancestry *a)
{
	struct stepper *r = w->r;
	int err = ancestry_read(r->cl, r->nodes, v, a);

	if (!err && meta_is_clone(v) && !a->has_head)
		return remove_volume(w, v, "its cloning was interrupted");
	if (err || !r->unasked || !(a->flags & XBD_HEAD_FLATTENS))
		return err;
	err = pins_flatten(r, v);
	return err == -EBUSY ? 0 : err ?: ancestry_read(r->cl, r->nodes, v, a);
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
	const struct meta_volume *parent = ancestry_find(w->all, w->n, &w->parent);
	struct cluster *cl = w->r->cl;
	int err = 0;

	w->is_released = parent && (meta_is_hidden(parent) || meta_is_clone(parent));
	if (w->is_released)
		err = ancestry_note(cl, parent);
	if (!err && parent)
		err = unpin(w->r, parent, &w->uuid);
	return err || !v ? err : cluster_edit_volume(cl, v->name, clear_origin, &w->uuid);
}

static int review_listed(struct review *w)
{
	const struct meta_volume *v = ancestry_find(w->all, w->n, &w->uuid);
	struct cluster *cl = w->r->cl;
	struct ancestry a = {0};
	int err;

	if (v) {
		w->parent = meta_is_clone(v) ? v->origin.volume : w->parent;
		err = meta_is_hidden(v) ? review_hidden(w, v, &a) : review_visible(w, v, &a);
	} else {
		err = uuid_zero(&w->parent) ? 0 : is_alive(w->r, &w->uuid);
		w->is_gone = !err;
	}
	if (err > 0)
		return cluster_fail(cl, -XBD_ESTALE,
				    "its stores hold it, but the metadata does not: run \"xbd meta "
				    "rebuild\"");
	if (!err && !uuid_zero(&w->parent) && (w->is_gone || (a.has_head && !a.origin.magic)))
		err = release_parent(w, w->is_gone ? NULL : v);
	if (err || (a.flags & XBD_HEAD_FLATTENS && !w->is_gone))
		return err;
	err = meta_intent_clear(cl->meta, INTENT_PINS, &w->uuid);
	return err ? cluster_fail_meta(cl, err) : 0;
}

/* Under the claim, no command is creating or renaming the volume: its absence is real. */
static int list_volumes(struct review *w)
{
	struct claim claim = {CLAIM_EDIT, w->uuid};
	struct cluster *cl = w->r->cl;
	int err = w->waits ? claim_volume(cl, &claim, &w->uuid) : claim_take(cl, &claim, 0);

	if (err)
		return err == -EBUSY && !w->waits ? 1 : err;
	err = meta_volume_list(cl->meta, &w->all, &w->n);
	if (err)
		cluster_fail_meta(cl, err);
	claim_release(cl, &claim);
	return err;
}

static int review_chain(struct review w)
{
	for (unsigned depth = 0; depth <= XBD_BASES_DEEP; depth++) {
		int err = list_volumes(&w);

		if (err)
			return err < 0 ? err : 0;
		err = review_listed(&w);
		meta_volume_list_free(w.all, w.n);
		if (err || !w.is_released)
			return err;
		w = (struct review){.r = w.r, .uuid = w.parent, .waits = w.waits};
	}
	return 0;
}

int pins_review(struct stepper *r, const struct meta_volume *v, bool force)
{
	return review_chain((struct review){r, v->uuid, v->origin.volume, true, force});
}

/* --- all volumes --- */

static void try_review(const struct review *w, const char *name)
{
	if (!*w->r->stop && review_chain(*w))
		cluster_note(w->r->cl, "cannot clean up after volume %s yet: %s", name,
			     w->r->cl->why);
}

void pins_settle(struct stepper *r)
{
	struct meta_intents all;
	int err = meta_intents_load(r->cl->meta, &all);

	for (size_t i = 0; !err && i < all.n; i++) {
		struct review w = {.r = r, .uuid = all.at[i].uuid};

		if (all.at[i].kind == INTENT_PINS && !xbd_uuid_parse(all.at[i].target, &w.parent))
			try_review(&w, all.at[i].name);
	}
	free(all.at);
}

/* One read of the book, because there may be thousands of clones. */
static bool needs_review(struct stepper *r, const struct meta_volume *v)
{
	struct book_query q = {.block = XBD_BOOK_HEAD};
	struct xbd_book_head head;

	if (!v->has_book || book_read(r->cl, r->nodes, v, &q, 1))
		return false;
	memcpy(&head, q.data, sizeof(head));
	return meta_is_hidden(v) || head.flags || (meta_is_clone(v) && !head.base);
}

void pins_maintain(struct stepper *r, bool all)
{
	struct meta_volume *v;
	size_t n;

	pins_settle(r);
	if (!all || meta_volume_list(r->cl->meta, &v, &n))
		return;
	for (size_t i = 0; i < n && !*r->stop; i++)
		if (needs_review(r, &v[i]))
			try_review(&(struct review){r, v[i].uuid, v[i].origin.volume}, v[i].name);
	meta_volume_list_free(v, n);
}
