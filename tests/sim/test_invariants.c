/* SPDX-License-Identifier: BSD-2-Clause */
/* Each invariant that invariants.c checks is broken once, on the disks of three stores. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "startup.h"
#include "invariants.h"
#include "ondisk.h"
#include "engine/store/format.h"

#define SHARD 0u

static struct sim *sim;
static struct xbd_record rec; /* of epoch 2 */

static struct xbd_state state_of(unsigned node)
{
	return sim->host[node].disk->shard[SHARD].state;
}

static void write_state(unsigned node, const struct xbd_state *st)
{
	mdisk_set_state(sim->host[node].disk, SHARD, st);
}

static void sync_store(unsigned node, uint32_t epoch)
{
	struct xbd_state st = state_of(node);

	st.prom = epoch;
	st.owner.b[0] = (uint8_t)epoch;
	write_state(node, &st);
	st.synced = epoch;
	st.comp = XBD_VER(epoch, 0);
	write_state(node, &st);
}

static void accept_record(unsigned node, const struct xbd_record *r)
{
	struct xbd_state st = state_of(node);

	st.rec = *r;
	write_state(node, &st);
}

static void put_block(unsigned node, uint32_t block, uint64_t ver)
{
	mdisk_block_make(sim->host[node].disk, SHARD, block)->ver = ver;
}

/* Three stores, all synced in epoch 1. */
static void stores_are_there(struct sim *s)
{
	rec = (struct xbd_record){.bal = 2, .epoch = 2, .n = 3, .d_mask = 7, .w = 2};
	for (unsigned i = 0; i < 3; i++) {
		const struct xbd_state st = {.prom = 1, .synced = 1, .comp = XBD_VER(1, 0)};

		rec.member[i] = rec.base[i] = s->host[i].disk->uuid;
		write_state(i, &st);
	}
}

static void (*deed)(void);

static void run(struct sim *s)
{
	stores_are_there(s);
	deed();
}

/* It must end in this violation; NULL = in none. */
static void ends_in(void (*what)(void), const char *why)
{
	static const struct options opt = {
		.n = 3, .shards = 1, .blocks = 64, .cells = 1, .ops = 1, .depth = 1, .store_us = 1};
	bool ok;

	deed = what;
	ok = sim_run_by(sim, &opt, run);
	if (why ? ok || strncmp(sim->why, why, strlen(why)) != 0 : !ok)
		fail_msg("expected %s, found %s", why ? why : "nothing", ok ? "nothing" : sim->why);
}

static void all_is_well(void)
{
	for (unsigned i = 0; i < 3; i++)
		sync_store(i, 2);
	accept_record(0, &rec);
	accept_record(1, &rec);
	invariants_serving(sim, SHARD, 2);
	put_block(0, 5, XBD_VER(2, 1));
	put_block(2, 5, XBD_VER(2, 1));
	invariants_complete(sim, SHARD, 5, 1, XBD_VER(2, 1));
}

static void promise_falls(void)
{
	struct xbd_state st;

	sync_store(0, 3);
	st = state_of(0);
	st.prom = 2;
	st.synced = 1;
	write_state(0, &st);
}

static void old_write(void)
{
	sync_store(0, 3);
	invariants_write(sim->host[0].disk, SHARD, 5, XBD_VER(2, 9));
}

static void synced_with_a_promise(void)
{
	struct xbd_state st = state_of(0);

	st.prom = st.synced = 2;
	write_state(0, &st);
}

static void synced_above_the_promise(void)
{
	struct xbd_state st = state_of(0);

	st.synced = 2;
	write_state(0, &st);
}

static void synced_falls_in_its_epoch(void)
{
	struct xbd_state st;

	sync_store(0, 2);
	st = state_of(0);
	st.synced = 1;
	write_state(0, &st);
}

static void two_owners(void)
{
	struct xbd_state st;

	sync_store(0, 2);
	st = state_of(0);
	st.owner.b[0]++;
	write_state(0, &st);
}

static void two_records(void)
{
	struct xbd_record other = rec;

	for (unsigned i = 0; i < 3; i++)
		sync_store(i, 2);
	other.d_mask = 3;
	accept_record(0, &rec);
	accept_record(1, &other);
}

