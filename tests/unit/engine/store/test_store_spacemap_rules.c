/* SPDX-License-Identifier: BSD-2-Clause */
/* The rules of the space map that random power cuts seldom reach. Each function says whether all
 * went well. */
#include "spacemap_rig.h"

static bool a_late_cut_keeps_no_freed_slot(void)
{
	struct store_op late = {.kind = STORE_CUT, .shard = SHARD, .cut = 15, .done = ignore};

	assert_int_equal(rig_cut(&rig, SHARD, 5, 0), 0);
	checkpoint();
	assert_true(holds(0, 10));
	assert_int_equal(rig_write(&rig, SHARD, 0, 1, 20), 0);
	rig.st->slots.cursor = 1;
	assert_int_equal(rig_write(&rig, SHARD, 1, 1, 20), 0); /* takes the slot of version 10 */
	hold_tables(true);
	rig_crash(&rig);
	store_submit(rig.st, &late);
	rig_settle(&rig);
	hold_tables(false);
	rig_idle(&rig);
	return !late.res && !audit(rig.st, AUDIT_NO_BAD);
}

static bool copies_become_equal(void)
{
	struct fmt_table t[2];

	fakedisk_peek(rig.fd, table_offset(3, 0), FMT_PAGE, &t[0]);
	t[0].entry[0].slot |= FMT_LOW_BAD; /* such a mark has no record */
	page_seal(rig.st->super, &t[0], FMT_TABLE_MAGIC);
	fakedisk_poke(rig.fd, table_offset(3, 1), &t[0], FMT_PAGE);
	rig_crash(&rig);
	rig_idle(&rig);
	for (uint32_t copy = 0; copy < 2; copy++)
		fakedisk_peek(rig.fd, table_offset(3, copy), FMT_PAGE, &t[copy]);
	return page_copies_agree(&t[0], &t[1]);
}

static bool no_lsn_is_used_twice(void)
{
	uint64_t last;

	for (uint32_t i = 0; i < 3; i++)
		assert_int_equal(rig_write(&rig, SHARD, i, 1, 20), 0);
	last = rig.st->journal.written;
	for (uint64_t lsn = last - 2; lsn <= last; lsn++) /* as if all three were torn */
		fakedisk_rot(rig.fd,
			     rig.st->super->journal_at + lsn % rig.st->journal.ring * FMT_PAGE +
				     FMT_SECTOR,
			     FMT_PAGE - FMT_SECTOR);
	rig_crash(&rig);
	return rig.st->recovery.spacemap && rig.st->journal.next_lsn > last;
}

static bool a_torn_write_stays_dropped(void)
{
	bool ok = true;

	for (unsigned is_read = 0; is_read < 2 && ok; is_read++) {
		assert_int_equal(rig_write(&rig, SHARD, 0, 1, 20), 0);
		fakedisk_rot(rig.fd,
			     slot_offset(rig.st, rig.st->slots.before + rig.st->slots.cursor - 1),
			     FMT_PAGE);
		rig_crash(&rig);
		assert_int_equal(rig.st->recovery.dropped, 1);
		hold_tables(true);
		assert_int_equal(rig_write(&rig, SHARD, 1, 1, 30 + is_read), 0);
		fakedisk_crash(rig.fd);
		hold_tables(false);
		if (is_read)
			fakedisk_rot(rig.fd, spacemap_offset(rig.st, SPACEMAP_HEAD), FMT_PAGE);
		rig_crash(&rig);
		assert_int_equal(rig.st->recovery.spacemap, !is_read);
		ok = holds(0, 10);
		rig_idle(&rig);
	}
	return ok;
}

static bool has_right_view(struct rig *r)
{
	static uint8_t buf[FMT_PAGE] __attribute__((aligned(4096)));
	struct store_block b;
	struct store_op op = {.kind = STORE_READ,
			      .shard = SHARD,
			      .count = 1,
			      .cut = 15,
			      .buf = buf,
			      .blocks = &b};

	return rig_do(r, &op) || b.ver == 10 || !cuts_find(shard_find(r->st, SHARD), 15)->whole;
}

static bool a_lost_view_is_never_whole(void)
{
	struct fmt_table t;
	bool ok = true;

	assert_int_equal(rig_cut(&rig, SHARD, 15, 0), 0);
	assert_int_equal(rig_cut(&rig, SHARD, 15, STORE_F_SEAL), 0);
	write_all(20);
	checkpoint();
	fakedisk_peek(rig.fd, table_offset(0, 0), FMT_PAGE, &t);
	assert_int_equal(rig_close(&rig), 0);
	assert_int_equal(rig_open(&rig), 0);
	for (unsigned copy = 0; copy < 2; copy++)
		fakedisk_rot(rig.fd, slot_offset(rig.st, t.history.slot[copy]), FMT_PAGE);
	assert_true(has_right_view(&rig));
	for (store_kick(rig.st); ok && fakedisk_step(rig.fd); store_kick(rig.st)) {
		struct rig cut = {.fd = fakedisk_after_cut(rig.fd, FAKEDISK_CUT_ALL, 1)};

		assert_int_equal(rig_open(&cut), 0);
		ok = has_right_view(&cut);
		rig_free(&cut);
	}
	return ok;
}

static void each_rule_is_needed(void **state)
{
	static const struct {
		const char *rule;
		bool (*goes_well)(void);
	} cases[] = {
		{"M4_LATE_CUT", a_late_cut_keeps_no_freed_slot},
		{"M5_COPIES", copies_become_equal},
		{"M6_FILL", no_lsn_is_used_twice},
		{"M7_VOID", a_torn_write_stays_dropped},
		{"M8_TOMBSTONE", a_lost_view_is_never_whole},
	};

	for (size_t i = 0; i < 2 * sizeof(cases) / sizeof(*cases); i++) {
		guard_switch_off_only(i % 2 ? cases[i / 2].rule : NULL);
		make_store();
		if (cases[i / 2].goes_well() == i % 2)
			fail_msg("rule %s is %s", cases[i / 2].rule,
				 i % 2 ? "not needed" : "not enough");
		rig_free(&rig);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(each_rule_is_needed)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
