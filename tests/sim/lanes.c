/* SPDX-License-Identifier: BSD-2-Clause */
#include "lanes.h"

#include <stdlib.h>
#include <string.h>
#include <ucontext.h>

#include "base/assert.h"

#define PEERS	    8u
#define PAGE_BYTES  256u
#define STACK_BYTES (2u << 20)
#define SHARD_IDS   2000u /* of each volume */

_Static_assert(LANE_VOLUMES_MAX *SHARD_IDS < XBD_SHARDS_MAX, "volumes have their own shards");

/* sim_run() returns only at the end of a seed, so each volume has its own stack. */
struct member {
	struct sim *sim;
	ucontext_t context;
	void *stack;
	bool has_ended;
};

struct lanes {
	const struct lanes_config *cfg;
	struct member member[LANE_VOLUMES_MAX];
	ucontext_t main;
	struct sim *failed; /* first */
	struct links links;
	struct co_lane *lane[COS_MAX];
	struct xbd_ackagg_op *table[COS_MAX];
	struct xbd_ackagg_sender sender[COS_MAX][PEERS];
};

/* The clients of other scenarios would seldom meet in a window. */
static void draw_load(struct options *o, struct prng *p)
{
	static const uint32_t depths[] = {1, 1, 4, 16, 16}, blocks[] = {1, 1, 4, 16, 32};

	if (prng_percent(p, 20))
		return;
	o->depth = depths[prng_below(p, 5)];
	o->max_blocks = blocks[prng_below(p, o->history ? 3 : 5)];
	o->hot = 0;
	o->ops = prng_range(p, 60, 200);
	o->rest_ms /= 8;
	o->think_us /= 10;
}

void lanes_draw(struct lanes_config *cfg, uint64_t seed)
{
	struct prng p = prng_make(seed, 130);

	*cfg = (struct lanes_config){.volumes = prng_range(&p, 2, 5),
				     .mixes_peers = prng_percent(&p, 50)};
	for (unsigned i = 0; i < cfg->volumes; i++) {
		struct options *o = &cfg->opt[i];

		options_draw(o, seed * LANE_VOLUMES_MAX + i, SC_any);
		draw_load(o, &p);
		o->jump_ms = 0; /* the clock is that of volumes in their last phase too */
		o->link_mbit = cfg->opt[0].link_mbit;
		o->link_kib = cfg->opt[0].link_kib;
		o->delay_us = cfg->opt[0].delay_us;
		o->drift_pct = cfg->opt[0].drift_pct;
	}
}

static uint64_t next_event_at(const struct sim *s)
{
	return s->due || !s->cal.n ? s->now : event_at(&s->cal.heap[0]);
}

/* `best` wins a tie. NULL = all have ended. */
static struct member *find_earliest(struct lanes *l, struct member *best)
{
	for (struct member *m = l->member; m < l->member + l->cfg->volumes; m++)
		if (!m->has_ended && (!best || next_event_at(m->sim) < next_event_at(best->sim)))
			best = m;
	return best;
}

static void switch_to(ucontext_t *from, struct member *to)
{
	sim_current = to->sim;
	if (swapcontext(from, &to->context))
		abort();
}

void lanes_wait(struct sim *s)
{
	struct member *self = &s->lanes->member[s->volume], *next = find_earliest(s->lanes, self);

	if (next != self)
		switch_to(&self->context, next);
	if (s->lanes->failed)
		sim_fail(s, "another volume has failed");
}

static void run_volume(void)
{
	struct sim *s = sim_current;
	struct lanes *l = s->lanes;
	const struct options *o = &l->cfg->opt[s->volume];

	if (!(l->cfg->run ? sim_run_by(s, o, l->cfg->run) : sim_run(s, s->seed, SC_lane, o)))
		l->failed = l->failed ?: s;
	l->member[s->volume].has_ended = true;
}

static void add_member(struct lanes *l, unsigned i, struct sim *s, uint64_t seed)
{
	struct member *m = &l->member[i];

	*m = (struct member){.sim = s, .stack = malloc(STACK_BYTES)};
	if (!s || !m->stack || getcontext(&m->context))
		abort();
	m->context.uc_stack = (stack_t){.ss_sp = m->stack, .ss_size = STACK_BYTES};
	m->context.uc_link = &l->main;
	makecontext(&m->context, run_volume, 0);
	s->lanes = l;
	s->volume = i;
	s->seed = seed * LANE_VOLUMES_MAX + i;
	s->trace = l->member[0].sim->trace;
	s->now = 0;
	calendar_clear(&s->cal);
}

