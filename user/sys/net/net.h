/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Packets in and out of one process, on whatever path: AF_XDP sockets behind an XDP program
 * (zero-copy, copy or generic), or a plain UDP socket. The UDP socket is always open, and gets all
 * packets that the XDP program leaves to the kernel. Runs on the event loop; what is sent during a
 * turn of the loop leaves at its end.
 *
 * The files, in the order in which a packet meets them:
 *
 *	net.c		opens and closes all others
 *	receive.c	turns batches of packets into messages, and hands them over
 *	packet_path.c	chooses the path when the process starts: read this first
 *	send.c		chooses the path of each message that is sent
 *	forward.c	forwards relayed writes to other nodes
 *	host_stack.c	makes AF_XDP obey the host's firewall and routes
 *	path_switch.c	moves to another port or address when the path to a node fails
 *	share.c		counts what takes the kernel path, and what arrives damaged
 *	pmtu.c		finds out how long packets to and from each node may be
 *	probe.c		finds offloads of NICs that do not deliver
 *	signing.c	chooses the key that signs a message
 *	ping.c		asks whether a node's daemon runs, and answers that question
 *	copy_target.c	the address, key and fragment length for resync from node to node
 *	peer/		addresses and what is known of them
 *	udp/		the UDP socket
 *	af_xdp/		AF_XDP sockets: xdp_ports.c for all network ports, xdp_port.c and
 *			xdp_check.c for one of them, xdp.c and xdp_queue.c for its sockets, xsk.c
 *			for one socket; xdp_prog.c for the XDP program that all stores of a machine
 *			share, store_entry.c for this store's place in its maps
 *	trial/		the traffic of `xbd host check`
 *	offload/	BPF programs that save an exporting host work: ackagg.c aggregates
 *			acknowledgements, fanout.c sends a write once for all replicas
 *	attach/		attaching BPF programs, sharing them with other processes (shared.h), and
 *			detaching those that dead processes have left
 *	netlink/	what the kernel says about interfaces, addresses and neighbours
 *
 * The BPF programs themselves are in kern/.
 */
#ifndef XBD_NET_H
#define XBD_NET_H

#include <sys/socket.h>

#include "sys/config/addresses.h"
#include "sys/config/nets.h"
#include "engine/core/codec.h"
#include "engine/core/path_choice.h"
#include "sys/io/loop.h"
#include "sys/net/peer/offload_check.h"
#include "sys/net/reason.h"
#include "proto/maps.h"

struct net;

/* AUTO: the path that costs least. XDP: any mode of it; fail rather than fall back to UDP. */
enum net_transport { NET_AUTO, NET_XDP, NET_UDP };

/*
 * Where acknowledgements are aggregated. AUTO: by TC, which leaves the device as it is. XDP costs
 * less where the driver has it.
 */
enum net_ackagg { NET_ACKAGG_AUTO, NET_ACKAGG_XDP, NET_ACKAGG_TC, NET_ACKAGG_OFF };

/* Levels of the packet path, best first. xbd_port.best has their numbers. X(NAME, text) */
#define NET_LEVELS(X)                                                                              \
	X(XDP_ZEROCOPY, "xdp-native-zerocopy")                                                     \
	X(XDP_COPY, "xdp-native-copy")                                                             \
	X(XDP_GENERIC, "xdp-generic-copy")                                                         \
	X(UDP, "udp")

enum net_level {
#define X(name, text) NET_LEVEL_##name,
	NET_LEVELS(X)
#undef X
};

struct net_config {
	enum net_transport transport;
	bool prefer_xdp;       /* with AUTO: XDP also where it saves little or costs more */
	bool is_opening;       /* side STORE: PONGs say that there is no daemon yet */
	bool reads_by_xdp;     /* side CLIENT: receive DATA by AF_XDP, as a store does with AUTO */
	enum xbd_side side;    /* which messages are received */
	const char *interface; /* for XDP; NULL = the one that has the listen address */
	/*
	 * Side CLIENT: the nodes that it will talk to. If neither an interface nor a listen address
	 * is given, the routes to them tell the interface.
	 */
	const struct sockaddr_storage *nodes;
	unsigned nnodes;
	struct sockaddr_storage listen; /* address and port; port 0 = any */
	const char *more_listen;	/* side STORE: see sys/config/addresses.h; may be NULL */
	const char *fallback;		/* side CLIENT: the setting export.fallback; may be NULL */
	uint32_t spread; /* side CLIENT: modulo their number, the address that it prefers of a node
			  */
	uint32_t frag_len;   /* 0 = as the network allows */
	uint32_t frames;     /* UMEM frames per queue; 0 = 4096 */
	uint64_t queues;     /* side STORE: receive queues to take, a bit each; 0 = a fair share */
	const char *pin_dir; /* side STORE: bpffs directory for pinned maps; NULL = no pins */
	enum net_ackagg
		ackagg;	      /* side CLIENT: where acknowledgements are aggregated, if possible */
	bool fanout;	      /* side CLIENT: send a write once for all replicas, if possible */
	uint32_t fanout_mark; /* mark (SO_MARK) of the packets that are sent so; 0 = none */
	const struct xbd_keyring *keys; /* NULL = the public one */
	const struct nets
		*allow; /* side STORE: sources that are served; NULL or none listed = all */
};

