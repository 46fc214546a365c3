/* SPDX-License-Identifier: BSD-2-Clause */
/* For reconcile.c: which nodes hold a shard, by what their stores say. */
#ifndef XBD_CONTROL_QUERY_RECONCILE_GROUP_H
#define XBD_CONTROL_QUERY_RECONCILE_GROUP_H

#include "control/query/reconcile.h"

/* What all stores hold of one shard. */
struct group {
	const struct holding *first, *end;
	const struct xbd_record *rec; /* the newest */
	uint8_t marks;		      /* of all records: a mark can be added without a new ballot */
};

struct work {
	struct meta_volume *v;
	const struct nodes *nodes;
	struct reconcile_report *report;
	struct group *group; /* of this volume, by number */
	size_t ngroups;
	uint32_t replicas; /* the stores have more than the record wants */
	bool changed;
};

#define FOR_HOLDINGS(g, h) for (const struct holding *h = (g)->first; (h) < (g)->end; (h)++)

const struct holding *group_find_holding(const struct work *w, const struct group *g,
					 const struct meta_node *n);
/* Under its own name, an awaited store would refuse to be filled. */
struct meta_member group_make_member(const struct meta_node *n, const struct xbd_uuid *name);
/* The node that says that it has the copy of this name, or else whose store has the name. */
const struct meta_node *group_find_node(const struct work *w, const struct group *g,
					const struct xbd_uuid *name);
bool group_note_unknown(struct work *w, const struct xbd_uuid *name, bool votes);
/* False = a member is unknown. */
bool group_correct_members(struct work *w, const struct group *g, struct meta_shard *s);
/*
 * Without metadata, nothing names the disks that were declared lost. Their slots get stores whose
 * UUIDs follow from the volume's, the same for all shards. False = such a store has no node yet.
 */
bool group_fill_vacant(struct work *w, const struct group *g, struct meta_shard *s);
/* The same for a shard that the record has: it stays unless the stores are sure. */
bool group_check_members(struct work *w, const struct group *g, struct meta_shard *s);
/* Follows a witness that was added, replaced or given up for a third replica since. */
void group_check_witness(struct work *w, const struct group *g);
/* The name stands for a store that was down when the shard was created. */
bool group_is_awaited(const struct meta_node *n, const struct xbd_uuid *name);

#endif
