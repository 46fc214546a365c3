/* SPDX-License-Identifier: BSD-2-Clause */
/* A secondary takes only volumes that are new, empty, or equal to a snapshot of the primary. */
#include "base/guard.h"
#include "base/sector.h"
#include "ops/snapshot_limits.h"
#include "ops/mirror/request.h"
#include "ops/mirror/side.h"
#include "ops/volume/create.h"

#define BOOK_BLOCKS 3 /* of a volume without data: keys, head and mirror */

static int fail_taken(struct cluster *cl, const char *volume, const char *reason)
{
	return cluster_fail(cl, -XBD_EEXISTS, "volume %s exists and %s: rename or delete it there",
			    volume, reason);
}

/* One that has received nothing is from an interrupted "mirror add". m may be NULL. */
static int check_record(struct cluster *cl, const char *volume, const struct xbd_book_mirror *m)
{
	if (!m || !m->magic || m->flags & XBD_MIRROR_ENDED ||
	    (m->role == XBD_ROLE_SECONDARY && uuid_zero(&m->common.id) && uuid_zero(&m->next.id)))
		return 0;
	return GUARD(ADOPT_UNMIRRORED,
		     cluster_fail(cl, -XBD_EEXISTS,
				  "volume %s exists and has another mirror: if that has ended, run "
				  "\"xbd mirror remove %s --force\"",
				  volume, volume));
}

/* Before it is opened, which would disturb its standbys or an owner that is cut off. */
static int check_existing(struct op *op, const struct mirror_volume *source)
{
	const struct meta_volume *v = &op->v;
	struct xbd_book_mirror m;
	AUTO(copies) c = {0};
	int err;

	if (uuid_equal(&v->uuid, &source->uuid))
		return cluster_fail(op->cl, -EINVAL, "it is the same cluster: check --via");
	err = member_read(op->cl, v->name, &m) ?: check_record(op->cl, v->name, &m);
	err = err ?: copies_ask(&c, op->cl, &op->nodes, v);
	if (!err && uuid_zero(&source->base) &&
	    (meta_is_clone(v) || copies_used_in_all(&c) > BOOK_BLOCKS))
		return fail_taken(op->cl, v->name, "has data, but no snapshot of the primary");
	/* As in a round, a copy may be larger: it has zeroes beyond the common snapshot. */
	if (!err && (v->encrypted != source->encrypted ||
		     (v->size > source->size && uuid_zero(&source->base)) ||
		     padding_of(&v->uuid) != padding_of(&source->uuid) ||
		     sector_size_of(&v->uuid) != sector_size_of(&source->uuid)))
		return fail_taken(op->cl, v->name, "differs in size, sector size or encryption");
	if (!err && GUARD(ADOPT_SHARDS, source->size > limits_max_size(v)))
		return fail_taken(op->cl, v->name, "has shards too small for the primary's size");
	return !err && m.flags & XBD_MIRROR_ENDED && m.count > 1 ? member_leave(op->cl, v->name)
								 : err;
}

static int create_copy(struct cluster *cl, const char *name, const struct mirror_volume *source,
		       struct volume_request r)
{
	struct meta_volume created;
	int res;

	r.name = name;
	r.size = size_without_padding(&source->uuid, source->size);
	r.sector_size = sector_size_of(&source->uuid);
	r.shard_size = (uint64_t)source->shard_blocks * XBD_BLOCK_SIZE;
	r.replicas = r.replicas ?: source->replicas;
	r.thin |= source->thin;
	r.encrypted = source->encrypted;
	r.for_stream = true;
	res = volume_create(cl, &r, &created);
	return res < 0 ? res : 0;
}

/* A kept copy has no data of its own. */
static int check_base(struct target *t, const struct xbd_uuid *base)
{
	const uint32_t no = ledger_find_id(t->vol.ledger, base);
	struct cluster *cl = t->transfer->cl;
	struct xbd_book_snapshot common;
	uint64_t offset;
	int err;

	if (!no)
		return fail_taken(cl, t->plan.v.name, "has no snapshot of the primary");
	if (ledger_get_mirror(t->vol.ledger))
		return 0;
	memcpy(&common, ledger_get(t->vol.ledger, no), sizeof(common));
	err = compare_with_snapshot(t, no, &offset);
	cluster_close(cl); /* the comparison may have left a read-only copy */
	if (err || !GUARD(ADOPT_UNCHANGED, offset != UINT64_MAX))
		return err ?: cluster_open(cl, false);
	return cluster_fail(cl, -XBD_EEXISTS,
			    "volume %s has changed since snapshot %s: only to discard the changes, "
			    "run \"xbd snapshot rollback %s@%s\"",
			    t->plan.v.name, common.name, t->plan.v.name, common.name);
}

