/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Opening a store, step by step; open.c calls the others in this order.
 *
 *   open.c            the superblock
 *   stamps_load.c     the stamps
 *   shard_load.c      the shard pages
 *   salvage.c         rebuilds the lost ones
 *   table/dir.c       the page directory
 *   summary_load.c    after a close in order: what the table pages would tell
 *   spacemap_load.c   else the space map, and resume.c in place of rebuild.c
 *   load.c            else the table pages
 *   claims.c          counts from then on which slots are in use
 *   scan.c            the end of the journal
 *   replay.c          its records are applied to the tables
 *   tail.c            its last records, whose data may not have arrived
 *   gaps.c            its missing blocks
 *   rebuild.c         checks the tables; space that no entry names is free
 *   doubt.c           demotes the shards that may lack changes
 *   parity_repair.c   blocks at the end of the journal that parity can correct
 *   upgrade.c         gives a store of an older version the current format
 */
#ifndef XBD_STORE_RECOVER_H
#define XBD_STORE_RECOVER_H

#include "base/bitmap.h"
#include "engine/store/space/claims.h"
#include "engine/store/format.h"
#include "engine/store/history/history.h"
#include "engine/store/store.h"
#include "engine/store/table/table.h"

#define DOUBLE_SLOTS_MAX  256u
#define DOUBLE_CLAIMS_MAX (4 * DOUBLE_SLOTS_MAX)

/* An entry whose slot another one names, too. */
struct double_claim {
	uint32_t ext, in;
	struct entry e;
};

/* A walk through all table pages. */
struct walk {
	void (*page)(struct store *st, struct shard *sh, uint32_t ext, uint32_t page,
		     struct fmt_table *t);
	void (*end)(struct store *st);
	uint32_t shard, index; /* extent `index` of the shard */
	uint32_t copy;	       /* of its pages, that is read next */
	bool salvaged;	       /* the second pass, for these shards */
	bool visited;	       /* the pages that are in memory */
};

struct shard;

#define RECOVER_READ_BLOCKS 256u

/* A read that goes on after errors. */
struct recover_read {
	uint64_t offset, len, at; /* bytes */
	uint8_t *buf;
	void (*next)(struct store *st);
	uint64_t unread[BITMAP_WORDS(RECOVER_READ_BLOCKS)]; /* bit per block: it is unreadable */
	bool is_retry;					    /* of the current block */
};

/* A table extent that is being read. */
struct extent_read {
	struct disk_op io; /* first: its done finds it */
	uint32_t shard, index;
	bool busy, alone; /* alone: it is still to be read, one copy after the other */
};
#define EXTENT_READS 2u /* at a time: one in each scratch buffer */

/* One copy of a mapped extent that is being read. */
struct page_reads {
	struct disk_op io[FMT_EXT_PAGES];
	uint32_t busy;
	void (*next)(struct store *st);
};

/* How far the page directory is loaded. */
struct dir_load {
	uint32_t index;	  /* of its page */
	uint64_t reached; /* the mapped page of the last item */
	void (*next)(struct store *st, int err);
};

/* Bit per block of a record. */
struct torn_blocks {
	uint32_t all;	  /* the slot does not have their data */
	uint32_t damaged; /* these keep their version, as placeholders */
};

/* A REC_VOID. */
struct tail_void {
	uint64_t lsn;
	uint32_t offset;
	struct torn_blocks torn;
};

/* A record that the store takes only after it has completed certain writes of the shard. */
struct tail_proof {
	uint64_t lsn;	  /* the writes in earlier blocks ... */
	uint64_t version; /* ... up to this version */
	uint32_t shard;
};

struct tail {
	struct tail_void *voids;
	struct tail_proof *proofs;
	size_t nvoids, voids_max, nproofs, proofs_max;
	size_t old_voids;     /* so many are in the journal already */
	uint64_t void_lsn[2]; /* ... for blocks from the first to the second of these */
};

