/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/netlink/link_change.h"

#include <errno.h>
#include <unistd.h>

#include "base/assert.h"
#include "sys/io/clock.h"

#define POLL_MS	   20u
#define GRACE_MS   300	/* a driver may reset the port after its call has returned */
#define TRAFFIC_MS 2000 /* for a first frame: an idle backup member may get none */

struct standby {
	unsigned of, index;
};

static void find_standby(void *ctx, const struct link_info *member)
{
	struct standby *s = ctx;

	if (member->index != s->of && member->is_up)
		s->index = member->index;
}

unsigned link_find_standby(const struct link_info *link)
{
	struct standby s = {.of = link->index};

	if (link->bond)
		(void)link_visit_members(link->bond, find_standby, &s);
	return s.index;
}

/*
 * A bond cannot fail over while the reset holds the RTNL lock. Without a reset it must not: only
 * the loss of the link makes the switch forget the addresses of silent guests.
 */
static void move_traffic(const struct link_change *c)
{
	unsigned standby;

	if (c->before.bond == c->steady_bond || c->was_active != c->before.index)
		return;
	standby = link_find_standby(&c->before);
	if (standby && !link_set_active(c->before.bond, standby))
		clock_sleep_ms(GRACE_MS);
}

/* A request to stop waits for the end of the change. The mark serves after SIGKILL or a crash. */
static void remember_active(struct link_change *c)
{
	struct link_info bond;
	sigset_t stops;

	if (link_read(c->before.bond, &bond) || !bond.active)
		return;
	sigemptyset(&stops);
	sigaddset(&stops, SIGHUP);
	sigaddset(&stops, SIGINT);
	sigaddset(&stops, SIGTERM);
	pthread_sigmask(SIG_BLOCK, &stops, &c->signals);
	c->was_active = bond.active;
	(void)link_mark(bond.active, getpid(), true);
}

/* A bond selects its primary again only when a link returns, and without a primary never. */
static void restore_active(unsigned index, pid_t marked_by)
{
	struct link_info member, bond;

	if (!link_read(index, &member) && member.is_up && member.bond &&
	    !link_read(member.bond, &bond) && bond.active != index)
		(void)link_set_active(bond.index, index);
	(void)link_mark(index, marked_by, false);
}

static void find_abandoned(void *ctx, const struct link_info *member)
{
	pid_t pid = member->marked_by;

	if (pid && (pid == getpid() || (kill(pid, 0) && errno == ESRCH)))
		*(struct link_info *)ctx = *member;
}

void link_change_recover(unsigned index)
{
	int64_t end = clock_now_ms() + LINK_RETURN_S * 1000ll;
	struct link_info link, member = {0};

	if (!link_read(index, &link) && link.bond)
		(void)link_visit_members(link.bond, find_abandoned, &member);
	if (!member.index)
		return;
	while (!link_read(member.index, &link) && !link.is_up && clock_now_ms() < end)
		clock_sleep_ms(POLL_MS);
	restore_active(member.index, member.marked_by);
}

void link_change_watch(struct link_change *c, unsigned index)
{
	if (!index || link_read(index, &c->before))
		c->before = (struct link_info){.index = index};
	c->began_ms = clock_now_ms();
}

bool link_change_begin(struct link_change *c, unsigned index)
{
	struct link_info lost;

	XBD_ASSERT(!c->was_active);
	link_change_recover(index);
	link_change_watch(c, index);
	if (c->lost && c->lost != index && c->before.bond && !link_read(c->lost, &lost) &&
	    !lost.is_up && lost.bond == c->before.bond)
		return false;
	if (c->before.bond) {
		remember_active(c);
		move_traffic(c);
	}
	c->began_ms = clock_now_ms();
	return true;
}

static bool has_dropped(const struct link_change *c, const struct link_info *now)
{
	return !now->is_up || now->carrier_losses != c->before.carrier_losses;
}

static void await_traffic(const struct link_info *back)
{
	struct link_info now = *back;

	for (int64_t end = clock_now_ms() + TRAFFIC_MS;
	     now.rx_packets == back->rx_packets && clock_now_ms() < end;) {
		clock_sleep_ms(POLL_MS);
		if (link_read(back->index, &now))
			return;
	}
}

static void await_link(struct link_change *c)
{
	bool needs_grace = !c->before.kind[0] || c->before.bond;
	int64_t ended_ms = clock_now_ms(), waited_ms = 0;
	struct link_info now = c->before;

	c->has_dropped = false;
	c->has_returned = true;
	c->down_ms = 0;
	if (!c->before.is_up)
		return;
	while (!link_read(c->before.index, &now) && waited_ms < LINK_RETURN_S * 1000ll) {
		c->has_dropped |= has_dropped(c, &now);
		if (now.is_up && (c->has_dropped || !needs_grace || waited_ms >= GRACE_MS))
			break;
		clock_sleep_ms(POLL_MS);
		waited_ms = clock_now_ms() - ended_ms;
	}
	c->has_returned = now.is_up;
	c->down_ms = c->has_dropped ? clock_now_ms() - c->began_ms : 0;
	c->steady_bond = c->has_dropped ? 0 : c->before.bond;
	if (!c->has_returned)
		c->lost = c->before.index;
	else if (c->has_dropped && c->before.bond)
		await_traffic(&now);
}

void link_change_end(struct link_change *c)
{
	await_link(c);
	if (!c->was_active)
		return;
	restore_active(c->was_active, getpid());
	c->was_active = 0;
	pthread_sigmask(SIG_SETMASK, &c->signals, NULL);
}
