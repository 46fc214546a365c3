/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/core/window.h"

#include "base/time.h"
#include "proto/wire.h"

#define SPARSE_BYTES                                                                               \
	(4 * XBD_BLOCK_SIZE)	   /* a small request, and some that a replica is late with */
#define SPARSE_WINDOWS 8u	   /* in flight, from which on no volume counts as sparse */
#define STALL_NS       (2 * NS_MS) /* without progress, beyond two round trips */
#define STALL_DOUBLES  5u
#define RTT_MAX_NS     (200 * NS_MS) /* a disk may have hung for long */
#define RECENT_NS      (250 * NS_MS)

void window_user_init(struct window_user *u, void (*wake)(void *ctx), void *ctx)
{
	*u = (struct window_user){.look_at = UINT64_MAX, .wake = wake, .ctx = ctx};
	list_init(&u->claims);
}

static void wake_user(struct window_user *u)
{
	u->look_at = 0;
	if (u->wake)
		u->wake(u->ctx);
}

static struct window_share *find_first(const struct window *w)
{
	return LIST_FIRST(struct window_share, &w->queue, queue);
}

static uint64_t find_paced_time(const struct window_share *s)
{
	return s->is_unpaced ? 0 : window_congestion(s)->send_at;
}

static void unqueue(struct window_share *s)
{
	list_remove(&s->queue);
	s->window->wanted -= s->wanted;
	s->first_since = s->wanted = 0;
	s->continues = false;
}

/* With ample room the queue ends at once: one turn after the other would undo batching. */
void window_advance_queue(struct window *w, uint64_t now)
{
	struct window_share *s = find_first(w);

	if (!s)
		return;
	if (2 * (w->congestion.in_flight + w->wanted) > w->congestion.window ||
	    find_paced_time(s) > now) {
		wake_user(s->user);
		return;
	}
	while ((s = find_first(w))) {
		unqueue(s);
		wake_user(s->user);
	}
}

static void leave_queue(struct window_share *s, uint64_t now)
{
	bool was_first = s == find_first(s->window);

	if (list_is_linked(&s->queue))
		unqueue(s);
	if (was_first)
		window_advance_queue(s->window, now);
}

static void renew_claim(struct window_share *s)
{
	s->asked_in = (uint16_t)s->user->pass;
	if (!list_is_linked(&s->claim))
		list_append(&s->user->claims, &s->claim);
}

static void keep_place(struct window_share *s)
{
	renew_claim(s);
	s->queued_in = s->asked_in;
}

static void join_queue(struct window_share *s, uint32_t bytes)
{
	keep_place(s);
	if (list_is_linked(&s->queue))
		return;
	list_append(&s->window->queue, &s->queue);
	s->wanted = bytes;
	s->window->wanted += bytes;
}

static void drop_claim(struct window_share *s)
{
	if (list_is_linked(&s->claim))
		list_remove(&s->claim);
	s->credit = 0;
	leave_queue(s, 0);
}

void window_drop_unused_claims(struct window_user *u)
{
	LIST_FOR_EACH_SAFE (struct window_share, s, &u->claims, claim)
		if (s->asked_in != (uint16_t)u->pass)
			drop_claim(s);
		else if (s->queued_in != (uint16_t)u->pass) /* its credit is enough now */
			leave_queue(s, 0);
}

static void park(struct window_share *s)
{
	XBD_ASSERT(window_congestion(s)->in_flight >= s->in_flight - s->parked);
	window_congestion(s)->in_flight -= s->in_flight - s->parked;
	s->parked = s->in_flight;
}

static uint64_t find_stall_ns(const struct congestion *c)
{
	return STALL_NS + 2 * min_u64(c->rtt_ns, RTT_MAX_NS);
}

/* Packets keep their order, so these bytes have left the network. They wait for a disk, or their
 * ACK waits in the ACK table, or the store will never acknowledge them. */
static void park_overtaken(struct window *w, uint64_t now)
{
	if (now < w->swept_at + STALL_NS)
		return;
	w->swept_at = now;
	LIST_FOR_EACH_SAFE (struct window_share, s, &w->holders, holder) {
		if (!s->in_flight)
			list_remove(&s->holder);
		else if (s->progress_at + find_stall_ns(&w->congestion) < w->congestion.progress_at)
			park(s);
	}
}

/* On a slow, crowded or unknown link even that little, from each of many volumes, is too much. */
static bool is_sparse(const struct window_share *s, uint32_t bytes)
{
	const struct congestion *c = window_congestion(s);

	return s->in_flight + bytes <= min_u64(SPARSE_BYTES, c->window) &&
	       c->in_flight < SPARSE_WINDOWS * c->window &&
	       !(congestion_has_queue(c) && congestion_is_slow(c));
}

