/* SPDX-License-Identifier: BSD-2-Clause */
/* The cuts of each shard, in memory. */
#ifndef XBD_STORE_CUTS_H
#define XBD_STORE_CUTS_H

#include "engine/store/history_format.h"
#include "engine/store/store.h"

struct shard;

#define NO_WALK UINT64_MAX

struct cut {
	uint64_t ver;
	uint64_t lsn; /* of the record that added it, 0 = a checkpoint covers that */
	uint32_t kept;
	uint32_t recounted; /* `kept` in the table pages that history/reclaim.c has visited */
	uint16_t tag;
	bool whole : 1, damaged : 1;
	bool late : 1;	       /* added below versions already held */
	bool lost : 1;	       /* not sealed since metadata was lost */
	bool stale_seal : 1;   /* the next seal may come from a fill that began before that */
	bool damage_found : 1; /* since the current walk began */
};

/* A shard has this from its first cut until its last kept version is gone. */
struct cuts {
	struct cut *at; /* ascending */
	uint32_t count, max;
	uint32_t damaged, lost; /* cuts */
	uint64_t walk_from;	/* the next walk visits blocks with higher versions, or NO_WALK */
	uint64_t walking;	/* the same of the current walk */
	uint64_t walked;	/* ... and of those that ended after the last checkpoint began */
	uint64_t postponed;	/* ... and of drops that wait for more (history/walk.c) */
	uint64_t
		dropped_kept; /* blocks that the cuts kept which were dropped since the last walk */
	uint32_t dropped;     /* these cuts */
	bool must_walk;	      /* the next walk is not only for drops */
	uint64_t lost_below;  /* for tombstones */
	bool repaired; /* since the last checkpoint began: `kept` is exact after the next one */
	bool ending;   /* nothing is kept once the running checkpoint has ended */
};

static inline bool cut_is_valid(uint64_t ver)
{
	return ver && ver != NO_WALK;
}

static inline uint32_t cut_flags(const struct cut *cut)
{
	return (cut->whole ? XBD_CUT_F_WHOLE : 0) | (cut->damaged ? XBD_CUT_F_DAMAGED : 0);
}

/* Makes sure that the shard has struct cuts, with room for one more. False = no memory. */
bool cuts_prepare(struct store *st, struct shard *sh);
void cuts_free(struct store *st, struct shard *sh);
/* Index of the first cut that is not below `ver`. */
uint32_t cuts_search(const struct cuts *c, uint64_t ver);
/* NULL = the shard has no such cut. */
struct cut *cuts_find(const struct shard *sh, uint64_t ver);
/* The newest cut that sees `loser` if the next version is `winner`; NULL = none does. */
struct cut *cuts_between(const struct cuts *c, uint64_t loser, uint64_t winner);
/* The same for a block of a shard that may have no cuts. */
bool cuts_separate(const struct shard *sh, uint32_t block, uint64_t loser, uint64_t winner);
/* A durable change of one cut, by the journal block `lsn`. An addition must be prepared. */
void cuts_change(struct store *st, struct shard *sh, enum fmt_cut_change change, uint64_t ver,
		 uint64_t lsn);
/* These three are about the cuts from `from` on and below `to`. */
bool cuts_any_whole(const struct cuts *c, uint64_t from, uint64_t to);
void cuts_unseal(struct store *st, struct cuts *c, uint64_t from, uint64_t to);
void cuts_set_damaged(struct store *st, struct cuts *c, uint64_t from, uint64_t to);
/* The cut has lost a part of its view. */
void cuts_lose_view(struct cuts *c, struct cut *cut);
/* Metadata was lost: no cut is whole. */
void cuts_lose_seals(struct store *st, struct cuts *c);
/* Adds the item's space to that of its cut, or subtracts it. */
void cuts_count(struct store *st, struct cuts *c, const struct fmt_kept *k, bool add);
/* The same for `recounted`. */
void cuts_recount(struct cuts *c, const struct fmt_kept *k, bool add);
/* A walk from 0 also finds out anew which cuts are damaged. */
void cuts_want_walk(struct store *st, struct cuts *c, uint64_t from);

#endif
