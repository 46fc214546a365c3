/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The export of one volume through a table of front ends. The caller has read the metadata.
 *
 *   worker     the process, with any number of volumes; worker_admin: its control socket
 *   worker_volume   a volume waits for its turn, and starts over; look_up: reads its metadata
 *   export     a volume opens, serves and closes, in steps that never block
 *   on_demand  a worker of the export service, with the supervisor's messages
 *   demand     sans-I/O: when such a worker opens and closes a volume, and whom it admits
 *   intake     the connections that wait for that; parking: they pass to the next worker
 *   frontend   the interface of a front end
 *   nbd, nvme, vhost, ublk   the front ends; client_access: which clients they accept
 *   mapped     the block device that `xbd map` created; helper: the commands that it needs
 */
#ifndef XBD_EXPORT_H
#define XBD_EXPORT_H

#include "volume/volume.h"

struct grants;

/* Everything is borrowed until export_run returns. */
struct export_args {
	struct volume_config volume; /* for maintenance: no NBD client is let in */
	const char *export_name;     /* that NBD clients ask for; NULL = volume */
	bool quiet;		     /* no log lines about what is normal */
	bool awaits_promotion;	     /* the worker starts it again after a demotion */
	struct list *parcels; /* connections to adopt, and those that it parks; NULL = it listens */
	const struct grants *grants; /* ... and the current ones of those */
	struct loop_task *admits;    /* is woken when it begins to adopt them, or does again */
	void *ctx;
	/* Once, when nothing else can keep it from starting. 0, or a logged error. May be NULL. */
	int (*before_opening)(void *ctx);
};

/*
 * Serve until SIGTERM or SIGINT. Logs to standard error; when clients can connect, which with
 * a standby is at once, prints one line on standard output: "ready URI". 0 = stopped as
 * asked, all requests finished; else negative, and a line has been logged: why it could not start,
 * -XBD_EFENCED (a newer writer took the volume), -ETIMEDOUT (stopped with requests unfinished),
 * -EIDRM (the volume of a standby no longer exists). Without a line: -ERESTART (another host has
 * opened the volume since volume.free_epoch).
 */
int export_run(const struct export_args *args);

#endif
