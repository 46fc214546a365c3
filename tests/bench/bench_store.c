/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The store alone against raw I/O on the same file: the store has its first half, raw writes and
 * reads by io_uring and O_DIRECT the second. Both take turns. Prints JSON; scripts/bench store
 * makes a table of it.
 *
 * Raw writes give the same promise as the store: where the disk may lose what it confirmed, as many
 * writes as are in flight are followed by one fdatasync.
 *
 *   bench_store FILE SECONDS ROUNDS [LOAD]
 *   bench_store FILE SECONDS ROUNDS history    the store with cuts against the store without
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "sys/io/disk.h"
#include "sys/io/loop.h"
#include "engine/store/internal.h"
#include "turn.h"

#define QD_MAX	   32u
#define ROUNDS_MAX 99u
#define STRIDE	   1000003u /* a prime: each block is met once */

struct load {
	const char *name;
	bool write, random;
	uint32_t blocks;
	unsigned qd;
};

/* In this order: what is written first is read in the order in which it lies. */
static const struct load loads[] = {
	{"write_128k", true, false, 32, 8},	  {"read_128k", false, false, 32, 8},
	{"randread_4k_qd32", false, true, 1, 32}, {"randwrite_4k_qd32", true, true, 1, 32},
	{"randwrite_4k_qd1", true, true, 1, 1},
};
#define LOADS (sizeof(loads) / sizeof(loads[0]))

struct job {
	struct store_op op;
	struct loop_cb cb;
	uint32_t crc[XBD_OP_BLOCKS];
	struct store_block blocks[XBD_OP_BLOCKS];
	uint8_t *buf;
	bool busy;
};

static struct job jobs[QD_MAX];
static struct loop_cb sync_cb;
static int raw;
static uint64_t half, finished, version = 1, rng = 1, at;
static uint32_t area;	    /* blocks of the volume and of the raw half */
static uint32_t stride = 1; /* of loads that are not random */
static uint32_t shard = 1;
static bool syncing;
static double run_end;

static const struct load *again; /* what ended starts anew at once; NULL = it does not */
static void store_start(struct job *j, const struct load *l);
static void raw_start(struct job *j, const struct load *l);

/*
 * The next operation of this job, if the run goes on. A large read leaves at once, as fio does it:
 * the disk shall not wait until the checksums of all that ended with it are verified.
 */
static void restart(struct job *j, void (*start)(struct job *j, const struct load *l))
{
	if (++finished % 1024 == 0 && now() > run_end) /* in memory, a turn lasts as long as this */
		again = NULL;
	j->busy = again;
	if (!again)
		return;
	start(j, again);
	if (!again->write && again->blocks > 1)
		(void)io_uring_submit(&loop.ring);
}

static uint32_t next_block(const struct load *l)
{
	rng ^= rng << 13;
	rng ^= rng >> 7;
	rng ^= rng << 17;
	at = (at + (uint64_t)l->blocks * stride) % ((uint64_t)area / l->blocks * l->blocks);
	return l->random ? (uint32_t)(rng % (area / l->blocks)) * l->blocks : (uint32_t)at;
}

static void store_done(struct store_op *op)
{
	struct job *j = op->owner;

	if (op->res)
		die("operation", op->res);
	restart(j, store_start);
}

static void store_start(struct job *j, const struct load *l)
{
	uint32_t block = next_block(l);

	j->op = (struct store_op){.kind = l->write ? STORE_WRITE : STORE_READ,
				  .shard = shard,
				  .count = (uint16_t)l->blocks,
				  .block = block,
				  .ver = ++version,
				  .buf = j->buf,
				  .done = store_done,
				  .owner = j};
	for (uint32_t i = 0; l->write && i < l->blocks; i++)
		j->crc[i] = crc32c_block(shard, block + i, version,
					 j->buf + (size_t)i * XBD_BLOCK_SIZE);
	if (l->write)
		j->op.crc = j->crc;
	else
		j->op.blocks = j->blocks;
	store_submit(st, &j->op);
}

static void raw_done(struct loop_cb *cb, int res, unsigned flags)
{
	struct job *j = (struct job *)((char *)cb - offsetof(struct job, cb));

	if (res <= 0)
		die("raw I/O", res ? res : -EIO);
	restart(j, raw_start);
}

