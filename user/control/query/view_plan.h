/* SPDX-License-Identifier: BSD-2-Clause */
/* All that a reader (view/view.h) needs to know of a snapshot, from the metadata and the books. */
#ifndef XBD_CONTROL_QUERY_VIEW_PLAN_H
#define XBD_CONTROL_QUERY_VIEW_PLAN_H

#include "control/query/book.h"
#include "engine/view/view.h"

struct view_plan {
	struct view_config config;
	struct meta_volume v;	  /* the snapshot's volume */
	struct book_block record; /* the snapshot */
	/* By node index. One without a name is in use by nobody. */
	struct meta_node node[VIEW_NODES_MAX];
	uint32_t nnodes;
};

/* Splits VOLUME@NAME. 1 = done, 0 = it has no "@", -EINVAL with cl->why. */
int view_plan_parse(struct cluster *cl, const char *text, char volume[XBD_NAME_MAX + 1],
		    char name[XBD_NAME_MAX + 1]);

/* The name of its export's sockets and device: VOLUME@NAME, or a short form if that is too long. */
void view_plan_label(const char *text, char label[XBD_NAME_MAX + 1]);

/*
 * These open the metadata if need be. -XBD_ENOTFOUND: there is no such volume or snapshot. Every
 * error has its cl->why, and leaves *out NULL.
 */

/* with_older: config.snapshot also has all older snapshots of the volume: see view_plan_find. */
int view_plan_load(struct cluster *cl, const char *volume, const char *name, bool with_older,
		   struct view_plan **out);
/* The same for an export or a program: without etcd, cl->meta becomes this host's cached copy. */
int view_plan_look_up(struct cluster *cl, const char *volume, const char *name, bool with_older,
		      struct view_plan **out);
/* The snapshot that a base names, hidden or not. -ENOLINK: a record of its chain is lost. */
int view_plan_load_base(struct cluster *cl, const struct xbd_book_base *base,
			struct view_plan **out);
/* A copy that has the volumes and nodes only, for view_plan_refresh. NULL = no memory. */
struct view_plan *view_plan_copy_places(const struct view_plan *p);
/*
 * Reads again where the shards are; nodes that stay keep their indexes. -XBD_ENOTFOUND: the volume
 * is not in the metadata. -ENODATA: its book no longer has the snapshot.
 */
int view_plan_refresh(struct cluster *cl, struct view_plan *p);
/* Likewise, with another snapshot of that volume as co_req.older VIEW_PLAN_OLDER. */
#define VIEW_PLAN_OLDER 1u
int view_plan_load_pair(struct cluster *cl, const struct xbd_book_base *base,
			const struct xbd_book_base *older, struct view_plan **out);
void view_plan_free(struct view_plan *p);

/* For co_req.older: the index of the older snapshot of this name; 0 = there is none. */
#define VIEW_PLAN_ORIGIN "@origin" /* as a name: the snapshot that the volume was cloned from */
uint16_t view_plan_find(const struct view_plan *p, const char *name);

#endif
