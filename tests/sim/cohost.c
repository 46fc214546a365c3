/* SPDX-License-Identifier: BSD-2-Clause */
/* A host that runs one coordinator: from start to crash or to the end after being fenced. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "direct.h"
#include "scrub.h"
#include "startup.h"
#include "invariants.h"
#include "lanes.h"
#include "mishap.h"
#include "mstore.h"
#include "nbdc.h"
#include "play.h"
#include "snapshots.h"

/* Does the node itself have the address? A host asks before it gives it a blank shard. */
static bool cohost_is_there(const struct host *h, uint32_t node)
{
	uint8_t id = node == h->sim->opt.n ? HOST_WITNESS : (uint8_t)node;

	return h->sim->at[id] == id;
}

static void on_send(void *ctx, uint64_t node_mask, const struct xbd_send *m)
{
	struct host *h = ctx;
	uint64_t hosts = 0;

	if (host_dies(h))
		return;
	if (m->type == XBD_T_CREATE && !cohost_is_there(h, (uint32_t)__builtin_ctzll(node_mask)))
		return;
	if (m->relayed && m->commit)
		node_mask = 1ull << m->via;
	for (uint64_t left = node_mask; left; left &= left - 1) {
		unsigned node = (unsigned)__builtin_ctzll(left);

		hosts |= 1ull << h->sim->at[node == h->sim->opt.n ? HOST_WITNESS : node];
		if (!h->paths.is_used)
			continue;
		fabric_choose(h, node, m);
		network_send(h->sim, h->id, hosts, m);
		hosts = 0;
	}
	if (!h->paths.is_used)
		network_send(h->sim, h->id, hosts, m);
}

static void on_event(void *ctx, enum co_event what, uint32_t shard, uint8_t slot, uint64_t arg)
{
	static const char *const names[] = {
		"OPENING",     "SERVING",    "SUSPENDED",	"RESUMED",
		"FENCED",      "REPLICA_UP", "REPLICA_DOWN",	"SYNCED",
		"RESYNCED",    "BAD_BLOCK",  "FAILED",		"FULL",
		"BLANK",       "RESTARTED",  "OLD_COPY",	"GIVEN_UP",
		"MOVED",       "OWNED",	     "WRITES_MISSING",	"SUPERSEDED",
		"AWAITS",      "HUNG",	     "RECORD_LOST",	"DAMAGED",
		"DIFFERS",     "WRITE_TORN", "WRITE_DISCARDED", "WRITE_LOST",
		"WRITE_UNDONE"};
	struct host *h = ctx;
	struct sim *s = h->sim;
	int i = sim_shard_index(s, shard);

	_Static_assert(sizeof(names) / sizeof(names[0]) == CO_EVENT_END, "a name for each");

	TRACE(s, "co %u note %s shard %u slot %u %lu", h->inst, names[what], shard, slot,
	      (unsigned long)arg);
	if (s->play)
		play_note(h, what, slot, arg);
	scrubs_check_event(h, what, slot);
	if (s->opt.steady && !s->liveness &&
	    (what == CO_EVENT_REPLICA_DOWN || what == CO_EVENT_SUSPENDED))
		sim_fail(s, "co %u reports %s though its links are only full", h->inst,
			 names[what]);
	/* Here, unlike in a daemon, a stall can follow a stall before completions are delivered. */
	if (what == CO_EVENT_HUNG && !s->opt.jump_ms && !s->opt.node_pause_ms && !s->play &&
	    !s->opt.swap && !s->opt.stray && !s->host[s->holder[slot]].disk_stalled)
		sim_fail(s, "co %u blames the healthy disk in slot %u", h->inst, slot);
	if (what == CO_EVENT_RECORD_LOST && h->ledger)
		ledger_rewrite(h->ledger, (uint32_t)arg);
	if (what == CO_EVENT_OWNED)
		lines_owned(h, (unsigned)i, (uint32_t)arg);
	if (what == CO_EVENT_SERVING) {
		XBD_ASSERT(i >= 0);
		s->total.opens++;
		h->served_at = s->now;
		invariants_serving(s, (unsigned)i, (uint32_t)arg);
		checker_serving(&s->chk, h->inst, (unsigned)i, (uint32_t)arg);
		lines_serving(h, (unsigned)i, (uint32_t)arg);
	} else if (what == CO_EVENT_FENCED) {
		s->total.fenced++;
		if (s->scenario == SC_calm && s->opt.standby == 100 && s->opt.lease_ms >= 200 &&
		    !s->liveness)
			sim_fail(s, "co %u is fenced by a standby though nothing has failed",
				 h->inst);
	}
}