static void raw_start(struct job *j, const struct load *l)
{
	struct io_uring_sqe *sqe = loop_sqe(&loop, &j->cb);
	uint64_t offset = half + (uint64_t)next_block(l) * XBD_BLOCK_SIZE;
	unsigned len = l->blocks * XBD_BLOCK_SIZE;

	j->cb.fn = raw_done;
	if (l->write)
		io_uring_prep_write(sqe, raw, j->buf, len, offset);
	else
		io_uring_prep_read(sqe, raw, j->buf, len, offset);
}

static void sync_done(struct loop_cb *cb, int res, unsigned flags)
{
	if (res < 0)
		die("fdatasync", res);
	syncing = false;
}

static bool any_busy(void)
{
	for (unsigned i = 0; i < QD_MAX; i++)
		if (jobs[i].busy)
			return true;
	return syncing;
}

/* Raw writes, the disk forgetful: a batch, a flush, the next batch. */
static void raw_batch(const struct load *l)
{
	for (unsigned i = 0; i < l->qd; i++) {
		jobs[i].busy = true;
		raw_start(&jobs[i], l);
	}
	while (any_busy())
		turn(true);
	syncing = true;
	sync_cb.fn = sync_done;
	io_uring_prep_fsync(loop_sqe(&loop, &sync_cb), raw, IORING_FSYNC_DATASYNC);
	while (syncing)
		turn(true);
}

/* A turn; what ends without the disk, such as a read of zeroes, wakes nobody up. */
static void go_on(void)
{
	on_hook(&hook);
	turn(any_busy());
}

static void run_ops(const struct load *l, uint32_t count)
{
	finished = 0;
	for (uint32_t n = 0; n < count || any_busy();) {
		for (unsigned i = 0; i < l->qd && n < count; i++) {
			if (jobs[i].busy)
				continue;
			jobs[i].busy = true;
			store_start(&jobs[i], l);
			n++;
		}
		go_on();
	}
}

/* Operations per second. */
static double measure(const struct load *l, bool of_store, double seconds)
{
	bool batches = !of_store && l->write && io_disk_get(disk)->volatile_cache;
	double start = now();

	run_end = start + seconds;
	finished = 0;
	while (now() < run_end) {
		if (batches) {
			raw_batch(l);
			continue;
		}
		for (unsigned i = 0; i < l->qd; i++) {
			if (jobs[i].busy)
				continue;
			jobs[i].busy = true;
			(of_store ? store_start : raw_start)(&jobs[i], l);
		}
		again = l;
		go_on();
	}
	again = NULL;
	while (any_busy())
		go_on();
	return (double)finished / (now() - start);
}

static void compare(const struct load *l, double seconds, unsigned rounds)
{
	double s[ROUNDS_MAX], r[ROUNDS_MAX], ratio[ROUNDS_MAX], ops;
	struct store_counters a, b;

	measure(l, true, seconds / 4); /* warm up, both */
	measure(l, false, seconds / 4);
	store_counters(st, &a);
	finished = 0;
	ops = 0;
	for (unsigned i = 0; i < rounds; i++) {
		if (i & 1)
			r[i] = measure(l, false, seconds);
		s[i] = measure(l, true, seconds);
		ops += (double)finished;
		if (!(i & 1))
			r[i] = measure(l, false, seconds);
		ratio[i] = s[i] / r[i];
	}
	store_counters(st, &b);
	printf(" \"ratio_%s\": %.3f,\n \"%s\": {\"store_ops\": %.0f, \"raw_ops\": %.0f, "
	       "\"ios_per_op\": %.3f, \"bytes_per_op\": %.0f, \"flushes_per_op\": %.3f, "
	       "\"checkpoints\": %llu},\n",
	       l->name, median(ratio, rounds), l->name, median(s, rounds), median(r, rounds),
	       (double)(b.disk_writes - a.disk_writes + b.disk_reads - a.disk_reads) / ops,
	       (double)(b.disk_write_bytes - a.disk_write_bytes) / ops,
	       (double)(b.disk_flushes - a.disk_flushes) / ops,
	       (unsigned long long)(b.checkpoints - a.checkpoints));
	fflush(stdout);
}

static void run_op(struct store_op op)
{
	jobs[0].op = op;
	jobs[0].op.done = store_done;
	jobs[0].op.owner = jobs;
	jobs[0].busy = true;
	store_submit(st, &jobs[0].op);
	while (any_busy())
		go_on();
}

