/* SPDX-License-Identifier: BSD-2-Clause */
/* Clients: random requests to coordinators, their outcomes to the checker. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "damage.h"
#include "mishap.h"
#include "nbdc.h"
#include "snapshots.h"

#define POOL 96u
#define PAGE XBD_BLOCK_SIZE

struct creq {
	struct co_req r;
	struct sim *sim;
	struct host *host;
	struct creq *next;
	struct cwrite *w;
	uint64_t inv, since;
	uint32_t block, n, from, to;
	bool busy, answered;
	uint8_t *mem; /* the request's buffer, and then the blocks that were delivered */
};

struct clients {
	struct creq req[POOL];
	struct creq *free;
	uint32_t errors;
	bool finale;
	uint32_t scan;	       /* next block of the last reading */
	uint32_t to_overwrite; /* destroyed blocks, before that */
	uint32_t active;
};

void clients_init(struct sim *s)
{
	s->chk.pattern.kind = s->opt.data;
	struct clients *c = s->clients;

	if (!c) {
		c = s->clients = calloc(1, sizeof(*c));
		XBD_ASSERT(c);
		for (unsigned i = 0; i < POOL; i++) {
			c->req[i].mem = aligned_alloc(PAGE, 2 * (size_t)CO_CHUNK);
			XBD_ASSERT(c->req[i].mem);
		}
	}
	c->free = NULL;
	for (unsigned i = 0; i < POOL; i++) {
		c->req[i].busy = false;
		c->req[i].next = c->free;
		c->free = &c->req[i];
	}
	c->errors = c->active = c->to_overwrite = 0;
	clients_begin(s, s->opt.ops);
}

void clients_begin(struct sim *s, uint32_t ops)
{
	s->clients->scan = 0;
	s->clients->finale = false;
	s->ops_left = ops;
}

void clients_free(struct sim *s)
{
	for (unsigned i = 0; s->clients && i < POOL; i++)
		free(s->clients->req[i].mem);
	free(s->clients);
}

static void give_back(struct creq *q)
{
	struct clients *c = q->sim->clients;

	XBD_ASSERT(q->busy);
	q->busy = false;
	q->next = c->free;
	c->free = q;
}

static void on_release(struct co_req *r)
{
	give_back((struct creq *)r);
}

/* Clients come in bursts with rests between them: much happens at once, and yet there is time for
 * leases to end and for stores to fall behind. */
static void plan_next(struct host *h)
{
	struct sim *s = h->sim;
	uint64_t at = s->now + prng_exp(&s->work, s->opt.think_us * US);

	if (s->opt.rest_ms && s->rest_until <= s->now && prng_below(&s->work, 16) == 0)
		s->rest_until = s->now + prng_exp(&s->work, s->opt.rest_ms * MS);
	if (at < s->rest_until && !s->liveness)
		at = s->rest_until;
	sim_at(s, at, EV_CLIENT, h->id, h->gen, 0, NULL);
}

static void check_read(struct sim *s, struct creq *q)
{
	s->total.reads++;
	for (uint32_t i = 0; i < q->n; i++)
		checker_read_done(&s->chk, q->host->inst, q->inv, q->block + i, i ? 0 : q->from,
				  i == q->n - 1 ? q->to : s->chk.cells, q->mem + (size_t)i * PAGE);
}

static void check_map(struct sim *s, struct creq *q)
{
	for (uint32_t i = 0; i < q->n; i++)
		if (q->mem[i] & CO_MAP_ZERO)
			checker_map_zero(&s->chk, q->host->inst, q->inv, q->block + i);
}

static const char *const kind_names[] = {"READ", "WRITE", "TRIM", "ZERO", "FLUSH", "MAP"};

/* Writes that share a block are merged within their chunk, and then fail together. */
static bool is_chunk_damaged(const struct creq *q, uint32_t block)
{
	uint32_t start = block - (q->sim->first_block + block) % XBD_OP_BLOCKS;

	return damage_explains(q->host, q->since, start, XBD_OP_BLOCKS);
}

