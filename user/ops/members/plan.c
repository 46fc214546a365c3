/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/plan.h"

#include "base/guard.h"

#define FOR_PLAN(h, in) for (const struct plan_host *h = (in)->at; h < (in)->at + (in)->n; h++)

struct census {
	unsigned voters, healthy, staying; /* the last two of the voters */
	unsigned ready, expected;	   /* other hosts that can vote: now, or soon */
	const struct plan_host *learner, *candidate, *down;
};

static bool is_better(const struct plan_host *a, const struct plan_host *b)
{
	return !b ||
	       (a->attempts != b->attempts ? a->attempts < b->attempts : a->stores > b->stores);
}

static struct census count(const struct plan_input *in)
{
	struct census c = {0};

	FOR_PLAN (h, in) {
		if (h->seat == SEAT_LEARNER)
			c.learner = h;
		if (h->seat == SEAT_VOTER) {
			c.voters++;
			c.healthy += h->healthy;
			c.staying += !h->leaving;
			c.down = h->healthy ? c.down : h;
		} else if (h->can_vote && !h->leaving) {
			c.ready += h->alive;
			c.expected += h->alive || h->absent_s < PLAN_GRACE_S;
			if (h->alive && h->seat == SEAT_NONE && is_better(h, c.candidate))
				c.candidate = h;
		}
	}
	return c;
}

static struct plan_step step(const struct plan_input *in, enum plan_action action,
			     const struct plan_host *h)
{
	return (struct plan_step){action, h ? (size_t)(h - in->at) : 0};
}

static struct plan_step unseat_voter(const struct plan_input *in, const struct census *c,
				     const struct plan_host *h)
{
	if (c->voters == 1)
		return step(in, PLAN_AWAIT_SUCCESSOR, h);
	if (!GUARD(UNSEAT_KEEPS_QUORUM, 2 * (c->healthy - h->healthy) <= c->voters - 1))
		return step(in, PLAN_UNSEAT, h);
	return step(in, PLAN_AWAIT_ETCD, c->down);
}

/* etcd adds no member while a voter is down, so the dead one goes first. */
static const struct plan_host *find_dead_voter(const struct plan_input *in, const struct census *c)
{
	FOR_PLAN (h, in) {
		/* A host whose agent responds can start again, with an empty member. */
		bool is_replaceable = c->ready || h->alive || c->voters > PLAN_VOTERS;

		if (h->seat == SEAT_VOTER && !h->healthy &&
		    (h->leaving || (h->down_s >= in->replace_after_s && is_replaceable)))
			return h;
	}
	return NULL;
}

/* A leaving voter first; else not the leader, and rather no storage server. */
static const struct plan_host *find_surplus(const struct plan_input *in, const struct census *c)
{
	unsigned keep = c->staying + c->expected >= PLAN_VOTERS ? PLAN_VOTERS : 1;
	const struct plan_host *found = NULL;

	FOR_PLAN (h, in) {
		if (h->seat == SEAT_VOTER && h->leaving)
			return h;
		if (h->seat == SEAT_VOTER && !h->leader && (!found || found->stores))
			found = h;
	}
	return c->staying > keep ? c->down ?: found : NULL;
}

static struct plan_step plan_voters(const struct plan_input *in, const struct census *c)
{
	unsigned target = c->staying + c->ready >= PLAN_VOTERS ? PLAN_VOTERS : 1;
	const struct plan_host *h = c->learner;
	bool grows = c->staying < target && c->ready;

	if (h && (h->leaving || !grows || !h->alive || (!h->healthy && h->down_s >= PLAN_GRACE_S)))
		return step(in, PLAN_UNSEAT, h);
	h = find_dead_voter(in, c);
	if (h)
		return unseat_voter(in, c, h);
	if (grows && c->down)
		return step(in, PLAN_AWAIT_ETCD, c->down);
	if (grows && c->learner)
		return step(in, c->learner->healthy ? PLAN_PROMOTE : PLAN_AWAIT_ETCD, c->learner);
	if (grows)
		return step(in, PLAN_ADD, c->candidate);
	h = find_surplus(in, c);
	return h ? unseat_voter(in, c, h) : step(in, PLAN_NOTHING, NULL);
}

/* etcd reads its CAs only when it starts. The members restart one at a time. */
static struct plan_step plan_rotation(const struct plan_input *in, const struct census *c)
{
	const struct plan_host *late = NULL, *next = NULL;

	if (in->phase == PHASE_IDLE)
		return step(in, in->rotate ? PLAN_NEXT_PHASE : PLAN_NOTHING, NULL);
	FOR_PLAN (h, in) {
		if (h->current || h->leaving || (!h->alive && in->force))
			continue;
		if (h->has_turn || !h->alive)
			return step(in, PLAN_AWAIT_AGENT, h);
		if (h->seat != SEAT_NONE && in->phase != PHASE_USE && (!next || !h->healthy))
			next = h;
		late = h;
	}
	if (c->down && c->down != next && !in->force)
		return step(in, PLAN_AWAIT_ETCD, c->down);
	if (next)
		return step(in, PLAN_GIVE_TURN, next);
	return step(in, late ? PLAN_AWAIT_AGENT : PLAN_NEXT_PHASE, late);
}

struct plan_step plan_next(const struct plan_input *in)
{
	struct census c = count(in);
	struct plan_step s;

	FOR_PLAN (h, in) {
		if (h->leaving && h->seat == SEAT_NONE)
			return step(in, PLAN_SHUT_OUT, h);
		if (h->has_turn && h->alive && !h->current) /* its etcd is about to stop */
			return step(in, PLAN_AWAIT_AGENT, h);
	}
	s = plan_voters(in, &c);
	if (s.action == PLAN_NOTHING || (s.action >= PLAN_AWAIT_ETCD && in->force))
		return in->phase || in->rotate ? plan_rotation(in, &c) : s;
	return s;
}

bool plan_is_settled(const struct plan_input *in)
{
	struct census c = count(in);
	unsigned able = 0;

	FOR_PLAN (h, in) {
		if (h->leaving)
			return false;
		able += h->can_vote || h->seat == SEAT_VOTER;
	}
	return !in->phase && !in->rotate && !c.learner && !c.down &&
	       c.voters == (able >= PLAN_VOTERS ? PLAN_VOTERS : 1);
}
