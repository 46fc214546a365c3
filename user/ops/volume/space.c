/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/space.h"

#include "base/container.h"
#include "base/minmax.h"
#include "control/query/copies.h"
#include "ops/volume/shards.h"
#include "sys/io/clock.h"
#include "ops/volume/reservation.h"
#include "engine/placement/capacity.h"
#include "volume/reader.h"

#define COUNT_MS       2000u /* far less than a lock lasts; the blocks counted by then decide */
#define AMPLE_COPIES   16u
#define LOOP_ENTRIES   256u
#define QUERY_BLOCKS   (1u << 19)
#define SNAPSHOT_SHARE 10u /* of a store must be free for the snapshot that ends a receive */
#define FREE_SPACE     "delete snapshots or volumes, or add nodes; see \"xbd df\""

/* Blocks that background work may take. Nothing is copied to a node that is down. */
static uint64_t find_room(const struct node_live *live, uint64_t reserve)
{
	return node_works(live) ? live->free - min_u64(live->free, reserve) : UINT64_MAX;
}

static int check_fit(struct op *op, size_t node, uint64_t blocks, uint64_t reserve,
		     const char *work, const char *remedy)
{
	const struct node_live *live = &op->nodes.live[node];

	if (blocks <= find_room(live, reserve))
		return 0;
	return cluster_fail(op->cl, -ENOSPC,
			    "not enough space: %s of volume %s needs %s on node %s, which has %s "
			    "free and reserves %s for clients and other copies: %s",
			    work, op->v.name, SIZE_TEXT(blocks * XBD_BLOCK_SIZE),
			    op->nodes.node[node].name, SIZE_TEXT(live->free * XBD_BLOCK_SIZE),
			    SIZE_TEXT(reserve * XBD_BLOCK_SIZE), remedy);
}

int space_check_node(struct op *op, const char *node, uint64_t blocks, const char *work,
		     const char *remedy)
{
	for (size_t i = 0; i < op->nodes.n; i++)
		if (!strcmp(op->nodes.node[i].name, node))
			return check_fit(op, i, blocks, op->nodes.live[i].reserve, work, remedy);
	return 0;
}

/* `blocks`: by shard; NULL = their sizes. */
static uint64_t sum_on_node(const struct op *op, size_t node, const uint64_t *blocks)
{
	uint64_t sum = 0;

	FOR_ALL_MEMBERS (&op->v, s, k)
		if (!strcmp(op->v.shards[s].member[k].node, op->nodes.node[node].name))
			sum += blocks ? blocks[s] : meta_shard_blocks(&op->v, s);
	return sum;
}

static int reserve_shards(struct op *op, const uint64_t *blocks, const char *work,
			  const char *remedy)
{
	uint64_t sum = 0;
	int err = reservation_begin(op);

	for (uint32_t i = 0; i < op->v.nshards; i++)
		sum += blocks[i];
	for (size_t i = 0; !err && i < op->nodes.n; i++)
		err = check_fit(op, i, sum_on_node(op, i, blocks), op->nodes.live[i].reserve, work,
				remedy);
	return reservation_end(op, sum, err);
}

/* If the whole volume fits many times, nothing is counted or reserved. */
static bool may_not_fit(const struct op *op)
{
	const struct node_live *live = op->nodes.live;

	for (size_t i = 0; i < op->nodes.n && op->v.nshards <= XBD_BOOK_SHARDS; i++)
		if (sum_on_node(op, i, NULL) * AMPLE_COPIES > find_room(&live[i], live[i].reserve))
			return true;
	return false;
}

/* --- counting the blocks of a copy --- */

/* Walks over the runs in which a snapshot differs from `older`. */
struct walk {
	const struct view_plan *plan;
	uint16_t older;
	struct reader *reader;
	struct co_req req;
	bool is_pending;
	struct co_run run[CO_RUNS];
	uint32_t next, state;
	uint64_t end; /* the block behind the run with `state` */
};

