/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Reads what is needed to open a volume: its metadata, its key, and whether it is free. Any of
 * these can hang, so each attempt is a call beside the loop.
 */
#ifndef XBD_EXPORT_LOOK_UP_H
#define XBD_EXPORT_LOOK_UP_H

#include "volume/plan.h"

#define LOOK_UP_NOTES_MAX 16u

/* loop_call_start begins an attempt, and loop_call_free frees it all. */
struct look_up {
	struct loop_call call;
	struct xbd_conf conf;
	struct cluster cl;
	struct volume_opening opening; /* the caller sets `timeout_ms` and `volume` */
	enum volume_opener opener;     /* also a result: a mapped device needs a standby */
	bool waits, declares_lost;
	bool needs_record;    /* a volume that does not exist is not waited for */
	bool only_identifies; /* on demand: the volume is open, and a client has asked for its name
			       */
	unsigned attempts, key_requests;

	/* Results; cl.why has the cause of an error. */
	int err;
	bool is_worth_waiting;
	bool is_in_service; /* the export service has its clients */
	/* On demand, opening.epoch is set only if the volume can be taken at once. */
	bool is_named; /* ... and the plan's volume has the name, by the metadata or by the stores
			*/
	struct volume_plan plan;
	char *notes[LOOK_UP_NOTES_MAX]; /* the caller may take them */

	char name[];
};

/* It has a copy of the hub's settings, and wakes the task. NULL = out of memory. */
struct look_up *look_up_new(struct hub *hub, struct loop_task *task, const char *name);
/* Its copy of the settings gets the sockets and the key of this volume. */
void look_up_adapt_settings(struct look_up *l, const char *label, bool on_demand);

#endif
