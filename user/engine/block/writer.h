/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Who may write. A client that has written caches data, so it is an old writer for good once
 * another host has written. Its record says when it could last write, and one function judges that
 * record.
 *
 * While this host owns the volume, a connected writer needs no record. The others have one: a
 * channel while it waits, an NBD process in a file, a vhost-user guest in its memory, a parked
 * connection in its parcel, and a mapped device in the line file. A path of NVMe dies before the
 * volume moves.
 */
#ifndef XBD_BLOCK_WRITER_H
#define XBD_BLOCK_WRITER_H

#include <stddef.h>

#include "base/uuid.h"

#define WRITER_EPOCH_UNKNOWN UINT32_MAX

/* Files and guests keep it, so later releases must be able to read it. All zero = an old writer. */
struct writer_record {
	struct xbd_uuid volume;
	uint64_t line;	  /* see control/admin/line.h; 0 = none */
	uint32_t nshards; /* the volume has got the others since */
	uint32_t reserved[9];
	uint32_t epoch[]; /* by shard: the last one in which this host served it */
};

/* What this host knows of other hosts' writes. */
struct writer_history {
	struct xbd_uuid volume;
	bool is_known;	      /* it owns the volume; otherwise the rest is not used */
	const uint64_t *line; /* the current one; NULL = none */
	uint32_t nshards;
	/* No other host has written to the shard in a later epoch. */
	uint32_t (*last_written)(const void *ctx, uint32_t shard);
	const void *ctx;
};

enum writer_verdict { WRITER_UNDECIDED, WRITER_CURRENT, WRITER_OLD };

/* r: NULL = it is lost. */
enum writer_verdict writer_judge(const struct writer_record *r, const struct writer_history *h);

static inline size_t writer_bytes(uint32_t nshards)
{
	return sizeof(struct writer_record) + nshards * sizeof(uint32_t);
}

static inline uint32_t writer_epoch(const struct writer_record *r, uint32_t shard)
{
	return shard < r->nshards ? r->epoch[shard] : 0;
}

/* These are for free(). NULL = out of memory, which makes an old writer. The epochs start as 0. */
struct writer_record *writer_new(const struct xbd_uuid *volume, uint32_t nshards);
/* r may be NULL, or in memory that a guest changes meanwhile. */
struct writer_record *writer_copy(const struct writer_record *r);

#endif
