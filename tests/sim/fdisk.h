/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A disk on the virtual clock, with a cache that power loss empties in part: of what was written
 * and not flushed any set of 512-byte sectors survives, of what was being written too.
 */
#ifndef SIM_FDISK_H
#define SIM_FDISK_H

#include "sim.h"
#include "engine/store/disk.h"

#define FD_PAGE	  4096u
#define FD_SECTOR 512u

struct fpage {
	uint8_t *now;	    /* what a read returns; NULL = zeroes */
	uint8_t *durable;   /* what power loss may fall back to; NULL = clean */
	uint64_t dirty;	    /* number of the write that made it dirty */
	uint8_t *intended;  /* what `now` would be without the faults of erratic.c; NULL = it is */
	bool is_unreadable; /* until it is written */
	bool hit;	    /* damaged since the store was last open */
};

struct fdop {
	struct disk_op *op;
	struct fdisk *fd;
	struct fdop *prev, *next;
	uint64_t number;
	uint8_t host;
	bool is_journal;
};

/* What the store has written to its journal since it was opened: ondisk.c. */
struct journal_seen {
	uint64_t lsn, chain; /* of the last block */
};

struct fdisk {
	struct disk disk; /* first: the store's view */
	struct sim *sim;
	uint8_t host;
	uint32_t npages, ndirty;
	struct fpage *page;
	struct fpage **dirty; /* pages that are not clean */
	struct fdop *head;
	uint64_t number;
	struct journal_seen journal;
	void *free_pages;
	struct erratic *erratic; /* NULL = it is not */
	bool needs_check;	 /* of all tables, by the next opening */
};

struct fdisk *fdisk_new(struct sim *s, uint8_t host, uint64_t bytes, bool cache);
/* A disk with the same content; what is in flight is not on it. */
struct fdisk *fdisk_copy(const struct fdisk *fd);
/* EV_DISK: completes the op, unless a crash has forgotten it. */
void fdisk_event(struct sim *s, const struct event *ev);
/* Without a delay. 0 or -EIO. */
int fdisk_read(const struct fdisk *fd, const struct disk_op *op);
/* The process is gone: what is in flight happens or not. power: the cache is lost too. */
void fdisk_crash(struct fdisk *fd, bool power);
/* Flip a bit of a page, in the cache and on the medium. */
void fdisk_rot(struct fdisk *fd, uint32_t page);
/* The last write of the page went elsewhere, or one that was for another page came here. */
void fdisk_misplace(struct fdisk *fd, uint32_t page);
/* Changes a page, in the cache and on the medium. */
void fdisk_replace(struct fdisk *fd, uint32_t page, const uint8_t *content);
void fdisk_set_intended(struct fdisk *fd, uint32_t page, const uint8_t *content);
/* Writes the page at byte `at` of the operation; if torn, any of its sectors. */
void fdisk_write_page(const struct fdop *f, uint64_t at, bool is_torn);

#endif
