/* SPDX-License-Identifier: BSD-2-Clause */
/* What a round sends of each volume: the users' new snapshots in their order, and then its own. */
#include "control/query/ancestry.h"
#include "control/query/view_plan.h"
#include "ops/mirror/peer.h"

struct series {
	struct peer *p;
	struct xbd_book_mirror *m; /* its index is the volume */
	struct op *op;
	struct book_blocks book;
	struct catalog theirs;
	struct xbd_uuid from; /* of the next stream; zero = nothing */
	const char *from_name;
};

static bool is_of_a_user(const struct xbd_book_snapshot *s)
{
	return !(s->flags & XBD_SNAPSHOT_HIDDEN) && !mirror_is_round(s);
}

static int call_about(struct series *x, enum mirror_verb verb, const struct xbd_book_snapshot *s)
{
	struct mirror_subject *about = &x->p->subject;

	*about = (struct mirror_subject){.snapshot = s->id,
					 .from = x->from,
					 .group = s->group,
					 .is_scheduled = book_is_scheduled(s),
					 .limits = x->op->v.limits,
					 .schedules = x->op->v.schedules};
	memcpy(about->name, s->name, sizeof(about->name));
	x->m->settings[x->m->index] = mirror_settings_digest(about);
	return peer_call(x->p, verb, x->m);
}

/* Before the streams, as deletions free space and names there. */
static int compare_catalogs(struct series *x)
{
	int err = peer_list(x->p, x->m, &x->theirs);

	FOR_EACH (e, x->theirs)
		if (!err && catalog_is_deleted(e, &x->book)) {
			x->p->subject = (struct mirror_subject){0};
			memcpy(x->p->subject.snapshot.b + CATALOG_TAG, e->tag, CATALOG_TAG);
			err = peer_call(x->p, VERB_DROP, x->m);
		}
	FOR_EACH (b, x->book)
		if (!err && is_of_a_user(&b->snapshot) &&
		    catalog_find(&x->theirs, &b->snapshot.id) == CATALOG_OWN)
			err = call_about(x, VERB_LABEL, &b->snapshot);
	return err;
}

/* Will a later round of the parent bring this snapshot to the same site? */
static bool is_expected(struct series *x, const struct meta_volume *parent,
			const struct xbd_uuid *id)
{
	AUTO(book_blocks) book = {0};
	struct xbd_book_mirror m;
	bool is_new = false;

	if (mirror_read(x->op->cl, parent, &m) || !m.magic || m.role != XBD_ROLE_PRIMARY ||
	    strcmp(m.via, x->m->via) ||
	    book_read_snapshots(x->op->cl, &x->op->nodes, parent, &book))
		return false;
	FOR_EACH (b, book)
		if (uuid_equal(&b->snapshot.id, id))
			is_new = is_of_a_user(&b->snapshot);
		else if (xbd_mirror_names(&m.common, &b->snapshot.id))
			is_new = false;
	return is_new;
}

/* Lets a clone's first stream build on its origin. -EAGAIN: that has not arrived yet. */
static int start_from_origin(struct series *x, const struct xbd_book_snapshot *first,
			     unsigned unsent)
{
	const struct meta_origin origin = x->op->v.origin;
	const struct meta_volume *parent;
	struct cluster *cl = x->op->cl;
	AUTO(meta_volumes) all = {0};
	struct view_plan *plan = NULL;
	struct peer *p = x->p;
	int member, err = cluster_list_volumes(cl, &all)
				  ?: view_plan_load(cl, x->op->v.name, first->name, false, &plan);
	bool waits, is_linked = plan && view_plan_find(plan, VIEW_PLAN_ORIGIN);

	view_plan_free(plan);
	parent = ancestry_find(all.at, all.n, &origin.volume);
	if (err || !is_linked || !parent || meta_is_hidden(parent))
		return err;
	member = mirror_find_member(x->m, parent->name);
	waits = member < 0 ? is_expected(x, parent, &origin.id) : unsent >> member & 1;
	p->subject = (struct mirror_subject){.snapshot = first->id, .from = origin.id};
	memcpy(p->subject.name, parent->name, sizeof(parent->name));
	if ((err = peer_call(p, VERB_LINK, x->m)))
		return err;
	if (p->linked == LINK_LATER && waits) {
		if (member < 0)
			memcpy(p->awaited, parent->name, sizeof(parent->name));
		return cluster_fail(
			cl, -EAGAIN,
			"clone %s waits until the mirror of volume %s has copied snapshot %s",
			x->op->v.name, parent->name, origin.snapshot);
	}
	if (p->linked != LINK_DONE) {
		cluster_note(cl,
			     "clone %s is copied in full, because it cannot share snapshot %s@%s "
			     "at the other site",
			     x->op->v.name, parent->name, origin.snapshot);
		return 0;
	}
	x->from = origin.id;
	x->from_name = VIEW_PLAN_ORIGIN;
	return 0;
}

