/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/clone.h"

#include "base/guard.h"
#include "base/minmax.h"
#include "base/plural.h"
#include "control/query/ancestry.h"
#include "control/query/view_plan.h"
#include "ops/volume/create.h"
#include "ops/volume/intents.h"
#include "ops/volume/pins.h"

/* The request for the clone's owner. The clone shares the volume key, so it gets the wrapped ones.
 */
static int describe_base(struct owner *r, const struct view_plan *source, json_t **out)
{
	const struct xbd_book_snapshot *s = &source->record.snapshot;
	char hex[2 * sizeof(struct xbd_book_keys) + 1];
	struct book_query q = {.block = XBD_BOOK_KEYS};
	uint32_t more;
	int err = source->v.encrypted ? book_read(r->cl, r->nodes, &source->v, &q, 1) : 0;

	if (err)
		return err > 0 ? -ENOTCONN : err;
	memcpy(&more, q.data + offsetof(struct xbd_book_keyring, nmore), sizeof(more));
	if (more)
		cluster_note(
			r->cl,
			"the clone gets only the current keys of volume %s; to pass on a key of an "
			"earlier stream, first add it there with \"xbd volume rekey --keep-old\"",
			source->v.name);
	text_hex_format(q.data, sizeof(struct xbd_book_keys), hex);
	*out = json_pack("{s:s, s:s, s:I, s:I, s:I, s:s*}", "parent", UUID_TEXT(&source->v.uuid),
			 "snapshot", UUID_TEXT(&s->id), "block", (json_int_t)source->record.block,
			 "size", (json_int_t)s->size, "depth",
			 (json_int_t)source->config.nsnapshots, "keys",
			 source->v.encrypted ? hex : NULL);
	return 0;
}

/* Such a clone flattens itself. */
static bool is_too_deep(const struct view_plan *source)
{
	return source->config.nsnapshots > XBD_BASES_DEEP;
}

/* Checked first, so that nothing is pinned in vain. An unfinished clone gives way. */
static int check_name(struct op *op, const char *name)
{
	int err = op_read(op, name, NULL);

	if (!err && meta_is_clone(&op->v)) {
		if (pins_review(&op->owner, &op->v, false))
			cluster_note(op->cl, "%s", op->cl->why);
		err = op_read(op, name, NULL);
	}
	if (err)
		return err == -XBD_ENOTFOUND ? 0 : err;
	return cluster_fail(op->cl, -XBD_EEXISTS, "volume %s already exists", name);
}

/* A pin goes by the snapshot's ID, which comes back if it is received again or its creation is
 * retried. The base names its record. */
static int check_pinned_record(struct op *op, const struct view_plan *source)
{
	const struct xbd_book_snapshot *s = &source->record.snapshot;
	struct book_block now = {.block = source->record.block};
	int res = book_read_blocks(op->cl, &op->nodes, &source->v, &now, 1);

	if (res < 0)
		return res;
	if (book_is_snapshot(&now) && uuid_equal(&now.snapshot.id, &s->id) &&
	    now.snapshot.size == s->size && now.snapshot.base == s->base)
		return 0;
	return res ? -ENOTCONN
		   : cluster_fail(op->cl, -XBD_ESTALE,
				  "snapshot %s@%s was replaced meanwhile: repeat this command",
				  source->v.name, s->name);
}

/*
 * The parent is not locked: its owner refuses to pin a snapshot that was deleted meanwhile. If the
 * clone's lock expires, another command may remove the pin.
 */
static int clone_once(struct op *op, const struct view_plan *source, const struct volume_request *r,
		      json_t *base)
{
	const struct xbd_book_snapshot *s = &source->record.snapshot;
	struct meta_volume like = source->v, *v = &op->v;
	struct failure first;
	int err;

	like.size = s->size;
	err = request_describe(op->cl, r, &like, v);
	err = err ?: create_register_nodes(op, r) ?: op_lock(op, CLAIM_EDIT);
	if (err)
		return err;
	v->origin = (struct meta_origin){like.uuid, s->id};
	memcpy(v->origin.snapshot, s->name, sizeof(v->origin.snapshot));
	err = intent_request_review(op->cl, v);
	err = err ?: GUARD(CLONE_PINS, pin_queue_pin(&op->owner, &source->v, &s->id, v));
	err = err ?: GUARD(CLONE_SAME_RECORD, check_pinned_record(op, source));
	err = err ?: create_locked(op, r);
	err = err ?: owner_change(&op->owner, v, "base", json_incref(base), NULL);
	err = err ?: GUARD(CLONE_LOCKS, commit_check_claims(op->cl));
	if (!err) {
		/* the manager finishes flattening if no host opens it */
		(void)(is_too_deep(source) ? intent_request_review(op->cl, v)
					   : intent_remove(op->cl, INTENT_PINS, &v->uuid));
		return 0;
	}
	first = cluster_save_failure(op->cl, err);
	(void)intent_request_review(op->cl,
				    v); /* it may have been cleared before the pin was set */
	op_unlock(op);
	(void)pins_review(&op->owner, v, false);
	return cluster_restore_failure(op->cl, &first);
}

