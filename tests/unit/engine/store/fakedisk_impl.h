/* SPDX-License-Identifier: BSD-2-Clause */
/* Private to the fake disk: itself, and its copies as a power cut leaves them. */
#ifndef XBD_TEST_FAKEDISK_IMPL_H
#define XBD_TEST_FAKEDISK_IMPL_H

#include "fakedisk.h"

#define PAGE 4096u

/* An op in flight, or a completed write that is not durable yet. */
struct pending {
	struct disk_op *op;
	uint8_t *data; /* WRITE: copy taken at submit */
	uint64_t offset, len;
	uint64_t stamp; /* when it was done; FLUSH: when it was submitted */
};

struct pending_list {
	struct pending *v;
	unsigned n, max;
};

/* Contents by page; NULL = zeroes. A borrowed page is copied before it is changed. */
struct pages {
	uint8_t **v;
	bool *borrowed;
};

struct fakedisk {
	struct disk disk;
	struct fakedisk_opts opts;
	uint64_t rng;
	struct pages cur; /* what a reader sees */
	struct pages dur; /* volatile: what survives */
	uint64_t pages;
	struct pending_list inflight, cached;
	uint64_t clock;
	uint64_t fail_nth;
	unsigned fail_kinds;
	int fail_err;
	bool fail_sticky;
	uint64_t (*divert)(struct disk_op *op);
	uint64_t bad_offset, bad_len;
	uint64_t hold_offset, hold_len;
	bool *placed; /* thin: by page */
	uint64_t space;
	uint64_t fits; /* bytes of the last write that found no space for the rest */
	struct fakedisk_stats stats;
};

/* fakedisk_thin.c: 0, or the error of a write that finds no space. */
int thin_take(struct fakedisk *fd, uint64_t offset, uint64_t len);
/* A write in flight has reached the disk: it did find space. */
void thin_place(struct fakedisk *fd, uint64_t offset, uint64_t len);
void thin_give(struct fakedisk *fd, uint64_t offset, uint64_t len);
void pages_put(struct pages *p, uint64_t offset, const uint8_t *data, uint64_t len);

#endif