static void on_ping(void *ctx, uint32_t node)
{
	struct host *h = ctx;

	if (h->paths.is_used)
		path_note_request(&h->paths.to[node], host_now(h));
	host_answer_request(h, node == h->sim->opt.n ? HOST_WITNESS : (uint8_t)node);
}

static bool on_locate(void *ctx, uint32_t source, uint32_t target, struct xbd_copy_target *out)
{
	*out = (struct xbd_copy_target){.port = (uint16_t)(target + 1)};
	return true;
}

/* Cheap, but a wrong block number, a second pass or a merge with cipher text all yield garbage. */
void cohost_crypt(void *ctx, bool encrypt, uint64_t block, const uint8_t *in, uint8_t *out)
{
	uint64_t word[XBD_BLOCK_SIZE / 8], tweak = (block + 1) * 0x9e3779b97f4a7c15ull;

	memcpy(word, in, sizeof(word));
	for (size_t i = 0; i < XBD_BLOCK_SIZE / 8; i++) {
		uint64_t w = word[XBD_BLOCK_SIZE / 8 - 1 - i] + (encrypt ? tweak : -tweak);

		memcpy(out + 8 * i, &w, sizeof(w));
	}
}

static const struct co_effects cohost_ops = {.send = on_send,
					     .event = on_event,
					     .ping = on_ping,
					     .locate = on_locate,
					     .crypt = cohost_crypt,
					     .note_loss = fabric_note_loss,
					     .note_load = fabric_note_load,
					     .read_directly = directs_read,
					     .wake = lanes_wake};

static struct host *free_address(struct sim *s)
{
	uint32_t first = s->lanes ? 0 : prng_below(&s->fault, COS_MAX); /* volumes should meet */

	for (uint32_t i = 0; i < COS_MAX; i++) {
		struct host *h = &s->host[HOST_CO0 + (first + i) % COS_MAX];

		if (!h->alive)
			return h;
	}
	return NULL;
}

void cohost_fill_config(struct sim *s, struct co_config *cfg, struct co_shard_config *shards)
{
	for (unsigned i = 0; i < s->opt.shards; i++) {
		struct co_shard_config *sh = &shards[i];

		*sh = (struct co_shard_config){
			.id = s->shard_id[i], .blocks = sim_shard_size(s, i), .rec = s->rec};
		sh->rec.blocks = sh->rec.used = sh->blocks;
		moves_config(s, sh);
		if (s->opt.witness)
			sh->node[XBD_SLOT_WITNESS] = (uint8_t)s->opt.n;
		if (pairs_change(s))
			pairs_config(s, sh);
		if (s->play)
			play_config(s->play, sh);
		cfg->size += (uint64_t)sh->blocks * XBD_BLOCK_SIZE;
	}
	cfg->shards = shards;
	cfg->books = s->opt.encrypt || s->opt.history;
	cfg->has_key = s->opt.encrypt;
	cfg->nshards = s->opt.shards;
	cfg->shard_blocks = XBD_RANGE_BLOCKS;
	cfg->nnodes = s->opt.n + s->opt.witness;
	cfg->lease_max_ms = s->opt.lease_ms;
	cfg->prng_seed = prng_next(&s->fault);
}

static void fill_settings(const struct options *o, struct co_config *cfg)
{
	cfg->ops_max = o->co_ops;
	cfg->version_regions = o->co_regions;
	cfg->lease_ms = o->lease_ms;
	cfg->lease_every_ms = o->renew_ms ? o->renew_ms : o->lease_ms / 6;
	cfg->rest_after_ms = o->idle_ms;
	cfg->rest_every_ms = 2 * o->lease_ms;
	cfg->rto_min_us = o->rto_us;
	cfg->lag_ms = o->lag_ms;
	cfg->window_bytes = o->window;
	cfg->relay = o->relay == 2 ? CO_RELAY_ON : o->relay ? CO_RELAY_AUTO : CO_RELAY_OFF;
	cfg->behind = o->behind;
	cfg->gather_ms = o->gather_ms;
	cfg->openings = o->openings;
}

