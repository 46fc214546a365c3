/* SPDX-License-Identifier: BSD-2-Clause */
/* The sockets that the paths to all nodes share, and the change of a path. */
#include "base/container.h"
#include "base/minmax.h"
#include "engine/core/path_private.h"

#define CLOSE_NS (5 * NS_S)
#define HOLD_NS	 (1800 * NS_S)

static bool is_active(const struct paths *all, uint8_t socket)
{
	LIST_FOR_EACH (struct path_choice, c, &all->choices, link)
		if (c->active.socket == socket ||
		    (c->search.adopt_at && c->search.found.socket == socket))
			return true;
	return false;
}

/*
 * Another socket than the active one of `c`; 0 = none. Nodes that search at the same time share
 * new ports, and those that others use take turns with them.
 */
uint8_t path_take_socket(struct path_choice *c, uint64_t now, uint32_t *taken)
{
	struct paths *all = c->all;
	uint8_t best = 0;

	for (uint8_t s = 1; s < XBD_SOCKETS_MAX && !all->has_fixed_port; s++)
		if (s != c->active.socket && !(*taken >> s & 1) &&
		    (!best || all->used_at[s] < all->used_at[best]))
			best = s;
	if (!best)
		return 0;
	*taken |= 1u << best;
	if ((!all->used_at[best] || now - all->used_at[best] >= REBIND_NS) &&
	    !is_active(all, best) && !all->effects->open(all->ctx, best)) {
		all->used_at[best] = 0;
		return 0;
	}
	all->used_at[best] = now;
	return best;
}

uint64_t paths_close_unused(struct paths *all, uint64_t now)
{
	uint64_t next = UINT64_MAX;

	for (uint8_t s = 1; s < XBD_SOCKETS_MAX; s++) {
		if (!all->used_at[s] || is_active(all, s))
			continue;
		if (now < all->used_at[s] + CLOSE_NS) {
			next = min_u64(next, all->used_at[s] + CLOSE_NS);
			continue;
		}
		all->used_at[s] = 0;
		all->effects->close(all->ctx, s);
	}
	return next;
}

static void send_probe(struct path_choice *c, uint64_t now, struct path p, bool asks_who,
		       uint16_t len)
{
	if (p.socket && !c->all->used_at[p.socket])
		return;
	c->all->used_at[p.socket] = now;
	c->all->effects->probe(c->all->ctx, c, p, asks_who, len);
}

void path_ask_who(struct path_choice *c, uint64_t now, struct path p)
{
	send_probe(c, now, p, true, 0);
}

struct path_lane path_make_lane(struct path_choice *c, struct path p)
{
	uint16_t len = c->all->effects->data_len(c->all->ctx, c, p.address);

	if (p.address != c->active.address && c->address[p.address].is_narrow)
		len = min_u64(len, XBD_FRAG_MIN);
	return (struct path_lane){.path = p, .len = len};
}

void path_probe(struct path_choice *c, uint64_t now, const struct path_lane *lane)
{
	/* There is no length until the node has replied once. */
	send_probe(c, now, lane->path, !lane->len, lane->len);
}

uint64_t path_keep_lanes(struct path_choice *c, uint64_t now, const struct path_lane *lane,
			 unsigned count)
{
	for (unsigned i = 0; i < count; i++)
		if (c->all->used_at[lane[i].path.socket])
			c->all->used_at[lane[i].path.socket] = now;
	return now + REBIND_NS / 2;
}

void path_leave_socket(struct path_choice *c, uint64_t now)
{
	c->all->used_at[c->active.socket] = now; /* stores reply there until they have a LEASE */
	if (c->active.socket)
		wake(c, now + CLOSE_NS);
}

bool path_is_held(const struct path_choice *c, uint64_t now, uint8_t address)
{
	const struct path_address *a = &c->address[address];

	return now < a->held_until && a->held_rate <= 2 * path_get_rate(c);
}

static void remember_move(struct path_choice *c, uint64_t now, struct path to, enum path_state why)
{
	struct path_address *old = &c->address[c->active.address], *new = &c->address[to.address];

	if (!to.socket || new != old) {
		new->slow_ns = 0;
		new->was_slow = new->is_narrow = false;
	}
	if (why != PATH_GOOD)
		old->home_since = 0;
	old->was_slow |= why == PATH_SLOW;
	old->needs_trial |= why == PATH_LOSSY; /* without the load */
	if (why == PATH_SLOW) {
		old->held_until = now + HOLD_NS;
		old->held_rate = path_get_rate(c);
	} else if (why == PATH_LOSSY && path_is_saturated(c, now)) {
		old->held_until = now + HOLD_NS;
		old->held_rate = old->loss_percent = 0;
	}
}

void path_adopt(struct path_choice *c, uint64_t now, struct path p, enum path_state why)
{
	struct path before = c->active;

	path_leave_socket(c, now);
	remember_move(c, now, p, why);
	c->active = p;
	c->left_for = why;
	c->has_moved = true;
	c->asked_at = c->search.began_at = c->search.adopt_at = c->trial.began_at = 0;
	c->survey_at = c->race.sent_at = 0;
	c->race_in = RACE_FIRST;
	c->check_at = now + (why == PATH_GOOD || why == PATH_FOREIGN ? SURVEY_NS : 0);
	c->all->effects->changed(c->all->ctx, c, before);
}
