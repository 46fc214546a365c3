/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Random 4 KiB operations on a store with as many shards as its volume needs, and how long each
 * took. For one program, like turn.h.
 */
#ifndef XBD_BENCH_LOAD_H
#define XBD_BENCH_LOAD_H

#include <string.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "engine/store/internal.h"
#include "observe/trace/hist.h"
#include "turn.h"

#define QD	     32u
#define SHARD_BLOCKS XBD_SHARD_BLOCKS_MAX
#define JOURNAL_PART 10240u /* 8 TiB / the 820 MiB of its journal that a checkpoint needs */

struct job {
	struct store_op op;
	uint32_t crc;
	struct store_block block;
	uint8_t *buf;
	double began;
	bool busy;
};

/* What is done: `count` operations on random blocks of the first `blocks` ones. */
struct phase {
	const char *name;
	bool write;
	uint64_t blocks, count, seed;
	bool settles; /* a checkpoint that is under way at the end counts for this phase */
};

static struct job jobs[QD];
static uint64_t version = 1, rng, finished;
static struct xbd_trace_hist latency;

static inline void op_done(struct store_op *op)
{
	struct job *j = op->owner;
	uint64_t ns = (uint64_t)((now() - j->began) * 1e9);

	if (op->res)
		die("operation", op->res);
	j->busy = false;
	finished++;
	latency.count++;
	latency.sum += ns;
	latency.max = ns > latency.max ? ns : latency.max;
	latency.bucket[xbd_trace_bucket(ns)]++;
}

static inline uint64_t next_block(const struct phase *p)
{
	rng ^= rng << 13;
	rng ^= rng >> 7;
	rng ^= rng << 17;
	return rng % p->blocks;
}

static inline void start(struct job *j, const struct phase *p)
{
	uint64_t at = next_block(p);
	uint32_t shard = (uint32_t)(at / SHARD_BLOCKS), block = (uint32_t)(at % SHARD_BLOCKS);

	j->busy = true;
	j->began = now();
	j->op = (struct store_op){.kind = p->write ? STORE_WRITE : STORE_READ,
				  .shard = shard,
				  .block = block,
				  .count = 1,
				  .ver = ++version,
				  .buf = j->buf,
				  .done = op_done,
				  .owner = j};
	if (p->write) {
		j->crc = crc32c_block(shard, block, version, j->buf);
		j->op.crc = &j->crc;
	} else {
		j->op.blocks = &j->block;
	}
	store_submit(st, &j->op);
}

static inline bool any_busy(void)
{
	for (unsigned i = 0; i < QD; i++)
		if (jobs[i].busy)
			return true;
	return false;
}

/* Memory of this process that is in use, MiB. */
static inline unsigned long resident_mib(void)
{
	FILE *f = fopen("/proc/self/statm", "r");
	unsigned long all = 0, resident = 0;

	if (!f || fscanf(f, "%lu %lu", &all, &resident) != 2)
		resident = 0;
	if (f)
		fclose(f);
	return resident * (unsigned long)sysconf(_SC_PAGESIZE) >> 20;
}

static inline void do_phase(const struct phase *p)
{
	uint64_t started = 0;

	if (p->seed)
		rng = p->seed;
	finished = 0;
	memset(&latency, 0, sizeof(latency));
	while (finished < p->count) {
		for (unsigned i = 0; i < QD && started < p->count; i++) {
			if (jobs[i].busy)
				continue;
			start(&jobs[i], p);
			started++;
		}
		on_hook(&hook);
		turn(any_busy());
	}
}

/* Does it all, and prints what it cost as a member of a JSON object. */
static inline void run(const struct phase *p)
{
	struct store_counters a, b;
	double began = now(), took, n = (double)p->count;

	store_counters(st, &a);
	do_phase(p);
	while (p->settles && st->checkpoint.running)
		turn(true);
	took = now() - began;
	store_counters(st, &b);
	printf(" \"%s\": {\"ops\": %.0f, \"disk_writes\": %.3f, \"disk_reads\": %.3f, "
	       "\"table_reads\": %.3f, \"bytes_written\": %.0f, \"checkpoints\": %llu, "
	       "\"p50_us\": %.0f, \"p999_us\": %.0f, \"worst_us\": %.0f, \"resident_mib\": %lu},\n",
	       p->name, n / took, (double)(b.disk_writes - a.disk_writes) / n,
	       (double)(b.disk_reads - a.disk_reads) / n,
	       (double)(b.table_reads - a.table_reads) / n,
	       (double)(b.disk_write_bytes - a.disk_write_bytes) / n,
	       (unsigned long long)(b.checkpoints - a.checkpoints),
	       (double)trace_hist_part(&latency, 500) / 1e3,
	       (double)trace_hist_part(&latency, 999) / 1e3, (double)latency.max / 1e3,
	       resident_mib());
	fflush(stdout);
}

static inline double open_store(uint64_t cache)
{
	double began = now();

	st = store_new(io_disk_get(disk));
	XBD_ASSERT(st);
	store_set_table_cache(st, cache, 0);
	result = 1;
	store_open(st, ended, NULL);
	wait_end("open");
	return now() - began;
}

static inline double close_store(void)
{
	double began = now();

	result = 1;
	store_close(st, ended, NULL);
	wait_end("close");
	store_free(st);
	st = NULL;
	return now() - began;
}

/* For each shard of a volume of `blocks`. */
static inline void change_shards(uint64_t blocks, struct store_op op)
{
	op.done = op_done;
	op.owner = jobs;
	for (; op.shard < (blocks + SHARD_BLOCKS - 1) / SHARD_BLOCKS; op.shard++) {
		jobs[0].busy = true;
		jobs[0].op = op;
		store_submit(st, &jobs[0].op);
		turn(false);
		while (jobs[0].busy)
			turn(true);
	}
}

/* A new store on `path` for a volume of `blocks`; its shards are made. */
static inline void set_up(const char *path, uint64_t blocks, uint64_t journal, uint64_t cache)
{
	struct store_format_args args = {.uuid = {{9}}, .seed = 1, .journal_bytes = journal};
	const struct xbd_state state = {.prom = 1};
	const char *why = NULL;
	int err = loop_init(&loop, 256, 8);

	if (!err)
		err = io_disk_open(&disk, &loop, path, &why);
	if (err)
		die(why ? why : "io_uring", err);
	for (unsigned i = 0; i < QD; i++) {
		jobs[i].buf = aligned_alloc(4096, XBD_BLOCK_SIZE);
		XBD_ASSERT(jobs[i].buf);
		memset(jobs[i].buf, (int)i + 1, XBD_BLOCK_SIZE);
	}
	hook.fn = on_hook;
	loop_hook_add(&loop, &hook);
	format_store(&args);
	open_store(cache);
	change_shards(blocks, (struct store_op){.kind = STORE_STATE, .state = &state});
}

static inline void tear_down(void)
{
	loop_hook_remove(&loop, &hook);
	io_disk_close(disk);
	loop_free(&loop);
}

#endif
