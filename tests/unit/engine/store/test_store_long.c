/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Stores with more slots than format 2 has numbers for. What a power cut leaves of them is tried by
 * the random tests, where every other store has long slot numbers (trial.c).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "rig.h"
#include "engine/store/internal.h"

#define TIB (1ull << 40)
#ifdef __SANITIZE_ADDRESS__ /* it has a byte for each eight */
#define LARGEST (9 * TIB)
#else
#define LARGEST (64 * TIB)
#endif

static void ended(void *ctx, int err)
{
	*(int *)ctx = err;
}

/* --- the two parts of a slot number --- */

static void expect_kept(const struct fmt_super *sb, uint64_t slot)
{
	static struct fmt_table t;
	const struct entry e = {slot, 7, 9}, other = {1, 2, 3};
	uint32_t last = fmt_entries(sb) - 1;
	struct entry got;

	entry_set(sb, &t, last, &e);
	entry_set(sb, &t, last - 1, &other);
	got = entry_get(sb, &t, last);
	assert_int_equal(got.slot, slot);
	assert_int_equal(got.crc, 7);
	assert_int_equal(got.ver, 9);
}

static void an_entry_keeps_every_slot_number(void **state)
{
	const struct fmt_super old = {.version = FMT_VERSION}, new = {.version = FMT_VERSION_LONG};

	(void)state;
	for (uint64_t slot = 1; slot <= FMT_SLOTS_MAX_LONG; slot = slot * 2 - slot / 3 + 1) {
		expect_kept(&new, slot);
		expect_kept(&new, slot | SLOT_BAD);
		expect_kept(slot < FMT_SLOTS_MAX ? &old : &new, slot);
	}
	for (uint64_t high = 1; high <= 16; high++)
		for (uint64_t at = 0; at < 5; at++)
			expect_kept(&new, high * FMT_SLOT_LOWS - 2 + at);
	expect_kept(&old, SLOT_TRIM);
	expect_kept(&new, SLOT_TRIM);
	expect_kept(&new, SLOT_NONE | SLOT_BAD);
}

static void a_record_keeps_every_slot_number(void **state)
{
	(void)state;
	for (uint64_t high = 0; high <= 16; high++)
		for (uint64_t at = high ? 0 : 3; at < 5; at++) {
			struct fmt_record rec = {.type = REC_WRITE};
			uint64_t slot = high * FMT_SLOT_LOWS - 2 + at;

			record_set_slot(&rec, slot);
			assert_int_equal(record_slot(&rec), slot);
		}
	/* what a record without data says of itself is no slot */
	assert_int_equal(record_slot(&(struct fmt_record){.flags = STORE_F_ZERO | STORE_F_TRIM}),
			 0);
}

static void an_unknown_format_is_named(void **state)
{
	struct rig rig;
	struct fmt_super sb;
	struct store *st;
	int err = 1;

	(void)state;
	rig_init(&rig, &rig_small);
	sb = *rig.st->super;
	assert_int_equal(rig_close(&rig), 0);
	sb.version = 10;
	page_seal(&sb, &sb, FMT_SUPER_MAGIC);
	for (uint32_t i = 0; i < FMT_SUPER_COPIES; i++)
		fakedisk_poke(rig.fd, super_offset(sb.bytes, i), &sb, sizeof(sb));
	st = rig_new_store(rig.fd);
	store_open(st, ended, &err);
	fakedisk_run(rig.fd);
	assert_int_equal(err, -XBD_EFORMAT);
	assert_non_null(strstr(store_error_text(st), "format 10; this version of xbd supports"));
	store_free(st);
	fakedisk_free(rig.fd);
}

/* --- what disks of all sizes get --- */

/* The layout of a disk of so many bytes. */
static struct fmt_super plan(uint64_t bytes)
{
	static const struct store_format_args args;
	struct fmt_super sb;

	assert_int_equal(layout_plan(bytes, &args, &sb), 0);
	assert_int_equal(layout_check(&sb, bytes), 0);
	assert_int_equal(layout_check(&sb, bytes - 4096), -XBD_ETOOSMALL);
	return sb;
}

