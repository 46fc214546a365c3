/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The paths of a multipath client, which retries a request on another path at once, without waiting
 * for the first attempt. A write that it has given up must never land later, so a path never holds
 * requests across a handover, unlike a channel. See proto/clients.md.
 *
 *	STANDBY -> ACTIVE -> DEAD
 *
 * N1_ONCE     A path takes requests only while it is active, which it is at most once.
 * N2_DRAINED  It becomes active only after the client's previous one has no request left.
 * N3_FOLLOWS  A host with a standby path requests the volume if that is unused (volume/handover.c).
 */
#ifndef XBD_BLOCK_PATH_H
#define XBD_BLOCK_PATH_H

#include "base/name.h"
#include "engine/block/block.h"

#define BLK_PATH_NO_QUORUM_MS 2000u /* then the client should try another host */

enum blk_path_state { BLK_PATH_STANDBY, BLK_PATH_ACTIVE, BLK_PATH_DEAD };

/* Zero it once. Like its channel, it must outlive the volume. */
struct blk_path {
	struct blk_channel channel; /* for requests; its `wake` also follows each change of state */
	char client[XBD_NAME_MAX + 1]; /* set by the front end, as is the next */
	bool is_shared;		       /* paths of other clients may be active beside it */

	enum blk_path_state state;
	bool is_ready;	   /* by blk_path_set_ready */
	const char *cause; /* of its death */
	bool has_expired;  /* ... which was that the client fell silent */

	/* private */
	struct list_node link;
	uint64_t expires_at;
};

/* As blk_channel_open. It dies at `expires_at` unless it is renewed. */
void blk_path_open(struct blk_path *p, struct blk *b, const struct blk_channel_ops *ops,
		   struct blk_stats *stats, void *ctx, uint64_t expires_at);
/* The client can send requests on it. */
void blk_path_set_ready(struct blk_path *p, uint64_t expires_at);
/* The client is still there. The time may only grow. */
static inline void blk_path_renew(struct blk_path *p, uint64_t expires_at)
{
	p->expires_at = expires_at;
}

/* Requests that the volume does not have yet fail. Idempotent; the first cause stays. */
void blk_path_end(struct blk_path *p, const char *cause);
/* Requires that it is dead, and otherwise as blk_channel_close. */
void blk_path_close(struct blk_path *p);

#endif
