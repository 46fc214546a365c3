/* SPDX-License-Identifier: BSD-2-Clause */
/* Background work beside clients and across restarts, on an aged store and in virtual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "rig.h"
#include "engine/store/background.h"
#include "engine/store/internal.h"

#define SHARD	 5u
#define QUEUED	 1024u
#define HARD_NS	 (5 * NS_MS) /* per request */
#define FLASH_NS (20 * NS_US)
#define WEEK_NS	 (168 * NS_HOUR)
#define RATE	 (8u << 20)

static const struct scrub_config no_scrub = {.first_ns = UINT64_MAX};

/* The disk serves one request after the other, each in `request_ns`. */
static struct world {
	struct rig rig;
	struct background background;
	struct scrub_config cfg;
	void (*submit)(struct disk *disk, struct disk_op *op);
	uint64_t request_ns, ends_ns[QUEUED], submitted, ended;
	uint64_t now_ns, uptime_ns; /* the node's clock is `uptime_ns`, and begins again at 0 */
	uint64_t discarded;	    /* blocks */
	uint64_t rng, ver;
	uint32_t blocks;
	bool has_client, client_waits;
	uint64_t client_reads;
} w;

static void submit_timed(struct disk *disk, struct disk_op *op)
{
	uint64_t start_ns =
		w.submitted > w.ended ? w.ends_ns[(w.submitted - 1) % QUEUED] : w.now_ns;

	assert_true(w.submitted - w.ended < QUEUED);
	w.ends_ns[w.submitted++ % QUEUED] = start_ns + w.request_ns;
	w.discarded += op->kind == DISK_DISCARD ? op->len / FMT_PAGE : 0;
	w.submit(disk, op);
}

static void handle_client_read(struct store_op *op)
{
	assert_int_equal(op->res, 0);
	w.client_waits = false;
	w.client_reads++;
}

static void submit_client_read(void)
{
	static uint8_t buf[FMT_PAGE] __attribute__((aligned(FMT_PAGE)));
	static struct store_block block;
	static struct store_op op;

	op = (struct store_op){.kind = STORE_READ,
			       .shard = SHARD + 1,
			       .count = 1,
			       .buf = buf,
			       .blocks = &block,
			       .done = handle_client_read};
	w.client_waits = true;
	store_submit(w.rig.st, &op);
}

/* One iteration of a node's loop. */
static void take_turn(uint64_t until_ns)
{
	uint64_t wait_ns = until_ns - w.now_ns, due_ns;

	if (w.has_client && !w.client_waits)
		submit_client_read();
	background_tick(&w.background, w.uptime_ns);
	store_kick(w.rig.st);
	due_ns = background_deadline(&w.background, w.uptime_ns);
	wait_ns = min_u64(wait_ns, max_u64(due_ns, w.uptime_ns + NS_US) - w.uptime_ns);
	if (store_wants_kicks(w.rig.st))
		wait_ns = min_u64(wait_ns, 10 * NS_MS);
	if (w.submitted > w.ended)
		wait_ns = min_u64(wait_ns, w.ends_ns[w.ended % QUEUED] - w.now_ns);
	w.now_ns += wait_ns;
	w.uptime_ns += wait_ns;
	while (w.submitted > w.ended && w.ends_ns[w.ended % QUEUED] <= w.now_ns) {
		w.ended++;
		assert_true(fakedisk_step(w.rig.fd));
	}
}

/* Until `is_done`, if given, or for so long. Returns the time that has passed. */
static uint64_t run(uint64_t ns, bool (*is_done)(void))
{
	struct disk *disk = fakedisk_get(w.rig.fd);
	uint64_t began_ns = w.now_ns;

	w.submitted = w.ended = w.client_reads = 0;
	disk->submit = submit_timed;
	while (w.now_ns < began_ns + ns && !(is_done && is_done()))
		take_turn(began_ns + ns);
	disk->submit = w.submit;
	rig_settle(&w.rig);
	return w.now_ns - began_ns;
}

static void start_node(void)
{
	w.uptime_ns = 0;
	w.cfg.epoch_ns = w.now_ns;
	assert_int_equal(background_init(&w.background, w.rig.st, &w.cfg, RATE), 0);
}

static void restart_node(bool crash)
{
	if (crash) {
		rig_crash(&w.rig);
	} else {
		assert_int_equal(rig_close(&w.rig), 0);
		assert_int_equal(rig_open(&w.rig), 0);
	}
	background_free(&w.background);
	start_node();
}

