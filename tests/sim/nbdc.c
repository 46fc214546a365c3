/* SPDX-License-Identifier: BSD-2-Clause */
/* Connections: opened, pumped, hung up. The server's part does what
 * user/serve/frontend/nbd/session.c does. */
#include "nbdc.h"

#include <errno.h>
#include <string.h>

#include "base/assert.h"

#define IOV 16u

static void on_wake(struct nbd_env *env, struct nbd_conn *c)
{
	struct nbd_side *n = env->owner;

	host_touch(n->h);
}

static enum blk_presence on_probe(struct nbd_env *env, struct nbd_conn *conn)
{
	if (container_of(conn, struct nbdc, conn)->phase == NP_GONE)
		nbd_conn_kill(conn);
	return BLK_PRESENT;
}

/* Commands of a client that has gone must not run after those that it sent again, and those of one
 * that is leaving come first. */
static bool on_begin(struct nbd_env *env, struct nbd_conn *conn)
{
	struct nbd_side *n = env->owner;
	const struct nbdc *self = NULL;
	bool may = true;

	for (unsigned i = 0; i < NBDC_CONNS; i++)
		if (&n->conn[i].conn == conn)
			self = &n->conn[i];
	for (unsigned i = 0; i < NBDC_CONNS; i++) {
		struct nbdc *c = &n->conn[i];

		if (c == self || c->conn.state >= NBD_CLOSING)
			continue;
		if (c->phase == NP_GONE)
			nbd_conn_drain(&c->conn);
		else if (c->phase == NP_LEAVING)
			may &= !c->conn.begun && c->number > self->number &&
			       self->phase >= NP_LEAVING;
	}
	return may;
}

static void open_conn(struct nbdc *c)
{
	struct sim *s = c->side->h->sim;

	c->phase = NP_GREETING;
	c->structured = prng_percent(&s->work, 60);
	c->extended = c->structured && prng_percent(&s->work, 50);
	c->eof = c->disc = false;
	c->number = ++c->side->opened;
	c->queue = c->flight = NULL;
	c->queue_tail = &c->queue;
	c->have = c->nwire = c->wire_at = 0;
	c->need = NBD_GREETING_BYTES;
	c->channel = (struct sim_channel){.ch = c->channel.ch};
	nbd_conn_init(&c->conn, &c->side->env, &c->channel.ch);
}

void nbdc_start(struct host *h)
{
	struct sim *s = h->sim;
	struct nbd_side *n = h->nbd;

	if (!n) {
		n = h->nbd = arena_get(&s->arena, sizeof(*n));
		for (unsigned i = 0; i < NBDC_CONNS; i++) {
			n->conn[i].in = arena_get(&s->arena, NBDC_IN);
			n->conn[i].wire = arena_get(&s->arena, NBDC_IN);
		}
	}
	n->h = h;
	n->env = (struct nbd_env){.name = "vol", .blk = &h->front->blk, .count = &n->count};
	n->env.owner = n;
	n->env.probe = on_probe;
	n->env.wake = on_wake;
	n->env.may_begin = on_begin;
	n->waiting = n->free = NULL;
	for (unsigned i = 0; i < NBDC_CMDS; i++) {
		n->cmd[i].next = n->free;
		n->free = &n->cmd[i];
	}
	for (unsigned i = 0; i < NBDC_CONNS; i++) {
		n->conn[i].side = n;
		n->conn[i].phase = NP_FREE;
		n->conn[i].channel = (struct sim_channel){0};
	}
	for (unsigned i = 0; i < s->opt.nbd && i < NBDC_CONNS; i++)
		open_conn(&n->conn[i]);
}

static void fail_all(struct nbdc *c, struct ncmd *m)
{
	for (struct ncmd *next; m; m = next) {
		next = m->next;
		nbdc_end(c, m, -ENOTCONN);
	}
}

/* What it has sent is still under way, up to some byte: the socket's buffer. */
static void hang_up(struct nbdc *c)
{
	struct prng *p = &c->side->h->sim->work;
	struct ncmd *queue, *flight;
	uint32_t n = 0;

	if (c->phase == NP_READY || c->phase == NP_LEAVING)
		n = (uint32_t)nbdc_give(c, c->wire, prng_below(p, NBDC_IN));
	c->wire_at = 0;
	c->nwire = n;
	queue = c->queue;
	flight = c->flight;
	c->queue = c->flight = NULL;
	c->queue_tail = &c->queue;
	c->phase = NP_GONE;
	front_note_departure(c->side->h, &c->channel);
	fail_all(c, queue);
	fail_all(c, flight);
}

static bool is_used(const struct nbdc *c)
{
	return c->phase != NP_FREE && c->phase < NP_LEAVING;
}

/* It closes its sending side, and may say goodbye before. */
static void leave(struct nbdc *c)
{
	c->disc = prng_percent(&c->side->h->sim->work, 50);
	c->phase = NP_LEAVING;
}

