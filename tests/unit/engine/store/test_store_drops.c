/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Random work on a disk that drops, misdirects and fails writes of every kind, with power cuts. A
 * shard that keeps its name never returns a wrong version, also from a whole cut, and the store
 * always opens. The test repairs what the store reports, as an owner would.
 *
 * No store can know that its last writes before a crash were dropped. So a change may be missing
 * if the journal or data was hit and the crash came before two further writes had ended.
 *
 *   test_store_drops SEEDS [FIRST]
 */
#include <malloc.h>
#include <stdio.h>
#include <string.h>

#include "base/uuid.h"
#include "engine/store/table/pages.h"
#include "rig.h"

#define SHARDS 2u
#define BLOCKS 24u
#define STRIDE 90u /* about three blocks in each table page */
#define DEPTH  4u
#define STEPS  400u

static const struct {
	uint32_t magic;
	const char *name;
} kinds[] = {
	{0, "data"},
	{FMT_JOURNAL_MAGIC, "journal"},
	{FMT_SUPER_MAGIC, "superblock"},
	{STAMPS_MAGIC, "stamps"},
	{FMT_SHARD_MAGIC, "shard"},
	{FMT_TABLE_MAGIC, "table"},
	{FMT_DIR_MAGIC, "directory"},
	{FMT_CHAIN_MAGIC, "chain"},
	{SPACEMAP_MAGIC, "space map"},
	{SUMMARY_MAGIC, "summary"},
};
#define KINDS (sizeof(kinds) / sizeof(*kinds))
enum { KIND_JOURNAL = 1, KIND_SUPER };
enum fault { DROP, MISDIRECT, FAIL, FAULTS };

struct block {
	uint64_t ver, pending; /* acknowledged; submitted */
	uint64_t view;	       /* of the cut */
};

static struct {
	uint64_t seed, rng, ver;
	uint32_t odds[KINDS]; /* of a fault, in 1000 writes */
	uint64_t hit_seq;     /* of the last superblock with a fault: one copy at a time */
	uint64_t places[64];  /* of recent writes */
	uint64_t settled;     /* no version up to this one is at the end of the journal */
	uint32_t unsettled;   /* rounds of writes until the last hit is behind the end */
	bool is_calm, was_hit;
	struct {
		struct xbd_uuid name;
		uint64_t cut;
		struct block block[BLOCKS];
	} shard[SHARDS];
} run;
static struct {
	unsigned long long faults[KINDS][FAULTS], crashes, reads, demotions, repairs;
} total;
static struct rig rig;

static uint32_t draw(uint32_t n)
{
	return (uint32_t)(fakedisk_rand(&run.rng) % n);
}

static void check(bool ok, const char *what)
{
	if (ok)
		return;
	printf("seed %llu: %s\n", (unsigned long long)run.seed, what);
	exit(1);
}

static uint64_t divert(struct disk_op *op)
{
	uint64_t elsewhere = run.places[draw(64)];
	enum fault fault = draw(2) ? DROP : draw(FAULTS);
	unsigned kind = KINDS - 1;

	while (kind && kinds[kind].magic != ((const struct fmt_page *)op->buf)->magic)
		kind--;
	if (kind != KIND_SUPER)
		run.places[draw(64)] = op->offset;
	if (run.is_calm || draw(1000) >= run.odds[kind] ||
	    (kind == KIND_SUPER && rig.st->super->seq < run.hit_seq + 3))
		return op->offset;
	if (fault == MISDIRECT && (!elsewhere || elsewhere + op->len >= rig.st->super->bytes))
		fault = DROP;
	total.faults[kind][fault]++;
	run.was_hit = true;
	if (kind == KIND_SUPER)
		run.hit_seq = rig.st->super->seq;
	if (fault == FAIL) {
		op->res = -EIO;
		return op->offset;
	}
	if (kind <= KIND_JOURNAL || fault == MISDIRECT)
		run.unsettled = 3;
	return fault == DROP ? FAKEDISK_DROP : elsewhere;
}

static bool is_whole(uint32_t s)
{
	struct xbd_cut cut;

	return run.shard[s].cut && store_list_cuts(rig.st, s, run.shard[s].cut, &cut, 1) &&
	       cut.flags & XBD_CUT_F_WHOLE;
}

