/* SPDX-License-Identifier: BSD-2-Clause */
/* Whatever changes a secondary's data owns all its volumes, so epochs fence a stalled process. */
#include "base/guard.h"
#include "engine/book/bases.h"
#include "control/query/ancestry.h"
#include "engine/core/rules.h"
#include "ops/volume/intents.h"
#include "ops/mirror/side.h"
#include "ops/volume/restorable.h"

#define COPY_BACK_NS (2 * NS_S)

/* Its connection may be dead, or idle between two rounds. */
static void displace_server(struct op *op)
{
	struct daemon_status *status;

	op->owner.remote = false;
	if (!owner_find(&op->owner, &op->v, &status) && status &&
	    !strcmp(status->program, TARGET_MIRROR))
		(void)owner_call(&op->owner, &op->v,
				 json_pack("{s:s, s:s, s:s}", "cmd", "book", "volume",
					   UUID_TEXT(&op->v.uuid), "change", "displace"),
				 NULL);
	status_free(status);
}

static int open_next(struct side *s, struct loop *loop)
{
	struct op *op = &s->group.at[s->nopen];
	struct transfer *transfer = &s->transfer[s->nopen];
	struct target *t;
	int err;

	*transfer =
		(struct transfer){s->cl, op->v.name, .is_mirror = true, .heartbeat = &s->heartbeat};
	displace_server(op);
	err = target_open(transfer, loop, &t);
	if (err)
		return err;
	s->target[s->nopen++] = t;
	t->next = s->target[0]->next;
	s->target[0]->next = t;
	return 0;
}

/* After a promotion, the owner that it waits for is an export that should stay. */
static int check_still_copy(struct side *s)
{
	struct xbd_book_mirror m;

	if (!s->state.magic || mirror_read(s->cl, &s->group.at->v, &m) || xbd_mirror_is_copy(&m))
		return 0;
	return cluster_fail(s->cl, -XBD_ESTALE,
			    "another command has promoted volume %s: repeat this one",
			    s->state.volume[0]);
}

/* An interrupted command may have made only the first a secondary. The others' exports stay. */
static int finish_role_change(struct side *s)
{
	struct xbd_book_mirror m;

	for (unsigned i = 1; s->state.magic && !s->nopen && i < s->group.n; i++)
		if (!mirror_read(s->cl, &s->group.at[i].v, &m) && m.magic &&
		    !xbd_mirror_is_copy(&m))
			return side_confirm(s) ?: side_spread(s) ?: check_still_copy(s);
	return 0;
}

/* A command that has locked the next volume may be waiting for a reply about an open one. */
static void run_open_volumes(void *ctx, unsigned ms)
{
	struct side *s = ctx;
	const struct failure waiting = cluster_save_failure(s->cl, 0);
	struct target *t = s->target[0];
	uint64_t until;
	int err = 0;

	loop_update_clock(t->loop);
	until = loop_now(t->loop) + ms * NS_MS;
	while (!err && loop_now(t->loop) < until)
		err = target_turn(t, until);
	if (err) /* it recurs when the volume is used */
		s->cl->sleep_ms = NULL;
	cluster_restore_failure(s->cl, &waiting);
}

int copy_open(struct side *s, struct loop *loop, unsigned wait_ms)
{
	struct deadline d = {wait_ms};
	int err = finish_role_change(s);

	group_unlock(&s->group);
	s->cl->sleep_ctx = s;
	while (!err && s->nopen < s->group.n) {
		s->cl->sleep_ms = GUARD(COPY_STAYS_RESPONSIVE, s->nopen) ? run_open_volumes : NULL;
		err = open_next(s, loop);
		/* The exports of a demoted volume leave it one after the other. */
		if ((err == -EBUSY || err == -XBD_EINUSE || err == -XBD_EFENCED) &&
		    !cluster_wait(s->cl, &d))
			err = check_still_copy(s);
	}
	s->cl->sleep_ms = NULL;
	return err;
}

void copy_close(struct side *s)
{
	while (s->nopen) {
		struct target *t = s->target[--s->nopen];

		s->group.at[s->nopen].owner.run_here = NULL;
		s->target[0]->next = t->next;
		t->next = t;
		target_close(t);
	}
}

