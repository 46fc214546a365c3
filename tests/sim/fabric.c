/* SPDX-License-Identifier: BSD-2-Clause */
#include <string.h>

#include "sim.h"

#define MAKE_LANE(port, p) ((uint32_t)(port) << 5 | (p).socket << 2 | (p).address)
#define PATH_OF(lane)	   ((struct path){(lane) >> 2 & 7, (lane) & 3})
#define PORT_OF(lane)	   ((lane) >> 5)
/* The arg of an event: 0 = the links change; else the reply to a probe. */
#define MAKE_REPLY(lane, node, asks_who) ((lane) << 4 | (node) << 1 | (asks_who))

_Static_assert(NODES_MAX < FABRIC_NODES, "and the witness");

static void plan_change(struct sim *s, uint64_t mean_ns)
{
	sim_after(s, MS + prng_exp(&s->fabric.prng, mean_ns), EV_FABRIC, 0, 0, 0, NULL);
}

void fabric_init(struct sim *s)
{
	s->fabric = (struct fabric){.prng = prng_make(s->seed, 30)};
	if (s->opt.networks && s->opt.fabric_ms && !s->play)
		plan_change(s, s->opt.fabric_ms * MS);
}

/* Some path always works, and the last fault is never repaired. */
static void change_links(struct sim *s)
{
	struct fabric *f = &s->fabric;
	uint32_t dead =
		s->opt.networks > 1 ? prng_below(&f->prng, 2 * s->opt.networks) : UINT32_MAX;

	memset(f->link, 0, sizeof(f->link));
	for (uint32_t net = 0; net < s->opt.networks; net++) {
		static const uint32_t loss[] = {0, 50, 300, 1000, 1000};

		f->link[net][prng_below(&f->prng, FABRIC_LINKS)] = (struct fabric_link){
			loss[prng_below(&f->prng, 5)],
			prng_percent(&f->prng, 30) ? prng_below(&f->prng, 80) * MS : 0};
		for (uint32_t i = 0; net == dead && i < FABRIC_LINKS; i++)
			f->link[net][i].loss = 1000;
	}
	TRACE(s, "the links of the fabric change");
	plan_change(s, prng_percent(&f->prng, 30) ? 60 * MS : s->opt.fabric_ms * MS); /* flapping */
}

struct fabric_link *fabric_find_link(struct sim *s, uint8_t from, uint8_t to, uint32_t lane)
{
	struct prng hash = prng_make(s->seed, (uint64_t)PORT_OF(lane) << 16 | from << 8 | to);

	return &s->fabric.link[PATH_OF(lane).address][prng_below(&hash, FABRIC_LINKS)];
}

bool fabric_carries(struct sim *s, struct fabric_link *link, uint8_t from, uint32_t len,
		    uint64_t *ns)
{
	uint32_t loss = len >= XBD_FRAG_MIN ? link->long_loss[from < HOST_CO0] : 0;
	uint64_t *busy_until = &link->busy_until[from < HOST_CO0];

	if ((link->mtu && len > link->mtu) || (loss && prng_permille(&s->fabric.prng, loss)))
		return false;
	if (!link->mbit)
		return true;
	if (*busy_until > s->now + link->buffer_ns && len >= XBD_FRAG_MIN)
		return false;
	*busy_until = max_u64(*busy_until, s->now) + len * 8000ull / link->mbit;
	*ns += *busy_until - s->now;
	return true;
}

/* --- the exporting host --- */

static uint8_t host_of(const struct sim *s, uint32_t node)
{
	return s->at[node == s->opt.n ? HOST_WITNESS : node];
}

/* Adds its delay to *ns. */
static bool gets_through(struct sim *s, uint8_t from, uint8_t to, uint32_t lane, uint32_t len,
			 uint64_t *ns)
{
	struct fabric_link *link = fabric_find_link(s, from, to, lane);

	*ns += link->delay_ns + 5 * US + prng_exp(&s->fabric.prng, s->opt.delay_us * US);
	return !(s->blocked[from] >> to & 1) && !prng_permille(&s->fabric.prng, link->loss) &&
	       !prng_permille(&s->fabric.prng, s->opt.loss) &&
	       fabric_carries(s, link, from, len, ns);
}

static void on_probe(void *ctx, struct path_choice *c, struct path p, bool asks_who, uint16_t len)
{
	struct host *h = ctx;
	struct sim *s = h->sim;
	uint32_t node = (uint32_t)(c - h->paths.to), lane = MAKE_LANE(h->paths.port[p.socket], p);
	const struct host *to = &s->host[host_of(s, node)];
	uint64_t ns = to->paused_until > s->now ? to->paused_until - s->now : 0;

	if (!h->paths.port[p.socket])
		sim_fail(s, "a probe is sent by a closed socket");
	h->paths.probes++;
	if (!asks_who && s->fabric.has_old_nodes)
		return;
	if (to->rep && gets_through(s, h->id, to->id, lane, len, &ns) &&
	    gets_through(s, to->id, h->id, lane, len, &ns))
		sim_after(s, ns, EV_FABRIC, h->id, h->gen, MAKE_REPLY(lane, node, asks_who),
			  (void *)(uintptr_t)host_now(h));
}

