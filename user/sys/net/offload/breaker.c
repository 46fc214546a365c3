/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/offload/breaker.h"

#include "base/assert.h"

static void back_off(struct breaker *b, uint64_t now_ns)
{
	b->open = true;
	b->pause_ns = backoff_next(b->pause_ns, BREAKER_PAUSE_NS, BREAKER_PAUSE_MAX_NS);
	b->again_ns = now_ns + b->pause_ns;
	b->sent = b->lost = 0;
}

bool breaker_allows(struct breaker *b, uint64_t now_ns)
{
	if (!b->open)
		return true;
	if (!b->again_ns && now_ns >= b->end_ns)
		back_off(b, now_ns);
	XBD_ASSERT(b->sent <= BREAKER_TRIAL);
	return b->again_ns ? now_ns >= b->again_ns : b->sent < BREAKER_TRIAL;
}

void breaker_sent(struct breaker *b, uint64_t now_ns)
{
	if (b->open && b->again_ns) { /* a trial begins */
		XBD_ASSERT(now_ns >= b->again_ns);
		b->again_ns = 0;
		b->end_ns = now_ns + BREAKER_TRIAL_NS;
	}
	if (b->sent < UINT32_MAX)
		b->sent++;
}

bool breaker_arrived(struct breaker *b, uint64_t now_ns)
{
	if (b->open && b->again_ns)
		return false; /* sent before the pause: it did not last */
	b->sent = b->lost = 0;
	if (!b->open)
		return false;
	b->open = false;
	b->closed_ns = now_ns;
	return true;
}

bool breaker_lost(struct breaker *b, uint64_t now_ns, uint64_t sent_ns)
{
	if (b->open || sent_ns <= b->newest_ns || now_ns - sent_ns > BREAKER_STALE_NS)
		return false;
	b->newest_ns = sent_ns;
	if (!b->lost++)
		b->lost_ns = now_ns;
	if (b->lost < BREAKER_LOSSES || b->sent < BREAKER_LOSSES ||
	    now_ns - b->lost_ns < BREAKER_FOR_NS)
		return false;
	if (now_ns - b->closed_ns > 2 * b->pause_ns)
		b->pause_ns = 0; /* it has worked for a while */
	back_off(b, now_ns);
	return true;
}
