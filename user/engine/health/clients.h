/* SPDX-License-Identifier: BSD-2-Clause */
/* Whether the clients outside the cluster have their paths. Pure. */
#ifndef XBD_HEALTH_CLIENTS_H
#define XBD_HEALTH_CLIENTS_H

#include "engine/health/diagnose.h"

/* clients: as "xbd client list --json" has them. */
void diagnose_clients(struct findings *l, const json_t *clients,
		      const struct volume_views *volumes);

#endif