static bool is_copying_back(const struct target *t)
{
	const struct xbd_book_base *base = ledger_live_base(t->vol.ledger);

	return base && uuid_equal(&base->volume, &t->plan.v.uuid);
}

/* Later snapshots then need no base. Any owner, or the manager, finishes a longer copy. */
static int await_copy_back(struct target *t)
{
	uint64_t until = loop_now(t->loop) + COPY_BACK_NS;
	int err = 0;

	while (!err && is_copying_back(t) && loop_now(t->loop) < until)
		err = target_turn(t, until);
	if (is_copying_back(t))
		(void)intent_request_review(t->transfer->cl, &t->plan.v);
	return err;
}

int copy_return_to(struct target *t, const struct xbd_uuid *snapshot,
		   const struct xbd_book_receive *then)
{
	return target_restore(t, snapshot, then) ?: await_copy_back(t);
}

struct xbd_uuid copy_find_round(const struct target *t, const struct xbd_mirror_round *round)
{
	for (unsigned i = 0; i < XBD_GROUP_MAX; i++) {
		const struct xbd_uuid id = xbd_group_snapshot(round->id, i);

		if (ledger_find_id(t->vol.ledger, &id))
			return id;
	}
	return (struct xbd_uuid){0};
}

static struct xbd_uuid find_newest(const struct ledger *l, const struct xbd_mirror_round *except)
{
	struct xbd_uuid id = {0};

	for (uint32_t i = 0, no; (no = ledger_snapshot_at(l, i)); i++) {
		const struct xbd_book_snapshot *b = ledger_get(l, no);

		if (!(b->flags & XBD_SNAPSHOT_HIDDEN) && !xbd_mirror_names(except, &b->id))
			id = b->id;
	}
	return id;
}

int copy_restore_volume(struct side *s, unsigned index)
{
	struct target *t = s->target[index];
	struct xbd_uuid id = copy_find_round(t, &s->state.common);

	if (!mirror_has_common(&s->state, index))
		id = find_newest(t->vol.ledger, &s->state.next);
	else if (uuid_zero(&id))
		return cluster_fail(s->cl, -XBD_ENOTFOUND, "volume %s has lost snapshot %s",
				    t->plan.v.name, MIRROR_SNAPSHOT(&s->state.common));
	return copy_return_to(t, &id, &(struct xbd_book_receive){0});
}

/* After a resync it is this site's own round, and may be the only one that the other site has. */
static int drop_next(struct side *s, struct xbd_book_mirror *m)
{
	int is_kept = m->role == XBD_ROLE_PROMOTING ? side_find_round(s, &m->next) : 0;

	if (!is_kept)
		m->next = (struct xbd_mirror_round){0};
	return is_kept < 0 ? is_kept : 0;
}

static bool is_at_common(const struct xbd_book_mirror *m)
{
	return !(m->flags & XBD_MIRROR_DIRTY) && uuid_zero(&m->next.id);
}

int copy_check_restorable(struct side *s)
{
	int err = 0;

	FOR_EACH (op, s->group)
		if (!err && !is_at_common(&s->state))
			err = restorable_check(op, MIRROR_SNAPSHOT(&s->state.common),
					       "clone an older one");
	return err;
}

int copy_restore(struct side *s)
{
	const struct xbd_book_mirror *m = &s->state;
	const bool is_kept = m->flags & XBD_MIRROR_ENDED;
	struct xbd_book_mirror clean;
	int err;

	if (is_at_common(m))
		return 0;
	/* First, so that no stream resumes on a volume that is rolled back. */
	err = side_set_role(s, m->role, XBD_MIRROR_DIRTY, m->generation);
	for (unsigned i = 0; !err && i < s->nopen; i++) {
		const struct xbd_book_receive *note = ledger_get_receive(s->target[i]->vol.ledger);

		if (note ? !note->is_unwritten : XBD_RULE(O7_RESTORE))
			err = copy_restore_volume(s, i);
		(void)meta_renew_locks(s->cl->meta);
	}
	clean = *m;
	clean.flags = 0;
	return err ?: drop_next(s, &clean) ?: side_store(s, clean) ?: is_kept ? 0 : side_prune(s);
}