static struct nbdc *connection(struct nbd_side *n)
{
	struct sim *s = n->h->sim;
	uint32_t first = prng_below(&s->work, NBDC_CONNS), open = 0;
	struct nbdc *best = NULL, *none = NULL;

	for (uint32_t i = 0; i < NBDC_CONNS; i++) {
		struct nbdc *c = &n->conn[(first + i) % NBDC_CONNS];

		open += is_used(c);
		if (c->phase == NP_FREE)
			none = c;
		else if (is_used(c))
			best = c;
	}
	if (none && open < s->opt.nbd) {
		open_conn(none);
		return none;
	}
	return best;
}

static void assign(struct nbd_side *n)
{
	while (n->waiting) {
		struct ncmd *m = n->waiting;
		struct nbdc *c = connection(n);

		if (!c)
			return;
		n->waiting = m->next;
		nbdc_encode(c, m);
		m->next = NULL;
		*c->queue_tail = m;
		c->queue_tail = &m->next;
	}
}

void nbdc_submit(struct host *h, struct co_req *r)
{
	struct nbd_side *n = h->nbd;
	struct sim *s = h->sim;
	struct ncmd *m = n->free;

	XBD_ASSERT(m);
	if (s->faulty && prng_permille(&s->work, s->opt.hang_up)) {
		struct nbdc *c = &n->conn[prng_below(&s->work, NBDC_CONNS)];

		if (c->phase == NP_READY && prng_percent(&s->work, 50))
			leave(c);
		else if (c->phase != NP_FREE && c->phase != NP_GONE)
			hang_up(c);
		m = n->free;
	}
	n->free = m->next;
	*m = (struct ncmd){.r = r, .next = n->waiting, .handle = ++n->handles << 8 | 0x5a};
	r->refs++;
	s->total.nbd++;
	n->waiting = m;
	host_touch(h);
}

/* From client to server. False: nothing moved. */
static bool feed(struct nbdc *c)
{
	struct prng *p = &c->side->h->sim->work;
	struct iovec iov[NBD_RECV_IOV];
	unsigned n = nbd_conn_recv_iov(&c->conn, iov);
	size_t put = 0;

	for (unsigned i = 0; i < n; i++) {
		size_t max = iov[i].iov_len, got;

		if (prng_percent(p, 10))
			max = 1 + prng_below(p, max < 100 ? (uint32_t)max : 100);
		got = nbdc_give(c, iov[i].iov_base, max);
		put += got;
		if (got < iov[i].iov_len)
			break;
	}
	if (put)
		nbd_conn_received(&c->conn, put);
	else if (n && c->phase >= NP_LEAVING && !c->eof) {
		c->eof = true;
		if (c->phase == NP_LEAVING || prng_percent(p, 70))
			nbd_conn_input_ended(&c->conn);
		else
			nbd_conn_kill(&c->conn);
	}
	return put;
}

/* From server to client. */
static bool drink(struct nbdc *c)
{
	struct prng *p = &c->side->h->sim->work;
	struct iovec iov[IOV];
	unsigned n = c->conn.state == NBD_DEAD ? 0 : nbd_conn_send_iov(&c->conn, iov, IOV);
	size_t sent = 0;

	for (unsigned i = 0; i < n; i++) {
		size_t len = iov[i].iov_len;

		if (prng_percent(p, 10))
			len = 1 + prng_below(p, (uint32_t)len);
		if (c->phase != NP_GONE)
			nbdc_take(c, iov[i].iov_base, len);
		sent += len;
		if (len < iov[i].iov_len)
			break;
	}
	if (sent)
		nbd_conn_sent(&c->conn, sent);
	return sent;
}

static void pump(struct nbdc *c)
{
	if (c->channel.ch.fenced && c->phase == NP_READY)
		leave(c); /* an old writer is restarted */
	if (c->conn.stalled && c->phase == NP_GONE)
		nbd_conn_drain(&c->conn);
	nbd_conn_run(&c->conn);
	for (bool more = true; more && !nbd_conn_is_finished(&c->conn);) {
		more = feed(c);
		more = drink(c) || more;
	}
	if (!nbd_conn_is_finished(&c->conn))
		return;
	if (c->phase == NP_LEAVING && c->conn.state != NBD_DEAD && (c->queue || c->flight))
		sim_fail(c->side->h->sim, "NBD: a client that was leaving got no answer");
	if (c->phase != NP_GONE)
		hang_up(c); /* it sees the end of the connection */
	if (nbd_conn_clear(&c->conn))
		c->phase = NP_FREE;
}

void nbdc_run(struct host *h)
{
	assign(h->nbd);
	for (unsigned i = 0; i < NBDC_CONNS; i++)
		if (h->nbd->conn[i].phase != NP_FREE)
			pump(&h->nbd->conn[i]);
}