/* What is left for data is nearly all of the disk, up to the largest one. */
static void disks_up_to_128_tib_are_used_whole(void **state)
{
	const uint64_t gib = TIB >> 10;

	(void)state;
	for (uint64_t bytes = gib; bytes <= 128 * TIB; bytes += bytes / 7) {
		struct fmt_super sb = plan(bytes);
		uint64_t data = fmt_slots(&sb) * FMT_PAGE;

		assert_true(data > bytes / 100 * (bytes < 64 * gib ? 93 : 98));
		assert_true(sb.extents * (uint64_t)fmt_ext_blocks(&sb) > fmt_slots(&sb));
		assert_true(sb.spare * (uint64_t)FMT_PAGE <= 256 * gib);
	}
	assert_int_equal(plan(200 * TIB).slots_long, FMT_SLOTS_MAX_LONG);
}

/* Up to 256 GiB it is what the first release made. */
static void the_journal_grows_with_the_tables(void **state)
{
	const uint32_t mib = (1u << 20) / FMT_PAGE;

	(void)state;
	assert_int_equal(plan(TIB / 1024).journal_blocks, 16 * mib);
	assert_int_equal(plan(TIB / 64).journal_blocks, 256 * mib);
	assert_int_equal(plan(TIB / 4).journal_blocks, 256 * mib);
	assert_int_equal(plan(TIB / 2).journal_blocks, 512 * mib);
	assert_int_equal(plan(TIB).journal_blocks, 1024 * mib);
	assert_int_equal(plan(64 * TIB).journal_blocks, 1024 * mib);
}

/* Older versions open what they could make; all else they refuse by its number. */
static void only_disks_over_8_tib_get_the_new_format(void **state)
{
	const uint64_t gib = TIB >> 10;
	struct fmt_super sb = plan(8 * TIB);

	(void)state;
	assert_int_equal(sb.version, 6);
	assert_int_equal(sb.slots_long | sb.slots_before, 0);
	assert_int_equal(sb.shards_max, 4096);
	sb = plan(8 * TIB + 128 * gib);
	assert_int_equal(sb.version, 7);
	assert_int_equal(sb.slots, 0);
	assert_int_equal(plan(30 * TIB).shards_max, 30 * 512);
	assert_int_equal(plan(128 * TIB).shards_max, XBD_SHARDS_MAX);
}

/* Most of the disk was never written, so its free slots are not looked at one by one. */
static void each_slot_of_full_storage_is_tried_once(void **state)
{
	struct rig_opts opts = rig_small;
	struct slot_range got[1024];
	uint64_t nfree, cursor = 0;
	struct rig rig;
	unsigned n = 0;

	(void)state;
	opts.disk.size = 200u << 20;
	opts.format.slots_before = FMT_SLOT_LOWS;
	rig_init(&rig, &opts);
	assert_int_equal(rig_state(&rig, 5, 1), 0);
	assert_int_equal(rig_write(&rig, 5, 0, 20, 1), 0);
	nfree = rig.st->slots.nfree;
	thin_set_full(rig.st);
	assert_int_equal(rig.st->slots.nfree, 0);
	while ((got[n].count = slots_hold_aside(rig.st, &cursor, 256, &got[n].slot)))
		assert_in_range(++n, 1, 1023);
	assert_int_equal(rig.st->slots.held, nfree);
	while (n--)
		slots_release(rig.st, got[n].slot, got[n].count);
	assert_int_equal(rig.st->slots.nfree, 0);
	thin_set_not_full(rig.st);
	assert_int_equal(rig.st->slots.nfree, nfree);
	rig_free(&rig);
}

#define LEFT 5u

/* All other slots are in use. */
static void the_last_free_slots_are_found_in_turn(void **state)
{
	static const struct {
		uint64_t last;
		uint32_t count;
	} left[LEFT] = {{41000, 1}, {20481, 3}, {4095, 1}, {64, 2}, {1, 1}};
	struct rig_opts opts = rig_small;
	uint64_t cursor = 0, slot, at;
	struct rig rig;

	(void)state;
	opts.disk.size = 200u << 20;
	rig_init(&rig, &opts);
	at = rig.st->slots.count;
	for (unsigned i = 0; i < LEFT; at = left[i].last - left[i].count, i++)
		slots_hold(rig.st, rig.st->slots.before + left[i].last + 1,
			   (uint32_t)(at - left[i].last));
	for (unsigned i = 0; i < LEFT; i++) {
		assert_int_equal(slots_hold_last(rig.st, &cursor, 256, &slot), left[i].count);
		assert_int_equal(slot - rig.st->slots.before, left[i].last + 1 - left[i].count);
	}
	assert_int_equal(slots_hold_last(rig.st, &cursor, 256, &slot), 0);
	assert_int_equal(rig.st->slots.nfree, 0);
	rig_free(&rig);
}

