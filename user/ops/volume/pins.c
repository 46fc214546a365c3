/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/pins.h"

#include "base/guard.h"
#include "control/query/ancestry.h"
#include "control/query/holdings.h"
#include "control/query/receiving.h"
#include "control/query/revision.h"
#include "ops/next_step.h"
#include "ops/volume/delete.h"

#define ASK_TIMEOUT_MS 1000u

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
	return err == -XBD_ENOTFOUND ? 0 : err ?: intent_request_review(r->cl, clone);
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
	struct meta_intent intent; /* as it was before `all` was read */
	struct review_result result;
	bool is_released; /* out: its pin in a hidden parent */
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
static int query_alive(struct owner *r, const struct xbd_uuid *uuid, enum fact *is_alive)
{
	struct meta_intent purge;
	AUTO(holdings) h = {0};
	int err = cluster_get_intent(r->cl, INTENT_PURGE, uuid, &purge);

	*is_alive = FACT_NO;
	if (err || (purge.version && !purge.purge.only_unopened))
		return err;
	err = holdings_ask(&h, r->cl, r->nodes, NULL, ASK_TIMEOUT_MS);
	*is_alive = fact_of(!err && holdings_have(&h, uuid, true));
	return err;
}

/* Freeing space can wait, so it never fences the parent's owner. */
static int unpin(struct owner *r, const struct meta_volume *parent, const struct xbd_uuid *clone)
{
	bool before = r->keeps_owner;
	int err;

	r->keeps_owner = GUARD(UNPIN_KEEPS_OWNER, true);
	err = owner_change(r, parent, "unpin", json_pack("{s:s}", "clone", UUID_TEXT(clone)), NULL);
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

	for (size_t i = 0; err >= 0 && i < pins.n; i++) {
		enum fact is_alive;

		if (ancestry_find(w->all.at, w->all.n, &pins.at[i].clone))
			continue;
		err = query_alive(w->r, &pins.at[i].clone, &is_alive);
		if (!err && !GUARD(FORCE_KEEPS_LIVE_CLONE, is_alive == FACT_YES))
			err = unpin(w->r, v, &pins.at[i].clone);
	}
	free(pins.at);
	return err < 0 ? err : 0;
}

/* The review held no lock, so a clone may have got its base since. */
static int remove_volume(struct review *w, const struct meta_volume *v)
{
	struct review_result *out = &w->result;
	bool is_hidden = false;
	struct ancestry a = {0};
	struct op op;
	int err = op_begin(&op, w->r->cl, v->name, OP_STEP | OP_EDIT | OP_NODES);

	XBD_ASSERT(meta_is_hidden(v) || meta_is_clone(v));
	out->is_stale = err == -XBD_ENOTFOUND || (!err && !uuid_equal(&op.v.uuid, &v->uuid));
	if (!err && !meta_is_hidden(v))
		err = ancestry_read(op.cl, &op.nodes, v, &a);
	if (!err && !a.has_head && !out->is_stale) {
		err = delete_locked(&op, DELETE_FORCE | DELETE_SNAPSHOTS, &is_hidden);
		out->is_gone = !err && !is_hidden;
	}
	if (out->is_gone)
		cluster_note(op.cl, "freed volume %s: %s", v->name,
			     meta_is_hidden(v) ? "no clone needs it any more"
					       : "its cloning was interrupted");
	return op_end(&op, err == -XBD_ENOTFOUND ? 0 : err);
}

static int set_thin(struct commit *c, struct meta_volume *v, void *unused)
{
	v->thin = true;
	commit_put_volume(c, v);
	return 0;
}

/* It is never written again, so it also stops counting with its full size. */
static int trim_hidden(struct owner *r, const struct meta_volume *v)
{
	const struct commit base = {.cl = r->cl, .nodes = r->nodes};
	int err = pins_restore(r, v);

	XBD_ASSERT(meta_is_hidden(v));
	if (!err && r->cl->is_manager)
		cluster_note(r->cl, "freeing the data of volume %s that no clone needs", v->name);
	if (!err && !v->thin)
		err = commit_edit_volume(&base, v->name, set_thin, NULL);
	return err ?: pins_free_unpinned(r, v);
}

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

