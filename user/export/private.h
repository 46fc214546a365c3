/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the exporting process. */
#ifndef XBD_EXPORT_PRIVATE_H
#define XBD_EXPORT_PRIVATE_H

#include "admin/line.h"
#include "volume/volume.h"
#include "export/client_access.h"
#include "export/export.h"
#include "io/daemon.h"
#include "io/log.h"
#include "device/device.h"
#include "frontend/nbd/server.h"

#define EXPORT_URI_MAX 1024

enum export_role { EXPORT_OPENS, EXPORT_SERVES, EXPORT_LEAVES, EXPORT_STANDS_BY };

struct export_standby {
	enum export_role role;
	uint32_t *epoch;     /* by shard: in which this host had the volume last */
	uint32_t nepochs;    /* 0 = it never had it */
	uint32_t released;   /* as in struct co_standby_config */
	uint32_t hold_ms;    /* likewise */
	uint64_t since_ns;   /* it stands by since then */
	uint32_t digest;     /* of the record that the client was opened by */
	uint64_t look_at_ns; /* the record is not looked up again before */
	bool looked_again;   /* ... because the stores knew more */
	enum co_handover last_asked;
	uint64_t mapped_until_ns; /* the volume counts as a block device of this host */
	const char *told;	  /* what it waits for */
};

struct export
{
	struct daemon daemon;
	const struct export_args *args;
	struct volume vol;	/* of the volume */
	const char *name;	/* for NBD clients */
	struct nbd_server *nbd; /* NULL = for maintenance */
	struct export_standby standby;
	char line_path[ADMIN_PATH_MAX];
	struct line line; /* of exports of this host */
	int err;	  /* why the process ends */

	/* NBD clients */
	char unix_path[CONF_PATH_MAX + XBD_NAME_MAX + 8]; /* "" = none */
	struct sockaddr_storage tcp;			  /* ss_family 0 = none */
	char tcp_text[XBD_ADDR_TEXT];
	struct client_access clients;
	bool nbd_ended; /* the server has shut down, and all requests are finished */
};

/* End the process after this turn. why: NULL = the log has it already. */
static inline void export_fail(struct export *x, int err, const char *why)
{
	if (why)
		log_warn("%s", why);
	if (!x->err)
		x->err = err;
	daemon_stop(&x->daemon);
}

/* volume.c */
/* As volume_open(). */
int export_open_client(struct export *x, const struct volume_config *cfg);

/* standby.c */
/* Hold the requests of clients until the volume is free. */
void export_stand_by(struct export *x);
/* In each turn, once clients are let in. */
void export_run_standby(struct export *x);

/* turn.c */
int export_turn(struct daemon *d, bool may_sleep);

/* listen.c: where NBD clients connect */
/* Finds what is wrong with the settings, before anything else is started. */
int export_plan_clients(struct export *x, char *why, size_t why_size);
/* Open the sockets of the NBD server. */
int export_listen(struct export *x, char *why);
/* Let clients in, and say so. */
void export_admit_clients(struct export *x);

/* mapped.c */
int export_plan_line(struct export *x);
/* This host owns the shard's epoch; `before` is the last one in which a store was synced. */
void export_own_epoch(void *ctx, uint32_t shard, uint32_t before);
/* What the kernel keeps with a block device that may be connected to this export. */
void export_format_backend(const struct export *x, char *buf, size_t size);
/* Clients can connect: so does a device of the volume that has waited for it. */
void export_resume_device(struct export *x);
/* The export ends. */
void export_leave_device(struct export *x, bool fenced);

/* status.c */
void export_add_status(void *ctx, json_t *answer);
void export_add_stats(void *ctx, json_t *answer);

#endif