/* A write reads only the blocks that it covers in part; other requests need no data at all. */
static bool needs_damaged_block(const struct sim *s, const struct creq *q)
{
	if (q->r.kind == CO_READ)
		return damage_explains(q->host, q->since, q->block, q->n);
	if (q->r.kind != CO_WRITE)
		return false;
	return (q->from && is_chunk_damaged(q, q->block)) ||
	       (q->to < s->chk.cells && is_chunk_damaged(q, q->block + q->n - 1));
}

static void check_error(struct sim *s, const struct creq *q)
{
	bool grows = q->r.kind == CO_WRITE || (q->r.kind == CO_ZERO && q->host->nbd) ||
		     front_keeps_space(s, &q->r);

	if (q->r.res == -ENOSPC && grows && mishap_was_full(s, q->since))
		return;
	/* Any other owner may have fenced it, even one that died while it opened the volume. */
	if (q->r.res == -XBD_EFENCED && s->instances > 1)
		return;
	if (q->r.res == -ENOTCONN && q->host->nbd) /* not from the product: see nbdc_submit */
		return;
	if (q->r.res == -EIO && needs_damaged_block(s, q)) {
		if (s->play && !s->destroyed.n)
			sim_fail(s, "blocks %u+%u are unreadable, and no block was destroyed",
				 q->block, q->n);
		return;
	}
	sim_fail(s, "co %u: %s of blocks %u+%u failed with %d", q->host->inst,
		 kind_names[q->r.kind], q->block, q->n, q->r.res);
}

/* What a fault does is felt for a while: by operations that began before it, or soon after. */
static void note_latency(struct sim *s, const struct creq *q)
{
	bool near = s->struck && q->since < s->struck_at + 1000 * MS;

	if (q->r.res == 0)
		latency_note(&s->latency, near ? s->struck : 0, s->now - q->since);
}

static bool is_lost(const struct creq *q)
{
	return q->r.res == -EIO && q->n == 1 && destroy_has_hit(q->sim, q->block) &&
	       !q->sim->destroyed.is_overwritten;
}

static void on_delivery(struct co_req *r, uint32_t idx, const uint8_t *block)
{
	struct creq *q = (struct creq *)r;

	XBD_ASSERT(q->busy && !q->answered && idx < q->n);
	memcpy(q->mem + CO_CHUNK + (size_t)idx * PAGE, block, PAGE);
}

static void on_done(struct co_req *r)
{
	struct creq *q = (struct creq *)r;
	struct sim *s = q->sim;

	if (host_dies(q->host))
		return;
	if (q->answered || !q->busy)
		sim_fail(s, "co %u: a request was answered twice", q->host->inst);
	q->answered = true;
	for (size_t i = 0; i < q->n && i < CO_CHUNK / PAGE; i++)
		if (r->delivered >> i & 1)
			memcpy(q->mem + i * PAGE, q->mem + CO_CHUNK + i * PAGE, PAGE);
	TRACE(s, "co %u answers %s %u+%u res %d", q->host->inst, kind_names[r->kind], q->block,
	      q->n, r->res);
	note_latency(s, q);
	if (r->res)
		check_error(s, q);
	if (r->res && s->clients->finale && !is_lost(q) && q->block < s->clients->scan)
		s->clients->scan = q->block; /* the next coordinator reads it */
	if (q->w && r->res == -ENOTCONN) {
		checker_write_lost(&s->chk, q->w);
	} else if (q->w) {
		s->total.writes++;
		if (!r->res)
			lines_written(q->host, q->since);
		if (!r->res && r->kind == CO_WRITE)
			front_note_write(q->host, q->since);
		checker_write_done(&s->chk, q->w, r->res == 0);
	} else if (r->res == 0 && r->kind == CO_READ) {
		check_read(s, q);
	} else if (r->res == 0 && r->kind == CO_MAP) {
		check_map(s, q);
	}
	if (!q->w)
		checker_read_end(&s->chk, q->inv, q->block, q->n);
	q->host->inflight--;
	plan_next(q->host);
	co_req_put(r);
}

