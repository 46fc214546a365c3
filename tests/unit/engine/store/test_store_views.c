/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Power cuts in random work with cuts (views.h). After many disk operations the store is opened on
 * what a power cut would leave, and all views are compared with the model.
 *
 *   test_store_views STATES [SEED]   so many crash states
 *   test_store_views --rules         the absence of each rule of history must be noticed, and of
 *                                    the first ones of the space map
 */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "audit.h"
#include "engine/store/table/pages.h"
#include "views.h"
#include "tests/guard_switch.h"

#define ROUNDS	    60u
#define RULE_STATES 100000u

static bool always_spacemap;
static uint64_t states, in_recovery, by_spacemap;

/* --- operations --- */

static void handle_done(struct store_op *op)
{
	struct view_op *o = container_of(op, struct view_op, op);
	struct views *v = op->owner;

	v->busy--;
	o->busy = op->res == -XBD_EFAILED; /* it may have taken effect */
	if (o->busy)
		return;
	views_check(v, !op->res || op->res == -ENODATA || op->res == -ESTALE,
		    xbd_strerror(op->res));
	if (!op->res)
		views_apply(v, o);
	for (uint32_t i = 0; op->kind == STORE_READ && !op->res && i < op->count; i++)
		views_check(v,
			    o->blocks[i].ver == o->before[i] &&
				    o->blocks[i].flags == views_flags(o->before[i]),
			    "a read beside other operations is wrong");
}

static bool is_write(const struct store_op *op)
{
	return op->kind == STORE_WRITE || op->kind == STORE_ZERO;
}

/* So that the model need not know in which order the operations in flight take effect. */
static bool conflicts(const struct view_op *a, const struct view_op *b)
{
	if (a->op.shard != b->op.shard)
		return false;
	if (a->op.kind == STORE_DROP || b->op.kind == STORE_DROP)
		return true;
	if (a->op.kind == STORE_CUT || b->op.kind == STORE_CUT)
		return a->op.kind == b->op.kind;
	if (a->first >= b->first + b->op.count || b->first >= a->first + a->op.count)
		return false;
	if (a->op.kind == STORE_READ)
		return !is_write(&b->op) || b->op.ver <= a->op.cut;
	if (b->op.kind == STORE_READ)
		return !is_write(&a->op) || a->op.ver <= b->op.cut;
	return !is_write(&a->op) || !is_write(&b->op) || a->op.ver == b->op.ver;
}

static void set_content(struct view_op *o)
{
	struct store_op *op = &o->op;
	uint32_t flags = views_flags(op->ver);

	op->flags |= (flags & XBD_F_TRIM ? STORE_F_TRIM : 0);
	if (flags && op->kind == STORE_WRITE)
		op->kind = STORE_ZERO;
	else if (flags)
		op->flags |= STORE_F_ZERO;
	op->crc = o->crc;
	for (uint32_t i = 0; !flags && i < op->count; i++) {
		uint8_t *data = o->buf + (size_t)i * XBD_BLOCK_SIZE;

		fill(data, op->shard, op->block + i, op->ver);
		o->crc[i] = crc32c_block(op->shard, op->block + i, op->ver, data);
	}
}

static uint64_t draw_below(struct views *v, uint64_t ver)
{
	return ver - views_rand(v, min_u64(ver, views_rand(v, 2) ? 40 : 400));
}

static void draw_cut(struct views *v, struct store_op *op, const struct model_view *m)
{
	op->kind = STORE_CUT;
	if (m->cut) {
		op->cut = m->cut;
		op->flags = views_rand(v, 2) && m->known ? STORE_F_SEAL : STORE_F_DROP;
	} else {
		op->cut = views_rand(v, 3) ? ++v->version : draw_below(v, v->version);
	}
}