struct net_ops {
	/* A packet that passed all checks. m is valid during the call. */
	void (*rx)(void *ctx, const struct xbd_msg *m);
	bool takes_runs; /* rx handles xbd_msg.more; otherwise it gets single fragments */
	/* A batch of packets has been handed over. May be NULL. */
	void (*rx_end)(void *ctx);
	/*
	 * Side CLIENT, may be NULL: the host of an added peer is alive. Its daemon last turned its
	 * event loop idle_ns ago, or there is no daemon (NET_NO_DAEMON). Comes after net_ping(), or
	 * unasked if something was sent there. Anybody on the network could forge this: use it to
	 * be quicker, never to decide what is true.
	 */
	void (*host_alive)(void *ctx, uint32_t peer, uint64_t idle_ns);
	/* Side STORE, may be NULL: the packet path has another level now; see net_get_info(). */
	void (*level_changed)(void *ctx);
	/*
	 * Side CLIENT, may be NULL: from now on fragments to and from an added peer have frag_len
	 * bytes, since longer ones get lost, or do not any more. 0: not even the shortest get
	 * through.
	 */
	void (*pmtu_changed)(void *ctx, uint32_t peer, uint32_t frag_len);
	/*
	 * Side CLIENT, may be NULL: packets for several replicas do not arrive at this one, or do
	 * again. As long as they do not, it is sent packets of its own.
	 */
	void (*fanout_changed)(void *ctx, uint32_t peer, bool arrives);
	/*
	 * Side CLIENT: an added peer is reached by another port from now on, or at another of its
	 * addresses. NULL = paths never change.
	 */
	void (*path_changed)(void *ctx, uint32_t peer, bool has_new_address);
	/* Side CLIENT, may be NULL: this host has lost the address of `listen`, or has it again. */
	void (*address_changed)(void *ctx, bool there);
	/*
	 * An offload is not used any more, for the reason in `why`, or is used again. May be NULL;
	 * on side CLIENT, offloads are then not checked.
	 */
	void (*offload_changed)(void *ctx, const char *why, bool delivers);
};
#define NET_OFFLOAD_WHY 192
/* Log lines for it, with `why`. */
#define NET_OFFLOAD_BACK "offload re-enabled; the fault was: %s"
#define NET_NO_DAEMON	 UINT64_MAX

/* A key that is accepted. */
struct net_key {
	bool known, signs;
	uint32_t fingerprint;
	bool in_use;		 /* a packet with this key came lately ... */
	struct xbd_address from; /* ... from this address */
};

#define NET_SHARE_WHY 160

struct net_info {
	enum xbd_side side;
	enum net_level level;
	const char *level_text;
	struct reason why; /* why the level is no better: one line, empty if it is the best */
	struct reason level_why[NET_LEVEL_UDP]; /* the same for each better level that was tried */
	char interface[32];
	uint32_t mtu, frag_len, queues;
	bool reads_by_xdp; /* side CLIENT: it was asked for */
	bool dispatcher;   /* attached through the libxdp dispatcher */
	bool multibuf;	   /* packets larger than one frame are received */
	bool fenced;	   /* XDP drops packets of older epochs */
	char pin_why[256]; /* why the maps are not pinned though they should be */
	/* Packets that came on queues of other stores; the command by which they would not, or "".
	 */
	uint64_t other_queue;
	char steering[128];
	/* Side CLIENT: the offloads. Each `why` is one line, empty if the offload is in use. */
	bool ackagg;	 /* acknowledgements are aggregated ... */
	bool ackagg_xdp; /* ... by XDP in the driver, not by TC behind it */
	bool fanout;	 /* a write is sent once for all replicas */
	struct reason ackagg_why, ackagg_xdp_why, fanout_why;
	/* Packets that each of them has handled: acknowledgements, writes, and all received. */
	uint64_t ackagg_packets, fanout_packets, xdp_packets, udp_packets;
	char address_why[160]; /* side CLIENT: why nothing can be sent though the network works */
	char offload_why[OFFLOAD_WAYS][NET_OFFLOAD_WHY]; /* why it is not used; "" = it is */
	struct net_key key[XBD_KEYS];
	uint64_t not_allowed; /* packets refused for their source address */
	uint64_t unauthentic; /* packets refused for their key or tag */
	/* Percent of the recent packets from and to other hosts that took the kernel path. */
	int rx_share, tx_share; /* -1 = too few, or no BPF program is in use */
	char rx_share_why[NET_SHARE_WHY], tx_share_why[NET_SHARE_WHY]; /* "" = it is not low */
	char ahead[NET_SHARE_WHY]; /* a tcx program that keeps packets from ours; "" = none */
	uint64_t damaged_xdp, damaged_udp;
	uint64_t damaged_lately; /* since the last change of the level, without a pause of 30 s */
};

