/* SPDX-License-Identifier: BSD-2-Clause */
/* For tests of faults that are never healed: a cluster with the default settings, and its client.
 */
#ifndef SIM_STEADY_H
#define SIM_STEADY_H

#include "frontend.h"
#include "engine/health/finding.h"

#define STEADY_BLOCKS  4096u
#define STEADY_DEPTH   32u
#define STEADY_SAMPLES 100000u

/* Keeps `depth` requests of one block in flight. */
struct client {
	struct host *host;
	enum co_kind kind;
	unsigned depth;
	uint64_t think_ns; /* between a completion and the next request */

	struct client_request {
		struct co_req r;
		struct client *client; /* NULL = free */
		uint64_t submitted_at;
	} request[STEADY_DEPTH];
	unsigned in_flight, next_block;
	uint64_t next_at;
	unsigned done; /* in the last steady_run, with their latencies: */
	uint32_t us[STEADY_SAMPLES];
};

/* Runs `test` on a new cluster of n nodes that holds a volume. Fails the cmocka test if it fails.
 */
void steady_cluster(unsigned n, unsigned shards, uint64_t seed, void (*test)(struct sim *s));
/* The options that it uses, and the same with changed ones. */
struct options steady_options(unsigned n, unsigned shards);
void steady_cluster_with(const struct options *o, uint64_t seed, void (*test)(struct sim *s));
/* c may be NULL. */
void steady_run(struct sim *s, struct client *c, uint64_t ms);
uint32_t steady_percentile_us(struct client *c, unsigned percent);
/* What "xbd status" finds for this host's export. Nodes are named "0", "1" and so on. */
struct findings steady_diagnose(struct host *h);

#endif
