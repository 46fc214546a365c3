/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/scratch.h"

#include "base/minmax.h"
#include "base/plural.h"
#include "base/sector.h"
#include "control/meta/lock.h"
#include "control/query/domains.h"
#include "control/query/revision.h"
#include "ops/volume/create.h"
#include "ops/volume/delete.h"
#include "ops/volume/intents.h"

#define REPLICAS       3u
#define VOLUMES_ENOUGH 16u /* more are created only to cover all nodes */
#define FULL_PERCENT   90u /* however high full_percent is */
#define HEADROOM_MIN   (16ull * SCRATCH_SIZE_MIN)
#define RELEASE_MS     5000 /* a node that missed the close waits for the lease to expire */

uint64_t scratch_headroom(const struct cluster *cl, const struct xbd_info *info)
{
	uint64_t reserve =
		info->blocks * (100 - min_u64(cl->conf->full_percent, FULL_PERCENT)) / 100;

	if (info->flags & XBD_INFO_NOSPACE || info->blocks_free < reserve)
		return 0;
	return (info->blocks_free - reserve) * XBD_BLOCK_SIZE;
}

static const char *find_obstacle(const struct cluster *cl, const struct meta_node *n,
				 const struct node_live *live, const struct meta_intents *intents)
{
	if (n->witness)
		return "witness";
	if (n->drained)
		return "drained";
	if (meta_intents_find(intents, INTENT_MAINTENANCE, &n->store))
		return "in maintenance";
	if (!node_works(live))
		return live->answers ? "store unusable" : "down";
	return scratch_headroom(cl, &live->info) < HEADROOM_MIN ? "nearly full" : NULL;
}

/* Returns the number of usable nodes, or an error. */
static int select_nodes(struct cluster *cl, struct scratch *s)
{
	AUTO(meta_intents) intents = {0};
	int usable = 0, err = meta_intents_load(cl->meta, &intents);

	for (size_t i = 0; !err && i < s->nodes.n; i++) {
		const struct meta_node *n = &s->nodes.node[i];

		s->use[i].skipped = find_obstacle(cl, n, &s->nodes.live[i], &intents);
		if (!s->use[i].skipped)
			usable++;
		else if (!n->witness)
			cluster_note(cl, "node %s is skipped: %s", n->name, s->use[i].skipped);
	}
	return cluster_result(cl, err) ?: usable;
}

/* The least used node, on another machine if possible. Capacity does not count, unlike in
 * user/engine/placement: nodes can be compared only under equal load. */
static uint32_t choose_node(const struct scratch *s, const uint32_t *taken, uint32_t ntaken)
{
	uint64_t least = UINT64_MAX;
	uint32_t best = 0;

	for (uint32_t i = 0; i < s->nodes.n; i++) {
		uint64_t cost = s->use[i].skipped ? UINT64_MAX : s->use[i].replicas;

		for (uint32_t k = 0; k < ntaken; k++)
			if (taken[k] == i)
				cost = UINT64_MAX;
			else if (node_shares_machine(&s->nodes.node[i], &s->nodes.node[taken[k]]))
				cost |= 1ull << 32;
		if (cost < least) {
			least = cost;
			best = i;
		}
	}
	XBD_ASSERT(least != UINT64_MAX);
	return best;
}

static bool needs_volume(const struct scratch *s, uint32_t usable, uint32_t covered)
{
	if (s->count)
		return s->nvolumes < s->count;
	return covered < usable || s->nvolumes < min_u64(usable, VOLUMES_ENOUGH);
}

static void place_volumes(struct scratch *s, uint32_t usable)
{
	for (uint32_t covered = 0; needs_volume(s, usable, covered);) {
		uint32_t *node = s->volumes[s->nvolumes++].node;

		/* Each begins on an unused node, if there is one. */
		XBD_ASSERT(s->nvolumes <= (s->count ?: usable));
		for (uint32_t k = 0; k < s->replicas; k++) {
			node[k] = choose_node(s, node, k);
			covered += !s->use[node[k]].replicas++;
		}
	}
}

/* An overcommitted store reserves only a quarter, so its promises say little. */
static uint64_t find_room(const struct cluster *cl, const struct xbd_info *info, uint64_t promised)
{
	uint64_t headroom = scratch_headroom(cl, info);

	if (promised > info->blocks)
		return headroom;
	return min_u64(headroom, (info->blocks - promised) * XBD_BLOCK_SIZE);
}

/* Half of the room stays free, for overwrites and for other volumes. */
static int fit_size(struct cluster *cl, struct scratch *s)
{
	AUTO(meta_volumes) volumes = {0};
	int err = cluster_list_volumes(cl, &volumes);
	uint64_t *promised;

	if (err)
		return err;
	promised = domains_count_promised(&s->nodes, volumes.at, volumes.n);
	if (!promised)
		return cluster_fail_memory(cl);
	for (size_t i = 0; !err && i < s->nodes.n; i++) {
		if (!s->use[i].replicas)
			continue;
		s->size = min_u64(s->size, find_room(cl, &s->nodes.live[i].info, promised[i]) / 2 /
						   s->use[i].replicas);
		s->size -= s->size % SCRATCH_SIZE_MIN;
		if (!s->size)
			err = cluster_fail(cl, -ENOSPC,
					   "node %s has too little space that is free and not "
					   "reserved; see \"xbd df\"",
					   s->nodes.node[i].name);
	}
	free(promised);
	return err;
}

