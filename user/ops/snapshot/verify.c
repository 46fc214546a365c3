/* SPDX-License-Identifier: BSD-2-Clause */
/* Readers trust one replica that is whole. This asks them all, and compares. */

#include "base/bitmap.h"
#include "base/minmax.h"
#include "control/query/ask.h"
#include "engine/core/record.h"
#include "ops/snapshot/snapshot.h"

#define BATCH_REGIONS 8u /* a store gives readers only a few requests at a time */
#define REGIONS_MAX   (XBD_SHARD_BLOCKS_MAX / XBD_REGION_BLOCKS)

/* Of one shard. */
struct comparison {
	struct cluster *cl;
	const struct meta_volume *v;
	struct snapshot_check *out;
	uint32_t index, nregions;
	uint64_t cut, since, requests;
	unsigned n;
	const struct meta_node *node[XBD_REPLICAS_MAX];
	uint64_t ticket[XBD_REPLICAS_MAX];
	struct wire_call call[BATCH_REGIONS * XBD_REPLICAS_MAX];
	uint64_t written[REGIONS_MAX / 64]; /* on any of the replicas */
};

static void prepare_call(struct comparison *c, unsigned i, unsigned replica, uint8_t answer,
			 struct xbd_send send)
{
	send.shard = c->v->shards[c->index].id;
	c->call[i] = node_call(c->node[replica], send, answer, (struct call_tag){0});
}

/* Call i goes to replica (first + i) % n. */
static int run_calls(struct comparison *c, unsigned count, unsigned first)
{
	ask_run(c->cl, c->call, count, 5 * WIRE_TIMEOUT_MS);
	for (unsigned i = 0; i < count; i++)
		if (c->call[i].err || c->call[i].status != XBD_S_OK)
			return cluster_fail(
				c->cl, -EAGAIN,
				"node %s, during the comparison: %s; repeat the command",
				c->node[(first + i) % c->n]->name, wire_call_error(&c->call[i]));
	return 0;
}

static int get_tickets(struct comparison *c)
{
	int err;

	for (unsigned k = 0; k < c->n; k++)
		prepare_call(c, k, k, XBD_T_VIEW_R,
			     (struct xbd_send){.type = XBD_T_VIEW,
					       .ver2 = c->cut,
					       .commit = rec_volume_tag(&c->v->uuid)});
	err = run_calls(c, c->n, 0);
	for (unsigned k = 0; k < c->n; k++)
		c->ticket[k] = c->call[k].commit;
	return err;
}

static int find_written(struct comparison *c, unsigned replica)
{
	const struct wire_call *reply = &c->call[0];

	for (uint32_t from = 0; from < c->nregions;) {
		int err;

		prepare_call(c, 0, replica, XBD_T_REGIONS_R,
			     (struct xbd_send){.type = XBD_T_PEEK_REGIONS,
					       .block = from,
					       .ver = c->cut,
					       .ver2 = c->since,
					       .commit = c->ticket[replica]});
		err = run_calls(c, 1, replica);
		if (err)
			return err;
		for (uint32_t i = 0; i < reply->count; i++) {
			uint32_t region = reply->regions[i] & ~XBD_REGION_FULL;

			if (region < c->nregions)
				bitmap_set(c->written, region);
			from = (uint32_t)max_u64(from, region) + 1;
		}
		if (!reply->count || !(reply->flags & XBD_F_MORE))
			break;
	}
	return 0;
}

static void compare_region(struct comparison *c, const struct wire_call *replies)
{
	struct snapshot_check *out = c->out;

	for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++) {
		const struct xbd_list_entry *good = NULL;
		bool differs = false, is_damaged = false;

		for (unsigned k = 0; k < c->n; k++) {
			const struct xbd_list_entry *e = &replies[k].list[i];

			is_damaged |= e->flags & XBD_F_BAD;
			if (e->flags & XBD_F_BAD)
				continue;
			good = good ?: e;
			differs |= e->ver != good->ver || e->crc != good->crc;
		}
		if ((differs || is_damaged) && !out->differing && !out->damaged)
			out->first_bad = ((uint64_t)c->index * c->v->shard_blocks +
					  replies->send.block + i) *
					 XBD_BLOCK_SIZE;
		out->differing += differs;
		out->damaged += is_damaged;
	}
	out->blocks += XBD_REGION_BLOCKS;
}

