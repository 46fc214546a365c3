/* SPDX-License-Identifier: BSD-2-Clause */
/* The nodes that the cluster's metadata knows. */
#ifndef XBD_CONTROL_QUERY_NODES_H
#define XBD_CONTROL_QUERY_NODES_H

#include "control/meta/move.h"
#include "control/query/ask.h"

/* Two nested loops: over a volume's shards, and over their members or all their slots. */
#define FOR_ALL_MEMBERS(v, i, k)                                                                   \
	for (uint32_t i = 0; i < (v)->nshards; i++)                                                \
		META_MEMBERS (&(v)->shards[i], k)
#define FOR_ALL_SLOTS(v, i, k)                                                                     \
	for (uint32_t i = 0; i < (v)->nshards; i++)                                                \
		for (uint32_t k = 0; k < XBD_SLOTS; k++)

/* The node of a member, or with XBD_SLOT_WITNESS of the witness; "" if the slot is unused. */
static inline const char *node_in(const struct meta_volume *v, uint32_t shard, uint32_t slot)
{
	return slot == XBD_SLOT_WITNESS ? v->witness.node : v->shards[shard].member[slot].node;
}

/* What a node says itself. */
struct node_live {
	bool answers;
	int err;		      /* why not */
	uint32_t opened;	      /* with -EINPROGRESS, it is opening its store: percent */
	bool reopens;		      /* with -EINPROGRESS: after an error */
	bool here;		      /* ... with the store that its record names */
	uint64_t blocks, free;	      /* of its store */
	uint64_t reserve;	      /* blocks that background copying leaves free */
	uint32_t highest;	      /* number of a shard that it ever held; 0 = not known */
	struct xbd_info info;	      /* if it answers */
	char clone_at[XBD_ADDR_TEXT]; /* of a second store with its UUID: identity_find_clones */
	char why[256];		      /* if it does not: to follow its name */
};

struct nodes {
	struct meta_node *node;
	size_t n;
	struct node_live *live; /* in the same order; NULL = not asked */
};

/* All nodes of the metadata, which is open. Free them by nodes_free. */
int nodes_load(struct cluster *cl, struct nodes *nodes);
void nodes_free(struct nodes *nodes);
/*
 * Ask all of them. Those that do not answer are no error. A record that an older version made does
 * not say on which machine its node is: `machine` is filled in here, and stays out of the record,
 * which older versions could not read then.
 */
int nodes_ask(struct cluster *cl, struct nodes *nodes);
/* nodes_load and nodes_ask. nodes_free follows in any case. */
int nodes_query(struct cluster *cl, struct nodes *nodes);
/* It responds with the registered store, and its disk works. */
bool node_works(const struct node_live *live);
/* Tells a store that it belongs to this cluster, so that other metadata refuses it; or no longer.
 */
void node_bind(struct cluster *cl, const struct meta_node *n, bool bind);
/* Binds the stores that older versions registered. */
void nodes_adopt(struct cluster *cl, const struct nodes *nodes);
/* NULL = there is none of this name. */
const struct meta_node *nodes_find(const struct nodes *nodes, const char *name);
/* The same, but also NULL if it has not replied to nodes_ask(). */
const struct meta_node *nodes_find_responsive(const struct nodes *nodes, const char *name);
/* Another node than `n` whose record names this store; NULL = none. */
const struct meta_node *nodes_find_store(const struct nodes *nodes, const struct meta_node *n,
					 const struct xbd_uuid *store);
/* Fails if another node has its store, which two concurrent "node add" can cause. */
int nodes_check_unique(struct cluster *cl, const struct nodes *nodes, const struct meta_node *n);
/* Is it an address? Then `addr` gets it as records have it. */
bool nodes_parse_address(const char *text, char addr[XBD_ADDR_TEXT]);
/*
 * The next node of a list "a,b,10.0.0.3" that `option` was given; moves *list on. NULL = it is no
 * node, and cl->why names the option.
 */
const struct meta_node *nodes_next(struct cluster *cl, const struct nodes *nodes,
				   const char *option, const char **list);

/* The address of a record that was read from the metadata. */
void node_address(const struct meta_node *n, struct sockaddr_storage *addr);
void node_addresses(const struct meta_node *n, struct addresses *all);
/* addr: as from nodes_parse_address. */
bool node_has_address(const struct meta_node *n, const char *addr);
/* A request for ask.h. answer: the type of its reply. */
struct wire_call node_call(const struct meta_node *n, struct xbd_send send, uint8_t answer,
			   struct call_tag tag);
/* An INFO request; shard 0 = about the store only. */
struct wire_call node_info_call(const struct meta_node *n, uint32_t shard);
/* Send it one. n->name may be empty. */
int node_query(struct cluster *cl, const struct meta_node *n, struct xbd_info *info);
/* Fails if the reply is from another store than the registered one, or its disk has failed. */
int node_check_store(struct cluster *cl, const struct meta_node *n, const struct xbd_info *info);
/* The node as a member of a shard. */
struct meta_member node_member(const struct meta_node *n);
/* The witness of a volume, and whether it is changing. NULL = it has none that is registered. */
const struct meta_node *nodes_find_witness(const struct nodes *nodes, const struct meta_volume *v,
					   enum witness_change *change);
/* Fails if the share of a volume that is not thin exceeds a store of this size. */
int node_check_size(struct cluster *cl, const char *name, uint64_t store_blocks,
		    const struct meta_volume *v, const char *remedy);
/* How many shards of these volumes the metadata puts on a node, or would ask it to vote on. */
uint64_t node_count_shards(const char *name, const struct meta_volume *v, size_t nvolumes);

#endif
