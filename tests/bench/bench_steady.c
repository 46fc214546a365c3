/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A long steady load on a large store: random 4 KiB writes all over the volume, told in parts, so
 * that one sees whether latency and memory stay as they are. Then reads; then how long the store
 * takes to close, to open after that, and to open after a crash. Prints JSON; scripts/bench store
 * --steady makes a table of it.
 *
 *   bench_steady FILE SPAN_MIB WRITES CACHE_KIB PARTS KEEP_MIB JOURNAL_MIB
 *
 * FILE is overwritten; it may be sparse and larger than the disk that it lies on. Of the data that
 * was written only the last KEEP_MIB stay there, and one copy of the tables, if that is not 0:
 * reads are left out then. A journal of 0 MiB is one of the usual size.
 */
#include <fcntl.h>

#include "load.h"

static int file;
static uint64_t tables_at, tables_end;
static void (*submit)(struct disk *disk, struct disk_op *op);
static uint64_t given_back; /* bytes from the start of the file: data before it is gone */

/* Data lies in the order in which it was written, until all slots have been used once. */
static void give_back(uint64_t keep)
{
	uint64_t end = slot_offset(st, st->slots.cursor), from = given_back;

	if (from < st->super->data_at)
		from = st->super->data_at;
	if (!keep || end < from + 2 * keep)
		return;
	if (fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)from,
		      (off_t)(end - keep - from)))
		die("giving back data", -errno);
	given_back = end - keep;
}

#define HALF (FMT_EXT_BYTES / 2)

static struct unfolded {
	struct disk_op *op;
	void (*done)(struct disk_op *op);
} unfolded[EXTENT_READS]; /* reads of both copies at once */

static void end_unfolded(struct disk_op *op)
{
	struct unfolded *u = unfolded;

	while (u->op != op)
		u++;
	memcpy((uint8_t *)op->buf + HALF, op->buf, HALF);
	op->len = FMT_EXT_BYTES;
	u->op = NULL;
	u->done(op);
}

/* Both copies of a table page lie in the place of the first: as many writes, half of the space. */
static void submit_folded(struct disk *d, struct disk_op *op)
{
	struct unfolded *u = unfolded;
	bool table = op->kind != DISK_FLUSH && op->offset >= tables_at && op->offset < tables_end;

	if (table && (op->offset - tables_at) % FMT_EXT_BYTES >= HALF)
		op->offset -= HALF;
	if (table && op->len == FMT_EXT_BYTES) {
		op->len = HALF;
		if (op->kind == DISK_READ) {
			while (u->op)
				u++;
			*u = (struct unfolded){op, op->done};
			op->done = end_unfolded;
		}
	}
	submit(d, op);
}

static void fold_tables(void)
{
	struct disk *d = io_disk_get(disk);

	tables_at = st->super->table_at;
	tables_end = tables_at + st->super->extents * (uint64_t)FMT_EXT_BYTES;
	submit = d->submit;
	d->submit = submit_folded;
}

/* When the first and the last checkpoint ended. */
static struct mark {
	struct store_counters counters;
	double at;
} first, last;

static void note_checkpoint(struct loop_hook *h)
{
	struct store_counters counters;

	store_counters(st, &counters);
	if (counters.checkpoints == last.counters.checkpoints)
		return;
	last = (struct mark){counters, now()};
	if (!first.at)
		first = last;
}

/* What a write costs in the long run: with its part of a checkpoint, whenever these come. */
static void print_cycles(void)
{
	const struct store_counters *a = &first.counters, *b = &last.counters;
	double n = (double)(b->writes - a->writes);

	if (a->checkpoints == b->checkpoints)
		return;
	printf(" \"cycles\": {\"count\": %llu, \"writes\": %.0f, \"per_second\": %.0f, "
	       "\"disk_writes\": %.3f, \"disk_reads\": %.3f, \"bytes_written\": %.0f},\n",
	       (unsigned long long)(b->checkpoints - a->checkpoints), n, n / (last.at - first.at),
	       (double)(b->disk_writes - a->disk_writes) / n,
	       (double)(b->disk_reads - a->disk_reads) / n,
	       (double)(b->disk_write_bytes - a->disk_write_bytes) / n);
}

static void print_open(const char *name, double close_seconds, uint64_t cache)
{
	double took = open_store(cache);
	struct store_info i;

	store_info(st, &i);
	printf(" \"%s\": {\"close_seconds\": %.3f, \"seconds\": %.3f, \"table_extents\": %u, "
	       "\"journal_blocks\": %llu, \"records\": %llu, \"resident_mib\": %lu},\n",
	       name, close_seconds, took, i.recovery.table_extents,
	       (unsigned long long)i.recovery.journal_blocks,
	       (unsigned long long)i.recovery.records, resident_mib());
	fflush(stdout);
}

/* As after kill -9: the next open has the journal to replay. */
static void crash(void)
{
	while (st->ios)
		turn(true);
	store_free(st);
	st = NULL;
}

int main(int argc, char **argv)
{
	uint64_t blocks, writes, cache, keep;
	struct loop_hook watch = {.fn = note_checkpoint};
	unsigned parts;

	if (argc != 8) {
		fprintf(stderr, "usage: bench_steady FILE SPAN_MIB WRITES CACHE_KIB PARTS "
				"KEEP_MIB JOURNAL_MIB\n");
		return 2;
	}
	blocks = strtoull(argv[2], NULL, 0) << 8;
	writes = strtoull(argv[3], NULL, 0);
	cache = strtoull(argv[4], NULL, 0) << 10;
	parts = (unsigned)strtoul(argv[5], NULL, 0);
	keep = strtoull(argv[6], NULL, 0) << 20;
	if (!blocks || !writes || !cache || !parts)
		die("arguments", -EINVAL);
	file = open(argv[1], O_RDWR | O_CLOEXEC);
	if (file < 0)
		die(argv[1], -errno);
	set_up(argv[1], blocks, strtoull(argv[7], NULL, 0) << 20, cache);
	if (keep)
		fold_tables();
	printf("{\n");
	store_counters(st, &last.counters);
	loop_hook_add(&loop, &watch);
	for (unsigned i = 0; i < parts; i++) {
		char name[32];

		snprintf(name, sizeof(name), "part_%u", i + 1);
		run(&(struct phase){name, true, blocks, writes / parts, i ? 0 : 1, false});
		give_back(keep);
	}
	loop_hook_remove(&loop, &watch);
	print_cycles();
	if (!keep)
		run(&(struct phase){"reads", false, blocks, writes / parts / 4 + 1, 1, false});
	print_open("after_stop", close_store(), cache);
	do_phase(&(struct phase){"more", true, blocks, writes / parts, 7, false});
	crash();
	print_open("after_crash", 0, cache);
	printf(" \"mem_bytes\": %llu\n}\n", (unsigned long long)st->mem_bytes);
	close_store();
	tear_down();
	close(file);
	return 0;
}
