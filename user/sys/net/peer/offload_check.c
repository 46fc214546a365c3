/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/peer/offload_check.h"

#include <string.h>

#include "base/assert.h"
#include "base/time.h"

#define BUSY_NS	       (2000 * NS_MS) /* between checks while they are wanted */
#define BUSY_WANTS     8u /* after BUSY_NS. Retransmissions count, so a fault soon has them */
#define QUIET_NS       (10 * NS_S) /* between checks with fewer */
#define BROKEN_NS      (10 * NS_S) /* ... else, while an offload is broken */
#define GIVE_UP_NS     (10 * NS_S) /* a doubt is not pursued for longer than checks are wanted */
#define TIMEOUT_MIN_NS (50 * NS_MS)
#define QUEUED_NS      (500 * NS_MS) /* without any answer: more trains would lengthen a queue */
#define BUSY_RTTS      32u	     /* are added to BUSY_NS, for the same reason */
#define LOST_MAX       8u
#define UNUSED_MAX     3u
#define CONTROL	       (1u << OFFLOAD_NONE)
#define ALL_OFFLOADS   ((1u << OFFLOAD_WAYS) - 1 - CONTROL)

void offload_check_want(struct offload_check *c, uint64_t now)
{
	c->wanted_ns = now;
	if (c->sent || (c->sent_ns && now - c->sent_ns < BUSY_NS + BUSY_RTTS * c->rtt_ns))
		return;
	if (c->sent_ns && ++c->wants < BUSY_WANTS && now - c->sent_ns < QUIET_NS)
		return;
	c->wants = 0;
	c->at = now;
}

static bool is_whole(const struct offload_check *c, unsigned way)
{
	return c->back[way] >= OFFLOAD_TRAIN;
}

/* True = the way is in doubt, and another round is to follow at once. */
static bool judge_way(struct offload_check *c, unsigned way)
{
	bool unused = c->unused >> way & 1;

	/* a node with AF_XDP sends some answers by its socket, so once proves nothing */
	c->unused_rounds[way] =
		unused ? c->unused_rounds[way] + (c->unused_rounds[way] < UNUSED_MAX) : 0;
	if (unused ? c->unused_rounds[way] == UNUSED_MAX : is_whole(c, way)) {
		c->lost[way] = 0;
		c->broken &= (uint8_t)~(1u << way);
		return false;
	}
	if (unused)
		return c->lost[way] && !(c->broken >> way & 1);
	if (c->broken >> way & 1)
		return false;
	/* random loss hits the control as well, and so does not add up */
	if (is_whole(c, OFFLOAD_NONE))
		c->lost[way]++;
	else if (c->lost[way])
		c->lost[way]--;
	if (c->lost[way] == LOST_MAX)
		c->broken |= (uint8_t)(1u << way);
	return true; /* also after the verdict: the next round tells it to the peer */
}

static uint8_t judge_round(struct offload_check *c)
{
	uint8_t doubtful = 0;

	for (unsigned way = OFFLOAD_NONE + 1; way < OFFLOAD_WAYS; way++)
		if (c->sent >> way & 1 && judge_way(c, way))
			doubtful |= (uint8_t)(1u << way);
	c->timeout_ns = 2 * (c->rtt_ns ? c->rtt_ns : c->timeout_ns);
	return doubtful;
}

uint8_t offload_check_next(struct offload_check *c, uint64_t now)
{
	uint8_t ways = ALL_OFFLOADS;

	if (!c->at || now < c->at)
		return 0;
	if (c->sent && !c->rtt_ns && now - c->sent_ns < QUEUED_NS) {
		c->at = now + TIMEOUT_MIN_NS;
		return 0;
	}
	if (c->sent) {
		ways = judge_round(c);
		if (!ways || now - c->wanted_ns >= GIVE_UP_NS) {
			c->sent = 0;
			c->at = c->broken ? now + BROKEN_NS : 0;
			return 0;
		}
		ways |= CONTROL;
	}
	c->timeout_ns = clamp_u64(c->timeout_ns, TIMEOUT_MIN_NS, BUSY_NS);
	memset(c->back, 0, sizeof(c->back));
	c->unused = 0;
	c->rtt_ns = 0;
	c->sent = ways;
	c->sent_ns = now;
	c->at = now + c->timeout_ns;
	return ways;
}

void offload_check_take_answer(struct offload_check *c, uint64_t now, uint8_t way, bool as_asked)
{
	XBD_ASSERT(way < OFFLOAD_WAYS);
	c->rtt_ns = now - c->sent_ns + 1;
	if (!as_asked)
		offload_check_skip(c, way);
	else if (!is_whole(c, way))
		c->back[way]++;
}
