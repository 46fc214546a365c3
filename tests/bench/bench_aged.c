/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A store that is 80 % full and aged by random writes, on a model disk. Its cache, journal, shards
 * and rates are those of a larger store, divided by as much as its size; totals are multiplied by
 * that. Prints JSON; scripts/bench store --aged makes a table of it.
 *
 *   bench_aged GIB LARGER_GIB
 */
#include <stdio.h>
#include <stdlib.h>

#include "model_disk.h"
#include "engine/store/background.h"
#include "engine/store/table/pages.h"

#define GIB	     1073741824.0
#define DEPTH_MAX    32u
#define SNAPSHOTS    24u
#define SCRUB_HOURS  168u
#define DEFAULT_RATE (8u << 20) /* of scrub and defragmentation */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
uint32_t __wrap_crc32c_block(uint32_t shard, uint32_t block, uint64_t ver, const void *data);
uint64_t __wrap_parity_add_and_sum(uint8_t *parity, size_t piece, const void *buf, size_t len);

uint32_t __wrap_crc32c_block(uint32_t shard, uint32_t block, uint64_t ver, const void *data)
{
	return 1;
}

uint64_t __wrap_parity_add_and_sum(uint8_t *parity, size_t piece, const void *buf, size_t len)
{
	return 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

struct request {
	struct store_op op;
	struct store_block blocks[XBD_OP_BLOCKS];
};

static struct model_disk disk;
static struct store *st;
static struct background background;
static struct scrub_config scrub = {.first_ns = UINT64_MAX};
static struct request requests[DEPTH_MAX], *idle[DEPTH_MAX];
static uint32_t nidle, crcs[XBD_OP_BLOCKS];
static uint8_t data[XBD_OP_BLOCKS * FMT_PAGE] __attribute__((aligned(4096)));
static uint64_t full_bytes, scale, blocks, shard_blocks, version, rng = 1, defrag_rate;
static uint64_t cuts[SNAPSHOTS], hours;
static int result;

/* --- the store --- */

static void turn(void)
{
	uint64_t until_ns = disk.now_ns + NS_S;

	if (st->phase == PHASE_OPEN)
		background_tick(&background, disk.now_ns);
	store_kick(st);
	if (st->phase == PHASE_OPEN)
		until_ns = min_u64(until_ns, background_deadline(&background, disk.now_ns));
	if (st->phase != PHASE_OPEN || store_wants_kicks(st))
		until_ns = min_u64(until_ns, disk.now_ns + NS_MS);
	model_disk_step(&disk, until_ns);
}

static void note_end(void *ctx, int err)
{
	result = err;
}

static void await_call(void)
{
	for (result = 1; result == 1;) {
		store_kick(st);
		model_disk_step(&disk, disk.now_ns + NS_MS);
	}
	if (!result)
		return;
	fprintf(stderr, "bench_aged: %s\n", store_error_text(st));
	exit(1);
}

/* Also after a crash. */
static void open_store(void)
{
	model_disk_crash(&disk);
	store_free(st);
	background_free(&background);
	st = store_new(&disk.disk);
	XBD_ASSERT(st);
	store_set_table_cache(st, (256u << 20) / scale, (uint32_t)(DUE_MAX / scale));
	store_open(st, note_end, NULL);
	await_call();
	disk.data_at = st->super->data_at;
	result = background_init(&background, st, &scrub, defrag_rate);
	XBD_ASSERT(!result);
}

static void close_store(void)
{
	store_close(st, note_end, NULL);
	await_call();
}

static void settle(void)
{
	do
		turn();
	while (st->ios || store_wants_kicks(st));
}

static void restart(void)
{
	close_store();
	open_store();
	while (st->unverified)
		turn();
}

/* --- clients --- */

static void end_request(struct store_op *op)
{
	XBD_ASSERT(!op->res);
	idle[nidle++] = container_of(op, struct request, op);
}

static void await_depth(uint32_t depth)
{
	while (DEPTH_MAX - nidle > depth)
		turn();
}

static void submit(struct store_op op, uint32_t depth)
{
	struct request *r;

	await_depth(depth - 1);
	r = idle[--nidle];
	r->op = op;
	r->op.done = end_request;
	r->op.buf = data;
	if (op.kind == STORE_READ)
		r->op.blocks = r->blocks;
	store_submit(st, &r->op);
}

/* Requests of one block go to random places, larger ones in order. */
static void load(uint8_t kind, uint16_t size, uint64_t count, uint32_t depth)
{
	for (uint64_t i = 0; i < count; i++) {
		uint64_t at;

		rng = rng * 6364136223846793005ull + 1442695040888963407ull;
		at = size == 1 ? (rng >> 24) % blocks : i * size;
		submit((struct store_op){kind, .count = size,
					 .shard = (uint32_t)(at / shard_blocks),
					 .block = (uint32_t)(at % shard_blocks), .ver = ++version,
					 .crc = crcs},
		       depth);
	}
	await_depth(0);
}

static void for_all_shards(struct store_op op)
{
	for (; op.shard * shard_blocks < blocks; op.shard++)
		submit(op, DEPTH_MAX);
	await_depth(0);
}

/* 500 a second for 8 TiB. */
static uint64_t count_hourly_writes(void)
{
	return (disk.disk.size >> 20) * 500 * 3600 >> 23;
}

static void pass_hour(void)
{
	uint64_t *cut = &cuts[hours++ % SNAPSHOTS];

	if (*cut)
		for_all_shards((struct store_op){STORE_CUT, STORE_F_DROP, .cut = *cut});
	*cut = ++version;
	for_all_shards((struct store_op){STORE_CUT, .cut = *cut});
	for_all_shards((struct store_op){STORE_CUT, STORE_F_SEAL, .cut = *cut});
	settle();
	load(STORE_WRITE, 1, count_hourly_writes(), 4);
}

/* --- measurements --- */

static void print(const char *prefix, const char *name, double value)
{
	static const char *separator = "{";

	printf("%s\"%s%s\": %.3f", separator, prefix, name, value);
	separator = ", ";
}

static double scaled_seconds(uint64_t since_ns)
{
	return (double)((disk.now_ns - since_ns) * scale) / NS_S;
}

/* With as many changes in the journal as begin a checkpoint. */
static void measure_crash(const char *prefix)
{
	struct model_disk before;

	while (st->checkpoint.running)
		turn();
	while (!st->checkpoint.running)
		load(STORE_WRITE, 1, 256, DEPTH_MAX);
	before = disk;
	open_store();
	print(prefix, "read_gib",
	      (double)((disk.bytes[DISK_READ] - before.bytes[DISK_READ]) * scale) / GIB);
	print(prefix, "written_gib",
	      (double)((disk.bytes[DISK_WRITE] - before.bytes[DISK_WRITE]) * scale) / GIB);
	print(prefix, "seconds", scaled_seconds(before.now_ns));
	settle();
}

static void measure_stop(void)
{
	double worst = 0;

	for (uint64_t i = 0; i < 8; i++) {
		uint64_t since_ns;

		load(STORE_WRITE, 1, (DUE_MAX / scale) * i * i / 32 + 1, DEPTH_MAX);
		since_ns = disk.now_ns;
		close_store();
		worst = scaled_seconds(since_ns) > worst ? scaled_seconds(since_ns) : worst;
		open_store();
		settle();
	}
	print("", "stop_seconds", worst);
}

static void set_background(struct scrub_config config, uint64_t rate)
{
	scrub = config;
	defrag_rate = rate;
	restart();
}

/* The disk is as much slower as the store is smaller. */
static void measure_scrub(void)
{
	uint64_t began_ns = disk.now_ns, restart_ns = began_ns;

	model_disk_set_speed(&disk,
			     &(struct disk_speed){sata_speed.request_ns * scale,
						  max_u64(sata_speed.bytes_per_us / scale, 1)});
	set_background((struct scrub_config){DEFAULT_RATE / scale, SCRUB_HOURS * NS_HOUR,
					     .keeps_up = true},
		       0);
	while (!background.scrub.counters.passes) {
		turn();
		if (disk.now_ns - restart_ns < 24 * NS_HOUR)
			continue;
		restart();
		restart_ns = disk.now_ns;
	}
	print("", "scrub_hours", (double)(disk.now_ns - began_ns) / NS_HOUR);
}

static void measure_client(void)
{
	uint64_t took_ns[2];

	model_disk_set_speed(&disk, &hard_disk_speed);
	for (unsigned scrubs = 0; scrubs < 2; scrubs++) {
		set_background(
			(struct scrub_config){DEFAULT_RATE, .first_ns = scrubs ? 0 : UINT64_MAX},
			0);
		took_ns[scrubs] = disk.now_ns;
		load(STORE_READ, 1, 20000, 1);
		took_ns[scrubs] = disk.now_ns - took_ns[scrubs];
	}
	print("", "client_percent", 100.0 * (double)took_ns[0] / (double)took_ns[1]);
	model_disk_set_speed(&disk, &sata_speed);
}

/* Clients overwrite a twentieth, and read all. Defragmentation begins without credit. */
static void measure_defrag(void)
{
	set_background((struct scrub_config){.first_ns = UINT64_MAX}, UINT64_MAX);
	st->scatter.credit = 0;
	load(STORE_WRITE, 1, blocks / 20, DEPTH_MAX);
	load(STORE_READ, XBD_OP_BLOCKS, blocks / XBD_OP_BLOCKS, 4);
	while (background.defrag.busy || defrag_deadline(&background.defrag) != UINT64_MAX)
		turn();
	print("", "defrag_ratio", (double)st->counters.blocks_moved * 20 / (double)blocks);
	set_background(scrub, 0);
}

static void measure_snapshots(void)
{
	const double writes = (double)(SNAPSHOTS * count_hourly_writes());
	struct model_disk before;

	while (hours < SNAPSHOTS + SNAPSHOTS / 3)
		pass_hour();
	before = disk;
	for (uint32_t i = 0; i < SNAPSHOTS; i++)
		pass_hour();
	print("", "snapshot_reads", (double)(disk.ops[DISK_READ] - before.ops[DISK_READ]) / writes);
	print("", "snapshot_kib",
	      (double)(disk.bytes[DISK_WRITE] - before.bytes[DISK_WRITE]) / 1024 / writes);
}

static void measure_discards(const struct xbd_state *state)
{
	uint64_t nfree = st->slots.nfree, bytes = disk.bytes[DISK_DISCARD], written = 0;

	for (uint64_t w = 0; w < st->slots.words; w++)
		written += count_bits(st->slots.provisioned[w] & slots_get_used(st, w));
	for_all_shards((struct store_op){STORE_DROP, .state = state});
	settle();
	for (uint64_t w = 0; w < st->slots.words; w++)
		written -= count_bits(st->slots.provisioned[w]);
	XBD_ASSERT(disk.bytes[DISK_DISCARD] > bytes);
	print("", "discarded_percent", 100.0 * (double)written / (double)(st->slots.nfree - nfree));
}

static void make_store(const struct xbd_state *state)
{
	struct store_format_args args = {.uuid = {{1}}, .seed = 1};
	static struct fmt_super full;

	(void)layout_plan(full_bytes, &args, &full);
	args.journal_bytes = (uint64_t)full.journal_blocks * FMT_PAGE / scale;
	args.shards_max = 160;
	shard_blocks =
		max_u64(XBD_SHARD_BLOCKS_MAX / scale / (FMT_EXT_PAGES * FMT_ENTRIES_SHORT), 1) *
		FMT_EXT_PAGES * FMT_ENTRIES_SHORT;
	st = store_new(&disk.disk);
	XBD_ASSERT(st);
	store_format(st, &args, note_end, NULL);
	await_call();
	open_store();
	blocks = st->slots.count * 4 / 5 / XBD_OP_BLOCKS * XBD_OP_BLOCKS;
	for_all_shards((struct store_op){STORE_STATE, .state = state});
	load(STORE_WRITE, XBD_OP_BLOCKS, blocks / XBD_OP_BLOCKS, 8);
	load(STORE_WRITE, 1, blocks, DEPTH_MAX);
}

int main(int argc, char **argv)
{
	const struct xbd_state state = {.prom = 1};
	uint64_t gib = argc == 3 ? strtoull(argv[1], NULL, 10) : 0;

	full_bytes = argc == 3 ? strtoull(argv[2], NULL, 10) << 30 : 0;
	if (gib < 16 || gib > full_bytes >> 30 || full_bytes > 8ull << 40) {
		fprintf(stderr, "usage: bench_aged GIB LARGER_GIB, each from 16 to 8192\n");
		return 2;
	}
	scale = (full_bytes >> 30) / gib;
	model_disk_init(&disk, full_bytes / scale / FMT_PAGE * FMT_PAGE);
	for (; nidle < DEPTH_MAX; nidle++) {
		idle[nidle] = &requests[nidle];
		crcs[nidle] = 1;
	}
	make_store(&state);
	measure_crash("crash_");
	measure_stop();
	measure_scrub();
	measure_client();
	measure_defrag();
	measure_snapshots();
	measure_crash("crash_snapshots_");
	measure_discards(&state);
	printf("}\n");
	return 0;
}
