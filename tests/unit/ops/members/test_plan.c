/* SPDX-License-Identifier: BSD-2-Clause */
/* The steps that change etcd's membership and carry a rotation. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "ops/members/plan.h"

#define HOSTS_MAX 5
#define LONG_S	  600

/*
 * A letter for each host. V: voter; d, D: voter that is down, briefly or for long; R: voter whose
 * etcd alone is down for long; L: learner; l: learner that has not started; c: candidate; e, a:
 * candidate that is absent, briefly or for long; n: host without etcd; X, x: leaving voter, up or
 * down.
 */
static const char kinds[] = "VdDRLlceanXx";

struct world {
	struct plan_host at[HOSTS_MAX];
	struct plan_input in;
};

static void make(struct world *w, const char *text)
{
	bool has_leader = false;

	w->in = (struct plan_input){w->at, strlen(text), LONG_S};
	for (size_t i = 0; text[i]; i++) {
		char k = text[i];

		w->at[i] = (struct plan_host){
			.can_vote = k != 'n',
			.leaving = strchr("Xx", k),
			.alive = strchr("VRLlcnX", k),
			.absent_s = strchr("Da", k) ? LONG_S : 0,
			.seat = strchr("VdDRXx", k) ? SEAT_VOTER
				: strchr("Ll", k)   ? SEAT_LEARNER
						    : SEAT_NONE,
			.healthy = strchr("VLX", k),
			.leader = !has_leader && strchr("VX", k),
			.down_s = strchr("DR", k) ? LONG_S : 0,
		};
		has_leader |= w->at[i].leader;
	}
}

static void expect_step(const struct world *w, enum plan_action action, size_t host)
{
	struct plan_step s = plan_next(&w->in);

	assert_int_equal(s.action, action);
	assert_int_equal(s.host, host);
}

static void expect(const char *text, enum plan_action action, size_t host)
{
	struct world w;

	make(&w, text);
	expect_step(&w, action, host);
}

static void one_voter_stays_alone_until_three_hosts_can_vote(void **state)
{
	expect("Vc", PLAN_NOTHING, 0);
	expect("Vcn", PLAN_NOTHING, 0);
	expect("Vce", PLAN_NOTHING, 0);
	expect("Vcc", PLAN_ADD, 1);
	expect("Vlc", PLAN_AWAIT_ETCD, 1);
	expect("VLc", PLAN_PROMOTE, 1);
	expect("VLe", PLAN_UNSEAT, 1);
	expect("VVc", PLAN_ADD, 2);
	expect("VVVcc", PLAN_NOTHING, 0);
}

static void two_voters_become_one_unless_a_third_is_expected(void **state)
{
	expect("VV", PLAN_UNSEAT, 1);
	expect("VVa", PLAN_UNSEAT, 1);
	expect("VVe", PLAN_NOTHING, 0);
}

static void a_dead_voter_is_given_up_only_for_a_successor(void **state)
{
	expect("VVdc", PLAN_NOTHING, 0);
	expect("VVD", PLAN_NOTHING, 0);
	expect("VVDc", PLAN_UNSEAT, 2);
	expect("VVR", PLAN_UNSEAT, 2);
	expect("VVxc", PLAN_UNSEAT, 2);
}

static void a_leaving_voter_stays_until_its_successor_votes(void **state)
{
	expect("VVXc", PLAN_ADD, 3);
	expect("VVXV", PLAN_UNSEAT, 2);
	expect("VVX", PLAN_UNSEAT, 2);
	expect("Xc", PLAN_ADD, 1);
	expect("XV", PLAN_UNSEAT, 0);
	expect("Xa", PLAN_AWAIT_SUCCESSOR, 0);
	expect("VdX", PLAN_AWAIT_ETCD, 1);
}

static void servers_are_preferred_and_a_failed_learner_lets_others_try(void **state)
{
	struct world w;

	make(&w, "VVcc");
	w.at[3].stores = true;
	expect_step(&w, PLAN_ADD, 3);
	w.at[3].attempts = 1;
	expect_step(&w, PLAN_ADD, 2);
	make(&w, "VVlc");
	w.at[2].down_s = PLAN_GRACE_S;
	expect_step(&w, PLAN_UNSEAT, 2);
}

