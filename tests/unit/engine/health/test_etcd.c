/* SPDX-License-Identifier: BSD-2-Clause */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "engine/health/etcd.h"

/*
 * A letter for each member. v: works; n: responds, but has no leader; d: down; p: only its peers
 * reach it. Capitals are learners.
 */
static const struct etcd_members *make(const char *letters)
{
	static struct etcd_members all;

	for (all.n = 0; letters[all.n]; all.n++) {
		int kind = letters[all.n] | 0x20;

		all.at[all.n] = (struct etcd_member){.started = true,
						     .learner = kind != letters[all.n],
						     .responds = kind == 'v' || kind == 'n',
						     .has_leader = kind == 'v',
						     .connected = kind == 'p'};
	}
	return &all;
}

static void expect_codes(struct findings *l, const char *codes)
{
	char text[256] = "";

	FOR_EACH (f, *l)
		snprintf(text + strlen(text), sizeof(text) - strlen(text), " %s",
			 finding_table[f->code].code + strlen("ETCD_"));
	assert_string_equal(text + !!l->n, codes);
	findings_free(l);
}

static void expect(const char *letters, const char *problems, const char *remarks)
{
	struct findings l = {0}, notes = {0};

	diagnose_etcd(&l, &notes, make(letters));
	expect_codes(&l, problems);
	expect_codes(&notes, remarks);
}

static void complete_clusters_are_healthy_unless_they_have_two_voters(void **state)
{
	expect("", "", "");
	expect("v", "", "");
	expect("vv", "NO_SPARE", "");
	expect("vvv", "", "");
}

static void missing_members_and_their_effect_are_reported(void **state)
{
	expect("vvd", "MEMBER_DOWN NO_SPARE", "");
	expect("vvn", "MEMBER_DOWN NO_SPARE", "");
	expect("vvvvd", "MEMBER_DOWN", "");
	expect("ndd", "NO_QUORUM MEMBER_DOWN MEMBER_DOWN", "");
	expect("nnn", "NO_QUORUM", "");
	expect("vvp", "", "MEMBER_UNREACHABLE");
}

static void learners_do_not_vote(void **state)
{
	expect("vV", "", "LEARNER");
	expect("vD", "LEARNER_STUCK", "");
	expect("vvdV", "MEMBER_DOWN NO_SPARE", "LEARNER");
	assert_false(etcd_can_spare(make("vvdV"), 1, 0));
	assert_true(etcd_can_spare(make("vV"), 2, 0));
}

static void maintenance_leaves_a_majority(void **state)
{
	assert_false(etcd_can_spare(make("v"), 1, 0));
	assert_false(etcd_can_spare(make("vv"), 1, 0));
	assert_true(etcd_can_spare(make("vvv"), 1, 0));
	assert_true(etcd_can_spare(make("vvv"), 1, 1));
	assert_false(etcd_can_spare(make("vvv"), 3, 0));
	assert_false(etcd_can_spare(make("vvv"), 1, 2));
	assert_true(etcd_can_spare(make("vvvvv"), 1, 2));
	assert_false(etcd_can_spare(make("vvvvd"), 1, 2));
	assert_true(etcd_can_spare(make("dvv"), 1, 0));
	assert_true(etcd_can_spare(make("vvd"), 0, 1));
	assert_true(etcd_can_spare(make("vvp"), 1, 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(complete_clusters_are_healthy_unless_they_have_two_voters),
		cmocka_unit_test(missing_members_and_their_effect_are_reported),
		cmocka_unit_test(learners_do_not_vote),
		cmocka_unit_test(maintenance_leaves_a_majority),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
