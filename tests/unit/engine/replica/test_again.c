/* SPDX-License-Identifier: BSD-2-Clause */
/* A shard's number that is used again, for another volume. */
#include <string.h>

#include "engine/core/record.h"
#include "rig.h"

static uint8_t status_of(struct rig *g, uint8_t type)
{
	const struct sent *a = &g->sent[g->taken];

	assert_true(g->taken < g->nsent);
	assert_int_equal(a->s.type, type);
	g->taken++;
	return a->s.status;
}

static struct xbd_record new_volume(const struct rig *g)
{
	struct xbd_record rec = {.bal = 1, .epoch = 1, .n = 3, .d_mask = 7, .w = 2, .gen = 99};

	for (uint8_t i = 0; i < 3; i++)
		rec.member[i] = rec.base[i] = rig_uuid(0x31 + i);
	rec.member[1] = rec.base[1] = g->st->info.uuid;
	rec.volume = rig_uuid(0x77);
	return rec;
}

/* What an administrator sends after asking the store for its identity. */
static struct xbd_send retire(struct rig *g)
{
	struct xbd_send s = rig_ask(g, XBD_T_INFO, 0);
	struct xbd_info info;

	rig_send(g, 0xad, &s);
	memcpy(&info, rig_sent(g, XBD_T_INFO_R, 0xad)->s.body, sizeof(info));
	s = rig_ask(g, XBD_T_RETIRE, 0);
	s.ver2 = info.boot;
	s.commit = info.alive_ms;
	return s;
}

static uint8_t create_anew(struct rig *g, const struct xbd_record *rec, uint32_t since)
{
	struct xbd_send s = rig_ask(g, XBD_T_CREATE, 0);

	s.body = rec;
	s.body_len = sizeof(*rec);
	s.ver2 = since;
	rig_send(g, 0xad, &s);
	fake_end_all(g->st);
	return status_of(g, XBD_T_CREATED);
}

/* Whoever was away, and whatever comes late or again, means the volume that is gone. */
static void a_number_used_again_obeys_only_its_new_volume(void **state)
{
	struct rig *g = *state;
	struct xbd_record old = new_volume(g), rec = old;
	const struct xbd_promise bob = {.owner = rig_uuid(BOB)};
	struct xbd_send s, late;

	rig_own(g, ALICE, 5, true);
	s = retire(g);
	rig_send(g, 0xad, &s);
	fake_end(g->st, 0);
	assert_int_equal(status_of(g, XBD_T_RETIRED), XBD_S_OK);
	late = retire(g);
	rec.volume = rig_uuid(0x99);
	assert_int_equal(create_anew(g, &rec, 5), XBD_S_EXISTS); /* was promised */
	assert_int_equal(create_anew(g, &rec, 9), XBD_S_OK);
	assert_int_equal(rig_state(g)->prom, 9);
	assert_int_equal(rig_state(g)->since, 9);
	assert_int_equal(rig_state(g)->synced, 1);

	assert_int_equal(create_anew(g, &old, 0), XBD_S_EXISTS);
	late.block = (uint32_t)rec_volume_tag(&old.volume);
	rig_send(g, 0xad, &late);
	assert_int_equal(status_of(g, XBD_T_RETIRED), XBD_S_OK);
	late.block = 0; /* an older version, which cannot say what it means */
	rig_send(g, 0xad, &late);
	assert_int_equal(status_of(g, XBD_T_RETIRED), XBD_S_INVALID);
	rig_promise(g, ALICE, 12);
	assert_int_equal(status_of(g, XBD_T_PROMISED), XBD_S_NOSHARD);
	s = rig_write(XBD_VER(5, 7), 3, 1);
	rig_send(g, ALICE, &s);
	rig_silent(g);
	assert_int_equal(g->st->nops, 0);
	assert_int_equal(rig_state(g)->retired, 0);

	s = rig_ask(g, XBD_T_PROMISE, 10);
	s.ver2 = rec_volume_tag(&rec.volume);
	s.body = &bob;
	s.body_len = sizeof(bob);
	rig_send(g, BOB, &s);
	fake_end_all(g->st);
	rig_pass(g, GRACE);
	assert_int_equal(status_of(g, XBD_T_PROMISED), XBD_S_OK);
	assert_int_equal(rig_state(g)->prom, 10);
}

/* Clusters number their shards alike. A disk that was put into a node of another one neither obeys
 * nor stops the volume there. */
static void a_disk_of_another_cluster_is_left_alone(void **state)
{
	struct rig *g = *state;
	struct xbd_record theirs = new_volume(g);
	const struct xbd_promise bob = {.owner = rig_uuid(BOB)};
	struct xbd_send s;

	rig_own(g, ALICE, 5, true);
	g->st->state[SHARD].rec.volume = rig_uuid(0x99);
	for (uint32_t epoch = 3; epoch <= 7; epoch += 4) { /* not even STALE: that would end him */
		s = rig_ask(g, XBD_T_PROMISE, epoch);
		s.ver2 = rec_volume_tag(&theirs.volume);
		s.body = &bob;
		s.body_len = sizeof(bob);
		rig_send(g, BOB, &s);
		assert_int_equal(status_of(g, XBD_T_PROMISED), XBD_S_NOSHARD);
	}
	s = rig_ask(g, XBD_T_CREATE, 7);
	s.body = &theirs;
	s.body_len = sizeof(theirs);
	rig_send(g, BOB, &s);
	assert_int_equal(status_of(g, XBD_T_CREATED), XBD_S_CONFLICT);
	assert_int_equal(g->st->nops, 0);
	assert_int_equal(rig_state(g)->prom, 5);

	/* put in while the volume is in use: the owner is not ended, but asks anew */
	rig_restart(g);
	rig_lease(g, BOB, 3, 0);
	assert_int_equal(status_of(g, XBD_T_LEASED), XBD_S_INVALID);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_number_used_again_obeys_only_its_new_volume,
						rig_setup, rig_teardown),
		cmocka_unit_test_setup_teardown(a_disk_of_another_cluster_is_left_alone, rig_setup,
						rig_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
