/* SPDX-License-Identifier: BSD-2-Clause */
/* Keeps the coordinator's base equal to the book's, and replaces it when flattening has ended. */
#include <errno.h>
#include <string.h>

#include "base/uuid.h"
#include "engine/book/private.h"
#include "engine/book/writers.h"
#include "engine/coordinator/standby.h"
#include "engine/core/rules.h"

void ledger_use_bases(struct ledger *l, const struct ledger_base_config *cfg)
{
	l->live.cfg = *cfg;
	l->live.generation = l->generation - 1;
	co_expect_base(l->co);
}

struct xbd_book_head ledger_head(const struct ledger *l)
{
	const struct xbd_book_head *head = l->block[XBD_BOOK_HEAD];

	return head ? *head : (struct xbd_book_head){.magic = XBD_BOOK_HEAD_MAGIC};
}

const struct xbd_book_writers *ledger_get_writers(const struct ledger *l)
{
	static const struct xbd_book_writers none;
	const uint8_t *head = l->block[XBD_BOOK_HEAD];

	return head ? (const void *)(head + XBD_WRITERS_AT) : &none;
}

int ledger_write_head(struct ledger *l, const struct xbd_book_head *head,
		      const struct xbd_book_writers *writers)
{
	uint8_t block[XBD_BLOCK_SIZE] = {0};

	memcpy(block, head, sizeof(*head));
	memcpy(block + XBD_WRITERS_AT, writers, sizeof(*writers));
	return ledger_write(l, XBD_BOOK_HEAD, block, sizeof(block));
}

const struct xbd_book_base *ledger_live_base(const struct ledger *l)
{
	uint32_t no = ledger_head(l).base;

	return no ? l->block[no] : NULL;
}

static bool is_rollback(const struct ledger *l, const struct xbd_book_base *base)
{
	return base && uuid_equal(&base->volume, &l->volume);
}

bool ledger_is_too_deep(const struct ledger *l)
{
	const struct xbd_book_base *base = ledger_live_base(l);

	return base && base->depth > XBD_BASES_DEEP;
}

struct co_base_status ledger_base_status(const struct ledger *l)
{
	return co_base_status(l->co);
}

bool ledger_stays_linked(const struct ledger *l)
{
	struct xbd_book_head head = ledger_head(l);

	if (!(head.flags & XBD_HEAD_FLATTENS))
		return head.base;
	return head.hints & XBD_HINT_STAYS_LINKED && is_rollback(l, ledger_live_base(l));
}

/* The snapshot that a rollback restores; NULL = the base is on a parent, or records are missing. */
static const struct xbd_book_snapshot *find_restored(const struct ledger *l,
						     const struct xbd_book_base *base)
{
	const struct xbd_book_snapshot *s = is_rollback(l, base) ? l->block[base->block] : NULL;

	return s && uuid_equal(&s->id, &base->snapshot) && (!s->base || l->block[s->base]) ? s
											   : NULL;
}

static enum ledger_hold find_hold(const struct ledger *l)
{
	bool is_deleted = ledger_head(l).flags & XBD_HEAD_DELETED;

	if (ledger_head_state(l) ||
	    (ledger_state(l) && (is_deleted || is_rollback(l, ledger_live_base(l)))))
		return LEDGER_HOLDS_FOR_BOOK;
	if (l->live.cfg.is_clone && !l->block[XBD_BOOK_HEAD])
		return LEDGER_HOLDS_UNFINISHED;
	if (!is_deleted && l->block[XBD_BOOK_RECEIVE] && !l->live.cfg.receives)
		return LEDGER_HOLDS_RECEIVING;
	return is_deleted ? LEDGER_HOLDS_DELETED : LEDGER_SERVES;
}

enum ledger_hold ledger_hold(const struct ledger *l)
{
	return find_hold(l) ?: l->live.is_set ? LEDGER_SERVES : LEDGER_HOLDS_FOR_BOOK;
}

/* Blocks that were not written since this snapshot of the volume need no copy. */
static void skip_unchanged(struct co_base *out, const struct xbd_book_snapshot *s)
{
	for (uint32_t i = 0; i < XBD_BOOK_SHARDS; i++)
		out->from[i] = (i < s->nshards ? s->cut[i] : 0) + 1;
}

/* Without a reader the request is dropped: the next co_set_base repeats its operation. */
static void submit_to_base(void *ctx, struct co_req *req)
{
	const struct live_base *b = ctx;

	if (b->is_set)
		b->cfg.effects->submit(b->cfg.ctx, req);
}

static int open_base(struct ledger *l, const struct xbd_book_base *base)
{
	struct live_base *b = &l->live;
	const struct xbd_book_snapshot *own = find_restored(l, base);
	struct co_base cb = {.size = base->size,
			     .is_stacked = own && own->base,
			     .submit = submit_to_base,
			     .ctx = b};
	int err = b->cfg.effects->open(b->cfg.ctx, base);

	if (err)
		return err;
	b->is_open = true;
	memcpy(cb.upto, base->upto, sizeof(cb.upto));
	if (own)
		skip_unchanged(&cb, own);
	return co_set_base(l->co, l->now, &cb);
}

/* The block of the newest snapshot; 0 = there is none. */
static uint32_t find_newest(const struct ledger *l)
{
	return l->nsnapshots ? l->order[l->nsnapshots - 1] : 0;
}

