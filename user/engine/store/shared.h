/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The memory that a store shares with the exports of its host, which map it read-only: the cache of
 * its block tables, and what they need to use it. See "Direct reads" in proto/replication.md.
 *
 *   head | gates | frames | index | table pages
 *
 * The store never waits for a reader. A frame is offered while its `turn` is odd, and then its page
 * neither changes nor lacks a change. So a turn that is the same before and after a read proves
 * that the page has named the slots all the time.
 */
#ifndef XBD_STORE_SHARED_H
#define XBD_STORE_SHARED_H

#include "engine/store/disk.h"
#include "engine/store/table/entry.h"

#define SHARED_LAYOUT	   2u /* raised by any change of these structs or of their meaning */
#define SHARED_WAYS	   4u /* frames in a bucket of the index */
#define SHARED_HOLDER_MASK 0x3fffffffu

struct shared_head {
	/* A robust futex: the kernel clears the bits of the mask when the store's thread ends,
	 * before it unlocks the disk. */
	union {
		uint32_t holder;
		_Alignas(64) char lock[64];
	};
	uint32_t layout; /* the place of this never changes */
	uint32_t frames;
	struct xbd_uuid store;
	uint64_t data_at, slots_before, slots;
	uint64_t seed;	/* of the tags */
	bool is_long;	/* as fmt_is_long() */
	bool is_paused; /* the node limits a volume's share of the disk, and must see all reads */
	struct disk_limits limits; /* the node keeps them current */
};

struct shared_frame {
	uint64_t turn;
	uint64_t key;		/* shared_key() of its page */
	uint64_t last_untagged; /* tag_last_untagged() of its shard */
};

/* One process's view of that memory. */
struct shared_tables {
	struct shared_head *head; /* NULL = nothing is shared */
	uint64_t *gate;		  /* by shard: shared_gate() of the READs that it admits, or 0 */
	struct shared_frame *frame;
	uint32_t (*bucket)[SHARED_WAYS]; /* numbers of frames + 1: only hints */
	struct fmt_table *page;
	uint32_t frames; /* and buckets */
};

static inline uint64_t shared_gate(uint32_t epoch, uint8_t slot)
{
	return (uint64_t)epoch << 8 | slot;
}

/* `page` counts from the start of the shard. Never 0. */
static inline uint64_t shared_key(uint32_t shard, uint32_t page)
{
	return (shard + 1ull) << 32 | page;
}

static inline uint32_t *shared_bucket(const struct shared_tables *t, uint64_t key)
{
	return t->bucket[(key * 0x9e3779b97f4a7c15ull >> 32) * t->frames >> 32];
}

static inline uint64_t shared_pages_at(uint32_t frames)
{
	uint64_t end = FMT_PAGE + XBD_SHARDS_MAX * sizeof(uint64_t) +
		       frames * (sizeof(struct shared_frame) + SHARED_WAYS * sizeof(uint32_t));

	return (end + FMT_PAGE - 1) / FMT_PAGE * FMT_PAGE;
}

static inline uint64_t shared_bytes(uint32_t frames)
{
	return shared_pages_at(frames) + (uint64_t)frames * FMT_PAGE;
}

/* `memory` has shared_bytes(), and is aligned to FMT_PAGE. */
static inline struct shared_tables shared_lay_out(void *memory, uint32_t frames)
{
	struct shared_tables t = {.head = memory, .frames = frames};

	t.gate = (uint64_t *)((char *)memory + FMT_PAGE);
	t.frame = (struct shared_frame *)(t.gate + XBD_SHARDS_MAX);
	t.bucket = (uint32_t (*)[SHARED_WAYS])(t.frame + frames);
	t.page = (struct fmt_table *)((char *)memory + shared_pages_at(frames));
	return t;
}

#endif
