/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What a host says of its daemon when it is asked: the truth, mostly. Nothing may depend on it, so
 * somebody lies now and then. Its chance is a stream of its own: other things happen as without it.
 */
#include "sim.h"

void host_answer_init(struct sim *s)
{
	s->host_answer = prng_make(s->seed, 6);
}

void host_answer_request(struct host *h, uint8_t node)
{
	struct sim *s = h->sim;

	/* A script leaves nothing to others. Only a daemon that waits for a slow disk says that it
	 * runs. */
	if (s->play && !(s->host[node].alive && s->host[node].disk_least_ns))
		return;
	sim_after(s,
		  10 * US + 2 * s->host[node].far_ns +
			  prng_exp(&s->host_answer, 2 * s->opt.delay_us * US),
		  EV_HOST_ANSWER, h->id, h->gen, node, NULL);
}

static uint64_t truth(struct sim *s, const struct host *node)
{
	if (!node->alive)
		return CO_NO_DAEMON;
	return node->paused_until > s->now ? 1000 * MS : prng_below(&s->host_answer, 100) * MS;
}

void host_answer_arrive(struct sim *s, const struct event *ev)
{
	static const uint64_t lies[] = {0, 1000 * MS, CO_NO_DAEMON};
	struct host *h = &s->host[ev->host];
	const struct host *node = &s->host[ev->arg];
	uint64_t idle = truth(s, node);

	if (!h->alive || h->gen != ev->gen || host_asleep(h, ev))
		return;
	if (!s->liveness && !s->play && !s->opt.steady && prng_percent(&s->host_answer, 20))
		idle = lies[prng_below(&s->host_answer, 3)];
	else if (s->blocked[h->id] >> node->id & 1 || s->blocked[node->id] >> h->id & 1 ||
		 (!node->alive && prng_percent(&s->host_answer, 50))) /* the machine is down, too */
		return;
	TRACE(s, "host %u tells %u that its daemon ran %ld ms ago", node->id, h->id,
	      idle == CO_NO_DAEMON ? -1 : (long)(idle / MS));
	co_host_answered(h->co, host_now(h), cohost_node_number(h, node->id), idle);
	host_touch(h);
}
