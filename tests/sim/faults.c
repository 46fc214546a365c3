/* SPDX-License-Identifier: BSD-2-Clause */
/* The only place where things are broken. Each kind of fault has its own clock. */
#include <string.h>

#include "base/assert.h"
#include "mishap.h"
#include "power.h"
#include "rstore.h"
#include "snapshots.h"

/* X(name, option with the mean distance) */
#define FAULTS(X)                                                                                  \
	X(node_crash, node_crash_ms)                                                               \
	X(node_pause, node_pause_ms)                                                               \
	X(co_crash, co_crash_ms)                                                                   \
	X(co_take, co_take_ms)                                                                     \
	X(co_pause, co_pause_ms)                                                                   \
	X(part, part_ms)                                                                           \
	X(move, move_ms)                                                                           \
	X(rot, rot_ms)                                                                             \
	X(lose, lose_ms)                                                                           \
	X(fail, fail_ms)                                                                           \
	X(slow, slow_ms)                                                                           \
	X(full, full_ms)                                                                           \
	X(roll, roll_ms)                                                                           \
	X(jump, jump_ms)                                                                           \
	X(hang, hang_ms)                                                                           \
	X(destroy, destroy_ms)                                                                     \
	X(brim, brim_ms)                                                                           \
	X(power, power_ms)

enum fault_kind {
#define X(name, every) F_##name,
	FAULTS(X)
#undef X
		F_END
};

/* In an event's argument: the fault came with another one, not by its own clock. */
#define COMPANION 0x100u
#define URGENT	  0x200u /* ... and strikes also while the clients rest */

static uint32_t mean_ms(const struct sim *s, enum fault_kind kind)
{
	switch (kind) {
#define X(name, every)                                                                             \
	case F_##name:                                                                             \
		return s->opt.every;
		FAULTS(X)
#undef X
	case F_END:
		break;
	}
	return 0;
}

static void plan(struct sim *s, enum fault_kind kind)
{
	uint32_t ms = mean_ms(s, kind);

	if (ms)
		sim_after(s, MS / 10 + prng_exp(&s->fault, ms * MS), EV_FAULT, 0, 0, kind, NULL);
}

/* Misfortunes never come singly: what one fault alone cannot break, two at a time may. */
static void companion(struct sim *s)
{
	enum fault_kind kind =
		(enum fault_kind)prng_below(&s->fault, F_hang); /* keeps the listed seeds */

	if (mean_ms(s, kind) && prng_percent(&s->fault, 60))
		sim_after(s, prng_exp(&s->fault, 20 * MS), EV_FAULT, 0, 0, kind | COMPANION, NULL);
}

void faults_soon(struct sim *s, uint64_t delay)
{
	enum fault_kind kind = (enum fault_kind)prng_below(&s->fault, F_hang);

	for (unsigned i = 0; i < F_hang && !mean_ms(s, kind); i++)
		kind = (enum fault_kind)prng_below(&s->fault, F_hang);
	if (mean_ms(s, kind))
		sim_after(s, delay, EV_FAULT, 0, 0, kind | COMPANION, NULL);
}

void faults_urgent(struct sim *s, uint64_t delay)
{
	static const enum fault_kind kinds[] = {F_node_crash, F_co_crash, F_co_take, F_part};
	enum fault_kind kind = kinds[prng_below(&s->fault, sizeof(kinds) / sizeof(*kinds))];

	sim_after(s, delay, EV_FAULT, 0, 0, kind | COMPANION | URGENT, NULL);
}

static uint32_t node_count(const struct sim *s)
{
	return s->opt.n + s->opt.witness;
}

static struct host *node_at(struct sim *s, uint32_t i)
{
	return &s->host[i < s->opt.n ? i : HOST_WITNESS];
}

static struct host *any_node(struct sim *s)
{
	return node_at(s, prng_below(&s->fault, node_count(s)));
}

void faults_crash(struct host *h)
{
	struct sim *s = h->sim;

	if (!h->alive)
		return;
	node_crash(h);
	sim_after(s, MS + prng_exp(&s->fault, s->opt.node_down_ms * MS), EV_BOOT, h->id, 0, 0,
		  NULL);
}

static void node_crash_fault(struct sim *s)
{
	if (prng_percent(&s->fault, 85)) {
		faults_crash(any_node(s));
		return;
	}
	for (uint32_t i = 0; i < node_count(s); i++) /* the site loses power, or most of it */
		if (prng_percent(&s->fault, 80))
			faults_crash(node_at(s, i));
}

static void pause_host(struct sim *s, struct host *h)
{
	if (!h || !h->alive)
		return;
	h->paused_until = s->now + prng_exp(&s->fault, s->opt.pause_ms * MS);
	TRACE(s, "host %u sleeps until %lu", h->id, (unsigned long)h->paused_until);
}

void faults_co_crash(struct host *h)
{
	struct sim *s = h->sim;

	s->total.crashes++;
	cohost_kill(h, "crash");
	if (prng_percent(&s->fault, 30))
		cohost_start(s);
	else
		sim_after(s, prng_below(&s->fault, 300) * MS, EV_BOOT, HOST_CO0, 0, 0, NULL);
}

