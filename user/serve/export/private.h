/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the export daemon. */
#ifndef XBD_EXPORT_PRIVATE_H
#define XBD_EXPORT_PRIVATE_H

#include "control/admin/line.h"
#include "control/query/waiting.h"
#include "serve/device/device.h"
#include "serve/export/export.h"
#include "serve/export/frontend.h"
#include "serve/frontend/nbd/server.h"
#include "sys/io/log.h"

#define EXPORT_URI_MAX	 1024
#define EXPORT_FRONTENDS 4
#define EXPORT_STOP_MS	 5000u /* timeout for requests in flight at shutdown */

struct frontend {
	const struct frontend_ops *ops;
	void *state;
};

enum export_phase {
	EXPORT_NEW,
	EXPORT_LISTENING, /* a predecessor may still have its sockets */
	EXPORT_SERVING,
	EXPORT_DRAINING, /* requests in flight end */
	EXPORT_SYNCING,	 /* lagging replicas catch up */
	EXPORT_CLOSING,	 /* the kernel finishes with the connections */
};

enum export_parking {
	PARKING_NONE,
	PARKING_TRIES,	 /* if requests do not end in time, it serves on */
	PARKING_INSISTS, /* ... their connections are closed */
	PARKING_DONE,
};

struct worker;

struct export
{
	enum export_phase phase;
	bool is_stopping;
	bool was_fenced, is_unfinished; /* when it stopped */
	enum export_parking parking;
	uint64_t park_until_ns; /* for requests to end */
	bool had_active_path;	/* when it began to park */
	unsigned stop_ms;	/* for lagging replicas */
	unsigned tries;		/* to listen */
	uint64_t due_ns;	/* of the next try, or the end of draining */
	struct worker *worker;
	struct log_source *log;
	const struct export_args *args;
	struct volume vol;
	struct frontend_args frontend_args;
	struct frontend frontends[EXPORT_FRONTENDS];
	unsigned nfrontends;
	bool accepts;
	char uri[EXPORT_URI_MAX]; /* from then on */
	struct waiting waiting;
	const char *wait; /* as the volume has last reported it */
	bool is_wait_normal;
	uint64_t refused_until_ns; /* until then, a refusal is reported in its place */
	char line_path[ADMIN_PATH_MAX];
	struct line line; /* this host's writer generation */
	struct export_sync {
		struct xbd_uuid id; /* of the last snapshot that has asked for it */
		uint64_t until_ns;
		int res;
	} sync;
	uint64_t mapped_until_ns; /* caches a positive export_is_mapped */
	/*
	 * Why it ends; 0 = as asked. Besides those of its start: -XBD_EFENCED, -ETIMEDOUT (requests
	 * were unfinished), and -EIDRM and -EMEDIUMTYPE as from volume_run_standby().
	 */
	int err;
	char why[512];		  /* ... as one line */
	uint64_t saved_epochs;	  /* vol.epochs_served when `served` was written */
	uint64_t device_check_ns; /* when to check again that the device still waits */
	char stale_backend[DEVICE_BACKEND_MAX]; /* of a device that can never resume */
	bool awaits_reconnect;			/* the device was connected to an earlier process */
	struct line_served served;
};

#define FOR_FRONTENDS(f, x)                                                                        \
	for (struct frontend *f = (x)->frontends; f < (x)->frontends + (x)->nfrontends; f++)

static inline struct export *export_of(const struct frontend_args *args)
{
	return container_of((struct frontend_args *)args, struct export, frontend_args);
}

/* For callbacks of the loop, which run outside the volume's task. */
#define export_warn(x, ...)                                                                        \
	do {                                                                                       \
		struct log_source *before_ = log_select((x)->log);                                 \
                                                                                                   \
		log_warn(__VA_ARGS__);                                                             \
		log_select(before_);                                                               \
	} while (0)

/* export.c. It runs in args->volume.task. NULL = out of memory. */
struct export *export_new(struct worker *w, const struct export_args *args, struct log_source *log);
/* One run of the task. True: it has closed, and free() follows. */
bool export_step(struct export *x);
void export_stop(struct export *x);

/* parking.c */
/* It parks its connections and stops. */
void export_begin_parking(struct export *x, unsigned timeout_ms, enum export_parking how);
/* True: all connections can be parked. */
bool export_pause(struct export *x, bool is_paused);
void export_park(struct export *x, bool is_quiet);
/* Whether a parcel has the connection of the mapped device. */
bool export_has_parked_device(const struct export *x);
void export_adopt_parcels(struct export *x);

