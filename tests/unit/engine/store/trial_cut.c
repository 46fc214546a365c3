/* SPDX-License-Identifier: BSD-2-Clause */
/* A power cut that did not happen: what a store would make of it. */
#include <stdio.h>
#include <stdlib.h>

#include "audit.h"
#include "base/assert.h"
#include "engine/store/internal.h"
#include "trial.h"

struct power_cut {
	struct trial *r;
	struct fakedisk *fd;
	struct store *st;
	int err; /* 1 = opening */
};

static void opened(void *ctx, int err)
{
	((struct power_cut *)ctx)->err = err;
}

/* steps: disk ops that are let end. */
static void start(struct power_cut *c, uint64_t steps)
{
	c->st = rig_new_store(c->fd);
	c->err = 1;
	store_open(c->st, opened, c);
	while (steps-- && fakedisk_step(c->fd))
		;
}

static void check_block(struct power_cut *c, uint32_t shard, uint32_t i,
			const struct store_block *b, const uint8_t *data)
{
	const struct model_block *m = &c->r->block[shard][i];
	char text[200];
	struct states may;

	model_now(m, &may);
	if (c->r->faults && b->flags & XBD_F_BAD && states_has(&may, b->ver)) {
		total.bad++;
		return;
	}
	if (b->flags & XBD_F_BAD || !states_has(&may, b->ver)) {
		snprintf(text, sizeof(text),
			 "after a power cut shard %u block %u holds %llu%s, not one of %u states "
			 "from %llu",
			 shard, i, (unsigned long long)b->ver,
			 b->flags & XBD_F_BAD ? ", damaged" : "", may.n,
			 (unsigned long long)may.v[0]);
		trial_check(c->r, false, text);
	}
	trial_check(c->r,
		    filled(data, shard, MODEL_FIRST + i, content_of(b->ver) == DATA_C ? b->ver : 0),
		    "content is not of its version");
	total.blocks++;
}

static void read_done(struct store_op *op)
{
	*(bool *)op->owner = true;
}

static void check_shard(struct power_cut *c, uint32_t shard)
{
	static uint8_t buf[XBD_OP_BLOCKS * XBD_BLOCK_SIZE] __attribute__((aligned(4096)));
	const struct xbd_state *state = store_state(c->st, shard);
	struct store_block b[XBD_OP_BLOCKS];

	trial_check(c->r, state, "shard lost");
	trial_check(c->r,
		    state->prom >= c->r->prom_acked[shard] && state->prom <= c->r->prom_sent[shard],
		    "state lost or invented");
	trial_check(c->r, state->synced == state->prom, "shard demoted without damage");
	for (uint32_t at = 0; at < MODEL_BLOCKS; at += XBD_OP_BLOCKS) {
		uint32_t n = MODEL_BLOCKS - at < XBD_OP_BLOCKS ? MODEL_BLOCKS - at : XBD_OP_BLOCKS;
		bool done = false;
		struct store_op op = {.kind = STORE_READ,
				      .shard = shard,
				      .block = MODEL_FIRST + at,
				      .count = (uint16_t)n,
				      .buf = buf,
				      .blocks = b,
				      .done = read_done,
				      .owner = &done};

		store_submit(c->st, &op);
		for (unsigned i = 0; i < 1000 && !done; i++) {
			store_kick(c->st);
			fakedisk_step(c->fd);
		}
		trial_check(c->r, done && !op.res, "read after a power cut failed");
		for (uint32_t i = 0; i < n; i++)
			check_block(c, shard, at + i, &b[i], buf + (size_t)i * XBD_BLOCK_SIZE);
	}
}

void trial_check_cut(struct trial *r, struct fakedisk *fd, unsigned tries)
{
	struct power_cut c = {.r = r, .fd = fd};
	const char *why;

	total.crashes++;
	if (tries) {
		struct fakedisk *next;

		start(&c, trial_rand(r, 60));
		next = fakedisk_after_cut(fd, FAKEDISK_CUT_ANY, trial_rand(r, UINT32_MAX));
		XBD_ASSERT(next);
		total.in_recovery += c.err == 1;
		trial_check_cut(r, next, tries - 1);
		store_free(c.st);
		fakedisk_free(next);
		return;
	}
	start(&c, UINT64_MAX);
	trial_check(r, c.err == 0, c.err == 1 ? "open hangs" : store_error_text(c.st));
	why = audit(c.st, r->faults ? AUDIT_BAD : AUDIT_NO_BAD);
	trial_check(r, !why, why);
	total.by_summary += c.st->recovery.summary;
	for (uint32_t s = 0; s < MODEL_SHARDS; s++)
		check_shard(&c, s);
	total.by_spacemap += c.st->recovery.spacemap;
	if (c.st->unverified && trial_rand(r, 2)) {
		rig_idle(&(struct rig){fd, c.st});
		why = c.st->unverified ? "the tables are not verified"
				       : audit(c.st, r->faults ? AUDIT_BAD : AUDIT_NO_BAD);
		trial_check(r, !why, why);
	}
	store_free(c.st);
}
