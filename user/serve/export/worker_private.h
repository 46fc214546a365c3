/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the worker. */
#ifndef XBD_EXPORT_WORKER_PRIVATE_H
#define XBD_EXPORT_WORKER_PRIVATE_H

#include "control/query/waiting.h"
#include "serve/export/demand.h"
#include "serve/export/export.h"
#include "serve/export/intake.h"
#include "serve/export/look_up.h"
#include "serve/export/worker.h"
#include "serve/frontend/admission.h"
#include "sys/io/daemon.h"

struct worker_volume;

/* For on_demand.c; zero in other workers. */
struct worker_demand {
	void *ctx;
	void (*ended)(void *ctx, struct worker_volume *v, int err); /* it frees v->demand */
	void (*stopping)(void *ctx);
	bool (*is_status_ready)(void *ctx);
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
	struct worker_config cfg;
	char name[XBD_NAME_MAX + 1];
	struct list volumes;
	unsigned nvolumes;
	unsigned nactive;  /* those that have not failed */
	uint64_t retry_at; /* the latest that a waiting volume has been given */
	struct admin *admin;
	struct loop_task report; /* to the service manager */
	bool is_ready, has_locked_memory;
	bool is_exit_awaited;  /* by clients, which reconnect to the next process */
	uint64_t linger_until; /* a command has yet to learn that a removal has failed */
	struct worker_demand demand;
	int result;
};

enum worker_phase { PHASE_LOOKING_UP, PHASE_WAITING, PHASE_OPEN, PHASE_FAILED };

struct worker_volume {
	struct loop_task task;
	enum worker_phase phase;
	struct export *export; /* PHASE_OPEN */
	struct worker *worker;
	struct list_node link;
	struct worker_request request;
	char label[XBD_NAME_MAX + 1]; /* its name in paths and in the log */
	bool is_stopping;
	bool is_removed;  /* ... by a command, which waits for the result */
	bool is_optional; /* a failure is only for the command that has added it */
	struct export_args args;
	struct volume_demand demand;

	struct volume *watcher; /* PHASE_WAITING; NULL = it waits for retry_at */
	uint64_t retry_at;
	struct waiting waiting;
	struct lock_holder *notice;
	char why[CLUSTER_WHY_MAX];	   /* it waits, or has failed */
	uint32_t notes[LOOK_UP_NOTES_MAX]; /* checksums of those in the log */

	struct log_source log;
	struct look_up *look_up; /* NULL: it has failed, or `args` come from export_run */
	char name[];
};

#define FOR_WORKER_VOLUMES(v, w) LIST_FOR_EACH (struct worker_volume, v, &(w)->volumes, link)

/* What "xbd worker list" shows: X(name, word) */
#define WORKER_STATES(X)                                                                           \
	X(STARTING, "starting")                                                                    \
	X(WAITING, "waiting")                                                                      \
	X(STANDBY, "standby")                                                                      \
	X(READY, "ready")                                                                          \
	X(FENCED, "fenced")                                                                        \
	X(STOPPING, "stopping")                                                                    \
	X(FAILED, "failed")

enum worker_state {
#define X(name, word) WORKER_##name,
	WORKER_STATES(X)
#undef X
		WORKER_STATE_END
};

/* worker_set.c */
struct worker_volume *worker_find(const struct worker *w, const char *name);

/* worker_volume.c */
/* `given` may be NULL. False = out of memory. */
bool worker_volume_add(struct worker *w, const struct worker_request *r,
		       const struct export_args *given);
void worker_volume_stop(struct worker_volume *v);
/* Why it has no export yet, for status, other hosts and the log. */
void worker_volume_report_wait(struct worker_volume *v, bool is_normal, const char *why);
enum worker_state worker_volume_state(const struct worker_volume *v);
/* Only one that has failed; the others free themselves. */
void worker_volume_free(struct worker_volume *v);

/* worker_admin.c. An error is logged. */
int worker_listen(struct worker *w);

#endif