static void draw(struct views *v, struct view_op *o)
{
	struct store_op *op = &o->op;
	const struct model_view *m = &v->view[op->shard][1 + views_rand(v, VIEW_CUTS - 1)];
	uint64_t live = v->view[op->shard][0].ver[o->first], what = views_rand(v, 400);

	if (what < 50) {
		draw_cut(v, op, m);
	} else if (what == 50) {
		o->state = (struct xbd_state){.prom = 1, .synced = 1};
		op->kind = STORE_DROP;
		op->state = &o->state;
	} else if (what < 100 && m->cut && m->known) {
		op->kind = STORE_READ;
		op->cut = m->cut;
		op->blocks = o->blocks;
		memcpy(o->before, &m->ver[o->first], op->count * sizeof(*o->before));
	} else if (what < 140 && m->cut && m->known && live > m->cut) {
		op->kind = STORE_KEEP;
		op->cut = m->cut;
		op->count = 1;
		op->ver = what < 110 ? m->ver[o->first] : what < 115 ? 0 : draw_below(v, m->cut);
		set_content(o);
	} else if (what > 360) {
		op->kind = STORE_REPAIR;
		op->count = 1;
		op->expect = live;
		op->ver = what > 390 ? live : what > 385 ? 0 : draw_below(v, v->version);
		if (what > 375 && what <= 385 && m->cut)
			op->ver = m->ver[o->first];
		op->flags =
			op->ver == live && !views_flags(live) && what > 395 ? STORE_F_DEFRAG : 0;
		op->slot = v->rig.st->slots.before + 1;
		set_content(o);
	} else {
		op->ver = views_rand(v, 5) ? ++v->version : draw_below(v, v->version);
		set_content(o);
	}
}

static void submit_one(struct views *v, struct view_op *o)
{
	uint32_t first = (uint32_t)views_rand(v, VIEW_BLOCKS), left;

	if (views_rand(v, 2)) /* a few blocks get many versions */
		first = first / XBD_OP_BLOCKS * XBD_OP_BLOCKS + 20 + first % 4;
	left = XBD_OP_BLOCKS - first % XBD_OP_BLOCKS;
	o->first = first;
	o->op = (struct store_op){
		.kind = STORE_WRITE,
		.shard = (uint32_t)views_rand(v, VIEW_SHARDS),
		.block = views_block(first),
		.count = (uint16_t)(1 + views_rand(v, views_rand(v, 4) ? 1 : left)),
		.buf = o->buf,
		.done = handle_done,
		.owner = v};
	draw(v, o);
	for (const struct view_op *other = v->ops; other < v->ops + VIEW_OPS; other++)
		if (other->busy && conflicts(o, other))
			return;
	o->busy = true;
	v->busy++;
	store_submit(v->rig.st, &o->op);
}

/* --- power cuts --- */

static uint64_t settle(struct views *v, struct rig *rig);

static void check_state(struct views *v)
{
	struct rig first = {
		.fd = fakedisk_after_cut(v->rig.fd, FAKEDISK_CUT_ANY, views_rand(v, UINT32_MAX))};
	struct rig last = first;

	states++;
	if (!views_rand(v, 6)) {
		views_open(v, &first, 1 + views_rand(v, 150));
		in_recovery += first.err == 1;
		last.fd = fakedisk_after_cut(first.fd, FAKEDISK_CUT_ANY, views_rand(v, UINT32_MAX));
	}
	views_open(v, &last, UINT64_MAX);
	by_spacemap += last.st->unverified;
	if (last.st->unverified && !views_rand(v, 3))
		(void)settle(v, &last);
	views_compare(v, &last, false);
	rig_free(&last);
	if (first.st)
		rig_free(&first);
}

static void crash(struct views *v)
{
	fakedisk_crash(v->rig.fd);
	store_free(v->rig.st);
	views_open(v, &v->rig, UINT64_MAX);
	by_spacemap += v->rig.st->unverified;
	views_compare(v, &v->rig, true);
	for (uint32_t i = 0; i < VIEW_OPS; i++)
		v->ops[i].busy = false;
	v->busy = 0;
	states++;
}