static void check_view(uint32_t s, uint32_t i)
{
	static uint8_t buf[FMT_PAGE] __attribute__((aligned(FMT_PAGE)));
	struct store_block b;
	struct store_op op = {.kind = STORE_READ,
			      .shard = s,
			      .block = i * STRIDE,
			      .count = 1,
			      .cut = run.shard[s].cut,
			      .buf = buf,
			      .blocks = &b};

	if (!is_whole(s) || rig_do(&rig, &op) || !is_whole(s) || b.flags & XBD_F_BAD)
		return;
	check(b.ver == run.shard[s].block[i].view && filled(buf, s, op.block, b.ver), "wrong view");
}

/* A version of UINT64_MAX in the model means that any may be held. */
static void check_block(uint32_t s, uint32_t i)
{
	struct block *m = &run.shard[s].block[i];
	struct store_block b;

	if (rig_read(&rig, s, i * STRIDE, &b))
		return;
	total.reads++;
	check(b.ver == m->ver || b.ver == m->pending || m->ver == UINT64_MAX, "wrong version");
	m->ver = m->pending = b.ver;
	if (b.flags & XBD_F_BAD)
		total.repairs += !rig_repair(&rig, s, i * STRIDE, b.ver, b.ver, 0, NULL);
	check_view(s, i);
}

static void review_shard(uint32_t s)
{
	const struct xbd_state *held = store_state(rig.st, s);
	struct xbd_state state = held ? *held : (struct xbd_state){0};
	bool is_renamed;

	state.store = uuid_xor(&rig.st->super->uuid, &state.alias);
	is_renamed = !uuid_equal(&state.store, &run.shard[s].name);
	check(is_renamed || state.synced, "a shard is demoted or lost, but has its name");
	for (struct block *m = run.shard[s].block; m < run.shard[s].block + BLOCKS; m++)
		if (is_renamed || (run.unsettled && m->pending > run.settled))
			m->ver = UINT64_MAX;
	if (run.unsettled && run.shard[s].cut > run.settled)
		run.shard[s].cut = 0;
	if (!is_renamed)
		return;
	total.demotions += run.ver != 0;
	check(!is_whole(s), "a demoted shard has a whole cut");
	state.synced = 1;
	run.is_calm = true;
	if (!rig_do(&rig, &(struct store_op){.kind = STORE_STATE, .shard = s, .state = &state}))
		run.shard[s].name = state.store;
	rig.st->checkpoint.wanted = true;
	rig_settle(&rig);
	run.is_calm = false;
}

static void reopen(void)
{
	for (run.was_hit = false; rig_open(&rig); run.was_hit = false) {
		check(run.was_hit, "an opening without faults fails");
		fakedisk_crash(rig.fd);
	}
	for (uint32_t s = 0; s < SHARDS; s++)
		review_shard(s);
}

static void crash(void)
{
	total.crashes++;
	fakedisk_crash(rig.fd);
	store_free(rig.st);
	reopen();
}

static void handle_written(struct store_op *op)
{
	struct block *m = op->owner;

	check(!op->res || op->res == -XBD_EFAILED, "a write is refused");
	if (!op->res)
		m->ver = op->ver;
	op->owner = NULL;
}

static void write_some(void)
{
	static uint8_t buf[DEPTH][FMT_PAGE] __attribute__((aligned(FMT_PAGE)));
	static struct store_op ops[DEPTH];
	static uint32_t crc[DEPTH];
	uint32_t s = draw(SHARDS), n = 1 + draw(DEPTH), first = draw(BLOCKS - DEPTH);
	uint64_t before = run.ver;

	for (uint32_t i = 0; i < n; i++)
		if (run.shard[s].block[first + i].ver != run.shard[s].block[first + i].pending)
			check_block(s, first + i);
	if (store_has_failed(rig.st))
		return;
	for (uint32_t i = 0; i < n; i++) {
		struct block *m = &run.shard[s].block[first + i];
		uint32_t block = (first + i) * STRIDE;

		m->pending = ++run.ver;
		fill(buf[i], s, block, run.ver);
		crc[i] = crc32c_block(s, block, run.ver, buf[i]);
		ops[i] = (struct store_op){.kind = STORE_WRITE,
					   .shard = s,
					   .block = block,
					   .count = 1,
					   .ver = run.ver,
					   .buf = buf[i],
					   .crc = &crc[i],
					   .done = handle_written,
					   .owner = m};
		store_submit(rig.st, &ops[i]);
	}
	for (uint32_t i = 0; i < n; i += !ops[i].owner) {
		store_kick(rig.st);
		fakedisk_step(rig.fd);
		if (!draw(200)) {
			crash();
			return;
		}
	}
	if (store_has_failed(rig.st))
		return;
	run.unsettled -= run.unsettled != 0;
	if (!run.unsettled)
		run.settled = before;
}

