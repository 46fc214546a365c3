/* SPDX-License-Identifier: BSD-2-Clause */
/* The handover, with a coordinator whose facts the test sets. tests/sim has the real one. */
#include "base/time.h"
#include "volume/handover.h"

#include "../engine/block/fixture.h"

#define EPOCH 5u

static struct co {
	bool is_serving, is_fenced, has_begun, is_overwritten, is_borrowed, is_recalled,
		must_vacate;
	enum co_handover request;
	uint32_t last_written;
	uint64_t foreign_write_at;
	struct co_standby_config cfg;
	unsigned configurations, checks;
} co;

static struct handover h;
static bool is_mapped, is_shared;
static const struct blk_request change = {.op = BLK_ZERO, .len = XBD_BLOCK_SIZE};

#define FACT(type, name, value, ...)                                                               \
	type name(const struct co *c, ##__VA_ARGS__)                                               \
	{                                                                                          \
		return value;                                                                      \
	}

FACT(bool, co_is_serving, c->is_serving)
FACT(bool, co_has_quorum, c->is_serving)
FACT(bool, co_is_fenced, c->is_fenced)
FACT(bool, co_has_begun_opening, c->has_begun)
FACT(bool, co_standby_is_overwritten, c->is_overwritten)
FACT(bool, co_is_borrowed, c->is_borrowed)
FACT(enum co_handover, co_handover_state, c->request)
FACT(uint32_t, co_next_hold_ms, 0)
FACT(uint32_t, co_last_written, c->last_written, uint32_t index)
FACT(uint64_t, co_foreign_write_at, c->foreign_write_at)
FACT(bool, co_is_recalled, c->is_recalled, uint64_t now_ns)
FACT(bool, co_is_asked_to_vacate, c->must_vacate, uint64_t now_ns)
FACT(bool, co_is_wanted_if_unused, false, uint64_t now_ns)
FACT(bool, co_is_stranded_and_wanted, false, uint64_t now_ns)

bool co_shard_status(const struct co *c, uint32_t index, struct co_shard_status *out)
{
	out->served_epoch = EPOCH;
	return !index;
}

void co_standby_configure(struct co *c, const struct co_standby_config *cfg)
{
	c->cfg = *cfg;
	c->configurations++;
}

void co_stand_by(struct co *c, uint64_t now_ns, const struct co_standby_config *cfg)
{
	c->cfg = *cfg;
}

void co_standby_set_wanted(struct co *c, bool wanted)
{
}

void co_standby_check_again(struct co *c)
{
	c->checks++;
}

void co_abandon(struct co *c)
{
	c->is_fenced = true;
}

static bool is_pinned(void *ctx)
{
	return is_mapped;
}

static bool has_device(void *ctx)
{
	return false;
}

static bool has_shared_device(void *ctx)
{
	return is_shared;
}

static int set_up_handover(void **state)
{
	int err = set_up(state);

	co = (struct co){0};
	is_mapped = is_shared = false;
	blk.history.volume.b[0] = 1;
	handover_init(&h, &blk, &(struct handover_hooks){is_pinned, has_device, has_shared_device},
		      true);
	return err;
}

static int tear_down_handover(void **state)
{
	blk_resume(&blk);
	settle();
	blk_channel_close(&a.channel);
	blk_channel_close(&b.channel);
	handover_free(&h);
	return tear_down(state);
}

static enum handover_event step(void)
{
	return handover_step(&h, &co, &(struct handover_wishes){0});
}

static void stand_by(void)
{
	co = (struct co){0};
	handover_stand_by(&h, &co, memory.now_ns, &(struct handover_terms){.may_ask = true});
}

static void acquire(bool is_borrowed)
{
	co.is_serving = co.has_begun = true;
	co.is_borrowed = is_borrowed;
	assert_int_equal(step(), HANDOVER_ACQUIRED);
}

static void borrow(void)
{
	stand_by();
	acquire(true);
}

static void adopt_writer(struct null_client *c, uint32_t epoch)
{
	struct writer_record *r = writer_new(&blk.history.volume, 1);

	r->epoch[0] = epoch;
	blk_channel_adopt_writer(&c->channel, r);
	free(r);
}

static void a_paused_standby_neither_asks_nor_takes(void **state)
{
	stand_by();
	assert_true(co.cfg.may_ask && !co.cfg.only_watches);
	handover_pause(&h, &co, true);
	assert_true(!co.cfg.may_ask && co.cfg.only_watches);
	co.is_serving = true;
	assert_int_equal(step(), HANDOVER_NOTHING);
	handover_pause(&h, &co, false);
	assert_int_equal(step(), HANDOVER_ACQUIRED);
}

static void a_pause_configures_only_a_coordinator_that_watches(void **state)
{
	handover_pause(&h, &co, true);
	assert_int_equal(co.configurations, 0);
	stand_by();
	co.is_fenced = true;
	handover_pause(&h, &co, true);
	assert_int_equal(step(), HANDOVER_LOST);
	assert_int_equal(co.configurations, 0);
	co = (struct co){.is_serving = true};
	handover_pause(&h, &co, true);
	assert_int_equal(co.configurations, 0);
}

static void a_newer_record_restarts_the_search_until_the_opening(void **state)
{
	stand_by();
	adopt_writer(&a, EPOCH);
	assert_int_equal(step(), HANDOVER_NOTHING);
	assert_int_equal(step(), HANDOVER_NOTHING);
	assert_true(co.checks == 1 && co.cfg.epochs[0] == EPOCH);

	co.has_begun = co.is_overwritten = true;
	co.last_written = EPOCH + 1;
	adopt_writer(&b, EPOCH + 1);
	assert_int_equal(step(), HANDOVER_NOTHING);
	assert_true(co.checks == 1 && co.cfg.epochs[0] == EPOCH);
	acquire(false);
	assert_true(a.channel.fenced && !b.channel.fenced);
}

static void an_owner_without_clients_vacates(void **state)
{
	acquire(false);
	co.must_vacate = true;
	assert_int_equal(step(), HANDOVER_NOTHING);
	blk_channel_close(&a.channel);
	blk_channel_close(&b.channel);
	assert_int_equal(step(), HANDOVER_RELEASE);
	stand_by();
	assert_true(co.cfg.only_watches);
}

static void a_fenced_owner_waits_only_if_it_can_return(void **state)
{
	acquire(false);
	co.is_fenced = is_mapped = true;
	assert_int_equal(step(), HANDOVER_NOTHING);
	blk.holds_when_fenced = true;
	assert_int_equal(step(), HANDOVER_FAILED_PINNED);
	assert_false(blk.holds_when_fenced || blk_is_holding(&blk));
}

static void a_pinned_owner_that_is_stranded_refuses_nothing(void **state)
{
	acquire(false);
	is_mapped = true;
	co.request = CO_HANDOVER_STRANDED;
	assert_int_equal(step(), HANDOVER_NOTHING);
	co.request = CO_HANDOVER_ASKED;
	assert_int_equal(step(), HANDOVER_REFUSED_PINNED);
}

static void a_recall_holds_the_first_write_unless_the_volume_is_pinned(void **state)
{
	struct null_request r = {change};

	borrow();
	null_submit(&a, &r);
	co.is_recalled = true;
	memory.now_ns += NS_S;
	step();
	settle();
	assert_int_equal(r.completions, 0);
	is_mapped = true;
	step();
	settle();
	assert_int_equal(r.completions, 1);
}

static void a_delayed_write_goes_before_a_reader_elsewhere(void **state)
{
	struct null_request r = {change};

	borrow();
	null_submit(&a, &r);
	settle();
	co.request = CO_HANDOVER_ASKED;
	assert_int_equal(step(), HANDOVER_NOTHING);
	memory.now_ns += HANDOVER_QUIET_MS * NS_MS;
	assert_int_equal(step(), HANDOVER_NOTHING);
	settle();
	assert_int_equal(r.completions, 1);
	assert_int_equal(step(), HANDOVER_RELEASE);
}

static void a_borrower_without_a_write_hands_over_at_once(void **state)
{
	borrow();
	co.request = CO_HANDOVER_ASKED;
	assert_int_equal(step(), HANDOVER_RELEASE);
}

static void the_first_write_stays_delayed_after_a_withdrawn_request(void **state)
{
	static uint8_t data[XBD_BLOCK_SIZE];
	const struct iovec iov = {data, sizeof(data)};
	struct null_request read = {{.op = BLK_READ, .len = sizeof(data), .iov = &iov}},
			    r = {change};

	borrow();
	null_submit(&a, &read);
	co.request = CO_HANDOVER_ASKED;
	assert_int_equal(step(), HANDOVER_NOTHING);
	assert_int_equal(h.role, HANDOVER_LEAVING);
	co.request = CO_HANDOVER_NONE;
	step();
	null_submit(&a, &r);
	settle();
	assert_true(read.completions && !r.completions);
	blk_resume(&blk);
	settle();
}

static void only_a_borrower_counts_a_recall(void **state)
{
	static const struct {
		bool is_borrowed, is_recalled;
	} cases[] = {{false, true}, {true, false}, {true, true}};

	for (unsigned i = 0; i < 3; i++) {
		stand_by();
		acquire(cases[i].is_borrowed);
		co.is_recalled = cases[i].is_recalled;
		co.request = CO_HANDOVER_ASKED;
		assert_int_equal(step(), HANDOVER_RELEASE);
		assert_int_equal(h.rival.recalls, i == 2);
	}
}

static void a_standby_parks_with_the_record_of_its_last_ownership(void **state)
{
	stand_by();
	assert_null(handover_suspend(&h, &co));
	acquire(false);
	assert_int_equal(handover_suspend(&h, &co)->epoch[0], EPOCH);
}

static void idle_time_does_not_count_as_reading(void **state)
{
	borrow();
	for (unsigned i = 0; i < 3; i++, memory.now_ns += 10 * NS_MS)
		step();
	assert_int_equal(h.rival.reading_ns, 0);
}

static void readers_become_writers_only_if_a_blocked_write_was_outrun(void **state)
{
	for (unsigned is_outrun = 0; is_outrun < 2; is_outrun++) {
		if (!is_outrun)
			acquire(false);
		co.request = CO_HANDOVER_ASKED;
		assert_int_equal(step(), HANDOVER_RELEASE);
		stand_by();
		h.rival.blocks_write = true;
		co.last_written = EPOCH + is_outrun;
		acquire(false);
		assert_int_equal(b.channel.wrote, is_outrun);
		assert_int_equal(b.channel.fenced, is_outrun);
	}
}

static void a_shared_device_is_fenced_if_its_first_write_was_outlived(void **state)
{
	for (unsigned row = 0; row < 4; row++) {
		const struct handover_wishes wishes = {.summoned = row == 2};
		struct null_request r = {change};

		blk_hold(&blk);
		blk.history.is_known = false;
		stand_by();
		assert_int_equal(null_submit(&a, &r), 0);
		settle();
		memory.now_ns += NS_S;
		assert_int_equal(step(), HANDOVER_NOTHING);
		co.foreign_write_at = memory.now_ns + NS_S + (row != 0);
		co.last_written = EPOCH + 1;
		memory.now_ns += 10 * NS_S;
		assert_int_equal(step(), HANDOVER_NOTHING);
		is_shared = row != 1;
		co.is_serving = co.has_begun = true;
		assert_int_equal(handover_step(&h, &co, &wishes), HANDOVER_ACQUIRED);
		assert_int_equal(b.channel.fenced, row == 3);
		settle();
		a.channel.wrote = false;
	}
}

#define CASE(fn) cmocka_unit_test_setup_teardown(fn, set_up_handover, tear_down_handover)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(a_paused_standby_neither_asks_nor_takes),
		CASE(a_pause_configures_only_a_coordinator_that_watches),
		CASE(a_newer_record_restarts_the_search_until_the_opening),
		CASE(an_owner_without_clients_vacates),
		CASE(a_fenced_owner_waits_only_if_it_can_return),
		CASE(a_pinned_owner_that_is_stranded_refuses_nothing),
		CASE(a_recall_holds_the_first_write_unless_the_volume_is_pinned),
		CASE(a_delayed_write_goes_before_a_reader_elsewhere),
		CASE(a_borrower_without_a_write_hands_over_at_once),
		CASE(the_first_write_stays_delayed_after_a_withdrawn_request),
		CASE(only_a_borrower_counts_a_recall),
		CASE(a_standby_parks_with_the_record_of_its_last_ownership),
		CASE(a_shared_device_is_fenced_if_its_first_write_was_outlived),
		CASE(idle_time_does_not_count_as_reading),
		CASE(readers_become_writers_only_if_a_blocked_write_was_outrun),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
