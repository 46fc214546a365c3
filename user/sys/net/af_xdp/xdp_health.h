/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Do packets still come by AF_XDP? Some drivers lose sockets or programs when they make their rings
 * anew, and report no error. Counters show it: packets that the program gave to a socket and that
 * never arrived there, or packets that come by the UDP socket while the program sees none. This
 * file also decides when a level that has failed is tried again. Pure: numbers and time come in.
 */
#ifndef XBD_NET_XDP_HEALTH_H
#define XBD_NET_XDP_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

#include "base/time.h"

#define LEVEL_PAUSE_MIN_NS (10 * NS_S)	 /* 10 s */
#define LEVEL_PAUSE_MAX_NS (3600 * NS_S) /* 1 h */

/* One receive queue. Zeroed before its first use. */
struct queue_watch {
	uint64_t given, received; /* when it last was in order */
	uint64_t since_ns;
	unsigned looks; /* at which it was not */
};
/*
 * Totals of frames given to the socket and received from it. True: they get lost, so that every
 * peer on this queue waits in vain. Call it at each turn of a timer.
 */
bool queue_is_stuck(struct queue_watch *w, uint64_t now_ns, uint64_t given, uint64_t received);

/* All queues of a port. Zeroed before its first use. */
struct port_watch {
	uint64_t seen, arrived, by_udp;
	uint64_t since_ns;
};
/*
 * Totals of frames that the program saw, that the kernel counts for the port, and of packets that
 * the UDP socket received. True: the driver does not show the program what arrives.
 */
bool port_is_blind(struct port_watch *w, uint64_t now_ns, uint64_t seen, uint64_t arrived,
		   uint64_t by_udp);

/* When to try again. Zeroed before its first use. */
struct level_retry {
	uint64_t pause_ns;
	uint64_t at_ns; /* 0 = nothing has failed */
};
/* A level that was in use since began_ns has failed. The next pause is longer if that was short. */
void level_failed(struct level_retry *r, uint64_t now_ns, uint64_t began_ns);

#endif
