/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the worker, and with a supervisor on its loop. */
#ifndef XBD_EXPORT_WORKER_PRIVATE_H
#define XBD_EXPORT_WORKER_PRIVATE_H

#include "base/guard.h"
#include "control/query/waiting.h"
#include "serve/export/demand.h"
#include "serve/export/export.h"
#include "serve/export/intake.h"
#include "serve/export/look_up.h"
#include "serve/export/worker.h"
#include "serve/frontend/admission.h"
#include "sys/io/daemon.h"

struct worker_volume;

/* For on_demand.c. */
struct worker_demand {
	void *ctx;
	void (*ended)(void *ctx, struct worker_volume *v, int err); /* it frees v->demand */
	void (*stopping)(void *ctx);
};

struct volume_demand {
	struct demand state;
	struct intake intake;
	struct loop_task task;	/* admits connections */
	struct look_up *naming; /* of the name for them; NULL = none runs */
	uint64_t naming_at;	/* not before this time */
	uint64_t serial;	/* of the last order "open" */
	struct grants grants;	/* with a reference; no `clients` = it was never published */
	json_t *paths;		/* as last reported */
	bool has_remote_nbd;	/* among them */
	uint64_t confirmed;	/* likewise */
	uint64_t parts;		/* of requests, at the last tick */
	bool was_open, is_parked, has_lost_close; /* its last export */
};

struct worker {
	struct daemon daemon;
	struct loop_tasks tasks;
	struct hub hub;
	unsigned signals; /* that the volumes know of */
	enum {
		STOP_AT_ONCE,
		STOP_PROBING,	    /* all are paused, to see whether their requests end */
		STOP_AFTER_BLOCKED, /* those whose requests have ended serve on */
	} stop_stage;
	uint64_t probe_until_ns;
	uint64_t busy_until_ns, spin_ns; /* while a volume is busy, it polls for so long */
	struct worker_config cfg;
	char name[XBD_NAME_MAX + 1];
	struct list volumes;
	unsigned nvolumes;
	uint64_t retry_at; /* the latest that a waiting volume has been given */
	struct admin *admin;
	bool has_locked_memory;
	bool is_exit_awaited; /* by clients, which reconnect to the next process */
	struct worker_demand demand;
	int result;
};

enum worker_phase { PHASE_LOOKING_UP, PHASE_WAITING, PHASE_OPEN };

struct worker_volume {
	struct loop_task task;
	enum worker_phase phase;
	struct export *export; /* PHASE_OPEN */
	struct spin_user spin;
	struct worker *worker;
	struct list_node link;
	struct pin pin; /* of a command's own worker; else zero, but for `takes_over` */
	char label[XBD_NAME_MAX + 1]; /* its name in paths and in the log */
	bool is_stopping;
	bool is_replaced; /* as in struct worker_state */
	struct export_args args;
	struct volume_demand demand;

	uint64_t retry_at; /* PHASE_WAITING */
	struct waiting waiting;
	struct lock_holder *notice;
	char why[CLUSTER_WHY_MAX];	   /* it waits, or has failed */
	uint32_t notes[LOOK_UP_NOTES_MAX]; /* checksums of those in the log */

	struct log_source log;
	struct look_up *look_up;
	char name[];
};

#define FOR_WORKER_VOLUMES(v, w) LIST_FOR_EACH (struct worker_volume, v, &(w)->volumes, link)

/* worker.c */
/* Until it stops, and has no volume left. -ETIMEDOUT: one has left requests unfinished. */
int worker_run(struct worker *w);
struct worker_volume *worker_find(const struct worker *w, const char *name);

/* A command's unit is restarted by SIGINT. After a stop, no other host should wait for it. */
static inline bool worker_parks(const struct worker *w)
{
	return !w->cfg.pins ||
	       (w->cfg.pins->may_park && !GUARD(STOP_PARKS_NOTHING, !w->daemon.is_interrupted));
}

/* worker_volume.c */
/* NULL = out of memory. */
struct worker_volume *worker_volume_add(struct worker *w, const char *name, const struct pin *pin);
void worker_volume_stop(struct worker_volume *v);
/* Why it has no export yet, for status, other hosts and the log. */
void worker_volume_report_wait(struct worker_volume *v, bool is_normal, const char *why);

/* worker_admin.c */
/* Tells the command that has pinned it. */
void worker_note_change(const struct worker_volume *v);

static inline struct worker_volume *worker_volume_of(const struct export_args *args)
{
	return container_of((struct export_args *)args, struct worker_volume, args);
}

#endif
