/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Volumes of one event loop take turns. Each gets credit for one loop iteration, which its new
 * parts use up: a part is copied, encrypted, checksummed and sent, or comes back as a reply of its
 * size. Without credit, a channel waits as it would for a buffer.
 */
#include "engine/block/private.h"

/* One large part, or 16 writes of one block. */
#define SHARED_CREDIT ((int64_t)CO_CHUNK)
/* Keeps batches large, and limits the delay of another volume's first request. */
#define ALONE_CREDIT (16 * SHARED_CREDIT)
#define SHARED_NS    (100 * NS_MS)

void blk_turns_init(struct blk *b)
{
	list_init(&b->turns.yielded);
	b->turns.credit = b->turns.granted = b->cfg.group ? ALONE_CREDIT : INT64_MAX;
}

bool blk_takes_turns(const struct blk *b)
{
	return b->turns.granted == SHARED_CREDIT;
}

void blk_yield(struct blk_channel *ch)
{
	if (!blk_channel_has_yielded(ch))
		list_append(&ch->blk->turns.yielded, &ch->yield_link);
}

void blk_end_turn(struct blk *b)
{
	struct blk_group *g = b->cfg.group;
	struct blk_turns *t = &b->turns;
	struct blk_channel *ch;

	if (!g)
		return;
	if (t->credit != t->granted && g->last != b) {
		g->shared_until = g->last ? *b->cfg.now_ns + SHARED_NS : 0;
		g->last = b;
	}
	t->credit = t->granted = *b->cfg.now_ns < g->shared_until ? SHARED_CREDIT : ALONE_CREDIT;
	t->favored = ch = LIST_FIRST(struct blk_channel, &t->yielded, yield_link);
	if (!ch)
		return;
	list_remove(&ch->yield_link);
	blk_wake_channel(ch);
}
