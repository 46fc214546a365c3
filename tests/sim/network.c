/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The network: messages become packets by the codec; packets are lost, doubled, damaged, late, and
 * come in any order; what arrives goes through the codec again.
 */
#include <string.h>

#include "base/assert.h"
#include "engine/core/run.h"
#include "damage.h"
#include "play.h"
#include "snapshots.h"

#define SMALL	   (sizeof(struct xbd_hdr) + XBD_CONTROL_MAX)
#define BIG	   (sizeof(struct xbd_hdr) + XBD_BODY_MAX)
#define FLYING_MAX 20000u /* packets; more are lost, as in any router */

struct packet {
	struct packet *next; /* free, or the packet that travels with this one */
	uint32_t len;
	uint32_t lane; /* fabric.h */
	uint16_t refs;
	uint8_t from;
	bool big, damaged;
	uint8_t mem[] __attribute__((aligned(64)));
};

static const struct xbd_keyring ring = {
	.key = {{{0, 0}}, {{0x0706050403020100ull, 0x0f0e0d0c0b0a0908ull}}},
	.live = 2,
	.use = 1,
};

static struct packet *packet_get(struct sim *s, uint32_t len)
{
	bool big = len > SMALL;
	struct packet **list = big ? &s->free_big : &s->free_small;
	struct packet *p = *list;

	if (p)
		*list = p->next;
	else
		p = arena_get(&s->arena, sizeof(*p) + (big ? BIG : SMALL));
	p->next = NULL;
	p->len = len;
	p->lane = 0;
	p->refs = 1;
	p->big = big;
	p->damaged = false;
	return p;
}

static void packet_put(struct sim *s, struct packet *p)
{
	while (p && !--p->refs) {
		struct packet **list = p->big ? &s->free_big : &s->free_small, *next = p->next;

		p->next = *list;
		*list = p;
		p = next;
	}
}

void network_init(struct sim *s)
{
	s->free_small = s->free_big = NULL;
	s->flying = s->taped = 0;
	memset(s->held, 0, sizeof(s->held));
	memset(s->sent, 0, sizeof(s->sent));
	links_init(s);
	s->thirds = prng_make(s->seed, 27);
	memset(s->blocked, 0, sizeof(s->blocked));
	relay_init(s);
	for (uint8_t i = 0; i < HOSTS_MAX; i++)
		s->at[i] = i;
	for (unsigned a = 0; a < HOSTS_MAX; a++)
		for (unsigned b = 0; b < HOSTS_MAX; b++)
			s->frag_len[a][b] = 1024u << prng_below(&s->net, 3);
	if (prng_percent(&s->net, 50)) /* the same everywhere */
		for (unsigned a = 0; a < HOSTS_MAX; a++)
			for (unsigned b = 0; b < HOSTS_MAX; b++)
				s->frag_len[a][b] = s->frag_len[0][HOST_CO0];
}

void network_readdress(struct sim *s)
{
	for (uint8_t i = 0; i < HOSTS_MAX; i++) {
		bool moved = s->at[i] != i;

		s->at[i] = i;
		for (unsigned k = HOST_CO0; k < HOSTS_MAX && moved; k++)
			cohost_readdressed(&s->host[k], i);
	}
}

void network_swap(struct sim *s, uint8_t a, uint8_t b)
{
	uint8_t was = s->at[a];

	XBD_ASSERT(is_node(a) && is_node(b));
	s->at[a] = s->at[b];
	s->at[b] = was;
	TRACE(s, "the addresses of %u and %u change places", a, b);
}

/* Behind all queues, so that a far host delays no packets of others. */
static uint64_t delay(struct sim *s, uint8_t from, uint8_t to)
{
	uint64_t d = 5 * US + prng_exp(&s->net, s->opt.delay_us * US) + s->host[from].far_ns +
		     s->host[to].far_ns;

	if (s->opt.straggle && prng_permille(&s->net, s->opt.straggle))
		d += prng_exp(&s->net, s->opt.straggle_ms * MS);
	return d;
}

static struct packet *damage(struct sim *s, const struct packet *p)
{
	struct packet *q = packet_get(s, p->len);
	uint32_t flips = prng_range(&s->net, 1, 3);

	memcpy(q->mem, p->mem, p->len);
	q->from = p->from;
	q->lane = p->lane;
	if (prng_percent(&s->net, 10)) {
		q->len = prng_below(&s->net, p->len);
	} else {
		for (uint32_t i = 0, at; i < flips; i++) {
			at = prng_below(&s->net, p->len * 8);
			q->mem[at / 8] ^= (uint8_t)(1u << at % 8);
		}
	}
	q->damaged = memcmp(q->mem, p->mem, q->len) != 0 || q->len != p->len;
	return q;
}

