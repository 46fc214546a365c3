/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Reads what is needed to open a volume: its metadata, its key, and whether it is free. Any of
 * these can hang, so each attempt has a thread, which ends with it. A few run at a time. A slow one
 * stops counting towards those, so that it delays no other.
 */
#ifndef XBD_EXPORT_LOOK_UP_H
#define XBD_EXPORT_LOOK_UP_H

#include "sys/io/thread.h"
#include "volume/plan.h"

#define LOOK_UPS_FRESH	  8u
#define LOOK_UPS_MAX	  128u /* with the slow ones */
#define LOOK_UP_NOTES_MAX 16u

struct look_ups {
	struct list first, repeated; /* those that wait for a thread */
	unsigned running, fresh;
};

/* The thread uses nothing else but cl.conf. */
struct look_up {
	struct look_ups *all;
	struct loop_task *task;
	struct cluster cl;
	struct volume_opening opening;
	bool waits, declares_lost;
	bool needs_record; /* a volume that does not exist is not waited for */
	bool stands_by;	   /* also a result: a mapped device needs a standby */

	/* Results; cl.why has the cause of an error. */
	int err;
	bool is_worth_waiting;
	struct volume_plan plan;
	char *notes[LOOK_UP_NOTES_MAX]; /* the caller may take them */

	/* private */
	struct thread_job job;
	struct list_node link;
	uint64_t since_ns;
	bool is_fresh;
};

void look_ups_init(struct look_ups *all);
/* Queues an attempt. `is_repeated`: it yields to the first attempts of others. */
void look_up_begin(struct look_up *l, bool is_repeated);
/* In each run of the task, which it wakes, until it returns true: the results are there. */
bool look_up_poll(struct look_up *l);
/* True: it has no thread, and will get none. Else only look_up_poll may follow. */
bool look_up_cancel(struct look_up *l);
/* It must have no thread. It can be used again. */
void look_up_free(struct look_up *l);

#endif
