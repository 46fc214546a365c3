/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Retired shards make room for new ones: through power cuts at any moment no shard that lives loses
 * anything, a forgotten one does not come back, and the store remembers how far it has forgotten.
 *
 *   test_store_places [SEEDS [FIRST_SEED]]
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/uuid.h"
#include "rig.h"

#define LIVES  2u /* shards that live through all of it */
#define ROUNDS 60u
#define ULL    unsigned long long

struct world {
	uint64_t seed, rng;
	struct rig rig;
	struct xbd_uuid uuid;
	uint32_t next; /* number of the next shard */
};

static void need(const struct world *w, bool ok, const char *what)
{
	if (ok)
		return;
	printf("seed %llu: %s\n", (ULL)w->seed, what);
	fflush(stdout);
	abort();
}

static uint64_t rnd(struct world *w, uint64_t n)
{
	return fakedisk_rand(&w->rng) % n;
}

static uint32_t lowest_retired(const struct world *w)
{
	uint32_t ids[16], best = UINT32_MAX;
	size_t n = store_list_shards(w->rig.st, ids, 16);

	for (size_t i = 0; i < n; i++)
		if (store_state(w->rig.st, ids[i])->retired && ids[i] < best)
			best = ids[i];
	return best;
}

static void ended(struct store_op *op)
{
	*(bool *)op->owner = true;
}

/* Power may fail before it has ended. True = it has. */
static bool change(struct world *w, uint8_t kind, uint32_t shard, uint32_t instead)
{
	struct xbd_state state = {.prom = shard, .synced = 1, .retired = kind == STORE_DROP};
	bool done = false;
	struct store_op op = {.kind = kind,
			      .shard = shard,
			      .block = instead,
			      .state = &state,
			      .done = ended,
			      .owner = &done};
	uint64_t steps = rnd(w, 3) ? UINT64_MAX : rnd(w, 30);

	store_submit(w->rig.st, &op);
	for (unsigned i = 0; !done && steps; steps--) {
		need(w, i++ < 100000, "it hangs");
		store_kick(w->rig.st);
		fakedisk_step(w->rig.fd);
	}
	if (!done)
		rig_crash(&w->rig);
	need(w, !done || !op.res, "refused");
	return done;
}

static void check(struct world *w)
{
	struct store_forgotten gone = store_forgotten(w->rig.st);
	struct store_info info;
	struct store_block b;

	store_info(w->rig.st, &info);
	need(w, uuid_equal(&info.uuid, &w->uuid), "it takes a good disk for a damaged one");
	for (uint32_t i = 1; i <= LIVES; i++) {
		need(w, store_state(w->rig.st, i) && store_state(w->rig.st, i)->prom == i, "lost");
		need(w, !rig_read(&w->rig, i, 7, &b) && b.ver == i, "contents lost");
	}
	for (uint32_t i = LIVES + 1; i < w->next; i++)
		need(w, store_state(w->rig.st, i) || (i <= gone.shard && i <= gone.epoch),
		     "forgotten without a trace");
}

static void one_seed(uint64_t seed)
{
	struct world w = {.seed = seed, .rng = seed, .next = 1};
	struct rig_opts o = rig_small;
	struct store_info info;

	o.disk.seed = seed;
	o.disk.volatile_cache = seed % 2;
	o.format.journal_bytes = 64 * 1024;
	rig_init(&w.rig, &o);
	store_info(w.rig.st, &info);
	w.uuid = info.uuid;
	for (; w.next <= LIVES; w.next++) {
		need(&w, !rig_state(&w.rig, w.next, w.next), "no shard");
		need(&w, !rig_write(&w.rig, w.next, 7, 1, w.next), "no data");
	}
	for (unsigned i = 0; i < ROUNDS; i++) {
		uint32_t id = w.next, old = lowest_retired(&w);

		while (!change(&w, STORE_STATE, id, old == UINT32_MAX ? 0 : old + 1) &&
		       !store_state(w.rig.st, id))
			;
		w.next++;
		rig_write(&w.rig, id, (uint32_t)rnd(&w, 100), 1, 5);
		while (!change(&w, STORE_DROP, id, 0) && !store_state(w.rig.st, id)->retired)
			;
		if (rnd(&w, 5) == 0)
			rig_crash(&w.rig);
		check(&w);
	}
	need(&w, store_forgotten(w.rig.st).shard > ROUNDS / 2, "nothing was forgotten");
	need(&w, !rig_close(&w.rig) && !rig_open(&w.rig), "does not open");
	check(&w);
	rig_free(&w.rig);
}

int main(int argc, char **argv)
{
	uint64_t seeds = argc > 1 ? strtoull(argv[1], NULL, 0) : 100;
	uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 0) : 1;

	while (seeds--)
		one_seed(seed++);
	return 0;
}