static void add_shard(uint32_t id)
{
	struct xbd_state state = {.prom = 1};

	run_op((struct store_op){.kind = STORE_STATE, .shard = id, .state = &state});
	shard = id;
	at = 0;
}

/* --- history --- */

static void change_cut(uint64_t cut, uint8_t flags)
{
	run_op((struct store_op){.kind = STORE_CUT, .flags = flags, .shard = 1, .cut = cut});
}

/* Until a checkpoint has written all, and all that dropped cuts kept is free. */
static void settle(void)
{
	for (st->checkpoint.wanted = true;
	     st->checkpoint.wanted || st->ios || history_is_walking(st);)
		turn(st->ios);
}

/* Each block once, in scattered order, with the checkpoint that follows: operations per second. */
static double overwrite_all(bool with_cut)
{
	const struct load l = {"overwrite", true, false, 1, QD_MAX};
	uint64_t cut = ++version;
	double start, took;

	change_cut(cut, with_cut ? 0 : STORE_F_DROP);
	start = now();
	run_ops(&l, area);
	settle();
	took = now() - start;
	change_cut(cut, STORE_F_DROP);
	settle();
	return area / took;
}

static void compare_overwrites(unsigned rounds)
{
	double rate[2][ROUNDS_MAX], ratio[ROUNDS_MAX];

	stride = STRIDE;
	for (unsigned i = 0; i < rounds; i++) {
		rate[i & 1][i] = overwrite_all(i & 1);
		rate[~i & 1][i] = overwrite_all(~i & 1);
		ratio[i] = rate[1][i] / rate[0][i];
	}
	printf(" \"ratio_first_overwrites\": %.3f,\n \"overwrite_ops\": %.0f,\n",
	       median(ratio, rounds), median(rate[0], rounds));
}

/* Shard 1 has the cuts; shard 2 gets the same writes without any. */
static void compare_many_cuts(double seconds, unsigned rounds)
{
	uint64_t cuts[1000], nfree, written;
	double ratio[ROUNDS_MAX], took;

	add_shard(2);
	stride = 1;
	run_ops(&loads[0], area / XBD_OP_BLOCKS);
	stride = STRIDE;
	(void)overwrite_all(false);
	nfree = st->slots.nfree + st->slots.held;
	for (unsigned i = 0; i < 1000; i++) {
		change_cut(cuts[i] = ++version, 0);
		for (shard = 1; shard <= 2; shard++)
			run_ops(&loads[3], area / 1250);
	}
	settle();
	for (unsigned i = 0; i < 2 * rounds; i++) {
		double rate;

		shard = 1 + (i ^ i >> 1) % 2;
		rate = measure(&loads[2], true, seconds);
		ratio[i / 2] = (i % 2 ? ratio[i / 2] : 1) * (shard == 1 ? rate : 1 / rate);
	}
	written = st->counters.blocks_written;
	took = now();
	for (unsigned i = 0; i < 1000; i++)
		change_cut(cuts[i * 617 % 1000], STORE_F_DROP);
	settle();
	printf(" \"ratio_reads_1000_cuts\": %.3f,\n \"drop_1000_cuts\": {\"seconds\": %.3f, "
	       "\"slots_lost\": %lld, \"blocks_moved\": %llu},\n",
	       median(ratio, rounds), now() - took,
	       (long long)(nfree - st->slots.nfree - st->slots.held),
	       (unsigned long long)(st->counters.blocks_written - written));
}

static void open_store(void)
{
	st = store_new(io_disk_get(disk));
	XBD_ASSERT(st);
	result = 1;
	store_open(st, ended, NULL);
	wait_end("open");
}

/*
 * How long opening takes after a crash that came `n` random writes after a checkpoint, or just
 * before the next one.
 */
