/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Restores into existing volumes. One process owns the whole group, and its notes in the books last
 * until all data is written. Whoever opens a volume with such a note undoes the restore.
 */
#include "base/guard.h"
#include "ops/backup/chain.h"
#include "ops/clients/publish.h"
#include "ops/snapshot/snapshot.h"
#include "ops/snapshot/undo.h"
#include "ops/stream/pipe.h"
#include "ops/stream/target.h"
#include "ops/volume/closed.h"
#include "ops/volume/intents.h"
#include "sys/io/clock.h"

struct member {
	struct backup_chain chain;
	struct transfer transfer;
	struct target *target;
	char undo[XBD_NAME_MAX + 1];
	bool has_begun;
};

struct replacement {
	struct cluster *cl;
	struct loop loop;
	unsigned n;
	struct member at[XBD_GROUP_MAX];
};

static int read_chain(struct replacement *all, struct member *m)
{
	const int err = backup_chain_read(all->cl, &m->chain);

	m->chain.layers.replaces = true;
	cluster_close(all->cl); /* the folder may have blocked for longer than a lease of locks */
	return err ?: layers_init(&m->chain.layers) ? cluster_fail_memory(all->cl) : 0;
}

static int check_same(struct cluster *cl, const struct restore *r, const struct meta_volume *v)
{
	if (GUARD(REPLACE_SAME_VOLUME, !uuid_equal(&v->uuid, &r->replaced)))
		return cluster_fail(cl, -XBD_ESTALE, "another volume has just got this name");
	return 0;
}

static int prepare_volume(struct replacement *all, struct member *m)
{
	const struct restore *r = m->chain.r;
	struct op op;
	int err = pending_begin(&op, all->cl, r->request.name, OP_EDIT | OP_NODES);

	err = err ?: check_same(op.cl, r, &op.v) ?: intent_check_none(&op, INTENT_DELETE);
	err = err ?: clients_check_gone(op.cl, &op.v, r->force) ?: volume_check_no_clients(&op);
	err = err ?: undo_choose_name(&op, m->undo) ?: snapshot_prepare(&op, &(bool){false});
	return op_end(&op, err == -ELOOP ? 0 : err); /* the target waits for the copy */
}

static int open_volume(struct replacement *all, struct member *m)
{
	const struct restore *r = m->chain.r;
	int err;

	m->transfer = (struct transfer){all->cl,  r->request.name, -1, backup_chain_follow,
					r->force, .ctx = &m->chain};
	err = target_open(&m->transfer, &all->loop, &m->target);
	if (err)
		return err;
	if (!uuid_equal(&r->replaced, &r->file->uuid))
		cluster_note(all->cl, "the backup was made of another volume than the present %s",
			     r->request.name);
	m->target->next = all->at->target->next;
	all->at->target->next = m->target;
	return check_same(all->cl, r, &m->target->plan.v)
		       ?: admit_replacement(m->target, &m->chain.layers,
					    uuid_equal(&r->replaced, &r->file->uuid));
}

static int detach_clients(struct replacement *all, struct member *m)
{
	return clients_detach(all->cl, &m->target->plan.v, m->chain.r->force);
}

/* A repeat keeps the snapshot of the restore that has stopped. */
static int keep_present(struct replacement *all, struct member *m)
{
	const struct xbd_book_receive *held = ledger_get_receive(m->target->vol.ledger);
	struct ledger_receive change = {
		.change.kind = &ledger_receive_kind,
		.create.time_ns = clock_read_ns(CLOCK_REALTIME),
		.note = {.magic = XBD_BOOK_RECEIVE_MAGIC, .is_replacing = 1}};
	int err = cluster_new_uuid(all->cl, &change.note.from);

	if (held)
		memcpy(m->undo, held->from_name, sizeof(m->undo));
	change.create.snapshot = change.note.from;
	memcpy(change.create.name, m->undo, sizeof(m->undo));
	memcpy(change.note.from_name, m->undo, sizeof(m->undo));
	err = err ?: held ? 0 : target_change(m->target, &change.change);
	m->has_begun = !err;
	return err;
}

static int write_content(struct replacement *all, struct member *m)
{
	struct target *t = m->target;
	struct stream_run gap = {0};
	int err = target_receive_layers(t, &m->chain.layers);

	while (!err && GUARD(REPLACE_ZEROES_REST,
			     layers_next_gap(&m->chain.layers, t->plan.v.size, &gap))) {
		while (!err && !target_has_room(t))
			err = target_turn(t, UINT64_MAX);
		if (!err)
			target_write(t, &gap);
	}
	return err ?: target_drain(t);
}

static int commit_volume(struct replacement *all, struct member *m)
{
	int err;

	m->has_begun = false; /* after an error, either content may result */
	err = target_store_note(m->target, &(struct xbd_book_receive){0});
	m->chain.r->is_done = !err;
	memcpy(m->chain.r->undo, m->undo, sizeof(m->undo));
	return err;
}

static int run_steps(struct replacement *all, bool *is_damaged)
{
	static int (*const steps[])(struct replacement *all, struct member *m) = {
		read_chain,   prepare_volume, open_volume,  detach_clients,
		keep_present, write_content,  commit_volume};

	for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++)
		FOR_EACH (m, *all) {
			const int err = steps[i](all, m);

			*is_damaged = m->chain.layers.is_damaged;
			if (*is_damaged)
				(void)backup_chain_explain_damage(all->cl, &m->chain, err);
			if (err)
				return backup_blame(all->cl, m->chain.r, err);
		}
	return 0;
}

/* An opening undoes a restore that has failed, and the manager then frees its space. */
static void clean_up(struct cluster *cl, const struct member *m)
{
	const struct restore *r = m->chain.r;
	struct op op;
	int res = op_begin(&op, cl, r->request.name, OP_EDIT | OP_KEEP_OWNER);

	res = res ?: check_same(cl, r, &op.v);
	if (!res && r->is_done)
		res = undo_prune(&op, UNDO_KEPT);
	else if (!res)
		res = intent_request_review(cl, &op.v) ?: owner_keep(&op.owner, &op.v);
	if (op_end(&op, res) < 0)
		cluster_note(cl, "volume %s keeps a snapshot that it does not need: %s",
			     r->request.name, cl->why);
}

static int close_volumes(struct replacement *all, int err)
{
	const struct failure first = cluster_save_failure(all->cl, err);

	FOR_EACH (m, *all)
		target_close(m->target);
	cluster_close(all->cl);
	FOR_EACH (m, *all) {
		if (m->has_begun)
			cluster_note(all->cl, "volume %s keeps its former content",
				     m->chain.r->request.name);
		if ((m->has_begun || m->chain.r->is_done) && !process_is_stopping())
			clean_up(all->cl, m);
	}
	return cluster_restore_failure(all->cl, &first);
}

int backup_replace_group(struct cluster *cl, struct restores *restores, struct restores group,
			 bool *is_damaged)
{
	struct replacement *all = calloc(1, sizeof(*all));
	int err;

	XBD_ASSERT(group.n <= XBD_GROUP_MAX);
	if (!all)
		return cluster_fail_memory(cl);
	all->cl = cl;
	FOR_EACH (r, group)
		if (r->replaces)
			all->at[all->n++].chain = (struct backup_chain){restores, r};
	err = all->n ? pipe_init_loop(cl, &all->loop) : 0;
	if (all->n && !err) {
		err = close_volumes(all, run_steps(all, is_damaged));
		loop_free(&all->loop);
	}
	FOR_EACH (m, *all) {
		layers_free(&m->chain.layers);
		backup_chain_free(&m->chain);
	}
	free(all);
	return err;
}
