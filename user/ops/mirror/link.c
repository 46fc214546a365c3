/* SPDX-License-Identifier: BSD-2-Clause */
/* Connects to a host of the other site that replies, and notices when it no longer does. */
#include "base/minmax.h"
#include "ops/mirror/peer.h"
#include "sys/io/clock.h"

#define EXIT_MS	 3000u
#define SPARE_MS 8000u /* for a check, if another host is left to try */
#define HASTY_MS 2000u /* at least, however short the timeout of the caller */
#define QUIET_MS 4000  /* without a reply, until the host is checked */

/*
 * By the time of the last failure, so a dead host is left alone while another one works. Those that
 * have only just failed are skipped first, so that all who wait give the same host the most time.
 */
static int64_t rank_host(const struct route *r, unsigned host, int64_t since_ms)
{
	const struct host_state *h = route_host_state(r, host);
	const int64_t failed_ms = h->failed_ms;

	return failed_ms > since_ms && failed_ms >= h->replied_ms ? INT64_MIN + failed_ms
								  : failed_ms;
}

static unsigned choose_host(const struct route *r, unsigned tried, int64_t since_ms)
{
	unsigned best = r->n;

	for (unsigned i = 0; i < r->n; i++)
		if (!(tried >> i & 1) &&
		    (best == r->n || rank_host(r, i, since_ms) < rank_host(r, best, since_ms)))
			best = i;
	return best;
}

static unsigned choose_timeout(const struct peer *p, bool is_last)
{
	if (is_last)
		return p->timeout_ms ?: ROUTE_LOGIN_MS;
	return p->timeout_ms
		       ? (unsigned)clamp_u64(p->timeout_ms / 2 / p->route.n, HASTY_MS, SPARE_MS)
		       : SPARE_MS;
}

/* A first copy or a long round would delay the requests of all that share its connection. */
static bool may_share(const struct peer *p, const struct xbd_book_mirror *m)
{
	return !uuid_zero(&m->common.id) && p->queue.lane != LANE_LONG_ROUND;
}

static int find_host(struct peer *p, const struct xbd_book_mirror *m, int64_t since_ms)
{
	struct cluster *cl = p->side->cl;
	struct route *r = &p->route;
	const unsigned session = may_share(p, m) ? lane_take_session(r) : 0;
	int err = -ERR_PEER_UNREACHABLE;

	for (unsigned n = 1, tried = 0; err && err != -EINTR && n <= r->n; n++) {
		const unsigned host = choose_host(r, tried, since_ms);

		r->timeout_ms = choose_timeout(p, n == r->n);
		tried |= 1u << host;
		if ((err = login_recall_failure(cl, r, host, since_ms)))
			continue;
		p->login = may_share(p, m) ? login_make_shared(r, host, session)
					   : login_make_private(host);
		err = login_check(cl, r, &p->login, m);
		if (!err && p->login.is_shared && p->login.is_denied) {
			p->login = login_make_private(host); /* authorized_keys may have changed */
			err = login_check(cl, r, &p->login, m);
			p->login.is_denied = true;
		}
		if (err && err != -EINTR && n < r->n)
			cluster_note(cl, "site %s: trying another host: %s", r->site, cl->why);
	}
	if (err && err != -EINTR && r->n > 1)
		return cluster_fail(cl, err, "all %u hosts of site %s fail; the last: %s", r->n,
				    r->site, cl->why);
	return err;
}

/* The queue only spares sshd, so a caller that is short of time jumps it. */
static int log_in(struct peer *p, const struct xbd_book_mirror *m)
{
	const int64_t since_ms = p->side->cl->since_ms ?: clock_now_ms();
	int err =
		lane_enter(p->side->cl, &p->route, LANE_LOGIN, p->timeout_ms ?: 4 * ROUTE_LOGIN_MS);

	if (err != -EINTR)
		err = find_host(p, m, since_ms);
	lane_leave(&p->route);
	/* A manager continues at another host, but a command would fail. */
	if (!p->side->cl->is_manager)
		p->route.timeout_ms = ROUTE_LOGIN_MS;
	return err;
}

int peer_connect(struct peer *p, const struct xbd_book_mirror *m)
{
	struct cluster *cl = p->side->cl;
	int err = route_open(cl, m->via, &p->route);

	p->login = (struct login){0};
	if (!err && p->route.is_ssh)
		err = log_in(p, m);
	err = err ?: login_start(cl, &p->route, &p->login, &p->link);
	if (err)
		route_close(&p->route);
	p->connected_ms = clock_now_ms();
	return err;
}

int peer_watch_host(struct peer *p, int64_t asked_ms)
{
	struct cluster *cl = p->side->cl;
	struct route *r = &p->route;
	const unsigned host = p->login.host;
	const int64_t now_ms = clock_now_ms(), waited_ms = now_ms - asked_ms;
	int err;

	if (r->n < 2 || p->timeout_ms || waited_ms < QUIET_MS)
		return 0;
	err = login_recall_failure(cl, r, host, p->connected_ms);
	if (err || now_ms - route_host_state(r, host)->replied_ms < QUIET_MS + waited_ms / 4 ||
	    !lane_begin_watch(r, host))
		return err;
	/* Its own connection may only be busy with the rest of a stream. */
	err = login_check(cl, r, (struct login[]){login_make_private(host)}, NULL);
	lane_end_watch(r, host);
	return err;
}

bool peer_host_has_failed(const struct peer *p)
{
	struct cluster quiet = {0};

	return p->link.pid &&
	       login_recall_failure(&quiet, &p->route, p->login.host, p->connected_ms);
}

/* It gets time to close its volumes, which the next command there may want. */
void peer_close(struct peer *p)
{
	if (p->link.pid)
		login_end(p->side->cl, &p->link, peer_host_has_failed(p) ? 0 : EXIT_MS);
	route_close(&p->route);
}
