/* SPDX-License-Identifier: BSD-2-Clause */
/* The changes to the head of the book. A base is written before the head names it. */
#include <string.h>

#include "base/error.h"
#include "base/guard.h"
#include "base/uuid.h"
#include "engine/book/changes.h"
#include "engine/book/private.h"
#include "engine/book/writers.h"

static int write_head(struct ledger *l, const struct xbd_book_head *head)
{
	return ledger_write_head(l, head, ledger_get_writers(l));
}

static int step_set_base(struct ledger *l, struct ledger_change *c)
{
	const struct ledger_set_base *set = container_of(c, struct ledger_set_base, change);
	const struct xbd_book_receive *note = ledger_get_receive(l);
	struct xbd_book_head head = ledger_head(l);

	if (head.base || (l->block[XBD_BOOK_HEAD] && !(note && note->is_unwritten)))
		return 0;
	if (!l->has_book || l->nsnapshots || !l->live.cfg.is_clone ||
	    ledger_check_block(XBD_BOOK_BASES, &set->base) ||
	    (set->keys.magic && set->keys.magic != XBD_BOOK_KEYS_MAGIC))
		return SET_WHY(c->why, -EINVAL, "it is not a new clone");
	if (set->keys.magic && (!l->block[XBD_BOOK_KEYS] ||
				memcmp(l->block[XBD_BOOK_KEYS], &set->keys, sizeof(set->keys))))
		return ledger_write(l, XBD_BOOK_KEYS, &set->keys, sizeof(set->keys));
	if (!c->state++)
		return ledger_write(l, XBD_BOOK_BASES, &set->base, sizeof(set->base));
	head.base = XBD_BOOK_BASES;
	if (set->base.depth > XBD_BASES_DEEP)
		head.flags |= XBD_HEAD_FLATTENS;
	return write_head(l, &head);
}

const struct ledger_kind ledger_set_base_kind = {sizeof(struct ledger_set_base), step_set_base};

static struct xbd_book_base describe_base(const struct ledger *l, uint32_t no)
{
	const struct xbd_book_snapshot *s = l->block[no];
	const struct xbd_book_base *below = s->base ? l->block[s->base] : NULL;

	return (struct xbd_book_base){.magic = XBD_BOOK_BASE_MAGIC,
				      .block = no,
				      .volume = l->volume,
				      .snapshot = s->id,
				      .size = s->size,
				      .depth = 1 + (below ? below->depth : 0)};
}

static struct xbd_book_head make_restored_head(const struct ledger *l, uint32_t base)
{
	struct xbd_book_head head = ledger_head(l);

	head.base = base;
	head.flags |= XBD_HEAD_FLATTENS;
	head.hints = ledger_stays_linked(l) ? XBD_HINT_STAYS_LINKED : 0;
	return head;
}

enum { ROLLBACK_BEGINS, ROLLBACK_PREPARES, ROLLBACK_COMMITS };

static int begin_rollback(struct ledger *l, struct ledger_rollback *r)
{
	uint32_t no = uuid_zero(&r->snapshot) ? ledger_find_name(l, r->name)
					      : ledger_find_id(l, &r->snapshot);
	const struct xbd_book_snapshot *s = no ? l->block[no] : NULL;
	const struct xbd_book_base *below = s && s->base ? l->block[s->base] : NULL;
	const struct ledger_base_config *cfg = &l->live.cfg;
	const struct xbd_book_mirror *mirror = ledger_get_mirror(l);
	const struct xbd_book_receive *note = ledger_get_receive(l);
	struct ledger_change *c = &r->change;

	if (!s || s->flags & XBD_SNAPSHOT_HIDDEN)
		return SET_WHY(c->why, -XBD_ENOTFOUND, "there is no such snapshot");
	if (s->base && !below)
		return SET_WHY(c->why, -XBD_ECORRUPT, "the base of snapshot %s is lost", s->name);
	if (mirror && mirror->role != XBD_ROLE_PRIMARY &&
	    !(note && !uuid_zero(&r->snapshot) && uuid_equal(&note->from, &r->snapshot)) &&
	    !xbd_mirror_names(&mirror->common, &r->snapshot))
		return SET_WHY(c->why, -EMEDIUMTYPE, LEDGER_WHY_NOT_PRIMARY);
	if (ledger_hold(l) == LEDGER_HOLDS_RECEIVING)
		return SET_WHY(c->why, -EUCLEAN, LEDGER_WHY_RECEIVING);
	if (!cfg->effects || ledger_hold(l) || l->live.rollback)
		return SET_WHY(c->why, -EAGAIN, "it is not ready: see \"xbd status\"");
	if (cfg->effects->has_clients(cfg->ctx))
		return SET_WHY(c->why, -EBUSY,
			       "it has clients: disconnect them, or stop its export");
	r->block = ledger_find_free(l, XBD_BOOK_BASES, XBD_BOOK_PINS - XBD_BOOK_BASES);
	if (!r->block)
		return SET_WHY(c->why, -EMLINK,
			       "too many of its snapshots depend on rollbacks: delete some");
	if (below && below->depth > XBD_BASES_READ)
		return SET_WHY(c->why, -ELOOP,
			       "snapshot %s depends on a chain of %u others, which is the limit: "
			       "restore an older one",
			       s->name, below->depth);
	r->base = describe_base(l, no);
	r->begun_ns = l->now;
	l->live.rollback = c;
	c->state = ROLLBACK_PREPARES;
	return 0;
}

