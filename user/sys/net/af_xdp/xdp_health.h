/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Do packets still come by AF_XDP? Some drivers lose sockets or programs when they make their rings
 * anew, and report no error. Counters show it: packets that the program gave to a socket and that
 * never arrived there, or packets that come by the UDP socket while the program sees none. Other
 * drivers damage frames. This file also decides when a level that has failed is tried again. Pure:
 * numbers and time come in.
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

/* Zeroed before its first use. */
struct loss_watch {
	uint64_t given, received; /* at the last call */
	uint64_t excused;	  /* frames that are missing for a known reason */
	uint64_t overflows;
	unsigned looks;
};
/*
 * Frames that the socket has lost though it delivers others and had room, such as all long ones;
 * 0 = too few to judge. Call it at each turn of a timer, with the ring read empty.
 */
uint64_t queue_count_lost(struct loss_watch *w, uint64_t given, uint64_t received,
			  uint64_t overflows);

/* A zero-copy queue. Zeroed before its first use. */
struct silence_watch {
	uint64_t seen, missed;
	bool was_busy;
	unsigned looks;
};
/* True: it was busy, and gets nothing while the NIC drops frames. Call it twice a second. */
bool queue_is_deaf(struct silence_watch *w, uint64_t seen, uint64_t nic_missed);
/* Does the next call need a current nic_missed? */
bool queue_is_suspect(const struct silence_watch *w, uint64_t seen);

/* Damaged packets of a port. Zeroed before its first use. */
struct damage_watch {
	uint64_t by_xdp, by_socket; /* totals at since_ns */
	uint64_t since_ns;
	uint64_t blamed_ns;    /* when the port was; 0 = it is not */
	uint64_t acquitted_ns; /* when that proved wrong */
};
enum damage_step {
	DAMAGE_NONE,
	DAMAGE_BLAME,  /* only AF_XDP has damage: use the next level */
	DAMAGE_ACQUIT, /* the socket has it too since then: the sender is at fault */
};
/* Totals of damaged packets. evidence: those that were judged, by AF_XDP and by the socket. */
enum damage_step damage_judge(struct damage_watch *w, uint64_t now_ns, uint64_t by_xdp,
			      uint64_t by_socket, uint64_t evidence[2]);

/* Counts an event. True: it is the third within an hour. */
bool is_third_strike(uint32_t *strikes, uint64_t *first_ns, uint64_t now_ns);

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