/* A table that no process uses any more has open slots in it: a new one starts with none. */
static struct xbd_ackagg_op *fold_table(struct host *h)
{
	struct xbd_ackagg_op **t = &h->sim->fold[h->id];

	if (!h->sim->opt.fold)
		return NULL;
	if (h->sim->lanes)
		return lanes_table(h);
	if (!*t)
		*t = calloc(XBD_ACKAGG_SLOTS, sizeof(**t));
	XBD_ASSERT(*t);
	for (uint32_t i = 0; i < XBD_ACKAGG_SLOTS; i++)
		if (xbd_ackagg_is_open((*t)[i].word))
			xbd_ackagg_close_slot(&(*t)[i]);
	return *t;
}

struct host *cohost_start(struct sim *s)
{
	struct host *h = free_address(s);
	struct co_standby_config standby = {.rank = s->instances % 3, .may_ask = s->instances % 2};
	bool stands_by = s->opt.standby && prng_percent(&s->standbys, s->opt.standby);

	/* some are kept for the last phase */
	if (!h || s->instances >= (s->liveness ? INSTANCES_MAX : INSTANCES_MAX / 2))
		return NULL;
	cohost_start_on(h, stands_by ? &standby : NULL);
	return h;
}

/* Returns the size of the volume. */
static uint64_t make_coordinator(struct host *h)
{
	struct co_effects effects = cohost_ops;
	struct sim *s = h->sim;
	struct co_shard_config shards[SHARDS_MAX];
	struct co_config cfg = {0};

	cohost_fill_config(s, &cfg, shards);
	host_configure(h);
	fill_settings(&h->opt, &cfg);
	cfg.ackagg = fold_table(h);
	h->inst = s->instances++;
	memset(cfg.owner.b, 0xc0, sizeof(cfg.owner.b));
	memcpy(cfg.owner.b, &h->inst, sizeof(h->inst));
	fabric_start(h);
	h->served_at = 0;
	h->missing = s->missing;
	startup_begin();
	cfg.lane = s->lanes ? lanes_find(h) : NULL;
	cfg.pages = s->lanes ? &lanes_pages : NULL;
	effects.next_cut = s->history ? books_next_cut : NULL;
	h->co = co_new(&cfg, &effects, h);
	startup_end();
	XBD_ASSERT(h->co);
	for (uint32_t i = 0; s->lanes && i < NODES_MAX; i++)
		co_set_peer(h->co, i, lanes_peer(h, i), lanes_peer(h, i));
	books_start(h);
	relay_tell_addresses(h);
	TRACE(s, "co %u starts on host %u", h->inst, h->id);
	checker_instance(&s->chk, h->inst);
	lines_start(h);
	return cfg.size;
}

void cohost_start_on(struct host *h, const struct co_standby_config *standby)
{
	XBD_ASSERT(!h->alive);
	h->alive = true;
	h->gen++;
	h->dying = false;
	h->inflight = 0;
	front_start(h, make_coordinator(h), standby);
	if (h->sim->opt.nbd)
		nbdc_start(h);
	lines_adopt_device(h);
	if (standby)
		handover_stand_by(&h->front->handover, h->co, host_now(h), &h->front->terms);
	else
		co_open(h->co, host_now(h));
	clients_start(h);
	host_touch(h);
}

void cohost_kill(struct host *h, const char *why)
{
	if (!h->alive)
		return;
	TRACE(h->sim, "co %u ends: %s", h->inst, why);
	checker_ends(&h->sim->chk, h->inst);
	co_free(h->co);
	h->co = NULL;
	books_stop(h);
	commands_lost(h);
	front_stop(h);
	if (h->sim->play)
		play_lost(h);
	clients_lost(h);
	host_stop(h);
}

uint32_t cohost_node_number(const struct host *h, uint8_t from)
{
	uint32_t address = 0;

	while (h->sim->at[address] != from)
		address++;
	return address == HOST_WITNESS ? h->sim->opt.n : address;
}

void cohost_packet(struct host *h, uint8_t from, const struct xbd_msg *m)
{
	co_receive(h->co, host_now(h), cohost_node_number(h, from), m);
}

