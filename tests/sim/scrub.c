/* SPDX-License-Identifier: BSD-2-Clause */
#include "scrub.h"

#include <string.h>

#include "base/crc32c.h"
#include "engine/coordinator/state/state.h"
#include "engine/core/torn.h"
#include "invariants.h"
#include "player.h"
#include "snapshots.h"

static void request_comparisons(struct host *h)
{
	for (unsigned k = 0; h->rep && k < h->sim->opt.shards; k++)
		replica_request_comparison(h->rep, h->sim->shard_id[k]);
}

void scrubs_tick(struct sim *s, uint64_t ns)
{
	if (s->opt.scrub_ms && !s->liveness && prng_below(&s->fault, s->opt.scrub_ms) < ns / MS)
		request_comparisons(&s->host[prng_below(&s->fault, NODES_MAX)]);
}

void scrubs_check_event(struct host *owner, enum co_event what, uint8_t slot)
{
	struct sim *s = owner->sim;

	if (what == CO_EVENT_DIFFERS && !s->host[s->holder[slot]].disk->has_reverted)
		sim_fail(s, "co %u blames the intact store in slot %u", owner->inst, slot);
	if (what == CO_EVENT_WRITE_LOST && !s->play)
		sim_fail(s, "co %u reports the loss of an acknowledged write", owner->inst);
}

/* old: NULL = the block was never written. */
static void revert_block(struct mdisk *d, unsigned shard, uint32_t block, const struct mblock *old)
{
	struct mblock *b = mdisk_block_make(d, shard, block);
	struct store_op op = {.kind = STORE_ZERO, .ver = old ? old->ver : 0};

	if (old && old->data) {
		op.kind = STORE_WRITE;
		op.buf = old->data;
		op.crc = &old->crc;
	}
	mblock_set(d, b, &op, 0);
	d->has_reverted = d->damaged = true; /* it claims what it lacks: no audit */
}

static bool may_revert(const struct sim *s, unsigned shard, uint32_t block)
{
	for (unsigned i = 0; i < s->opt.n; i++) {
		const struct mblock *b = mdisk_block(s->host[i].disk, shard, block);

		if (audit_is_member(s, i) && (!b || b->rot || b->older))
			return false;
	}
	return true;
}

const char *scrubs_continue(struct host *owner)
{
	struct sim *s = owner->sim;
	struct host *member[NODES_MAX], *odd, *scrubber;
	unsigned n = 0, percent;

	if (!s->opt.scrub_ms || s->opt.real_store || s->opt.clone)
		return NULL;
	for (unsigned i = 0; i < s->opt.n; i++) {
		if (s->host[i].disk->has_reverted)
			return NULL;
		if (audit_is_member(s, i))
			member[n++] = &s->host[i];
	}
	if (n < 2 || owner->co->compare.sh)
		return n < 2 ? NULL : "a comparison does not end";
	odd = member[prng_below(&s->fault, n)];
	scrubber = member[prng_below(&s->fault, n)];
	percent = prng_percent(&s->fault, 50) ? 100 : 10;
	for (uint32_t b = 0; b < s->opt.blocks; b++) {
		unsigned k = b >= s->chk.boundary;
		uint32_t block = s->first_block + b - s->shard_base[k];

		if (prng_percent(&s->fault, percent) && may_revert(s, k, block))
			revert_block(odd->disk, k, block, NULL);
	}
	odd->disk->has_reverted = true;
	request_comparisons(scrubber);
	s->quiet_at += s->now - s->liveness_at;
	return "reverted blocks are not repaired";
}

void play_scrub(struct play *p)
{
	FOR_HOSTS (p, h)
		request_comparisons(h);
}

void play_revert(struct play *p)
{
	FOR_HOSTS (p, h)
		for (uint32_t b = p->a.block; b < p->a.block + p->a.count; b++)
			revert_block(h->disk, 0, b,
				     p->old[h->id] ? mdisk_block(p->old[h->id], 0, b) : NULL);
}

void play_tear(struct play *p)
{
	FOR_HOSTS (p, h)
		torn_add(&h->disk->shard[0].state,
			 (struct torn_note){.version = mdisk_block(h->disk, 0, p->a.block)->ver,
					    .first = p->a.block,
					    .last = p->a.block + p->a.count - 1});
	play_revert(p);
}

void play_forge(struct play *p)
{
	FOR_HOSTS (p, h) {
		struct mblock *b = mdisk_block_make(h->disk, 0, p->a.block);

		b->data[0] ^= 1;
		b->crc = crc32c_block(p->s->shard_id[0], p->a.block, b->ver, b->data);
		h->disk->has_reverted = true;
	}
}

void play_expect_loss(struct play *p)
{
	invariants_forget_write(p->s, 0, p->a.block);
}

/* Unlike most expectations, this one also counts while a rule is off. */
void play_check_loss(struct play *p)
{
	struct co_shard_status st;

	(void)co_shard_status(the_co(p)->co, 0, &st);
	for (unsigned k = 0; k < CO_LOSS_KINDS; k++)
		if (st.loss[k].first == p->a.block && st.loss[k].end == p->a.block + p->a.count)
			return;
	sim_fail(p->s, "the loss of block %u is not reported", p->a.block);
}

void play_check_idle(struct play *p)
{
	if (!co_is_resting(the_co(p)->co))
		play_wrong(p, "it is not");
}
