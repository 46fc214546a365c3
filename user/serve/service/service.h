/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The supervisor of the export service. It has the sockets of all volumes that this host offers,
 * and passes each connection to a worker (serve/export/on_demand.h). See proto/service.md.
 *
 * Each file calls only those listed before it:
 *   policy      sans-I/O: which worker gets a volume, and when there is another
 *   assignment  sans-I/O: which one has it, while orders and news cross
 *   catalog     follows the metadata
 *   offers      the table of volumes and snapshots
 *   workers     their processes, and the orders for them
 *   reception   new connections, until they name their export
 *   publications, visit   sans-I/O: which clients outside the cluster are admitted
 *   grants      tells the workers of these clients, and reports their paths
 *   visitors    their connections, until they are authenticated
 *   portal      listens for them
 *   sockets     listens, unless another export has the volume
 *   mailbox     the news of workers, also of those before a restart
 *   admin       the control socket
 *   service     the process
 */
#ifndef XBD_SERVICE_H
#define XBD_SERVICE_H

#include "sys/config/config.h"

/* Until SIGTERM or SIGINT. An error is logged. */
int service_run(const struct xbd_conf *conf);

#endif