static int take_fact(int res, enum fact *fact)
{
	*fact = fact_of(res > 0);
	return res < 0 ? res : 0;
}

static int choose_step(struct review *w, const struct meta_volume *v, struct ancestry *a,
		       enum review_step *step)
{
	struct owner *r = w->r;
	struct review_found f = {.record = RECORD_NONE,
				 .has_parent = !uuid_zero(&w->parent),
				 .by_manager = r->cl->is_manager};
	int err = 0;

	if (v && meta_is_hidden(v)) {
		f.record = RECORD_HIDDEN;
		err = w->force ? unpin_unknown(w, v) : 0;
	} else if (v) {
		err = ancestry_read(r->cl, r->nodes, v, a);
		f.record = RECORD_VISIBLE;
		f.has_parent = meta_is_clone(v);
		f.has_head = a->has_head;
		f.flattens = a->flags & XBD_HEAD_FLATTENS;
	}
	while (!err) {
		*step = review_next(&f);
		if (*step == REVIEW_QUERY_STORES)
			err = check_ready(w, &w->parent) ?: query_alive(r, &w->uuid, &f.is_alive);
		else if (*step == REVIEW_QUERY_PINS)
			err = take_fact(ancestry_is_pinned(r->cl, r->nodes, v), &f.is_pinned);
		else if (*step == REVIEW_QUERY_TRIMMED)
			err = take_fact(ancestry_is_trimmed(r->cl, r->nodes, v), &f.is_trimmed);
		else if (*step == REVIEW_QUERY_ORIGIN)
			f.has_unused_origin = fact_of(has_unused_origin(r, v, a));
		else
			break;
	}
	return err;
}

/* A volume that is in use finishes the copy by itself. The manager starts that of a weak clone. */
static int await_copy(struct review *w, const struct meta_volume *v, struct ancestry *a)
{
	struct owner *r = w->r;
	bool keeps_owner = r->keeps_owner;
	int err = 0;

	r->keeps_owner = true;
	if (a->flags & XBD_HEAD_FLATTENS && ancestry_find_weakest(w->all.at, w->all.n, v))
		err = GUARD(REVIEW_AWAITS_OWNER, pins_check_no_client_waits(r, v));
	err = err ?: pins_await_copy(r, v);
	r->keeps_owner = keeps_owner;
	if (err == -EBUSY || err == -ERR_LOCKED)
		return 0;
	return err ?: ancestry_read(r->cl, r->nodes, v, a);
}

static int take_step(struct review *w, const struct meta_volume *v, struct ancestry *a,
		     enum review_step step)
{
	struct owner *r = w->r;
	int err;

	if (step == REVIEW_REFUSE)
		return cluster_fail(r->cl, -ERR_METADATA_OUTDATED,
				    "its stores hold it, but the metadata does not: run \"xbd meta "
				    "rebuild\"");
	w->result.is_gone = step == REVIEW_GONE;
	if (step == REVIEW_GONE)
		return 0;
	XBD_ASSERT(v);
	if (step == REVIEW_REMOVE)
		return remove_volume(w, v);
	if (step == REVIEW_AWAIT_COPY)
		return await_copy(w, v, a);
	err = step == REVIEW_TRIM ? trim_hidden(r, v) : 0;
	return err || !meta_is_hidden(v) ? err : ancestry_read(r->cl, r->nodes, v, a);
}

static int clear_origin(struct commit *c, struct meta_volume *v, void *uuid)
{
	if (uuid_equal(&v->uuid, uuid)) {
		v->origin = (struct meta_origin){0};
		commit_put_volume(c, v);
	}
	return 0;
}

