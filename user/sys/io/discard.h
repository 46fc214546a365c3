/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Discards on a block device. io_uring has none before Linux 6.12 (its FALLOCATE makes zeroes,
 * which most SATA disks cannot without writing them), and the system call blocks for as long as the
 * disk takes: so a thread of its own does them.
 */
#ifndef XBD_IO_DISCARD_H
#define XBD_IO_DISCARD_H

#include "sys/io/loop.h"
#include "engine/store/disk.h"

struct discarder;

/* `done` gets each op with its res set, in turns of the loop. 0 or negative errno. */
int discarder_new(struct discarder **out, struct loop *l, int fd,
		  void (*done)(void *ctx, struct disk_op *op), void *ctx);
void discarder_submit(struct discarder *d, struct disk_op *op);
/* Nothing may be in flight. NULL is fine. */
void discarder_free(struct discarder *d);

#endif
