/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Addresses and their handles. A handle is an index into a fixed table; an address has one handle.
 * Addresses that the caller has added stay. Those that were learnt from packets are replaced by new
 * ones, least recently used first, but never while they are in use: otherwise a host that sends
 * from many addresses could take over a handle, and get the answers that are meant for its owner.
 */
#ifndef XBD_NET_PEERS_H
#define XBD_NET_PEERS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#include "base/time.h"
#include "sys/net/peer/offload_check.h"
#include "sys/net/peer/pmtu_search.h"
#include "proto/maps.h"

#define PEERS_MAX	1024u
#define PEERS_MAX_STORE (4 * XBD_SHARDS_MAX) /* each shard's owner, on several paths */
#define PEER_NONE	UINT32_MAX
#define PEER_KEPT_NS	(2 * NS_S) /* a learnt address stays that long after its last packet */

/* An address with IPv4 mapped into IPv6, so that one comparison does. */
struct peer_key {
	struct in6_addr addr;
	uint32_t scope;
	uint16_t port; /* network byte order */
	uint16_t pad;  /* zero */
};

/* How frames to a peer look below UDP; learnt from its frames (AF_XDP only). */
struct peer_link {
	struct in6_addr local; /* our address it talks to; the UDP socket tells it, too */
	uint8_t mac[6];	       /* that its last frame came from */
	uint8_t local_mac[6];
	uint16_t tci; /* VLAN tag, host byte order */
	bool tagged;
	bool known;
	uint8_t port;	/* index of the network port on which its last packet came ... */
	uint16_t queue; /* ... and of the socket there */
};

/* What the host's own stack does with the packets of a peer: see sys/net/host_stack.h. */
struct peer_flow {
	uint64_t admitted_ns;	  /* when XDP was last told to steer it; 0 = it is not */
	uint64_t looked_up_ns;	  /* when the route back was */
	uint64_t socket_until_ns; /* the firewall has refused an answer: it gets to see all */
	uint64_t confirm_ns;	  /* when its neighbor entry is to be confirmed next */
	unsigned ifindex;	  /* on which the stack receives it; 0 = not known */
	uint32_t mtu;		  /* of the route; 0 = that of the interface */
	uint8_t next_hop[6];
	bool routed;	  /* the route leaves by `ifindex`, to next_hop */
	bool is_looking;  /* the worker is looking up the route */
	bool is_probed;	  /* by route_check_neighbor() */
	bool doubtful;	  /* the route may have changed */
	bool socket_next; /* the next answer goes through the stack */
};

struct peer {
	struct peer_key key;
	struct sockaddr_storage sa; /* in the family of our socket */
	socklen_t sa_len;
	uint32_t next; /* of the same hash, PEER_NONE = last */
	bool used, added;
	bool is_local;		  /* on this host; a node knows that only with XDP */
	uint8_t socket;		  /* of ours, by which it is reached */
	uint8_t address;	  /* which of its node's addresses this is */
	uint32_t alias_of;	  /* the node's handle, if that is another; else 0 */
	uint32_t sender;	  /* its number for ACK aggregation, plus one; 0 = none */
	struct peer_paths *paths; /* sys/net/path_switch.h; NULL = it has one path */
	uint32_t frag_len;	  /* bytes; 0 = not known */
	uint32_t mtu;		  /* of the route there ... */
	uint64_t mtu_at;	  /* ... at this time; 0: nobody tries which lengths get through */
	struct pmtu_search pmtu;
	struct offload_check offloads;
	uint8_t asks_with;	      /* id of the key of its last packet */
	uint64_t seen_ns;	      /* when its last packet came, or the address was asked for */
	uint64_t pinged, last_pinged; /* stamps of the PINGs without an answer; pinged 0 = none */
	struct peer_link link;
	struct peer_flow flow;
};

struct peers {
	struct peer *peer;
	uint32_t bucket[PEERS_MAX];
	uint32_t max, hand; /* slots; where the search for a stale one goes on */
	uint32_t count;	    /* slots ever used */
	uint64_t now_ns;    /* set by the caller before peers_get() */
	int family;	    /* of our socket */
};

/* family: AF_INET or AF_INET6, of the socket that will be used for sending. 0 or -ENOMEM. */
int peers_init(struct peers *p, int family, uint32_t max);
void peers_free(struct peers *p);

/* -EAFNOSUPPORT if it is neither IPv4 nor IPv6. */
int peer_key_of(struct peer_key *key, const struct sockaddr *sa);

/* Handle of the address, made if it has none; PEER_NONE if the table is full or the socket's
 * family cannot reach it. `added`: it stays. */
uint32_t peers_get(struct peers *p, const struct peer_key *key, bool added);

/* One handle for all senders that get none of their own. It is valid until the next call. */
uint32_t peers_lend(struct peers *p, const struct peer_key *key);

/* Each handle takes the other's address, and forgets how that is reached. */
void peers_swap_keys(struct peers *p, uint32_t a, uint32_t b);

/* Forget how frames to the peers look: they have to be learnt anew. */
void peers_forget_links(struct peers *p);

/* Its handle, PEER_NONE if it has none. */
uint32_t peers_find(const struct peers *p, const struct peer_key *key);

bool peer_key_is_ipv4(const struct peer_key *key);
bool peer_key_is_loopback(const struct peer_key *key);
/* The length of the addresses' common prefix. */
unsigned peer_key_common_bits(const struct peer_key *a, const struct peer_key *b);
/* As BPF programs have it. */
struct xbd_endpoint peer_endpoint(const struct peer_key *key);
/* The address as the user wrote it: IPv4 as AF_INET. */
void peer_sockaddr(const struct peer_key *key, struct sockaddr_storage *sa);

#endif
