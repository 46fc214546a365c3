/* SPDX-License-Identifier: BSD-2-Clause */
/* A store on a fake disk, driven to completion: what all store tests share. */
#ifndef XBD_TEST_RIG_H
#define XBD_TEST_RIG_H

#include <string.h>

#include "base/crc32c.h"
#include "base/error.h"
#include "contents.h"
#include "fakedisk.h"
#include "engine/store/store.h"

struct rig {
	struct fakedisk *fd;
	struct store *st;
	int err;       /* of format, open, close; 1 = not done */
	char why[200]; /* of a failed open */
};

struct rig_opts {
	struct fakedisk_opts disk;
	struct store_format_args format;
};

/* Of stores that are opened from now on: store_set_table_cache; pages 0 = all that there are. */
struct rig_cache {
	uint32_t pages, deltas;
	bool spacemap; /* however small the store is */
};
extern struct rig_cache rig_cache;
/* What sys/io/disk_open.c reports of every block device. */
void rig_like_device(struct fakedisk_opts *disk);
/* A store on the disk, not opened yet. */
struct store *rig_new_store(struct fakedisk *fd);

extern const struct rig_opts rig_small; /* 16 MiB, of it 256 KiB journal */

void rig_init(struct rig *rig, const struct rig_opts *opts); /* new disk, formatted, open */
void rig_free(struct rig *rig);
int rig_format(struct rig *rig, const struct store_format_args *args);
int rig_open(struct rig *rig);	  /* store_new + store_open */
int rig_close(struct rig *rig);	  /* store_close + store_free */
void rig_crash(struct rig *rig);  /* power cut and open again */
void rig_settle(struct rig *rig); /* until nothing is in flight */

int rig_open_store(struct rig *rig); /* for a rig->st from rig_new_store */

void rig_idle(struct rig *rig); /* ... and no kick is wanted, or the storage is full */

/* Submit and wait; return op->res. */
int rig_do(struct rig *rig, struct store_op *op);
int rig_state(struct rig *rig, uint32_t shard, uint32_t prom);
int rig_cut(struct rig *rig, uint32_t shard, uint64_t cut, uint8_t flags);
int rig_drop(struct rig *rig, uint32_t shard, uint32_t prom);
/* Content is made from (shard, block, ver). */
int rig_write(struct rig *rig, uint32_t shard, uint32_t block, uint32_t count, uint64_t ver);
int rig_zero(struct rig *rig, uint32_t shard, uint32_t block, uint32_t count, uint64_t ver,
	     uint8_t flags);
int rig_repair(struct rig *rig, uint32_t shard, uint32_t block, uint64_t expect, uint64_t ver,
	       uint8_t flags, uint64_t *held);
/* Reads one block, checks its content against its version; returns res. */
int rig_read(struct rig *rig, uint32_t shard, uint32_t block, struct store_block *out);

#endif
