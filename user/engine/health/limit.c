/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A resource is the limit if it is saturated and requests wait for it. Neither is enough: an NVMe
 * disk is always busy under load, and a busy CPU lengthens the measured times of disk and network.
 */
#include "engine/health/limit.h"

#include "base/time.h"

#define SATURATED    0.85
#define DISK_BUSY    0.75 /* lower, because it is sampled */
#define CONGESTED    0.5
#define STARVED	     0.4 /* so much waiting for CPUs explains a queue by itself */
#define QUEUE_MIN_NS (200 * NS_US)
#define OUTLIER	     4u /* times the figure of another node */
/* A request may take that many times as long as the resource that limits it. It also waits for
 * earlier batches and the journal, or for the congestion window. */
#define LATENCY_FACTOR	8u
#define STRAGGLER_VOTES 4u

/* How strongly the evidence points to a node; 0 = not at all. */
typedef double score_fn(const struct limit_evidence *e, const struct limit_node *n);

static double demand(const struct limit_cpu *cpu)
{
	return cpu->run + cpu->wait;
}

static double if_saturated(const struct limit_cpu *cpu, double share)
{
	return !cpu->polls && share >= SATURATED ? share : 0;
}

static double score_core(const struct limit_evidence *e, const struct limit_node *n)
{
	return n->has_load ? if_saturated(&n->cpu, n->cpu.run) : 0;
}

static double score_shared_core(const struct limit_evidence *e, const struct limit_node *n)
{
	return n->has_load ? if_saturated(&n->cpu, demand(&n->cpu)) : 0;
}

static double score_disk(const struct limit_evidence *e, const struct limit_node *n)
{
	if (!n->has_load || n->disk_busy < DISK_BUSY || score_shared_core(e, n) > 0)
		return 0;
	return n->disk_ns * LATENCY_FACTOR >= e->latency_ns ? (double)n->disk_ns : 0;
}

static bool has_queue(const struct limit_evidence *e, const struct limit_node *n)
{
	return n->has_path &&
	       (n->congested >= CONGESTED ||
		(n->queue_ns >= QUEUE_MIN_NS && n->queue_ns * LATENCY_FACTOR >= e->latency_ns));
}

/* Without the node's report, a queue on its link looks like one in its socket. */
static bool has_link_queue(const struct limit_evidence *e, const struct limit_node *n)
{
	return has_queue(e, n) && n->has_load && demand(&n->cpu) < SATURATED;
}

static bool is_far_better_path(const struct limit_node *a, const struct limit_node *b)
{
	if (!a->has_path || a->congested >= CONGESTED)
		return false;
	return a->queue_ns * OUTLIER < b->queue_ns ||
	       (b->congested >= CONGESTED && a->congested * OUTLIER < b->congested);
}

/* A link is blamed only if another one from this host is much better. */
static double score_link(const struct limit_evidence *e, const struct limit_node *n)
{
	if (!has_link_queue(e, n) ||
	    (n->cpu.wait >= STARVED && n->congested < CONGESTED && !n->lags))
		return 0;
	for (const struct limit_node *o = e->nodes; o < e->nodes + e->nnodes; o++)
		if (is_far_better_path(o, n))
			return (double)n->queue_ns + 1;
	return 0;
}

static double score_straggling_link(const struct limit_evidence *e, const struct limit_node *n)
{
	return e->writes && (n->lags || n->queue_ns >= OUTLIER * e->latency_ns) ? score_link(e, n)
										: 0;
}

static double score_straggling_disk(const struct limit_evidence *e, const struct limit_node *n)
{
	if (!e->writes || (!n->lags && n->disk_ns < OUTLIER * e->latency_ns))
		return 0;
	for (const struct limit_node *o = e->nodes; o < e->nodes + e->nnodes; o++)
		if (o->has_load && o->disk_ns * OUTLIER < n->disk_ns)
			return score_disk(e, n);
	return 0;
}

