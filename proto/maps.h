/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Values of the BPF maps: the bytes shared by the programs and the processes that load them. */
#ifndef XBD_MAPS_H
#define XBD_MAPS_H

#include "ackagg.h"
#include "siphash.h"
#include "verdict.h"
#include "wire.h"

/* Changes with any map's key, value or meaning; part of the names of pins. */
#define XBD_MAPS_LAYOUT 4

#define XBD_ADDRESSES_MAX 4u /* of a node */
#define XBD_SOCKETS_MAX	  8u /* UDP sockets of a process */

/* Map `config` of an exporting host, one element. */
struct xbd_xdp_config {
	__u16 port;    /* UDP destination port, network byte order */
	__u16 side;    /* enum xbd_side of the receiver */
	__u32 len_max; /* longest frame given to AF_XDP, bytes; longer ones are left to the kernel
			*/
	__u16 vlan;    /* id of the VLAN that our address is on; 0 = tags do not matter */
	__u16 more[XBD_SOCKETS_MAX - 1]; /* ports of its further sockets; 0 = none */
};

/* Map `local` there: addresses of this host, IPv4 mapped into IPv6 (::ffff:a.b.c.d); value unused.
 */
struct xbd_address {
	__u8 b[16];
};
#define XBD_LOCAL_MAX 64u

/* Map `keys`, one element per key id. */
struct xbd_key_entry {
	struct xbd_key key;
	__u32 live; /* 1 = accepted */
	__u32 pad;
};

/* An address and a port: where packets go, or where they come from. */
struct xbd_endpoint {
	struct xbd_address a;
	__u16 port; /* network byte order */
	__u16 pad;  /* zero */
};

/*
 * Maps of the storage nodes' program. All stores of a machine share it: each interface has one set
 * of maps. A store has a number there, and its daemon alone writes the elements with this number.
 *
 * Map `endpoints`: struct xbd_endpoint -> number of the store that packets there are for. This map
 * and `about` never change, so that each version can tell whether others use the program.
 */
#define XBD_STORES_MAX 32u

/* Map `about`, one element: can a daemon share these maps? */
struct xbd_about {
	__u32 layout;  /* XBD_MAPS_LAYOUT */
	__u32 flows;   /* id of the attached program's map `flows`; only 0.1.6 reads it */
	__u64 program; /* checksum of the program that is attached */
};

/* Map `stores`, mmap-able, by number. Padded so that no two daemons write to one cache line. */
struct xbd_store {
	struct xbd_endpoint at; /* what it listens on, :: = all of the interface; port 0 = nobody */
	__u16 side;		/* enum xbd_side of the receiver */
	__u16 vlan;		/* id of the VLAN that its address is on; 0 = tags do not matter */
	__u32 len_max; /* longest frame given to AF_XDP, bytes; longer ones are left to the kernel
			*/
	__u32 queue;   /* one of its receive queues, XBD_QUEUES_MAX = it has none */
	__u64 wanted;  /* receive queues that it was told to take, a bit each; 0 = a fair share */
	__u64 left_ns; /* CLOCK_BOOTTIME when its daemon ended; 0 = it has not */
	__u32 gated;   /* 1 = its daemon maintains `flows` and `sources` */
	__u32 all_replies;    /* of an export: 1 = all are steered; 0 = only DATA */
	__u32 leaves_program; /* always 1; only 0.1.6 reads it */
	__u32 pad;
};

#define XBD_LEN_ANY 0xffffffffu /* len_max of sockets that take frames of several buffers */

/*
 * Map `flows`. XDP runs before the host's firewall, so it steers only flows of which a packet has
 * lately come through the kernel's stack to the daemon. Times are those of xbd_alive.turned_ns.
 */
struct xbd_flow_key {
	struct xbd_address from;
	__u16 port;  /* of the sender, network byte order */
	__u16 store; /* number */
};

struct xbd_flow {
	struct xbd_address to;
	__u64 admitted_ns; /* when the daemon last received a packet by its UDP socket */
	__u64 sampled_ns;  /* XDP's: when it last left one to the stack for that */
	__u8 next_hop[6];  /* of answers, if `routed` */
	__u8 routed;	   /* 1 = the route back leaves by the interface that the flow comes on */
	__u8 samples;	   /* XDP's: how many since admitted_ns */
};
#define XBD_FLOWS_MAX	   8192u
#define XBD_FLOW_RENEW_NS  1000000000ll /* after that, single packets go to the stack ... */
#define XBD_FLOW_SAMPLE_NS 100000000ll	/* ... at this interval */
#define XBD_FLOW_SAMPLES   10u		/* after that many in vain, all do */

/* Map `sources`, longest prefix: 1 = the store serves these addresses, 0 = it does not. */
struct xbd_source_key {
	__u32 bits;  /* of what follows */
	__u32 store; /* number */
	struct xbd_address a;
};
#define XBD_SOURCES_MAX 66u /* of one store */

