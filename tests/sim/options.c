/* SPDX-License-Identifier: BSD-2-Clause */
#include "options.h"

#include <stdlib.h>
#include <string.h>

#include "pattern.h"
#include "prng.h"
#include "slower.h"

/* In half of the seeds 0, else within the range. */
static uint32_t maybe(struct prng *p, uint32_t lo, uint32_t hi)
{
	return prng_percent(p, 50) ? 0 : prng_range(p, lo, hi);
}

/* Mean distance of a fault: several times in the first phase, or about once. */
static uint32_t often(const struct options *o, struct prng *p)
{
	return prng_range(p, o->safety_ms / 40 + 5, o->safety_ms / 3);
}

static uint32_t maybe_often(const struct options *o, struct prng *p)
{
	return prng_percent(p, 50) ? 0 : often(o, p);
}

static uint32_t pick(struct prng *p, const uint32_t *values, uint32_t n)
{
	return values[prng_below(p, n)];
}

#define PICK(p, ...)                                                                               \
	pick((p), (const uint32_t[]){__VA_ARGS__},                                                 \
	     sizeof((const uint32_t[]){__VA_ARGS__}) / sizeof(uint32_t))

/*
 * What a seed costs is operations and leases; what finds errors is how many things go wrong between
 * them. So most seeds have few operations in bursts, and long enough rests for stores to be given
 * up, leases to end and others to take over. A few are all traffic, or very short.
 */
static void draw_length(struct options *o, struct prng *p)
{
	uint32_t dice = prng_below(p, 100);

	o->lease_ms = PICK(p, 20, 50, 100, 200, 600);
	o->ops = dice < 20 ? prng_range(p, 60, 250) : prng_range(p, 10, 80);
	o->safety_ms = dice < 20 ? 4000 : PICK(p, 100, 200, 400, 1000, 1500, 2000);
	o->rest_ms = dice < 3 ? 0 : o->safety_ms * 16 / o->ops + 1;
	if (o->safety_ms >= 1000 && o->lease_ms == 20 && prng_percent(p, 80))
		o->lease_ms = 50;
}

static void draw_clients(struct options *o, struct prng *p)
{
	o->depth = PICK(p, 1, 2, 4, 8, 16);
	o->think_us = PICK(p, 0, 100, 1000, 5000);
	o->reads = prng_range(p, 10, 70);
	o->zeroes = maybe(p, 1, 20);
	o->maps = maybe(p, 1, 10);
	o->partial = o->cells > 1 ? prng_range(p, 10, 90) : 0;
	o->max_blocks = PICK(p, 1, 1, 2, 4, 8, 32);
	o->hot = PICK(p, 0, 2, 4, 8, 16);
	o->nbd = prng_percent(p, 10) ? prng_range(p, 1, 3) : 0;
	o->hang_up = o->nbd ? maybe(p, 1, 100) : 0;
}

static void draw_settings(struct options *o, struct prng *p)
{
	o->lag_ms = PICK(p, 10, 50, 200, 1000);
	o->rto_us = PICK(p, 500, 2000, 2000, 10000);
	o->behind = PICK(p, 1, 1, 3, 10, 1024);
	o->window = PICK(p, 131072, 262144, 1048576, 4194304);
	o->co_ops = PICK(p, 16, 32, 64);
	o->node_ops = PICK(p, 32, 64, 128);
	o->node_kib = PICK(p, 1024, 2048);
}

void options_vary(struct options *o, struct prng *p)
{
	draw_settings(o, p);
	o->lease_ms = o->lease_ms * PICK(p, 1, 2, 4, 8, 16) / 4;
	if (o->lease_ms < LEASE_LEAST_MS)
		o->lease_ms = LEASE_LEAST_MS;
	o->renew_ms = o->lease_ms / PICK(p, 3, 6, 10);
	o->idle_ms = PICK(p, 0, 1, 20, 200);
	o->openings = PICK(p, 0, 1);
}

