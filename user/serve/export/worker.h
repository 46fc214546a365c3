/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A worker: serves volumes on one event loop and one hub. Each volume has a task there, which looks
 * it up and runs its export. An error ends only that volume.
 */
#ifndef XBD_EXPORT_WORKER_H
#define XBD_EXPORT_WORKER_H

#include "sys/io/unix.h"
#include "volume/plan.h"

#define WORKER_VOLUMES_MAX 4096u
#define WORKER_WHY_MAX	   512

struct worker;

/* How a command wants a volume opened. */
struct pin {
	bool waits, stands_by, takes_over, read_only;
	bool needs_record;	 /* a volume that does not exist is not waited for */
	const char *export_name; /* NULL = that of the volume */

	/* Optional, and only for the only volume of a worker, because they may block. */
	void *ctx;
	void (*refuse)(void *ctx, int err, const char *why); /* in place of the log */
	/* After each look-up. It may change the plan, and reports its own errors. */
	int (*prepare)(void *ctx, struct volume_plan *plan);
	int (*before_opening)(void *ctx); /* once nothing else can fail; 0, or a logged error */
};

struct worker_state {
	const char *why, *uri; /* "" = it does not wait; it accepts no clients */
	bool is_ready;	       /* as its pin wants it: a standby, or the owner */
	bool is_replaced;      /* a standby whose job the host's service does meanwhile */
};

/* The pins of a command that runs the worker in its own process. It opens no other volume. */
struct worker_pins {
	void *ctx;
	const struct pin *(*find)(void *ctx, const char *name);
	/* Before the volume is opened; it may be repeated. As unix_try_listen(), but 0 on success.
	 */
	int (*listen)(void *ctx, const char *name, char why[UNIX_WHY]);
	void (*changed)(void *ctx, const char *name, const struct worker_state *state);
	/* err: as in struct export. */
	void (*ended)(void *ctx, const char *name, int err, const char *why);
	bool may_park; /* a service manager keeps connections for the next process */
};

/* Everything is borrowed until worker_free. */
struct worker_config {
	const struct xbd_conf *conf;
	bool is_for_many;
	const struct worker_pins *pins; /* NULL = it belongs to the host's service */
	bool quiet;			/* as in log_open() */
};

/* Before any other thread starts. An error is logged; worker_free follows it, too. */
int worker_new(struct worker **out, const struct worker_config *cfg);
/* Opens RUN_DIR/worker-NAME.sock; name: NULL = the first free number. An error is logged. */
int worker_listen(struct worker *w, const char *name, const struct admin_handler *handlers,
		  void *ctx);
/* Its reply to "status": see control/query/workers.h. only: "" = all volumes. */
json_t *worker_describe(const struct worker *w, const char *only);
/* NULL is fine. */
void worker_free(struct worker *w);

/* No volume or snapshot can have this name: an error, with one line in `why`. */
int worker_check_name(const char *name, char why[WORKER_WHY_MAX]);

#endif