static void co_crash_fault(struct sim *s)
{
	struct host *h;

	if (cohost_count(s, &h))
		faults_co_crash(h);
}

static void co_take_fault(struct sim *s)
{
	struct host *h;
	uint32_t n = cohost_count(s, &h);

	if (n >= 3)
		return;
	if (h && prng_percent(&s->fault, 50)) /* it does not notice for a while */
		pause_host(s, h);
	cohost_start(s);
}

static uint64_t all_hosts(const struct sim *s)
{
	return (1ull << HOSTS_MAX) - 1;
}

/* A coordinator keeps one node for itself while another one takes over the rest: stale reads? */
static void part_tete(struct sim *s)
{
	struct host *co, *node = any_node(s);

	if (cohost_count(s, &co) == 0)
		return;
	for (unsigned i = 0; i < HOSTS_MAX; i++) {
		if (i != co->id && !is_node((uint8_t)i)) {
			s->blocked[i] |= 1ull << node->id;
			s->blocked[node->id] |= 1ull << i;
		} else if (i != node->id && is_node((uint8_t)i)) {
			s->blocked[i] |= 1ull << co->id;
			s->blocked[co->id] |= 1ull << i;
		}
	}
	if (cohost_count(s, NULL) < 3)
		cohost_start(s);
}

void faults_heal_part(struct sim *s, uint64_t delay)
{
	sim_after(s, delay, EV_HEAL, 0, 0, F_part, NULL);
}

static void part_fault(struct sim *s)
{
	uint32_t style = prng_below(&s->fault, 5), ms = s->opt.heal_ms;
	uint32_t a = prng_below(&s->fault, HOSTS_MAX);

	if (style == 0) { /* one node alone, maybe in one direction */
		struct host *h = any_node(s);
		uint32_t way = prng_range(&s->fault, 1, 3);

		for (unsigned i = 0; i < HOSTS_MAX; i++)
			if (way & 1)
				s->blocked[i] |= 1ull << h->id;
		if (way & 2)
			s->blocked[h->id] = all_hosts(s);
	} else if (style == 1) { /* two sides */
		uint64_t side = prng_next(&s->fault) & all_hosts(s);

		for (unsigned i = 0; i < HOSTS_MAX; i++)
			s->blocked[i] |= side >> i & 1 ? ~side & all_hosts(s) : side;
	} else if (style == 2) { /* a coordinator alone */
		a = HOST_CO0 + a % COS_MAX;
		s->blocked[a] = all_hosts(s);
		for (unsigned i = 0; i < HOSTS_MAX; i++)
			s->blocked[i] |= 1ull << a;
	} else if (style == 3) {
		part_tete(s);
		ms += s->opt.lease_ms;
	} else { /* single links, each way for itself */
		for (unsigned i = 0; i < HOSTS_MAX; i++)
			s->blocked[i] |= prng_next(&s->fault) & prng_next(&s->fault) & all_hosts(s);
	}
	TRACE(s, "partition, style %u", style);
	mishap_flap(s);
	faults_heal_part(s, MS + prng_exp(&s->fault, ms * MS));
}

/* One of those that are used first. */
static uint32_t pick_book_block(struct sim *s)
{
	static const uint32_t blocks[] = {XBD_BOOK_HEAD, XBD_BOOK_SNAPSHOTS, XBD_BOOK_SNAPSHOTS + 1,
					  XBD_BOOK_SNAPSHOTS + 2, XBD_BOOK_BASES};

	return XBD_BOOK_AT + blocks[prng_below(&s->fault, sizeof(blocks) / sizeof(*blocks))];
}

static void rot_fault(struct sim *s)
{
	uint32_t times = prng_range(&s->fault, 1, 8);

	for (uint32_t i = 0; i < times; i++) {
		uint8_t node = (uint8_t)prng_below(&s->fault, s->opt.n);
		uint32_t b = prng_below(&s->fault, s->opt.blocks), shard = b >= s->chk.boundary;
		uint32_t block = s->first_block + b - s->shard_base[shard];
		struct mdisk *d = s->host[node].disk;
		struct mblock *m;

		if (s->history && prng_percent(&s->fault, 20)) {
			shard = 0;
			block = pick_book_block(s);
		}
		cuts_rot(s, node);
		if (!atlas_may_rot(s, node, shard, block))
			continue;
		m = mdisk_block_make(d, shard, block);
		if (d->fd && !rstore_rot(d, shard, block))
			continue;
		m->rot = d->was_damaged = true;
		s->total.corruptions++;
		TRACE(s, "rot: node %u shard %u block %u", node, shard, block);
	}
}

static void lose_fault(struct sim *s)
{
	struct host *h = any_node(s);

	if (!atlas_may_lose(s, h->id))
		return;
	s->total.losses++;
	TRACE(s, "node %u loses its disk", h->id);
	faults_crash(h);
	cuts_note_loss(s, h->id);
	mishap_room(s, h->disk);
	if (h->disk->fd && prng_percent(&s->fault, 50))
		rstore_damage(h->disk);
	else
		h->disk = mdisk_new(s, h->id);
}

