/* SPDX-License-Identifier: BSD-2-Clause */
/* The agent's TCP port. It is served by processes of its own, which read only files and etcd. */
#ifndef XBD_MEMBERS_SERVER_H
#define XBD_MEMBERS_SERVER_H

#include "ops/members/site.h"

#define SERVER_REPORT_AGE_S 90 /* an agent whose report is older hangs */
#define SERVER_REQUEST_MS   30000u

/* For process_start(), with a site that has no connection. Returns when it cannot listen. */
int server_run(void *site);

#endif