/* What a step sends after its process has stalled leaves when that runs again. */
static uint64_t leaves_at(const struct sim *s, const struct packet *p)
{
	const struct host *h = &s->host[p->from < HOSTS_MAX ? p->from : 0];

	return h->stalled_clock && h->paused_until > s->now && !s->play ? h->paused_until : s->now;
}

static void launch(struct sim *s, struct packet *p, uint8_t to)
{
	uint64_t at = leaves_at(s, p);
	struct fabric_link *link = p->lane ? fabric_find_link(s, p->from, to, p->lane) : NULL;

	if (link && (prng_permille(&s->fabric.prng, link->loss) ||
		     !fabric_carries(s, link, p->from, p->len, &at)))
		return;
	at += link && !s->liveness ? link->delay_ns : 0; /* it may exceed the lease */
	if (s->opt.link_mbit && (at = links_to_switch(s, p->from, at, p->len)) == NEVER)
		return;
	if (s->opt.flip && prng_below(&s->net, 10000) < s->opt.flip)
		p = damage(s, p);
	else
		p->refs++;
	s->flying++;
	if (s->opt.link_mbit)
		sim_at(s, at, EV_SWITCH, to, 0, 0, p);
	else
		sim_at(s, at + delay(s, p->from, to), EV_PACKET, to, 0, 0, p);
}

void network_switch(struct sim *s, const struct event *ev)
{
	struct packet *p = ev->ptr;
	uint64_t at = links_from_switch(s, ev->host, p->len);

	if (at != NEVER) {
		sim_at(s, at + delay(s, p->from, ev->host), EV_PACKET, ev->host, 0, 0, p);
		return;
	}
	s->flying--;
	packet_put(s, p);
}

void network_release(struct sim *s, struct packet *p, uint8_t to)
{
	launch(s, p, to);
	packet_put(s, p);
}

/* The last bit of the data is wrong, which the header cannot tell. */
static void launch_spoiled(struct sim *s, const struct packet *p, uint8_t to)
{
	struct packet *q = packet_get(s, p->len);

	memcpy(q->mem, p->mem, p->len);
	q->mem[q->len - 1] ^= 1;
	q->from = p->from;
	q->lane = p->lane;
	q->damaged = true;
	launch(s, q, to);
	packet_put(s, q);
}

/* Every packet so far has the same chance to be on the tape. */
static void record(struct sim *s, struct packet *p, uint8_t to)
{
	uint32_t at = s->taped++;

	if (at >= TAPE)
		at = prng_below(&s->net, s->taped);
	if (at >= TAPE)
		return;
	if (s->taped > TAPE)
		packet_put(s, s->tape[at].p);
	p->refs++;
	s->tape[at] = (struct recorded){p, to};
}

/* Addresses are not signed: a packet can be sent to another host, or in another's name. */
static struct recorded led_astray(struct sim *s, struct recorded r)
{
	struct packet *q = packet_get(s, r.p->len);
	uint8_t *host = prng_percent(&s->net, 50) ? &r.to : &q->from;

	memcpy(q->mem, r.p->mem, r.p->len);
	q->from = r.p->from;
	q->lane = r.p->lane;
	*host = is_node(*host) ? (uint8_t)prng_below(&s->net, s->opt.n)
			       : (uint8_t)(HOST_CO0 + prng_below(&s->net, COS_MAX));
	r.p = q;
	return r;
}

static void replay(struct sim *s)
{
	uint32_t n = s->taped < TAPE ? s->taped : TAPE;
	struct recorded r = s->tape[prng_below(&s->net, n)];

	if (prng_percent(&s->net, s->opt.stray))
		r = led_astray(s, r);
	else
		r.p->refs++;
	launch(s, r.p, r.to);
	packet_put(s, r.p);
}

/* Reordering as in the lab: the fewer packets follow, the longer the delay. */
static void launch_or_hold(struct sim *s, struct packet *p, uint8_t to)
{
	uint32_t n = s->sent[p->from]++;
	struct recorded *due = &s->held[p->from][n % HELD_MAX];
	struct recorded *later =
		&s->held[p->from][(n + prng_range(&s->net, 1, HELD_MAX - 1)) % HELD_MAX];

	if (!later->p && prng_permille(&s->net, s->opt.overtake)) {
		p->refs++;
		*later = (struct recorded){p, to};
	} else {
		launch(s, p, to);
	}
	if (due->p)
		network_release(s, due->p, due->to);
	due->p = NULL;
}