/* Up to REPLICAS, as far as the usable nodes can hold them. */
static int choose_replicas(struct cluster *cl, struct scratch *s)
{
	bool *usable = calloc(s->nodes.n + 1, sizeof(*usable));
	int n;

	for (size_t i = 0; usable && i < s->nodes.n; i++)
		usable[i] = !s->use[i].skipped;
	n = usable ? domains_count_fitting(&s->nodes, usable, REPLICAS) : -ENOMEM;
	free(usable);
	if (n < 0)
		return cluster_fail_memory(cl);
	s->replicas = (uint32_t)n;
	return 0;
}

static int plan_volumes(struct cluster *cl, struct scratch *s)
{
	int usable;

	s->use = calloc(s->nodes.n + 1, sizeof(*s->use));
	s->volumes = calloc(s->count ?: s->nodes.n + 1, sizeof(*s->volumes));
	if (!s->use || !s->volumes)
		return cluster_fail_memory(cl);
	usable = select_nodes(cl, s);
	if (usable <= 0)
		return usable ?: cluster_fail(cl, -ENOSPC, "no node is usable; see \"xbd status\"");
	if (!s->replicas && choose_replicas(cl, s))
		return -ENOMEM;
	if (s->replicas > (uint32_t)usable)
		return cluster_fail(cl, -ENOSPC, "%u %s %u usable node%s, but the cluster has %d",
				    s->replicas,
				    PLURAL_OF(s->replicas, "replica needs", "replicas need"),
				    s->replicas, PLURAL(s->replicas), usable);
	place_volumes(s, (uint32_t)usable);
	return fit_size(cl, s);
}

static int create_next(struct cluster *cl, struct scratch *s)
{
	struct scratch_volume *next = &s->volumes[s->nclaimed];
	char among[XBD_REPLICAS_MAX * (XBD_NAME_MAX + 1)] = "";
	const struct volume_request r = {"",
					 s->size,
					 .sector_size = SECTOR_LARGE,
					 .replicas = s->replicas,
					 .nodes = among,
					 .witness = WITNESS_DECLINED};
	struct op op = {cl, s->nodes}; /* without op_end: the nodes and the lock stay */
	int err = request_describe(cl, &r, NULL, &op.v) ?: op_lock(&op, CLAIM_EDIT);

	if (err)
		return err;
	s->nclaimed++;
	snprintf(op.v.name, sizeof(op.v.name), "bench-%.8s", UUID_TEXT(&op.v.uuid));
	next->intent = intent_for(&op, INTENT_SCRATCH);
	for (size_t k = 0, at = 0; k < s->replicas; k++, at = strlen(among))
		snprintf(among + at, sizeof(among) - at, "%s%s", k ? "," : "",
			 s->nodes.node[next->node[k]].name);
	err = intent_store(cl, &next->intent) ?: create_locked(&op, &r);
	meta_volume_free(&op.v);
	return err;
}

int scratch_create(struct cluster *cl, struct scratch *s)
{
	/* In etcd, the lock of a killed command has to expire. */
	unsigned wait_ms = meta_is_remote(cl->meta) ? (META_LOCK_TTL_S + 2) * 1000 : 0;
	int err = claim_take(cl, &(struct claim){CLAIM_SCRATCH}, wait_ms);
	typeof(cl->note) note = cl->note;

	if (err)
		return err;
	pending_settle(cl, NULL);
	err = nodes_query(cl, &s->nodes) ?: revision_check(cl, &s->nodes) ?: plan_volumes(cl, s);
	cl->note = NULL; /* warnings about the safety of their data do not apply */
	while (!err && s->nclaimed < s->nvolumes)
		err = create_next(cl, s);
	cl->note = note;
	return err;
}

int scratch_delete(struct cluster *cl, struct scratch *s)
{
	struct deadline d = {RELEASE_MS};
	unsigned left = 0;

	for (uint32_t i = 0; i < s->nclaimed; i++) {
		const struct meta_intent *intent = &s->volumes[i].intent;
		int err;

		do
			err = delete_finish_intent(cl, intent);
		while (err == -EBUSY && !cluster_wait(cl, &d));
		if (err) {
			cluster_note(cl, "cannot delete volume %s: %s", intent->name, cl->why);
			left++;
		}
		claim_release(cl, &(struct claim){CLAIM_EDIT, intent->uuid});
	}
	if (s->nclaimed && !left) /* the leases of a killed predecessor have expired by now */
		pending_settle(cl, NULL);
	claim_release(cl, &(struct claim){CLAIM_SCRATCH});
	if (!left)
		return 0;
	return cluster_fail(
		cl, -EAGAIN,
		"scratch volumes remain: the manager or the next \"xbd bench\" deletes them");
}

void scratch_free(struct scratch *s)
{
	nodes_free(&s->nodes);
	free(s->use);
	free(s->volumes);
}
