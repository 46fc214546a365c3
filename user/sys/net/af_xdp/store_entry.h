/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A store in the maps that it shares with the other stores of its machine (proto/maps.h): its
 * address, keys, fences, queues and counters. Its daemon writes them, and nobody else while it
 * lives.
 *
 * What a dead daemon leaves does no harm: its packets go to the kernel, which answers that the port
 * is unreachable. After ENTRY_KEPT_NS the others remove it and take over its queues; a restart
 * before that finds all as it was. Nothing of a predecessor's is used, and yet there is no gap in
 * the fencing: what fences is the promise on disk, which the daemon compares with every packet
 * itself; from these promises replica_new() raises all fences before the first packet is looked at.
 */
#ifndef XBD_NET_STORE_ENTRY_H
#define XBD_NET_STORE_ENTRY_H

#include "base/time.h"
#include "engine/core/codec.h"
#include "sys/net/af_xdp/node_maps.h"
#include "proto/maps.h"

#define ENTRY_KEPT_NS (10 * NS_S)

struct store_entry;

struct store_entry_config {
	const struct node_maps *maps; /* stay open until the entry is closed */
	unsigned ifindex;
	uint32_t queues;	/* receive queues of the interface */
	struct xbd_store store; /* `queue` and `left_ns` are set here */
	const struct xbd_keyring *keys;
	const struct nets *allow;
	const struct xbd_address *local; /* its addresses on the interface */
	unsigned nlocal;
	bool is_ungated; /* steer flows that have not passed the firewall */
	uint64_t now_ns; /* CLOCK_BOOTTIME */
};

/*
 * The caller holds the lock of net/attach/shared.h. Until a queue is taken, all packets go to the
 * UDP socket. -ENOSPC: XBD_STORES_MAX others are there.
 */
int store_entry_open(struct store_entry **out, const struct store_entry_config *cfg);
/* A view of the maps without an entry, for the owner of the port. */
int store_entry_watch(struct store_entry **out, const struct node_maps *maps, unsigned ifindex);
/* The entry stands for another endpoint from now on. 0 or negative errno. */
int store_entry_move(struct store_entry *e, const struct xbd_endpoint *at);
/* Has any daemon a socket on the port? */
bool store_entry_sees_sockets(const struct store_entry *e);
/* From now on all packets go to the UDP socket. Neither function needs the lock. */
void store_entry_withdraw(struct store_entry *e);
/* Also removes keys and fences, which waits for an RCU grace period. */
void store_entry_leave(struct store_entry *e, uint64_t now_ns);
void store_entry_free(struct store_entry *e);
/* Does another daemon use the program? */
bool store_entry_has_others(const struct store_entry *e);
/* Is there an entry whose daemon seems to have died long ago? Then lock, and remove_dead. */
bool store_entry_sees_dead(const struct store_entry *e, uint64_t now_ns);
void store_entry_remove_dead(struct store_entry *e, uint64_t now_ns);

/* The queues that it is to serve now, a bit each. */
uint64_t store_entry_share(const struct store_entry *e);
/* Packets on that queue go to the AF_XDP socket fd from now on; to the UDP socket. */
int store_entry_take_queue(struct store_entry *e, uint32_t queue, int fd);
void store_entry_give_up_queue(struct store_entry *e, uint32_t queue);
/* What the program has done with the frames of a queue, and how many it saw on all of them. */
struct xbd_queue store_entry_queue(const struct store_entry *e, uint32_t queue);
uint64_t store_entry_seen(const struct store_entry *e);

/* Longer frames go to the UDP socket. */
void store_entry_set_len_max(struct store_entry *e, uint32_t len_max);
/* An export gets all replies by AF_XDP, or only DATA. */
void store_entry_steer_replies(struct store_entry *e, bool all);
int store_entry_set_keys(struct store_entry *e, const struct xbd_keyring *kr);
int store_entry_set_sources(struct store_entry *e, const struct nets *allow);
/* As node_maps_set_flow(). */
void store_entry_set_flow(struct store_entry *e, const struct peer_key *from,
			  const struct xbd_flow *flow);
/* Raise the fence of a shard; never lowers. */
void store_entry_raise_fence(struct store_entry *e, uint32_t shard, uint32_t epoch);
/* The daemon has turned its event loop. If it hangs, XDP answers PINGs with this time. */
void store_entry_turned(struct store_entry *e, uint64_t now_ns);
/* Packets by enum xbd_verdict; all are added to out[XBD_V_END]. */
uint64_t store_entry_counter(const struct store_entry *e, uint32_t verdict);
void store_entry_counters(const struct store_entry *e, uint64_t *out);

#endif
