/* SPDX-License-Identifier: BSD-2-Clause */
/* The rounds that a manager runs. */
#include <limits.h>
#include <malloc.h>

#include "base/minmax.h"
#include "ops/mirror/peer.h"
#include "sys/io/clock.h"

#define NEAR_MS	   (MIRROR_SHORT_S * 1000ull) /* a job waits for a round that is this near */
#define PAUSE_MS   200
#define SESSION_MS 3600000 /* then a new connection picks up an upgrade of the other site */

/* A time in the future is from another clock. After a promotion, the other site must hear of it. */
uint64_t mirror_wait_ms(const struct xbd_book_mirror *m)
{
	const uint64_t now_ns = clock_read_ns(CLOCK_REALTIME), every_ns = m->every_s * NS_S;
	const uint64_t age_ns = now_ns - m->common.time_ns;

	if (!uuid_zero(&m->next.id) || age_ns >= every_ns || now_ns - m->role_ns < age_ns)
		return 0;
	return (every_ns - age_ns) / NS_MS;
}

/* Also after a long round, commands get a chance to take the lock. */
static void await_due(struct cluster *cl, uint64_t wait_ms)
{
	struct deadline d = {.timeout_ms = (unsigned)max_u64(wait_ms, PAUSE_MS)};

	malloc_trim(0); /* the buffers of the last stream, in each of hundreds of processes */
	while (!cluster_wait(cl, &d))
		;
}

/* The connection that a long round had for itself is given up, too. */
static bool is_connection_stale(const struct peer *p)
{
	bool is_listed = false;

	for (unsigned i = 0; i < p->queue.n; i++)
		is_listed |= !strcmp(p->queue.command[i], p->route.command[p->login.host]);
	return !is_listed || p->queue.n != p->route.n || peer_host_has_failed(p) ||
	       (p->route.is_ssh && !p->login.is_shared && !p->login.is_denied) ||
	       clock_now_ms() - p->connected_ms > SESSION_MS;
}

/* What other rounds find out about the site meanwhile counts for this one too. */
static int await_turn(struct peer *p)
{
	const struct xbd_book_mirror *m = &p->side->state;
	const enum lane lane = uuid_zero(&m->common.id) ? LANE_FIRST : LANE_ROUND;
	struct cluster *cl = p->side->cl;
	int err = route_open(cl, m->via, &p->queue);

	cl->since_ms = clock_now_ms();
	cluster_close(cl);
	err = err ?: lane_enter(cl, &p->queue, lane + p->share.has_yielded, UINT_MAX);
	p->share = (struct share){0};
	if (is_connection_stale(p))
		peer_close(p);
	return err;
}

/* 1 = the manager decides when to come again. */
static int run_when_due(struct peer *p, const char *volume)
{
	struct side *s = p->side;
	const struct xbd_book_mirror before = s->state;
	const bool is_due = mirror_wait_ms(&before) <= NEAR_MS;
	int res;

	if (is_due)
		await_due(s->cl, mirror_wait_ms(&before));
	res = process_is_stopping() ? 1 : await_turn(p) ?: round_begin(p, volume, 0);
	if (res == -ERR_LOCKED || !s->state.magic || s->state.role != XBD_ROLE_PRIMARY ||
	    strcmp(before.via, s->state.via))
		res = 1;
	res = res ?: round_greet(p) ?: round_agree(p);
	if (!res && is_due && mirror_wait_ms(&s->state) <= NEAR_MS)
		res = round_run(p);
	return res;
}

int mirror_run(struct cluster *cl, const char *volume)
{
	struct side s = {cl};
	struct peer p = {&s};
	int res = side_read(cl, volume, &s.state);

	for (bool fails_over = false; !res;) {
		res = run_when_due(&p, volume);
		/* The loss of one host is no failure of the mirror. */
		fails_over = !fails_over && res < 0 && p.route.n > 1 &&
			     (res == -ERR_PEER_UNREACHABLE || peer_host_has_failed(&p));
		if (res <= 0 && !fails_over)
			side_report(&s, res);
		round_end(&p, NULL, res);
		route_close(&p.queue);
		if (fails_over || (p.share.has_yielded && res < 0))
			res = 0;
		else
			res = res ?: s.state.every_s > MIRROR_SHORT_S;
	}
	peer_close(&p);
	return res < 0 ? res : 0;
}