void faults_out_of_service(struct host *h)
{
	struct sim *s = h->sim;

	sim_after(s, prng_exp(&s->fault, s->opt.node_down_ms * MS), EV_HEAL, h->id, h->gen, F_fail,
		  NULL);
}

static void fail_fault(struct sim *s)
{
	struct host *h = any_node(s);

	if (!h->alive || !h->rep)
		return;
	TRACE(s, "node %u: disk fails", h->id);
	h->disk->failed = true;
	faults_out_of_service(h);
}

static void slow_fault(struct sim *s)
{
	struct host *h = any_node(s);

	h->slow = prng_percent(&s->fault, 50) ? 1 : prng_range(&s->fault, 5, 200);
}

static void hang_fault(struct sim *s)
{
	struct host *h = any_node(s);
	uint64_t until = s->now + prng_exp(&s->fault, 4000 * MS);
	uint32_t kinds = prng_range(&s->fault, 1, 3);

	TRACE(s, "node %u: disk hangs (%u) until %lu", h->id, kinds, (unsigned long)until);
	for (unsigned k = 0; k < 2; k++)
		if (kinds >> k & 1)
			h->hangs_until[k] = until;
	s->hung_until = max_u64(s->hung_until, until);
}

void faults_init(struct sim *s)
{
	s->faulty = true;
#define X(name, every) plan(s, F_##name);
	FAULTS(X)
#undef X
}

static void heal(struct sim *s, const struct event *ev)
{
	struct host *h = &s->host[ev->host];

	if (ev->arg == F_part) {
		mishap_heal(s);
	} else if (ev->arg == F_power) {
		power_cut(h, ev->ptr);
	} else if (ev->arg == F_fail && h->alive && h->gen == ev->gen) {
		faults_crash(h);
	}
}

const char *latency_kind(unsigned kind)
{
	static const char *const names[] = {"calm",
#define X(name, every) #name,
					    FAULTS(X)
#undef X
	};

	return kind < sizeof(names) / sizeof(*names) ? names[kind] : NULL;
}

static void strike(struct sim *s, enum fault_kind kind)
{
	struct host *h;

	s->struck = kind + 1;
	s->struck_at = s->now;
	switch (kind) {
	case F_node_crash:
		node_crash_fault(s);
		break;
	case F_node_pause:
		pause_host(s, any_node(s));
		break;
	case F_co_crash:
		co_crash_fault(s);
		break;
	case F_co_take:
		co_take_fault(s);
		break;
	case F_co_pause:
		cohost_count(s, &h);
		pause_host(s, h);
		break;
	case F_part:
		part_fault(s);
		break;
	case F_move:
		moves_fault(s);
		break;
	case F_rot:
		rot_fault(s);
		break;
	case F_lose:
		lose_fault(s);
		break;
	case F_fail:
		fail_fault(s);
		break;
	case F_slow:
		slow_fault(s);
		break;
	case F_hang:
		hang_fault(s);
		break;
	case F_full:
		mishap_full(s);
		break;
	case F_brim:
		mishap_brim(s);
		break;
	case F_destroy:
		destroy_fault(s);
		break;
	case F_roll:
		mishap_roll(s);
		break;
	case F_jump:
		mishap_jump(s);
		break;
	case F_power:
		power_begin(s, F_power);
		break;
	case F_END:
		break;
	}
}

/* Most faults strike while something is under way. */
static void wait_for_clients(struct sim *s, const struct event *ev)
{
	uint64_t busy = (s->opt.delay_us + s->opt.store_us) * US;

	sim_at(s, s->rest_until + prng_exp(&s->fault, 4 * busy), EV_FAULT, 0, 0, ev->arg, NULL);
}

void faults_event(struct sim *s, const struct event *ev)
{
	if (ev->kind == EV_HEAL) {
		heal(s, ev);
		return;
	}
	if (s->liveness)
		return;
	if (!(ev->arg & URGENT) && s->rest_until > s->now && prng_percent(&s->fault, 60)) {
		wait_for_clients(s, ev);
		return;
	}
	strike(s, (enum fault_kind)(ev->arg & ~(COMPANION | URGENT)));
	companion(s);
	if (!(ev->arg & COMPANION))
		plan(s, (enum fault_kind)ev->arg);
}

void faults_stop(struct sim *s)
{
	s->faulty = false;
	s->flaps = 0;
	memset(s->blocked, 0, sizeof(s->blocked));
	memset(s->narrow, 0, sizeof(s->narrow));
	network_readdress(s);
	s->opt.loss = s->opt.loss ? prng_below(&s->fault, 50) : 0;
	s->opt.flip = s->opt.straggle = 0;
	s->opt.fence /= 2;
	for (uint32_t i = 0; i < HOSTS_MAX; i++) {
		struct host *h = &s->host[i];

		h->slow = 1;
		h->disk_least_ns = h->hangs_until[0] = h->hangs_until[1] = 0;
		h->paused_until = 0;
		if (is_node((uint8_t)i) && h->disk) {
			mishap_room(s, h->disk);
			if (h->alive && h->disk->failed)
				node_crash(h);
			node_boot(h);
		}
	}
}
