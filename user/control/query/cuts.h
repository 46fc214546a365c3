/* SPDX-License-Identifier: BSD-2-Clause */
/* The cuts that the replicas of a volume hold, and what follows for its snapshots. */
#ifndef XBD_CONTROL_QUERY_CUTS_H
#define XBD_CONTROL_QUERY_CUTS_H

#include "control/query/book.h"
#include "control/query/copies.h"

struct cut_list {
	bool is_known; /* the node has replied; it may have nothing */
	uint32_t n;
	struct xbd_cut *at; /* ascending */
};

struct cuts {
	const struct meta_volume *v;		 /* borrowed */
	struct cut_list (*of)[XBD_REPLICAS_MAX]; /* by shard and slot */
};

/* Nodes that do not reply are no error. cuts_release follows in any case. */
int cuts_ask(struct cuts *c, struct cluster *cl, const struct nodes *nodes,
	     const struct meta_volume *v);
/* The same for the volumes that c[i].v name, in far fewer round trips. */
int cuts_ask_all(struct cuts *c, size_t n, struct cluster *cl, const struct nodes *nodes);
void cuts_release(struct cuts *c);
/* NULL unless that replica is whole for the cut. */
const struct xbd_cut *cuts_find_whole(const struct cuts *c, uint32_t shard, uint32_t slot,
				      uint64_t cut);

/* X(NAME, word), from the best to the worst. */
#define SNAPSHOT_STATES(X)                                                                         \
	X(COMPLETE, "complete")                                                                    \
	X(DEGRADED, "degraded")	      /* a replica lacks it, or is down */                         \
	X(DAMAGED, "damaged")	      /* all that have it know of damaged blocks */                \
	X(UNAVAILABLE, "unavailable") /* only replicas that are down may have it */                \
	X(LOST, "lost")

enum snapshot_state {
#define X(name, word) SNAPSHOT_##name,
	SNAPSHOT_STATES(X)
#undef X
};
extern const char *const snapshot_state_words[];

struct snapshot_health {
	enum snapshot_state state;
	unsigned replicas; /* that have it, in the worst shard */
	uint64_t held;	   /* bytes in one replica, as in xbd_cut.kept */
};

struct snapshot_health cuts_judge(const struct cuts *c, const struct xbd_book_snapshot *s);

/*
 * May a replica that has left this shard hold the only good copy of a block, live or in a snapshot?
 * False only if the members report that they have all, without damage.
 */
bool cuts_may_need_former(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v, uint32_t shard);

/* Fills in what struct copies has about snapshots. Costs nothing for a volume without a book. */
int cuts_survey_all(struct copies *copies, size_t n, struct cluster *cl, const struct nodes *nodes);

#endif
