/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The UDP sockets: number 0, and more for further addresses or ports. Each peer names the one by
 * which it is reached. Receiving: one multishot request on the event loop fills buffers that it
 * picks itself; the kernel may hand over several datagrams of one sender at once (GRO). Sending:
 * messages are encoded once, whatever the number of receivers, and a whole turn's messages leave in
 * one sendmmsg; the fragments of a message are cut by the kernel (GSO).
 */
#ifndef XBD_NET_UDP_H
#define XBD_NET_UDP_H

#include "sys/keys/seal.h"
#include "sys/net/net.h"
#include "sys/net/peer/peers.h"

struct udp;

/* How a datagram has come. */
struct udp_arrival {
	struct sockaddr_storage from;
	uint8_t socket;
	/* zero without udp_report_arrival(): */
	struct in6_addr to; /* IPv4 mapped */
	unsigned ifindex;
};

struct udp_ops {
	/* Datagrams that came together, at most RUN_BATCH; valid during the call. */
	void (*rx)(void *ctx, const struct udp_arrival *a, const struct xbd_packet *p,
		   unsigned count);
	/* The firewall of this host has dropped a datagram. Must not send. */
	void (*refused)(void *ctx, const struct sockaddr *to);
};

/*
 * listen: addresses and port to bind; AF_UNSPEC = any address. Of several, the host need not have
 * all now. why: one line on failure.
 */
int udp_open(struct udp **out, struct loop *l, const struct addresses *listen,
	     const struct udp_ops *ops, void *ctx, struct net_counters *count, char *why);
void udp_close(struct udp *u);
/* A closed socket gets the address of socket 0 and a new port. 0 or negative errno. */
int udp_open_port(struct udp *u, uint8_t socket);
void udp_close_socket(struct udp *u, uint8_t socket);
/* The socket whose address is most like that of a peer, and so is probably on its subnet. */
uint8_t udp_find_nearest(const struct udp *u, const struct peer_key *to);

/* May the kernel merge datagrams of one sender and hand them over at once? At first it may. */
void udp_merge(struct udp *u, bool on);

/*
 * Fill all of struct udp_arrival from now on. If the socket is bound to a wildcard and sends
 * `replies`, they then leave from the address in the peer's link.local.
 */
void udp_report_arrival(struct udp *u, bool replies);

/* `s` encrypts the bodies of packets whose key asks for it. */
void udp_set_sealer(struct udp *u, struct sealer *s);

/* AF_INET or AF_INET6. */
int udp_family(const struct udp *u);
/* Bound address. */
void udp_address(const struct udp *u, uint8_t socket, struct sockaddr_storage *sa);
int udp_fd(const struct udp *u, uint8_t socket); /* -1 = it is closed */
/* The number by which BPF programs know the socket; 0 = this kernel has none. */
uint64_t udp_cookie(const struct udp *u, uint8_t socket);

/*
 * Queue a message to each peer; what s points to is not needed after the return. frag_len: 1024,
 * 1368, 2048 or 4096. The peers' addresses are needed until the next udp_flush.
 */
void udp_send(struct udp *u, const struct peer *const *to, unsigned count, const struct xbd_send *s,
	      const struct xbd_keyring *kr, uint32_t frag_len);
/* The same for a write that TC copies. Writes with the same `group` have the same receivers. */
void udp_send_shared(struct udp *u, const struct peer *to, uint64_t group, const struct xbd_send *s,
		     const struct xbd_keyring *kr, uint32_t frag_len);
/* The same for a message without a body, by another socket than the peer's. */
void udp_send_from(struct udp *u, uint8_t socket, const struct peer *to, const struct xbd_send *s,
		   const struct xbd_keyring *kr);
/* Queue a received fragment to each peer. A sealed one is sealed again: it was opened in place. */
void udp_forward(struct udp *u, const struct peer *const *to, unsigned count,
		 const struct xbd_msg *m, const struct xbd_keyring *kr);
/* Tells the kernel that the next hop to the peer is alive. Sends nothing. */
void udp_confirm_neighbor(const struct udp *u, const struct peer *to);
/* Bytes, with the kernel's overhead, that were sent and have not left the NIC. */
uint64_t udp_backlog(const struct udp *u);
/* Queue a one-packet message `count` times; segmented: in one send, even while that is avoided. */
void udp_send_train(struct udp *u, const struct peer *to, const struct xbd_send *s,
		    const struct xbd_keyring *kr, unsigned count, bool segmented);
/* Send each packet by itself, or stop doing so. */
void udp_avoid_segmentation(struct udp *u, bool avoid);
/* The kernel has refused to segment, so each packet is sent by itself. */
bool udp_segmentation_refused(const struct udp *u);
/* Packets for several replicas carry this mark from now on, for other programs on this host; 0 =
 * none. False = this process may not set marks. */
bool udp_set_mark(struct udp *u, uint32_t mark);
/* A packet for several replicas was longer than the path's MTU: send each its own. */
bool udp_shared_refused(const struct udp *u);
/* Packets have another length from now on: try again to send one for several replicas. */
void udp_shared_again(struct udp *u);
void udp_flush(struct udp *u);
/* As net_defer_flush. */
bool udp_defer_flush(struct udp *u);
bool udp_pending(const struct udp *u);

#endif