/*
 * Map `fences`: by number of the store a map that its daemon has made, mmap-able, one element per
 * shard. The daemon raises `epoch` after its promise is durable; XDP drops packets of older epochs.
 * `notified` belongs to XDP: when it last gave a stale packet to the daemon, so that it is
 * answered, in units of 2^20 ns.
 */
struct xbd_fence {
	__u32 epoch; /* 0 = none promised */
	__u32 notified;
};

/* Map `alive`, mmap-able, by number of the store: what XDP answers a PING with. */
struct xbd_alive {
	__u64 turned_ns; /* CLOCK_BOOTTIME when the daemon last turned its loop */
	__u64 answered;	 /* XDP's: time of the last PONG, in units of 2^XBD_PONG_SHIFT ns */
	__u64 pad[6];
};
#define XBD_PONG_SHIFT 16

/*
 * Map `queues`, mmap-able, one element per receive queue: who is served there, and totals. By them
 * the daemon notices when packets get lost between the network card and its sockets.
 */
struct xbd_queue {
	__u64 seen;   /* frames that the program was run for */
	__u64 given;  /* ... and gave to the AF_XDP socket of this queue */
	__u32 owner;  /* number of the store + 1, 0 = none: packets are left to the UDP sockets */
	__u32 missed; /* packets for a store that has no socket here */
	__u32 pad[10];
};

/* What `xbd host check` has found about zero-copy mode, unless that was a fault. */
enum xbd_checked : __u16 { XBD_UNCHECKED, XBD_CHECK_PASSED, XBD_CHECK_UNSUPPORTED };

/*
 * Map `port_1`, mmap-able, one element: what the daemons and the owner of a network port share. The
 * program does not read it.
 */
struct xbd_port {
	__u64 released_ns; /* until then (CLOCK_BOOTTIME) daemons have no socket here */
	__u64 drops_ns;	   /* since then ... */
	__u32 drops;	   /* ... so many zero-copy binds have dropped the link */
	__u32 mtu;	   /* for which the next three hold; 0 = for none */
	__u32 best;	   /* enum net_level: better ones have failed */
	enum xbd_checked checked;
	__u16 is_temporary; /* 1 = attached for a test: no other process may keep it */
	char evidence[160];
	char ahead[32]; /* a program in the dispatcher that ends the chain before ours */
};
#define XBD_PORT_MAP	  "port_1"
#define XBD_PORT_DETACHED (~0ull) /* released_ns */

/* Maps of the exporting host. `senders`: addresses of the storage nodes; `ops`: proto/ackagg.h. */
#define XBD_SENDERS_MAX 255u /* their numbers are below XBD_SLOT_NONE */

/* Exports of one host that share a program on an interface, and its version. */
#define XBD_EXPORTS_MAX	    1024u
#define XBD_EXPORTS_VERSION 2u

/*
 * Row of the placement table, by shard. A WRITE that names replica slots in `ver2` leaves the
 * exporting host once for each of them.
 */
struct xbd_place {
	struct xbd_endpoint to[XBD_REPLICAS_MAX];
};

/* Map `hops`: how the packets look that the kernel sends to an endpoint. */
struct xbd_hop {
	__u16 mac[6];		  /* destination and source */
	__u32 ifindex;		  /* 0 = nothing was sent yet */
	__u64 seen_ns;		  /* CLOCK_BOOTTIME */
	struct xbd_endpoint from; /* port 0 = that of the packet */
	__u32 pad;
};
#define XBD_HOPS_MAX (XBD_SENDERS_MAX * XBD_ADDRESSES_MAX)

/* What became of packets for several replicas. X(NAME, text) */
#define XBD_FANOUT_RESULTS(X)                                                                      \
	X(SENT, "packets sent once for all replicas")                                              \
	X(COPIES, "clones created by fan-out")                                                     \
	X(UNREACHED, "clones not created: no known route to the replica")                          \
	X(ODD, "fan-out packets for a shard that has no entry in the table")

enum xbd_fanout_result {
#define X(name, text) XBD_FANOUT_##name,
	XBD_FANOUT_RESULTS(X)
#undef X
		XBD_FANOUT_END
};

#define XBD_QUEUES_MAX 64u /* receive queues of one interface with an AF_XDP socket */

_Static_assert(sizeof(struct xbd_xdp_config) == 24, "config");
_Static_assert(sizeof(struct xbd_key_entry) == 24, "keys");
_Static_assert(sizeof(struct xbd_fence) == 8, "fence");
_Static_assert(sizeof(struct xbd_about) == 16, "about");
_Static_assert(sizeof(struct xbd_store) == 64, "stores");
_Static_assert(sizeof(struct xbd_alive) == 64, "alive");
_Static_assert(sizeof(struct xbd_queue) == 64, "queues");
_Static_assert(sizeof(struct xbd_port) == 224, "port_1");
_Static_assert(sizeof(struct xbd_endpoint) == 20, "endpoint");
_Static_assert(sizeof(struct xbd_place) == 100, "place");
_Static_assert(sizeof(struct xbd_hop) == 48, "hop");

#endif
