/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Volumes of one event loop take turns. Each gets credit for one loop iteration, which its new
 * parts use up: a part is copied, encrypted, checksummed and sent, or comes back as a reply of its
 * size. Without credit, a channel waits as it would for a buffer.
 *
 * A request needs about four iterations, so a shallow queue would wait for four turns of a deep
 * one. Beside a shallow queue, a volume that wants more therefore pauses for some times as long as
 * its turn took: its ACKs and replies take their time in the pause, too.
 */
#include "base/minmax.h"
#include "engine/block/private.h"

/* One large part, or 16 writes of one block. */
#define SHARED_CREDIT ((int64_t)CO_CHUNK)
/* Keeps batches large, and limits the delay of another volume's first request. */
#define ALONE_CREDIT  (16 * SHARED_CREDIT)
#define SHARED_NS     (100 * NS_MS)
#define SHALLOW_PARTS 4u
#define PAUSES	      2u /* for each request; a number suits slow and fast hosts alike */
#define PAUSE_TURNS   3u
#define PAUSE_MAX_NS  (10 * NS_MS)

void blk_turns_init(struct blk *b)
{
	list_init(&b->turns.yielded);
	b->turns.resume_at = UINT64_MAX;
	b->turns.credit = b->turns.granted = b->cfg.group ? ALONE_CREDIT : INT64_MAX;
}

bool blk_takes_turns(const struct blk *b)
{
	return b->turns.granted <= SHARED_CREDIT;
}

void blk_yield(struct blk_channel *ch)
{
	if (!blk_channel_has_yielded(ch))
		list_append(&ch->blk->turns.yielded, &ch->yield_link);
}

static void note_use(struct blk *b, uint64_t now_ns)
{
	struct blk_group *g = b->cfg.group;
	struct blk_turns *t = &b->turns;

	if (g->last != b) {
		g->shared_until = g->last ? now_ns + SHARED_NS : 0;
		g->last = b;
	}
	if (!list_is_empty(&t->yielded)) {
		if (g->pauses && g->shallow != b) {
			g->pauses--;
			t->paused_ns = now_ns;
			t->resume_at = 0;
		}
	} else if (b->in_flight <= SHALLOW_PARTS && t->granted - t->credit < SHARED_CREDIT) {
		g->shallow = b;
		g->pauses = PAUSES;
	}
}

void blk_end_turn(struct blk *b)
{
	uint64_t now_ns = *b->cfg.now_ns;
	struct blk_turns *t = &b->turns;
	struct blk_channel *ch;

	if (!b->cfg.group)
		return;
	if (t->credit != t->granted)
		note_use(b, now_ns);
	else if (!t->resume_at) /* its messages have been sent meanwhile, which takes the longest */
		t->resume_at =
			now_ns + min_u64(PAUSE_TURNS * (now_ns - t->paused_ns), PAUSE_MAX_NS);
	if (t->resume_at != UINT64_MAX && (!t->resume_at || now_ns < t->resume_at)) {
		t->credit = t->granted = 0;
		t->favored = NULL;
		return;
	}
	t->resume_at = UINT64_MAX;
	t->credit = t->granted = now_ns < b->cfg.group->shared_until ? SHARED_CREDIT : ALONE_CREDIT;
	t->favored = ch = LIST_FIRST(struct blk_channel, &t->yielded, yield_link);
	if (!ch)
		return;
	list_remove(&ch->yield_link);
	blk_wake_channel(ch);
}