/* False = a coordinator has left a slot open. */
static bool close_lane(struct lanes *l, unsigned i)
{
	bool is_clean = true;

	for (uint32_t k = 0; l->table[i] && k < XBD_ACKAGG_SLOTS; k++)
		is_clean &= !xbd_ackagg_is_open(l->table[i][k].word);
	free(l->table[i]);
	co_lane_free(l->lane[i]);
	return is_clean;
}

static void remove_member(struct member *m, struct sim *first)
{
	free(m->stack);
	if (m->sim == first)
		return;
#define X(name, text) first->total.name += m->sim->total.name;
	SIM_TOTALS(X)
#undef X
	sim_free(m->sim);
}

bool lanes_run(struct sim *first, uint64_t seed, const struct lanes_config *cfg)
{
	struct lanes *l = calloc(1, sizeof(*l));
	char why[sizeof(first->why)] = "";

	XBD_ASSERT(l && cfg->volumes && cfg->volumes <= LANE_VOLUMES_MAX);
	l->cfg = cfg;
	for (unsigned i = 0; i < cfg->volumes; i++)
		add_member(l, i, i ? sim_new() : first, seed);
	for (struct member *m; (m = find_earliest(l, NULL));)
		switch_to(&l->main, m);
	if (l->failed)
		snprintf(why, sizeof(why), "volume %u: %.480s", l->failed->volume, l->failed->why);
	for (unsigned i = 0; i < COS_MAX; i++)
		if (!close_lane(l, i) && !l->failed)
			snprintf(why, sizeof(why), "a slot of an ACK table stays open");
	for (unsigned i = 0; i < cfg->volumes; i++)
		remove_member(&l->member[i], first);
	free(l);
	first->lanes = NULL;
	first->seed = seed;
	snprintf(first->why, sizeof(first->why), "%s", why);
	return !why[0];
}

void lanes_join(struct sim *s)
{
	const struct sim *first = s->lanes->member[0].sim;

	s->links = &s->lanes->links;
	s->shard_id[0] = s->volume * SHARD_IDS + 1 + s->shard_id[0] % (SHARD_IDS - 2 * SHARDS_HELD);
	if (s->opt.shards == 2)
		s->shard_id[1] = s->shard_id[0] + 1;
	for (unsigned i = HOST_CO0; i < HOSTS_MAX; i++) {
		s->host[i].offset = first->host[i].offset;
		s->host[i].ppm = first->host[i].ppm;
	}
}

struct co_lane *lanes_find(const struct host *h)
{
	struct co_lane **lane = &h->sim->lanes->lane[h->id - HOST_CO0];

	*lane = *lane ?: co_lane_new(PEERS);
	XBD_ASSERT(*lane);
	return *lane;
}

uint8_t lanes_peer(const struct host *h, uint32_t node)
{
	return (uint8_t)((node + 3 + (h->sim->lanes->cfg->mixes_peers ? h->sim->volume : 0)) %
			 PEERS);
}

struct xbd_ackagg_op *lanes_table(const struct host *h)
{
	struct xbd_ackagg_op **table = &h->sim->lanes->table[h->id - HOST_CO0];

	*table = *table ?: calloc(XBD_ACKAGG_SLOTS, sizeof(**table));
	XBD_ASSERT(*table);
	return *table;
}

struct xbd_ackagg_sender *lanes_sender(const struct host *h, uint32_t node)
{
	struct xbd_ackagg_sender *s = &h->sim->lanes->sender[h->id - HOST_CO0][lanes_peer(h, node)];

	s->node = lanes_peer(h, node);
	return s;
}

/* Small pages, so that the small tables of a seed have some. */
static void discard_pages(void *at, size_t bytes)
{
	uint8_t *start = (uint8_t *)at + -(uintptr_t)at % PAGE_BYTES;
	uint8_t *end = (uint8_t *)at + bytes - ((uintptr_t)at + bytes) % PAGE_BYTES;

	if (start < end)
		memset(start, 0, (size_t)(end - start));
}

const struct page_ops lanes_pages = {.discard = discard_pages};

void lanes_wake(void *host)
{
	struct host *h = host;

	if (!sim_current) /* after a violation */
		return;
	XBD_ASSERT(h->sim->now <= sim_current->now);
	h->sim->now = sim_current->now;
	h->sim->total.wakes++;
	host_touch(h);
}

bool lanes_have_pause(const struct host *h)
{
	const struct lanes *l = h->sim->lanes;

	for (const struct member *m = l->member; m < l->member + l->cfg->volumes; m++)
		if (!m->has_ended && m->sim->host[h->id].paused_until > h->sim->now)
			return true;
	return false;
}
