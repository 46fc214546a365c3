/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the core of the ledger. Kinds of change need only ledger.h. */
#ifndef XBD_BOOK_PRIVATE_H
#define XBD_BOOK_PRIVATE_H

#include "base/time.h"
#include "base/bitmap.h"
#include "engine/book/bases.h"
#include "engine/book/changes.h"

#define LEDGER_RETRY_NS NS_S
#define LEDGER_WAIT_NS	(10 * NS_S) /* for a change to begin */

/* It outlives its outcome: a slow replica may still need the buffer. */
struct ledger_io {
	struct co_req req;
	struct list_node link;
	bool is_done;
	uint8_t space[];
};

/* A write that failed, and that a later epoch may still adopt. */
struct ledger_doubt {
	struct list_node link;
	uint32_t no;
	uint64_t data[XBD_BLOCK_SIZE / sizeof(uint64_t)];
};

enum ledger_load { LOAD_FIND, LOAD_HEAD, LOAD_BASE, LOAD_EXTENTS, LOAD_BLOCKS, LOAD_DONE };
enum ledger_taking { TAKE_NONE, TAKE_RUNS, TAKE_DONE };

/* What the coordinator was told of the base. */
struct live_base {
	struct ledger_base_config cfg;
	uint64_t generation; /* of the ledger, when it was compared */
	uint64_t retry_at;   /* 0 = nothing waits */
	uint32_t block;
	bool is_set, is_open, has_paused;
	const struct ledger_change *rollback; /* that holds the clients; it may have ended */
	const struct ledger_change *closing;  /* that refuses them for a mirror; likewise */
	bool refuses;
	uint32_t undoing;   /* the block of the base that ledger_undo_replacement() has written */
	uint32_t undone;    /* ... and that of its snapshot, once the head names it */
	bool awaits_shards; /* for that; so do all changes */
};

struct ledger {
	struct co *co;
	struct xbd_uuid volume;
	uint64_t now, generation;
	uint64_t retry_at; /* of a read, or of cleaning up */
	bool has_called;   /* the coordinator, in this tick */

	struct live_base live;

	struct list ios;
	struct ledger_io *io;	   /* the one whose outcome is awaited */
	struct ledger_doubt *next; /* allocated before a write, so that its end cannot fail */
	void *copy;		   /* likewise */
	struct list doubts;

	enum ledger_load load;
	int load_err, head_err; /* of the last read; of the last ledger_infer_lost() */
	bool lacks_head;	/* clients wait for the whole book */
	bool has_book;
	uint32_t load_at;
	uint32_t single_at, single_end; /* blocks of a failed read, which are read one by one */
	uint64_t to_read[XBD_BOOK_BLOCKS / XBD_OP_BLOCKS / 64]; /* chunks */

	struct list queued, ended;
	uint32_t nqueued, nended;
	struct ledger_change *running;
	bool has_written; /* for the running change */
	bool confirms;	  /* `io` is the read that `verdict` waits for */
	int verdict;
	bool is_due, needs_sweep, cuts_changed;
	enum ledger_taking taking;
	uint64_t take_since, take_ns;
	struct co_take take;

	bool is_unordered; /* a shard's cuts are not in the order of the first one's */
	uint32_t nsnapshots;
	uint16_t order[XBD_SNAPSHOTS_MAX];
	void *block[XBD_BOOK_BLOCKS];
	/* Blocks without a good copy in the stores. One that `block` has is written again. */
	uint64_t lost[BITMAP_WORDS(XBD_BOOK_BLOCKS)];
};

static inline bool is_snapshot_block(uint32_t no)
{
	return no >= XBD_BOOK_SNAPSHOTS && no < XBD_BOOK_BASES;
}

/* blocks.c */
int ledger_start_read(struct ledger *l, uint8_t kind, uint32_t no, uint32_t count);
void ledger_end_io(struct ledger *l);
/* Takes over `data`, from malloc, or NULL. */
void ledger_set_block(struct ledger *l, uint32_t no, void *data);
/* The write in l->io is done. Returns its result. */
int ledger_end_write(struct ledger *l);
/* Starts to undo a failed write; 0 = there is none. */
int ledger_undo(struct ledger *l);
void ledger_free_blocks(struct ledger *l);

/* check.c: 0 or -XBD_EFORMAT */
int ledger_check_block(uint32_t no, const void *data);

/* cuts.c */
void ledger_order_add(struct ledger *l, uint32_t no);
void ledger_order_remove(struct ledger *l, uint32_t no);

/* live_base.c */
/* An empty one if the book has none. */
struct xbd_book_head ledger_head(const struct ledger *l);
/* Is it a clone that keeps a base on its parent when any flattening has ended? */
bool ledger_stays_linked(const struct ledger *l);
/* Must clients be refused with this record of a mirror? It may be NULL. */
bool ledger_role_refuses(const struct ledger *l, const struct xbd_book_mirror *m);
/* Starts the write that ends a finished flattening; 0 = there is none. */
int ledger_drop_base(struct ledger *l);
void ledger_follow_base(struct ledger *l);

/* rebase.c: starts a write that undoes a restore whose process is gone; 0 = there is none. */
int ledger_undo_replacement(struct ledger *l);

/* lost.c */
/* At the end of loading: replaces a lost head or note of a receive. 0, or -XBD_ECORRUPT. */
int ledger_infer_lost(struct ledger *l);
/* Starts to write a lost block of which the ledger has a copy; 0 = there is none. */
int ledger_write_lost(struct ledger *l);
/* load.c */
void ledger_load(struct ledger *l);

#endif
