/* SPDX-License-Identifier: BSD-2-Clause */
#ifndef XBD_REPLICA_RESERVE_H
#define XBD_REPLICA_RESERVE_H

#include <stdint.h>

struct replica;
struct replica_shard;

/* Space that snapshots may give up for writes. Owner: reserve.c */
struct replica_expendable {
	uint64_t search_at;    /* not before */
	uint64_t until;	       /* a shard has some, or has just freed it */
	uint64_t wanted_until; /* an owner has learned that its shard is full */
};

/* For `ver2` of a LEASED that reports so many blocks. */
uint64_t replica_report_expendable(struct replica *r, uint64_t blocks);
/* XBD_INFO_HOLDS_SPACE */
bool replica_holds_wanted_space(struct replica *r, const struct replica_shard *sh);

#endif
