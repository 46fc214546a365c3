/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Reads what is needed to open a volume: its metadata, its key, and whether it is free. Any of
 * these can hang, so each attempt is a call beside the loop.
 */
#ifndef XBD_EXPORT_LOOK_UP_H
#define XBD_EXPORT_LOOK_UP_H

#include "serve/export/worker.h"

#define LOOK_UP_NOTES_MAX 16u

/* loop_call_start begins an attempt, and loop_call_free frees it all. */
struct look_up {
	struct loop_call call;
	struct xbd_conf conf;
	struct cluster cl;
	struct volume_opening opening; /* the caller sets `timeout_ms` and `volume` */
	enum volume_opener opener;
	struct pin pin;	      /* as given to look_up_adapt_settings, or zero */
	bool is_own;	      /* it was given */
	bool only_identifies; /* the volume is open, and a client has asked for its name */
	unsigned attempts, key_requests;

	/* Results; cl.why has the cause of an error. */
	int err;
	bool is_worth_waiting;
	bool is_in_service;  /* the host's service has its clients */
	uint32_t free_epoch; /* as in struct volume_config */
	bool is_named;	     /* the plan's volume has the name, by the metadata or by the stores */
	struct volume_plan plan;
	char *notes[LOOK_UP_NOTES_MAX]; /* the caller may take them */

	char name[];
};

/* It has a copy of the hub's settings, and wakes the task. NULL = out of memory. */
struct look_up *look_up_new(struct hub *hub, struct loop_task *task, const char *name);
/* Its copy of the settings gets the sockets and the key of this volume. pin: NULL = on demand. */
void look_up_adapt_settings(struct look_up *l, const char *label, const struct pin *pin);
/* A setting that ends in a slash stands for a socket in that directory. */
void look_up_name_socket(char path[CONF_PATH_MAX], const char *label, const char *suffix);

#endif
