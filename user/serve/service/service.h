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
 *   own_pin     the volumes of a command that runs a service of its own
 *   service     the process; own: such a command's
 */
#ifndef XBD_SERVICE_H
#define XBD_SERVICE_H

#include "serve/export/worker.h"

/* Until SIGTERM or SIGINT. An error is logged. */
int service_run(const struct xbd_conf *conf);

struct service_own_config {
	const struct xbd_conf *conf;
	const char *const *volumes;
	unsigned nvolumes;
	struct pin pin;	  /* of each */
	bool is_for_many; /* it has a control socket, and a volume that fails ends alone */
	/* Of that socket. It then runs without volumes, too. NULL = the first free number. */
	const char *name;
	bool quiet;
};

/*
 * A service in this process, for these volumes only, until a signal or the end of the last one.
 * With one volume it returns as `ended` of struct worker_pins; with many, 0 unless one has failed.
 */
int service_run_own(const struct service_own_config *cfg);
/* Options that exclude each other: an error, with one line in `why`. */
int service_check_pin(const char *name, const struct pin *pin, char why[WORKER_WHY_MAX]);

#endif