/* All operations end, and so does closing. */
static void fail_disk(struct views *v)
{
	const unsigned kinds = 1u << DISK_WRITE | 1u << DISK_FLUSH;

	fakedisk_fail(v->rig.fd, 1 + views_rand(v, 20), kinds, -EIO, true);
	(void)rig_close(&v->rig);
	views_check(v, !v->busy, "an operation has not ended");
	fakedisk_fail(v->rig.fd, 0, 0, 0, false);
	crash(v);
}

/* Until all operations have ended; checkpoints and walks go on into the next round. */
static void run_round(struct views *v)
{
	for (unsigned turn = 0; turn < 30 || v->busy; turn++) {
		struct view_op *o = &v->ops[views_rand(v, VIEW_OPS)];

		views_check(v, turn < 100000, "operations hang");
		if (turn < 30 && !o->busy)
			submit_one(v, o);
		v->rig.st->checkpoint.wanted |= !views_rand(v, 100);
		store_kick(v->rig.st);
		if (!views_rand(v, 3) || !fakedisk_step(v->rig.fd))
			continue;
		if (!views_rand(v, v->rig.st->checkpoint.running ? 30 : 60))
			check_state(v);
		if (!views_rand(v, 1500))
			crash(v);
		else if (!views_rand(v, 2000))
			fail_disk(v);
	}
}

/* --- space --- */

static void peek(const struct disk *disk, uint64_t offset, void *buf)
{
	fakedisk_peek((const struct fakedisk *)disk, offset, FMT_PAGE, buf);
}

/* Each slot is free, or named once. */
static void audit_slots(struct views *v, struct rig *rig)
{
	const char *why;

	rig_settle(rig);
	audit_peek = peek;
	why = audit(rig->st, AUDIT_NO_BAD);
	views_check(v, !why, why);
}

static uint64_t settle(struct views *v, struct rig *rig)
{
	struct store *st = rig->st;

	for (unsigned i = 0; i < 2; i++) {
		audit_slots(v, rig);
		st->checkpoint.wanted = true;
		for (unsigned n = 0; !n || store_wants_kicks(st); n++) {
			views_check(v, n < 10000, "the store does not come to rest");
			rig_settle(rig);
		}
	}
	return st->slots.nfree + st->tables->map.pool.count;
}

/* Recovery counts all slots anew. */
static void check_space(struct views *v)
{
	uint64_t nfree;

	views_compare(v, &v->rig, true);
	nfree = settle(v, &v->rig);
	views_compare_space(v);
	if (views_rand(v, 2)) {
		views_check(v, !rig_close(&v->rig), "closing has failed");
		views_open(v, &v->rig, UINT64_MAX);
	} else {
		crash(v);
	}
	if (v->rig.st->unverified)
		(void)settle(v, &v->rig);
	views_compare_space(v);
	views_check(v, settle(v, &v->rig) == nfree, "slots are leaked");
}

static void drop_all(struct views *v)
{
	for (uint32_t i = 0; i < VIEW_SHARDS * VIEW_CUTS; i++) {
		struct store_op op = {.kind = STORE_CUT,
				      .flags = STORE_F_DROP,
				      .shard = i / VIEW_CUTS,
				      .cut = v->view[i / VIEW_CUTS][i % VIEW_CUTS].cut};

		if (op.cut && op.cut != UINT64_MAX)
			views_check(v, !rig_do(&v->rig, &op), "a cut cannot be dropped");
	}
	(void)settle(v, &v->rig);
	views_check(v, !v->rig.st->history.shards, "history remains without cuts");
}