static void carry(struct sim *s, struct packet *p, uint8_t to)
{
	if (s->opt.replay) {
		record(s, p, to);
		if (s->faulty && prng_permille(&s->net, s->opt.replay) && s->flying < FLYING_MAX)
			replay(s);
	}
	if (s->blocked[p->from] >> to & 1 || mtu_loses(s, p->from, to, p->len))
		return;
	if (s->play) {
		enum play_fate fate = play_packet(s, p, p->mem, p->from, to);

		p->refs += fate == PLAY_HOLD;
		if (fate == PLAY_DAMAGE)
			launch_spoiled(s, p, to);
		if (fate != PLAY_PASS)
			return;
	}
	if (s->flying >= FLYING_MAX || prng_permille(&s->net, s->opt.loss))
		return;
	if (s->opt.overtake)
		launch_or_hold(s, p, to);
	else
		launch(s, p, to);
	while (s->opt.dup && prng_permille(&s->net, s->opt.dup) && s->flying < FLYING_MAX)
		launch(s, p, to);
}

static struct packet *make_packet(struct sim *s, uint8_t from, struct codec_iter *it)
{
	const uint8_t *body;
	struct xbd_hdr h;
	struct packet *p;
	uint32_t len;

	if (!codec_next(it, &h, &body, &len))
		return NULL;
	p = packet_get(s, (uint32_t)sizeof(h) + len);
	memcpy(p->mem, &h, sizeof(h));
	if (len)
		memcpy(p->mem + sizeof(h), body, len);
	p->from = from;
	p->lane = s->fabric.lane;
	return p;
}

/* The next packets arrive in one batch with `last`, unless they are lost. */
static void add_batch(struct sim *s, struct packet *last, struct codec_iter *it)
{
	struct packet *p;

	for (unsigned n = 1; n < RUN_BATCH && prng_percent(&s->net, s->opt.runs) &&
			     (p = make_packet(s, last->from, it));
	     n++) {
		if (prng_below(&s->net, 10000) < s->opt.flip) {
			last = last->next = damage(s, p);
		} else if (!prng_permille(&s->net, s->opt.loss)) {
			last = last->next = p;
			p->refs++;
		}
		packet_put(s, p);
	}
}

static void send_cut(struct sim *s, uint8_t from, uint64_t mask, uint32_t frag_len,
		     const struct xbd_send *m)
{
	struct codec_iter it;
	struct packet *p;

	if (frag_len == XBD_FRAG_MIN && prng_percent(&s->thirds, s->opt.thirds))
		frag_len = XBD_FRAG_THIRD;
	codec_begin(&it, m, &ring, frag_len);
	while ((p = make_packet(s, from, &it))) {
		if (s->opt.runs)
			add_batch(s, p, &it);
		for (uint64_t left = mask; left; left &= left - 1)
			carry(s, p, (uint8_t)__builtin_ctzll(left));
		packet_put(s, p);
	}
}

void network_forward(struct sim *s, uint8_t from, uint8_t to, const struct xbd_msg *m)
{
	for (uint32_t i = 0; i <= m->more; i++) {
		struct packet *p = packet_get(s, (uint32_t)sizeof(m->h) + m->body_len);
		struct xbd_msg one = run_fragment(m, i);

		memcpy(p->mem, &one.h, sizeof(one.h));
		codec_copy_body(p->mem + sizeof(one.h), &one);
		p->from = from;
		/* a damaged tag inside a block is found only if that fragment arrives by itself */
		p->damaged = i && xbd_check_tag(&one.h, ring.key, ring.live) != XBD_V_ACCEPTED;
		carry(s, p, to);
		packet_put(s, p);
	}
}

static const char *type_name(uint8_t type)
{
	static const char *const names[] = {
#define X(name, value, to_store, body, text) [value] = #name,
		XBD_TYPES(X)
#undef X
	};

	return type < sizeof(names) / sizeof(*names) && names[type] ? names[type] : "?";
}

static void trace_message(const struct sim *s, const char *what, unsigned from, uint64_t to,
			  const struct xbd_hdr *h)
{
	sim_trace(s,
		  "%s %u->%#lx %s shard %u ver %u.%lu block %u+%u frag %u/%u flags %#x ver2 %u.%lu"
		  " commit %u.%lu status %u stamp %lx",
		  what, from, (unsigned long)to, type_name(h->type), h->shard,
		  XBD_VER_EPOCH(h->ver), (unsigned long)XBD_VER_SEQ(h->ver), h->block, h->count,
		  h->frag, h->nfrag, h->flags, XBD_VER_EPOCH(h->ver2),
		  (unsigned long)XBD_VER_SEQ(h->ver2), XBD_VER_EPOCH(h->commit),
		  (unsigned long)XBD_VER_SEQ(h->commit), XBD_STATUS(h->stamp),
		  (unsigned long)(h->stamp & XBD_STAMP_MASK));
}