static void draw_base(struct options *o, struct prng *p)
{
	o->n = 3;
	o->shards = 1;
	o->blocks = PICK(p, 64, 64, 65, 96, 128, 200);
	o->cells = PICK(p, 1, 1, 1, 2, 4, 8);
	o->delay_us = PICK(p, 10, 50, 200, 200, 1000, 5000);
	o->store_us = PICK(p, 10, 50, 100, 500, 2000);
	o->turn_us = maybe(p, 1, 200);
	o->late_us = maybe(p, 1, 5000);
	draw_length(o, p);
	draw_clients(o, p);
	o->node_down_ms = PICK(p, 5, 50, 200, 1000, 3000);
	o->pause_ms = PICK(p, 5, 50, 200, 1000);
	o->heal_ms = PICK(p, 5, 50, 200, 1000);
	draw_settings(o, p);
	o->fence = maybe(p, 500, 950);
	o->skew_ms = maybe(p, 1, 100000);
	o->drift_pct = maybe(p, 1, 4);
}

static void add_net(struct options *o, struct prng *p)
{
	o->loss = prng_range(p, 0, 300);
	o->dup = prng_range(p, 0, 300);
	o->flip = maybe(p, 1, 100);
	o->straggle = maybe(p, 1, 50);
	o->straggle_ms = PICK(p, 5, 50, 500, 3000);
	o->part_ms = maybe_often(o, p);
}

static void add_mild_net(struct options *o, struct prng *p)
{
	o->loss = maybe(p, 0, 50);
	o->dup = maybe(p, 0, 50);
	o->straggle = maybe(p, 1, 30);
	o->straggle_ms = PICK(p, 5, 50, 500, 3000);
	o->part_ms = prng_percent(p, 30) ? often(o, p) : 0;
}

static void add_crash(struct options *o, struct prng *p)
{
	o->node_crash_ms = maybe_often(o, p);
	o->co_crash_ms = maybe_often(o, p);
	o->co_take_ms = maybe_often(o, p);
	o->slow_ms = maybe_often(o, p);
	o->fail_ms = prng_percent(p, 20) ? often(o, p) : 0;
	o->full_ms = prng_percent(p, 10) ? often(o, p) : 0;
	o->cut = prng_percent(p, 40) ? prng_range(p, 3, 100) : 0;
}

static void add_zombie(struct options *o, struct prng *p)
{
	o->node_pause_ms = maybe_often(o, p);
	o->co_pause_ms = maybe_often(o, p);
	o->co_take_ms = often(o, p);
	o->jump_ms = maybe_often(o, p);
	if (!o->part_ms)
		o->part_ms = maybe_often(o, p);
}

static void draw_two(struct options *o, struct prng *p)
{
	o->shards = 2;
	o->blocks = PICK(p, 128, 256);
	o->hot = PICK(p, 0, 4, 8, 16);
}

static void draw_small(struct options *o, struct prng *p)
{
	o->n = prng_range(p, 1, 2);
}

static void draw_five(struct options *o, struct prng *p)
{
	o->n = prng_range(p, 4, 5);
}

static void draw_witness(struct options *o, struct prng *p)
{
	o->n = 2;
	o->witness = 1;
	if (!o->lose_ms && prng_percent(p, 30))
		o->lose_ms = prng_range(p, 200, 2000);
}

static void draw_move(struct options *o, struct prng *p)
{
	o->n = prng_range(p, 3, 5);
	o->move_ms = prng_range(p, 20, 500);
	o->insync = prng_percent(p, 30);
	o->safety_ms = 8000;
}

static void draw_disk(struct options *o, struct prng *p)
{
	o->real_store = 1;
	o->cache = prng_percent(p, 50);
	o->rot_ms = prng_percent(p, 30) ? prng_range(p, 5, o->safety_ms / 4) : 0;
	o->lose_ms = !o->rot_ms && prng_percent(p, 40) ? often(o, p) : 0;
}