/* Counters kept in user space, besides the verdicts. X(name, text) */
#define NET_COUNTERS(X)                                                                            \
	X(rx_packets, "packets received")                                                          \
	X(rx_bytes, "bytes received")                                                              \
	X(rx_xsk, "packets received by AF_XDP")                                                    \
	X(rx_udp, "packets received by the UDP socket")                                            \
	X(rx_local, "packets received from this host, while BPF programs are in use")              \
	X(rx_probes, "path probes among those of the UDP socket, while BPF programs are in use")   \
	X(damaged_xdp, "packets or blocks that arrived damaged by AF_XDP")                         \
	X(damaged_udp, "packets or blocks that arrived damaged by the UDP socket")                 \
	X(forwarded_by_tc, "packets that TC relayed (obsolete, always 0)")                         \
	X(tx_packets, "packets sent")                                                              \
	X(tx_bytes, "bytes sent")                                                                  \
	X(tx_xsk, "packets sent by AF_XDP")                                                        \
	X(tx_local, "packets sent to this host; a node counts them only with XDP")                 \
	X(tx_calls, "send system calls and requests")                                              \
	X(tx_dropped, "packets not sent: queue full or address unknown")                           \
	X(data_bytes, "block data bytes sent and received")                                        \
	X(copied_bytes, "data bytes copied for reassembly or sending")                             \
	X(wakeups, "socket wakeups")

struct net_counters {
#define X(name, text) uint64_t name;
	NET_COUNTERS(X)
#undef X
	uint64_t verdict[XBD_V_END];	 /* in user space plus, where XDP runs, its own */
	uint64_t verdict_xdp[XBD_V_END]; /* of these, counted by XDP */
	uint64_t ackagg[XBD_ACKAGG_END]; /* side CLIENT: acknowledgements, by what became of them */
	uint64_t fanout[XBD_FANOUT_END]; /* side CLIENT: packets for several replicas, likewise */
};

/*
 * Open. why (256 bytes) gets one line on failure: what failed and what to do. Errors are negative
 * errno or -XBD_E*.
 */
int net_open(struct net **out, struct loop *l, const struct net_config *cfg,
	     const struct net_ops *ops, void *ctx, char *why);
void net_close(struct net *n);

/* Handle for an address, the same for the same address; at most NET_PEERS_MAX, least recently used
 * handles that were learnt from packets are reused first; added ones stay. UINT32_MAX = full. */
#define NET_PEERS_MAX 1024u
uint32_t net_peer_add(struct net *n, const struct sockaddr *addr, socklen_t len);
/* All addresses of an added peer; its handle stands for each. store: zero = not known. */
void net_peer_set_addresses(struct net *n, uint32_t peer, const struct addresses *list,
			    const struct xbd_uuid *store);
/* False for the handle of a further address. */
bool net_peer_is_added(const struct net *n, uint32_t peer);
/* An added peer may give its handle to another address from now on. */
void net_peer_release(struct net *n, uint32_t peer);
/* A peer is silent: let the kernel check which NIC has its address. */
void net_peer_check_neighbor(struct net *n, uint32_t peer);
/* First address of a handle; false = no such handle. */
bool net_peer_addr(const struct net *n, uint32_t peer, struct sockaddr_storage *addr);

/*
 * Queue a message to `count` peers. The data behind s is copied or sent before net_flush returns.
 * Nothing is promised: packets may be lost. A WRITE that names a head goes to the first peer only.
 */
void net_send(struct net *n, const uint32_t *peers, unsigned count, const struct xbd_send *s);
void net_flush(struct net *n);
/* May the queue wait for more messages? Not if it is long. If so, its data has been copied. */
bool net_defer_flush(struct net *n);
/*
 * The transport's part of a turn of loop_turn is these two: net_receive hands over what AF_XDP
 * sockets hold beside what woke the loop, net_flush sends. A turn that begins with loop_receive
 * calls them itself, and does not sleep while net_has_work.
 */
void net_receive(struct net *n);
bool net_has_work(const struct net *n);
/* Bytes that were flushed and still wait in the queues of this host. */
uint64_t net_backlog(const struct net *n);
/* Side CLIENT: the address of a peer, to be told to others; port 0 if it is on this host. */
struct xbd_endpoint net_remote_address(const struct net *n, uint32_t peer);
/* Side STORE: queue the received fragments of a relayed write for its targets. */
void net_forward(struct net *n, const struct xbd_msg *m, const struct xbd_place *place);
/* Readable when a socket has packets. Only to be polled: the event loop reads them. */
int net_fd(struct net *n);