bool cohost_folds(struct host *h, uint8_t from, const struct xbd_msg *m)
{
	struct xbd_ackagg_sender *sender = &h->sender[from];
	struct xbd_ackagg_op *table = h->sim->fold[h->id];

	if (!h->sim->opt.fold || m->h.type != XBD_T_ACK || h->sim->opt.local >> from & 1 ||
	    !prng_permille(&h->sim->net, h->sim->opt.fold))
		return false;
	sender->node = cohost_node_number(h, from);
	if (h->sim->lanes) {
		sender = lanes_sender(h, sender->node);
		table = lanes_table(h);
	}
	if (!xbd_ackagg_record_packet(table, sender, &m->h, m->body, m->body_len, host_now(h)))
		return true;
	/* noted, and then no room in the socket: the table has to be enough */
	return h->sim->faulty && prng_permille(&h->sim->net, h->sim->opt.fold_lost);
}

void cohost_readdressed(struct host *h, uint8_t node)
{
	if (!h->alive || !h->co)
		return;
	co_address_changed(h->co, host_now(h), node);
	host_touch(h);
}

uint64_t cohost_deadline(const struct host *h)
{
	uint64_t co = co_deadline(h->co), blk = blk_deadline(&h->front->blk);

	return min_u64(min_u64(co, blk), min_u64(books_deadline(h), h->paths.due_at));
}

/* False: the host has died. */
static bool replace_coordinator(struct host *h, bool releases)
{
	struct sim *s = h->sim;
	uint32_t old = h->inst;
	uint64_t size;

	s->total.handovers += releases;
	if (releases)
		co_close(h->co, host_now(h));
	if (h->dies)
		return false;
	TRACE(s, "co %u ends: %s", old, releases ? "handed over" : "fenced, stands by");
	co_leave(h->co);
	co_free(h->co);
	h->co = NULL;
	books_stop(h);
	commands_lost(h);
	size = make_coordinator(h);
	if (s->history && !s->play)
		front_resize(h, size);
	checker_move(&s->chk, old, h->inst);
	checker_ends(&s->chk, old);
	return true;
}

static void stand_by(struct host *h)
{
	handover_stand_by(&h->front->handover, h->co, host_now(h), &h->front->terms);
	host_touch(h);
}

bool cohost_park(struct host *h)
{
	struct handover *handover = &h->front->handover;

	if (!front_can_park(h))
		return false;
	(void)handover_suspend(handover, h->co);
	if (replace_coordinator(h, handover->role != HANDOVER_STANDBY)) {
		front_adopt(h);
		stand_by(h);
	}
	return true;
}

/* False: the stores know that the volume has grown, so this host must start again. */
static bool follow_growth(struct host *h)
{
	struct co_shard_config shards[SHARDS_MAX];
	struct co_config cfg = {0};

	if (h->missing == h->sim->missing || !co_is_serving(h->co))
		return h->missing == h->sim->missing || !co_is_outdated(h->co);
	cohost_fill_config(h->sim, &cfg, shards);
	startup_begin();
	if (!co_grow(h->co, host_now(h), cfg.size, shards, cfg.nshards)) {
		h->missing = 0;
		front_resize(h, cfg.size);
	}
	startup_end();
	return true;
}

void cohost_turn(struct host *h)
{
	struct sim *s = h->sim;
	enum handover_event event;

	if (!follow_growth(h)) {
		faults_co_crash(h);
		return;
	}
	if (blk_is_starved(&h->front->blk))
		co_release_buffers(h->co);
	fabric_turn(h);
	co_tick(h->co, host_now(h));
	books_turn(h);
	if (h->nbd)
		nbdc_run(h);
	event = front_run(h);
	if (event == HANDOVER_RELEASE || event == HANDOVER_LOST) {
		if (replace_coordinator(h, event == HANDOVER_RELEASE))
			stand_by(h);
	} else if (s->opt.park && s->faulty && prng_permille(&s->fault, s->opt.park)) {
		(void)cohost_park(h);
	}
	if (!co_is_fenced(h->co) || h->inflight || h->front->blk.holds_when_fenced)
		return;
	cohost_kill(h, "fenced");
	if (cohost_count(s, NULL) == 0)
		sim_after(s, prng_below(&s->fault, 200) * MS, EV_BOOT, HOST_CO0, 0, 0, NULL);
}

uint32_t cohost_count(struct sim *s, struct host **any)
{
	struct host *alive[COS_MAX];
	uint32_t n = 0;

	for (uint32_t i = HOST_CO0; i < HOSTS_MAX; i++)
		if (s->host[i].alive)
			alive[n++] = &s->host[i];
	if (any)
		*any = n ? alive[prng_below(&s->fault, n)] : NULL;
	return n;
}