/* Parts that scenarios other than calm share. */
static void add_faults(struct options *o, struct prng *p, enum scenario sc)
{
	if (sc == SC_net || sc == SC_storm)
		add_net(o, p);
	else
		add_mild_net(o, p);
	if (sc != SC_net)
		add_crash(o, p);
	if (sc == SC_zombie || sc == SC_storm || prng_percent(p, 30))
		add_zombie(o, p);
	if (sc == SC_rot || (sc == SC_storm && prng_percent(p, 30)))
		o->rot_ms = prng_range(p, 5, o->safety_ms / 4);
	if (sc == SC_lose || (sc == SC_storm && prng_percent(p, 30)))
		o->lose_ms = often(o, p);
	if (o->lose_ms && prng_percent(p, 30))
		o->roll_ms = often(o, p);
	if (sc == SC_insync || (sc == SC_storm && prng_percent(p, 30)))
		o->insync = 1;
}

static void draw_scenario(struct options *o, uint64_t seed, enum scenario sc)
{
	struct prng p = prng_make(seed, 1);

	*o = (struct options){0};
	if (sc == SC_any)
		sc = (enum scenario)prng_range(&p, SC_any + 1, SC_history - 1);
	draw_base(o, &p);
	if (sc == SC_calm)
		return;
	add_faults(o, &p, sc);
	if (sc == SC_two)
		draw_two(o, &p);
	else if (sc == SC_small)
		draw_small(o, &p);
	else if (sc == SC_five || (sc == SC_storm && prng_percent(&p, 20)))
		draw_five(o, &p);
	else if (sc == SC_witness || (sc == SC_storm && prng_percent(&p, 20)))
		draw_witness(o, &p);
	else if (sc == SC_disk)
		draw_disk(o, &p);
	else if (sc == SC_move)
		draw_move(o, &p);
}

/* Of a chance of their own: seeds listed from before these were drawn do what they did. */
static void draw_strangers(struct options *o, uint64_t seed, bool calm)
{
	struct prng p = prng_make(seed, 7);

	o->fold = prng_percent(&p, 40) ? prng_range(&p, 200, 1000) : 0;
	o->fold_lost = o->fold && !calm ? maybe(&p, 1, 100) : 0;
	o->replay = !calm && prng_percent(&p, 25) ? prng_range(&p, 1, 200) : 0;
	o->stray = o->replay ? maybe(&p, 1, 100) : 0;
}

/* The real store is in some seeds of each scenario: they take three times as long. */
static void draw_store(struct options *o, uint64_t seed, bool calm)
{
	struct prng p = prng_make(seed, 8);

	if (!o->real_store && prng_percent(&p, 3)) {
		o->real_store = 1;
		o->cache = prng_percent(&p, 50);
	}
	if (!o->real_store || calm)
		return;
	o->eio = prng_percent(&p, 30) ? prng_range(&p, 3, 100) : 0;
	if (o->lose_ms && !o->roll_ms && prng_percent(&p, 50))
		o->roll_ms = often(o, &p);
}

static void draw_path(struct options *o, uint64_t seed, bool calm)
{
	struct prng p = prng_make(seed, 10);

	o->narrow_ms = !calm && prng_percent(&p, 25) ? often(o, &p) : 0;
	o->thirds = PICK(&p, 0, 50, 90, 100);
}

static void draw_fabric(struct options *o, uint64_t seed)
{
	struct prng p = prng_make(seed, 31);

	o->networks = prng_percent(&p, 20) ? PICK(&p, 1, 2, 2, 4) : 0;
	o->fabric_ms = often(o, &p);
}

static void draw_more(struct options *o, uint64_t seed)
{
	struct prng p = prng_make(seed, 12);

	o->allocate = 1;
	o->openings = o->shards > 1 && prng_percent(&p, 50);
}

static void draw_trims(struct options *o, uint64_t seed)
{
	struct prng p = prng_make(seed, 13);

	o->wide = prng_percent(&p, 60) ? prng_range(&p, 10, 100) : 0;
	if (o->wide && !o->zeroes)
		o->zeroes = prng_range(&p, 2, 20);
}

static void draw_rest(struct options *o, uint64_t seed)
{
	struct prng p = prng_make(seed, 14);

	o->idle_ms = prng_percent(&p, 50) ? PICK(&p, 1, 20, 50, 200) : 0;
}

static void draw_standbys(struct options *o, uint64_t seed)
{
	struct prng p = prng_make(seed, 15);

	o->standby = prng_percent(&p, 15) ? PICK(&p, 50, 100) : 0;
}