/* One bad snapshot must not stop the mirror. */
static int skip_snapshot(struct series *x)
{
	struct side *s = x->p->side;

	cluster_note(s->cl, "%s, so it is not copied", s->cl->why);
	peer_close(x->p);
	return peer_call(x->p, VERB_OPEN, x->m) ?: peer_call(x->p, VERB_BEGIN, x->m);
}

static int send_snapshot(struct series *x, const struct xbd_book_snapshot *s)
{
	int err = call_about(x, VERB_PREPARE, s);

	if (!err && x->p->offset[x->m->index] >= 0)
		err = transmit_stream(x->p, x->m, s->name, x->from_name);
	if (err || mirror_is_round(s))
		return err == -ENODATA && !mirror_is_round(s) ? skip_snapshot(x) : err;
	x->from = s->id;
	x->from_name = s->name;
	return call_about(x, VERB_LABEL, s);
}

static int send_until(struct series *x, const struct book_block *last, unsigned unsent)
{
	const struct book_block *b = last;
	bool has_base;
	int err = 0;

	while (b > x->book.at && !catalog_shares(&x->theirs, &b[-1].snapshot))
		b--;
	has_base = b > x->book.at;
	if (has_base) {
		x->from = b[-1].snapshot.id;
		x->from_name = b[-1].snapshot.name;
	}
	for (; !err && b <= last; b++) {
		if (b < last &&
		    (!is_of_a_user(&b->snapshot) || catalog_find(&x->theirs, &b->snapshot.id)))
			continue;
		if (!has_base) {
			x->from = (struct xbd_uuid){0};
			x->from_name = NULL;
			err = meta_is_clone(&x->op->v) ? start_from_origin(x, &b->snapshot, unsent)
						       : 0;
		}
		err = err ?: send_snapshot(x, &b->snapshot);
		has_base |= uuid_equal(&x->from, &b->snapshot.id);
	}
	return err;
}

static int send_volume(struct peer *p, struct xbd_book_mirror *m, unsigned unsent)
{
	struct series x = {.p = p, .m = m, .op = &p->side->group.at[m->index]};
	int err = side_read_snapshots(x.op, &x.book);
	const struct book_block *last = side_find_snapshot(&x.book, &m->next);

	if (!err && last)
		err = compare_catalogs(&x) ?: send_until(&x, last, unsent);
	else if (!err) /* it abandons a round that is missing */
		err = transmit_stream(p, m, MIRROR_SNAPSHOT(&m->next),
				      uuid_zero(&m->common.id) ? NULL
							       : MIRROR_SNAPSHOT(&m->common));
	book_blocks_free(&x.book);
	return err;
}

/* A clone that waits for its parent lets the other volumes go first. */
int series_send(struct peer *p, struct xbd_book_mirror *m)
{
	unsigned unsent = ((1u << m->count) - 1) & ~(unsigned)m->joining, before;

	do {
		before = unsent;
		for (m->index = 0; m->index < m->count; m->index++) {
			int err = unsent >> m->index & 1 && p->offset[m->index] >= 0
					  ? send_volume(p, m, unsent)
					  : 0;

			if (err && err != -EAGAIN)
				return err;
			if (!err)
				unsent &= ~(1u << m->index);
		}
	} while (unsent && unsent != before);
	return unsent ? -EAGAIN : 0;
}
