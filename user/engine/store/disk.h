/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The store's view of a disk: asynchronous reads, writes, flushes and discards of 512-byte-aligned
 * ranges. Implemented by io_uring (user/sys/io/disk.c), by the simulator and by the crash tests.
 *
 * An op belongs to the disk from submit until its `done` is called, exactly once, from the event
 * loop and never from inside submit. A write is durable after its done if FUA was asked for, else
 * after the done of a flush submitted later. Completions may come in any order.
 */
#ifndef XBD_DISK_H
#define XBD_DISK_H

#include <stdint.h>

enum disk_kind { DISK_READ, DISK_WRITE, DISK_FLUSH, DISK_DISCARD };

#define DISK_FUA 0x01 /* DISK_WRITE: done only once it is durable; this may cost a flush */

/* Why a block device is of no use. Linux shows both causes alike. */
#define DISK_NO_CAPACITY                                                                           \
	"has a size of 0: the device has failed or is detached, or it is an NVMe namespace with "  \
	"metadata in its sectors, such as 4096+64; \"nvme format --lbaf\" erases a namespace "     \
	"and selects a format without metadata"

struct disk_op {
	uint8_t kind;  /* enum disk_kind */
	uint8_t flags; /* DISK_FUA */
	uint16_t pad;
	int32_t res;	 /* out: 0 or negative errno; short transfers are -EIO */
	uint64_t offset; /* bytes, multiple of the disk's block size */
	uint64_t len;	 /* bytes, multiple of the disk's block size */
	void *buf;	 /* len bytes, aligned to the disk's block size; unused by flush, discard */
	void (*done)(struct disk_op *op);
	void *owner;	      /* caller's */
	struct disk_op *next; /* the owner's before submit, the disk's until done */
	uint64_t begin_ns;    /* the driver's */
	uint64_t turn_ns; /* the driver's: its clock when the op was submitted; 0 = it has none */
};

/* The kernel splits a read that exceeds these. 0 = there is no such limit. */
struct disk_limits {
	uint32_t bytes;
	uint32_t boundary, phase; /* no read crosses a multiple of the first, less the second */
};

struct disk {
	void (*submit)(struct disk *disk, struct disk_op *op);
	uint64_t size;		/* bytes */
	uint32_t block_size;	/* logical block size, bytes: 512 or 4096 */
	uint8_t volatile_cache; /* 1 = without a flush, a power cut may undo completed writes */
	uint8_t discard;	/* 1 = DISK_DISCARD gives space back */
	uint32_t discard_unit;	/* bytes that are given back together, 0 = any number */
	uint32_t discard_phase; /* where the first such unit begins, bytes */
	uint8_t thin;	     /* 1 = a first write to a place may find no space: -ENOSPC, -EDQUOT */
	uint8_t rotational;  /* 1 = seeks are slow, and writes cause no wear */
	uint8_t cheap_flush; /* 1 = a flush is much quicker than a write; a hint that may change */
};

static inline void disk_submit(struct disk *disk, struct disk_op *op)
{
	disk->submit(disk, op);
}

#endif