/* --- a large disk in little memory: only what was written takes some --- */

#define PLACES (1u << 16)

struct sparse {
	struct disk disk;
	struct disk_op *ops, **last;
	struct page {
		uint64_t number; /* + 1 */
		uint8_t *data;
	} page[PLACES];
	uint64_t highest; /* byte written */
};

static struct page *page_at(struct sparse *d, uint64_t number)
{
	uint64_t i = number * 0x9e3779b97f4a7c15ull >> 48;

	while (d->page[i].number && d->page[i].number != number + 1)
		i = (i + 1) % PLACES;
	return &d->page[i];
}

static void transfer(struct sparse *d, const struct disk_op *op)
{
	static const uint8_t zeroes[FMT_PAGE];

	for (uint64_t at = 0; at < op->len; at += FMT_PAGE) {
		uint8_t *buf = (uint8_t *)op->buf + at;
		struct page *p = page_at(d, (op->offset + at) / FMT_PAGE);

		if (op->kind == DISK_READ && p->number)
			memcpy(buf, p->data, FMT_PAGE);
		else if (op->kind == DISK_READ)
			memset(buf, 0, FMT_PAGE);
		if (op->kind != DISK_WRITE || (!p->number && !memcmp(buf, zeroes, FMT_PAGE)))
			continue;
		p->number = (op->offset + at) / FMT_PAGE + 1;
		p->data = p->data ? p->data : malloc(FMT_PAGE);
		memcpy(p->data, buf, FMT_PAGE);
		if (op->offset + at > d->highest && op->offset + at + FMT_PAGE < d->disk.size)
			d->highest = op->offset + at;
	}
}

static void submit(struct disk *disk, struct disk_op *op)
{
	struct sparse *d = (struct sparse *)disk;

	assert_true(op->offset + op->len <= disk->size);
	op->next = NULL;
	*d->last = op;
	d->last = &op->next;
}

static bool step(struct sparse *d)
{
	struct disk_op *op = d->ops;

	if (!op)
		return false;
	d->ops = op->next;
	if (!d->ops)
		d->last = &d->ops;
	transfer(d, op);
	op->res = 0;
	op->done(op);
	return true;
}

static void op_ended(struct store_op *op)
{
	*(int *)op->owner = op->res;
}

static void run(struct sparse *d, struct store *st, const int *err)
{
	while (*err == 1) {
		store_kick(st);
		step(d);
	}
	assert_int_equal(*err, 0);
}

static struct store *open_with_cache(struct sparse *d, uint64_t bytes)
{
	struct store *st = store_new(&d->disk);
	int err = 1;

	store_set_table_cache(st, bytes, 64);
	store_open(st, ended, &err);
	while (step(d))
		;
	assert_int_equal(err, 0);
	return st;
}

static struct store *open_sparse(struct sparse *d)
{
	return open_with_cache(d, 1 << 20);
}

static void use(struct sparse *d, struct store *st, struct store_op op)
{
	int err = 1;

	op.owner = &err;
	op.done = op_ended;
	store_submit(st, &op);
	run(d, st, &err);
}

static void write_block(struct sparse *d, struct store *st, uint32_t block, uint64_t ver)
{
	static uint8_t buf[FMT_PAGE] __attribute__((aligned(4096)));
	uint32_t crc;

	fill(buf, 5, block, ver);
	crc = crc32c_block(5, block, ver, buf);
	use(d, st,
	    (struct store_op){.kind = STORE_WRITE,
			      .shard = 5,
			      .block = block,
			      .count = 1,
			      .ver = ver,
			      .buf = buf,
			      .crc = &crc});
}