static int prepare_rollback(struct ledger *l, struct ledger_rollback *r)
{
	uint64_t upto[XBD_BOOK_SHARDS];
	int err = co_prepare_rollback(l->co, l->now, upto);

	if (err == -EINPROGRESS && l->now >= r->begun_ns + LEDGER_WAIT_NS)
		return -ETIMEDOUT;
	if (err)
		return err;
	memcpy(r->base.upto, upto, sizeof(upto));
	r->change.state = ROLLBACK_COMMITS;
	return ledger_write(l, r->block, &r->base, sizeof(r->base));
}

static int step_rollback(struct ledger *l, struct ledger_change *c)
{
	struct ledger_rollback *r = container_of(c, struct ledger_rollback, change);
	struct xbd_book_writers writers = *ledger_get_writers(l);
	struct xbd_book_head head = ledger_head(l);

	if (uuid_equal(&head.rollback, &c->id))
		return 0;
	if (c->state != ROLLBACK_COMMITS)
		return (c->state == ROLLBACK_BEGINS ? begin_rollback(l, r) : 0)
			       ?: prepare_rollback(l, r);
	head = make_restored_head(l, r->block);
	head.rollback = c->id;
	if (GUARD(ROLLBACK_DISPLACES, true))
		(void)writers_apply(&writers, &(struct writers_news){.event = WRITERS_BEGINS});
	return ledger_write_head(l, &head, &writers);
}

const struct ledger_kind ledger_rollback_kind = {sizeof(struct ledger_rollback), step_rollback};

/* It has nothing that the volume lacks now, and would displace the snapshot of an earlier restore.
 */
static int hide_undone(struct ledger *l)
{
	const uint32_t no = l->live.undone;
	struct xbd_book_snapshot s;

	l->live.undone = 0;
	XBD_ASSERT(l->block[no]);
	s = *(const struct xbd_book_snapshot *)l->block[no];
	s.flags |= XBD_SNAPSHOT_HIDDEN;
	return s.holds[0] ? 0 : ledger_write(l, no, &s, sizeof(s));
}

/* The note has kept all clients out, so this can be repeated, and needs no new epoch. */
int ledger_undo_replacement(struct ledger *l)
{
	const struct xbd_book_receive *note = ledger_get_receive(l);
	struct live_base *b = &l->live;
	uint64_t upto[XBD_BOOK_SHARDS];
	struct xbd_book_head head;
	struct xbd_book_base base;
	uint32_t no;

	b->awaits_shards = false;
	if (b->undone && !note)
		return hide_undone(l);
	if (!b->cfg.effects || ledger_hold(l) != LEDGER_HOLDS_RECEIVING ||
	    !GUARD(OWNER_UNDOES_RESTORE, note->is_replacing) ||
	    !(no = ledger_find_id(l, &note->from)))
		return 0;
	if (b->undoing && ledger_head(l).base == b->undoing) {
		b->undone = no;
		return ledger_write(l, XBD_BOOK_RECEIVE, NULL, 0);
	}
	if (b->undoing && l->block[b->undoing]) {
		head = make_restored_head(l, b->undoing);
		return write_head(l, &head);
	}
	base = describe_base(l, no);
	b->awaits_shards = !co_bound_versions(l->co, upto);
	if (b->awaits_shards)
		return -EAGAIN;
	memcpy(base.upto, upto, sizeof(upto));
	b->undoing = ledger_find_free(l, XBD_BOOK_BASES, XBD_BOOK_PINS - XBD_BOOK_BASES);
	return b->undoing ? ledger_write(l, b->undoing, &base, sizeof(base)) : 0;
}

static int report_progress(struct ledger *l, struct ledger_change *c)
{
	struct ledger_flatten *f = container_of(c, struct ledger_flatten, change);

	if (f->retries || f->zeroes_lost) {
		l->has_called = true;
		co_flatten_retry(l->co, l->now, f->zeroes_lost);
	}
	f->status = co_base_status(l->co);
	f->has_ended =
		f->only_resumes ? !(ledger_head(l).flags & XBD_HEAD_FLATTENS) : !f->status.has_base;
	return ledger_sweep(l);
}

static int step_flatten(struct ledger *l, struct ledger_change *c)
{
	struct xbd_book_head head = ledger_head(l);

	if (ledger_hold(l))
		return SET_WHY(c->why, -EAGAIN, "it is not ready: see \"xbd status\"");
	if (container_of(c, struct ledger_flatten, change)->only_resumes || !ledger_stays_linked(l))
		return report_progress(l, c);
	head.hints = 0;
	head.flags |= XBD_HEAD_FLATTENS;
	return write_head(l, &head);
}

const struct ledger_kind ledger_flatten_kind = {sizeof(struct ledger_flatten), step_flatten};

/* Commands can then tell without opening the volume whether more can be freed. */
static int record_trim(struct ledger *l)
{
	const struct xbd_book_snapshot *newest = l->live.block ? l->block[l->live.block] : NULL;
	struct xbd_book_head head = ledger_head(l);

	if (!newest || !l->live.is_set || co_base_status(l->co).flatten ||
	    uuid_equal(&head.trimmed_to, &newest->id))
		return 0;
	head.trimmed_to = newest->id;
	return write_head(l, &head);
}

static int step_retire(struct ledger *l, struct ledger_change *c)
{
	const struct xbd_book_head head = {.magic = XBD_BOOK_HEAD_MAGIC, .flags = XBD_HEAD_DELETED};

	if (!l->live.cfg.maintenance)
		return SET_WHY(c->why, -EBUSY, "it is exported: stop the export");
	if (!(ledger_head(l).flags & XBD_HEAD_DELETED))
		return write_head(l, &head);
	return report_progress(l, c) ?: record_trim(l);
}

const struct ledger_kind ledger_retire_kind = {sizeof(struct ledger_flatten), step_retire};
