/* SPDX-License-Identifier: BSD-2-Clause */
/* Trials: a series of probes measures the loss of paths. */
#include "base/minmax.h"
#include "engine/core/path_private.h"

#define RETURN_NS	(30 * NS_S)
#define TRIAL_STEP_NS	(3 * NS_MS)
#define TRIAL_REPEATS	3u
#define TRIAL_LOSSY	2u /* probes: over 1 % */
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

	*lane++ = (struct path_lane){c->active};
	for (uint8_t a = 0; with_spares && a < c->naddresses; a++)
		if (path_is_spare(c, a))
			*lane++ = (struct path_lane){{0, a}};
	for (unsigned i = 0; repeats && i < NEW_PORTS; i++) {
		*lane = (struct path_lane){{path_take_socket(c, now, &taken), c->active.address}};
		lane += lane->path.socket != 0;
	}
	c->trial.nlanes = (uint8_t)(lane - c->trial.lane);
	c->trial.sent = 0;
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
	uint64_t since = c->address[p.address].home_since;

	return !p.socket && (p.address == c->preferred || p.address == c->active.address) &&
	       since && now - since >= RETURN_NS && !is_same(p, c->active);
}

static void note_losses(struct path_choice *c)
{
	for (unsigned i = 0; i < c->trial.nlanes; i++) {
		const struct path_lane *lane = &c->trial.lane[i];
		struct path_address *a = &c->address[lane->path.address];
		uint8_t percent = (uint8_t)(count_lost(lane) * 100 / TRIAL_PROBES);

		/* An address is as good as its best port; one trial alone proves no loss. */
		if (!i && !c->trial.repeats)
			a->loss_percent = min_u64(a->loss_percent, percent);
		else if (i && lane->path.address == c->active.address)
			a->loss_percent = percent < LOSSY_PERCENT / 2 ? percent : a->loss_percent;
		else
			a->loss_percent = percent;
	}
}

static void end_trial(struct path_choice *c, uint64_t now)
{
	const struct path_lane *own = c->trial.lane, *best = own, *home = NULL;
	unsigned lost = count_lost(own);

	if (c->trial.repeats)
		lost = (lost + c->trial.lost_before + 1) / 2;
	c->trial.lost_before = (uint8_t)lost;
	note_losses(c);
	for (const struct path_lane *l = own + 1; l < own + c->trial.nlanes; l++) {
		if (count_lost(l) < count_lost(best))
			best = l;
		if (count_lost(l) >= TRIAL_LOSSY && !l->path.socket)
			c->address[l->path.address].home_since = now;
		if (path_is_home(c, now, l->path) && (!home || l->path.address == c->preferred))
			home = l;
	}
	c->trial.began_at = 0;
	if (home) {
		path_adopt(c, now, home->path, PATH_GOOD);
	} else if (c->trial.repeats && lost > TRIAL_LOSSY && 4 * count_lost(best) < lost) {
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

uint64_t path_run_trial(struct path_choice *c, uint64_t now)
{
	if (c->trial.began_at && now >= c->trial.next_at && c->trial.sent == TRIAL_PROBES)
		end_trial(c, now);
	if (!c->trial.began_at)
		return UINT64_MAX;
	/* A late tick catches up. */
	for (; now >= c->trial.next_at && c->trial.sent < TRIAL_PROBES; c->trial.sent++) {
		for (unsigned i = 0; i < c->trial.nlanes; i++)
			path_probe(c, now, c->trial.lane[i].path, false);
		c->trial.next_at = c->trial.sent + 1 == TRIAL_PROBES
					   ? now + REPLY_NS
					   : c->trial.next_at + TRIAL_STEP_NS;
	}
	for (unsigned i = 0; i < c->trial.nlanes; i++)
		if (c->all->used_at[c->trial.lane[i].path.socket])
			c->all->used_at[c->trial.lane[i].path.socket] = now;
	return min_u64(c->trial.next_at, now + REBIND_NS / 2); /* so that its ports stay */
}

void path_note_loss(struct path_choice *c, uint64_t now)
{
	if (c->trial.began_at || now < c->trial.allowed_at)
		return;
	if (now - c->trial.allowed_at > c->trial.pause_ns)
		c->trial.pause_ns = 0;
	path_begin_trial(c, now, false, 0);
}