static void submit(struct host *h, struct creq *q, uint8_t kind)
{
	struct sim *s = h->sim;
	const struct checker *c = &s->chk;
	uint64_t base = (uint64_t)(s->first_block + q->block) * PAGE;

	q->r = (struct co_req){.kind = kind, .refs = 1, .done = on_done, .release = on_release};
	q->r.offset = base + c->edge[q->from];
	q->r.len = kind == CO_FLUSH ? 0 : (q->n - 1) * PAGE + c->edge[q->to] - c->edge[q->from];
	q->r.buf = kind == CO_READ || kind == CO_WRITE || kind == CO_MAP ? q->mem : NULL;
	if (kind == CO_READ && q->block % 3 && !((q->r.offset | q->r.len) % PAGE))
		q->r.deliver = on_delivery;
	if (kind == CO_FLUSH)
		q->r.offset = 0;
	q->host = h;
	q->since = s->now;
	h->inflight++;
	s->total.ops++;
	TRACE(s, "co %u client %s blocks %u+%u cells %u..%u write %lu", h->inst, kind_names[kind],
	      q->block, q->n, q->from, q->to, q->w ? (unsigned long)s->chk.nwrites : 0ul);
	if (h->nbd)
		nbdc_submit(h, &q->r);
	else
		front_submit(h, &q->r);
	host_touch(h);
}

static void issue_read(struct host *h, struct creq *q, uint8_t kind)
{
	struct sim *s = h->sim;

	if (kind == CO_READ)
		memset(q->mem, 0xa5, (size_t)q->n * PAGE);
	q->inv = checker_read(&s->chk, q->block, q->n);
	submit(h, q, kind);
}

static void issue_write(struct host *h, struct creq *q, uint8_t kind)
{
	struct sim *s = h->sim;

	q->w = checker_write(&s->chk, h->inst, q->block, q->n, q->from, q->to, kind != CO_WRITE);
	if (kind == CO_WRITE) {
		if (q->from || q->to != s->chk.cells)
			memset(q->mem, 0x5a, (size_t)q->n * PAGE);
		checker_fill(&s->chk, q->w, q->mem);
	}
	submit(h, q, kind);
}

static bool writable(const struct host *h, const struct creq *q, bool zero)
{
	const struct sim *s = h->sim;

	for (uint32_t i = 0; i < q->n; i++)
		if (zero ? !checker_may_zero(&s->chk, h->inst, q->block + i)
			 : !checker_may_write(&s->chk, q->block + i))
			return false;
	return true;
}

static void place(struct host *h, struct creq *q)
{
	struct sim *s = h->sim;
	struct prng *p = &s->work;
	bool hot = s->opt.hot && prng_percent(p, 80);
	uint32_t room, start = s->first_block, blocks = s->opt.blocks - h->missing;

	q->block = prng_below(p, hot ? s->opt.hot : blocks);
	if (hot && s->opt.shards == 2) /* around the border of the shards */
		q->block = s->chk.boundary - s->opt.hot / 2 + q->block;
	q->n = 1;
	if (prng_percent(p, 60))
		q->n = prng_range(p, 1, s->opt.max_blocks);
	room = XBD_OP_BLOCKS - (start + q->block) % XBD_OP_BLOCKS;
	if (room > blocks - q->block || prng_percent(&s->fronts, 50)) /* may be split */
		room = blocks - q->block;
	if (q->n > room)
		q->n = room;
	q->from = 0;
	q->to = s->chk.cells;
	if (!prng_percent(p, s->opt.partial))
		return;
	q->from = prng_below(p, s->chk.cells);
	q->to = prng_range(p, q->n == 1 ? q->from + 1 : 1, s->chk.cells);
}

/* From the beginning of its region to where something else is under way, or the shard ends. */
static void widen(struct host *h, struct creq *q)
{
	struct sim *s = h->sim;
	uint32_t at = (s->first_block + q->block) % XBD_REGION_BLOCKS,
		 end = s->opt.blocks - h->missing;

	q->block -= at < q->block ? at : q->block;
	if (s->opt.shards == 2 && q->block < s->chk.boundary)
		end = s->chk.boundary;
	for (q->n = 1; q->block + q->n < end; q->n++)
		if (!checker_may_zero(&s->chk, h->inst, q->block + q->n))
			break;
}

static struct creq *take(struct sim *s)
{
	struct creq *q = s->clients->free;

	if (!q)
		return NULL;
	s->clients->free = q->next;
	q->busy = true;
	q->answered = false;
	q->sim = s;
	q->w = NULL;
	q->inv = 0;
	return q;
}