static void recovery(uint64_t n, bool last)
{
	const struct load *l = &loads[3];
	struct store_info i;
	double took;

	result = 1;
	store_close(st, ended, NULL);
	wait_end("close");
	store_free(st);
	open_store();
	for (finished = 0; finished < n &&
			   st->journal.next_lsn - st->checkpoint.lsn < st->journal.ring / 2 - 64;) {
		for (unsigned k = 0; k < l->qd; k++) {
			if (jobs[k].busy)
				continue;
			jobs[k].busy = true;
			store_start(&jobs[k], l);
		}
		go_on();
	}
	while (any_busy() || st->ios)
		turn(true);
	store_free(st);
	took = now();
	open_store();
	took = now() - took;
	store_info(st, &i);
	printf("  {\"dirty_blocks\": %llu, \"journal_blocks\": %llu, \"table_extents\": %u, "
	       "\"seconds\": %.3f}%s\n",
	       (unsigned long long)i.recovery.records,
	       (unsigned long long)i.recovery.journal_blocks, i.recovery.table_extents, took,
	       last ? "" : ",");
}

static void make_store(void)
{
	struct store_format_args args = {.uuid = {{9}}, .seed = 1};

	format_store(&args);
	open_store();
	add_shard(1);
}

static void set_up(const char *path)
{
	struct iovec buffers = {.iov_len = (size_t)QD_MAX * XBD_OP_BLOCKS * XBD_BLOCK_SIZE};
	const char *why = NULL;
	int err = loop_init(&loop, 256, 8);

	if (err)
		die("io_uring", err);
	err = io_disk_open(&disk, &loop, path, &why);
	if (err)
		die(why, err);
	raw = open(path, O_RDWR | O_DIRECT | O_CLOEXEC);
	if (raw < 0)
		raw = open(path, O_RDWR | O_CLOEXEC);
	if (raw < 0)
		die(path, -errno);
	half = io_disk_get(disk)->size / 2 / XBD_BLOCK_SIZE * XBD_BLOCK_SIZE;
	io_disk_get(disk)->size = half;
	area = (uint32_t)(half / XBD_BLOCK_SIZE * 3 / 4);
	buffers.iov_base = aligned_alloc(4096, buffers.iov_len);
	XBD_ASSERT(buffers.iov_base);
	(void)io_disk_register(disk, &buffers, 1); /* as xbdd does */
	for (unsigned i = 0; i < QD_MAX; i++) {
		jobs[i].buf =
			(uint8_t *)buffers.iov_base + (size_t)i * XBD_OP_BLOCKS * XBD_BLOCK_SIZE;
		for (size_t k = 0; k < (size_t)XBD_OP_BLOCKS * XBD_BLOCK_SIZE; k++)
			jobs[i].buf[k] = (uint8_t)(k * 7 + i);
	}
	hook.fn = on_hook;
	loop_hook_add(&loop, &hook);
	make_store();
}

int main(int argc, char **argv)
{
	double seconds = argc > 2 ? strtod(argv[2], NULL) : 1;
	unsigned rounds = argc > 3 ? (unsigned)strtoul(argv[3], NULL, 0) : 5;
	bool history = argc > 4 && !strcmp(argv[4], "history");
	struct store_info info;

	if (argc < 2 || !rounds || rounds > ROUNDS_MAX || !(seconds > 0)) {
		fprintf(stderr, "usage: bench_store FILE [SECONDS [ROUNDS [LOAD|history]]]\n");
		return 2;
	}
	set_up(argv[1]);
	area /= history ? 3 : 1;
	run_ops(&loads[0], area / XBD_OP_BLOCKS); /* so that reads have something to read */
	printf("{\n");
	if (history) {
		compare_overwrites(rounds);
		compare_many_cuts(seconds, rounds);
	}
	for (unsigned i = 0; i < LOADS; i++)
		if (argc < 5 || !strcmp(argv[4], loads[i].name))
			compare(&loads[i], seconds, rounds);
	if (argc < 5) {
		printf(" \"recovery\": [\n");
		for (uint64_t n = 0; n <= 100000; n = n ? n * 10 : 1000)
			recovery(n, n == 100000);
		printf(" ],\n");
	}
	store_info(st, &info);
	printf(" \"volatile_cache\": %s,\n \"rounds\": %u,\n \"store_bytes\": %llu,\n "
	       "\"mem_bytes\": %llu\n}\n",
	       io_disk_get(disk)->volatile_cache ? "true" : "false", rounds,
	       (unsigned long long)info.disk_bytes, (unsigned long long)info.mem_bytes);
	result = 1;
	store_close(st, ended, NULL);
	wait_end("close");
	store_free(st);
	st = NULL;
	loop_hook_remove(&loop, &hook);
	io_disk_close(disk);
	close(raw);
	loop_free(&loop);
	return 0;
}
