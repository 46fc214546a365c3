/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A circuit breaker for an offload: do the packets that it saves work on still reach a peer? The
 * caller reports what it sent by the offload and what became of it. One packet that arrived proves
 * that the offload works. If many in a row got lost, while the same data arrived by the ordinary
 * path, the offload is not used for this peer any more. After a pause, which gets longer each time,
 * a few packets try it again. No I/O and no clock.
 */
#ifndef XBD_NET_BREAKER_H
#define XBD_NET_BREAKER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/time.h"

/*
 * With a loss of 10 % each way, one packet in five is lost or its answer is: that many in a row are
 * one case in 600,000. Losses of a moment do not count as many.
 */
#define BREAKER_LOSSES	 8u
#define BREAKER_FOR_NS	 (250 * NS_MS)
#define BREAKER_STALE_NS NS_S /* a packet that old says nothing: its peer was away */

#define BREAKER_TRIAL	     4u		/* packets */
#define BREAKER_TRIAL_NS     NS_S	/* one of them has to arrive in that time */
#define BREAKER_PAUSE_NS     (5 * NS_S) /* the first one */
#define BREAKER_PAUSE_MAX_NS (640 * NS_S)

struct breaker {
	bool open;	    /* the way is not used, but for trials */
	uint32_t sent;	    /* packets since the last that arrived, or of this trial */
	uint32_t lost;	    /* of them, one for each moment of sending */
	uint64_t lost_ns;   /* when the first loss was noticed */
	uint64_t newest_ns; /* when the newest of the lost ones was sent */
	uint64_t again_ns;  /* open: when the next trial begins; 0 = one is running */
	uint64_t end_ns;    /* of the trial */
	uint64_t pause_ns;
	uint64_t closed_ns; /* when a trial succeeded last */
};

/* May a packet go that way now? */
bool breaker_allows(struct breaker *b, uint64_t now_ns);
/* A packet was sent that way. */
void breaker_sent(struct breaker *b, uint64_t now_ns);
/* A packet sent that way has arrived. True = the way is used again from now on. */
bool breaker_arrived(struct breaker *b, uint64_t now_ns);
/* A packet sent that way at sent_ns was lost, but the same data arrived by the ordinary way. True =
 * too many were lost: the way is given up for now. */
bool breaker_lost(struct breaker *b, uint64_t now_ns, uint64_t sent_ns);

#endif
