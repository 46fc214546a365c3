/* SPDX-License-Identifier: BSD-2-Clause */
/* The state of resync/, as a part of state/state.h. Sets of blocks are bitmaps of one region. */
#ifndef XBD_CO_RESYNC_STATE_H
#define XBD_CO_RESYNC_STATE_H

#include "base/bits.h"
#include "base/list.h"
#include "engine/coordinator/state/history.h"
#include "engine/coordinator/state/limits.h"
#include "engine/core/congestion.h"
#include "engine/core/fragments.h"

_Static_assert(XBD_REGION_BLOCKS == 64, "a set of blocks is one word");

/* Notices when a region is marked while it is worked on. Owner: state/dirty.c */
struct co_watch {
	struct list_node link;
	uint32_t region;
	bool marked;
};

enum co_job_step { JOB_LIST, JOB_REPAIR, JOB_STUCK };

/* Compares one region on all replicas that matter, and makes them equal. */
struct co_job {
	struct list_node link;
	struct co_watch watch;
	bool again;    /* something kept it from finishing: the region stays marked */
	bool urgent;   /* it repairs damage, for which a client may wait */
	bool checks;   /* it repairs nothing, and only marks replicas that differ: check.c */
	bool paced;    /* a part of a move: its time was reserved by co_pace_begin */
	uint8_t moved; /* blocks of data copied by that */
	enum co_job_step step;
	uint32_t region;
	uint8_t ask, have; /* slots whose LIST is wanted, and here */
	uint8_t fix;	   /* slots to make equal */
	uint8_t damaged;   /* further slots, of which only the damaged blocks are repaired */
	uint8_t former;	   /* slots that have left, and are only searched for good copies */
	uint8_t block;	   /* index of the block that version.c looks at */
	uint32_t nruns;
	uint64_t ready;			    /* blocks that have their `want` and wait for a run */
	uint64_t missing;		    /* blocks whose version cannot be decided yet */
	uint64_t lost;			    /* blocks whose version has only damaged copies */
	uint64_t reread;		    /* blocks whose damaged copies were given another try */
	uint64_t request_number[XBD_SLOTS]; /* of the LIST to each slot; 0 = none */
	uint64_t settled; /* a check: no write up to this version was in flight at its start */
	uint64_t step_at; /* when the step began */
	uint64_t at, backoff_ns;
	uint64_t want[XBD_REGION_BLOCKS]; /* the version that all replicas get */
	struct xbd_list_entry list[XBD_REPLICAS_MAX][XBD_REGION_BLOCKS];
};

/*
 * Up to XBD_OP_BLOCKS blocks of a job in flight from one source to one target. The versions that
 * it carries and expects never change, so every reply with its number counts.
 */
struct co_repair_run {
	struct list_node link;
	struct co_job *job;
	uint8_t source, target; /* slots; no source is needed for zeroes */
	uint8_t target_node;
	struct co_relay_path *path; /* from the source's node to the target's; NULL for zeroes */
	uint8_t flags;	  /* XBD_F_ZERO and XBD_F_TRIM for zeroes, XBD_F_BAD for placeholders */
	bool direct;	  /* the source sends to the target; else the data passes this host */
	bool control;	  /* it follows a direct run between the same nodes that failed */
	bool last_source; /* there is no responsive source to change to */
	bool retransmitted;
	uint32_t timeouts;		/* since the last progress */
	struct xbd_copy_target address; /* of the target, if direct */
	uint64_t blocks;
	uint64_t pending;    /* of them: not repaired yet */
	uint64_t has_buffer; /* of the pending ones */
	uint64_t buffered;   /* of those: complete and verified */
	uint64_t request_number;
	uint64_t sent_at; /* the last transmission */
	uint64_t read_ns; /* the time that the source said it took */
	uint64_t progress_at, at, backoff_ns;
	struct frag_set arrived; /* these three by the rank of a block in `blocks` */
	uint32_t crc[XBD_OP_BLOCKS];
	uint32_t buffer[XBD_OP_BLOCKS];
};

