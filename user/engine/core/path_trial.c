/* SPDX-License-Identifier: BSD-2-Clause */
/* Trials: a series of probes measures the loss of paths. */
#include "base/container.h"
#include "base/minmax.h"
#include "engine/core/path_private.h"

#define RETURN_NS	(30 * NS_S)
#define TRIAL_STEP_NS	(3 * NS_MS)
#define TRIAL_BYTE_NS	360u /* 22 Mbit/s for all lanes together */
#define TRIALS_PACED	4u   /* more would make each take too long */
#define TRIAL_CATCH_UP	3u   /* steps that a late tick may send in a burst */
#define TRIAL_REPEATS	3u
#define TRIAL_LOSSY	2u		       /* probes: over 1 % */
#define TRIAL_BROKEN	(TRIAL_PROBES * 3 / 4) /* an overflowing buffer loses less */
#define TRIAL_PAUSE_MAX (32 * NS_S)

bool path_is_spare(const struct path_choice *c, uint8_t a)
{
	return !is_same((struct path){0, a}, c->active) && !c->address[a].is_foreign &&
	       c->address[a].home_since &&
	       c->address[a].daemon == c->address[c->active.address].daemon;
}

void path_begin_trial(struct path_choice *c, uint64_t now, bool with_spares, uint8_t repeats)
{
	struct path_lane *lane = c->trial.lane;
	uint32_t taken = 0;

	*lane++ = path_make_lane(c, c->active);
	for (uint8_t a = 0; with_spares && a < c->naddresses; a++)
		if (path_is_spare(c, a))
			*lane++ = path_make_lane(c, (struct path){0, a});
	for (unsigned i = 0; repeats && i < NEW_PORTS; i++) {
		*lane = path_make_lane(
			c, (struct path){path_take_socket(c, now, &taken), c->active.address});
		lane += lane->path.socket != 0;
	}
	c->trial.nlanes = (uint8_t)(lane - c->trial.lane);
	c->trial.sent = 0;
	c->race.sent_at = 0; /* its bursts would cause loss */
	c->trial.repeats = repeats;
	c->trial.began_at = c->trial.next_at = now;
	wake(c, now);
}

static unsigned count_lost(const struct path_lane *lane)
{
	return TRIAL_PROBES - min_u64(lane->replies, TRIAL_PROBES);
}

/* May it be used again in place of the active path? */
bool path_is_home(const struct path_choice *c, uint64_t now, struct path p)
{
	const struct path_address *a = &c->address[p.address];

	if (p.socket || is_same(p, c->active) || !a->home_since || now - a->home_since < RETURN_NS)
		return false;
	if (c->address[c->active.address].is_fallback && !a->is_fallback)
		return true;
	return (p.address == c->preferred || p.address == c->active.address) && !a->slow_ns &&
	       !a->was_slow && now >= a->held_until;
}

/* Data would adapt to a switch with a small MTU, so that is not loss. */
static bool may_be_narrow(const struct path_choice *c, const struct path_lane *lane)
{
	return !lane->replies && lane->len > XBD_FRAG_MIN &&
	       lane->path.address != c->active.address;
}

/* Nodes share this host's links, so the volume's traffic to any of them may cause loss there. */
static bool is_overloaded(const struct paths *all, uint64_t now, uint8_t address)
{
	LIST_FOR_EACH (struct path_choice, c, &all->choices, link)
		if (c->active.address == address && path_is_saturated(c, now) &&
		    now - c->lost_at < SURVEY_NS)
			return true;
	return false;
}

static void note_losses(struct path_choice *c, uint64_t now)
{
	for (unsigned i = 0; i < c->trial.nlanes; i++) {
		const struct path_lane *lane = &c->trial.lane[i];
		struct path_address *a = &c->address[lane->path.address];
		uint8_t percent = (uint8_t)(count_lost(lane) * 100 / TRIAL_PROBES);

		if (!lane->path.socket)
			a->needs_trial = may_be_narrow(c, lane);
		if (i && count_lost(lane) < TRIAL_BROKEN && percent >= LOSSY_PERCENT &&
		    is_overloaded(c->all, now, lane->path.address))
			continue;
		if (i && !lane->path.socket && percent >= LOSSY_PERCENT)
			a->held_until = 0; /* it loses without the volume's load too */
		/* An address is as good as its best port; one trial alone proves no loss. */
		if (may_be_narrow(c, lane))
			a->is_narrow = true;
		else if (!i && !c->trial.repeats)
			a->loss_percent = min_u64(a->loss_percent, percent);
		else if (i && lane->path.address == c->active.address)
			a->loss_percent = percent < LOSSY_PERCENT / 2 ? percent : a->loss_percent;
		else
			a->loss_percent = percent;
	}
}

/* Of paths that lose much less, the lowest rank is chosen. */
static unsigned rank_lane(const struct path_choice *c, const struct path_lane *l)
{
	bool is_slow = !l->path.socket && c->address[l->path.address].slow_ns;

	return (2 * c->address[l->path.address].is_fallback + is_slow) * TRIAL_PROBES +
	       count_lost(l);
}

