/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/peer/pmtu_search.h"

#include <string.h>

#include "base/assert.h"
#include "base/time.h"
#include "proto/wire.h"

#define CONFIRM_NS    (1000 * NS_MS)  /* between probes of the size in use */
#define DATA_NS	      (250 * NS_MS)   /* ... while data is sent */
#define AFTER_DATA_NS (3000 * NS_MS)  /* ... after one that went with data, as the next will */
#define IDLE_NS	      (10000 * NS_MS) /* no data for that long ... */
#define REST_NS	      (60000 * NS_MS) /* ... is time for one probe in this time */
#define ANSWER_NS     (50 * NS_MS)    /* an answer that takes longer may be lost */
#define ROUND_NS      (25 * NS_MS)    /* between rounds as long as that is so */
#define NONE_NS	      (200 * NS_MS)   /* ... while no size gets through */
#define SLOW_NS	      (1000 * NS_MS)  /* ... while the peer is silent */
#define RETRY_NS      (3000 * NS_MS)  /* until larger ones are tried again */
#define RETRY_MAX     (60000 * NS_MS)
#define RTT_MAX	      (250 * NS_MS) /* a longer one is a stall */
/* A length that did not last for that long is tried again later and later. */
#define STEADY_NS (10000 * NS_MS)

/*
 * Rounds in a row that make a size too long. At 30 % of loss each way half of all probes are lost:
 * eight in a row once in 250. To say that no data gets through at all takes a second of them.
 */
static const uint8_t lost_max[PMTU_STEPS] = {UINT8_MAX, 40, 8, 8, 8};
#define SILENT_MAX 24u /* rounds; then the peer is probed slowly */

static uint8_t step_bit(uint8_t step)
{
	return (uint8_t)(1u << step);
}

static uint64_t at_least(uint64_t least_ns, uint64_t ns)
{
	return ns > least_ns ? ns : least_ns;
}

/* All steps from `first` to `last`. */
static uint8_t step_range(uint8_t first, uint8_t last)
{
	return (uint8_t)((2u << last) - (1u << first));
}

uint32_t pmtu_step_bytes(uint8_t step)
{
	static const uint32_t bytes[PMTU_STEPS] = {1024, 1024, XBD_FRAG_THIRD, 2048, 4096};

	XBD_ASSERT(step < PMTU_STEPS);
	return bytes[step];
}

uint8_t pmtu_step_of(uint32_t bytes)
{
	uint8_t step = PMTU_4K;

	while (step > PMTU_NONE && pmtu_step_bytes(step) > bytes)
		step--;
	return step;
}

void pmtu_search_init(struct pmtu_search *p, uint64_t now, uint8_t top)
{
	XBD_ASSERT(top >= PMTU_1K && top < PMTU_STEPS);
	*p = (struct pmtu_search){
		.top = top, .use = PMTU_1K, .at = now, .data_at = now, .retry_ns = RETRY_NS};
}

/* Use another length from now on. The losses that were counted say nothing about it. */
static void use_step(struct pmtu_search *p, uint64_t now, uint8_t step)
{
	XBD_ASSERT(step <= p->top);
	p->use = step == PMTU_THIRD && !p->thirds ? PMTU_1K : step;
	p->waits = false;
	p->at = now;
	memset(p->lost, 0, sizeof(p->lost));
}

void pmtu_search_set_max(struct pmtu_search *p, uint64_t now, uint8_t top)
{
	XBD_ASSERT(top >= PMTU_1K && top < PMTU_STEPS);
	if (top == p->top)
		return;
	p->top = top;
	p->retry_ns = RETRY_NS;
	p->larger_at = now;
	if (p->use > top)
		use_step(p, now, top);
	p->at = now;
}

/* Nobody needs to know the length now: the next data brings the next probe with it. */
static uint64_t pause_ns(const struct pmtu_search *p, uint64_t now, uint64_t usual_ns)
{
	return now - p->data_at >= IDLE_NS ? REST_NS : usual_ns;
}

void pmtu_search_note_data(struct pmtu_search *p, uint64_t now)
{
	p->data_at = now;
	if (p->silent >= SILENT_MAX && now - p->asked_at >= SLOW_NS && now < p->at)
		p->at = now;
	if (p->has_answered && !p->waits && now < p->at &&
	    now - p->asked_at >= at_least(DATA_NS, 8 * p->rtt_ns))
		p->at = now;
}

/* Until the next round, if this one is not answered. Rounds in quicker succession than the round
 * trip would fill the slow link whose queue delays them. */
static uint64_t answer_timeout(const struct pmtu_search *p, uint64_t now)
{
	if (p->silent >= SILENT_MAX)
		return pause_ns(p, now, SLOW_NS);
	if (p->has_answered && p->use == PMTU_NONE)
		return NONE_NS;
	return p->waits ? at_least(ROUND_NS, p->rtt_ns) << p->silent / 4
			: at_least(ANSWER_NS, 2 * p->rtt_ns);
}