/* The resync of one shard. */
struct co_resync {
	struct co_job *pool; /* elements from `touched` on were never used, and take no memory */
	uint32_t size, touched;
	struct list jobs, free_jobs, runs;
	uint32_t njobs;
	uint32_t nreading;		  /* runs whose data passes this host */
	uint16_t nruns[XBD_REPLICAS_MAX]; /* by target */
	struct list_node waiting;	  /* in co_runs.waiting if jobs have ready blocks */
	uint8_t blocked;		  /* the targets that they wait for; 0 = not known */
	uint8_t silent;			  /* sources that did not send what was asked */
	uint64_t timers_at;		  /* no timer of a job or run is due before */
	uint64_t progress_at;
};

/* Of one shard. Owner: compare.c */
struct co_compare_request {
	bool is_pending, was_completed;
	uint32_t from; /* region */
};

/* A reply to REGIONS. */
struct co_region_list {
	struct co_query query;
	uint32_t count, taken;
	uint32_t region[XBD_REGIONS_MAX];
};

/* The comparison in progress. Owners: compare.c; from `checks` on also resync/check.c */
struct co_compare {
	struct co_shard *sh; /* NULL = none */
	uint32_t epoch;
	uint8_t slots, awaited; /* compared; of them: their list has not arrived */
	bool reports;		/* the REGIONS in flight tell the stores of the progress */
	uint32_t first;		/* region at which the comparison began */
	uint32_t from, end;	/* the regions that all lists cover */
	struct co_region_list list[XBD_REPLICAS_MAX];
	uint32_t checks;		  /* jobs */
	uint64_t resume_at;		  /* the budgets of the stores allow no check before */
	uint64_t differing[CO_NODES_MAX]; /* blocks, of all comparisons */
};

/* A member is to read all its blocks of a shard. Owner: verify.c */
struct co_verify_request {
	uint8_t slot; /* as a bit; 0 = none */
	bool is_done;
	uint64_t valid_until;
};

/* The verification in progress. The same */
struct co_verify {
	struct co_shard *sh; /* NULL = none */
	struct co_query query;
	uint64_t cut;  /* whose view of region[taken] is next; 0 = the live blocks */
	uint32_t from; /* the regions from there on have yet to be requested */
	uint32_t taken, count;
	uint32_t region[XBD_REGIONS_MAX];
};

/* Resync traffic to one node, of all shards. Owner: resync/route.c */
struct co_route {
	struct congestion congestion;
	uint64_t healthy_at;	   /* the window was last of a normal size; 0 = never used */
	uint64_t answered_sent_at; /* the newest transmission that got a reply */
	uint32_t nruns;
	uint64_t latency_ns; /* of a run, smoothed */
	uint64_t not_before;
	uint64_t direct_at;  /* the last reply to a direct run ... */
	uint8_t direct_node; /* ... and its source */
};

/* The runs of all shards. */
struct co_runs {
	struct co_repair_run *pool; /* used like co_resync.pool */
	uint32_t size, touched, used;
	struct list free;
	uint8_t *buffers;		       /* blocks that pass this host */
	uint32_t *free_buffers, nfree_buffers; /* a stack of their numbers */
	uint64_t ended_at;		       /* of the last run */
	struct list waiting;		       /* shards, in the order in which they get room */
	uint64_t start_at;		       /* no run can start before */
	struct co_route route[CO_NODES_MAX];
};

/* The resync rate that clients tolerate. Owner: state/headroom.c */
struct co_headroom {
	uint64_t tail_ns[2]; /* 99th percentile of reads and of writes without resync */
	uint64_t request_at; /* when the last request completed; 0 = never */
	uint64_t bytes_per_s;
	bool starting;	    /* no request of this resync was slow yet */
	uint64_t next_at;   /* the next run may start then */
	uint64_t paused_at; /* resync last paused so that tail_ns can be measured */
};

#endif
