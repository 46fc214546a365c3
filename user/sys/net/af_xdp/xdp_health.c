/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/af_xdp/xdp_health.h"

#include "base/assert.h"
#include "base/time.h"

/* Peers renew their leases ten times a second: if three frames in a row do not arrive, all are
 * lost. */
#define STUCK_FRAMES 3u
#define STUCK_NS     (200 * NS_MS)
#define BLIND_FRAMES 32u
#define BLIND_NS     (400 * NS_MS)
#define LOST_FRAMES  3u
#define LOST_LOOKS   3u /* more than it takes to find a queue stuck */
#define BUSY_FRAMES  64u
#define DEAF_FRAMES  8u
#define DEAF_LOOKS   4u /* after so many, it is only idle */
#define DAMAGED_MIN  8u
#define ACQUIT_NS    (60 * NS_S)
#define HOUR_NS	     (3600 * NS_S)

bool queue_is_stuck(struct queue_watch *w, uint64_t now_ns, uint64_t given, uint64_t received)
{
	XBD_ASSERT(now_ns >= w->since_ns);
	XBD_ASSERT(received >= w->received);
	/* `given` can go back: generic XDP counts for one queue on several CPUs, without a lock */
	if (received != w->received || given <= w->given || !w->since_ns) {
		*w = (struct queue_watch){given, received, now_ns, 0};
		return false;
	}
	/* once is not enough: a process that was asleep looks before it has read what came */
	return ++w->looks >= 2 && given - w->given >= STUCK_FRAMES &&
	       now_ns - w->since_ns >= STUCK_NS;
}

uint64_t queue_count_lost(struct loss_watch *w, uint64_t given, uint64_t received,
			  uint64_t overflows)
{
	/* What was given by the last call cannot be on its way any more. */
	uint64_t missing = w->given > received ? w->given - received : 0;
	bool delivers = received != w->received;

	w->given = given;
	w->received = received;
	if (overflows != w->overflows) {
		w->overflows = overflows;
		w->excused = UINT64_MAX;
	} else if (w->excused == UINT64_MAX && !delivers) { /* now the count is exact */
		w->excused = missing;
	}
	if (missing < LOST_FRAMES || missing - LOST_FRAMES < w->excused)
		w->looks = 0;
	else if (delivers && ++w->looks >= LOST_LOOKS)
		return missing - w->excused;
	return 0;
}

bool queue_is_suspect(const struct silence_watch *w, uint64_t seen)
{
	return w->was_busy && seen == w->seen;
}

bool queue_is_deaf(struct silence_watch *w, uint64_t seen, uint64_t nic_missed)
{
	if (!queue_is_suspect(w, seen) || w->looks == DEAF_LOOKS) {
		*w = (struct silence_watch){.seen = seen,
					    .was_busy = seen - w->seen >= BUSY_FRAMES};
		return false;
	}
	if (!w->looks++)
		w->missed = nic_missed;
	return nic_missed >= w->missed + DEAF_FRAMES;
}

enum damage_step damage_judge(struct damage_watch *w, uint64_t now_ns, uint64_t by_xdp,
			      uint64_t by_socket, uint64_t evidence[2])
{
	enum damage_step step = DAMAGE_NONE;

	evidence[0] = by_xdp - w->by_xdp;
	evidence[1] = by_socket - w->by_socket;
	if (w->blamed_ns && now_ns - w->blamed_ns < ACQUIT_NS && evidence[1] >= DAMAGED_MIN) {
		step = DAMAGE_ACQUIT;
		w->blamed_ns = 0;
		w->acquitted_ns = now_ns;
	} else if (evidence[0] >= DAMAGED_MIN && evidence[0] > 4 * evidence[1] &&
		   (!w->acquitted_ns || now_ns - w->acquitted_ns >= HOUR_NS)) {
		/* A block counts for its last fragment, so a few of the socket's prove nothing. */
		step = DAMAGE_BLAME;
		w->blamed_ns = now_ns;
	} else if (w->since_ns && now_ns - w->since_ns < HOUR_NS) {
		return DAMAGE_NONE;
	}
	w->by_xdp = by_xdp;
	w->by_socket = by_socket;
	w->since_ns = now_ns;
	return step;
}

bool is_third_strike(uint32_t *strikes, uint64_t *first_ns, uint64_t now_ns)
{
	if (!*strikes || now_ns - *first_ns >= HOUR_NS) {
		*strikes = 0;
		*first_ns = now_ns;
	}
	return ++*strikes >= 3;
}

bool port_is_blind(struct port_watch *w, uint64_t now_ns, uint64_t seen, uint64_t arrived,
		   uint64_t by_udp)
{
	XBD_ASSERT(now_ns >= w->since_ns);
	/* totals of the kernel's may start anew with the driver */
	if (seen != w->seen || arrived < w->arrived || !w->since_ns) {
		*w = (struct port_watch){seen, arrived, by_udp, now_ns};
		return false;
	}
	return arrived - w->arrived >= BLIND_FRAMES && by_udp - w->by_udp >= BLIND_FRAMES &&
	       now_ns - w->since_ns >= BLIND_NS;
}

void level_failed(struct level_retry *r, uint64_t now_ns, uint64_t began_ns)
{
	XBD_ASSERT(now_ns >= began_ns);
	if (now_ns - began_ns >= 2 * r->pause_ns)
		r->pause_ns = 0;
	r->pause_ns = backoff_next(r->pause_ns, LEVEL_PAUSE_MIN_NS, LEVEL_PAUSE_MAX_NS);
	r->at_ns = now_ns + r->pause_ns;
}
