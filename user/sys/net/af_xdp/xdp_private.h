/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by xdp_ports.c, xdp.c, xdp_queue.c and xdp_send.c. */
#ifndef XBD_NET_XDP_PRIVATE_H
#define XBD_NET_XDP_PRIVATE_H

#include "sys/io/loop_request.h"
#include "sys/net/af_xdp/store_entry.h"
#include "sys/net/af_xdp/xdp.h"
#include "sys/net/af_xdp/xdp_health.h"
#include "sys/net/af_xdp/xdp_ports.h"
#include "sys/net/af_xdp/xdp_prog.h"
#include "sys/net/af_xdp/xsk.h"

#define BUDGET 512u /* frames of one queue before the others' turn */

struct xdp_queue {
	struct xdp *x;
	struct xskq *q;
	struct loop_request *poll;
	uint16_t index;
	uint64_t received;    /* frames */
	uint64_t given_up_ns; /* another store is to have it: no frames come any more; 0 = ours */
	struct queue_watch watch;
};

struct xdp {
	struct loop *l;
	const struct xdp_ops *ops;
	void *ctx;
	struct net_counters *count;
	struct xdp_prog *prog;
	struct store_entry *entry;
	struct iface port;
	unsigned scope; /* of link-local senders: the interface that the stack receives them on */
	uint8_t number;
	struct xbd_endpoint at; /* what we listen on; address :: = all of the interface */
	struct sealer *sealer;
	uint8_t sealed[XBD_BODY_MAX + sizeof(struct xbd_seal)]; /* on its way into a frame */

	uint64_t wanted; /* queues that we were told to take, a bit each; 0 = a fair share */
	uint32_t frames; /* of each queue */
	bool zerocopy, multibuf; /* sockets are opened so */
	unsigned nqueues;
	struct xdp_queue *queue[XBD_QUEUES_MAX];    /* those that are open ... */
	struct xdp_queue *by_index[XBD_QUEUES_MAX]; /* ... and by number; NULL = not open */
	uint64_t other_queue, other_queue_ns; /* packets that came on queues of others; when last */
	uint64_t take_at, pause_ns;	      /* a queue could not be had: when to try again */
};

/* XDP on one network port. */
struct xdp_port {
	struct xdp *xdp; /* NULL = packets from this port come by the UDP socket */
	struct xdp_info info;
	struct port_watch watch;
	enum net_level best; /* that was allowed when it was opened */
};

/* Where packets arrive: the ports below all interfaces that carry them. */
struct entries {
	unsigned n;
	struct entry_port {
		struct iface port;
		char top[IF_NAMESIZE];
		uint16_t vlan;
		uint8_t address; /* of xdp_ports_config.listen */
		bool generic;
	} at[PORTS_MAX];
	struct reason why; /* as in struct ports */
};

struct xdp_ports {
	struct loop *l;
	struct xdp_ports_config cfg;
	const struct xdp_ops *ops;
	void *ctx;
	struct net_counters *count;
	struct xbd_keyring keys;

	/* as they were when they were opened last */
	struct entries ports; /* each keeps its place; port.index 0 = none is there */
	unsigned last_arrival;
	struct ifaces carriers[XBD_ADDRESSES_MAX]; /* of addresses that are on none of them */
	struct xdp_port port[PORTS_MAX];
	uint64_t opened_ns;
	struct reason why; /* why there are none */

	struct loop_timer timer;
	uint64_t look_at;    /* when to look at the interfaces next */
	uint64_t changed_ns; /* when the ports were first seen to differ; 0 = they do not */
	uint64_t reopen_at;  /* the kernel had not released the old sockets yet; 0 = no need */
	unsigned tries;

	enum net_level best;	  /* better levels have failed lately */
	struct reason failed;	  /* how; "" = none has */
	struct level_retry retry; /* when the better levels are tried again */
	bool detached;		  /* somebody took our program off: it is not put back */
	bool denied;		  /* for lack of rights, which does not change */

	uint32_t *epoch;	    /* by shard: programs that are loaded later get these fences */
	uint64_t closed[XBD_V_END]; /* counters of programs that are gone */
};

/* Where packets arrive now. 0, or negative errno and why there is no port. */
int xdp_find_entries(const struct xdp_ports *s, struct entries *out, struct reason *why);

/*
 * Open the queues that we are to serve and do not have. 0 or the last error; -EBUSY: some still
 * belong to others. waits: for them, or for the kernel to let go of sockets that were closed.
 */
int xdp_take_queues(struct xdp *x, bool waits);
void xdp_close_queues(struct xdp *x);
void xdp_receive_queue(struct xdp_queue *q);

#define EACH_PORT(s, p)                                                                            \
	for (struct xdp_port *p = (struct xdp_port *)(s)->port; p < (s)->port + (s)->ports.n; p++) \
		if (p->xdp)

/* Somebody took our program off a port that is still there. */
bool xdp_ports_is_detached(const struct xdp_ports *s);

#endif
