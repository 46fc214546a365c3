/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A congestion window that several volumes share. Pure. While only one of them has bytes in flight,
 * it is a plain struct congestion. Otherwise:
 *  - volumes that have to wait form a queue, and each in turn may send one burst;
 *  - a volume with next to nothing in flight does not wait at all;
 *  - the bytes of a volume that gets no acknowledgments, while others do, count only against it.
 */
#ifndef XBD_WINDOW_H
#define XBD_WINDOW_H

#include "base/list.h"
#include "base/minmax.h"
#include "engine/core/congestion.h"

/* Zeroed memory is a window without shares. Its first share initializes it. */
struct window {
	struct congestion congestion;
	struct list queue;     /* of shares; only the first one is woken */
	struct list holders;   /* all shares with bytes in flight, and some that had */
	uint64_t wanted;       /* bytes, by the queue */
	uint64_t swept_at;     /* the holders were last checked for progress */
	uint64_t overdrawn_at; /* a share last sent although it was full */
	uint32_t overdraws;    /* ... in a row, without an acknowledgment */
	uint32_t nshares;
};

/* A queue of requests that wait for windows. Its owner retries them in passes. */
struct window_user {
	uint64_t look_at;	 /* the next pass; UINT64_MAX = not before a reply */
	uint64_t pass;		 /* counts them */
	struct list claims;	 /* its shares that are queued or have credit */
	void (*wake)(void *ctx); /* look_at has become 0. May be NULL */
	void *ctx;
};

/* One user's part of one window. */
struct window_share {
	struct window *window;
	struct window_user *user;
	uint64_t in_flight, progress_at; /* as in struct congestion */
	uint64_t parked;		 /* of in_flight: bytes that the window does not count */
	uint64_t first_since;		 /* it has headed the queue of a full window; 0 = no */
	uint16_t asked_in;		 /* the last pass that needed its claim */
	uint16_t queued_in;		 /* ... and its place in the queue */
	uint32_t wanted;		 /* bytes, while it is queued */
	uint32_t credit;		 /* what remains of its turn */
	bool continues;			 /* it is queued for the rest of a message */
	bool is_unpaced;
	struct list_node queue, holder, claim;
};

void window_user_init(struct window_user *u, void (*wake)(void *ctx), void *ctx);
/* s->user is set, the rest is zero or from an earlier binding. NULL ends the share. */
void window_bind(struct window_share *s, struct window *w);
/* Its requests have been dropped, and will not be reported. */
void window_abandon(struct window_share *s);
/* For this user the path has failed. The window restarts, unless it works for others. */
void window_suspect(struct window_share *s, uint64_t now);

/* For the inline functions. */
bool window_ask(struct window_share *s, uint64_t now, uint32_t bytes, uint32_t extra);
bool window_ask_to_continue(struct window_share *s, uint64_t now);
void window_sent_beside_others(struct window_share *s, uint64_t now, uint32_t bytes);
void window_advance_queue(struct window *w, uint64_t now);
void window_drop_unused_claims(struct window_user *u);

static inline struct congestion *window_congestion(const struct window_share *s)
{
	return &s->window->congestion;
}

static inline bool window_is_alone(const struct window_share *s)
{
	return s->in_flight == s->window->congestion.in_flight && list_is_empty(&s->window->queue);
}

static inline bool window_is_due(struct window_user *u, uint64_t now, uint64_t at)
{
	if (at > now)
		u->look_at = min_u64(u->look_at, at);
	return at <= now;
}

/*
 * Arguments as for congestion_send_at(). After false the caller must ask again in each pass, for as
 * long as it wants to send. A pass is also due when its own bytes leave the window.
 */
static inline bool window_may_send(struct window_share *s, uint64_t now, uint32_t bytes,
				   uint32_t extra)
{
	if (!window_is_alone(s))
		return window_ask(s, now, bytes, extra);
	return window_is_due(s->user, now, congestion_send_at(window_congestion(s), bytes, extra));
}

/* The same for a share with is_unpaced. */
static inline bool window_has_room(struct window_share *s, uint64_t now, uint32_t bytes)
{
	if (!window_is_alone(s))
		return window_ask(s, now, bytes, 0);
	return congestion_fits(window_congestion(s), s->in_flight, bytes, 0);
}

/* The same for the next burst of a message that has begun, which only pacing limits. */
static inline bool window_may_continue(struct window_share *s, uint64_t now)
{
	if (!window_is_alone(s))
		return window_ask_to_continue(s, now);
	return window_is_due(s->user, now, window_congestion(s)->send_at);
}

static inline void window_begin_pass(struct window_user *u)
{
	u->look_at = UINT64_MAX;
	u->pass++;
}

static inline void window_end_pass(struct window_user *u)
{
	if (!list_is_empty(&u->claims))
		window_drop_unused_claims(u);
}

static inline void window_sent(struct window_share *s, uint64_t now, uint32_t bytes)
{
	if (window_is_alone(s))
		congestion_sent(window_congestion(s), now, bytes);
	else
		window_sent_beside_others(s, now, bytes);
	if (!s->in_flight) {
		s->progress_at = now;
		if (!list_is_linked(&s->holder))
			list_append(&s->window->holders, &s->holder);
	}
	s->in_flight += bytes;
}

/* Returns those of the bytes that the window counts. The parked ones are the oldest. */
static inline uint32_t window_take_back(struct window_share *s, uint32_t bytes)
{
	uint64_t parked;

	XBD_ASSERT(s->in_flight >= bytes);
	s->in_flight -= bytes;
	if (__builtin_expect(!s->parked, 1))
		return bytes;
	parked = min_u64(s->parked, bytes);
	s->parked -= parked;
	return bytes - (uint32_t)parked;
}

/* Each byte that was sent leaves the flight by one of these two. */
static inline void window_acked(struct window_share *s, uint64_t now, uint32_t bytes)
{
	struct window *w = s->window;

	s->progress_at = now;
	congestion_acked(&w->congestion, now, window_take_back(s, bytes));
	if (!list_is_empty(&w->queue))
		window_advance_queue(w, now);
}

static inline void window_forget(struct window_share *s, uint64_t now, uint32_t bytes)
{
	if (!bytes)
		return;
	congestion_forget(window_congestion(s), window_take_back(s, bytes));
	if (!list_is_empty(&s->window->queue))
		window_advance_queue(s->window, now);
}

#endif
