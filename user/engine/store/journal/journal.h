/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The journal: each change of the store is a record in it. Its buffers form a ring: new records
 * go into one while those before it are being written to the disk.
 */
#ifndef XBD_STORE_JOURNAL_H
#define XBD_STORE_JOURNAL_H

#include "base/list.h"
#include "engine/store/format.h"
#include "engine/store/store.h"

#define JOURNAL_BLOCKS_MIN 16u /* of a store */
#define GROUP_MAX	   32u /* journal blocks in one write */
#define JOURNAL_WRITES	   4u  /* in flight */
#define SEAL_KICKS	   64u /* kicks without changes before the journal is sealed */

struct txn;

/* A block of data whose record is in the buffer being filled. Its guard is made when the buffer is
 * written. */
struct guarded {
	const uint8_t *data;
	uint32_t at; /* journal block in the buffer */
};

struct journal_buffer {
	struct disk_op io; /* first: its done finds the buffer */
	uint8_t *data;
	uint64_t last_lsn; /* of its write */
	bool has_ended;	   /* ... which waits for an earlier one */
	struct journal_buffer *next;
};

struct journal {
	struct journal_buffer *oldest;	/* those from here to before `filling` are being written */
	struct journal_buffer *filling; /* the one that takes records */
	uint32_t blocks;		/* in it */
	uint32_t offset;   /* end of the records in the last of them, 0 = it takes no more */
	uint32_t reserved; /* bytes of the last one, kept free for guards and the echo */
	struct guarded *guarded;
	uint32_t nguarded;
	uint32_t last_guards, sealed_guards; /* in the last block; in `sealed` */
	uint64_t next_lsn; /* number of the first block in it; each block has its own */
	uint64_t chain;
	const struct fmt_journal
		*sealed;	       /* the last block, in the previous buffer or in this one */
	uint64_t state_lsn;	       /* the last block with a STATE or DROP */
	uint16_t buckets[FMT_BUCKETS]; /* see struct fmt_echo */
	/* Numbers of blocks: all up to this one ... */
	uint64_t written;	  /* are written */
	uint64_t flushed;	  /* and on stable storage */
	uint64_t durable;	  /* and all data of their records, too */
	uint64_t durable_on_disk; /* `durable` as the last journal block written has it */
	uint64_t last_record;	  /* the last block with records */
	uint16_t *open; /* by lsn % ring: operations with records there that are not durable */
	uint32_t ring;	/* blocks on the disk */
	struct list group, in_write; /* operations with records in the buffer; in the writes */
	uint32_t idle_kicks;
	uint32_t held_for; /* see store_hold_journal */
	struct journal_buffer buffers[JOURNAL_WRITES + 1];
};

int journal_alloc(struct store *st);
void journal_free_memory(struct store *st);
/* Begins after `lsn`, which a checkpoint covers. */
void journal_start(struct store *st, uint64_t lsn);
/*
 * Can records of `bytes`, their guards included, be added, all in one block? If yes, the current
 * block is closed should it have no space for all of them.
 */
bool journal_make_space(struct store *st, uint32_t bytes);
/* The same for a STATE or DROP, whose echo must follow in the same write. */
bool journal_make_state_space(struct store *st, uint32_t bytes);
/* A new zeroed record of `len` bytes; journal_make_space must have said yes for all of the
 * operation. */
struct fmt_record *journal_add_record(struct store *st, uint8_t type, uint32_t shard, uint32_t len);
/* Bytes of a record that carries `count` checksums. */
uint32_t journal_record_len(uint32_t count);
/* The record added last has this data. */
void journal_add_guards(struct store *st, const uint8_t *data, uint32_t count);
/* The records added last are all of `t`'s: it is durable when their block and its data are. */
void journal_add_txn(struct store *st, struct txn *t);
/* Opening: the journal may continue behind this block, which has `guards`. */
void journal_set_previous(struct store *st, const struct fmt_journal *b, uint32_t guards);
/* Bytes that the echo takes in the next block. */
uint32_t journal_echo_len(const struct store *st);
/* Completes a block whose records have `n` blocks of data, as the successor of the last one. */
void journal_seal_block(struct store *st, struct fmt_journal *b, uint64_t lsn, uint64_t durable,
			const struct guarded *g, uint32_t n);
/* Writes what has gathered; once per turn of the event loop. */
void journal_kick(struct store *st);
bool journal_is_busy(const struct store *st);
/* Everything is durable, but no journal block on the disk says so of the last one. */
bool journal_is_unsealed(const struct store *st);

#endif