static void expect_block(struct sparse *d, struct store *st, uint32_t block, uint64_t ver)
{
	static uint8_t buf[FMT_PAGE] __attribute__((aligned(4096)));
	struct store_block b;

	use(d, st,
	    (struct store_op){.kind = STORE_READ,
			      .shard = 5,
			      .block = block,
			      .count = 1,
			      .buf = buf,
			      .blocks = &b});
	assert_int_equal(b.ver, ver);
	assert_true(filled(buf, 5, block, ver));
}

static void free_sparse(struct sparse *d)
{
	for (uint32_t i = 0; i < PLACES; i++)
		free(d->page[i].data);
	free(d);
}

static void a_disk_of_64_tib_is_used_from_end_to_end(void **state)
{
	const struct store_format_args args = {
		.uuid = {{1}}, .seed = 7, .shards_max = 8, .journal_bytes = 1 << 20};
	struct sparse *d = calloc(1, sizeof(*d));
	struct xbd_state s = {.prom = 1};
	struct store *st;
	int err = 1;

	(void)state;
	d->disk = (struct disk){.submit = submit, .size = LARGEST, .block_size = 4096};
	d->last = &d->ops;
	st = store_new(&d->disk);
	store_format(st, &args, ended, &err);
	run(d, st, &err);
	store_free(st);

	st = open_sparse(d);
	assert_int_equal(st->super->version, FMT_VERSION_LONG + FMT_VERSION_TAGGED);
	use(d, st, (struct store_op){.kind = STORE_STATE, .shard = 5, .state = &s});
	write_block(d, st, 0, 10);
	st->slots.cursor = st->slots.count; /* where a store goes on that wrote 64 TiB */
	write_block(d, st, XBD_SHARD_BLOCKS_MAX - 1, 11);
	assert_int_equal(d->highest, st->super->data_at + (st->slots.count - 1) * FMT_PAGE);
	assert_true(d->highest > LARGEST - (1 << 20));
	write_block(d, st, 0, 12); /* the next one is at the begin again */
	store_free(st);		   /* the power fails */

	st = open_sparse(d);
	expect_block(d, st, 0, 12);
	expect_block(d, st, XBD_SHARD_BLOCKS_MAX - 1, 11);
	assert_int_equal(st->slots.count - st->slots.nfree, 2);
	err = 1;
	store_close(st, ended, &err);
	run(d, st, &err);
	store_free(st);

	st = open_sparse(d);
	expect_block(d, st, XBD_SHARD_BLOCKS_MAX - 1, 11);
	store_free(st);
	free_sparse(d);
}

/* Otherwise each start would read all tables, however many the cache holds. */
static void a_large_store_saves_a_summary_even_if_its_cache_holds_all_tables(void **state)
{
	const struct store_format_args args = {
		.uuid = {{1}}, .seed = 7, .shards_max = 8, .journal_bytes = 1 << 20};
	struct sparse *d = calloc(1, sizeof(*d));
	struct xbd_state s = {.prom = 1};
	struct store *st;
	int err = 1;

	d->disk = (struct disk){.submit = submit, .size = 128ull << 30, .block_size = 4096};
	d->last = &d->ops;
	st = store_new(&d->disk);
	store_format(st, &args, ended, &err);
	run(d, st, &err);
	store_free(st);

	st = open_with_cache(d, 4ull << 30);
	use(d, st, (struct store_op){.kind = STORE_STATE, .shard = 5, .state = &s});
	write_block(d, st, 0, 10);
	err = 1;
	store_close(st, ended, &err);
	run(d, st, &err);
	store_free(st);

	st = open_with_cache(d, 4ull << 30);
	assert_true(st->recovery.summary);
	expect_block(d, st, 0, 10);
	store_free(st);
	free_sparse(d);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_entry_keeps_every_slot_number),
		cmocka_unit_test(a_record_keeps_every_slot_number),
		cmocka_unit_test(an_unknown_format_is_named),
		cmocka_unit_test(disks_up_to_128_tib_are_used_whole),
		cmocka_unit_test(the_journal_grows_with_the_tables),
		cmocka_unit_test(only_disks_over_8_tib_get_the_new_format),
		cmocka_unit_test(each_slot_of_full_storage_is_tried_once),
		cmocka_unit_test(the_last_free_slots_are_found_in_turn),
		cmocka_unit_test(a_disk_of_64_tib_is_used_from_end_to_end),
		cmocka_unit_test(a_large_store_saves_a_summary_even_if_its_cache_holds_all_tables),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