void clone_note_redundancy(struct cluster *cl, const struct xbd_uuid *volume)
{
	AUTO(meta_volumes) all = {0};
	const struct meta_volume *v =
		cluster_list_volumes(cl, &all) ? NULL : ancestry_find(all.at, all.n, volume);
	const struct meta_volume *base = v ? ancestry_find_weakest(all.at, all.n, v) : NULL;
	unsigned clones = 0;

	if (base)
		cluster_note(cl,
			     "volume %s depends on volume %s, which has only %u replica%s: see "
			     "\"Redundancy of clones\" in xbd(7)",
			     v->name, base->name, ancestry_count_replicas(base),
			     PLURAL(ancestry_count_replicas(base)));
	FOR_EACH (clone, all)
		clones += v && !meta_is_hidden(clone) && v->replicas < clone->replicas &&
			  ancestry_find_weakest(all.at, all.n, clone) == v;
	if (clones)
		cluster_note(cl,
			     "%u clone%s of volume %s %s more replicas, and the manager flattens "
			     "such clones: see \"Redundancy of clones\" in xbd(7)",
			     clones, PLURAL(clones), v->name, PLURAL_OF(clones, "has", "have"));
}

static int make_clone(struct op *op, const struct view_plan *source, const struct volume_request *r)
{
	json_auto_t *base = NULL;
	int err = check_name(op, r->name) ?: describe_base(&op->owner, source, &base);

	if (err)
		return err;
	for (int tries = 1;; tries++) {
		err = clone_once(op, source, r, base);
		if (err != -EAGAIN || !op->v.nshards || op->v.version || tries == CREATE_TRIES)
			break;
	}
	if (!err && is_too_deep(source))
		cluster_note(op->cl,
			     "volume %s gets its own copy of the data in the background, because "
			     "the snapshot depends on %u others",
			     r->name, source->config.nsnapshots - 1);
	if (!err)
		clone_note_redundancy(op->cl, &op->v.uuid);
	return err;
}

int volume_clone(struct cluster *cl, const char *parent, const char *snapshot,
		 const struct volume_request *r, struct meta_volume *out)
{
	struct view_plan *source = NULL;
	struct op op;
	int err = cluster_open(cl, false);

	op_init(&op, cl, 0);
	if (!err)
		pending_settle(cl, NULL);
	err = err
		      ?: op_begin(&op, cl, parent,
				  OP_NODES | OP_CURRENT | (r->keeps_owner ? OP_KEEP_OWNER : 0));
	err = err ?: GUARD(CLONE_VISIBLE, ancestry_check_visible(cl, &op.v));
	err = err ?: view_plan_load(cl, parent, snapshot, false, &source);
	err = err ?: make_clone(&op, source, r);
	view_plan_free(source);
	*out = op.v;
	out->shards = NULL;
	return op_end(&op, err);
}

static int load_source(struct op *op, const char *parent, const struct xbd_uuid *id,
		       struct view_plan **out)
{
	AUTO(book_blocks) book = {0};
	AUTO(meta_volume) v = {0};
	int res = cluster_get_volume(op->cl, parent, &v)
			  ?: book_read_snapshots(op->cl, &op->nodes, &v, &book);

	if (res)
		return res < 0 ? res : -ENOTCONN;
	FOR_EACH (b, book) {
		const struct xbd_book_base base = {
			.block = b->block, .volume = v.uuid, .snapshot = *id};

		if (uuid_equal(&b->snapshot.id, id) && !(b->snapshot.flags & XBD_SNAPSHOT_HIDDEN) &&
		    v.encrypted == op->v.encrypted &&
		    (!meta_is_clone(&op->v) || uuid_equal(&op->v.origin.volume, &v.uuid)))
			return view_plan_load_base(op->cl, &base, out);
	}
	return cluster_fail(op->cl, -XBD_ENOTFOUND, "volume %s has no such snapshot", parent);
}

/* The origin comes first, so that a review finds the pin. It stays while the copy is unwritten. */
static int link_locked(struct op *op, const struct view_plan *source)
{
	const struct xbd_book_snapshot *s = &source->record.snapshot;
	struct commit c = op_commit(op);
	json_auto_t *base = NULL;
	int err = describe_base(&op->owner, source, &base);

	json_object_del(base, "keys");
	/* Earlier releases gave a copied snapshot the size of the grown volume. */
	json_object_set_new(base, "size", json_integer((json_int_t)min_u64(s->size, op->v.size)));
	op->v.origin = (struct meta_origin){.volume = source->v.uuid, .id = s->id};
	memcpy(op->v.origin.snapshot, s->name, sizeof(op->v.origin.snapshot));
	commit_put_volume(&c, &op->v);
	err = err ?: commit_apply(&c) ?: pin_queue_pin(&op->owner, &source->v, &s->id, &op->v);
	err = err ?: check_pinned_record(op, source);
	err = err ?: owner_change(&op->owner, &op->v, "base", json_incref(base), NULL);
	return err ?: intent_remove(op->cl, INTENT_PINS, &op->v.uuid);
}

int volume_link(struct cluster *cl, const char *volume, const char *parent,
		const struct xbd_uuid *snapshot)
{
	struct view_plan *source = NULL;
	struct op op;
	int err = op_begin(&op, cl, volume, OP_EDIT | OP_NODES)
			  ?: load_source(&op, parent, snapshot, &source);

	if (source)
		err = link_locked(&op, source);
	view_plan_free(source);
	return op_end(&op, err);
}
