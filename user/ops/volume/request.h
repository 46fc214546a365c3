/* SPDX-License-Identifier: BSD-2-Clause */
/* The options for a new volume, and the record that follows from them. */
#ifndef XBD_OPS_VOLUME_REQUEST_H
#define XBD_OPS_VOLUME_REQUEST_H

#include "control/cluster.h"

/* 0 or NULL = the default, which for a clone is that of its parent. */
struct volume_request {
	const char *name;
	uint64_t size, shard_size; /* bytes; the caller has checked their range and alignment */
	uint32_t sector_size, replicas, min_copies;
	const char *mode;		      /* "majority" or "in-sync" */
	const char *nodes, *witness, *class;  /* as the options of these names */
	const struct meta_standbys *standbys; /* that the caller will set */
	bool thin, encrypted;
	bool may_exist;	    /* an equal volume is kept, as the caller has more to do with it */
	bool may_have_data; /* ... even if it was written */
	bool for_stream;    /* it gets a book but no key, and sector_size has no default */
	bool reserves;	    /* a clone is not thin */
	bool keeps_owner;   /* of a clone's parent */
	/* For addresses in `nodes`: called once name, parent and key of v are accepted. */
	int (*register_nodes)(struct cluster *cl, const struct volume_request *r,
			      const struct meta_volume *v, bool *has_new);
};

#define WITNESS_DECLINED "none" /* as the value of --witness */

static inline bool request_names_witness(const struct volume_request *r)
{
	return r->witness && strcmp(r->witness, WITNESS_DECLINED);
}

/*
 * Fills *v with a new UUID, and without shards or a witness of its own. parent: NULL, or with the
 * snapshot's size. -EDOM: the options contradict each other.
 */
int request_describe(struct cluster *cl, const struct volume_request *r,
		     const struct meta_volume *parent, struct meta_volume *v);

#endif
