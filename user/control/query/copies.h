/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What the nodes say of the copies of a volume: whether a host has it open, and which copies lack
 * something. Asking changes nothing, and takes the volume from nobody.
 */
#ifndef XBD_CONTROL_QUERY_COPIES_H
#define XBD_CONTROL_QUERY_COPIES_H

#include "engine/health/ranges.h"
#include "control/query/nodes.h"

/* A host that lost its connection to the nodes may come back: that long after it was heard last, a
 * volume that it did not close counts as free. */
#define COPIES_QUIET_MS 30000u

/* One replica, or the witness. */
struct copy {
	bool here;	 /* its node has answered */
	bool held;	 /* the store holds the shard */
	bool owned;	 /* a host has it open */
	bool closed;	 /* the last host has closed it */
	bool unheard;	 /* it had an owner once, and has heard none since the store started */
	bool has_record; /* its node has replied to STATE */
	bool has_alias;
	bool is_joining; /* XBD_INFO_JOINING */
	bool counted;	 /* its node says `used` and `damaged` */
	bool damaged;
	bool wants_comparison; /* XBD_INFO_COMPARE */
	bool has_crashed;      /* XBD_INFO_CRASHED, or the next */
	bool is_old_restarted; /* with has_record: 0.1.6, for which any restart is a crash */
	bool holds_space;      /* XBD_INFO_HOLDS_SPACE */
	uint8_t away;	       /* with has_record: crash_get_away() ... */
	uint32_t ballot;       /* ... and the record to which it belongs */
	bool beyond_repair;    /* after damage_survey(): no replica has what it lacks */
	uint32_t used;	       /* blocks with data */
	struct xbd_uuid name;  /* by which membership records know the store that answered */
	uint32_t promised, quiet_ms;
	uint32_t boot;	 /* start counter */
	uint32_t synced; /* epoch */
	uint64_t commit; /* up to this version it has everything */

	/* Only after cuts_survey_all(). */
	bool lacks_history;  /* of a snapshot that another replica has */
	bool has_stray_cuts; /* of snapshots that were deleted */
	uint64_t kept;	     /* blocks that only snapshots hold */
};

struct copies {
	const struct meta_volume *v;  /* borrowed */
	struct copy (*of)[XBD_SLOTS]; /* by shard and slot */
	uint32_t patience_ms;	      /* silence that frees the volume; 0 = COPIES_QUIET_MS */
	/* By shard: the stores' newest record, if a replica is missing or damaged; else n = 0. */
	struct xbd_record *record;
	char owner[46]; /* IP address of the newest owner of the first shard, or "" */
	uint32_t owner_epoch;
	bool has_unlisted_book; /* a store has one, and v does not say so: v may be outdated */

	/* Only after cuts_survey_all(). */
	uint32_t snapshots, lost_snapshots, damaged_snapshots;
	bool has_complete_cuts; /* there are some, and each is intact on all replicas */
	/* Also after damage_survey(): blocks of the live volume, and of its book. */
	struct ranges lost;
	uint32_t lost_records;
};

/* Ask them all. Nodes that do not answer are no error. copies_free follows in any case. */
int copies_ask(struct copies *c, struct cluster *cl, const struct nodes *nodes,
	       const struct meta_volume *v);
/* The same for n volumes, in far fewer round trips. */
int copies_ask_all(struct copies *c, struct cluster *cl, const struct nodes *nodes,
		   const struct meta_volume *v, size_t n);
/* After copies_ask: reads the record also of shards that lack no replica. */
int copies_ask_records(struct copies *c, struct cluster *cl, const struct nodes *nodes);
/* Blocks with data in the fullest copy of a shard, or in all shards; -1 = no node says. */
int64_t copies_used(const struct copies *c, uint32_t shard);
int64_t copies_used_in_all(const struct copies *c);
/* Blocks that only snapshots hold: in the fullest copy of each shard, or on one node. */
uint64_t copies_kept(const struct copies *c, const char *node);
void copies_free(struct copies *c);

/* The slots of a move that do not count: its target, or its source once the stores have finished
 * it. */
uint8_t copies_find_idle(const struct copies *c, uint32_t shard);
/* Disks were declared lost, and none of the stores that answer has been opened since. */
bool copies_are_superseded(const struct copies *c, uint32_t shard);
/* The shard cannot be opened without --lost or further nodes, because stores have lost metadata. */
bool copies_are_damaged(const struct copies *c, uint32_t shard);
/* The members that respond and have kept their standing. Valid if the record was read. */
uint8_t copies_find_intact(const struct copies *c, uint32_t shard);
/* Have so many stores dropped the first shard that no host can open it, or read its book? */
bool copies_are_destroyed(const struct copies *c);
/* ... or any other shard? */
bool copies_lack_any_shard(const struct copies *c);
/* The slots that have yet to join: new ones, and dropped ones that are wanted again. */
uint8_t copies_find_adding(const struct copies *c, uint32_t shard);
/* This replica's disk was declared lost, and its node does not answer. */
bool copies_is_lost(const struct copies *c, uint32_t shard, uint32_t slot);
/*
 * Returns the number of votes of a shard; *slots: the replicas that have one. The stores' record
 * decides, if it is known: the metadata also lists disks that were declared lost or are blank.
 */
unsigned copies_find_voters(const struct copies *c, uint32_t shard, uint8_t *slots);
/*
 * Is the volume free, so that it can be opened without taking it from a host? 0, or with a reason:
 * -EBUSY: a host has it open; -EAGAIN: one had it until a moment ago and did not close it;
 * -ENOTCONN: too few nodes answer.
 */
int copies_check_free(const struct copies *c, struct cluster *cl);
/* May an idle host have it open that the stores have not heard since they started? */
bool copies_may_have_idle_owner(const struct copies *c);
/* Does any host have it open? One that does nothing is heard every ten seconds, so that one which
 * has died counts for a while. */
bool copies_are_owned(const struct copies *c);
/* Milliseconds since it was heard. */
uint32_t copies_quiet_ms(const struct copies *c);
#define COPIES_REST_MS 13000u /* after that long a host that has died does not count any more */
/* Highest epoch that was promised for a shard. */
uint32_t copies_epoch(const struct copies *c, uint32_t shard);
/* Does this copy certainly lack something that another one has? */
bool copies_lacks(const struct copies *c, uint32_t shard, uint32_t slot);

#endif
