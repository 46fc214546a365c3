/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A base is weak if its volume has fewer replicas than the clone that reads from it. Such a clone
 * is flattened. That does not help its snapshots, so a weak base on a deleted volume gets more
 * replicas instead, as it does if the clone cannot be flattened. Other volumes keep the number that
 * their users have chosen.
 */
#include "base/guard.h"
#include "control/query/ancestry.h"
#include "control/query/bases.h"
#include "control/query/receiving.h"
#include "ops/manager/jobs.h"
#include "ops/volume/change.h"
#include "ops/volume/pins.h"

struct dependence {
	struct meta_volumes all;
	bool is_live, in_snapshots; /* they read from a weak base */
	bool is_readable;
	unsigned n;
	const struct meta_volume *weak[XBD_BASES_READ + 1]; /* in `all` */
};

static void dependence_free(struct dependence *d)
{
	meta_volumes_free(&d->all);
}

/* The live volume and its snapshots reach other volumes only through the origin. */
static void list_weak(struct dependence *d, const struct base_link *origin)
{
	for (const struct base_link *l = origin->base; l; l = l->base)
		if (l->v && l->v->replicas < origin->v->replicas &&
		    (!d->n || d->weak[d->n - 1] != l->v) && d->n <= XBD_BASES_READ)
			d->weak[d->n++] = l->v;
}

static int find_dependence(struct op *op, struct dependence *d)
{
	AUTO(bases) bases = {.cl = op->cl, .nodes = &op->nodes};
	AUTO(book_blocks) book = {0};
	const struct base_link *live, *origin;
	struct ancestry a;
	int err = ancestry_read(op->cl, &op->nodes, &op->v, &a);

	if (err || !a.has_head || !a.origin.magic)
		return err;
	live = bases_add(&bases, &op->v, NULL);
	origin = bases_add_origin(&bases, &op->v);
	err = cluster_list_volumes(op->cl, &d->all)
		      ?: bases_resolve(&bases, d->all.at, d->all.n)
		      ?: book_read_snapshots(op->cl, &op->nodes, &op->v, &book);
	if (err)
		return err > 0 ? -ENOTCONN : err;
	list_weak(d, origin);
	d->is_readable = origin->base && (live->base || !a.has_base) &&
			 bases_judge(origin) < SNAPSHOT_UNAVAILABLE;
	d->is_live = d->n && bases_find_weakest(live);
	FOR_EACH (b, book)
		d->in_snapshots |= d->n && b->snapshot.base;
	if (d->is_readable)
		return 0;
	return cluster_fail(op->cl, -ENOTCONN, "its bases cannot be read now: see \"xbd status\"");
}

static bool are_all_deleted(const struct dependence *d)
{
	for (unsigned i = 0; i < d->n; i++)
		if (!meta_is_hidden(d->weak[i]))
			return false;
	return true;
}

/* The manager's steps then add them. A pair with a witness needs a third replica first. */
static int add_replicas(struct op *op, const struct dependence *d)
{
	int err = 0;

	for (unsigned i = 0; !err && i < d->n; i++) {
		const struct meta_volume *base = d->weak[i];
		const uint32_t count = base->witness.node[0] ? 3 : op->v.replicas;
		uint32_t old;

		if (GUARD(PARENT_KEEPS_COUNT, !meta_is_hidden(base)) || count <= base->replicas)
			continue;
		err = replicas_set_count(op->cl, base->name, count, &old);
		if (!err)
			cluster_record(op->cl,
				       "volume %s gets %u replicas, because its clone %s has %u",
				       base->name, count, op->v.name, op->v.replicas);
	}
	return err;
}

static int flatten(struct op *op)
{
	int res = GUARD(FLATTEN_AFTER_RECEIVE, receiving_check_none(op->cl, &op->v))
			  ?: pins_check_no_client_waits(&op->owner, &op->v);

	if (res)
		return res;
	cluster_note(op->cl, "flattening volume %s, because a base has fewer replicas", op->v.name);
	res = volume_flatten_op(op, false, &(bool){false});
	return res < 0 ? res : 1;
}

static int end_dependence(struct op *op, const struct dependence *d)
{
	struct failure refusal;
	int res = d->in_snapshots ? GUARD(DELETED_BASE_RAISED, add_replicas(op, d)) : 0;

	if (!d->is_live || (d->in_snapshots && !res && are_all_deleted(d)))
		return res;
	res = GUARD(WEAK_CLONE_FLATTENED, flatten(op));
	if (d->in_snapshots || (res != -ENOSPC && res != -EBUSY && res != -EHOSTDOWN))
		return res;
	refusal = cluster_save_failure(op->cl, res);
	if (!GUARD(DELETED_BASE_RAISED, add_replicas(op, d)) && are_all_deleted(d))
		return 0;
	return cluster_restore_failure(op->cl, &refusal);
}

/*
 * 1 = flattening has started or ended, and the volume needs another check. The lock waits for a
 * command that is still giving the clone its base.
 */
static int raise_redundancy(struct cluster *cl, const char *name)
{
	AUTO(dependence) d = {0};
	struct op op;
	int err = op_begin(&op, cl, name, OP_EDIT | OP_NODES | OP_KEEP_OWNER);

	if (!err && !meta_is_hidden(&op.v))
		err = find_dependence(&op, &d);
	op_unlock(&op);
	return op_end(&op, err ?: end_dependence(&op, &d));
}

static int run_redundancy(struct cluster *cl, const void *volume)
{
	int res;

	process_catch_stop();
	res = raise_redundancy(cl, volume);
	if (res < 0 && !process_is_stopping())
		cluster_note(cl, "cannot raise the redundancy of clone %s yet: %s",
			     (const char *)volume, cl->why);
	return res ? JOB_FAILED : JOB_DONE;
}

/* Changes with the records of the volume and its ancestors. */
static uint64_t digest_ancestry(const struct cluster_view *w, const struct meta_volume *v)
{
	uint64_t digest = 0;

	for (size_t depth = 0; v && depth < w->nvolumes; depth++) {
		digest = digest * 131 + v->version;
		v = ancestry_find(w->volumes, w->nvolumes, &v->origin.volume);
	}
	return digest;
}

static void start_due(struct workers *all, const struct cluster_view *w, uint64_t returns,
		      bool with_retries)
{
	for (const struct copies *c = w->copies; c < w->copies + w->nvolumes; c++) {
		struct job *j;

		if (meta_is_hidden(c->v) || !ancestry_find_weakest(w->volumes, w->nvolumes, c->v) ||
		    balance_is_frozen(all->cl, w, c, PLACE_UNASKED))
			continue;
		j = workers_find(all, JOB_REDUNDANCY, &c->v->uuid);
		if (j)
			job_set_input(j, returns + digest_ancestry(w, c->v));
		if (j && (with_retries || !j->backoff_ms) && workers_can_start(all, j))
			workers_start(all, j, run_redundancy, c->v->name, sizeof(c->v->name));
	}
}

void jobs_start_weak_clones(struct workers *all, const struct cluster_view *w, uint64_t returns)
{
	start_due(all, w, returns, false);
	start_due(all, w, returns, true);
}
