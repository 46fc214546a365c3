/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Follows the records of all volumes and clients, with one watch, and keeps this host's cached copy
 * of them. Each round is a call beside the loop, which ends when something has changed.
 */
#ifndef XBD_SERVICE_CATALOG_H
#define XBD_SERVICE_CATALOG_H

#include <jansson.h>

#include "control/meta/meta.h"
#include "sys/io/loop_call.h"

/* loop_call_start begins a round, and loop_call_free frees it all. */
struct catalog {
	struct loop_call call;
	struct xbd_conf conf;
	int wake_fd;
	json_t *machines; /* by client: one that should replace the recorded one; a round clears it
			   */

	/* Results of a round. */
	json_t *offered;	/* by volume: does this host offer it? NULL = not known yet */
	json_t *published;	/* see publications.h; a new object after each round */
	char why[META_WHY_MAX]; /* the metadata cannot be read or cached; "" = it can */

	/* private */
	struct meta *meta;
	struct meta *common; /* what the cached copy has beside the volumes */
	json_t *texts, *versions;
	json_t *places;		     /* by volume: its entry for `published`, without the grant */
	json_t *clients, *portals;   /* the newest record that it has seen, and the reports */
	json_t *refused;	     /* as in publications.h */
	bool are_clients_current;    /* the metadata has that record */
	uint64_t clients_version;    /* of the one that it has */
	int64_t portals_ms;	     /* when they were read */
	char host[XBD_NAME_MAX + 1]; /* as lists of standbys name this one */
	char clients_why[META_WHY_MAX];
	int owed; /* news, as of meta_await_news */
	bool has_tried_copy;
};

/* NULL = memory or descriptors are exhausted. */
struct catalog *catalog_new(const struct xbd_conf *conf, struct loop_task *task);
/* Ends the round's wait. A directory is read again then. */
void catalog_wake(struct catalog *c);

/* catalog_clients.c, in the round's thread. */
void catalog_note_place(struct catalog *c, const struct meta_volume *v, int rank);
/* Before the volumes are read, so that those are at least as new. */
int catalog_read_clients(struct catalog *c, struct meta *m);
/* At the start of a round. */
void catalog_replace_machines(struct catalog *c);
/* At the end of a round. */
void catalog_publish(struct catalog *c);

#endif
