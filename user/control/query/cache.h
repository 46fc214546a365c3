/* SPDX-License-Identifier: BSD-2-Clause */
/* Keeps this host's cached copies of the metadata (meta/snapshot.h) in step with the metadata. */
#ifndef XBD_CONTROL_QUERY_CACHE_H
#define XBD_CONTROL_QUERY_CACHE_H

#include <jansson.h>

#include "control/cluster.h"

/* What was read from cl->meta, as for meta_last_copy_save_all. */
struct cache_records {
	const struct meta *common;
	json_t *texts;
	const char *clients;
};

/*
 * Saves the copy of all volumes, and removes the files of names that are gone. If a name is gone
 * and the stores do not confirm that the metadata is current, it fails with cl->why, and all
 * volumes stay cached.
 */
int cache_update(struct cluster *cl, const struct cache_records *r);
/* Would that remove a file? Reads only this host's files. */
bool cache_has_leftovers(const struct xbd_conf *conf, json_t *texts);

#endif
