/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A storage server as a whole: what it has (inventory.h), what its stores had so far, and what they
 * get now (engine/placement/server.h). apply.h makes it so.
 *
 *   apply                    changes the machine, or says how, or undoes it
 *   host                     puts it together
 *   known, settings          what stores had; the file of each
 *   steer_card               flow rules and RSS on one NIC, and what its driver refuses
 *   record, steer            what was there before; flow rules and queues of a card
 *   owner, check             `xbd host serve` and `xbd host check`
 *   nics, nic_record         attaching XDP to a port; what is remembered of it
 *   inventory, addresses, disks, content, tree      what the machine has
 */
#ifndef XBD_HOST_HOST_H
#define XBD_HOST_HOST_H

#include "ops/host/known.h"

struct host {
	const struct xbd_conf *conf; /* of the machine */
	const char *config;	     /* its file, NULL = the usual one */
	char dir[CONF_PATH_MAX];     /* of the stores' files */
	json_t *record;
	struct inventory inv;
	struct known known;
	bool keep, restore; /* see engine/placement/server.h */
	struct {
		const char *path;	  /* of a store; NULL = none */
		char more[XBD_MORE_TEXT]; /* the further addresses that it is to have */
	} wished;
	struct server server;
	struct server_plan plan;
	uint64_t refusing; /* bit i: card i has flow rules, but is planned without */
};

/*
 * Only reads. daemons: those that run here, as daemons_query() returns them. 0 or negative error
 * with one line in why; host_free follows in any case.
 */
int host_read(struct host *h, const struct xbd_conf *conf, const char *config,
	      const struct reports *daemons, char *why, size_t why_size);
/* Plan again after something in the inventory has changed. */
int host_plan(struct host *h, char *why, size_t why_size);
/* Was a plan applied to this machine? config as for host_read. */
bool host_is_applied(const char *config);
void host_free(struct host *h);

#endif
