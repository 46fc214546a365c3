/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * History on the disk: cuts, and the overwritten versions that they see. Formats 4 and 5.
 *
 * Both lie in chains. A chain is a log of items in pages that are written once, each to two free
 * data slots. A link names the newest page, with its checksum, and each page names the one before.
 *
 *   fmt_table.history   the kept versions of the blocks of that table page (struct fmt_kept)
 *   fmt_super.cuts      the cuts of all shards (struct fmt_cut)
 *
 * A checkpoint appends to a chain by replacing its newest page. It compacts the chain, which
 * replaces all pages, if a version was removed or if no cut sees one any more. A table page and its
 * chain change together, so replaying the journal over them keeps the same versions again.
 *
 * Invariants, after those of format.h
 * 15. A slot is named once: by an entry, a delta, a kept version, or as a page of a chain.
 * 16. A chain is durable before a table page or superblock names it, and the table page does not
 *     change until both its copies are written (rule H1).
 * 17. Slots that a chain names are free only when no copy of its table page does (rule H2).
 * 18. Replay may keep a version whose slot has been used again. No cut sees such a version, and
 *     recovery compacts the chain without it. This needs that a cut which was added below versions
 *     already held is never replayed: it exists after a crash only if a checkpoint covers its
 *     record, and it is sealed only then (rule H3).
 * 19. A whole cut stops being whole when a REPAIR that lowers a version or a KEEP changes its view,
 *     or when metadata of its shard is lost (rule H4).
 * 20. Recovery erases a torn table page that names a chain before it writes to any free slot. A
 *     second torn write could otherwise complete that page, after its chain was overwritten.
 *     A copy that cannot be read is not erased; an overwritten chain is reported as lost history.
 * 21. A chain with a page that has no good copy is lost, and no cut below the highest version in
 * its table page is whole. The new chain begins with a tombstone until a checkpoint has recorded
 *     that in the list of cuts (rule H5). Older versions take a tombstone for a lost chain.
 * 22. Only recovery uses a slot again that a chain on the disk names: that of a version which no
 * cut sees, in a chain that it is about to compact. So if the last recovery has ended, the next one
 *     may leave such versions to a walk. Otherwise it compacts all chains that hold any.
 *     Older versions raise fmt_super.boot and preserve `recovered`, which reads as "not ended".
 */
#ifndef XBD_STORE_HISTORY_FORMAT_H
#define XBD_STORE_HISTORY_FORMAT_H

#include <stdbool.h>

#include "engine/store/format.h"

#define FMT_CHAIN_MAGIC 0x31434258u /* "XBC1" */
#define FMT_CHAIN_ITEMS 126u

enum fmt_kept_kind : uint8_t {
	KEPT_ADD,    /* the version is kept, unless it is already */
	KEPT_REMOVE, /* the versions above `ver` and up to `cut` are removed */
	KEPT_PUT,    /* like ADD, but one that is not damaged replaces the same version */
	KEPT_MARK,   /* the version is damaged, if it is still in `slot` */
};

struct fmt_kept {
	uint64_t ver;		 /*  0 */
	uint64_t slot;		 /*  8 as in struct entry */
	uint64_t cut;		 /* 16 ADD, PUT: the cut whose space it counts as, 0 = none; */
	uint32_t crc;		 /* 24 */
	uint16_t tag;		 /* 28 ... and its tag */
	uint8_t entry;		 /* 30 of the table page */
	enum fmt_kept_kind kind; /* 31 */
};

/* A shard with history has an item with FMT_CUT_SHARD, then one for each cut, ascending. */
struct fmt_cut {
	uint64_t ver;	/*  0 FMT_CUT_SHARD: versions above this may need a walk; ~0 = none do */
	uint64_t gen;	/*  8 of the shard */
	uint32_t kept;	/* 16 as in struct xbd_cut; valid after a clean shutdown */
	uint32_t flags; /* 20 XBD_CUT_F_* and FMT_CUT_* */
	uint16_t shard; /* 24 */
	uint16_t tag;	/* 26 tells the cut from a dropped one with the same version */
	uint32_t pad;	/* 28 zero */
};
#define FMT_CUT_SHARD 0x80000000u
#define FMT_CUT_APART 0x40000000u /* with FMT_CUT_SHARD: no chain needs a walk for close copies */
#define FMT_CUT_LOST  0x20000000u /* not sealed since a part of its view was lost */

/* A link to no page. slot[1] is a version: the cuts below it have lost a part of their views. */
static inline bool link_is_tombstone(const struct fmt_link *link)
{
	return link->pages == 1 && !link->slot[0];
}

union fmt_item {
	struct fmt_kept kept;
	struct fmt_cut cut;
};

struct fmt_chain {
	uint32_t magic, crc;		      /*  0 */
	uint64_t uuid8;			      /*  8 */
	struct fmt_link older;		      /* 16 */
	uint32_t items;			      /* 40 */
	uint8_t pad[20];		      /* 44 zero */
	union fmt_item item[FMT_CHAIN_ITEMS]; /* 64 the oldest first */
};

/* `block` of a REC_CUT. Its `ver` is the cut. */
enum fmt_cut_change {
	CUT_ADD,
	CUT_ADD_LATE, /* below versions already held: not replayed */
	CUT_SEAL,
	CUT_DROP,
	CUT_UNSEAL, /* all cuts from `ver` on and below the 64 bits in `crc` */
};

_Static_assert(sizeof(union fmt_item) == 32, "item of a chain");
_Static_assert(sizeof(struct fmt_chain) == FMT_PAGE, "page of a chain");

#endif
