/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/snapshot/group.h"

#include "base/guard.h"
#include "engine/book/changes.h"
#include "control/query/revision.h"
#include "sys/io/clock.h"
#include "ops/volume/intents.h"
#include "ops/volume/partial_group.h"
#include "ops/volume/pins.h"

int group_begin(struct group *g, struct cluster *cl, const struct group_names *volumes,
		unsigned flags)
{
	int err = 0;

	XBD_ASSERT(volumes->n && volumes->n <= XBD_GROUP_MAX);
	g->cl = cl;
	for (g->n = 0; !err && g->n < volumes->n; g->n++) {
		struct op *op = &g->at[g->n];

		err = op_begin(op, cl, volumes->at[g->n], flags);
		FOR_EACH (other, *g)
			if (!err && GUARD(GROUP_DISTINCT, uuid_equal(&other->v.uuid, &op->v.uuid)))
				err = cluster_fail(cl, -EINVAL, "volume %s is named twice",
						   op->v.name);
	}
	return err;
}

int group_end(struct group *g, int err)
{
	while (g->n)
		op_end(&g->at[--g->n], 0);
	return err;
}

/* In the order of the UUIDs, so that overlapping groups cannot deadlock. */
static struct op *find_next_to_lock(struct group *g)
{
	struct op *next = NULL;

	FOR_EACH (op, *g)
		if (!op->nlocks &&
		    (!next || memcmp(&op->v.uuid, &next->v.uuid, sizeof(op->v.uuid)) < 0))
			next = op;
	return next;
}

int group_lock(struct group *g)
{
	int err = 0;

	if (!find_next_to_lock(g))
		return 0;
	for (struct op *op; !err && (op = find_next_to_lock(g));) {
		nodes_free(&op->nodes); /* replicas may have moved to new ones */
		err = op_lock(op, CLAIM_EDIT) ?: nodes_load(g->cl, &op->nodes);
		owner_hold(&op->owner);
	}
	return err ?: GUARD(GROUP_CURRENT, revision_check(g->cl, &g->at->nodes));
}

void group_unlock(struct group *g)
{
	FOR_EACH (op, *g)
		op_unlock(op);
}

static json_t *describe_snapshot(const struct group_snapshot *s, unsigned index)
{
	const struct xbd_uuid id = xbd_group_snapshot(s->id, index);

	return json_pack("{s:s, s:s, s:I, s:b, s:i}", "id", UUID_TEXT(&id), "name",
			 s->names.at[index], "time_ns", (json_int_t)s->time_ns, "scheduled",
			 s->is_scheduled, "sync_ms", s->sync_ms);
}

static int run_phase(const struct owner_request *all, unsigned n, enum group_phase phase)
{
	for (unsigned i = 0; i < n; i++)
		json_object_set_new(all[i].args, "phase", json_integer(phase));
	return owner_change_all(all, n);
}

static int run_phases(struct group *g, const struct group_snapshot *s)
{
	struct owner_request all[XBD_GROUP_MAX] = {0};
	const unsigned n = g->n;
	int err;

	for (unsigned i = 0; i < n; i++) {
		all[i] = (struct owner_request){&g->at[i].owner, &g->at[i].v,
						describe_snapshot(s, i)};
		json_object_update_new(all[i].args,
				       json_pack("{s:s, s:s}", "change", "create-in-group", "group",
						 UUID_TEXT(&s->id)));
	}
	/* Once it is announced, the cleanup by a later holder of the locks queues behind it. */
	err = run_phase(all, n, GROUP_ANNOUNCE) ?: GUARD(GROUP_LOCKS, commit_check_claims(g->cl));
	err = err ?: run_phase(all, n, GROUP_JUMP) ?: run_phase(all, n, GROUP_COMMIT);
	if (err) {
		const struct failure first = cluster_save_failure(g->cl, err);

		(void)run_phase(all, n, GROUP_CANCEL);
		cluster_restore_failure(g->cl, &first);
	}
	for (unsigned i = 0; i < n; i++)
		json_decref(all[i].args);
	return err;
}