static int compare_written(struct comparison *c)
{
	for (uint32_t region = 0; region < c->nregions;) {
		unsigned count = 0;
		int err;

		for (; region < c->nregions && count < BATCH_REGIONS * c->n; region++)
			for (unsigned k = 0; k < c->n && bitmap_test(c->written, region); k++)
				prepare_call(c, count++, k, XBD_T_LIST_R,
					     (struct xbd_send){.type = XBD_T_PEEK_LIST,
							       .block = region * XBD_REGION_BLOCKS,
							       .count = XBD_REGION_BLOCKS,
							       .ver = XBD_VER_SEQ(++c->requests),
							       .ver2 = c->cut,
							       .commit = c->ticket[k]});
		err = run_calls(c, count, 0);
		if (err)
			return err;
		for (unsigned i = 0; i < count; i += c->n)
			compare_region(c, &c->call[i]);
	}
	return 0;
}

static int compare_shard(struct comparison *c, const struct nodes *nodes, const struct cuts *cuts)
{
	const struct meta_shard *s = &c->v->shards[c->index];
	int err;

	META_MEMBERS (s, k)
		if (cuts_find_whole(cuts, c->index, k, c->cut))
			c->node[c->n++] = nodes_find(nodes, s->member[k].node);
	c->out->replicas = (unsigned)min_u64(c->out->replicas, c->n);
	if (!c->n)
		return 0;
	c->nregions = (meta_shard_blocks(c->v, c->index) - 1) / XBD_REGION_BLOCKS + 1;
	(void)xbd_random(&c->requests, sizeof(c->requests));
	err = get_tickets(c);
	for (unsigned k = 0; k < c->n && !err; k++)
		err = find_written(c, k);
	return err ?: compare_written(c);
}

/* `since` is NULL, or a snapshot on which all replicas agree: what is unchanged since is skipped.
 */
static int compare_snapshot(struct cluster *cl, const struct nodes *nodes, const struct cuts *cuts,
			    const struct xbd_book_snapshot *s,
			    const struct xbd_book_snapshot *since, struct snapshot_check *out)
{
	int err = 0;

	out->replicas = cuts->v->replicas;
	for (uint32_t i = 0; i < s->nshards && i < cuts->v->nshards && !err; i++) {
		struct comparison *c = malloc(sizeof(*c));

		if (!c)
			return cluster_fail_memory(cl);
		*c = (struct comparison){cl, cuts->v, out, .index = i, .cut = s->cut[i]};
		c->since =
			since && i < since->nshards && since->cut[i] < c->cut ? since->cut[i] : 0;
		err = compare_shard(c, nodes, cuts);
		free(c);
	}
	return err;
}

int snapshot_verify(struct bases *b, const struct base_link *only, struct snapshot_check *out)
{
	const struct xbd_book_snapshot *since = NULL;
	struct cuts cuts = {0};
	int err = 0;

	for (const struct base_link *l = only; l; l = l->base)
		out[l->index].is_wanted = true;
	for (size_t i = 0; !err && i < b->n; i++) {
		struct base_link *l = b->at[i];

		out[i].is_wanted |= !only && l->block != XBD_BOOK_HEAD;
		if (!out[i].is_wanted || !l->record.magic)
			continue;
		if (!cuts.v || cuts.v != l->v) {
			cuts_release(&cuts);
			since = NULL;
			err = cuts_ask(&cuts, b->cl, b->nodes, l->v);
		}
		err = err ?: compare_snapshot(b->cl, b->nodes, &cuts, &l->record, since, &out[i]);
		if (!err && l->health.state == SNAPSHOT_COMPLETE) /* a node may have failed since */
			l->health = cuts_judge(&cuts, &l->record);
		if (l->health.state == SNAPSHOT_COMPLETE && !out[i].differing && !out[i].damaged)
			since = &l->record;
	}
	cuts_release(&cuts);
	return err;
}