/* v is NULL if the volume is gone. */
static int release_parent(struct review *w, const struct meta_volume *v)
{
	const struct meta_volume *parent = ancestry_find(w->all.at, w->all.n, &w->parent);
	const struct commit base = {.cl = w->r->cl, .nodes = w->r->nodes};
	int err = check_ready(w, &w->parent);

	if (!err && parent)
		err = pins_restore(w->r, parent) ?: unpin(w->r, parent, &w->uuid);
	w->is_released = parent && (meta_is_hidden(parent) || meta_is_clone(parent));
	if (!err && w->is_released)
		err = intent_request_review(base.cl, parent);
	return err || !v ? err : commit_edit_volume(&base, v->name, clear_origin, &w->uuid);
}

/* If another command has asked for a review during this one, its intent stays. */
static int end_intent(struct review *w)
{
	struct commit c = {.cl = w->r->cl};
	int err;

	if (w->result.is_gone || !GUARD(REVIEW_SAME_INTENT, true))
		commit_clear_intent(&c, INTENT_PINS, &w->uuid);
	else if (w->intent.version)
		commit_delete_intent(&c, &w->intent);
	err = commit_apply(&c);
	return err == -XBD_ESTALE ? 0 : err;
}

static bool is_unwritten(struct owner *r, const struct meta_volume *v)
{
	struct xbd_book_receive note = {0};

	return receiving_read(r->cl, r->nodes, v, &note) >= 0 && note.is_unwritten;
}

static int review_listed(struct review *w)
{
	const struct meta_volume *v = ancestry_find(w->all.at, w->all.n, &w->uuid);
	struct review_result *out = &w->result;
	struct cluster *cl = w->r->cl;
	struct ancestry a = {0};
	enum review_step step;
	/* Before the base is read: an unwritten copy may still get one. */
	const bool may_link = v && meta_is_clone(v) && !meta_is_hidden(v) && is_unwritten(w->r, v);
	int err;

	if (v && meta_is_clone(v))
		w->parent = v->origin.volume;
	if ((err = choose_step(w, v, &a, &step)) || (err = take_step(w, v, &a, step)))
		return err;
	out->has_parent = !uuid_zero(&w->parent);
	out->has_head = a.has_head;
	out->has_origin = a.origin.magic || may_link;
	out->flattens = a.flags & XBD_HEAD_FLATTENS;
	if (review_releases_parent(out) && (err = release_parent(w, out->is_gone ? NULL : v)))
		return err;
	out->needs_more = v && meta_is_hidden(v) && !out->is_gone && !out->is_stale &&
			  (ancestry_is_pinned(cl, w->r->nodes, v) <= 0 ||
			   ancestry_is_trimmed(cl, w->r->nodes, v) <= 0);
	if (out->needs_more)
		return intent_request_review(cl, v);
	return review_ends_intent(out) ? end_intent(w) : 0;
}

/*
 * Under the claim, no command is creating or renaming the volume: its absence is real. After an
 * interrupted deletion it may have a hidden record and still be in use, so the review must wait.
 */
static int list_volumes(struct review *w, bool *must_wait)
{
	struct claim claim = {CLAIM_EDIT, w->uuid};
	struct cluster *cl = w->r->cl;
	struct meta_intent rename;
	int err = GUARD(REVIEW_LOCK, claim_take(cl, &claim, w->waits ? CLAIM_WAIT_MS : 0));

	*must_wait = err == -ERR_LOCKED && !w->waits;
	if (err)
		return *must_wait ? 0 : err;
	err = cluster_get_intent(cl, INTENT_RENAME, &w->uuid, &rename);
	*must_wait = !err && rename.version;
	if (!err && !*must_wait)
		err = cluster_get_intent(cl, INTENT_PINS, &w->uuid, &w->intent)
			      ?: cluster_list_volumes(cl, &w->all);
	claim_release(cl, &claim);
	return err;
}

/* It ends, because each further round follows an origin that was just cleared. */
static int review_chain(struct review w)
{
	for (;;) {
		bool must_wait;
		int err = list_volumes(&w, &must_wait);

		if (err || must_wait)
			return err;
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

	FOR_EACH (i, all)
		if (!err && i->kind == INTENT_PINS)
			try_review(
				&(struct review){.r = r, .uuid = i->uuid, .parent = i->pins.parent},
				i->name);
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
