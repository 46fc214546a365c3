/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What would the loss of one host, rack or zone stop, although the cluster has the means to prevent
 * that? This judges the layout; members that are down or incomplete have findings of their own.
 *
 * Votes survive if a majority is left, and standbys if one is. The means for votes are three
 * separate domains, of which one needs only a witness. Sites without a rack or zone count as being
 * in the same one, as in placement, but its loss is not considered. Pure.
 */
#ifndef XBD_HEALTH_LOSS_H
#define XBD_HEALTH_LOSS_H

#include <stddef.h>

#include "engine/health/finding.h"

/* A node, or a host. */
struct loss_site {
	const char *name, *host, *rack, *zone;
	const char *class; /* of a node; may be NULL */
	bool is_witness;   /* it votes, but holds no data */
	bool is_usable;	   /* it could become a member */
	bool lacks_etcd;   /* of a host */
};

struct loss_sites {
	const struct loss_site *at;
	size_t n;
};

/* The members of a shard with its witness, etcd's voters, or a volume's standbys. */
#define LOSS_MEMBERS_MAX 16u
struct loss_group {
	const struct loss_site *at[LOSS_MEMBERS_MAX]; /* into the sites */
	size_t n;
};

struct loss_volume {
	const char *name;
	const char *class;  /* NULL or "" = any */
	bool is_in_sync;    /* that mode cannot go down to two replicas */
	bool can_rebalance; /* the planner would separate its replicas */
};

/* Each adds at most one finding, and returns it. A single replica or standby is a choice. */
struct finding *diagnose_shard_loss(struct findings *l, const struct loss_sites *nodes,
				    const struct loss_group *shard, const struct loss_volume *v);
struct finding *diagnose_standby_loss(struct findings *l, const struct loss_sites *hosts,
				      const struct loss_group *standbys, const char *volume);
struct finding *diagnose_voter_loss(struct findings *l, const struct loss_sites *hosts,
				    const struct loss_group *voters);

#endif
