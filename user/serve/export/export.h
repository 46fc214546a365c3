/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The export of one volume through a table of front ends. The caller has read the metadata.
 *
 *   worker     the process, with any number of volumes; worker_admin: its control socket
 *   worker_volume   a volume is looked up until that succeeds; look_up: reads its metadata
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

/* Everything is borrowed until the export has closed. */
struct export_args {
	struct volume_config volume;
	const char *export_name;     /* that NBD clients ask for */
	struct list *parcels;	     /* connections to adopt, and those that it parks */
	const struct grants *grants; /* ... and the current ones of those */
	struct loop_task *admits;    /* is woken when it begins to adopt them, or does again */
};

#endif
