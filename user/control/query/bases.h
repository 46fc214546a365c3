/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The snapshots that volumes and snapshots read from, at any depth, and their state. All chains
 * advance together, so the number of queries in series follows only their depth.
 */
#ifndef XBD_CONTROL_QUERY_BASES_H
#define XBD_CONTROL_QUERY_BASES_H

#include "base/bitmap.h"
#include "control/query/cuts.h"
#include "control/query/damage.h"

/* A live volume, or a snapshot. Chains share their links. */
struct base_link {
	const struct meta_volume *v; /* NULL = the metadata lacks it */
	struct xbd_uuid volume;
	char name[2 * XBD_NAME_MAX + 2]; /* VOLUME@NAME */
	uint32_t block;			 /* in the book: the head, a snapshot, or the first base */
	struct xbd_book_snapshot record; /* magic 0: only `id` and `base` are known */
	struct snapshot_health health;	 /* without its bases */
	struct base_link *base;
	size_t index;			/* in bases.at */
	uint64_t upto[XBD_BOOK_SHARDS]; /* as in struct xbd_book_base */
	uint64_t
		damaged[BITMAP_WORDS(XBD_BOOK_SHARDS)]; /* shards: in the history of all replicas */

	/* Only after bases_find_lost(). */
	bool is_searched;
	struct lost_blocks lost;
};

/* Starts zeroed, except for the first two fields. */
struct bases {
	struct cluster *cl;
	const struct nodes *nodes;
	struct base_link **at; /* first those that were added, in that order */
	size_t n;
	int err;	      /* of bases_add */
	struct nodes replied; /* `nodes`, of which only those that have listed cuts are live */
	uint32_t listed;      /* regions, by bases_find_lost(); at most DAMAGE_REGIONS */
};

/* Starts a chain at the live volume, or at a snapshot from its book. NULL: bases_resolve fails. */
struct base_link *bases_add(struct bases *b, const struct meta_volume *v,
			    const struct book_block *snapshot);
/* Starts one at a clone's base on its parent, which stays as long as anything reads from it. */
struct base_link *bases_add_origin(struct bases *b, const struct meta_volume *v);
/* Follows the chains, once. `all`: the volumes of the metadata. Fails only for lack of memory. */
int bases_resolve(struct bases *b, const struct meta_volume *all, size_t n);
/*
 * Finds the lost blocks of l and its bases, and corrects their states: cuts do not show damage in
 * blocks that the live volume shares. `c` covers their volumes. Sends nothing if there is no
 * damage.
 */
int bases_find_lost(struct bases *b, struct base_link *l, const struct copies *c, size_t n);
/* The same for all links; it queries their volumes first. Both fail only for lack of memory. */
int bases_find_all_lost(struct bases *b);
/* The base of l in the worst state; NULL = all are complete, or l is NULL. */
const struct base_link *bases_find_worst(const struct base_link *l);
/* The worst state of l and its bases. */
enum snapshot_state bases_judge(const struct base_link *l);
/* The base on the volume with the fewest replicas, if l should have more; else NULL. */
const struct base_link *bases_find_weakest(const struct base_link *l);
/* As bases_judge, with the fewest replicas along the chain. Too few of them count as degraded. */
struct snapshot_health bases_summarize(const struct base_link *l);
void bases_free(struct bases *b);

#endif
