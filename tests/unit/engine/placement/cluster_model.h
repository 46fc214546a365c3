/* SPDX-License-Identifier: BSD-2-Clause */
/* A cluster as the planner sees it, and executors that are slow and may be killed. */
#ifndef XBD_TEST_CLUSTER_MODEL_H
#define XBD_TEST_CLUSTER_MODEL_H

#include "engine/placement/moves.h"
#include "engine/placement/outage.h"

#define MODEL_DISKS   5u /* of a host */
#define MODEL_RACKS   10u
#define MODEL_ROUND_S 60u
#define MODEL_WAIT_S  600u

struct model {
	uint32_t nstores, nshards, nvolumes;
	struct place_store *store; /* `filled` is the truth: no reservations */
	struct place_sighting *seen;
	struct place_shard *shard;
	struct xbd_uuid *volume;
	uint64_t random;
	uint64_t copied; /* blocks, also by steps that were cancelled */
	unsigned goals;
	bool outage;
	uint32_t homeless;
	double plan_s; /* that the last pass took */
};

/* 20 volumes per store with 1 to 3 shards and 3 replicas; stores are about half full. */
struct model *model_new(uint32_t nstores, uint64_t seed);
void model_free(struct model *m);
uint32_t model_random(struct model *m, uint32_t below);
/*
 * One pass of the planner; each step is then taken further with this chance. Asserts that no step
 * lowers redundancy, fills a store or puts two replicas on one host. Returns the number of steps.
 */
uint32_t model_round(struct model *m, unsigned percent);
/* Blocks in the replicas that a store holds or is about to. */
uint64_t model_data_on(const struct model *m, uint32_t store);

#endif