static void draw_hosts(struct options *o, uint64_t seed, bool calm)
{
	struct prng p = prng_make(seed, 16);

	o->vary = !calm && prng_percent(&p, 50) ? PICK(&p, 30, 100) : 0;
	o->stall = !calm && prng_percent(&p, 50) ? PICK(&p, 30, 100, 300) : 0;
}

static void draw_relay(struct options *o, uint64_t seed, bool calm)
{
	struct prng p = prng_make(seed, 40);

	o->relay = PICK(&p, 0, 1, 2, 2);
	o->local = o->relay && prng_percent(&p, 15) ? 1u << prng_below(&p, o->n) : 0;
	o->apart_ms = o->relay && !calm ? maybe_often(o, &p) : 0;
}

static void draw_links(struct options *o, uint64_t seed)
{
	struct prng p = prng_make(seed, 60);

	o->link_mbit = prng_percent(&p, 40) ? PICK(&p, 100, 1000, 10000) : 0;
	o->link_kib = o->link_mbit ? PICK(&p, 16, 48, 512) : 0;
	o->few_buffers = prng_percent(&p, 10);
	o->max_iops = o->standby && prng_percent(&p, 15) ? 200 : 0; /* delays meet handovers */
}

static void draw_hangs(struct options *o, uint64_t seed, bool calm)
{
	struct prng p = prng_make(seed, 29);

	if (calm || o->real_store || !prng_percent(&p, 8))
		return;
	o->hang_ms = prng_range(&p, 500, 4000);
	o->safety_ms += 6000; /* long enough to be detected, and for clients to wait over 5 s */
}

/* Faults that the scenarios keep apart meet here: history is filled, moved and damaged at once. */
static void add_history(struct options *o, struct prng *p)
{
	o->history = 1;
	o->real_store &= prng_percent(p, 40); /* it takes much longer */
	o->encrypt = prng_percent(p, 5);
	o->ops = prng_range(p, 40, 160);
	o->rest_ms = o->rest_ms ? o->safety_ms * 16 / o->ops + 1 : 0;
	o->max_blocks = PICK(p, 1, 1, 2, 4, 8);
	o->reads /= 2;
	if (o->shards == 1 && prng_percent(p, 40))
		draw_two(o, p);
	if (o->n >= 3 && !o->move_ms && prng_percent(p, 20)) {
		o->n = prng_range(p, 4, 5);
		o->move_ms = often(o, p);
	}
	if (!o->rot_ms && prng_percent(p, 15))
		o->rot_ms = often(o, p);
	if (!o->lose_ms && prng_percent(p, 20))
		o->lose_ms = often(o, p);
	if (!o->full_ms && prng_percent(p, 10))
		o->full_ms = often(o, p);
}

/* `--set history=1` works in every seed. */
static void draw_history(struct options *o, uint64_t seed, enum scenario sc)
{
	struct prng p = prng_make(seed, 71);

	o->book = prng_percent(&p, 30);
	o->commands = PICK(&p, 5, 10, 10, 25);
	o->deletes = PICK(&p, 0, 20, 40);
	o->rollbacks = PICK(&p, 0, 25, 50, 50);
	o->clone = prng_percent(&p, 25);
	o->grow = prng_percent(&p, 20) ? prng_range(&p, 1, 40) : 0;
	if (sc == SC_history)
		add_history(o, &p);
	else if (sc == SC_any)
		o->history = prng_percent(&p, 8);
}

static void draw_dead_ends(struct options *o, uint64_t seed)
{
	struct prng p = prng_make(seed, 81);

	o->destroy_ms = prng_percent(&p, 25) ? often(o, &p) : 0;
	o->brim_ms = prng_percent(&p, 10) ? often(o, &p) : 0;
}

/* Clients touch a few regions, so only the smallest tables forget. */
static void draw_version_table(struct options *o, uint64_t seed)
{
	struct prng p = prng_make(seed, 91);

	o->co_regions = PICK(&p, 1, 1, 2, 64, 64, 64);
}

