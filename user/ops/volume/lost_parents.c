/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/lost_parents.h"

#include <inttypes.h>

#include "control/query/ancestry.h"
#include "engine/core/record.h"
#include "ops/volume/shards.h"

#define SEAL_MS 300000u /* a seal may wait for a checkpoint */

struct declaration {
	char volume[XBD_NAME_MAX + 1];
	char list[];
};

/* In in-sync mode, a majority may be left without a store that is in sync. */
static bool needs_declaration(struct cluster *cl, const struct copies *c, const struct nodes *lost)
{
	bool lacks_majority = copies_check_free(c, cl) == -ENOTCONN;

	for (uint32_t i = 0; i < c->v->nshards; i++) {
		uint8_t slots = lost_find_slots(lost, c->v, i);

		if (slots && copies_are_superseded(c, i))
			return true;
		if ((lacks_majority || (c->record[i].n && !(c->record[i].d_mask & ~slots))) &&
		    lost_choose_epoch(c, i, slots, c->v->gen))
			return true;
	}
	return false;
}

static bool reaches_damage(const struct copies *c, const struct nodes *lost)
{
	for (uint32_t i = 0; i < c->v->nshards; i++)
		if (lost_find_slots(lost, c->v, i) && lost_is_needed(c, i))
			return true;
	return false;
}

/* Returns when the snapshots can be read, too. */
static int open_damaged(struct op *op, const struct copies *c, const struct nodes *lost)
{
	uint64_t bytes = (uint64_t)op->v.shard_blocks * XBD_BLOCK_SIZE;
	struct deadline d = {.timeout_ms = SEAL_MS};
	bool is_busy = true;
	int err = lost_check_missing(c, op->cl, lost);

	for (uint32_t i = 0; !err && i < op->v.nshards; i++) {
		uint8_t emptied = lost_find_emptied(c, i);

		if (!lost_is_needed(c, i) || copies_find_intact(c, i))
			continue;
		cluster_note(
			op->cl, "volume %s, bytes %" PRIu64 "-%" PRIu64 ": %s", op->v.name,
			i * bytes, min_u64((i + 1) * bytes, op->v.size) - 1,
			emptied ? "the damaged last copy has no data here. The range was never "
				  "written, or its data is lost: it opens empty"
				: "opening a damaged last copy. Blocks may lack acknowledged "
				  "writes, also in snapshots: check the data");
		if (emptied)
			err = shards_create_blank(op, i, (uint32_t)__builtin_ctz(emptied));
	}
	op->owner.lost = lost;
	err = err ?: owner_reach(&op->owner, &op->v);
	while (!err && is_busy) {
		struct daemon_status *status;

		err = owner_query(&op->owner, &op->v, &status);
		is_busy = status && status->serving && status->book.busy && !*status->book.error;
		status_free(status);
		if (is_busy && cluster_wait(op->cl, &d))
			return cluster_fail(op->cl, -EAGAIN,
					    "the snapshots of volume %s are not recovered yet: "
					    "repeat the command",
					    op->v.name);
	}
	return err;
}

static int open_without(struct op *op, const struct nodes *lost)
{
	AUTO(copies) c = {0};
	int err = copies_ask(&c, op->cl, &op->nodes, &op->v);

	if (!err && reaches_damage(&c, lost))
		return open_damaged(op, &c, lost);
	if (err || !meta_is_hidden(&op->v) || !needs_declaration(op->cl, &c, lost))
		return err;
	if (!lost_leaves_data(lost, &c))
		return cluster_fail(op->cl, -ENOTCONN,
				    "no replica of a shard of volume %s responds on another node",
				    op->v.name);
	op->owner.lost = lost;
	err = owner_reach(&op->owner, &op->v);
	if (!err)
		cluster_note(op->cl, "deleted volume %s continues without the lost disks",
			     op->v.name);
	return err;
}

static int declare(struct cluster *cl, const char *volume, const char *list)
{
	AUTO(nodes) lost = {0};
	struct op op;
	int err = op_begin(&op, cl, volume, 0) ?: op_lock(&op, CLAIM_BOOK) ?: op_query(&op);

	err = err ?: lost_parse(cl, &op.nodes, list, &lost) ?: open_without(&op, &lost);
	return op_end(&op, err);
}

static int run_declaration(struct cluster *cl, const void *arg)
{
	const struct declaration *d = arg;
	int err = declare(cl, d->volume, d->list);

	if (err)
		cluster_note(cl, "--lost does not reach deleted volume %s: %s", d->volume, cl->why);
	return err != 0;
}