/* How far the replay of the journal has come. */
struct replay {
	uint64_t last;	  /* highest number of a block in the journal */
	uint64_t durable; /* the highest `durable` that a block names */
	uint64_t flushed; /* a later block says that all up to this one were on stable storage */
	uint64_t beyond;  /* the highest block that is too new for the superblock; 0 = none */
	uint64_t torn;	  /* the highest block of which only the header may be intact */
	uint64_t gap;	  /* the first lost block whose shards are not known yet; 0 = none */
	struct slot_vec damaged; /* positions in the ring that are unreadable or hold garbage */
	uint64_t first, n;	 /* blocks in the buffer: their place in the ring, how many */
	uint64_t lsn;		 /* block being replayed */
	uint32_t offset, i; /* record in it: bytes, number. 0 = the block was not looked at yet */
	uint32_t guard;	    /* the record's first guard */
	uint64_t counted;   /* the last block that was applied */
	struct tail tail;
	uint64_t chain; /* that the next block must have; 0 = it is not known */
	bool has_kept;	/* a REC_KEEP was applied */
	void (*scanned)(struct store *st);
	void (*next)(struct store *st);
};

/* State of store_format and store_open. */
struct pool_probe {
	uint64_t at, cursor; /* index in the pool; where the next replacement is looked for */
	uint32_t count;	     /* slots in the write */
	uint32_t failures;
	uint64_t far, far_left; /* for second copies: the next slot to try; how many are wanted */
	void (*next)(struct store *st, int err);
};

/* The search of zone T for the extents of shards that have lost their page. */
struct salvage {
	uint64_t *named; /* bit per extent: its shard is known */
	uint32_t ext, tries;
};

struct recover {
	struct store_format_args format;
	uint32_t supers; /* copies of the superblock read, or wiped by format */
	uint64_t seq;	 /* the highest sequence number in them */
	uint64_t chosen; /* that of the one that counts */
	struct fmt_super super[FMT_SUPER_COPIES];
	bool super_valid[FMT_SUPER_COPIES];
	uint64_t provisioned;			/* blocks of the journal */
	bool summary;				/* the superblock names one */
	struct store *before;			/* for a retry; NULL = there was no memory */
	bool is_retry;				/* without the space map */
	bool was_repair_refused, skips_repairs; /* by full storage; so the retry makes none */
	bool interrupted;			/* the previous recovery may not have ended */
	uint32_t shard, ext;			/* where loading is */
	uint32_t extents, extents_done;		/* to be loaded and checked */
	struct extent_read reads[EXTENT_READS];
	struct page_reads page_reads;
	struct dir_load dir;
	struct salvage salvage;
	void (*stamps_loaded)(struct store *st);
	void (*shards_loaded)(struct store *st);
	void (*tables_loaded)(struct store *st);
	struct recover_read read;
	bool is_offline; /* a read error was not a bad sector, so it proves no damage */
	struct replay replay;
	uint64_t proven_lsn;	   /* a page says that the journal was durable up to here */
	uint64_t highest_lsn;	   /* of any page, also of an interrupted recovery */
	uint32_t nrepairs, repair; /* blocks of data to correct, in scratch[1]; the next one */
	void (*slots_repaired)(struct store *st, int err);
	uint32_t lost_blocks, lost_pages, lost_shards;
	bool lost_cuts;			  /* their list: no live block depends on it */
	uint64_t twice[DOUBLE_SLOTS_MAX]; /* slots that two entries name */
	uint32_t ntwice;
	struct double_claim claims[DOUBLE_CLAIMS_MAX]; /* entries that do */
	uint32_t nclaims, claims_verified;
	struct claims slot_claims;
	bool no_memory;	   /* a record could not be replayed */
	bool claims_count; /* nothing else has told which slots are in use */
	struct walk walk;
	struct pool_probe probe;
	struct table_wait wait; /* for a table page */
	void (*next)(struct store *st, int err);
};

/* --- open.c --- */
/* All that store_open has allocated. */
void open_free_memory(struct store *st);

/* --- format.c --- */
/* Writes all of the journal: once, and again to repair bad sectors. Nothing in the
 * journal may be needed any more. */
void journal_provision(struct store *st, void (*next)(struct store *st, int err));

/* --- provision.c --- */
/* On thin storage provisions the slots that the tables took while opening, as far as it can. */
void recover_provision_pool(struct store *st, void (*next)(struct store *st, int err));

/* --- ondisk/step.c --- */
/* Blocks that cannot be read are zeroes in `buf`, and bits in recover.read.unread. */
void recover_read(struct store *st, uint64_t offset, uint64_t len, uint8_t *buf,
		  void (*next)(struct store *st));

/* --- stamps_load.c --- */
/* Clears sb->stamps unless they are valid. */
void stamps_check_name(struct fmt_super *sb);
void stamps_load(struct store *st, void (*next)(struct store *st));

/* --- shard_load.c --- */
void shards_load(struct store *st, void (*next)(struct store *st));