static int check_open(struct target *t, const struct mirror_volume *source)
{
	const struct ledger *l = t->vol.ledger;
	struct cluster *cl = t->transfer->cl;
	int res = check_record(cl, t->plan.v.name, ledger_get_mirror(l));

	if (res || !uuid_zero(&source->base))
		return res ?: check_base(t, &source->base);
	res = ledger_snapshot_at(l, 0) || ledger_get(l, XBD_BOOK_KEYS) ? 1 : target_has_data(t);
	return res > 0 ? fail_taken(cl, t->plan.v.name, "has data, snapshots or a key") : res;
}

struct adoption {
	struct group_names names;
	const struct mirror_volume *source[XBD_GROUP_MAX];
	bool is_new[XBD_GROUP_MAX];
};

static int provide_volumes(struct cluster *cl, struct adoption *a,
			   const struct volume_request *like)
{
	int err = 0;

	for (unsigned i = 0; !err && i < a->names.n; i++) {
		struct op op;

		err = op_begin(&op, cl, a->names.at[i], 0);
		a->is_new[i] = err == -XBD_ENOTFOUND;
		err = err ?: GUARD(ADOPT_UNDISTURBED, check_existing(&op, a->source[i]));
		err = op_end(&op, a->is_new[i] ? 0 : err);
	}
	for (unsigned i = 0; !err && i < a->names.n; i++)
		err = a->is_new[i] ? create_copy(cl, a->names.at[i], a->source[i], *like) : 0;
	return err;
}

/* Adds the volumes to the group, and to the record *m. */
static int extend_group(struct side *s, const struct adoption *a,
			const struct xbd_book_mirror *sender, struct xbd_book_mirror *m)
{
	int err;

	if (!s->group.n) {
		*m = *sender;
		m->index = 0;
		m->common = m->next = (struct xbd_mirror_round){0};
		return group_begin(&s->group, s->cl, &a->names, OP_KEEP_OWNER);
	}
	err = side_confirm(s); /* the end of a stray has raised the serial */
	if (!err &&
	    (s->state.role != XBD_ROLE_SECONDARY || s->state.generation != sender->generation ||
	     s->state.peer_serial > sender->peer_serial))
		err = side_fail_changed(s);
	*m = s->state;
	for (unsigned i = 0; !err && i < a->names.n; i++)
		err = members_append(s, m, a->names.at[i]);
	return err;
}

int adopt_volumes(struct side *s, struct loop *loop, const struct mirror_request *r,
		  const struct volume_request *like)
{
	const struct xbd_book_receive unwritten = {.magic = XBD_BOOK_RECEIVE_MAGIC,
						   .is_unwritten = 1};
	const unsigned first = s->group.n;
	struct xbd_book_mirror m = {0};
	struct adoption a = {0};
	int err;

	for (unsigned i = 0; i < r->state.count; i++)
		if (!first || mirror_find_member(&s->state, r->state.volume[i]) < 0) {
			a.source[a.names.n] = &r->volume[i];
			memcpy(a.names.at[a.names.n++], r->state.volume[i], sizeof(*a.names.at));
		}
	copy_close(s);
	err = provide_volumes(s->cl, &a, like) ?: extend_group(s, &a, &r->state, &m);
	for (struct op *op = s->group.at + first; !err && op < s->group.at + s->group.n; op++) {
		op->owner.keeps_owner = true;
		err = owner_allow_book(&op->owner, &op->v);
	}
	err = err ?: copy_open(s, loop, 0);
	for (unsigned i = 0; !err && i < a.names.n; i++)
		err = GUARD(ADOPT_EMPTY, check_open(s->target[first + i], a.source[i]));
	if (err)
		return err;
	if (!first)
		s->state = m;
	err = first ? members_store(s, m) : side_create(s);
	for (unsigned i = 0; !err && i < a.names.n; i++)
		if (a.is_new[i] && a.source[i]->is_clone)
			err = target_store_note(s->target[first + i], &unwritten);
	return err;
}
