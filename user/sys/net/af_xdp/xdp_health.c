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
