/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Scrub: reads everything a store holds, a little at a time, so that damage is found while there
 * are other copies: the data of all blocks, also of the versions that cuts keep, and both copies of
 * the block tables and of history. Damage becomes a finding of the store (finding.h), as for any
 * other read. Pure: the caller passes the time, and reads go through store_submit, one of at most
 * 128 KiB at a time.
 */
#ifndef XBD_STORE_SCRUB_H
#define XBD_STORE_SCRUB_H

#include "engine/store/history/history.h"
#include "engine/store/store.h"
#include "engine/store/table/check.h"

/* Counters: X(name, text) */
#define SCRUB_COUNTERS(X)                                                                          \
	X(blocks, "blocks read by the scrub")                                                      \
	X(bad, "damaged blocks found by the scrub")                                                \
	X(passes, "scrub passes completed")

struct scrub_counters {
#define X(name, text) uint64_t name;
	SCRUB_COUNTERS(X)
#undef X
};

struct scrub_config {
	uint64_t rate;	   /* bytes per second, 0 = as fast as the disk gives them */
	uint64_t every_ns; /* from the start of one pass to that of the next; 0 = no pause */
	uint64_t first_ns; /* no new pass begins earlier; UINT64_MAX = no scrub at all */
	uint64_t epoch_ns; /* added to the caller's time, gives the time since 1970 */
	bool keeps_up;	   /* exceeds `rate` as far as needed to end a pass within `every_ns` */
	/* A pass has reached this shard, or resumes in it. May be NULL. */
	void (*reached)(void *ctx, uint32_t shard);
	void *ctx;
};

struct scrub {
	struct store *st;
	struct scrub_config cfg;
	struct store_op op;
	struct store_block blocks[XBD_OP_BLOCKS];
	uint8_t *buf;
	struct table_check check;
	uint32_t shard, block; /* next to look at */
	uint32_t extent, part; /* of the shard's tables: the next part to check */
	struct lookup lookup;  /* the shard's history comes after its data */
	struct items kept;     /* of the table page looked up last: with data, by cut */
	uint32_t page, item;   /* the next ones */
	bool busy;
	uint64_t next_ns;
	uint32_t reached;      /* number + 1 of the last shard passed to cfg.reached in this pass */
	uint64_t compare_ns;   /* comparisons have used the budget until then */
	struct fmt_scrub pass; /* without the position: see scrub_position */
	struct scrub_counters counters;
};

/* The store is borrowed, and must be open. 0 or -ENOMEM. */
int scrub_init(struct scrub *s, struct store *st, const struct scrub_config *cfg);
/* Before the first tick: continues the pass, or the schedule, of an earlier scrub_position. */
void scrub_resume(struct scrub *s, const struct fmt_scrub *from);
/* All before it has been checked, unless scrub_busy. */
struct fmt_scrub scrub_position(const struct scrub *s);
/* How much of the running pass is done; 100 between passes. */
uint32_t scrub_percent(const struct scrub *s);
/* For how long the running pass has lasted if that exceeds `every_ns`, else 0. */
uint64_t scrub_overdue_ns(const struct scrub *s, uint64_t now_ns);
/* No read of it may be in flight: the store is closed, or scrub_busy says no. */
void scrub_free(struct scrub *s);
/* Starts the next read if it is due. */
void scrub_tick(struct scrub *s, uint64_t now_ns);
/*
 * An owner has listed a region to compare the replicas. That costs as much of the rate as a block,
 * and at least `pause_ns`. Returns how long the owner must wait; all volumes share this budget.
 */
uint64_t scrub_charge_listing(struct scrub *s, uint64_t now_ns, uint64_t pause_ns);
/* When scrub_tick is wanted next; UINT64_MAX while a read is in flight. */
uint64_t scrub_deadline(const struct scrub *s);
static inline bool scrub_busy(const struct scrub *s)
{
	return s->busy;
}

#endif