static void write_randomly(uint32_t count)
{
	while (count--)
		assert_int_equal(rig_write(&w.rig, SHARD,
					   (uint32_t)(fakedisk_rand(&w.rng) % w.blocks), 1,
					   ++w.ver),
				 0);
}

/* 60 % full, written in order, and then `rounds` times at random. */
static void make_store(uint64_t request_ns, uint32_t rounds, const struct scrub_config *cfg)
{
	struct rig_opts opts = rig_small;

	w = (struct world){
		.request_ns = request_ns, .now_ns = 1000 * WEEK_NS, .cfg = *cfg, .rng = 1};
	opts.disk.size = 96u << 20;
	opts.format.journal_bytes = 4u << 20;
	opts.disk.order = FAKEDISK_IN_ORDER;
	opts.disk.discard = opts.disk.thin = true;
	rig_init(&w.rig, &opts);
	fakedisk_get(w.rig.fd)->rotational = request_ns == HARD_NS;
	w.submit = fakedisk_get(w.rig.fd)->submit;
	w.blocks = (uint32_t)w.rig.st->slots.count * 6 / 10 / 64 * 64;
	assert_int_equal(rig_state(&w.rig, SHARD, 9), 0);
	assert_int_equal(rig_state(&w.rig, SHARD + 1, 9), 0);
	assert_int_equal(rig_write(&w.rig, SHARD + 1, 0, 1, ++w.ver), 0);
	for (uint32_t at = 0; at < w.blocks; at += CHUNK_BLOCKS)
		assert_int_equal(rig_write(&w.rig, SHARD, at, CHUNK_BLOCKS, ++w.ver), 0);
	write_randomly(rounds * w.blocks);
	rig_idle(&w.rig);
	start_node();
}

static int free_store(void **state)
{
	rig_free(&w.rig);
	background_free(&w.background);
	rig_cache = (struct rig_cache){0};
	return 0;
}

static bool has_passed(void)
{
	return w.background.scrub.counters.passes;
}

static bool has_freed_all(void)
{
	return !store_wants_kicks(w.rig.st) && !w.background.stepping;
}

static void assert_client_share(uint64_t ns)
{
	assert_in_range(w.client_reads * w.request_ns * 100 / ns, 70, 100);
}

static void clients_keep_most_of_a_hard_disk_beside_scrub_and_defragmentation(void **state)
{
	make_store(HARD_NS, 1, &(struct scrub_config){.rate = RATE});
	w.has_client = true;
	assert_client_share(run(60 * NS_S, NULL));
	assert_true(w.background.scrub.counters.blocks > 0);
	assert_true(w.rig.st->counters.blocks_moved > 0);
}

static void an_idle_disk_is_scrubbed_without_pauses(void **state)
{
	uint64_t ns;

	make_store(HARD_NS, 1, &(struct scrub_config){.rate = RATE});
	ns = run(NS_HOUR, has_passed);
	assert_true(has_passed());
	assert_in_range(w.ended * HARD_NS * 100 / ns, 90, 100);
}

static void clients_keep_most_of_a_disk_beside_deletion_and_discards(void **state)
{
	rig_cache = (struct rig_cache){.pages = 32, .deltas = 4096};
	make_store(HARD_NS, 1, &no_scrub);
	assert_int_equal(rig_drop(&w.rig, SHARD, 10), 0);
	w.has_client = true;
	assert_client_share(run(NS_HOUR, has_freed_all));
	assert_true(has_freed_all());
	assert_true(w.discarded >= w.blocks * 9 / 10);
}

static bool has_walked(void)
{
	return !history_is_walking(w.rig.st);
}

static void clients_keep_most_of_a_disk_beside_expiry(void **state)
{
	uint64_t cut, nfree;

	rig_cache = (struct rig_cache){.pages = 16, .deltas = 4096};
	make_store(HARD_NS, 0, &no_scrub);
	assert_int_equal(rig_cut(&w.rig, SHARD, cut = ++w.ver, 0), 0);
	write_randomly(w.blocks / 8);
	restart_node(false);
	run(NS_HOUR, has_freed_all);
	nfree = w.rig.st->slots.nfree;
	assert_int_equal(rig_cut(&w.rig, SHARD, cut, STORE_F_DROP), 0);
	w.has_client = true;
	assert_client_share(run(NS_HOUR, has_walked));
	run(NS_HOUR, has_freed_all);
	assert_true(w.rig.st->slots.nfree >= nfree + w.blocks / 10);
}

