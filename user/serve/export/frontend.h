/* SPDX-License-Identifier: BSD-2-Clause */
/* A front end of the export: one protocol by which clients reach the block layer. */
#ifndef XBD_EXPORT_FRONTEND_H
#define XBD_EXPORT_FRONTEND_H

#include <errno.h>
#include <jansson.h>

#include "engine/block/block.h"
#include "serve/frontend/admission.h"
#include "sys/config/config.h"
#include "sys/io/log.h"
#include "sys/io/loop_call.h"
#include "sys/io/parcel.h"

/* Everything is borrowed until `destroy`. */
struct frontend_args {
	const struct xbd_conf *conf;
	const char *volume;
	const char *name; /* that clients ask for */
	struct loop *loop;
	struct loop_task *task; /* to be woken by every event that gives `run` or the volume work */
	struct loop_calls *calls; /* for what may block */
	struct blk *blk;	  /* usable from `listen` on */
	bool may_retry;		  /* `listen` will be called again after -EADDRINUSE */
	bool process_continues;	  /* it outlives the volume; set before `disconnect` */
};

/*
 * Errors are logged. All functions must work before `listen`, and after it has failed. None waits.
 * Only callbacks of the loop wake the task: what arises during its run shows in `has_work`.
 */
struct frontend_ops {
	size_t state_bytes; /* of `state`, which starts zeroed */
	/* Checks the settings. -EINPROGRESS: call it again in the next run. A no-op after success.
	 */
	int (*create)(void *state, const struct frontend_args *args);
	/* May be called again. With `may_retry`, -EADDRINUSE is not logged. May be NULL. */
	int (*listen)(void *state);
	/* Starts to accept clients, and may write the URI that they connect to. May be NULL. */
	void (*accept)(void *state, char *uri, size_t size);
	/* This host has got the volume, and held requests are about to resume. May be NULL. */
	void (*acquired)(void *state);
	/* Once per run of the task, after the block layer. */
	void (*run)(void *state);
	bool (*has_work)(const void *state);
	/* Takes no more requests. Is called repeatedly until it returns true: all are complete. */
	bool (*drain)(void *state);
	/*
	 * The volume is stopped, and its buffers are not freed yet. Takes the place of `run` until
	 * it returns true: the kernel has finished with the connections. May be NULL.
	 */
	bool (*disconnect)(void *state);
	/* As in nbd/parking.h. Without the other three, it cannot be resumed, and is drained. */
	bool (*pause)(void *state, bool is_paused);
	void (*park)(void *state, struct parcel *p, json_t *entries);
	void (*adopt)(void *state, struct parcel *p, const json_t *entry,
		      const struct writer_record *parked);
	const char *protocol; /* of its entries */
	/*
	 * Ends the portal's connections that `grants` lacks, and lists the others: see admission.h.
	 * False: a request of an ended one is still in flight. May be NULL.
	 */
	bool (*apply_grants)(void *state, const struct grants *grants, json_t *paths);
	/* After `disconnect`, unless `accept` was never called. */
	void (*destroy)(void *state);
	unsigned (*count_clients)(const void *state);
	/* NULL = it has none yet. */
	const struct blk_stats *(*get_stats)(const void *state);
	/* False: add_status would report what may be outdated; ask again soon. May be NULL. */
	bool (*is_status_ready)(void *state);
	void (*add_status)(void *state, json_t *reply); /* may be NULL */
	void (*add_stats)(void *state, json_t *reply);
	bool (*is_stalled)(void *state); /* its device serves no I/O; may be NULL */
	/* The reply to a command on the control socket; NULL = not its action. May be NULL. */
	json_t *(*control)(void *state, const char *action, const json_t *req);
};

extern const struct frontend_ops nbd_frontend, nvme_frontend, ublk_frontend, vhost_frontend;

static inline int frontend_listen_failed(const struct frontend_args *args, int err,
					 const char *what, const char *why)
{
	return err == -EADDRINUSE && args->may_retry ? err : log_failed(err, what, why);
}

static inline json_t *frontend_counters_json(const struct blk_counters *c)
{
	json_t *j = json_object();

#define X(name, text) json_object_set_new(j, #name, json_integer((json_int_t)c->name));
	BLK_COUNTERS(X)
#undef X
	return j;
}

#endif
