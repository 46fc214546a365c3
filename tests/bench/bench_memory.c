/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Peak memory of a store whose blocks are overwritten between snapshots, which are then deleted.
 * Prints JSON for scripts/bench store --snapshots.
 *
 *   bench_memory FILE SPAN_MIB WRITES CACHE_KIB SNAPSHOTS
 *
 * FILE, a sparse regular file, is overwritten. With 0 snapshots the same writes give the baseline.
 */
#include <sys/resource.h>

#include "load.h"

static void (*submit)(struct disk *disk, struct disk_op *op);

/* No data is read back, so all of it goes to one block after the store: the file stays small. */
static void submit_without_data(struct disk *d, struct disk_op *op)
{
	for (unsigned i = 0; i < QD; i++)
		if (op->kind == DISK_WRITE && op->buf == jobs[i].buf)
			op->offset = d->size - XBD_BLOCK_SIZE;
	submit(d, op);
}

static void discard_data(struct disk *d)
{
	d->size += XBD_BLOCK_SIZE;
	submit = d->submit;
	d->submit = submit_without_data;
}

static void change_cut(uint64_t blocks, uint64_t cut, uint8_t flags)
{
	change_shards(blocks, (struct store_op){.kind = STORE_CUT, .flags = flags, .cut = cut});
}

/* Returns the slots in use once the store has no more background work. */
static uint64_t settle(void)
{
	struct store_info info;

	st->checkpoint.wanted = true;
	while (st->checkpoint.wanted || st->ios || history_is_walking(st))
		turn(st->ios);
	store_info(st, &info);
	return info.slots - info.slots_free;
}

int main(int argc, char **argv)
{
	static uint64_t cuts[XBD_SHARD_CUTS_MAX];
	uint64_t blocks, writes, cache, count, held;
	struct rusage usage;

	if (argc != 6) {
		fprintf(stderr, "usage: bench_memory FILE SPAN_MIB WRITES CACHE_KIB SNAPSHOTS\n");
		return 2;
	}
	blocks = strtoull(argv[2], NULL, 0) << 8;
	writes = strtoull(argv[3], NULL, 0);
	cache = strtoull(argv[4], NULL, 0) << 10;
	count = strtoull(argv[5], NULL, 0);
	if (!blocks || !cache || writes < count || count > XBD_SHARD_CUTS_MAX)
		die("arguments", -EINVAL);
	set_up(argv[1], blocks, 0, cache);
	discard_data(io_disk_get(disk));
	do_phase(&(struct phase){"fill", true, blocks, writes, 1, false});
	rng = 1; /* the same blocks again */
	for (uint64_t i = 0; i < (count ?: 1); i++) {
		if (count)
			change_cut(blocks, cuts[i] = ++version, 0);
		do_phase(&(struct phase){"overwrite", true, blocks, writes / (count ?: 1), 0,
					 false});
	}
	held = settle();
	for (uint64_t i = 0; i < count; i++)
		change_cut(blocks, cuts[i], STORE_F_DROP);
	held -= settle();
	getrusage(RUSAGE_SELF, &usage);
	printf("{\"peak_mib\": %ld, \"freed_mib\": %lld}\n", usage.ru_maxrss >> 10,
	       (long long)held / 256);
	close_store();
	tear_down();
	return 0;
}