static void random_op(struct host *h, struct creq *q)
{
	struct sim *s = h->sim;
	uint32_t dice = prng_below(&s->work, 100);

	place(h, q);
	if (dice < s->opt.maps) {
		q->from = 0;
		q->to = s->chk.cells;
		if (s->opt.long_maps && dice % 2 && prng_percent(&s->work, s->opt.long_maps))
			q->n = s->opt.blocks - h->missing - q->block;
		issue_read(h, q, dice % 2 ? CO_MAP : CO_FLUSH);
		return;
	}
	dice -= s->opt.maps;
	if (dice < s->opt.zeroes) {
		q->from = 0;
		q->to = s->chk.cells;
		if (s->opt.wide && prng_percent(&s->work, s->opt.wide))
			widen(h, q);
		while (q->n > 1 && !writable(h, q, true))
			q->n--;
		if (writable(h, q, true)) {
			issue_write(h, q, dice % 2 ? CO_TRIM : CO_ZERO);
			return;
		}
	}
	if (dice >= s->opt.zeroes + s->opt.reads && writable(h, q, false))
		issue_write(h, q, CO_WRITE);
	else
		issue_read(h, q, CO_READ);
}

static void scan(struct host *h, struct creq *q)
{
	struct sim *s = h->sim;
	struct clients *c = s->clients;
	uint32_t room = XBD_OP_BLOCKS - (s->first_block + c->scan) % XBD_OP_BLOCKS;

	q->block = c->scan;
	q->n = room < s->opt.blocks - c->scan ? room : s->opt.blocks - c->scan;
	q->from = 0;
	q->to = s->chk.cells;
	if (c->to_overwrite) {
		q->block = s->destroyed.block[--c->to_overwrite];
		q->n = 1;
		issue_write(h, q, CO_WRITE);
		return;
	}
	q->n = destroy_limit_read(s, q->block, q->n);
	c->scan += q->n;
	issue_read(h, q, CO_READ);
}

void clients_act(struct host *h)
{
	struct sim *s = h->sim;
	struct clients *c = s->clients;
	bool scanning = c->finale && !s->ops_left && c->scan < s->opt.blocks;
	struct creq *q;

	if (!h->alive || h->inflight >= s->opt.depth || (!s->ops_left && !scanning))
		return;
	if (scanning && co_is_fenced(h->co) && !h->front->blk.holds_when_fenced)
		return; /* failed reads are repeated, and would keep the host from ending */
	if (s->history && s->history->holds_clients)
		return;
	if (scanning && h->missing) {
		sim_after(s, MS, EV_CLIENT, h->id, h->gen, 0, NULL);
		return;
	}
	q = take(s);
	if (!q) {
		plan_next(h);
		return;
	}
	if (scanning) {
		scan(h, q);
		return;
	}
	s->ops_left--;
	random_op(h, q);
	commands_may_follow(s);
}

void clients_start(struct host *h)
{
	for (uint32_t i = 0; i < h->sim->opt.depth; i++)
		plan_next(h);
}

void clients_lost(struct host *h)
{
	struct sim *s = h->sim;

	for (unsigned i = 0; i < POOL; i++) {
		struct creq *q = &s->clients->req[i];

		if (!q->busy || q->host != h)
			continue;
		if (!q->w && !q->answered)
			checker_read_end(&s->chk, q->inv, q->block, q->n);
		if (s->clients->finale && !q->w && !q->answered && q->block < s->clients->scan)
			s->clients->scan = q->block;
		give_back(q);
	}
	h->inflight = 0;
}

void clients_finale(struct host *h)
{
	struct sim *s = h->sim;

	s->clients->finale = true;
	s->clients->scan = 0;
	s->ops_left = 8;
	if (h)
		clients_start(h);
}

void clients_overwrite(struct host *h)
{
	h->sim->clients->to_overwrite = h->sim->destroyed.n;
	h->sim->clients->scan = 0;
	clients_start(h);
}

bool clients_done(const struct sim *s)
{
	for (unsigned i = HOST_CO0; i < HOSTS_MAX; i++)
		if (s->host[i].alive && s->host[i].inflight)
			return false;
	return !s->ops_left && (!s->clients->finale || s->clients->scan >= s->opt.blocks);
}
