/* SPDX-License-Identifier: BSD-2-Clause */
/* What the manager's workers do, and when. Each loads what it needs from the metadata. */
#ifndef XBD_OPS_MANAGER_JOBS_H
#define XBD_OPS_MANAGER_JOBS_H

#include "ops/manager/workers.h"
#include "ops/move/step.h"

/* The caller has taken the step lock. */
void jobs_start_step(struct workers *all, struct job *j, const struct balance_step *s);
/* Watches the holder of the volume's step lock, if there is any. True: it hangs. */
bool jobs_watch_holder(struct workers *all, const struct cluster_view *w,
		       const struct meta_volume *v);
/* Returns when to call it again, as clock_now_ms(). */
int64_t jobs_start_schedules(struct workers *all);
/* Starts those whose next round is due within ahead_ms. */
void jobs_start_mirrors(struct workers *all, const struct cluster_view *w, uint64_t ahead_ms);
/* Frees leftovers, and cleans up after clones. returns: grows whenever a node has come back. */
void jobs_start_cleanup(struct workers *all, const struct cluster_view *w, uint64_t returns);
/* space.c: for volumes whose snapshots hold space that writes lack. */
void jobs_start_space(struct workers *all, const struct cluster_view *w);
/* weak_clones.c: for clones that have more replicas than their bases. */
void jobs_start_weak_clones(struct workers *all, const struct cluster_view *w, uint64_t returns);

/* nodes.c: what the manager records about nodes: how long one is down, and that it was given up. */

/* ms: since the last call. Returns the number of nodes that have come back, or an error. */
int manager_track_nodes(struct cluster *cl, const struct cluster_view *w, uint64_t ms);
/* Frees leftovers and records unknown shards. Returns how many leftovers remain, or an error. */
int manager_sweep_nodes(struct cluster *cl, const struct nodes *nodes);
/* For volumes without an owner or a step in `b`, if the scrub of a store requests it. */
void jobs_start_comparisons(struct workers *all, const struct cluster_view *w,
			    const struct balance *b, uint64_t returns);

#endif
