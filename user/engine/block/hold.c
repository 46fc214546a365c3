/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Requests are held while another host owns the volume. Resuming one can destroy newer data in two
 * ways, and a rule prevents each:
 *
 * H1_WRITERS  Its client wrote here before another host did, so its caches are stale.
 * H2_PRESENT  Its client has given up, resubmitted it to the other host and written on since.
 */
#include <errno.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/guard.h"
#include "base/minmax.h"
#include "engine/block/private.h"
#include "engine/core/rules.h"

static bool must_hold(const struct blk *b, const struct blk_part *part)
{
	return b->holds || (b->holds_changes && blk_is_change(part));
}

void blk_dispatch(struct blk_part *part)
{
	struct blk_channel *ch = part->request->channel;

	if (must_hold(ch->blk, part) || ch->fenced || !list_is_empty(&ch->held) ||
	    (!ch->may_write && !blk_order_part(part))) {
		list_append(&ch->held, &part->link);
		blk_schedule(ch);
	} else {
		blk_limit_part(ch->blk, part);
	}
}

bool blk_hold_if_fenced(struct blk_part *part)
{
	struct blk *b = part->request->channel->blk;

	if (!part->in_flight)
		return false;
	XBD_ASSERT(b->in_flight > 0 || part->is_merged);
	part->in_flight = false;
	part->request->channel->changes -= blk_is_change(part);
	b->in_flight -= !part->is_merged;
	if (b->run_ahead == part)
		b->run_ahead = NULL;
	if (part->req.res != -XBD_EFENCED || !b->holds_when_fenced)
		return false;
	b->holds = true;
	part->req.res = 0;
	part->req.step = 0;
	part->req.delivered = 0;
	blk_dispatch(part);
	blk_hold(b);
	return true;
}

static enum blk_presence probe_client(struct blk_channel *ch)
{
	enum blk_presence presence = BLK_PRESENT;

	if (ch->fenced)
		return BLK_GONE;
	if (ch->ops->probe && XBD_RULE(H2_PRESENT))
		presence = ch->ops->probe(ch);
	/* An earlier proof may stand until the next reply, so only that reply gives a new one. */
	if (presence == BLK_PRESENT && GUARD(FRESH_PROOF, ch->is_doubted && ch->changes))
		presence = BLK_UNCONFIRMED;
	ch->fenced |= presence == BLK_GONE; /* it may have more requests that wait for buffers */
	if (ch->fenced)
		return BLK_GONE;
	if (presence == BLK_PRESENT) {
		ch->unconfirmed_ns = 0;
		ch->is_doubted = false;
	} else if (!ch->unconfirmed_ns) {
		ch->unconfirmed_ns = *ch->blk->cfg.now_ns;
	}
	return presence;
}

void blk_run_held(struct blk_channel *ch)
{
	bool resumes = probe_client(ch) == BLK_PRESENT;

	LIST_FOR_EACH_SAFE (struct blk_part, part, &ch->held, link) {
		resumes = resumes && !part->req.res && !must_hold(ch->blk, part) &&
			  (ch->may_write || blk_order_part(part));
		/* A FLUSH need not wait: every write was durable when it completed. */
		if (!resumes && !ch->fenced && !part->req.res && part->req.kind != CO_FLUSH)
			continue;
		list_remove(&part->link);
		if (resumes) {
			blk_limit_part(ch->blk, part);
		} else {
			part->req.res = ch->fenced ? -ESHUTDOWN : part->req.res;
			part->req.done(&part->req);
		}
	}
}

/* Parts that the volume does not have yet are held too, so that both rules apply to them. */
void blk_hold(struct blk *b)
{
	b->holds = true;
	blk_end_active_paths(b, "the volume moves to another host");
	LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link) {
		blk_doubt_channel(ch);
		ch->may_write = false; /* the next owner may record another writer */
	}
	list_append_all(&b->run, &b->limiter.delayed);
	LIST_FOR_EACH_SAFE (struct blk_part, part, &b->run, link) {
		list_remove(&part->link);
		blk_dispatch(part);
	}
}

void blk_hold_changes(struct blk *b, uint64_t check_at)
{
	b->holds_changes = true;
	b->retry_at = min_u64(b->retry_at, check_at);
}

void blk_channel_recheck(struct blk_channel *ch)
{
	if (!list_is_empty(&ch->held))
		blk_schedule(ch);
}

bool blk_is_holding(const struct blk *b)
{
	return b->holds;
}

void blk_channel_adopt_writer(struct blk_channel *ch, const struct writer_record *r)
{
	struct writer_record *copy = writer_copy(r);
	enum writer_verdict verdict = writer_judge(copy, &ch->blk->history);

	ch->wrote = true;
	ch->fenced |= verdict == WRITER_OLD;
	free(ch->writer);
	ch->writer = verdict == WRITER_UNDECIDED ? copy : NULL;
	if (!ch->writer)
		free(copy);
}

void blk_resume(struct blk *b)
{
	b->holds = b->holds_changes = false;
	b->retry_at = 0;
}

static bool waits_for_change(const struct blk_channel *ch)
{
	LIST_FOR_EACH (struct blk_part, part, &ch->held, link)
		if (blk_is_change(part))
			return true;
	return false;
}

struct blk_waiters blk_waiters(const struct blk *b)
{
	struct blk_waiters w = {.only_readers = true};

	LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link) {
		if (!blk_is_waiting(ch))
			continue;
		w.any = true;
		w.writer |= ch->wrote;
		w.change |= waits_for_change(ch);
		w.only_readers &= !ch->wrote ||
				  (ch->is_bystander && !ch->is_writing && !waits_for_change(ch));
	}
	return w;
}

bool blk_has_writer(const struct blk *b)
{
	LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link)
		if (ch->changed_ns && !ch->fenced)
			return true;
	return false;
}

void blk_mark_all_writers(struct blk *b)
{
	LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link)
		ch->wrote = true;
}

void blk_mark_writers(struct blk *b)
{
	bool any = false;

	LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link)
		any |= ch->wrote && !ch->fenced;
	LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link) {
		ch->is_bystander |= any && !ch->wrote;
		ch->wrote |= any;
	}
}

/* Returns whether it was not fenced before. */
static bool fence_writer(struct blk_channel *ch)
{
	if (!ch->wrote || ch->fenced || !XBD_RULE(H1_WRITERS))
		return false;
	ch->fenced = true;
	blk_channel_recheck(ch);
	return true;
}

unsigned blk_fence_writers(struct blk *b)
{
	unsigned n = 0;

	LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link)
		n += fence_writer(ch);
	return n;
}

unsigned blk_judge_writers(struct blk *b, const struct writer_record *own)
{
	unsigned n = 0;

	XBD_ASSERT(b->history.is_known);
	LIST_FOR_EACH (struct blk_channel, ch, &b->channels, link) {
		if (writer_judge(ch->writer ?: own, &b->history) == WRITER_OLD)
			n += fence_writer(ch);
		free(ch->writer);
		ch->writer = NULL;
	}
	return n;
}
