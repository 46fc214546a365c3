/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A store on storage that runs full below it. Whichever write finds no space, be it of data, of the
 * journal or of a table, nothing acknowledged is lost, nothing refused comes back, and the store is
 * never out of service; full, it opens, reads and overwrites; with space again it takes new data.
 *
 *   test_store_thin [SEEDS [FIRST_SEED [SECONDS]]]
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "engine/store/internal.h"
#include "trial.h"

#define WRITES	  (1u << DISK_WRITE)
#define FAR_BLOCK 40000u /* beyond what trials write */
#define TURNS_MAX 10000u

static uint64_t refused;

static bool was_hit(struct trial *r)
{
	bool hit = fakedisk_stats(r->rig.fd)->errors > 0;

	fakedisk_fail(r->rig.fd, 0, 0, 0, false);
	refused += hit;
	return hit;
}

static struct store_info info(struct trial *r)
{
	struct store_info i;

	store_info(r->rig.st, &i);
	return i;
}

/* The k-th write finds no space, once. False = there is no k-th. */
static bool in_work(uint64_t seed, uint64_t k)
{
	struct trial *r = trial_new(seed);
	bool hit;

	r->crashes = r->ckpt_crashes = 0;
	fakedisk_fail(r->rig.fd, k, WRITES, k % 2 ? -ENOSPC : -EDQUOT, false);
	trial_work(r, 80);
	if (seed % 2)
		trial_settle(r);
	hit = was_hit(r);
	trial_check(r, !info(r).failed, "full is not broken");
	trial_crash(r);
	trial_free(r);
	return hit;
}

static bool in_open(uint64_t seed, uint64_t k)
{
	struct trial *r = trial_new(seed);
	bool hit;

	r->crashes = r->ckpt_crashes = 0;
	trial_work(r, 60);
	trial_cut(r);
	fakedisk_fail(r->rig.fd, k, WRITES, -ENOSPC, false);
	if (trial_open(r))
		trial_check(r, trial_open(r) == 0, "does not open when there is space again");
	hit = was_hit(r);
	trial_check_all(r);
	trial_work(r, 20);
	trial_settle(r);
	trial_free(r);
	return hit;
}

static bool in_close(uint64_t seed, uint64_t k)
{
	struct trial *r = trial_new(seed);
	bool hit;

	r->crashes = r->ckpt_crashes = 0;
	trial_work(r, 40);
	trial_settle(r);
	fakedisk_fail(r->rig.fd, k, WRITES, -ENOSPC, true);
	rig_close(&r->rig);
	hit = was_hit(r);
	trial_check(r, trial_open(r) == 0, "open failed");
	trial_check_all(r);
	trial_free(r);
	return hit;
}

/* Turns until a block that holds nothing can be written. */
static unsigned turns_until_space(struct trial *r)
{
	unsigned turns = 0;

	while (info(r).no_space && turns++ < TURNS_MAX)
		rig_settle(&r->rig);
	return turns;
}

/* The pool runs full at any time, through power cuts and restarts; then space is added. */
static void in_a_pool(uint64_t seed)
{
	struct trial *r = trial_new_on(seed, true);

	trial_work(r, (unsigned)trial_rand(r, 100));
	fakedisk_space(r->rig.fd, trial_rand(r, 200));
	trial_work(r, 200);
	trial_settle(r);
	refused += info(r).no_space;
	trial_crash(r); /* opens while it is full */
	trial_work(r, 100);
	fakedisk_space(r->rig.fd, 1u << 20);
	trial_work(r, 100);
	trial_settle(r);
	trial_check(r, turns_until_space(r) < TURNS_MAX, "space that was added is not found");
	trial_check(r, !info(r).failed, "full is not broken");
	trial_crash(r);
	trial_free(r);
}

static void need(bool ok, const char *what)
{
	if (ok)
		return;
	printf("%s\n", what);
	fflush(stdout);
	abort();
}

/* What a client sees, step by step. */
static void full_store(void)
{
	struct rig_opts o = rig_small;
	struct store_block b;
	struct store_info i;
	struct rig rig;
	uint32_t n = 0;
	uint64_t v = 1;

	o.disk.thin = o.disk.discard = true;
	o.disk.discard_unit = 65536;
	rig_init(&rig, &o);
	rig_settle(&rig);
	need(!rig_state(&rig, 1, 1), "no shard");
	fakedisk_space(rig.fd, 500);
	while (!rig_write(&rig, 1, n, 1, v))
		n++, v++;
	need(n >= 500, "space was not used");
	store_info(rig.st, &i);
	need(i.no_space && !i.failed && !store_free_space(rig.st), "does not say that it is full");
	for (uint32_t k = 0; k < n; k++)
		need(!rig_read(&rig, 1, k, &b) && b.ver == k + 1, "not readable");
	for (uint32_t k = 0; k < n; k++)
		need(!rig_write(&rig, 1, k, 1, v++), "cannot be overwritten");
	need(!rig_zero(&rig, 1, 0, 64, v++, STORE_F_TRIM), "cannot be trimmed");
	for (uint32_t k = 0; k < 64; k++)
		need(!rig_write(&rig, 1, FAR_BLOCK + k, 1, v++), "what was given back is lost");
	need(rig_write(&rig, 1, FAR_BLOCK + 64, 1, v++) == -ENOSPC, "takes new data");
	need(!rig_close(&rig) && !rig_open(&rig), "does not open while it is full");
	for (uint32_t k = 64; k < n; k++)
		need(!rig_read(&rig, 1, k, &b) && b.ver, "not readable after a restart");
	need(!rig_state(&rig, 1, 2), "no promise while it is full");
	fakedisk_space(rig.fd, 1u << 20);
	for (n = 0; rig_write(&rig, 1, FAR_BLOCK + 64, 1, v++) && n < TURNS_MAX; n++)
		rig_settle(&rig);
	need(n < TURNS_MAX, "does not go on when there is space");
	need(!fakedisk_stats(rig.fd)->discards, "gives back what others may take");
	/* more than the last free slots, which stay provisioned */
	for (uint32_t k = 64; k < 64 + 128 + rig.st->super->spare; k += 64)
		need(!rig_zero(&rig, 1, k, 64, v++, STORE_F_TRIM), "cannot be trimmed");
	rig_settle(&rig);
	need(fakedisk_stats(rig.fd)->discards, "gives nothing back");
	rig_free(&rig);
}

static void one_seed(uint64_t seed)
{
	for (uint64_t k = 1; in_work(seed, k); k++)
		;
	for (uint64_t k = 1; in_open(seed, k); k++)
		;
	for (uint64_t k = 1; in_close(seed, k); k++)
		;
	for (uint64_t i = 0; i < 20; i++)
		in_a_pool(seed * 20 + i);
}

int main(int argc, char **argv)
{
	uint64_t seeds = argc > 1 ? strtoull(argv[1], NULL, 0) : 100;
	uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 0) : 1;
	double seconds = argc > 3 ? atof(argv[3]) : argc > 1 ? 1e9 : 8;
	time_t start = time(NULL);

	full_store();
	while (seeds-- && difftime(time(NULL), start) < seconds)
		one_seed(seed++);
	printf("%llu runs, %llu times without space, %llu block states verified\n",
	       (unsigned long long)total.runs, (unsigned long long)refused,
	       (unsigned long long)total.blocks);
	return refused ? 0 : 1;
}