static void a_nearly_full_store_frees_slots_without_the_budget(void **state)
{
	make_store(HARD_NS, 0, &no_scrub);
	for (uint32_t at = w.blocks; !rig_write(&w.rig, SHARD, at, CHUNK_BLOCKS, ++w.ver);)
		at += CHUNK_BLOCKS;
	assert_int_equal(rig_drop(&w.rig, SHARD, 10), 0);
	rig_settle(&w.rig); /* no tick */
	assert_true(store_free_space(w.rig.st) > 0);
}

/* A pass takes about 50 s. */
static void scrub_with_restarts(bool crash)
{
	uint64_t blocks = 0;

	make_store(FLASH_NS, 0, &(struct scrub_config){.rate = 1u << 20, .every_ns = WEEK_NS});
	for (unsigned starts = 0; run(10 * NS_S, has_passed), !has_passed(); starts++) {
		assert_true(starts < 10);
		blocks += w.background.scrub.counters.blocks;
		restart_node(crash);
	}
	blocks += w.background.scrub.counters.blocks;
	assert_in_range(blocks, w.blocks + 1, crash ? 2 * w.blocks : w.blocks + w.blocks / 20);
}

static void a_pass_continues_after_a_shutdown(void **state)
{
	scrub_with_restarts(false);
}

static void a_pass_continues_after_a_crash(void **state)
{
	scrub_with_restarts(true);
}

static void a_restart_keeps_the_schedule_and_the_time_of_the_last_pass(void **state)
{
	uint64_t began_ns, ended_ns;

	make_store(FLASH_NS, 0, &(struct scrub_config){.rate = RATE, .every_ns = WEEK_NS});
	began_ns = w.now_ns;
	run(NS_HOUR, NULL);
	ended_ns = w.background.scrub.pass.ended_ns;
	assert_in_range(ended_ns, began_ns + NS_S, began_ns + 60 * NS_S);
	restart_node(true);
	assert_int_equal(w.background.scrub.pass.ended_ns, ended_ns);
	run(began_ns + WEEK_NS - NS_S - w.now_ns, NULL);
	assert_int_equal(w.background.scrub.counters.blocks, 0);
	run(NS_HOUR, NULL);
	assert_int_equal(w.background.scrub.counters.passes, 1);
}

static void restarts_do_not_postpone_the_first_pass(void **state)
{
	make_store(
		FLASH_NS, 0,
		&(struct scrub_config){.rate = RATE, .every_ns = WEEK_NS, .first_ns = 600 * NS_S});
	for (unsigned starts = 0; run(250 * NS_S, has_passed), !has_passed(); starts++) {
		assert_true(starts < 2);
		restart_node(false);
	}
}

static void a_clock_that_was_set_back_does_not_stop_the_scrub(void **state)
{
	make_store(FLASH_NS, 0, &(struct scrub_config){.rate = RATE, .every_ns = WEEK_NS});
	run(NS_HOUR, NULL);
	w.now_ns -= 500 * WEEK_NS;
	restart_node(false);
	run(WEEK_NS + NS_HOUR, has_passed);
	assert_true(has_passed());
}

static void the_rate_follows_from_the_data_and_makes_up_for_downtime(void **state)
{
	uint64_t began_ns;

	make_store(FLASH_NS, 1,
		   &(struct scrub_config){.rate = 1024, .every_ns = NS_HOUR, .keeps_up = true});
	began_ns = w.now_ns;
	run(NS_HOUR / 4, NULL);
	assert_in_range(scrub_percent(&w.background.scrub), 25, 40);
	w.now_ns += NS_HOUR / 4;
	restart_node(false);
	run(NS_HOUR, has_passed);
	assert_in_range(w.background.scrub.pass.ended_ns - began_ns, NS_HOUR * 2 / 3,
			NS_HOUR * 4 / 5);
}

static void a_pass_at_too_low_a_fixed_rate_is_overdue_until_it_ends(void **state)
{
	const struct scrub *s = &w.background.scrub;

	make_store(FLASH_NS, 0, &(struct scrub_config){.rate = 8192, .every_ns = NS_HOUR});
	run(NS_HOUR, NULL);
	assert_int_equal(scrub_overdue_ns(s, w.uptime_ns), 0);
	restart_node(true);
	run(NS_S, NULL);
	assert_int_equal(scrub_overdue_ns(s, w.uptime_ns), NS_HOUR + NS_S);
	run(WEEK_NS, has_passed);
	assert_int_equal(scrub_overdue_ns(s, w.uptime_ns), 0);
}