static void draw_data(struct options *o, uint64_t seed)
{
	struct prng p = prng_make(seed, 120);

	o->data = PICK(&p, PATTERN_UNIQUE, PATTERN_UNIQUE, PATTERN_OWN_CRC, PATTERN_EQUAL,
		       PATTERN_STORE);
}

static void draw_erratic(struct options *o, uint64_t seed)
{
	struct prng p = prng_make(seed, 100);

	o->erratic = PICK(&p, 10, 30, 100);
	o->rot_ms = o->lose_ms = o->roll_ms = o->destroy_ms = 0; /* spares the other disks */
	o->history = prng_percent(&p, 50);
	o->ops = prng_range(&p, 60, 200);
	o->safety_ms = PICK(&p, 1000, 2000);
	o->rest_ms = o->safety_ms * 8 / o->ops + 1;
	o->node_crash_ms = often(o, &p);
	o->co_crash_ms = maybe(&p, 200, 1000);
	o->co_take_ms = maybe(&p, 200, 1000);
	o->part_ms = maybe(&p, 200, 1000);
	o->node_pause_ms = o->co_pause_ms = o->fail_ms = o->slow_ms = 0; /* leaves time to write */
	o->node_down_ms = PICK(&p, 5, 5, 50, 200);
	o->store_us = PICK(&p, 10, 50, 200);
	if (prng_percent(&p, 50))
		draw_two(o, &p);
	if (o->history) {
		o->max_blocks = PICK(&p, 1, 2, 4, 8);
	} else if (prng_percent(&p, 40)) { /* more table pages than the cache holds */
		o->blocks = 768;
		o->hot = 0;
	}
}

/* A change needs all stores for a while, so faults are rare. pairs.c aims more at its records. */
static void draw_pair(struct options *o, uint64_t seed)
{
	uint32_t *faults[] = {&o->node_crash_ms, &o->node_pause_ms, &o->co_crash_ms, &o->co_take_ms,
			      &o->co_pause_ms,	 &o->part_ms,	    &o->narrow_ms,   &o->fail_ms,
			      &o->full_ms,	 &o->brim_ms,	    &o->jump_ms,     &o->slow_ms,
			      &o->destroy_ms};
	struct prng p = prng_make(seed, 110);

	for (unsigned i = 0; i < sizeof(faults) / sizeof(*faults); i++)
		*faults[i] = *faults[i] ? prng_range(&p, 3000, 30000) : 0;
	o->n = 3;
	o->witness = 1;
	o->local &= 7;
	o->cut /= 10;
	o->move_ms = prng_range(&p, 50, 300);
	o->safety_ms = 12000;
	o->ops = prng_range(&p, 100, 200);
	o->rest_ms = o->safety_ms * 16 / o->ops;
	o->history = prng_percent(&p, 15);
}

void options_draw(struct options *o, uint64_t seed, enum scenario sc)
{
	if (sc == SC_slower) {
		options_draw(o, seed, (enum scenario)(seed % SC_slower));
		slower_draw(o, seed, sc);
		return;
	}
	draw_scenario(o, seed,
		      sc == SC_history || sc == SC_pair ? SC_any
		      : sc == SC_erratic		? SC_disk
							: sc);
	draw_store(o, seed, sc == SC_calm);
	draw_strangers(o, seed, sc == SC_calm);
	draw_path(o, seed, sc == SC_calm);
	draw_more(o, seed);
	draw_trims(o, seed);
	draw_rest(o, seed);
	draw_standbys(o, seed);
	draw_links(o, seed);
	draw_hosts(o, seed, sc == SC_calm);
	draw_relay(o, seed, sc == SC_calm);
	draw_hangs(o, seed, sc == SC_calm);
	draw_history(o, seed, sc);
	draw_version_table(o, seed);
	draw_data(o, seed);
	if (sc != SC_calm && sc != SC_crash) /* latencies are measured in those */
		draw_dead_ends(o, seed);
	if (sc == SC_any || sc == SC_net || sc == SC_storm || sc == SC_history)
		draw_fabric(o, seed);
	if (sc == SC_erratic)
		draw_erratic(o, seed);
	if (sc == SC_pair)
		draw_pair(o, seed);
	slower_draw(o, seed, sc);
}