/* --- salvage.c --- */
/* Continues with recover.shards_loaded. */
void salvage_extents(struct store *st);
/* Before the record is replayed. */
void salvage_record(struct store *st, const struct fmt_record *rec);
/* Raises the promise to the shard's newest version, so that new writes supersede all others. */
void salvage_promise(struct store *st, struct shard *sh);
/* No block of the shard, live or kept, has a higher version. */
uint64_t shard_find_highest(const struct store *st, const struct shard *sh);

/* --- upgrade.c --- */
void upgrade_format(struct store *st, void (*next)(struct store *st, int err));

/* --- load.c --- */
void load_tables(struct store *st, void (*next)(struct store *st));
/* After the replay: the shard loses the extents that it names, but another one holds. */
void load_check_owner(struct store *st, struct shard *sh);

/* --- scan.c --- */
void scan_journal(struct store *st, void (*next)(struct store *st));
/* Is this the block `lsn`? Corrects it by its parity if necessary. */
bool scan_is_block(const struct store *st, struct fmt_journal *b, uint64_t lsn);

/* --- tail.c --- */
/* Before the replay: the `used` bytes of records of the block `lsn`. */
void tail_scan_records(struct store *st, uint64_t lsn, const uint8_t *body, uint32_t used);
/* The blocks of the current record that an earlier recovery has found torn. */
struct torn_blocks tail_find_void(const struct replay *r);
/* The same with those that are torn in st->verify, which has the data of the current record. */
struct torn_blocks tail_verify(struct store *st, const struct fmt_journal *b,
			       const struct fmt_record *rec);
void tail_free(struct tail *t);

/* --- gaps.c --- */
/* NULL = the block has none. */
const struct fmt_echo *gap_find_echo(const struct fmt_journal *b);
/* Gives `b` the chain and the records that its successor repeats, and the echo's sums in place of
 * guards (b->guard = 0). False = it repeats none. */
bool gap_rebuild_block(struct fmt_journal *b, const struct fmt_journal *next);
void gap_note_loss(struct store *st, uint64_t lsn);
/* The replay has reached an intact block. */
void gap_close(struct store *st, const struct fmt_journal *b);
/* The replay has ended. */
void gap_check_end(struct store *st);

/* --- replay.c --- */
void replay_journal(struct store *st, void (*next)(struct store *st));

/* --- spacemap_load.c, resume.c: after an error the store can only be opened anew --- */
/* The extents are assigned. */
void spacemap_load(struct store *st, void (*next)(struct store *st, int err));
/* The journal is replayed. */
void resume_store(struct store *st, void (*next)(struct store *st, int err));

/* --- rebuild.c --- */
/* Checks the tables, finds the free space, and ends with a checkpoint. */
void rebuild_store(struct store *st, void (*next)(struct store *st, int err));
/* The same when a summary has told what the tables say, and the journal has nothing to add. */
void rebuild_from_summary(struct store *st, void (*next)(struct store *st, int err));

/* --- doubt.c --- */
/* The shard that has this page at the end of the replay may lack changes. */
void doubt_shard(struct store *st, uint32_t index);
void doubt_all(struct store *st);
bool doubt_is_pending(const struct store *st);
/* A lost table page marks all its blocks, but no owner repairs those beyond the volume's end. */
void doubt_clear_marks(struct store *st, struct shard *sh, uint32_t page, struct fmt_table *t);
/* Demotes these shards and the damaged ones. */
void doubt_apply(struct store *st);

/* --- parity_repair.c --- */
/* Corrects a journal block with one damaged sector, in memory. False = it cannot be done. */
bool parity_repair_journal(const struct store *st, struct fmt_journal *b);
/* st->verify has the data of `rec` as it is on the disk. Is block `i` right, or can it be made so?
 */
bool parity_repair_data(struct store *st, const struct fmt_journal *b, const struct fmt_record *rec,
			uint32_t i);
/* Writes the corrected blocks of data to their slots. */
void parity_repair_slots(struct store *st, void (*next)(struct store *st, int err));
/* In a store opened for reading, nothing was written: corrects `data`, which was read from the
 * slot for that version, if there is a correction. Its CRC may not show that it needs one. */
void parity_repair_read(const struct store *st, uint64_t slot, uint64_t ver, uint8_t *data);
/* How many of the first `n` guards the block really has. */
uint32_t parity_count_guards(const struct fmt_journal *b, uint32_t n);

#endif
