/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The store from inside: its struct, and the functions that all parts use. Each part has a header
 * of its own for its struct and functions. Each directory calls only those below it:
 *
 *   .          the public calls: reads, writes, queries; background work
 *   recovery/  formatting, opening and journal replay; the summary of a clean shutdown
 *   journal/   transactions, the journal, commit and checkpoints
 *   history/   versions that cuts keep: lookups, their part of checkpoints, walks
 *   table/     the block tables and their cache
 *   ondisk/    zones, page checksums and stamps, the superblock, sequential I/O steps
 *   space/     free slots, discards, thin provisioning
 *   state/     shards, completions, findings, accounting
 *
 * The path of a write:
 *
 *   store_submit -> (queue) -> write.c: space is taken all or none, the records go into the open
 *   journal block, the data is submitted -> store_kick: the journal block is written -> commit.c:
 *   data and journal are written [-> flush, if the disk's cache is volatile] -> the table
 *   changes, old slots are free -> completion.c: store_op.done
 */
#ifndef XBD_STORE_INTERNAL_H
#define XBD_STORE_INTERNAL_H

#include "base/assert.h"
#include "base/bitmap.h"
#include "base/bits.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/list.h"
#include "base/time.h"
#include "engine/store/journal/checkpoint.h"
#include "engine/store/format.h"
#include "engine/store/history/history.h"
#include "engine/store/journal/journal.h"
#include "engine/store/journal/parity.h"
#include "engine/store/ondisk/stamps.h"
#include "engine/store/recovery/recover.h"
#include "engine/store/rules.h"
#include "engine/store/scatter.h"
#include "engine/store/state/shard.h"
#include "engine/store/space/slots.h"
#include "engine/store/store.h"
#include "engine/store/tag.h"
#include "engine/store/recovery/summary.h"
#include "engine/store/table/spacemap.h"
#include "engine/store/table/table.h"
#include "engine/store/space/thin.h"
#include "engine/store/journal/txn.h"

#define SCRATCH_BYTES (1u << 20) /* of one buffer for opening, checkpoints and provisioning */
#define STATES_MAX    8192u	 /* STATE and DROP operations submitted and not done */
#define FINDINGS_MAX  256u	 /* kept until somebody asks */

/* The state given to a STATE or DROP, from submit to done. */
struct state_copy {
	struct xbd_state state;
	const struct xbd_state *orig;
	struct state_copy *next;
};

struct state_copies {
	struct state_copy *all, *free;
	uint32_t used;
};

enum store_phase {
	PHASE_NEW,
	PHASE_FORMATTING,
	PHASE_OPENING,
	PHASE_OPEN,
	PHASE_CLOSING,
	PHASE_CLOSED
};

/* store_format, store_open or store_close, until its done has been called. */
struct store_call {
	void (*done)(void *ctx, int err);
	void *ctx;
	bool ended;
	int err;
};

/* See store_set_table_cache. */
struct table_cache {
	uint64_t bytes;
	uint32_t deltas;
	void *(*map)(void *ctx, uint64_t bytes); /* see store_share_tables */
	void (*unmap)(void *ctx);
	void *map_ctx;
};

/* The one step of formatting, opening, a checkpoint or closing that is under way. */
struct step {
	struct disk_op io;
	void (*next)(struct store *st, int res);
};

struct super_copies {
	uint8_t order[FMT_SUPER_COPIES]; /* in which the copies are written */
	uint32_t done;
	uint8_t read, current, stale; /* copies read back; the others are unreadable or damaged */
	bool reads_back, was_dropped;
	bool has_new_revision;
	void (*next)(struct store *st, int err);
};

struct findings {
	struct store_finding ring[FINDINGS_MAX];
	uint32_t first, kept;
	uint64_t count[FINDING_END];
};

struct store {
	struct disk *disk;
	enum store_phase phase;
	bool read_only, failed;
	bool delivering;	   /* st_deliver is calling `done` of operations */
	bool closing;		   /* the last checkpoint was started */
	bool unmerged, unverified; /* see table/spacemap.h */
	bool has_voids;		   /* opening found such records, or rebuilt a journal block */
	bool is_inconsistent; /* tables and free space disagree: the next kick fails the store */
	bool check_tables;    /* see store_check_tables */
	bool rebinding;	      /* the next superblock names `next_cluster` */
	struct xbd_uuid next_cluster;
	bool revising; /* the next superblock has `next_revision` */
	struct xbd_revision next_revision;
	bool paced;	      /* a struct background drives the background work */
	bool progress_wanted; /* ... and wants a superblock with its progress */
	struct fmt_scrub scrubbed;
	uint64_t submitted; /* operations */
	int fail_error;
	struct fmt_super *super; /* last one written, or being written */
	uint8_t *scratch[2];	 /* SCRATCH_BYTES each */
	uint8_t *verify;	 /* XBD_OP_BLOCKS blocks */
	uint64_t mem_bytes;
	uint32_t ios; /* disk operations in flight */

	struct op_queue changes, reads; /* wait to be started; `changes`: all but READ */
	struct op_queue finished;	/* their done is to be called */
	struct state_copies states;
	struct txns txns;
	struct commit commit;
	struct journal journal;
	struct shards shards;
	struct tables *tables;
	struct table_cache table_cache;
	struct slots slots;
	struct scatter scatter;
	struct discards discards;
	struct thin thin;
	struct checkpoint checkpoint;
	struct summary summary;
	struct history history;
	struct spacemap spacemap;
	struct stamps stamps;

	struct store_call call;
	struct step step;
	struct super_copies super_copies;
	struct recover *recover;
	struct store_recovery recovery; /* what the last open had to do */
	struct findings findings;
	struct store_counters counters;
	char error_text[160];
};

/* A few writers on a disk whose writes take the time gain more from not waiting for each other than
 * from sharing a commit. */
static inline bool st_overlaps_commits(const struct store *st)
{
	return st->disk->cheap_flush && st->txns.writers <= JOURNAL_WRITES;
}

/* Freeing slots is left to the background's budget unless clients may soon need them. */
static inline bool st_paces_freeing(const struct store *st)
{
	const struct slots *s = &st->slots;

	return st->paced && !st->thin.full && s->nfree + s->held > st->super->spare + s->count / 32;
}

static inline bool st_has_spacemap(const struct store *st)
{
	return st->super->spacemap.boot;
}

static inline bool st_has_stamps(const struct store *st)
{
	return st->super->stamps.boot;
}

/* May the slot of a version that loses have been freed already? */
static inline bool st_has_stale_slots(const struct store *st)
{
	return st->phase == PHASE_OPENING || (st->unmerged && STORE_RULE(M2_UNMERGED));
}

/* Opening has read a page with this LSN. Only a recovery skips a whole ring (invariant 9). */
static inline void st_note_page_lsn(struct store *st, uint64_t lsn)
{
	struct recover *r = st->recover;

	if (lsn < st->super->ckpt_lsn + st->super->journal_blocks)
		r->proven_lsn = max_u64(r->proven_lsn, lsn);
	if (lsn < FMT_LSN_END)
		r->highest_lsn = max_u64(r->highest_lsn, lsn);
}

/* --- resources.c --- */
void *st_alloc(struct store *st, uint64_t bytes); /* zeroed */
void *st_alloc_pages(struct store *st, uint64_t bytes);
/* Every disk operation goes through here. When it has ended, its done counts st->ios down. */
void st_submit_io(struct store *st, struct disk_op *io);

/* --- step.c --- */
/* Writes are FUA. */
void st_start_step(struct store *st, uint8_t kind, uint64_t offset, void *buf, uint64_t len,
		   void (*next)(struct store *st, int res));

/* --- completion.c --- */
#define st_set_error_text(st, ...) SET_WHY((st)->error_text, 0, __VA_ARGS__)
void st_start_call(struct store *st, enum store_phase phase, void (*done)(void *ctx, int err),
		   void *ctx);
/* The call has ended; st_deliver tells its caller. */
void st_end_call(struct store *st, enum store_phase phase, int err);
/* The same after an error that leaves no usable store; also sets the error text. */
void st_fail_call(struct store *st, int err, const char *what);
/* 0 or -ENOBUFS. */
int st_copy_state(struct store *st, struct store_op *op);
/* The operation has ended; st_deliver calls its done. */
void st_finish_op(struct store *st, struct store_op *op, int res);
/* Last call of every disk event and of store_kick. */
void st_deliver(struct store *st);

/* --- failure.c --- */
/* The disk has failed: the store ends all operations, and takes no more until it is opened again.
 */
void st_fail(struct store *st, int err, const char *what);
/* ... and that opening reads all tables. */
void st_fail_tables(struct store *st, int err, const char *what);

/* --- finding.c --- */
/* Remember a finding until store_take_finding. */
void st_add_finding(struct store *st, const struct store_finding *f);

/* --- layout.c, superblock.c --- */
int layout_plan(uint64_t bytes, const struct store_format_args *args, struct fmt_super *sb);
/* Extends the data zone to the end of a larger disk. Returns the bytes gained. */
uint64_t layout_grow(struct fmt_super *sb, uint64_t disk_bytes);
int layout_check(const struct fmt_super *sb, uint64_t disk_bytes);
uint32_t page_crc(uint64_t seed, const void *page);
/* Gives the page its magic, UUID and checksum. */
void page_seal(const struct fmt_super *sb, void *page, uint32_t magic);
bool page_is_valid(const struct fmt_super *sb, const void *page, uint32_t magic);
/* Do two valid copies of a table or shard page differ at most in their LSN? A checkpoint under load
 * leaves them so, and either one gives the same contents with the journal. */
bool page_copies_agree(const void *a, const void *b);
/* Copies that do not carry the current superblock will be written first. */
void super_set_order(struct store *st, const bool *current);
/* Writes st->super to all copies; next(err) once the last one is durable. It may read
 * them back, into st->verify. */
void super_write(struct store *st, void (*next)(struct store *st, int err));
/* An offline disk has lost nothing: a read error counts only if it recurs after a read of this. */
uint64_t super_probe_offset(const struct store *st);
bool super_is_valid(const struct fmt_super *sb);
uint64_t super_offset(uint64_t bytes, uint32_t copy);

/* --- write_space.c --- */
/* Is there space? WAIT: operations in flight may free some. */
enum space { SPACE_OK, SPACE_WAIT, SPACE_NONE };
enum space write_find_space(struct store *st, struct shard *sh, struct store_op *op);

/* --- write.c, read.c, query.c: true = started or ended; false = no space now, try again later ---
 */
bool write_start(struct store *st, struct store_op *op); /* WRITE, ZERO */
bool repair_start(struct store *st, struct store_op *op);
/* Earlier changes of the block have ended. */
bool repair_continue(struct store *st, struct txn *t);
bool read_start(struct store *st, struct store_op *op);
bool list_start(struct store *st, struct store_op *op);
int query_regions(struct store *st, struct store_op *op);

/* It has its block to itself. */
static inline bool op_is_repair(const struct store_op *op)
{
	return op->kind == STORE_REPAIR || op->kind == STORE_KEEP;
}

static inline bool ops_overlap(const struct store_op *a, const struct store_op *b)
{
	return a->block < b->block + b->count && b->block < a->block + a->count;
}

static inline bool op_has_data(const struct store_op *op)
{
	return op->kind == STORE_WRITE ||
	       (op_is_repair(op) && op->ver &&
		!(op->flags & (STORE_F_TRIM | STORE_F_ZERO | STORE_F_BAD)));
}

static inline bool op_is_change(const struct store_op *op)
{
	return op->kind != STORE_READ && op->kind != STORE_LIST && op->kind != STORE_REGIONS;
}

static inline bool op_has_state(const struct store_op *op)
{
	return op->kind == STORE_STATE || op->kind == STORE_DROP;
}

#endif