static bool may_replace(const struct path_choice *c, uint64_t now, const struct path_lane *l,
			unsigned lost)
{
	if (c->address[l->path.address].is_fallback && !c->address[c->active.address].is_fallback &&
	    lost * 100 < PATH_UNUSABLE_PERCENT * TRIAL_PROBES)
		return false;
	return 4 * count_lost(l) < lost && (lost >= TRIAL_BROKEN || !path_is_saturated(c, now) ||
					    !path_is_held(c, now, l->path.address));
}

/* lost: on the active path. NULL = none is much better. */
static const struct path_lane *find_better(const struct path_choice *c, uint64_t now, unsigned lost)
{
	const struct path_lane *best = NULL;

	if (!c->trial.repeats || lost <= TRIAL_LOSSY)
		return NULL;
	for (const struct path_lane *l = c->trial.lane + 1; l < c->trial.lane + c->trial.nlanes;
	     l++)
		if (may_replace(c, now, l, lost) && (!best || rank_lane(c, l) < rank_lane(c, best)))
			best = l;
	return best;
}

static void end_trial(struct path_choice *c, uint64_t now)
{
	const struct path_lane *own = c->trial.lane, *best, *home = NULL;
	unsigned lost = count_lost(own);

	c->trial.began_at = 0;
	c->trial.ended_at = now;
	if (own->len != path_make_lane(c, c->active).len) /* the path MTU has changed */
		return;
	if (c->trial.repeats)
		lost = (lost + c->trial.lost_before + 1) / 2;
	c->trial.lost_before = (uint8_t)lost;
	note_losses(c, now);
	for (const struct path_lane *l = own + 1; l < own + c->trial.nlanes; l++) {
		if (count_lost(l) >= TRIAL_LOSSY && !l->path.socket)
			c->address[l->path.address].home_since = now;
		if (path_is_home(c, now, l->path) && (!home || l->path.address == c->preferred ||
						      c->address[home->path.address].is_fallback))
			home = l;
	}
	best = find_better(c, now, lost);
	if (home) {
		path_adopt(c, now, home->path, PATH_GOOD);
	} else if (best) {
		path_adopt(c, now, best->path, PATH_LOSSY);
	} else if (lost >= TRIAL_LOSSY &&
		   c->trial.repeats < (c->trial.pause_ns ? 1 : TRIAL_REPEATS)) {
		path_begin_trial(c, now, true, c->trial.repeats + 1);
	} else {
		c->trial.pause_ns = backoff_next(c->trial.pause_ns, NS_S / 2, TRIAL_PAUSE_MAX);
		c->trial.allowed_at = now + c->trial.pause_ns;
		c->check_at = min_u64(c->check_at, now + SURVEY_NS);
	}
}

/*
 * The probes must not cause the loss that they measure. At most two rounds are in flight, and the
 * trials of several nodes, which share this host's links, slow each other down.
 */
static uint64_t find_step_ns(const struct path_choice *c)
{
	uint64_t lanes = c->trial.nlanes, trials = 0, bytes = 0;

	LIST_FOR_EACH (struct path_choice, other, &c->all->choices, link)
		trials += other->trial.began_at != 0;
	for (unsigned i = 0; i < lanes; i++)
		bytes = max_u64(bytes, c->trial.lane[i].len);
	bytes *= max_u64(lanes, 2 * min_u64(trials, TRIALS_PACED));
	return max_u64(max_u64(TRIAL_STEP_NS, bytes * TRIAL_BYTE_NS), c->trial.rtt_ns / 2);
}

uint64_t path_run_trial(struct path_choice *c, uint64_t now)
{
	uint64_t step_ns;

	if (c->trial.began_at && now >= c->trial.next_at && c->trial.sent == TRIAL_PROBES)
		end_trial(c, now);
	if (!c->trial.began_at)
		return UINT64_MAX;
	step_ns = find_step_ns(c);
	if (now > c->trial.next_at + TRIAL_CATCH_UP * step_ns)
		c->trial.next_at = now - TRIAL_CATCH_UP * step_ns;
	for (; now >= c->trial.next_at && c->trial.sent < TRIAL_PROBES; c->trial.sent++) {
		for (unsigned i = 0; i < c->trial.nlanes; i++)
			path_probe(c, now, &c->trial.lane[i]);
		c->trial.next_at = c->trial.sent + 1 == TRIAL_PROBES ? now + REPLY_NS
								     : c->trial.next_at + step_ns;
	}
	return min_u64(c->trial.next_at, path_keep_lanes(c, now, c->trial.lane, c->trial.nlanes));
}

void path_take_trial_reply(struct path_choice *c, uint64_t now, const struct path_reply *r)
{
	if (!c->trial.began_at || r->sent_at < c->trial.began_at)
		return;
	if (is_same(r->path, c->active))
		c->trial.rtt_ns = min_u64(now - r->sent_at, REPLY_NS);
	for (struct path_lane *l = c->trial.lane; l < c->trial.lane + c->trial.nlanes; l++)
		l->replies += is_same(l->path, r->path) && (!r->daemon || !l->len) &&
			      l->replies < TRIAL_PROBES;
}

void path_note_loss(struct path_choice *c, uint64_t now)
{
	c->lost_at = now;
	if (c->trial.began_at || now < c->trial.allowed_at)
		return;
	if (now - c->trial.allowed_at > c->trial.pause_ns)
		c->trial.pause_ns = 0;
	path_begin_trial(c, now, false, 0);
}
