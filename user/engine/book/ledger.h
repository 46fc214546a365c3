/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The owner's copy of a volume's book (proto/book.h). It loads the book, tells the coordinator
 * which cuts exist, and runs changes one at a time. Sans-I/O, on top of the coordinator.
 *
 *	ledger.c	runs the changes; queue.c: accepts them
 *	load.c		reads the book; check.c: refuses what this version does not know
 *	blocks.c	the copy, and writes to it; cuts.c: the snapshots in order
 *	take.c		adds a book, takes cuts
 *	lost.c		blocks of which no store has a good copy
 *	needed.c	which deleted snapshots must stay
 *	the others	kinds of change
 */
#ifndef XBD_LEDGER_H
#define XBD_LEDGER_H

#include "base/list.h"
#include "engine/coordinator/history.h"

#define LEDGER_WHY_MAX 192

struct ledger;
struct ledger_change;

struct ledger_kind {
	size_t size; /* of the struct that begins with struct ledger_change */
	/*
	 * Called when the book is loaded and no write is in flight, again and again while it
	 * returns -EINPROGRESS. It starts at most one write; if that fails, the change ends with
	 * its error.
	 */
	int (*step)(struct ledger *l, struct ledger_change *c);
};

struct ledger_change {
	const struct ledger_kind *kind;
	struct xbd_uuid id; /* the same in every repetition of a request, and in no other */

	/* Zero at first. */
	int res;		  /* -EINPROGRESS until it has ended */
	char why[LEDGER_WHY_MAX]; /* may explain an error */
	uint64_t take_ns;	  /* how long ledger_take lasted */
	unsigned state;		  /* for `step` */
	uint64_t since_ns;
	struct list_node link;
};

/* NULL = no memory. The ledger serves one coordinator, and is freed after it. */
struct ledger *ledger_new(struct co *co, const struct xbd_uuid *volume);
void ledger_free(struct ledger *l);
/* Call it after every co_tick. True: it has called the coordinator, so co_tick is due again. */
bool ledger_tick(struct ledger *l, uint64_t now_ns);
uint64_t ledger_deadline(const struct ledger *l);
/* For co_effects.next_cut. */
uint64_t ledger_next_cut(const struct ledger *l, uint32_t index, uint64_t after);

/*
 * 0: loaded, or the volume has no book. -EAGAIN: not yet. -XBD_EFORMAT: written by a newer version.
 * Other errors are those of a read, which is retried.
 */
int ledger_state(const struct ledger *l);
/* The same for the blocks below XBD_BOOK_SNAPSHOTS and the live volume's base. */
int ledger_head_state(const struct ledger *l);
/* No change is queued or running, and nothing is left to clean up. */
bool ledger_is_idle(const struct ledger *l);
/* How long the last ledger_take lasted. */
uint64_t ledger_take_ns(const struct ledger *l);
/* Rises whenever ledger_get or one of the states has a new answer. */
uint64_t ledger_generation(const struct ledger *l);

/*
 * Queues a copy of the request, unless a recent change has its id. Returns that copy or change,
 * which is valid until the next call; NULL: too many are queued, or no memory. A change that cannot
 * begin within 10 s ends with -ETIMEDOUT.
 */
const struct ledger_change *ledger_submit(struct ledger *l, uint64_t now_ns,
					  const struct ledger_change *request);
/* The same without queuing; NULL = it is not known. */
const struct ledger_change *ledger_find_change(const struct ledger *l,
					       const struct ledger_change *request);

/* Block `no`; NULL = it is zero. Valid until that block is written. */
const void *ledger_get(const struct ledger *l, uint32_t no);
/* What a failed write may have left in the block, until the ledger has undone it; else NULL. */
const void *ledger_get_doubtful(const struct ledger *l, uint32_t no);
/* The first block from `first` to before `end` whose content is lost; 0 = none. Not for the keys.
 */
uint32_t ledger_find_lost(const struct ledger *l, uint32_t first, uint32_t end);
/* For CO_EVENT_RECORD_LOST: the block is written again if the ledger has a copy. */
void ledger_rewrite(struct ledger *l, uint32_t no);
/* The first block in the range that is certainly zero; 0 = there is none. */
uint32_t ledger_find_free(const struct ledger *l, uint32_t first, uint32_t count);
/* The block of the snapshot at place i, oldest first, including hidden ones; 0 = no more. */
uint32_t ledger_snapshot_at(const struct ledger *l, uint32_t i);
/* A snapshot's block, or 0. Hidden snapshots have an id but no name. */
uint32_t ledger_find_name(const struct ledger *l, const char *name);
uint32_t ledger_find_id(const struct ledger *l, const struct xbd_uuid *id);
/* Does a pin or a base of this book name the snapshot in this block? */
bool ledger_is_needed(const struct ledger *l, uint32_t no);
const struct xbd_uuid *ledger_volume(const struct ledger *l);

/* The rest is for `step`, which returns their result unless it is 0. */

/* Writes `len` bytes, followed by zeroes. len 0 needs no free space. Never returns 0. */
[[nodiscard]] int ledger_write(struct ledger *l, uint32_t no, const void *data, size_t len);
/* Gives the volume a book if it has none. Errors as of co_add_book, and -ETIMEDOUT. */
int ledger_add_book(struct ledger *l);
/*
 * Adds a book and takes cuts, once for each change. They are dropped at the end of the change
 * unless a snapshot's block has them by then.
 */
int ledger_take(struct ledger *l, bool in_group, bool ignores_space, const struct co_take **take);
/* Removes what is no longer needed. The ledger also does that after every change. */
int ledger_sweep(struct ledger *l);

#endif
