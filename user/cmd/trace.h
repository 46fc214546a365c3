/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Looks into running daemons: loads the tracing programs, attaches them to the daemons' probes and
 * to tracepoints of the kernel, reads the histograms. All of it belongs to this process and goes
 * with it, however it ends.
 */
#ifndef XBD_CMD_TRACE_H
#define XBD_CMD_TRACE_H

#include "cmd/cli.h"
#include "observe/trace/hist.h"

struct tracer;

struct tracer_daemon {
	pid_t pid;
	bool export;	     /* an exporting host's process, or a node's */
	unsigned need;	     /* export: answers that complete a write */
	const __u32 *shards; /* export: numbers of the volume's shards */
	size_t nshards;
	unsigned queues; /* node: AF_XDP sockets by which it gets packets, 0 = none */
};

/* 0 or negative errno. cl->why explains it; tracer_add may leave that unchanged. */
int tracer_open(struct tracer **out, struct cluster *cl);
int tracer_add(struct tracer *t, const struct tracer_daemon *d);
/* All there is since the daemons were added. */
int tracer_read(struct tracer *t, struct trace_hists *out);
/* NULL is fine. */
void tracer_close(struct tracer *t);

/* What has been measured; trace_show.c shows it. */
struct trace_view {
	struct trace_hists hists;
	json_t *daemons; /* traced: {"kind","name","pid"} */
	double seconds;
	bool way[XBD_TRACE_WAYS]; /* asked for */
	unsigned exports, nodes, udp_nodes;
};

void trace_print(const struct trace_view *v);
/* A new reference. */
json_t *trace_json(const struct trace_view *v);
/* "vol0, node1, node2: 10 s" */
void trace_title(const struct trace_view *v, char *text, size_t size);

#endif
