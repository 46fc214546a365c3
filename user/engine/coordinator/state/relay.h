/* SPDX-License-Identifier: BSD-2-Clause */
/* What the coordinator knows about relayed writes. Owner: write/relay*.c */
#ifndef XBD_CO_STATE_RELAY_H
#define XBD_CO_STATE_RELAY_H

#include "engine/coordinator/coordinator.h"

struct congestion;

/*
 * The head changes after this many blocks, also within a write. A node's switch port gets data from
 * the owner and from the other heads at once, and has to buffer about one run. A run should also
 * pass a traffic shaper in one piece, so that the head clones it once.
 */
#define RELAY_RUN 4u

#define BROKEN_LOSSES 3u /* in a row: the path is reported */

/* From one peer to another, for all shards of a lane. The last three are owned by resync/route.c.
 */
struct co_relay_path {
	uint32_t generation;   /* of the two peers that it is about: state/lane.c */
	bool proven;	       /* else only trials use it */
	uint8_t trials;	       /* since it last delivered */
	uint8_t lost;	       /* writes or repairs in a row that certainly did not arrive */
	uint64_t delivered_at; /* when the newest write that it delivered was sent */
	uint64_t trial_at;     /* next trial, not before */
	uint64_t probe_at;     /* the next run from this source, not before */
	uint8_t failed_runs;   /* direct ones in a row */
	bool needs_control;    /* that run passes this host, to tell the path from its nodes */
};

/* Does this thread cause the queuing delay? */
struct co_relay_cpu {
	uint64_t read_at, busy_ns; /* the last reading; 0 = none */
	uint64_t idle_percent;	   /* between the last two */
};

/* Do the nodes' daemons cause it? */
struct co_relay_probe {
	uint64_t sent_at;
	const struct congestion *path;
	bool pending;
	uint8_t prompt; /* recent replies that met no queue, minus those that did */
};

/* Whether the writes of a lane are relayed. */
struct co_relay_switch {
	uint64_t until;			/* the link counts as full */
	uint64_t sampled_at;		/* the last look at its queue */
	uint64_t sent;			/* bytes of writes since then */
	uint8_t queued;			/* samples in a row that found a backlog */
	uint8_t delayed;		/* ... and a long queue on all paths */
	int score;			/* rises with each queue that no CPU explains */
	bool has_queue;			/* the last sample found a queue on all paths */
	struct co *writer;		/* ... of this coordinator; NULL = it has ended */
	uint8_t node;			/* ... on the path to this node of it, among others */
	uint64_t unchecked;		/* bytes written into it since the last flush that looked */
	uint32_t samples, short_queues; /* of the period in which a rate is measured */
	bool has_many_writers;		/* ... in that period */
	uint64_t last_rate;		/* bytes per ms in the last period of direct writes */
	uint64_t own_until;		/* queues count as those of this host's link */
	uint64_t period_at, period_bytes;
	uint64_t direct_rate;	       /* bytes per ms that a trial has to beat; 0 = no trial */
	uint64_t trial_at;	       /* the trial ends, or the next may start */
	uint64_t trial_ns, backoff_ns; /* grow while trials are won, or lost */
	struct co_relay_cpu cpu;
	struct co_relay_probe probe;
};

struct co_relay {
	struct xbd_endpoint address[CO_NODES_MAX]; /* port 0: its writes go directly */
	uint32_t generation;			   /* of the addresses */
};

/* Which addresses the replicas of a shard have confirmed. */
struct co_relay_peers {
	uint64_t since; /* request number: answers to earlier PEERs do not count */
	uint32_t generation;
	uint8_t node[XBD_REPLICAS_MAX];	 /* by slot, when they were sent */
	uint8_t known[XBD_REPLICAS_MAX]; /* by head: slots */
	uint64_t ask_at, backoff_ns;
};

/* How a write was relayed. Sets of slots. */
struct co_op_relay {
	uint8_t slots;	/* heads and targets; 0 = not relayed */
	uint8_t heads;	/* of all runs */
	uint8_t resent; /* were sent a part of it directly since */
	uint8_t judged; /* their answers say nothing more about the paths */
	uint8_t head[XBD_OP_BLOCKS / RELAY_RUN];
	uint64_t sent_at;
};

#endif
