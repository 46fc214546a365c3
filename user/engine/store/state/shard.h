/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shards: which are held, and their durable state.
 *
 *   shard.c          the shard pages in memory
 *   shard_change.c   the operations STATE and DROP
 */
#ifndef XBD_STORE_SHARD_H
#define XBD_STORE_SHARD_H

#include "base/list.h"
#include "engine/store/format.h"
#include "engine/store/store.h"

struct cuts;
struct txn;

/* In slots. The counts are kept only while something is promised. Owner: reserve.c */
struct shard_reserve {
	uint32_t promised, data, kept;
};

struct store_reserve {
	uint64_t promised, slots; /* of all shards */
	uint32_t next;		  /* shard page that is recounted first */
	bool is_counted;	  /* false: a promise has changed */
};

struct shard {
	uint32_t index;		/* shard page */
	bool known;		/* has a number; one that is being created has no state yet */
	bool held;		/* its state is durable */
	bool dirty, checkpoint; /* the page was changed; it is to be written by this checkpoint */
	bool second_first;	/* the second copy of its page is written first */
	bool damaged;		/* opening found that contents are missing */
	bool salvaged;		/* ... and that no copy of this page is current */
	uint8_t bucket;		/* fmt_bucket_of(index) */
	uint32_t inflight;	/* operations that change it */
	struct list changes;	/* ... these: txn.in_shard. Only while `known` */
	struct list repairs;	/* REPAIRs among them: txn.in_repairs */
	uint64_t newest;	/* no WRITE or ZERO among them has a higher version */
	struct txn *drop;	/* DROP or CUT that waits or is in flight */
	struct cuts *cuts;	/* NULL = it has no history */
	struct store_usage usage;
	struct shard_reserve reserve;
	struct fmt_shard page; /* ext[] may name extents that are not live yet */
};

struct shards {
	uint32_t *by_id; /* shard id -> index + 1 */
	struct shard *pages;
	uint32_t end; /* shard pages from here on were never used */
	struct store_forgotten forgotten;
	struct store_reserve reserve;
};

static inline uint32_t shard_count_reserved(const struct shard *sh)
{
	const struct shard_reserve *r = &sh->reserve;

	return r->promised - (uint32_t)min_u64(r->promised, (uint64_t)r->data + r->kept);
}

/* The shard with page `index` - 1 has so many more live or kept blocks; `index` 0 = dropped. */
static inline void shards_note_usage(struct shards *all, uint32_t index, int data, int kept)
{
	struct shard *sh = index ? &all->pages[index - 1] : NULL;

	if (!sh || !sh->reserve.promised)
		return;
	all->reserve.slots -= shard_count_reserved(sh);
	sh->reserve.data += (uint32_t)data;
	sh->reserve.kept += (uint32_t)kept;
	all->reserve.slots += shard_count_reserved(sh);
}

/* Older versions must not open a store that holds such a shard. */
static inline bool shard_state_has_book(const struct xbd_state *state)
{
	return state->rec.marks & XBD_MARK_BOOK && !state->retired;
}

int shard_alloc(struct store *st);
void shard_free_memory(struct store *st);
struct shard *shard_at(const struct store *st, uint32_t index);
/* NULL = unknown. */
struct shard *shard_find(const struct store *st, uint32_t id);
/* Gives shard `id` a free page; NULL = there is none. */
struct shard *shard_create(struct store *st, uint32_t id);
/* Gives shard `id` the page `index`, which no shard has. */
struct shard *shard_create_at(struct store *st, uint32_t id, uint32_t index);
/* Makes the page of a retired shard free. */
void shard_forget(struct store *st, struct shard *sh);
/* Writes into the page which shards were forgotten: all so far, and this one. */
void shard_note_forgotten(struct store *st, struct shard *sh, uint32_t id, uint32_t epoch);
/* The page goes to the disk as an unused one with the next checkpoint. */
void shard_clear_page(struct store *st, uint32_t index);
void shard_set_state(struct store *st, struct shard *sh, const struct xbd_state *state);
/* The size of a shard that is not thin. The target of a move has promised nothing yet. */
uint32_t shard_find_promised(const struct store *st, const struct shard *sh);
/* Recovery has dropped these blocks (bits) of the record: see core/torn.h. */
void shard_note_torn(struct shard *sh, const struct fmt_record *rec, uint32_t blocks);
/* Contents may be missing: the shard says that it has nothing in common with any other replica. */
void shard_demote(struct store *st, struct shard *sh);
/* Like shard_find(), but first rebuilds a lost page for this generation of the shard. */
struct shard *shard_salvage(struct store *st, uint32_t id, uint64_t gen);

/* True = started or ended; false = no space now, try again later. */
bool shard_start_state(struct store *st, struct store_op *op);
bool shard_start_drop(struct store *st, struct store_op *op);
/* `op` becomes sh->drop: it waits for all earlier changes, and later ones wait for it. */
bool shard_start_alone(struct store *st, struct shard *sh, struct store_op *op);
/* All earlier changes of the shard have ended. */
bool shard_log_drop(struct store *st, struct txn *t);

#endif
