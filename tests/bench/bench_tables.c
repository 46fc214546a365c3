/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What the block tables of a store cost that has memory for a part of them. Random 4 KiB writes go
 * all over the volume, then reads of what was written, then both in a part of it whose tables fit
 * into memory; then the store is closed and opened again. Prints JSON; scripts/bench store makes a
 * table of it.
 *
 *   bench_tables FILE SPAN_MIB WRITES CACHE_KIB HOT_MIB
 *
 * The journal is as small beside the volume as that of a store of 8 TiB, so that few writes show
 * how often its checkpoints come.
 *
 * FILE is overwritten; it may be sparse and larger than the disk that it lies on.
 */
#include "load.h"

int main(int argc, char **argv)
{
	uint64_t blocks, writes, cache, hot;
	struct store_info info;
	double took;

	if (argc != 6) {
		fprintf(stderr, "usage: bench_tables FILE SPAN_MIB WRITES CACHE_KIB HOT_MIB\n");
		return 2;
	}
	blocks = strtoull(argv[2], NULL, 0) << 8;
	writes = strtoull(argv[3], NULL, 0);
	cache = strtoull(argv[4], NULL, 0) << 10;
	hot = strtoull(argv[5], NULL, 0) << 8;
	if (!blocks || !writes || !cache || !hot || hot > blocks)
		die("arguments", -EINVAL);
	set_up(argv[1], blocks, blocks * XBD_BLOCK_SIZE / JOURNAL_PART, cache);
	printf("{\n");
	run(&(struct phase){"spread_writes", true, blocks, writes, 1, true});
	run(&(struct phase){"more_writes", true, blocks, writes, 2, true});
	run(&(struct phase){"spread_reads", false, blocks, writes / 4, 1, true});
	run(&(struct phase){"hot_begin", true, hot, writes / 4, 3, true});
	run(&(struct phase){"hot_writes", true, hot, writes / 2, 4, true});
	run(&(struct phase){"hot_reads", false, hot, writes / 2, 4, true});
	close_store();
	took = open_store(cache);
	store_info(st, &info);
	printf(" \"open_seconds\": %.3f,\n \"table_mib\": %u,\n \"mem_bytes\": %llu\n}\n", took,
	       info.recovery.table_extents, (unsigned long long)info.mem_bytes);
	close_store();
	tear_down();
	return 0;
}
