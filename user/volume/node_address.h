/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The address of each storage node of a volume. A node's address may change while the volume is in
 * use, and another node may get its old one. So a new address is used only when the node's store
 * has answered there, and a blank shard is given only to a node that answers with the right name.
 * A node whose store answers at the address of another node is found without being reported: it has
 * moved, or disks were swapped. A node is not followed while another daemon with its store still
 * answers at the current address: one of the two is a clone.
 *
 * Pure: an address is a handle of the network (net_peer_add), time comes in as an argument.
 */
#ifndef XBD_VOLUME_NODE_ADDRESS_H
#define XBD_VOLUME_NODE_ADDRESS_H

#include <stdbool.h>
#include <stdint.h>

#include "sys/config/text.h"
#include "engine/coordinator/coordinator.h"
#include "proto/wire.h"

#define NODE_ADDRESS_NONE UINT32_MAX

/* "Who are you?", sent to one address until there is an answer. */
struct node_question {
	uint64_t stamp; /* of the last one; 0 = none is open */
	uint64_t at;	/* when to send the next; UINT64_MAX = never */
	uint64_t pause_ns;
	bool for_fill; /* node_address_may_fill has begun it */
};

struct node_address {
	char name[XBD_NAME_MAX + 1];
	struct xbd_uuid store; /* zero: not known, the name has to do */
	uint32_t current;      /* its messages are sent there, or NODE_ADDRESS_NONE */
	uint32_t reported;     /* it is said to have moved there, or NODE_ADDRESS_NONE */
	struct node_question current_question, reported_question; /* to these two */
	uint64_t confirmed_ns;	      /* when it last answered at `current`; 0 = never */
	char other[XBD_NAME_MAX + 1]; /* the node that answers at `current` instead; "" = none */
	/* Starts (XBD_BOOT) of its store at the two addresses, and when it last answered there. */
	uint64_t current_start, current_ns, reported_start, reported_ns;
	uint64_t pending_ns; /* first answer at `reported`; 0 = none */
	bool cloned;	     /* since then, another start has answered at `current` */
};

struct node_addresses {
	struct node_address node[CO_NODES_MAX];
	uint32_t n;
	/* Which node of the whole cluster has this store? 1 and its name; 0 = none; -EAGAIN = not
	 * known yet. May be NULL. */
	int (*find_store)(void *ctx, const struct xbd_uuid *store, char name[XBD_NAME_MAX + 1]);
	void *ctx;
};

/* One more node, which is asked at once who it is. Its index, or -ENOSPC. */
int node_address_add(struct node_addresses *a, const char *name, const struct xbd_uuid *store,
		     uint32_t peer);
int node_address_find(const struct node_addresses *a, const char *name);
/* Does any node use the address, or may it soon? */
bool node_address_is_in_use(const struct node_addresses *a, uint32_t peer);
/* A command or a record says that the node is at `peer`. True = that is news: the store there is
 * asked. */
bool node_address_report(struct node_addresses *a, uint32_t node, const struct xbd_uuid *store,
			 uint32_t peer, uint64_t now_ns);
/* Ask which node answers at the current address. */
void node_address_verify(struct node_addresses *a, uint32_t node, uint64_t now_ns);
/* May the node be given a shard that it does not hold? It is asked first: an earlier
 * answer may be from the disk that it had before. */
bool node_address_may_fill(struct node_addresses *a, uint32_t node, uint64_t now_ns);
/* Does a second store with its UUID answer at the reported address? */
bool node_address_is_cloned(const struct node_address *n, uint64_t now_ns);

/* The next question that is due: to which address, with which stamp, and whether it was asked in
 * vain for a while. False = none. */
bool node_address_next_question(struct node_addresses *a, uint64_t now_ns, uint32_t *peer,
				uint64_t *stamp, bool *in_vain);
uint64_t node_address_deadline(const struct node_addresses *a);
/* Is a question with this stamp open at the address? */
bool node_address_has_asked(const struct node_addresses *a, uint32_t peer, uint64_t stamp);
/* An answer; info->boot is the whole start (XBD_BOOT). True = nodes have other addresses from now
 * on. */
bool node_address_answered(struct node_addresses *a, uint32_t peer, uint64_t stamp,
			   const struct xbd_info *info, uint64_t now_ns);

#endif
