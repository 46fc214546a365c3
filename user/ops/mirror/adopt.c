/* SPDX-License-Identifier: BSD-2-Clause */
/* A new secondary gets new volumes, or empty ones: it never takes one that has data. */
#include "base/guard.h"
#include "base/sector.h"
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
	if (!m || !m->magic ||
	    (m->role == XBD_ROLE_SECONDARY && uuid_zero(&m->common.id) && uuid_zero(&m->next.id)))
		return 0;
	return GUARD(ADOPT_UNMIRRORED, fail_taken(cl, volume, "has another mirror"));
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
	err = mirror_read(op->cl, v, &m) ?: check_record(op->cl, v->name, &m);
	err = err ?: copies_ask(&c, op->cl, &op->nodes, v);
	if (!err && (meta_is_clone(v) || copies_used_in_all(&c) > BOOK_BLOCKS))
		return fail_taken(op->cl, v->name, "has data");
	if (!err && (v->encrypted != source->encrypted || v->size > source->size ||
		     padding_of(&v->uuid) != padding_of(&source->uuid) ||
		     sector_size_of(&v->uuid) != sector_size_of(&source->uuid)))
		return fail_taken(op->cl, v->name, "differs in size, sector size or encryption");
	return err;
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

static int check_open(struct target *t)
{
	const struct ledger *l = t->vol.ledger;
	struct cluster *cl = t->transfer->cl;
	int res = check_record(cl, t->plan.v.name, ledger_get_mirror(l));

	if (!res)
		res = ledger_snapshot_at(l, 0) || ledger_get(l, XBD_BOOK_KEYS) ? 1
									       : target_has_data(t);
	return res > 0 ? fail_taken(cl, t->plan.v.name, "has data, snapshots or a key") : res;
}

int adopt_volumes(struct side *s, struct loop *loop, const struct mirror_request *r,
		  const struct volume_request *like)
{
	struct group_names names = {r->state.count};
	bool is_missing[XBD_GROUP_MAX] = {0};
	int err = 0;

	memcpy(names.at, r->state.volume, sizeof(names.at));
	for (unsigned i = 0; !err && i < names.n; i++) {
		struct op op;

		err = op_begin(&op, s->cl, names.at[i], 0);
		is_missing[i] = err == -XBD_ENOTFOUND;
		err = err ?: GUARD(ADOPT_UNDISTURBED, check_existing(&op, &r->volume[i]));
		err = op_end(&op, is_missing[i] ? 0 : err);
	}
	for (unsigned i = 0; !err && i < names.n; i++)
		err = is_missing[i] ? create_copy(s->cl, names.at[i], &r->volume[i], *like) : 0;
	err = err ?: group_begin(&s->group, s->cl, &names, OP_KEEP_OWNER);
	FOR_EACH (op, s->group)
		err = err ?: owner_allow_book(&op->owner, &op->v);
	err = err ?: copy_open(s, loop, 0);
	for (unsigned i = 0; !err && i < s->nopen; i++)
		err = GUARD(ADOPT_EMPTY, check_open(s->target[i]));
	s->state = r->state;
	s->state.index = 0;
	s->state.common = s->state.next = (struct xbd_mirror_round){0};
	return err ?: side_create(s);
}