static void write_on_one_store(void)
{
	for (unsigned i = 0; i < 3; i++)
		sync_store(i, 2);
	accept_record(0, &rec);
	put_block(0, 5, XBD_VER(2, 1));
	invariants_complete(sim, SHARD, 5, 1, XBD_VER(2, 1));
}

static void record_before_the_stores_are_synced(void)
{
	sync_store(0, 2);
	accept_record(0, &rec);
}

static void served_with_one_record(void)
{
	for (unsigned i = 0; i < 3; i++)
		sync_store(i, 2);
	accept_record(0, &rec);
	invariants_serving(sim, SHARD, 2);
}

static void served_without_the_old_members(void)
{
	for (unsigned i = 0; i < 3; i++)
		sync_store(i, 2);
	memset(rec.member, 0, sizeof(rec.member));
	rec.member[0] = sim->host[0].disk->uuid;
	rec.n = rec.d_mask = rec.w = 1;
	accept_record(0, &rec);
	invariants_serving(sim, SHARD, 2);
}

static void set_complete_point(unsigned node, uint64_t comp)
{
	struct xbd_state st = state_of(node);

	st.comp = comp;
	write_state(node, &st);
}

static void complete_point_over_a_write_under_way(void)
{
	all_is_well();
	set_complete_point(0, XBD_VER(2, 2));
}

static void complete_point_over_a_missing_write(void)
{
	all_is_well();
	set_complete_point(1, XBD_VER(2, 1));
}

static void repair_lowers(void)
{
	all_is_well();
	invariants_repair(sim->host[0].disk, SHARD, 5, XBD_VER(1, 1));
}

/* Writes two blocks of a journal, the second while `others` are in flight. */
static void journal(uint64_t lsn, uint64_t chain, unsigned others)
{
	static struct fmt_journal b;
	struct disk_op op = {.kind = DISK_WRITE, .len = FD_PAGE, .buf = &b};
	struct fdisk fd = {.sim = sim};
	struct fdop f = {.op = &op, .fd = &fd}, other[4];

	b = (struct fmt_journal){.magic = FMT_JOURNAL_MAGIC, .crc = 5, .lsn = 7};
	ondisk_write(&fd, &f);
	for (unsigned i = 0; i < others; i++) {
		other[i] = (struct fdop){.next = fd.head, .is_journal = true};
		fd.head = &other[i];
	}
	b.lsn = lsn;
	b.chain = chain;
	ondisk_write(&fd, &f);
}

static void journal_in_order(void)
{
	journal(8, 5ull << 32 | 7, 3);
}

static void five_journal_writes(void)
{
	journal(8, 5ull << 32 | 7, 4);
}

static void journal_with_a_gap(void)
{
	journal(9, 5ull << 32 | 7, 0);
}

static void journal_with_a_broken_chain(void)
{
	journal(8, 6ull << 32 | 7, 0);
}

static void machine_takes_memory(void)
{
	free(startup_malloc(1));
}

static void each_is_found(void **state)
{
	sim = sim_new();
	ends_in(all_is_well, NULL);
	ends_in(promise_falls, "invariant 1:");
	ends_in(old_write, "invariant 1:");
	ends_in(synced_with_a_promise, "invariant 2:");
	ends_in(synced_above_the_promise, "invariant 2:");
	ends_in(synced_falls_in_its_epoch, "invariant 2:");
	ends_in(two_owners, "invariant 4:");
	ends_in(two_records, "invariant 4:");
	ends_in(write_on_one_store, "invariant 5:");
	ends_in(record_before_the_stores_are_synced, "invariant 7:");
	ends_in(served_with_one_record, "invariant 8:");
	ends_in(served_without_the_old_members, "invariant 8:");
	ends_in(complete_point_over_a_write_under_way, "invariant 12:");
	ends_in(complete_point_over_a_missing_write, "invariant 12:");
	ends_in(repair_lowers, "invariant 18:");
	ends_in(journal_in_order, NULL);
	ends_in(five_journal_writes, "invariant 17:");
	ends_in(journal_with_a_gap, "invariant 17:");
	ends_in(journal_with_a_broken_chain, "invariant 17:");
	ends_in(machine_takes_memory, "a machine takes memory");
	sim_free(sim);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(each_is_found)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
