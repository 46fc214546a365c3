/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Follows the records of all volumes, with one watch, and keeps this host's cached copy of them.
 * Each round is a call beside the loop, which ends when something has changed.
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

	/* Results of a round. */
	json_t *offered;	/* by volume: does this host offer it? NULL = not known yet */
	char why[META_WHY_MAX]; /* the metadata cannot be read or cached; "" = it can */

	/* private */
	struct meta *meta;
	struct meta *common; /* what the cached copy has beside the volumes */
	json_t *texts, *versions;
	int owed; /* news, as of meta_await_news */
	bool has_tried_copy;
};

/* NULL = memory or descriptors are exhausted. */
struct catalog *catalog_new(const struct xbd_conf *conf, struct loop_task *task);
/* Ends the round's wait. A directory is read again then. */
void catalog_wake(struct catalog *c);

#endif
