/* SPDX-License-Identifier: BSD-2-Clause */
/* A worker of the export service: it has a volume while that has clients. See proto/service.md. */
#ifndef XBD_EXPORT_ON_DEMAND_H
#define XBD_EXPORT_ON_DEMAND_H

#include "serve/export/worker.h"

#define ON_DEMAND_OPTION "--service-worker" /* of xbd, followed by the worker's name */

/*
 * Standard input is its channel from the supervisor, which first sends a struct xbd_conf. Standard
 * output is the mailbox. An error is logged.
 */
int on_demand_run(const char *name);
/* The same for a supervisor that runs on the worker's own loop. */
int on_demand_serve(struct worker *w, int orders, int mailbox);

#endif