static void handle_done(struct co_req *req)
{
	container_of(req, struct walk, req)->is_pending = false;
}

static int query_runs(struct walk *w, uint64_t block, uint64_t end)
{
	int err = 0;

	w->req = (struct co_req){.kind = CO_EXTENTS,
				 .refs = 1,
				 .older = w->older,
				 .offset = block * XBD_BLOCK_SIZE,
				 .len = (uint32_t)min_u64(end - block, QUERY_BLOCKS) *
					XBD_BLOCK_SIZE,
				 .buf = (uint8_t *)w->run,
				 .done = handle_done};
	w->is_pending = true;
	w->next = 0;
	w->end = block;
	reader_submit(w->reader, &w->req);
	while (!err && w->is_pending)
		err = process_is_stopping() ? -EINTR : reader_turn(w->reader);
	return err ?: w->req.res;
}

static int walk_to(struct walk *w, uint64_t block, uint64_t end)
{
	while (w->end <= block) {
		int err =
			w->next < CO_RUNS && w->run[w->next].blocks ? 0 : query_runs(w, block, end);

		if (err)
			return err;
		w->state = w->run[w->next].state;
		w->end += w->run[w->next++].blocks;
	}
	return 0;
}

/* Counts, by shard, the blocks that have changed in all n walks. An error ends the count. */
static void count_changed(struct op *op, struct walk *walks, unsigned n, uint64_t *blocks)
{
	uint64_t end =
		min_u64(walks[n - 1].plan->record.snapshot.size, op->v.size) / XBD_BLOCK_SIZE;
	int64_t until_ms = clock_now_ms() + COUNT_MS;
	struct loop loop;
	int err = loop_init(&loop, LOOP_ENTRIES, LOOP_ENTRIES);

	if (err)
		return;
	for (struct walk *w = walks; !err && w < walks + n; w++) {
		const struct reader_config cfg = {.conf = op->cl->conf,
						  .loop = &loop,
						  .plan = w->plan,
						  .timeout_ms = COUNT_MS};

		err = reader_open(&w->reader, &cfg, op->cl->why, sizeof(op->cl->why));
	}
	for (uint64_t at = 0, to; !err && at < end && clock_now_ms() < until_ms; at = to) {
		uint64_t shard = at / op->v.shard_blocks;
		bool counts = true;

		to = (shard + 1) * op->v.shard_blocks;
		for (struct walk *w = walks; counts && w < walks + n; w++) {
			err = walk_to(w, at, end);
			counts = !err && w->state & CO_MAP_CHANGED;
			to = min_u64(to, w->end);
		}
		blocks[shard] += counts ? to - at : 0;
	}
	for (struct walk *w = walks; w < walks + n; w++)
		reader_close(w->reader);
	loop_free(&loop);
}

/* At least the parent's data, less the blocks that the clone has. */
int space_check_flatten(struct op *op, const struct xbd_book_base *origin)
{
	struct cluster own = {.conf = op->cl->conf};
	uint64_t blocks[XBD_BOOK_SHARDS] = {0};
	struct view_plan *parent = NULL;
	AUTO(copies) c = {0};

	if (!origin->magic || !may_not_fit(op) || copies_ask(&c, op->cl, &op->nodes, &op->v))
		return 0;
	if (!view_plan_load_base(&own, origin, &parent))
		count_changed(op, &(struct walk){parent, VIEW_EMPTY}, 1, blocks);
	view_plan_free(parent);
	cluster_close(&own);
	for (uint32_t i = 0; i < op->v.nshards; i++)
		blocks[i] -= min_u64(blocks[i], (uint64_t)copies_used(&c, i));
	return reserve_shards(op, blocks, "flattening", FREE_SPACE);
}

static struct xbd_book_base locate(const struct op *op, const struct book_block *b)
{
	return (struct xbd_book_base){
		.block = b->block, .volume = op->v.uuid, .snapshot = b->snapshot.id};
}