static bool has_quorum(const struct world *w)
{
	unsigned voters = 0, healthy = 0, learners = 0;

	for (size_t i = 0; i < w->in.n; i++) {
		voters += w->at[i].seat == SEAT_VOTER;
		healthy += w->at[i].seat == SEAT_VOTER && w->at[i].healthy;
		learners += w->at[i].seat == SEAT_LEARNER;
	}
	return 2 * healthy > voters && learners <= 1;
}

/* False once the plan waits or is done. */
static bool take_step(struct world *w)
{
	struct plan_step s = plan_next(&w->in);
	struct plan_host *h = &w->at[s.host];

	if (plan_is_settled(&w->in))
		assert_int_equal(s.action, PLAN_NOTHING);
	if (s.action == PLAN_ADD) {
		assert_true(h->alive && h->can_vote && h->seat == SEAT_NONE);
		*h = (struct plan_host){true, .alive = true, .seat = SEAT_LEARNER, .healthy = true};
	} else if (s.action == PLAN_PROMOTE) {
		h->seat = SEAT_VOTER;
	} else if (s.action == PLAN_UNSEAT) {
		h->seat = SEAT_NONE;
	} else if (s.action == PLAN_SHUT_OUT) {
		*h = (struct plan_host){0};
	} else {
		return false;
	}
	return true;
}

static void every_cluster_of_five_keeps_its_quorum_and_comes_to_rest(void **state)
{
	const unsigned base = sizeof(kinds) - 1;
	unsigned tried = 0;

	for (unsigned code = 0; code < base * base * base * base * base; code++) {
		char text[HOSTS_MAX + 1] = "";
		struct world w;
		unsigned steps = 0;

		for (unsigned i = 0, rest = code; i < HOSTS_MAX; i++, rest /= base)
			text[i] = kinds[rest % base];
		make(&w, text);
		if (!has_quorum(&w))
			continue;
		tried++;
		while (take_step(&w))
			if (!has_quorum(&w) || ++steps > 20)
				fail_msg("%s, after %u steps", text, steps);
	}
	assert_true(tried > 10000);
}

static void etcd_restarts_on_one_host_at_a_time(void **state)
{
	struct world w;

	make(&w, "VVVn");
	w.in.rotate = true;
	expect_step(&w, PLAN_NEXT_PHASE, 0);
	w.in.phase = PHASE_TRUST;
	for (size_t i = 0; i < 3; i++) {
		expect_step(&w, PLAN_GIVE_TURN, i);
		w.at[i].has_turn = true;
		expect_step(&w, PLAN_AWAIT_AGENT, i);
		w.at[i].current = true;
		w.at[i].healthy = false;
		expect_step(&w, PLAN_AWAIT_ETCD, i);
		w.at[i].healthy = true;
	}
	expect_step(&w, PLAN_AWAIT_AGENT, 3);
	w.at[3].current = true;
	expect_step(&w, PLAN_NEXT_PHASE, 0);
}

static void a_rotation_waits_for_absent_hosts_unless_forced(void **state)
{
	struct world w;

	make(&w, "VVd");
	w.in.phase = PHASE_RETIRE;
	expect_step(&w, PLAN_AWAIT_AGENT, 2);
	w.in.force = true;
	expect_step(&w, PLAN_GIVE_TURN, 0);
	w.at[0].current = w.at[1].current = true;
	expect_step(&w, PLAN_NEXT_PHASE, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_voter_stays_alone_until_three_hosts_can_vote),
		cmocka_unit_test(two_voters_become_one_unless_a_third_is_expected),
		cmocka_unit_test(a_dead_voter_is_given_up_only_for_a_successor),
		cmocka_unit_test(a_leaving_voter_stays_until_its_successor_votes),
		cmocka_unit_test(servers_are_preferred_and_a_failed_learner_lets_others_try),
		cmocka_unit_test(every_cluster_of_five_keeps_its_quorum_and_comes_to_rest),
		cmocka_unit_test(etcd_restarts_on_one_host_at_a_time),
		cmocka_unit_test(a_rotation_waits_for_absent_hosts_unless_forced),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
