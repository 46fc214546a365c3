/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What the open volumes of one event loop share. They use the network through a lane: one struct
 * net with its socket, BPF programs and paths. What they send in a turn leaves together.
 *
 * A socket is one flow, which takes one link of a bond and one network. Where there are several, a
 * hub for many volumes therefore has a few lanes, and each volume stays on one.
 *
 * A turn: loop_receive, hub_receive, the steps of each volume that has work, hub_flush. After
 * hub_defer_flush, the first three may be repeated.
 */
#ifndef XBD_VOLUME_HUB_H
#define XBD_VOLUME_HUB_H

#include "control/admin/keys.h"
#include "base/list.h"
#include "engine/block/device.h"
#include "sys/io/loop_call.h"
#include "sys/net/net.h"

#define HUB_LANES 4u

struct lock_keeper;
struct record_thread;
struct co_lane;
struct volume;

enum hub_lane_kind {
	HUB_CLOSED,
	HUB_OWNER,	 /* serves every volume */
	HUB_MAINTENANCE, /* takes no receive queue of a NIC */
	HUB_SNAPSHOT,	 /* ... neither the port of export.listen nor the offloads for writes */
};

struct hub_lane {
	enum hub_lane_kind kind;
	struct hub *hub;
	struct net *net;
	struct co_lane *shared; /* windows and the decision to relay */
	struct list volumes;
	struct list readers; /* those of them that read a view, the last one that did first */
	unsigned nvolumes;
	struct volume **by_shard;
	uint64_t view_serial; /* as in struct view_config */
	uint64_t strangers;   /* packets that are for no volume, or from no node of theirs */
	struct key_watch key_watch;
	uint64_t keys_due_ns; /* as by admin_keys_deadline() */
};

struct hub {
	struct loop *loop;
	const struct xbd_conf *conf;
	bool is_for_many;
	/* For news of the network and the keys. NULL = one of the volumes logs them. */
	void (*log)(bool warning, const char *text);
	unsigned nlanes; /* no higher one is open */
	struct hub_lane lane[HUB_LANES];
	struct blk_group blocks;
	struct list local_stores; /* for direct reads */

	/* The threads for the metadata. Each starts when it is first needed. */
	struct loop_calls calls;
	struct record_thread *records;
	struct lock_keeper *notices, *holds; /* their locks expire after different times */
};

/* The part of a volume that is the hub's. */
struct hub_member {
	struct hub_lane *lane; /* NULL = it has not joined */
	struct list_node link, reader_link;
	uint64_t awaited_hosts; /* by node: it was sent something since its host last replied */
};

/*
 * All volumes use the network settings of `conf`, which is borrowed. The network opens with the
 * first volume, which blocks for about 0.1 s. is_for_many: it then opens all lanes, and keeps them,
 * so that no later volume blocks. Otherwise a lane is only what its volume needs.
 */
void hub_init(struct hub *h, struct loop *loop, const struct xbd_conf *conf, bool is_for_many);
/* After the last volume has closed. Waits for the threads, for some seconds if they hang. */
void hub_free(struct hub *h);
/* For notice_new() and read_hold_take(). NULL = memory or descriptors are exhausted. */
struct lock_keeper *hub_notices(struct hub *h);
struct lock_keeper *hub_holds(struct hub *h);

#define FOR_LANES(l, h)                                                                            \
	for (__typeof__(&(h)->lane[0]) l = (h)->lane; l < (h)->lane + (h)->nlanes; l++)            \
		if (l->kind)

/* Messages of nodes go to their volumes, and wake them. */
static inline void hub_receive(struct hub *h)
{
	FOR_LANES (l, h)
		net_receive(l->net);
}

/* What the volumes have for the nodes leaves. Returns when the next turn is due. */
uint64_t hub_flush(struct hub *h);
/* May their messages wait for another reception? If not, hub_flush must precede that. */
bool hub_defer_flush(struct hub *h);

/* The turn must not wait for an event. */
static inline bool hub_has_work(const struct hub *h)
{
	FOR_LANES (l, h)
		if (net_has_work(l->net))
			return true;
	return false;
}

#endif