static void replace_cut(uint32_t s)
{
	struct xbd_cut old;

	run.shard[s].cut = 0;
	if (store_list_cuts(rig.st, s, 0, &old, 1))
		(void)rig_cut(&rig, s, old.ver, STORE_F_DROP);
	for (uint32_t i = 0; i < BLOCKS; i++) {
		check_block(s, i);
		run.shard[s].block[i].view = run.shard[s].block[i].ver;
	}
	run.ver++;
	if (!rig_cut(&rig, s, run.ver, 0) && !rig_cut(&rig, s, run.ver, STORE_F_SEAL))
		run.shard[s].cut = run.ver;
}

static void step(void)
{
	uint32_t what = draw(100);

	if (store_has_failed(rig.st)) {
		rig_settle(&rig);
		crash();
	} else if (what < 45) {
		write_some();
	} else if (what < 88) {
		check_block(draw(SHARDS), draw(BLOCKS));
	} else if (what < 94) {
		rig.st->checkpoint.wanted = true;
	} else if (what < 97) {
		rig_idle(&rig);
	} else if (what < 99 && run.seed / 3 % 2) {
		replace_cut(draw(SHARDS));
	} else if (what == 99) {
		(void)rig_close(&rig);
		fakedisk_crash(rig.fd);
		reopen();
	}
}

static void run_seed(uint64_t seed)
{
	struct rig_opts opts = rig_small;

	memset(&run, 0, sizeof(run));
	run.seed = run.rng = opts.disk.seed = seed;
	opts.disk.size = 10u << 20;
	opts.disk.volatile_cache = draw(2);
	opts.format.extents = 1 + draw(3);
	rig_cache = (struct rig_cache){.pages = seed % 3 ? 2 + draw(8) : 0,
				       .deltas = 1 + draw(60),
				       .spacemap = seed % 3 == 2};
	for (unsigned kind = 0; kind < KINDS; kind++)
		run.odds[kind] = draw(3) ? 0 : 1u << draw(8);
	rig_init(&rig, &opts);
	for (uint32_t s = 0; s < SHARDS; s++)
		review_shard(s);
	fakedisk_divert(rig.fd, divert);
	for (unsigned i = 0; i < STEPS; i++)
		step();
	run.is_calm = true;
	for (unsigned i = 0, failures = 0; i < SHARDS * BLOCKS; i++) {
		check_block(i / BLOCKS, i % BLOCKS);
		rig_idle(&rig);
		if (!store_has_failed(rig.st))
			continue;
		check(++failures < 3, "the store keeps failing on a disk that works");
		fakedisk_divert(rig.fd, NULL);
		crash();
	}
	rig_free(&rig);
}

int main(int argc, char **argv)
{
	uint64_t seeds = argc > 1 ? strtoull(argv[1], NULL, 0) : 100;
	uint64_t first = argc > 2 ? strtoull(argv[2], NULL, 0) : 1;

	mallopt(M_MMAP_THRESHOLD, 3 << 19);
	mallopt(M_TRIM_THRESHOLD, 1 << 30);
	for (uint64_t seed = first; seed < first + seeds; seed++)
		run_seed(seed);
	printf("%llu crashes, %llu reads, %llu demotions, %llu repairs\n", total.crashes,
	       total.reads, total.demotions, total.repairs);
	for (unsigned kind = 0; kind < KINDS; kind++) {
		const unsigned long long *n = total.faults[kind];

		printf("%-10s %llu dropped, %llu misdirected, %llu failed\n", kinds[kind].name,
		       n[DROP], n[MISDIRECT], n[FAIL]);
		check(seeds == 1 || n[DROP], "a kind of page was never hit");
	}
	return 0;
}
