/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Fan-out: the BPF program that turns one sent write into a copy for each replica: load, attach,
 * the placement table.
 *
 * It can only send to a replica whose Ethernet address and interface it has learnt lately. So if
 * the program is detached, or a route changes, writes are sent to each replica by themselves again.
 * The same happens for a node that gets no copies: a device on the way may drop them.
 */
#ifndef XBD_NET_FANOUT_H
#define XBD_NET_FANOUT_H

#include "sys/net/attach/attach.h"
#include "sys/net/net.h"
#include "sys/net/peer/peers.h"

struct fanout;

int fanout_open(struct fanout **out, const struct offload_config *cfg, struct reason *why);
void fanout_close(struct fanout *f);
bool fanout_attached(const struct fanout *f);
/* The host has other sockets or interfaces. */
int fanout_follow(struct fanout *f, const struct offload_config *cfg, struct reason *why);

/* The path to the peer has changed: it gets no copies until the program has seen the new one. */
void fanout_forget_hop(struct fanout *f, const struct peers *peers, uint32_t peer);

/* As net_set_places(). */
int fanout_set_places(struct fanout *f, const struct peers *peers, const struct net_place *rows,
		      uint32_t count);

/* How to send a message to several peers. */
#define FANOUT_PEERS_MAX 32u
struct fanout_plan {
	uint32_t slots;	   /* replica slots of the shared packet; 0 = each peer gets its own */
	unsigned first;	   /* index (in `to`) of the peer that it is addressed to */
	uint32_t together; /* a bit for each peer in `to` that gets it */
	uint64_t group;	   /* the same for the same peers, whatever their shard and slots */
};
/* to: handles. */
struct fanout_plan fanout_plan(struct fanout *f, const struct peers *peers, uint32_t shard,
			       const uint32_t *to, unsigned count, uint64_t now_ns);
/* A shared packet arrived at a peer, or was lost. True = from now on the peer is sent shared
 * packets again, or not any more. */
bool fanout_arrived(struct fanout *f, uint32_t peer, uint64_t now_ns);
bool fanout_lost(struct fanout *f, uint32_t peer, uint64_t now_ns, uint64_t sent_ns);
/* The peers in the table, those of them that are sent no shared packets, and the first of these. */
struct fanout_cut {
	unsigned peers, cut;
	uint32_t first;
};
struct fanout_cut fanout_cut(const struct fanout *f);
/* Added to out[XBD_FANOUT_END]. */
void fanout_counters(const struct fanout *f, uint64_t *out);

#endif
