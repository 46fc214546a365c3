/* SPDX-License-Identifier: BSD-2-Clause */
/* What commands show of this machine as a storage server. */
#ifndef XBD_CMD_HOST_H
#define XBD_CMD_HOST_H

#include "cmd/cli.h"
#include "host/host.h"

void host_print(const struct host *h);
json_t *host_json(const struct host *h);

/* What a store of this machine got. */
struct host_seat {
	char name[XBD_NAME_MAX + 1];
	char listen[SERVER_ADDRESS_MAX + 8];
	struct xbd_uuid store;
	bool inherited; /* it has the name of a disk that is gone */
	bool alone;	/* it is the only store here */
};

/*
 * Give a store its name, address and all else that "xbd host apply" would, and write that into its
 * file. --listen of the command line names the address. 0, or CMD_FAILED after a message.
 */
int host_seat_store(struct cli *c, const char *path, struct host_seat *out);

/* Adds how this host differs from what "xbd host apply" has set up, if it ever ran. */
void host_find_problems(const struct cli *c, const struct reports *daemons, struct findings *l);

#endif
