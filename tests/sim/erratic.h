/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One node's disk drops, misdirects, delays and fails writes, and has damaged or unreadable pages
 * after a crash. Each seed enables some of these faults for some kinds of page. A replacement disk
 * of that node does the same. erratic_tail.c has the only exemption.
 */
#ifndef SIM_ERRATIC_H
#define SIM_ERRATIC_H

#include <stdbool.h>
#include <stdint.h>

struct disk_op;
struct fdisk;
struct fdop;
struct mdisk;

enum page_kind {
	PAGE_SUPER,
	PAGE_STAMP,
	PAGE_SHARD,
	PAGE_TABLE,
	PAGE_DIRECTORY,
	PAGE_CHAIN,
	PAGE_SPACEMAP,
	PAGE_JOURNAL,
	PAGE_DATA,
	PAGE_KINDS
};

enum page_fault {
	PAGE_DROPPED,
	PAGE_MISDIRECTED,
	PAGE_FAILED,
	PAGE_DAMAGED,
	PAGE_UNREADABLE,
	PAGE_DROPPED_AGAIN, /* its next copy too; for journal and data, the next page */
	PAGE_OVERWRITTEN,   /* by a misdirected write */
	PAGE_EXEMPT,	    /* the fault was undone by erratic_restore_tail() */
	PAGE_FAULTS
};

struct erratic_totals {
	uint64_t pages[PAGE_KINDS][PAGE_FAULTS];
	uint64_t demoted, replaced; /* shards; disks */
};

/* The disk has been formatted. It becomes erratic if the options select its node. */
void erratic_init(struct fdisk *fd);
bool erratic_has_struck(const struct mdisk *d);
/* Has a fault occurred since the last crash? */
bool erratic_has_struck_lately(const struct mdisk *d);
/* Has it struck, and does a note of torn writes cover this one? */
bool erratic_has_noted(const struct mdisk *d, unsigned shard, uint32_t block, uint64_t ver);
bool erratic_has_lost_superblock(const struct mdisk *d);
/* How much longer the operation takes. A write of data may hang and then fail, which keeps
 * all later ones in the tail. */
uint64_t erratic_draw_stall(struct fdisk *fd, const struct disk_op *op);
/* Completes a write. Returns 0 or -EIO. */
int erratic_write(struct fdisk *fd, const struct fdop *f);
/* Call after fdisk_crash(). */
void erratic_crash(struct fdisk *fd);
void erratic_add_totals(struct erratic_totals *sum, const struct erratic_totals *t);
/* False = some fault never hit some kind of page. */
bool erratic_print_totals(const struct erratic_totals *t);

/* erratic_tail.c */
/* The superblock that an opening would use; NULL = no two copies agree. */
const struct fmt_super *erratic_find_super(const struct fdisk *fd);
void erratic_restore_tail(struct fdisk *fd);

#endif
