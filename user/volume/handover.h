/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A volume that moves between hosts, as a sans-I/O state machine. Clients stay connected; the block
 * layer holds their requests while another host owns the volume.
 *
 *	OPENING, STANDBY -> SERVING	the coordinator serves all shards
 *	SERVING -> LEAVING		a standby requests the volume, or has fenced this host
 *	LEAVING -> SERVING		the request was withdrawn
 *	LEAVING -> STANDBY		no request is in flight any more
 */
#ifndef XBD_VOLUME_HANDOVER_H
#define XBD_VOLUME_HANDOVER_H

#include "block/device.h"
#include "coordinator/standby.h"

enum handover_role { HANDOVER_OPENING, HANDOVER_SERVING, HANDOVER_LEAVING, HANDOVER_STANDBY };

enum handover_event {
	HANDOVER_NOTHING,
	HANDOVER_ACQUIRED,
	HANDOVER_ABANDONED, /* to a standby that reaches more nodes; call handover_step again */
	/* For these two, the caller replaces the coordinator and calls handover_stand_by. */
	HANDOVER_RELEASE, /* co_close comes first */
	HANDOVER_LOST,	  /* it is fenced */
	/* A standby's request is refused ... */
	HANDOVER_REFUSED_OLD,	 /* because its clients wrote before this host did */
	HANDOVER_REFUSED_PINNED, /* because of is_pinned */
	HANDOVER_FAILED_PINNED,	 /* fenced while pinned: all requests fail from now on */
};

/* Zero it, then set the first group. It outlives each coordinator. */
struct handover {
	struct blk *blk;
	/* Whether a client caches data that would be stale when the volume returns. */
	bool (*is_pinned)(void *ctx);
	void *ctx;
	struct co_standby_config cfg; /* rank, may_ask */
	bool summoned;		      /* an administrator has requested a takeover */

	enum handover_role role;
	unsigned fenced_clients; /* by the last HANDOVER_ACQUIRED */
	uint32_t *epochs;	 /* by shard: the last epoch in which this host served it */
	uint32_t nepochs;	 /* 0 = it never did */
	enum co_handover last_request;
};

/* In place of co_open. */
void handover_stand_by(struct handover *h, struct co *co, uint64_t now_ns);
/* After each co_tick. The coordinator and the block layer may have new work afterwards. */
enum handover_event handover_step(struct handover *h, struct co *co, uint32_t nshards);
void handover_free(struct handover *h);

#endif