/* status.c */
/* It has a ublk device, which only the end of the process can pass on to the next export. */
bool export_needs_process(const struct export *x);
bool export_has_clients(struct export *x);
/* Also those in their handshake. */
bool export_has_connections(const struct export *x);
/* See struct volume_ops. */
void export_note_wait(void *ctx, bool well, const char *text);
/* Why new clients are refused or wait, for a while. why: NULL = that time may be over. */
void export_report_refusal(struct export *x, const char *why, uint64_t for_ns);
unsigned export_count_clients(struct export *x);
/* See struct volume_ops. */
void export_add_status(void *ctx, json_t *reply);
bool export_is_status_ready(void *ctx);
bool export_is_stalled(void *ctx);
void export_add_stats(void *ctx, json_t *reply);
json_t *export_control_frontend(void *ctx, const json_t *req);

/* writers.c */
/* Requires that this host owns the volume, and room for the epochs of all shards. */
void export_save_writer(const struct export *x, struct writer_record *r);
/* See struct nbd_writer_ops. */
void export_note_departure(struct export *x, const struct nbd_identity *id,
			   const struct blk_channel *ch, enum blk_departure_kind kind);
void export_recall_writer(struct export *x, const struct nbd_identity *id, struct blk_channel *ch);
void export_remember_writer(struct export *x, const struct nbd_identity *id,
			    enum nbd_writer writer);
/* Before volume_start, so that the opening searches for writes after those of the NBD clients. */
void export_adopt_writers(struct export *x);
/* This host serves a new epoch: judges and renews all records, also of disconnected clients. */
void export_update_writers(struct export *x);
/* Removes the records of processes that have ended. */
void export_prune_writers(struct export *x);

/* sync.c: as volume_ops.sync. */
int export_sync_device(void *ctx, const struct xbd_uuid *id, uint64_t ms);

/* mapped.c */
int export_plan_line(struct export *x);
/* See struct volume_ops. */
void export_own_epoch(void *ctx, uint32_t before, uint32_t epoch);
bool export_is_mapped(void *ctx);
bool export_has_device(void *ctx);
bool export_has_shared_device(void *ctx);
/* As device_list_briefly, at some time during this loop iteration. */
bool export_look_up_device(const struct export *x, struct mapped_device *d);
/* Before volume_start: a device of an earlier export waits for the volume. */
void export_adopt_device(struct export *x, bool is_connected);
/* "xbd map" has created or reconnected the device. */
void export_connect_device(struct export *x);
/* After each volume_run_standby. Returns when it is due again. */
uint64_t export_follow_device(struct export *x);
/* Part of that: the records of this host's writers get the epochs that have begun. */
void export_follow_epochs(struct export *x);
void export_add_device_status(const struct export *x, json_t *reply);
/*
 * The identifier that a block device of this export has. True: it is that of a guest's device which
 * is a client like any other, and can be attached also while another host owns the volume.
 */
bool export_name_device(const struct export *x, char backend[DEVICE_BACKEND_MAX]);
/* Until its first write, a guest's device is a new client to the next export, too. */
void export_note_unwritten_device(const struct export *x, const char *backend);
void export_note_device_write(void *ctx);
/* Clients can connect: reconnects the volume's block device, if one is waiting. */
void export_resume_device(struct export *x, const struct handover_verdict *verdict);
/* See struct volume_ops. */
void export_fence_device(void *ctx, const struct handover_verdict *verdict);
/* The volume has grown: so does its ublk device, if the kernel can do that. */
void export_grow_device(struct export *x);
/* Its ublk device cannot be resumed: see ublk_server_close. */
void export_drop_device(struct export *x);
/* While the loop still exists. */
void export_leave_device(struct export *x, bool fenced);

/* helper.c */
/*
 * xbd WORD VOLUME [OPTION], in a process of its own: it connects to this one, and the kernel may
 * make it wait. Its errors belong into this log; what it prints for people does not.
 */
void export_start_xbd(const struct export *x, const char *word, const char *option,
		      bool is_awaited);
/* Once, after the loop's last iteration. */
void export_wait_for_unmaps(void);

#endif
