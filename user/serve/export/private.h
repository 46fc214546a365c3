/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the export daemon. */
#ifndef XBD_EXPORT_PRIVATE_H
#define XBD_EXPORT_PRIVATE_H

#include "control/admin/line.h"
#include "control/query/waiting.h"
#include "serve/device/device.h"
#include "serve/export/export.h"
#include "serve/export/frontend.h"
#include "sys/io/daemon.h"

#define EXPORT_URI_MAX	 1024
#define EXPORT_FRONTENDS 3

struct frontend {
	const struct frontend_ops *ops;
	void *state;
};

struct export
{
	struct daemon daemon;
	const struct export_args *args;
	struct volume vol;
	struct frontend_args frontend_args;
	struct frontend frontends[EXPORT_FRONTENDS];
	unsigned nfrontends;
	bool accepts;
	struct waiting waiting;
	char line_path[ADMIN_PATH_MAX];
	struct line line;	  /* this host's writer generation */
	uint64_t mapped_until_ns; /* caches a positive export_is_mapped */
	int err;		  /* why the process exits */
	uint64_t saved_epochs;	  /* vol.epochs_served when `served` was written */
	uint64_t device_check_ns; /* when to check again that the device still waits */
	char stale_backend[DEVICE_BACKEND_MAX]; /* of a device that can never resume */
	bool awaits_reconnect;			/* the device was connected to an earlier process */
	struct line_served served;
};

static inline struct export *export_of(const struct frontend_args *args)
{
	return container_of((struct frontend_args *)args, struct export, frontend_args);
}

/* mapped.c */
int export_plan_line(struct export *x);
/* See struct volume_ops. */
void export_own_epoch(void *ctx, uint32_t before, uint32_t epoch);
bool export_is_mapped(void *ctx);
bool export_has_device(void *ctx);
/* Before volume_start: a device of an earlier export waits for the volume. */
void export_adopt_device(struct export *x);
/* "xbd map" has created or reconnected the device. */
void export_connect_device(struct export *x);
/* After each volume_run_standby. */
void export_follow_device(struct export *x);
void export_add_device_status(const struct export *x, json_t *reply);
/* The identifier that the kernel stores with a block device connected to this export. */
void export_format_backend(const struct export *x, char *buf, size_t size);
/* Clients can connect: reconnects the volume's block device, if one is waiting. */
void export_resume_device(struct export *x);
/* The volume has grown: so does its ublk device, if the kernel can do that. */
void export_grow_device(struct export *x);
void export_leave_device(struct export *x, bool fenced);

#endif