static uint16_t on_data_len(void *ctx, struct path_choice *c, uint8_t address)
{
	struct host *h = ctx;
	struct sim *s = h->sim;
	uint8_t to = host_of(s, (uint32_t)(c - h->paths.to));

	if (s->fabric.has_old_nodes)
		return 0;
	return address == c->active.address ? (uint16_t)s->frag_len[h->id][to] : XBD_FRAG_MAX;
}

static bool on_open(void *ctx, uint8_t socket)
{
	struct host_paths *p = &((struct host *)ctx)->paths;

	p->port[socket] = ++p->ports ?: ++p->ports;
	return true;
}

static void on_close(void *ctx, uint8_t socket)
{
	((struct host *)ctx)->paths.port[socket] = 0;
}

static void on_changed(void *ctx, struct path_choice *c, struct path before)
{
	struct host *h = ctx;

	TRACE(h->sim, "co %u reaches node %ld by socket %u at address %u", h->inst,
	      (long)(c - h->paths.to), c->active.socket, c->active.address);
	if (!h->paths.port[c->active.socket])
		sim_fail(h->sim, "a closed socket is chosen");
	if (c->active.address && c->active.address == h->sim->fabric.clone_at)
		sim_fail(h->sim, "the address of a clone is chosen");
	h->sim->fabric.changes++;
	co_path_changed(h->co, host_now(h), (uint32_t)(c - h->paths.to));
}

static void on_wake(void *ctx, uint64_t at)
{
	struct host_paths *p = &((struct host *)ctx)->paths;

	p->due_at = min_u64(p->due_at, at);
}

void fabric_start(struct host *h)
{
	static const struct path_effects effects = {.probe = on_probe,
						    .data_len = on_data_len,
						    .open = on_open,
						    .close = on_close,
						    .changed = on_changed,
						    .wake = on_wake};
	const struct sim *s = h->sim;
	struct host_paths *p = &h->paths;

	p->due_at = UINT64_MAX;
	p->is_used = s->opt.networks && !s->play;
	if (!p->is_used)
		return;
	memset(p->port, 0, sizeof(p->port));
	p->ports = (uint16_t)(h->inst << 8);
	p->probes = 0;
	on_open(h, 0);
	paths_init(&p->all, &effects, h, false);
	for (uint32_t i = 0; i < s->opt.n + s->opt.witness; i++)
		path_choice_add(&p->all, &p->to[i], (uint8_t)s->opt.networks, s->fabric.fallbacks,
				(uint32_t)(s->seed % s->opt.networks));
}

void fabric_choose(struct host *h, uint32_t node, const struct xbd_send *m)
{
	struct path_choice *c = &h->paths.to[node];

	h->sim->fabric.lane = MAKE_LANE(h->paths.port[c->active.socket], c->active);
	if (m->type != XBD_T_WRITE || m->flags & XBD_F_RETRY)
		path_note_request(c, host_now(h));
}

static bool is_open(const struct host *h, uint32_t lane)
{
	return h->paths.is_used && h->paths.port[PATH_OF(lane).socket] == PORT_OF(lane);
}

bool fabric_receive(struct host *h, uint32_t node, uint32_t lane, const struct xbd_msg *m)
{
	if (is_open(h, lane) && node < h->sim->opt.n + h->sim->opt.witness &&
	    m->h.type != XBD_T_ACK && m->h.type != XBD_T_WANTED)
		path_note_reply(&h->paths.to[node], PATH_OF(lane));
	return is_open(h, lane);
}

void fabric_note_loss(void *host, uint32_t node)
{
	struct host *h = host;

	if (h->paths.is_used)
		path_note_loss(&h->paths.to[node], host_now(h));
}

void fabric_note_load(void *host, uint32_t node, const struct path_load *load)
{
	struct host *h = host;

	if (h->paths.is_used)
		path_note_load(&h->paths.to[node], host_now(h), load);
}

void fabric_turn(struct host *h)
{
	if (host_now(h) < h->paths.due_at)
		return;
	h->paths.due_at = UINT64_MAX;
	on_wake(h, paths_tick(&h->paths.all, host_now(h)));
}

void fabric_event(struct sim *s, const struct event *ev)
{
	struct host *h = &s->host[ev->host];
	uint32_t lane = ev->arg >> 4, node = ev->arg >> 1 & 7;
	struct path_reply r = {PATH_OF(lane), (uintptr_t)ev->ptr};
	const struct host *from = &s->host[host_of(s, node)];

	if (!ev->arg && !s->liveness)
		change_links(s);
	if (!ev->arg || !h->alive || h->gen != ev->gen || host_asleep(h, ev) || !is_open(h, lane))
		return;
	if (ev->arg & 1)
		r.daemon = (uint64_t)from->gen << 9 | from->id << 1 |
			   (r.path.address && r.path.address == s->fabric.clone_at);
	path_take_reply(&h->paths.to[node], host_now(h), &r);
	host_touch(h);
}
