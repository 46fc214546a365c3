/* SPDX-License-Identifier: BSD-2-Clause */
/* Names the resource that limits a workload of `xbd bench`. Pure. Shares of time are 0 to 1. */
#ifndef XBD_HEALTH_LIMIT_H
#define XBD_HEALTH_LIMIT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* X(NAME, word in JSON, text); a node's name follows the text of the first three. */
#define LIMIT_KINDS(X)                                                                             \
	X(DISK, "disk", "disk of ")                                                                \
	X(LINK, "link", "link to ")                                                                \
	X(NODE_CPU, "node-cpu", "core of ")                                                        \
	X(HOST_LINK, "host-link", "this host's link")                                              \
	X(HOST_CPU, "host-cpu", "this host's CPU")                                                 \
	X(NONE, "none", "none found")

enum limit_kind {
#define X(name, word, text) LIMIT_##name,
	LIMIT_KINDS(X)
#undef X
};

/* Of one thread. */
struct limit_cpu {
	double run, wait; /* wait: runnable, but without a CPU */
	bool polls;	  /* `run` includes busy polling, so it proves no saturation */
};

struct limit_node {
	bool has_load; /* the node has reported these: */
	struct limit_cpu cpu;
	double disk_busy;
	uint64_t disk_ns;	 /* mean latency */
	double rx_rate, tx_rate; /* bytes per second */

	bool has_path;	   /* this host has measured these: */
	uint64_t queue_ns; /* median queuing delay, without the time in the node's store */
	double congested;  /* loss or delay has reduced the congestion window */

	bool lags; /* one of its replicas was out of sync at the end */
};

struct limit_evidence {
	bool writes;
	uint64_t latency_ns;  /* mean of the requests; 0 = none has completed */
	struct limit_cpu cpu; /* of the busiest thread that generates load */
	double host_busy;     /* all CPUs of this host */
	struct limit_node *nodes;
	size_t nnodes;
};

struct limit {
	enum limit_kind kind;
	size_t node;	   /* if limit_has_node() */
	bool is_straggler; /* far slower than the other nodes, so majorities form without it */
};

static inline bool limit_has_node(const struct limit *l)
{
	return l->kind <= LIMIT_NODE_CPU;
}

struct limit limit_find(const struct limit_evidence *e);
/* Of n > 0 workloads, the one whose limit stands for the whole run. */
size_t limit_choose(const struct limit *limits, size_t n);

#endif
