/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Several volumes whose coordinators share windows and ACK tables, as in a worker. Each volume is a
 * simulated cluster of its own, with its own faults and checks. They advance in lockstep and share
 * their links. The coordinators on hosts with the same number are on one lane.
 */
#ifndef SIM_LANES_H
#define SIM_LANES_H

#include "sim.h"

#define LANE_VOLUMES_MAX 32u

struct lanes_config {
	unsigned volumes;
	struct options opt[LANE_VOLUMES_MAX];
	void (*run)(struct sim *s); /* as for sim_run_by(); NULL = as by sim_run() */
	bool mixes_peers;	    /* the nodes of each volume are other peers */
};

/* The scenario `lane`. */
void lanes_draw(struct lanes_config *cfg, uint64_t seed);
/* `first` becomes volume 0, and gets the totals of all. False = violation, as in first->why. */
bool lanes_run(struct sim *first, uint64_t seed, const struct lanes_config *cfg);

/* The rest is only for a simulator with s->lanes. */
/* After its hosts and links have been set up. */
void lanes_join(struct sim *s);
/* Returns when no other volume has an earlier event. */
void lanes_wait(struct sim *s);
struct co_lane *lanes_find(const struct host *h);
uint8_t lanes_peer(const struct host *h, uint32_t node);
struct xbd_ackagg_op *lanes_table(const struct host *h);
struct xbd_ackagg_sender *lanes_sender(const struct host *h, uint32_t node);
/* co_config.pages */
extern const struct page_ops lanes_pages;
/* co_effects.wake */
void lanes_wake(void *host);

/* lanes_check.c: no window loses count of its bytes, and no coordinator starves in a queue. */
void lanes_check(struct host *h);
/* A paused process keeps its place in the queues, which one thread of a worker could not do. */
bool lanes_have_pause(const struct host *h);

#endif
