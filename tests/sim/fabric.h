/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * With opt.networks, each node has that many addresses, and each network has equal links, of which
 * a hash of hosts and port picks one. Exporting hosts run core/path_choice.h on them. Traffic
 * between nodes, and of older versions, is not affected.
 */
#ifndef SIM_FABRIC_H
#define SIM_FABRIC_H

#include "engine/core/path_choice.h"
#include "prng.h"

#define FABRIC_LINKS 4u
#define FABRIC_NODES 8u
/* A store knows a peer by its host, and above that by its lane: port and address. */
#define LANE_SHIFT 8

struct sim;
struct host;
struct event;
struct xbd_msg;
struct xbd_send;

struct fabric {
	struct prng prng;
	uint32_t lane; /* of the message that is being sent */
	uint32_t changes;
	struct fabric_link {
		uint32_t loss; /* of 1000 */
		uint64_t delay_ns;
		uint32_t long_loss[2]; /* of 1000 packets with data: to nodes, and from them */
		uint32_t mtu;	       /* 0 = any */
		uint32_t mbit;	       /* 0 = any; each direction has a queue: */
		uint64_t buffer_ns, busy_until[2];
	} link[XBD_ADDRESSES_MAX][FABRIC_LINKS];
	bool has_old_nodes; /* their replies to PINGs cannot be relied on */
	uint8_t fallbacks;  /* a bit per address */
	uint8_t clone_at;   /* the address at which another daemon replies to probes; 0 = none */
};

struct host_paths {
	bool is_used;
	struct paths all;
	struct path_choice to[FABRIC_NODES];
	uint16_t port[XBD_SOCKETS_MAX], ports; /* 0 = closed */
	uint64_t due_at;
	uint32_t probes;
};

void fabric_init(struct sim *s);
void fabric_event(struct sim *s, const struct event *ev);
/* lane: not 0, which stands for the single path. */
struct fabric_link *fabric_find_link(struct sim *s, uint8_t from, uint8_t to, uint32_t lane);
/* What depends on the length of a packet. False = it is lost. Adds its delay to *ns. */
bool fabric_carries(struct sim *s, struct fabric_link *link, uint8_t from, uint32_t len,
		    uint64_t *ns);

void fabric_start(struct host *h);
/* Sets the lane for a request of this host. */
void fabric_choose(struct host *h, uint32_t node, const struct xbd_send *m);
/* False = its socket is closed. */
bool fabric_receive(struct host *h, uint32_t node, uint32_t lane, const struct xbd_msg *m);
void fabric_note_loss(void *host, uint32_t node);
void fabric_note_load(void *host, uint32_t node, const struct path_load *load);
void fabric_turn(struct host *h);

#endif