static void trim(uint32_t blocks)
{
	for (uint32_t at = 0; at < blocks; at += 64)
		assert_int_equal(rig_zero(&w.rig, SHARD, at, 64, ++w.ver, STORE_F_TRIM), 0);
}

static void trimmed_space_of_an_aged_store_is_discarded_in_long_runs(void **state)
{
	const struct slots *s;

	make_store(FLASH_NS, 1, &no_scrub);
	s = &w.rig.st->slots;
	trim(w.blocks);
	run(NS_HOUR, has_freed_all);
	assert_true(w.discarded >= w.blocks);
	assert_true(fakedisk_stats(w.rig.fd)->discards < w.blocks / 256);
	for (uint64_t at = s->count - SLOTS_READY + 1; at <= s->count; at++)
		assert_true(slots_is_provisioned(w.rig.st, s->before + at));
}

static void scattered_trims_are_discarded_and_the_other_blocks_are_kept(void **state)
{
	struct store_block b;

	make_store(FLASH_NS, 1, &no_scrub);
	trim(w.blocks / 2);
	run(NS_HOUR, has_freed_all);
	assert_true(w.discarded >= w.blocks / 2);
	for (uint32_t at = w.blocks / 2; at < w.blocks; at++) {
		assert_int_equal(rig_read(&w.rig, SHARD, at, &b), 0);
		assert_int_equal(b.flags, 0);
	}
}

static void discards_continue_after_a_shutdown_and_are_not_repeated(void **state)
{
	make_store(FLASH_NS, 1, &no_scrub);
	trim(w.blocks);
	restart_node(false);
	run(NS_HOUR, has_freed_all);
	assert_true(w.discarded >= w.blocks);
	restart_node(false);
	assert_false(discard_is_pending(w.rig.st));
}

static bool has_defragmented(void)
{
	return !w.background.stepping && defrag_deadline(&w.background.defrag) == UINT64_MAX;
}

static void read_all_and_defragment(void)
{
	static uint8_t buf[CHUNK_BLOCKS * FMT_PAGE] __attribute__((aligned(FMT_PAGE)));
	struct store_block b[CHUNK_BLOCKS];
	struct store_op op = {
		.kind = STORE_READ, .shard = SHARD, .count = CHUNK_BLOCKS, .buf = buf, .blocks = b};

	for (; op.block < w.blocks; op.block += CHUNK_BLOCKS)
		assert_int_equal(rig_do(&w.rig, &op), 0);
	run(NS_HOUR, has_defragmented);
}

static void flash_is_rewritten_only_for_readers_and_no_more_than_clients_wrote(void **state)
{
	make_store(FLASH_NS, 0, &(struct scrub_config){.rate = RATE, .every_ns = WEEK_NS});
	write_randomly(w.blocks / 20);
	run(NS_HOUR, NULL);
	assert_true(has_passed());
	assert_int_equal(w.rig.st->counters.blocks_moved, 0);
	restart_node(false);
	read_all_and_defragment();
	read_all_and_defragment();
	assert_in_range(w.rig.st->counters.blocks_moved, w.blocks / 20 - CHUNK_BLOCKS,
			w.blocks / 20 + 1);
}

#define TEST(f) cmocka_unit_test_teardown(f, free_store)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(clients_keep_most_of_a_hard_disk_beside_scrub_and_defragmentation),
		TEST(an_idle_disk_is_scrubbed_without_pauses),
		TEST(clients_keep_most_of_a_disk_beside_deletion_and_discards),
		TEST(clients_keep_most_of_a_disk_beside_expiry),
		TEST(a_nearly_full_store_frees_slots_without_the_budget),
		TEST(a_pass_continues_after_a_shutdown),
		TEST(a_pass_continues_after_a_crash),
		TEST(a_restart_keeps_the_schedule_and_the_time_of_the_last_pass),
		TEST(restarts_do_not_postpone_the_first_pass),
		TEST(a_clock_that_was_set_back_does_not_stop_the_scrub),
		TEST(the_rate_follows_from_the_data_and_makes_up_for_downtime),
		TEST(a_pass_at_too_low_a_fixed_rate_is_overdue_until_it_ends),
		TEST(trimmed_space_of_an_aged_store_is_discarded_in_long_runs),
		TEST(scattered_trims_are_discarded_and_the_other_blocks_are_kept),
		TEST(discards_continue_after_a_shutdown_and_are_not_repeated),
		TEST(flash_is_rewritten_only_for_readers_and_no_more_than_clients_wrote),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