int group_try_snapshot(struct group *g, const struct group_snapshot *s)
{
	int err = 0;

	if (g->n == 1)
		return owner_change(&g->at->owner, &g->at->v, "create", describe_snapshot(s, 0),
				    NULL);
	FOR_EACH (op, *g)
		err = err ?: owner_keep(&op->owner, &op->v);
	return err ?: run_phases(g, s);
}

static int check_name(struct op *op, const char *name)
{
	AUTO(book_blocks) book = {0};

	if (book_read_snapshots(op->cl, &op->nodes, &op->v, &book) ||
	    !book_find_snapshot(&book, name))
		return 0; /* the owner decides */
	return cluster_fail(op->cl, -XBD_EEXISTS, "snapshot %s@%s already exists", op->v.name,
			    name);
}

/* Returns err, or 0 if all volumes have the snapshot after all. */
static int undo_attempt(struct group *g, const struct meta_intent *intent, int err)
{
	const struct failure first = cluster_save_failure(g->cl, err);
	enum group_step step;

	FOR_EACH (op, *g)
		owner_release(&op->owner);
	if (!partial_group_settle(g->cl, intent, &step))
		return step == GROUP_KEEP_SNAPSHOTS ? 0 : cluster_restore_failure(g->cl, &first);
	(void)intent_leave(g->cl, intent); /* a later holder of the lock may have cleared it */
	return cluster_fail(g->cl, err == -EAGAIN ? -ETIMEDOUT : err,
			    "%s; unless all volumes have the snapshot, the manager or a repeated "
			    "command deletes it",
			    first.why);
}

static int try_with_intent(struct group *g, struct group_snapshot *s)
{
	const struct meta_intent intent = partial_group_describe(&s->id, g->at, g->n);
	const struct claim lock = {CLAIM_EDIT, s->id};
	struct cluster *cl = g->cl;
	int err = claim_take(cl, &lock, 0);

	err = err ?: GUARD(GROUP_INTENT, intent_store(cl, &intent));
	s->time_ns = clock_read_ns(CLOCK_REALTIME);
	if (!err && (err = group_try_snapshot(g, s)
				   ?: partial_group_end(cl, &intent, GROUP_KEEP_SNAPSHOTS)))
		err = undo_attempt(g, &intent, err);
	claim_release(cl, &lock);
	return err;
}

int group_take_snapshot(struct group *g, struct group_snapshot *s)
{
	int err = 0;

	s->sync_ms = g->n > 1 ? GROUP_SYNC_MS : SNAPSHOT_SYNC_MS;
	pending_settle(g->cl, NULL);
	for (unsigned i = 0; !err && i < g->n; i++)
		err = check_name(&g->at[i], s->names.at[i]);
	FOR_EACH (op, *g)
		err = err ?: snapshot_prepare(op, &(bool){false}) ?: owner_keep(&op->owner, &op->v);
	if (err)
		return err;
	for (int tries = 1;; tries++) {
		err = cluster_new_uuid(g->cl, &s->id) ?: try_with_intent(g, s);
		if (err != -EAGAIN || tries == GROUP_TRIES)
			return err;
	}
}

/* The copy after a restore may take hours, so the volumes are not locked meanwhile. */
static int await_copies(struct group *g)
{
	int err = 0;

	group_unlock(g);
	FOR_EACH (op, *g)
		err = err ?: pins_await_copy(&op->owner, &op->v);
	return err ?: group_lock(g);
}

int group_create_snapshot(struct cluster *cl, const struct group_names *volumes, unsigned flags,
			  struct group_snapshot *s)
{
	struct group g;
	int err = group_begin(&g, cl, volumes, flags) ?: group_lock(&g);

	err = err ?: group_take_snapshot(&g, s);
	if (err == -ELOOP)
		err = await_copies(&g) ?: group_take_snapshot(&g, s);
	return group_end(&g, err);
}
