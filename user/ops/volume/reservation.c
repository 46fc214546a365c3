/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/reservation.h"

#include <time.h>

#include "base/minmax.h"
#include "control/query/ancestry.h"
#include "control/query/copies.h"
#include "control/query/receiving.h"
#include "ops/next_step.h"
#include "ops/volume/intents.h"

static const struct claim lock = {CLAIM_SPACE};

/* The stores' own reserve covers the size of a volume that is not thin. -1 = unknown. */
static int64_t count_taken(struct op *op, const struct meta_volume *v, bool with_reserved)
{
	AUTO(copies) c = {0};

	if (copies_ask(&c, op->cl, &op->nodes, v) || copies_used_in_all(&c) < 0)
		return -1;
	return (int64_t)max_u64(copies_kept(&c, NULL) + (uint64_t)copies_used_in_all(&c),
				with_reserved ? v->size / XBD_BLOCK_SIZE : 0);
}

static enum reservation_step judge(struct op *op, const struct meta_volume *v,
				   const struct intent_space *i)
{
	struct reservation_found f = {.is_gone = !v || meta_is_hidden(v),
				      .now = (uint64_t)time(NULL)};
	struct xbd_book_receive note;
	struct ancestry a;

	if (v && reservation_next(i, &f) == RESERVATION_QUERY_BOOK)
		f.is_copying = fact_of(ancestry_read(op->cl, &op->nodes, v, &a) ||
				       a.flags & XBD_HEAD_FLATTENS ||
				       receiving_read(op->cl, &op->nodes, v, &note) || note.magic);
	return reservation_next(i, &f);
}

/* Assumes that the rest is spread evenly over the shards. */
static void add_to_reserves(struct op *op, const struct meta_volume *v, uint64_t goal)
{
	uint64_t rest = goal - min_u64(goal, (uint64_t)count_taken(op, v, !v->thin));

	for (size_t i = 0; i < op->nodes.n; i++)
		op->nodes.live[i].reserve +=
			rest * node_count_shards(op->nodes.node[i].name, v, 1) / v->nshards;
}

int reservation_begin(struct op *op)
{
	AUTO(meta_intents) intents = {0};
	AUTO(meta_volumes) all = {0};
	int err = claim_take(op->cl, &lock, CLAIM_WAIT_MS) ?: op_query(op);

	err = err ?: cluster_list_intents(op->cl, &intents);
	FOR_EACH (i, intents) {
		const struct meta_volume *v;

		if (err || i->kind != INTENT_SPACE || uuid_equal(&i->uuid, &op->v.uuid))
			continue;
		if (!all.at && (err = cluster_list_volumes(op->cl, &all)))
			break;
		v = ancestry_find(all.at, all.n, &i->uuid);
		if (judge(op, v, &i->space) == RESERVATION_END)
			(void)intent_remove(op->cl, INTENT_SPACE, &i->uuid);
		else if (v)
			add_to_reserves(op, v, i->space.blocks);
	}
	return err;
}

int reservation_end(struct op *op, uint64_t blocks, int err)
{
	int64_t taken = err || !blocks || !op->v.nshards ? -1 : count_taken(op, &op->v, false);
	struct meta_intent i = intent_for(op, INTENT_SPACE);

	i.space = (struct intent_space){.blocks = (uint64_t)taken + blocks,
					.since = (uint64_t)time(NULL)};
	if (taken >= 0)
		err = intent_store(op->cl, &i);
	claim_release(op->cl, &lock);
	return err;
}
