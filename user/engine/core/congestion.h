/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Congestion control for one direction of one path: a window in bytes, and a pacing rate. Pure.
 *
 * The window starts small and doubles per round trip at first, then grows additively, faster while
 * the path has no queue. It shrinks by 30 %, at most once per round trip, when
 *  - data is lost while there is a queue: that is how TCP sees a full link, so both share it;
 *  - more than 1 % is lost without one: a shallow buffer. Less is taken for a lossy link, and so
 *    is loss that the least window does not reduce;
 *  - the queuing delay exceeds a target, so that deep buffers do not delay leases.
 * The buffer of a fast link is shorter than scheduling noise, so a queue also counts if no sample
 * of a long series is without it. If so many flows share the link that even the least
 * window loses much, pacing goes below it.
 * The time that a peer holds a request is not part of the delay: a slow disk is not a full link.
 */
#ifndef XBD_CONGESTION_H
#define XBD_CONGESTION_H

#include <stdbool.h>
#include <stdint.h>

#include "base/assert.h"

enum congestion_class {
	CONGESTION_FOREGROUND,
	CONGESTION_BACKGROUND, /* low delay target: yields to all other traffic */
};

struct congestion {
	uint64_t window, in_flight; /* bytes */
	uint64_t peak, last_peak;   /* of in_flight, in this round and the one before */
	uint64_t growth;	    /* remainder of the additive increase, times the window */
	uint64_t loss_budget;	    /* bytes that may be lost without a cut, times 100 */
	uint64_t send_at;	    /* pacing */
	uint64_t cut_at;	    /* 0 = never: slow start */
	uint64_t progress_at;	    /* last acknowledgment, or first send after idle */
	uint64_t base_ns;	    /* least network round trip */
	uint64_t rtt_ns, queue_ns;  /* minimums of the last round; rtt_ns 0 = no sample yet */
	uint64_t round_at, round_rtt_ns, round_queue_ns;
	uint64_t newest_ns;		 /* queuing delay of the last sample */
	uint64_t last_queue_ns;		 /* ... and of the round before */
	uint64_t mean_ns;		 /* ... and its moving average */
	uint64_t target_ns;		 /* queuing delay that causes a cut */
	uint64_t cut_queue_ns;		 /* queuing delay at the first of a series of such cuts */
	uint8_t delay_cuts;		 /* length of that series */
	uint8_t futile_cuts;		 /* in a row, for delay, at the least window */
	int8_t lossy_cuts;		 /* the same for loss without a queue */
	uint8_t lossy_percent;		 /* that the link loses by itself; 0 = it is not known to */
	uint64_t span_acked, span_lost;	 /* bytes, to measure that */
	uint64_t lossy_window;		 /* no loss cuts below it on such a link */
	uint64_t yields_until;		 /* after a full queue it grows no faster than TCP */
	uint64_t plateau, plateau_until; /* ... and after any overflow, above this window */
	uint64_t series_ns;		 /* least queuing delay of the current series of samples */
	uint64_t standing_ns;		 /* ... and of the last */
	uint8_t series;			 /* their number */
	bool is_crowded;		 /* even the least window overflows the link */
	bool cut_for_delay;		 /* the last cut was not for a loss */
	bool seems_lossy; /* over 1 % was lost without a queue; the caller clears it */
	bool background;
};

void congestion_init(struct congestion *c, enum congestion_class class);
/* The path may have changed: forgets all but the bytes in flight. */
void congestion_restart(struct congestion *c);

/* The most that should be sent at once: a power of two of blocks, at most one operation. */
uint32_t congestion_burst(const struct congestion *c);

/*
 * Is there room for `bytes` beside `in_flight`? `extra` bytes may be in flight beyond the window:
 * the part of a message that is acknowledged only with its last burst.
 */
static inline bool congestion_fits(const struct congestion *c, uint64_t in_flight, uint32_t bytes,
				   uint32_t extra)
{
	if (c->cut_for_delay) /* the link does not idle, and a message more may take long on it */
		extra = 0;
	return !in_flight || in_flight + bytes <= c->window + extra;
}

/* When they may be sent; UINT64_MAX = not before an acknowledgment. */
static inline uint64_t congestion_send_at(const struct congestion *c, uint32_t bytes,
					  uint32_t extra)
{
	return congestion_fits(c, c->in_flight, bytes, extra) ? c->send_at : UINT64_MAX;
}

void congestion_sent(struct congestion *c, uint64_t now_ns, uint32_t bytes);

/* Each byte that was sent leaves the flight by one of these two. */
void congestion_acked(struct congestion *c, uint64_t now_ns, uint32_t bytes);

static inline void congestion_forget(struct congestion *c, uint32_t bytes)
{
	XBD_ASSERT(c->in_flight >= bytes);
	c->in_flight -= bytes;
}

/* Bytes sent at sent_ns are known to be lost. A timeout alone does not prove that. */
void congestion_lost(struct congestion *c, uint64_t now_ns, uint32_t bytes, uint64_t sent_ns);
/* An answer took rtt_ns, of which the peer held it for held_ns. Returns its queuing delay. */
uint64_t congestion_sample(struct congestion *c, uint64_t now_ns, uint64_t rtt_ns,
			   uint64_t held_ns);

/*
 * Is the window below one operation, on a link that is slow or not measured yet? Then a message
 * must not exceed it: the excess would stay in a deep buffer for long.
 */
bool congestion_is_strict(const struct congestion *c);
/* ... and the link is known to be slow. */
bool congestion_is_slow(const struct congestion *c);
/* Do packets wait in a queue on the path? */
bool congestion_has_queue(const struct congestion *c);
/* Is over 1 % lost without a long queue? Then a late reply is more likely lost than delayed. */
bool congestion_loses_often(const struct congestion *c);
/* Bytes per second at this round trip; falls while acknowledgments are overdue. */
uint64_t congestion_rate(const struct congestion *c, uint64_t now_ns, uint64_t rtt_ns);

/* The recent round trip of the network alone; 0 = not measured yet. */
static inline uint64_t congestion_network_ns(const struct congestion *c)
{
	return c->base_ns == UINT64_MAX ? 0 : c->base_ns + c->queue_ns + 1;
}

#endif