/* Each opening waits some seconds for the lost disks, so all run at once. */
static int declare_all(struct cluster *cl, const struct meta_volume *v,
		       const struct meta_volumes *ancestors, const char *list)
{
	size_t size = sizeof(struct declaration) + strlen(list) + 1;
	struct child *children = calloc(ancestors->n + 1, sizeof(*children));
	struct declaration *d = malloc(size);
	struct deadline forever = {UINT32_MAX}; /* the children have their own timeouts */
	int err = d && children ? 0 : cluster_fail_memory(cl);

	for (size_t i = 0; d && children && ancestors->at && !err && i < ancestors->n; i++) {
		memcpy(d->volume, ancestors->at[i].name, sizeof(d->volume));
		memcpy(d->list, list, size - sizeof(*d));
		if (meta_is_hidden(&ancestors->at[i]))
			err = child_start(cl, &children[i], run_declaration, d, size);
	}
	if (!err && meta_is_hidden(v))
		err = declare(cl, v->name, list);
	for (size_t i = 0; children && i < ancestors->n; i++) {
		while (child_is_running(&children[i]) && !cluster_wait(cl, &forever))
			;
		child_stop(cl, &children[i]);
	}
	free(children);
	free(d);
	return err;
}

static int check_concerned(struct cluster *cl, const struct meta_volume *v,
			   const struct meta_volumes *ancestors, const char *node)
{
	if (node_count_shards(node, v, 1))
		return 0;
	FOR_EACH (a, *ancestors)
		if (meta_is_hidden(a) && node_count_shards(node, a, 1))
			return 0;
	return cluster_fail(cl, -EINVAL, "--lost: node %s has no replica of volume %s", node,
			    v->name);
}

/* The caller's metadata may be a copy with this volume only. */
static void list_volumes(struct cluster *cl, struct meta_volumes *all)
{
	struct cluster own = {.conf = cl->conf};

	if (cluster_open(&own, false) || cluster_list_volumes(&own, all))
		cluster_note(cl, "--lost does not reach deleted parents: %s", own.why);
	cluster_close(&own);
}

static int declare_parents(struct cluster *cl, const struct meta_volume *v, const char *list)
{
	AUTO(meta_volumes) all = {0};
	struct meta_volumes ancestors;
	AUTO(nodes) nodes = {0};
	AUTO(nodes) lost = {0};
	int err = nodes_load(cl, &nodes) ?: lost_parse(cl, &nodes, list, &lost);

	if (!err && meta_is_clone(v))
		list_volumes(cl, &all);
	ancestors = (struct meta_volumes){all.at,
					  ancestry_sort_first(all.at, all.n, &v->origin.volume)};
	for (size_t i = 0; !err && i < lost.n; i++)
		err = check_concerned(cl, v, &ancestors, lost.node[i].name);
	return err ?: declare_all(cl, v, &ancestors, list);
}

/* Until then its stores refuse to read its book, which an export needs first. */
static int open_if_damaged(struct cluster *cl, const struct meta_volume *v, const char *list)
{
	AUTO(nodes) nodes = {0};
	AUTO(nodes) lost = {0};
	AUTO(copies) c = {0};
	int err = nodes_load(cl, &nodes) ?: copies_ask(&c, cl, &nodes, v);

	/* The export's own look-up reports these errors, or waits. */
	if (err || lost_parse(cl, &nodes, list, &lost) || !reaches_damage(&c, &lost))
		return 0;
	return declare(cl, v->name, list);
}

int lost_prepare(struct cluster *cl, const char *volume, const char *list, bool waits)
{
	AUTO(meta_volume) v = {0};
	int err = 0;

	if (!cluster_get_volume(cl, volume, &v)) {
		if (meta_is_hidden(&v))
			return declare_parents(cl, &v, list) ?: 1;
		err = open_if_damaged(cl, &v, list) ?: waits ? take_over_await_free(cl, &v) : 0;
	}
	cluster_close(cl);
	return err;
}

int lost_adapt_plan(struct cluster *cl, struct volume_plan *p, const char *list)
{
	AUTO(copies) copies = {0};
	AUTO(nodes) nodes = {0};
	AUTO(nodes) lost = {0};
	int err = declare_parents(cl, &p->v, list) ?: nodes_load(cl, &nodes);
	uint8_t any = 0;
	uint64_t gen;

	err = err ?: lost_parse(cl, &nodes, list, &lost) ?: copies_ask(&copies, cl, &nodes, &p->v);
	err = err ?: lost_check_missing(&copies, cl, &lost);
	if (err)
		return err;
	gen = lost_next_generation(&copies);
	for (uint32_t i = 0; i < p->v.nshards; i++) {
		p->shards[i].lost = lost_find_slots(&lost, &p->v, i);
		any |= p->shards[i].lost;
	}
	for (uint32_t i = 0; any && i < p->v.nshards; i++) {
		p->shards[i].rec.gen = gen;
		p->shards[i].raises_gen = true;
		p->shards[i].after = lost_choose_epoch(&copies, i, p->shards[i].lost, gen);
	}
	return 0;
}
