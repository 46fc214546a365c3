/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A disk in memory for tests and the simulator: completions in any order under a seeded prng,
 * power cuts that lose, reorder and tear what was not yet durable, errors on demand.
 *
 * Nothing happens by itself: ops wait until fakedisk_step (one op) or fakedisk_run (all).
 * Not volatile: a write is durable when its done is called. Volatile: when it had FUA, or when a
 * flush submitted after its done is done. A write in flight or not durable at a crash may survive
 * whole, in any of its 512-byte sectors, or not at all.
 */
#ifndef XBD_TEST_FAKEDISK_H
#define XBD_TEST_FAKEDISK_H

#include <stdbool.h>
#include <stdint.h>

#include "engine/store/disk.h"

#define FAKEDISK_SECTOR 512u

struct fakedisk;

/* Which op in flight ends next: any; the oldest; mostly one of the newest, so that some starve. */
enum fakedisk_order { FAKEDISK_RANDOM, FAKEDISK_IN_ORDER, FAKEDISK_NEWEST };

struct fakedisk_opts {
	uint64_t size;
	uint64_t seed;
	bool volatile_cache, cheap_flush, discard;
	uint8_t order; /* enum fakedisk_order */
	bool thin;     /* see fakedisk_space */
	uint32_t discard_unit, discard_phase;
	uint64_t op_ns; /* its clock (disk_op.turn_ns) goes on by so much with each op */
};

struct fakedisk_stats {
	uint64_t ops, reads, writes, flushes, discards, read_bytes, write_bytes;
	uint64_t crashes, torn, lost, errors;
};

/* NULL = no memory. Contents are zeroes; memory is taken per 4 KiB written. */
struct fakedisk *fakedisk_new(const struct fakedisk_opts *opts);
void fakedisk_free(struct fakedisk *fd);
struct disk *fakedisk_get(struct fakedisk *fd);

/* Complete one op; false = none in flight, or all are held. */
bool fakedisk_step(struct fakedisk *fd);
/* Complete one of the ops of this kind (enum disk_kind); false = none in flight. */
bool fakedisk_step_kind(struct fakedisk *fd, uint8_t kind);
void fakedisk_run(struct fakedisk *fd);
unsigned fakedisk_inflight(const struct fakedisk *fd);

/* Power cut: ops in flight are forgotten (their done is never called). */
void fakedisk_crash(struct fakedisk *fd);
/*
 * A second disk with what a power cut would leave of this one now: of the writes that are not
 * durable none, all, or any, torn between sectors, as `seed` has it. It borrows the contents: this
 * disk must not change while the other exists. NULL = no memory.
 */
enum fakedisk_cut { FAKEDISK_CUT_NONE, FAKEDISK_CUT_ALL, FAKEDISK_CUT_ANY };
struct fakedisk *fakedisk_after_cut(const struct fakedisk *fd, enum fakedisk_cut cut,
				    uint64_t seed);
/* Writes that a power cut now may lose. */
unsigned fakedisk_undecided(const struct fakedisk *fd);

/*
 * The `nth` op completed from now on (1 = next) of the kinds in `kinds` (bit per enum disk_kind)
 * fails with err; a failed write leaves any of its sectors behind. sticky: all later ones too.
 */
void fakedisk_fail(struct fakedisk *fd, uint64_t nth, unsigned kinds, int err, bool sticky);
/*
 * Thin storage: from now on `pages` more of 4 KiB can be written that hold nothing yet; discarding
 * gives them back. A write that needs more fails with -ENOSPC or -EDQUOT, when the pages
 * that still found space are written.
 */
void fakedisk_space(struct fakedisk *fd, uint64_t pages);
/*
 * `divert` decides the fate of each write as it completes. It returns the offset at which the
 * data lands, or FAKEDISK_DROP; it may also set op->res. NULL = all writes are done as asked.
 */
#define FAKEDISK_DROP UINT64_MAX
void fakedisk_divert(struct fakedisk *fd, uint64_t (*divert)(struct disk_op *op));
/* Reads of this range fail until it is written; len 0 = none. */
void fakedisk_bad_range(struct fakedisk *fd, uint64_t offset, uint64_t len);
/* Ops that touch this range do not end; len 0 = none. */
void fakedisk_hold(struct fakedisk *fd, uint64_t offset, uint64_t len);
/* Flip bits in a durable range. */
void fakedisk_rot(struct fakedisk *fd, uint64_t offset, uint64_t len);
/* Direct access to what a reader would see, for checkers; range within a 4 KiB page. */
void fakedisk_poke(struct fakedisk *fd, uint64_t offset, const void *buf, uint64_t len);
void fakedisk_peek(const struct fakedisk *fd, uint64_t offset, uint64_t len, void *buf);

const struct fakedisk_stats *fakedisk_stats(const struct fakedisk *fd);
/* The prng of the disk. */
uint64_t fakedisk_rand(uint64_t *state);

#endif