/* Flattening onto an empty base trims the blocks that no snapshot sees. */
static int open_empty_base(struct ledger *l)
{
	struct co_base cb = {0};

	if (!find_newest(l))
		return co_set_base(l->co, l->now, NULL);
	memset(cb.upto, 0xff, sizeof(cb.upto));
	skip_unchanged(&cb, l->block[find_newest(l)]);
	return co_set_base(l->co, l->now, &cb);
}

/* `block`: of the base, or of a deleted volume's newest snapshot. */
static void set_base(struct ledger *l, uint32_t block, bool is_deleted)
{
	struct live_base *b = &l->live;
	int err;

	if (b->is_open)
		b->cfg.effects->close(b->cfg.ctx);
	b->is_open = false;
	if (is_deleted)
		err = open_empty_base(l);
	else
		err = block ? open_base(l, l->block[block]) : co_set_base(l->co, l->now, NULL);
	l->has_called |= l->has_book;
	b->block = block;
	b->is_set = !err;
	b->retry_at = err ? l->now + LEDGER_RETRY_NS : 0;
	if (!err)
		b->rollback = NULL;
}

static void follow_book(struct ledger *l)
{
	struct live_base *b = &l->live;
	enum ledger_hold hold = find_hold(l);
	bool is_deleted = hold == LEDGER_HOLDS_DELETED;
	uint32_t block = is_deleted ? find_newest(l) : ledger_head(l).base;

	b->generation = l->generation;
	if (hold && !(is_deleted && b->cfg.maintenance))
		return;
	if (!b->is_set || block != b->block)
		set_base(l, block, is_deleted);
}

/* A base that snapshots keep is marked, so that a lost head can be inferred. 0 = no need. */
static int mark_copied(struct ledger *l, uint32_t no)
{
	struct xbd_book_base base = *(const struct xbd_book_base *)l->block[no];

	if (!is_rollback(l, &base) || base.is_copied)
		return 0;
	base.is_copied = 1;
	for (uint32_t i = 0; i < l->nsnapshots; i++)
		if (((const struct xbd_book_snapshot *)l->block[l->order[i]])->base == no)
			return ledger_write(l, no, &base, sizeof(base));
	return 0;
}

/* After a rollback, the blocks that were not copied are as in the snapshot, so its base applies. */
int ledger_drop_base(struct ledger *l)
{
	struct xbd_book_head head = ledger_head(l);
	const struct xbd_book_snapshot *own = find_restored(l, ledger_live_base(l));
	const struct xbd_book_base *next;

	if (!head.base || !l->live.is_set || l->live.block != head.base ||
	    co_base_status(l->co).flatten)
		return 0;
	head.base = own && XBD_RULE(K20_BELOW) ? own->base : 0;
	next = head.base ? l->block[head.base] : NULL;
	if (!next ||
	    (ledger_stays_linked(l) && !is_rollback(l, next) && next->depth <= XBD_BASES_DEEP)) {
		head.flags &= ~XBD_HEAD_FLATTENS;
		head.hints = 0;
	}
	return mark_copied(l, l->live.block) ?: ledger_write_head(l, &head, ledger_get_writers(l));
}

static void continue_flattening(struct ledger *l)
{
	struct live_base *b = &l->live;
	struct co_base_status st = co_base_status(l->co);

	if (!st.has_base || st.flatten == -EINPROGRESS || (!st.flatten && !ledger_head(l).base))
		return;
	/* An error is left for a while, so that status shows it. Copies count as writes. */
	if ((st.flatten && st.flatten != -ENOENT && !b->has_paused) ||
	    (st.flatten && co_may_be_recalled(l->co, l->now) && XBD_RULE(S19_FLATTEN))) {
		b->has_paused = true;
	} else if (st.flatten) {
		b->has_paused = false;
		l->has_called = true;
		co_flatten(l->co, l->now);
		return;
	} else {
		l->needs_sweep = true;
	}
	b->retry_at = l->now + LEDGER_RETRY_NS;
}

bool ledger_role_refuses(const struct ledger *l, const struct xbd_book_mirror *m)
{
	return m && m->role != XBD_ROLE_PRIMARY && !l->live.cfg.receives && XBD_RULE(O7_CLOSED);
}

static void follow_mirror(struct ledger *l)
{
	struct live_base *b = &l->live;

	if (b->closing != l->running)
		b->closing = NULL;
	b->refuses = b->closing || ledger_role_refuses(l, ledger_get_mirror(l)) ||
		     ledger_role_refuses(l, ledger_get_doubtful(l, XBD_BOOK_MIRROR));
	co_refuse_clients(l->co, b->refuses);
}

void ledger_follow_base(struct ledger *l)
{
	struct live_base *b = &l->live;

	if (!b->cfg.effects || co_is_fenced(l->co))
		return;
	if (b->refuses || b->generation != l->generation)
		follow_mirror(l);
	if (l->now >= b->retry_at)
		b->retry_at = 0;
	if (b->is_set || !b->block ? b->generation != l->generation : !b->retry_at)
		follow_book(l);
	/* Clients stay out for as long as a failed write could still roll back theirs. */
	if (b->rollback && b->rollback != l->running && b->is_set &&
	    !ledger_get_doubtful(l, XBD_BOOK_HEAD)) {
		b->rollback = NULL;
		l->has_called = true;
		co_cancel_rollback(l->co);
	}
	if (b->block && b->is_set && !b->retry_at && !b->rollback && l->load == LOAD_DONE &&
	    ledger_head(l).flags & (XBD_HEAD_FLATTENS | XBD_HEAD_DELETED))
		continue_flattening(l);
}
