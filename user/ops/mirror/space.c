/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/mirror/space.h"

#include "base/minmax.h"
#include "control/commit/commit.h"
#include "control/query/cuts.h"

#define FREE_SHARE 10u /* as for the snapshots of users */
#define TRIM_SHARE 16u /* of the data: less does not justify sending a round again */
#define ROOM_MIN   (2 * XBD_STREAM_DATA_MAX / XBD_BLOCK_SIZE)

static bool is_nearly_full(const struct node_live *live)
{
	return live->free < live->blocks / FREE_SHARE || live->info.flags & XBD_INFO_NOSPACE;
}

bool space_may_be_short(const struct node_live *live)
{
	return live->here && !(live->info.flags & XBD_INFO_WITNESS) &&
	       (is_nearly_full(live) || live->free < live->reserve + ROOM_MIN);
}

/* In blocks. The mirror is a copy's only client, so it may use what was promised to that volume. */
static uint64_t find_room(const struct copies *c, const char *node, const struct node_live *live)
{
	uint64_t reserve = live->reserve, least = min_u64(reserve, live->blocks / FREE_SHARE);

	FOR_ALL_MEMBERS (c->v, i, k) {
		uint64_t size = meta_shard_blocks(c->v, i);
		uint64_t held = (uint64_t)c->of[i][k].used + c->of[i][k].kept;

		if (!c->v->thin && c->of[i][k].counted && !strcmp(node_in(c->v, i, k), node))
			reserve -= min_u64(reserve - least, size - min_u64(size, held));
	}
	return live->free - min_u64(live->free, reserve);
}

bool space_is_short(const struct side *s, struct op *op)
{
	AUTO(nodes) nodes = {0};
	AUTO(copies) c = {0};

	if (nodes_query(s->cl, &nodes))
		return false;
	for (size_t i = 0; i < nodes.n; i++) {
		const struct node_live *live = &nodes.live[i];
		const char *node = nodes.node[i].name;

		if (!space_may_be_short(live) || !node_count_shards(node, &op->v, 1))
			continue;
		if (!c.of && (copies_ask(&c, s->cl, &nodes, &op->v) ||
			      cuts_survey_all(&c, 1, s->cl, &nodes)))
			return false;
		if (copies_kept(&c, node) &&
		    (is_nearly_full(live) ||
		     (xbd_mirror_is_copy(&s->state) && find_room(&c, node, live) < ROOM_MIN)))
			return true;
	}
	return false;
}

bool space_has_shrunk(struct side *s)
{
	struct meta_intent now =
		meta_intent_make(INTENT_UNFIT, &s->state.id, MIRROR_SNAPSHOT(&s->state.next));
	struct meta_intent first;

	FOR_EACH (op, s->group) {
		AUTO(copies) c = {0};

		if (copies_ask(&c, s->cl, &op->nodes, &op->v) || copies_used_in_all(&c) < 0)
			return false;
		now.unfit.blocks += (uint64_t)copies_used_in_all(&c);
	}
	if (cluster_get_intent(s->cl, now.kind, &now.uuid, &first))
		return false;
	if (!strcmp(first.name, now.name))
		return now.unfit.blocks < first.unfit.blocks - first.unfit.blocks / TRIM_SHARE;
	(void)intent_store(s->cl, &now);
	return false;
}
