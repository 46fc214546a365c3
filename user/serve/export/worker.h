/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A worker: the process that serves volumes, on one event loop and one hub. Each volume has a task
 * there, which looks it up, waits for its owner, and runs its export. An error ends only that
 * volume.
 *
 * A worker for one volume differs in what its user sees: signals end the process while the volume
 * is not open, the volume's result is the worker's, and there is no control socket.
 */
#ifndef XBD_EXPORT_WORKER_H
#define XBD_EXPORT_WORKER_H

#include "volume/plan.h"

#define WORKER_VOLUMES_MAX 4096u
#define WORKER_WHY_MAX	   512

struct worker;

/* Everything is borrowed until worker_free. */
struct worker_config {
	const struct xbd_conf *conf;
	bool is_for_many;
	/* Of its control socket. It then runs without volumes, too. NULL = the first free number.
	 */
	const char *name;
	bool quiet; /* as in log_open() */
};

/* For the only volume of a worker. They may block. */
struct worker_hooks {
	/* In place of the log: what the look-up has to say, and why it has failed. */
	void (*note)(void *ctx, const char *text);
	void (*refuse)(void *ctx, int err, const char *why);
	/* After each look-up. It may change the plan, and reports its own errors. */
	int (*prepare)(void *ctx, struct volume_plan *plan);
	/* As in struct export_args. */
	int (*before_opening)(void *ctx);
};

struct worker_request {
	const char *name; /* VOLUME or VOLUME@NAME; it is copied */
	bool waits, stands_by, takes_over, read_only;
	bool on_demand; /* see on_demand.h */

	/* For the only volume of a worker; borrowed. */
	const char *export_name;
	bool declares_lost;
	const struct worker_hooks *hooks;
	void *ctx;
};

/* Before any other thread starts. An error is logged; worker_free follows it, too. */
int worker_new(struct worker **out, const struct worker_config *cfg);
/* Returns at once; the volume opens later. An error leaves one line in `why`. */
int worker_add(struct worker *w, const struct worker_request *r, char why[WORKER_WHY_MAX]);
/* Likewise: the volume stops as if by a signal. One that has failed is forgotten. */
int worker_remove(struct worker *w, const char *name, char why[WORKER_WHY_MAX]);
/*
 * Serves until SIGTERM or SIGINT, or until an unnamed worker has no volume left. With one volume
 * it returns as export_run(); with many, 0 unless one has failed.
 */
int worker_run(struct worker *w);
/* NULL is fine. */
void worker_free(struct worker *w);

/* The setting that names a single socket or port, as a line in `why`; 0 = there is none. */
int worker_check_settings(const struct xbd_conf *conf, char why[WORKER_WHY_MAX]);
/* The same for a name that no volume or snapshot can have. */
int worker_check_name(const char *name, char why[WORKER_WHY_MAX]);
/* The same for options of a request that exclude each other. */
int worker_check_request(const struct worker_request *r, char why[WORKER_WHY_MAX]);

#endif