static double score_straggling_core(const struct limit_evidence *e, const struct limit_node *n)
{
	return n->lags ? score_shared_core(e, n) : 0;
}

/* Sets *out to the node with the highest score, if any has one. */
static bool blame_node(const struct limit_evidence *e, score_fn *score, enum limit_kind kind,
		       struct limit *out)
{
	double best = 0;

	for (size_t i = 0; i < e->nnodes; i++) {
		double s = score(e, &e->nodes[i]);

		/* Reads avoid a lagging node: its load is the resync. */
		if (s > best && (e->writes || !e->nodes[i].lags)) {
			best = s;
			*out = (struct limit){.kind = kind, .node = i};
		}
	}
	return best > 0;
}

/* Threads that wait for CPUs in turn keep a queue between them, though neither is saturated. */
static bool can_cpus_explain_queue(const struct limit_cpu *a, const struct limit_cpu *b)
{
	return a->wait + b->wait >= STARVED && demand(a) + demand(b) >= SATURATED;
}

/* Queues on most paths are in the part that the paths share. */
static bool is_host_link_full(const struct limit_evidence *e)
{
	size_t paths = 0, queues = 0;

	for (const struct limit_node *n = e->nodes; n < e->nodes + e->nnodes; n++) {
		paths += n->has_path;
		queues += has_link_queue(e, n) && !can_cpus_explain_queue(&e->cpu, &n->cpu);
	}
	return 2 * queues > paths && demand(&e->cpu) < SATURATED;
}

/* Other processes matter only if the load waits for them. */
static bool is_host_starved(const struct limit_evidence *e)
{
	return e->host_busy >= SATURATED && e->cpu.wait >= STARVED / 2 &&
	       demand(&e->cpu) >= STARVED;
}

struct limit limit_find(const struct limit_evidence *e)
{
	struct limit l = {LIMIT_NONE};

	/* Writes outrun a straggler until something else saturates, but it misses them. */
	if (blame_node(e, score_straggling_disk, LIMIT_DISK, &l) ||
	    blame_node(e, score_straggling_link, LIMIT_LINK, &l) ||
	    blame_node(e, score_straggling_core, LIMIT_NODE_CPU, &l)) {
		l.is_straggler = true;
		return l;
	}
	if (blame_node(e, score_core, LIMIT_NODE_CPU, &l) &&
	    e->nodes[l.node].cpu.run >= if_saturated(&e->cpu, e->cpu.run))
		return l;
	if (if_saturated(&e->cpu, demand(&e->cpu)) > 0)
		return (struct limit){LIMIT_HOST_CPU};
	if (blame_node(e, score_disk, LIMIT_DISK, &l) &&
	    e->nodes[l.node].disk_ns >= e->nodes[l.node].queue_ns)
		return l;
	if (is_host_link_full(e))
		return (struct limit){LIMIT_HOST_LINK};
	if (blame_node(e, score_link, LIMIT_LINK, &l))
		return l;
	if (is_host_starved(e))
		return (struct limit){LIMIT_HOST_CPU};
	return blame_node(e, score_shared_core, LIMIT_NODE_CPU, &l) ? l
								    : (struct limit){LIMIT_NONE};
}

/* Votes are by kind, since any of several equal disks may be the slowest in one workload. */
size_t limit_choose(const struct limit *limits, size_t n)
{
	unsigned votes[LIMIT_NONE + 1] = {0}, most = 0;
	size_t best = 0;

	for (size_t i = 0; i < n; i++)
		if (limits[i].kind != LIMIT_NONE)
			votes[limits[i].kind] += limits[i].is_straggler ? STRAGGLER_VOTES : 1;
	for (size_t i = 0; i < n; i++) {
		unsigned rank = 2 * votes[limits[i].kind] + limits[i].is_straggler;

		if (rank >= most) {
			most = rank;
			best = i;
		}
	}
	return best;
}