/*
 * The first in the queue waits for a full window only so long, since all bytes in it may be stuck.
 * Then it sends, and the reply shows that. If it has bytes in the window itself, the next one does.
 */
static bool may_overdraw(struct window_share *s, uint64_t now, uint32_t bytes)
{
	struct window *w = s->window;
	uint64_t wait_ns = find_stall_ns(&w->congestion);

	if (w->congestion.progress_at > w->overdrawn_at)
		w->overdraws = 0;
	wait_ns = max_u64(wait_ns, STALL_NS << w->overdraws);
	s->first_since = s->first_since ?: now;
	if (!window_is_due(s->user, now, s->first_since + wait_ns))
		return false;
	if (s->in_flight == s->parked) {
		w->overdraws += w->overdraws < STALL_DOUBLES;
		w->overdrawn_at = now;
		return true;
	}
	leave_queue(s, 0);
	join_queue(s, bytes);
	s->user->look_at = min_u64(s->user->look_at, now + wait_ns);
	return false;
}

static bool fits(struct window *w, uint64_t now, uint32_t bytes, uint32_t extra)
{
	const struct congestion *c = &w->congestion;

	if (!congestion_fits(c, c->in_flight, bytes, extra))
		park_overtaken(w, now);
	return congestion_fits(c, c->in_flight, bytes, extra);
}

/*
 * A turn ends at once with a credit, which holds however full the window is by then. So a request
 * that needs several windows blocks none of them while it waits for another, and cannot starve.
 */
bool window_ask(struct window_share *s, uint64_t now, uint32_t bytes, uint32_t extra)
{
	struct window *w = s->window;

	if (is_sparse(s, bytes + extra))
		return true;
	if (s->credit >= bytes) {
		renew_claim(s);
		return true;
	}
	if (s->continues && !window_is_due(s->user, now, find_paced_time(s))) {
		keep_place(s);
		return false;
	}
	if (s->continues)
		leave_queue(s, now);
	if (!congestion_fits(&w->congestion, s->in_flight, bytes, extra))
		return false;
	if (list_is_empty(&w->queue) && find_paced_time(s) <= now && fits(w, now, bytes, extra))
		return true;
	join_queue(s, bytes);
	if (s != find_first(w) || !window_is_due(s->user, now, find_paced_time(s)) ||
	    !(fits(w, now, bytes, extra) || may_overdraw(s, now, bytes)))
		return false;
	s->credit = (uint32_t)max_u64(bytes, congestion_burst(&w->congestion));
	leave_queue(s, now);
	return true;
}

/*
 * Only its end frees the window, so no other message begins meanwhile: also while it waits briefly
 * for the pacing of another window. Interleaved writes would meet at the relay's targets.
 */
bool window_ask_to_continue(struct window_share *s, uint64_t now)
{
	uint64_t at = find_paced_time(s);

	if (!at || window_is_due(s->user, now, at + STALL_NS))
		return true;
	keep_place(s);
	if (!s->continues) {
		if (list_is_linked(&s->queue))
			unqueue(s);
		list_prepend(&s->window->queue, &s->queue);
		s->continues = true;
	}
	return window_is_due(s->user, now, at);
}

/* Sparse volumes do not wait for pacing, so they could put it off for the others without end. */
void window_sent_beside_others(struct window_share *s, uint64_t now, uint32_t bytes)
{
	struct congestion *c = window_congestion(s);
	uint64_t send_at = c->send_at;

	congestion_sent(c, now, bytes);
	if (!s->credit && is_sparse(s, bytes))
		c->send_at = send_at;
	s->credit -= (uint32_t)min_u64(s->credit, bytes);
	if (s->continues)
		leave_queue(s, now);
}

void window_abandon(struct window_share *s)
{
	bool held_bytes = s->in_flight > s->parked;

	park(s);
	drop_claim(s);
	if (held_bytes)
		window_advance_queue(s->window, 0);
}

void window_bind(struct window_share *s, struct window *w)
{
	if (s->window == w)
		return;
	if (s->window) {
		window_abandon(s);
		if (list_is_linked(&s->holder))
			list_remove(&s->holder);
		s->window->nshares--;
	}
	s->window = w;
	if (!w)
		return;
	if (!w->nshares) {
		*w = (struct window){0};
		congestion_init(&w->congestion, CONGESTION_FOREGROUND);
		list_init(&w->queue);
		list_init(&w->holders);
	}
	w->nshares++;
	if (s->in_flight)
		list_append(&w->holders, &s->holder);
}

void window_suspect(struct window_share *s, uint64_t now)
{
	struct congestion *c = window_congestion(s);

	if (c->progress_at <= s->progress_at || c->progress_at + RECENT_NS <= now)
		congestion_restart(c);
}