/* Blocks that were written after the newest snapshot are overwritten in place. */
int space_check_rollback(struct op *op, const char *snapshot)
{
	struct cluster own = {.conf = op->cl->conf}; /* a look-up would end the locks */
	struct view_plan *changes = NULL, *data = NULL;
	uint64_t blocks[XBD_BOOK_SHARDS] = {0};
	struct xbd_book_base newest, older;
	AUTO(book_blocks) list = {0};
	const struct book_block *to;

	if (!may_not_fit(op) || book_read_snapshots(op->cl, &op->nodes, &op->v, &list))
		return 0;
	to = book_find_snapshot(&list, snapshot);
	if (!to || to == &list.at[list.n - 1])
		return 0;
	newest = locate(op, &list.at[list.n - 1]);
	older = locate(op, to);
	if (!view_plan_load_pair(&own, &newest, &older, &changes) &&
	    !view_plan_load_base(&own, &older, &data))
		count_changed(op, (struct walk[]){{changes, VIEW_PLAN_OLDER}, {data, VIEW_EMPTY}},
			      2, blocks);
	view_plan_free(changes);
	view_plan_free(data);
	cluster_close(&own);
	if (process_is_stopping())
		return cluster_fail(op->cl, -EINTR, "interrupted");
	return reserve_shards(
		op, blocks, "the rollback",
		"delete its newer snapshots, free other space, or clone the snapshot instead");
}

/* --- receiving --- */

/* A volume that is not thin may fill its own part of the reserve. */
static uint64_t find_receive_reserve(const struct op *op, size_t node, bool needs_snapshot)
{
	const struct node_live *live = &op->nodes.live[node];
	uint64_t own = op->v.thin ? 0 : sum_on_node(op, node, NULL);

	return max_u64(live->reserve - min_u64(live->reserve, own),
		       needs_snapshot ? live->blocks / SNAPSHOT_SHARE : 0);
}

static int check_new_volume(struct op *op, uint64_t blocks, bool needs_snapshot)
{
	struct place_room *rooms = calloc(op->nodes.n + 1, sizeof(*rooms));
	uint32_t n = 0;
	uint64_t room;

	if (!rooms)
		return cluster_fail_memory(op->cl);
	for (uint32_t i = 0; i < op->nodes.n; i++)
		if (!op->nodes.node[i].witness && !op->nodes.node[i].drained)
			rooms[n++] = (struct place_room){
				min_u64(find_room(&op->nodes.live[i],
						  find_receive_reserve(op, i, needs_snapshot)),
					blocks),
				i};
	room = n < op->v.replicas ? blocks : place_count_usable(rooms, n, op->v.replicas);
	free(rooms);
	if (blocks <= room)
		return 0;
	return cluster_fail(op->cl, -ENOSPC,
			    "not enough space: the receive of volume %s needs %s for each replica, "
			    "and the stores can spare %s: " FREE_SPACE,
			    op->v.name, SIZE_TEXT(blocks * XBD_BLOCK_SIZE),
			    SIZE_TEXT(room * XBD_BLOCK_SIZE));
}

/* A node gets at least the data that the shards on other nodes cannot hold. */
int space_check_receive(struct op *op, uint64_t bytes, bool needs_snapshot)
{
	uint64_t size = op->v.size / XBD_BLOCK_SIZE, blocks = min_u64(bytes / XBD_BLOCK_SIZE, size);
	int err = reservation_begin(op);

	if (!err && !op->v.nshards)
		err = plan_name_drained(op->cl, check_new_volume(op, blocks, needs_snapshot));
	for (size_t i = 0; !err && i < op->nodes.n; i++)
		err = check_fit(op, i, blocks - min_u64(blocks, size - sum_on_node(op, i, NULL)),
				find_receive_reserve(op, i, needs_snapshot), "the receive",
				FREE_SPACE);
	return reservation_end(op, blocks, err);
}
