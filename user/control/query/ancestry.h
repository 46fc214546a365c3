/* SPDX-License-Identifier: BSD-2-Clause */
/* What the books say of clones and their parents. Errors have their cl->why. */
#ifndef XBD_CONTROL_QUERY_ANCESTRY_H
#define XBD_CONTROL_QUERY_ANCESTRY_H

#include "control/query/book.h"

struct ancestry {
	bool has_head;
	uint32_t flags;		     /* XBD_HEAD_* */
	bool has_base;		     /* the live volume has */
	uint32_t depth;		     /* of that base */
	struct xbd_book_base origin; /* the base on another volume; magic 0 = there is none */
};

/* Fails unless so many stores reply that no change is missing. */
int ancestry_read(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		  struct ancestry *out);

struct pin_list {
	struct xbd_book_pin *at; /* free() it, also after an error */
	size_t n;
};

/* Returns as book_read. */
int ancestry_read_pins(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		       struct pin_list *out);
/* 1 = a clone may need the volume, 0 = none does. The metadata decides if the book cannot. */
int ancestry_is_pinned(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v);
/*
 * For a rebuild: sets the origin of v, and hides its name, as its book says. `all`: the volumes
 * that may be its parent. 1 = v was changed.
 */
int ancestry_restore(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		     const struct meta_volume *all, size_t n);
/* Sets origin.is_deleted in those of `all` whose parent is `parent`, or in every clone if NULL. */
void ancestry_mark_deleted(struct cluster *cl, struct meta_volume *all, size_t n,
			   const struct xbd_uuid *parent);
/* -EINVAL if the volume is hidden. */
int ancestry_check_visible(struct cluster *cl, const struct meta_volume *v);
/* Of a hidden volume: 1 = it holds only what its snapshots need, 0 = it may hold more. */
int ancestry_is_trimmed(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v);
/* Disks may have been declared lost, so its book may lack pins that only those had. */
bool ancestry_may_lack_pins(struct cluster *cl, const struct nodes *nodes,
			    const struct meta_volume *v);
/* Moves a volume and then its ancestors to the front of the list. Returns how many it has moved. */
size_t ancestry_sort_first(struct meta_volume *all, size_t n, const struct xbd_uuid *uuid);
/* The replicas that all of its shards have in the metadata, and that are to stay. */
unsigned ancestry_count_replicas(const struct meta_volume *v);
/*
 * The ancestor with the fewest, if that is fewer than v should have; else NULL. Only the books tell
 * whether v reads from it.
 */
const struct meta_volume *ancestry_find_weakest(const struct meta_volume *all, size_t n,
						const struct meta_volume *v);
/* NULL = none. */
const struct meta_volume *ancestry_find(const struct meta_volume *all, size_t n,
					const struct xbd_uuid *uuid);

#endif