/* What keeps the fragments for a peer from being longer. X(NAME, text), with the route's MTU */
#define NET_LIMITS(X)                                                                              \
	X(NONE, "")                                                                                \
	X(SET, "asked for")                                                                        \
	X(UNHEARD, "the node has not replied yet")                                                 \
	X(UNTESTED, "larger packets have not been tested yet")                                     \
	X(NO_THIRDS, "the route's MTU is %u, which allows 1368 bytes, but the node has a smaller " \
		     "MTU")                                                                        \
	X(ROUTE, "the route's MTU is %u")                                                          \
	X(LOST, "larger packets are lost although this host's MTU is %u: a switch on the path or " \
		"the node has a smaller MTU")                                                      \
	X(ALL_LOST, "only packets of a few hundred bytes arrive although this host's MTU is %u: "  \
		    "a switch on the path or the node has a smaller MTU")

enum net_limit {
#define X(name, text) NET_LIMIT_##name,
	NET_LIMITS(X)
#undef X
};

struct net_pmtu {
	uint32_t frag_len; /* bytes; 0 = not even the shortest get through */
	enum net_limit limit;
	char why[192];
};
void net_get_pmtu(const struct net *n, uint32_t peer, struct net_pmtu *out);

struct net_paths {
	uint16_t port;		  /* of this host, in use; 0 = the peer has one path */
	uint16_t avoided_port;	  /* the usual one, while it is not in use; else 0 */
	enum path_state left_for; /* the reason of the last change */
	uint8_t active, n;
	struct {
		char address[XBD_ADDR_TEXT];
		enum path_state state;
		uint8_t loss_percent;
		bool is_fallback;
		bool is_unrouted; /* silent from the start, and not on a network of this host */
	} at[XBD_ADDRESSES_MAX];
};
void net_get_paths(const struct net *n, uint32_t peer, struct net_paths *out);
/* Packets to or from the peer seem to be lost though the link is not full: measure its path. */
void net_note_loss(struct net *n, uint32_t peer);
/* As path_note_load(). */
void net_note_load(struct net *n, uint32_t peer, const struct path_load *load);

/* Side CLIENT: how the node `source` reaches `target`, without the slot. False = it cannot. */
bool net_describe_copy_target(const struct net *n, uint32_t source, uint32_t target,
			      struct xbd_copy_target *out);
/* Side STORE: a handle for that target, set to the key of the peer `owner`. UINT32_MAX = none. */
uint32_t net_find_copy_target(struct net *n, uint32_t owner, const struct xbd_copy_target *to);

/* Ask the host of a peer whether its daemon runs: net_ops.host_alive gets the answer. */
void net_ping(struct net *n, uint32_t peer);
/* As net_ping(), but XDP replies where it can. Some drivers drop such a reply. */
void net_ping_path(struct net *n, uint32_t peer);

/* XDP drops packets of a shard that are from older epochs. Never lowers; no-op without XDP. */
void net_raise_fence(struct net *n, uint32_t shard, uint32_t epoch);
/* Changes net_config.is_opening. */
void net_set_opening(struct net *n, bool is_opening);
/* Use these keys from now on. A storage node answers with the key it was asked with, as long as
 * that is known. */
void net_set_keyring(struct net *n, const struct xbd_keyring *kr);
/* Replaces net_config.allow. After an error, XDP may drop sources that are listed. */
int net_set_allow(struct net *n, const struct nets *allow);

/* Side CLIENT: where the replicas of a shard are. */
struct net_place {
	uint32_t shard;
	uint32_t peer[XBD_REPLICAS_MAX]; /* handle by replica slot; UINT32_MAX = none */
};
/*
 * Replaces the rows of these shards; one without peers is removed. Peers are added ones. 0 or
 * negative errno: writes go out one by one.
 */
int net_set_places(struct net *n, const struct net_place *rows, uint32_t count);
/* The table of aggregated acknowledgements (proto/ackagg.h); NULL = all come as messages. */
struct xbd_ackagg_op *net_ackagg_table(const struct net *n);
/* Aggregates the ACKs of an added peer. Returns its number in that table, or XBD_SLOT_NONE. */
uint8_t net_ackagg_add_sender(struct net *n, uint32_t peer);
/* Side CLIENT: the most NICs that a bond to the nodes uses at once, else 1. It may block. */
unsigned net_count_links(const struct net *n);

/* During net_ops.rx: the message completes a block whose checksum is wrong. */
void net_note_damage(struct net *n);

void net_get_info(const struct net *n, struct net_info *out);
void net_get_counters(const struct net *n, struct net_counters *out);

#endif
