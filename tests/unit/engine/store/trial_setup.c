/* SPDX-License-Identifier: BSD-2-Clause */
/* What a seed makes of a trial: its disk, its store, and what that does besides. */
#include <stdlib.h>

#include "audit.h"
#include "engine/store/internal.h"
#include "trial.h"

_Static_assert((MODEL_FIRST + MODEL_BLOCKS / 2) % (FMT_EXT_PAGES * FMT_ENTRIES_SHORT) == 0 &&
		       (MODEL_FIRST + MODEL_BLOCKS / 2) % (FMT_EXT_PAGES * FMT_ENTRIES_LONG) == 0,
	       "the model's blocks are in two extents");

static void peek(const struct disk *disk, uint64_t offset, void *buf)
{
	fakedisk_peek((const struct fakedisk *)disk, offset, 4096, buf);
}

/* Two of three stores. */
bool trial_is_paged(uint64_t seed)
{
	return seed % 3;
}

void trial_set_cache(struct trial *r)
{
	audit_peek = peek;
	rig_cache = (struct rig_cache){0};
	if (trial_is_paged(r->seed))
		rig_cache = (struct rig_cache){.pages = 2 + (uint32_t)trial_rand(r, 7),
					       .deltas = 1 + (uint32_t)trial_rand(r, 24),
					       .spacemap = r->seed % 7 >= 3};
}

void trial_defrag(struct trial *r)
{
	struct defrag *d = &r->defrag;

	if (r->seed / 2 % 2 || r->once)
		return;
	if (!d->buf)
		trial_check(r, !defrag_init(d, r->rig.st, UINT64_MAX), "out of memory");
	d->limits_wear = false;	   /* as many moves as possible */
	d->st = r->rig.st;	   /* a new one after each opening */
	if (!d->st->scatter.count) /* reads alone would seldom ask for it */
		scatter_note_read(&d->st->scatter, (uint32_t)(r->version % MODEL_SHARDS),
				  MODEL_FIRST, MODEL_BLOCKS, MODEL_BLOCKS);
	defrag_tick(d, 0);
}

void trial_alloc_buf(struct slot *s)
{
	s->buf = aligned_alloc(4096, XBD_OP_BLOCKS * XBD_BLOCK_SIZE);
	XBD_ASSERT(s->buf);
}

static void set_up(struct trial *r)
{
	for (unsigned i = 0; i < OPS; i++)
		trial_alloc_buf(&r->ops[i]);
	for (uint32_t s = 0; s < MODEL_SHARDS; s++) {
		trial_check(r, rig_state(&r->rig, s, 1) == 0, "no state");
		r->prom_acked[s] = r->prom_sent[s] = 1;
		for (unsigned i = 0; i < MODEL_BLOCKS; i++)
			r->block[s][i].may.n = 1;
	}
}

struct trial *trial_new_on(uint64_t seed, bool thin)
{
	struct trial *r = calloc(1, sizeof(*r));
	struct rig_opts o = {.format = {.shards_max = 4, .seed = seed}};

	XBD_ASSERT(r);
	r->seed = r->rng = seed;
	o.format.journal_bytes = (16 + trial_rand(r, 40)) * 4096;
	o.disk = (struct fakedisk_opts){
		.size = 6200 * 1024 + o.format.journal_bytes +
			trial_rand(r, 2) * trial_rand(r, 2048) * 1024 +
			(thin && seed % 3 == 0 ? 80u << 20 : 0), /* parts that are never touched */
		.seed = seed,
		.volatile_cache = trial_rand(r, 2),
		.discard = trial_rand(r, 2),
		.order = (uint8_t)trial_rand(r, 3),
		.thin = thin,
		.discard_unit = thin ? 16384 : 0,
		.discard_phase = thin ? 4096 : 0,
	};
	/* Every other store has long slot numbers: their parts change among the first slots. */
	if (seed % 2)
		o.format.slots_before = (seed / 2 % 40 + 1) * FMT_SLOT_LOWS - seed / 80 % 50;
	/* Two of five have room for one extent in zone T, and map the others. */
	if (seed % 5 >= 3)
		o.format.extents = 1;
	memcpy(o.format.uuid.b, &seed, sizeof(seed));
	r->crashes = 2 + (unsigned)trial_rand(r, 20);
	r->repairs = trial_rand(r, 2) ? 0 : 10 + (unsigned)trial_rand(r, 200);
	r->ckpt_crashes = r->crashes * (trial_rand(r, 2) ? 1 : 6);
	r->pace = trial_rand(r, 2) ? 2 : 4;
	r->states = trial_rand(r, 4) ? 15 : 100;
	r->drops = trial_rand(r, 4) ? 2 : 30;
	trial_set_cache(r);
	/* A refused write of zeroes verifies in a hole. A page that gets this slot later waits for
	 * space (thin.h, rule 4), which the model does not allow. */
	contents_set(thin && contents_draw(seed) == DATA_EQUAL ? DATA_STORE : contents_draw(seed));
	o.disk.cheap_flush = seed % 7 < 4;
	rig_init(&r->rig, &o);
	set_up(r);
	total.runs++;
	return r;
}

void trial_free(struct trial *r)
{
	for (unsigned i = 0; i < OPS; i++)
		free(r->ops[i].buf);
	while (r->used) {
		struct slot *s = r->used;

		r->used = s->next;
		free(s->buf);
		free(s);
	}
	rig_free(&r->rig);
	defrag_free(&r->defrag);
	free(r);
	contents_set(DATA_UNIQUE);
}