void network_send(struct sim *s, uint8_t from, uint64_t to_mask, const struct xbd_send *m)
{
	if (s->opt.swap && s->faulty && prng_below(&s->net, 100000) < s->opt.swap)
		network_swap(s, (uint8_t)prng_below(&s->net, s->opt.n),
			     (uint8_t)prng_below(&s->net, s->opt.n));
	if (s->trace) {
		struct xbd_hdr h = {.type = m->type,
				    .flags = m->flags,
				    .shard = m->shard,
				    .ver = m->ver,
				    .block = m->block,
				    .count = m->count,
				    .ver2 = m->ver2,
				    .commit = m->commit,
				    .stamp = XBD_STAMP(m->stamp, m->status)};

		trace_message(s, "send", from, to_mask, &h);
	}
	for (uint32_t f = XBD_FRAG_MIN; f <= XBD_FRAG_MAX; f *= 2) {
		uint64_t mask = 0;

		for (uint64_t left = to_mask; left; left &= left - 1) {
			unsigned to = (unsigned)__builtin_ctzll(left);

			XBD_ASSERT(to < HOSTS_MAX);
			if (s->frag_len[from][to] == f)
				mask |= 1ull << to;
		}
		if (mask)
			send_cut(s, from, mask, f, m);
	}
	s->fabric.lane = 0;
}

/* What XDP would have dropped. */
static bool fenced(struct sim *s, const struct host *h, const struct xbd_msg *m)
{
	for (unsigned i = 0; i < s->opt.shards; i++)
		if (s->shard_id[i] == m->h.shard && xbd_is_stale(&m->h, h->fence[i]))
			return prng_permille(&s->net, s->opt.fence);
	return false;
}

/* p: the first packet of the reader's next message. */
static void deliver(struct sim *s, struct host *h, const struct packet *p, struct run_reader *r)
{
	enum xbd_side side = is_node(h->id) ? XBD_SIDE_STORE : XBD_SIDE_CLIENT;
	struct xbd_msg m;
	int v = run_next(r, &m, side);

	m.from = p->from | (side == XBD_SIDE_STORE ? p->lane << LANE_SHIFT : 0);
	if (v == XBD_V_ACCEPTED && p->damaged && !m.h.nfrag)
		sim_fail(s, "a damaged packet was accepted");
	/* a store that refuses a relayed write tells the head, which ignores that */
	if (v != XBD_V_ACCEPTED && !p->damaged && !(v == XBD_V_DIRECTION && is_node(p->from)))
		sim_fail(s, "packet %s from %u to %u refused with verdict %d", type_name(p->mem[2]),
			 p->from, h->id, v);
	if (v != XBD_V_ACCEPTED)
		return;
	if (s->trace)
		trace_message(s, "recv", p->from, 1ull << h->id, &m.h);
	if (h->co && p->lane && !fabric_receive(h, cohost_node_number(h, p->from), p->lane, &m))
		return;
	if (side == XBD_SIDE_CLIENT)
		damage_note(h, &m);
	if (h->co && cohost_folds(h, p->from, &m))
		return; /* nobody wakes up */
	if (side == XBD_SIDE_CLIENT && !viewers_receive(h, p->from, &m))
		cohost_packet(h, p->from, &m);
	else if (side == XBD_SIDE_STORE && !fenced(s, h, &m))
		node_packet(h, &m);
	host_touch(h);
}

void network_arrive(struct sim *s, const struct event *ev)
{
	struct packet *first = ev->ptr, *all[RUN_BATCH];
	struct host *h = &s->host[ev->host];
	struct xbd_packet batch[RUN_BATCH];
	struct run_reader r;
	unsigned n = 0;

	if (h->alive && host_asleep(h, ev))
		return;
	s->flying--;
	for (struct packet *p = first; p && !(s->blocked[p->from] >> ev->host & 1); p = p->next) {
		all[n] = p;
		batch[n++] = (struct xbd_packet){.bytes = p->mem, .len = p->len};
	}
	for (run_begin(&r, batch, n, &ring); h->alive && r.at < n;)
		deliver(s, h, all[r.at], &r);
	packet_put(s, first);
}