static void set_up(struct views *v)
{
	struct rig_opts opts = rig_small;

	opts.disk = (struct fakedisk_opts){.size = 32u << 20,
					   .seed = v->seed,
					   .volatile_cache = views_rand(v, 3),
					   .discard = views_rand(v, 2),
					   .order = (uint8_t)views_rand(v, 3)};
	opts.format.journal_bytes = (16 + views_rand(v, 100)) * FMT_PAGE;
	opts.format.extents = 1 + (uint32_t)views_rand(v, 6);
	opts.format.slots_before = views_rand(v, 4) ? 0 : FMT_SLOT_LOWS - 100;
	rig_cache = (struct rig_cache){views_rand(v, 3) ? 2 + (uint32_t)views_rand(v, 12) : 1000,
				       200, always_spacemap || v->seed % 5 >= 3};
	v->page_items = views_rand(v, 3) ? 16 : FMT_CHAIN_ITEMS;
	contents_set(contents_draw(v->seed));
	rig_init(&v->rig, &opts);
	v->rig.st->history.page_items = v->page_items;
	for (uint32_t shard = 0; shard < VIEW_SHARDS; shard++) {
		v->view[shard][0] = (struct model_view){.cut = UINT64_MAX, .known = true};
		views_check(v, !rig_state(&v->rig, shard, 1), "a shard cannot be created");
	}
}

static void run(uint64_t seed)
{
	static uint8_t bufs[VIEW_OPS][XBD_OP_BLOCKS * XBD_BLOCK_SIZE]
		__attribute__((aligned(4096)));
	struct views v = {.seed = seed, .rng = seed, .version = 1};

	for (uint32_t i = 0; i < VIEW_OPS; i++)
		v.ops[i].buf = bufs[i];
	set_up(&v);
	for (unsigned round = 0; round < ROUNDS; round++) {
		/* Small disks use their slots again soon, which shows those that are freed too
		 * early. */
		v.rig.st->slots.cursor = 1;
		v.rig.st->history.leaked |= round % 16 == 7; /* the search must free nothing */
		run_round(&v);
		if (!views_rand(&v, 20))
			check_space(&v);
		else if (!views_rand(&v, 2))
			views_compare(&v, &v.rig, true);
	}
	check_space(&v);
	drop_all(&v);
	rig_free(&v.rig);
}

static uint64_t run_until(uint64_t count, uint64_t seed)
{
	while (states < count)
		run(seed++);
	return seed;
}

static int test_rules(void)
{
	static const char *const names[] = {
#define X(name, text) #name,
		STORE_RULES(X)
#undef X
	};
	int missed = 0;

	for (unsigned rule = STORE_RULE_H1_DURABLE; rule <= STORE_RULE_M3_COMPACT; rule++) {
		int status = 0;
		pid_t pid;

		if (rule > STORE_RULE_K3_SIDES &&
		    rule < STORE_RULE_M1_CHAINS) /* test_store_copies */
			continue;
		printf("without %s: ", names[rule]);
		fflush(stdout);
		pid = fork();
		if (!pid) {
			guard_switch_off_only(names[rule]);
			always_spacemap = rule >= STORE_RULE_M1_CHAINS;
			(void)run_until(RULE_STATES, 1);
			_exit(0);
		}
		if (pid > 0 && waitpid(pid, &status, 0) == pid && status)
			continue;
		printf("NOT NOTICED\n");
		missed++;
	}
	return missed;
}

int main(int argc, char **argv)
{
	uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 0) : 1, end;

	/* each store opened takes the same memory: keep it, but for what it hardly touches */
	mallopt(M_MMAP_THRESHOLD, 3 << 19);
	mallopt(M_TRIM_THRESHOLD, 1 << 30);
	if (argc > 1 && !strcmp(argv[1], "--rules"))
		return test_rules();
	end = run_until(argc > 1 ? strtoull(argv[1], NULL, 0) : 1000, seed);
	printf("%llu crash states with history checked in %llu runs, %llu inside recovery, %llu "
	       "opened by a space map\n",
	       (unsigned long long)states, (unsigned long long)(end - seed),
	       (unsigned long long)in_recovery, (unsigned long long)by_spacemap);
	return 0;
}