/* The probes of the next round. */
static uint8_t choose_probes(struct pmtu_search *p, uint64_t now)
{
	uint8_t ask;

	/* Until anything comes back, long probes prove nothing, and would only lengthen a queue. */
	if (!p->has_answered || p->silent >= 3)
		return step_bit(PMTU_NONE);
	if (p->waits || p->use == PMTU_NONE)
		return step_range(PMTU_NONE, p->use == PMTU_NONE ? PMTU_1K : p->use);
	ask = step_bit(p->use);
	if (p->use < p->top && now >= p->larger_at) {
		ask |= step_range(p->use + 1, p->top);
		p->larger_at = now + p->retry_ns;
	}
	return ask;
}

uint8_t pmtu_search_next_probes(struct pmtu_search *p, uint64_t now)
{
	struct pmtu_round *r;
	uint8_t ask;

	if (now < p->at)
		return 0;
	ask = choose_probes(p, now);
	if (!p->thirds) /* the peer would count the probe as a bad packet */
		ask &= (uint8_t)~step_bit(PMTU_THIRD);
	r = &p->round[++p->newest % PMTU_ROUNDS];
	*r = (struct pmtu_round){.at = now, .sent = ask};
	p->at = now + answer_timeout(p, now);
	p->asked_at = now;
	p->waits = true;
	p->silent++;
	return ask;
}

static struct pmtu_round *find_round(struct pmtu_search *p, uint64_t sent)
{
	for (unsigned i = 0; i < PMTU_ROUNDS; i++)
		if (p->round[i].at == sent && sent)
			return &p->round[i];
	return NULL;
}

static bool is_too_long(const struct pmtu_search *p, uint8_t step)
{
	return p->lost[step] >= lost_max[step];
}

/* The length in use is too long: use the longest one that seems to get through. */
static void lower_step(struct pmtu_search *p, uint64_t now)
{
	uint8_t step = is_too_long(p, PMTU_1K) ? PMTU_NONE : p->use - 1;

	while (step > PMTU_1K && p->lost[step] > lost_max[step] / 2)
		step--;
	if (p->raised_at && now - p->raised_at < STEADY_NS)
		p->retry_ns = backoff_next(p->retry_ns, RETRY_NS, RETRY_MAX);
	else
		p->retry_ns = RETRY_NS;
	p->larger_at = now + p->retry_ns;
	use_step(p, now, step);
}

/* A probe came back. Shorter ones get through, too; longer ones of its round may be lost. */
static void count_losses(struct pmtu_search *p, struct pmtu_round *r, uint8_t step)
{
	for (uint8_t i = PMTU_1K; i <= step; i++)
		p->lost[i] = 0;
	p->missing &= (uint8_t)~step_range(PMTU_NONE, step);
	for (unsigned i = step + 1u; i < PMTU_STEPS; i++) {
		if (!(r->sent & ~r->back & ~r->missed & step_bit(i)))
			continue;
		/* XDP answers probes without a body, the daemon all others: it may just be slow */
		if (step == PMTU_NONE && i > PMTU_1K)
			continue;
		r->missed |= step_bit(i);
		p->missing |= step_bit(i);
		p->lost[i] += p->lost[i] < UINT8_MAX;
	}
}

/* Each answer states it anew: the peer's MTU may have changed. */
static void learn_thirds(struct pmtu_search *p, uint64_t now, bool thirds)
{
	if (thirds == p->thirds)
		return;
	p->thirds = thirds;
	p->larger_at = now;
	if (p->use == PMTU_THIRD)
		use_step(p, now, PMTU_1K);
}

static void raise_step(struct pmtu_search *p, uint64_t now, uint8_t step)
{
	bool first = p->use == PMTU_NONE;

	use_step(p, now, step);
	p->raised_at = now;
	if (first)
		p->larger_at = now; /* longer ones were not tried so far */
	else
		p->at = now + CONFIRM_NS;
}

/* Change the length in use if an answer says so. */
static void judge_step(struct pmtu_search *p, uint64_t now, uint64_t sent, uint8_t step)
{
	if (step > p->use && step <= p->top) {
		raise_step(p, now, step);
	} else if (step >= p->use && step != PMTU_NONE) {
		p->waits = false;
		p->at = sent +
			pause_ns(p, now, p->data_at + DATA_NS > sent ? AFTER_DATA_NS : CONFIRM_NS);
	} else if (p->use != PMTU_NONE && (is_too_long(p, p->use) || is_too_long(p, PMTU_1K))) {
		lower_step(p, now);
	}
}

bool pmtu_search_take_answer(struct pmtu_search *p, uint64_t now, uint64_t sent, uint8_t step,
			     bool thirds)
{
	struct pmtu_round *r = find_round(p, sent);

	XBD_ASSERT(step < PMTU_STEPS);
	if (!r || !(r->sent & ~r->back & step_bit(step)))
		return false;
	r->back |= step_bit(step);
	p->rtt_ns = (p->rtt_ns + (now - sent < RTT_MAX ? now - sent : RTT_MAX)) / 2;
	if (p->silent >= SILENT_MAX) /* the peer is back */
		p->at = now;
	p->silent = 0;
	learn_thirds(p, now, thirds);
	if (!p->has_answered) {
		p->has_answered = true;
		p->larger_at = now;
		use_step(p, now, PMTU_1K);
	}
	count_losses(p, r, step);
	judge_step(p, now, sent, step);
	return true;
}

bool pmtu_search_loses_longer(const struct pmtu_search *p)
{
	return p->missing & step_range(p->use + 1, p->top);
}
