/* SPDX-License-Identifier: BSD-2-Clause */
/* How grave it is what an export says of its replicas. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "engine/health/diagnose.h"

/* Takes over the reference. */
static enum health health_of_export(json_t *status)
{
	struct report r = {.export = true, .status = status_decode(status)};
	enum health h = health_of_daemon(&r);

	status_free(r.status);
	return h;
}

/* replicas: their states, separated by blanks; "+full" behind one marks a store without room, and
 * "w:" before one the witness. */
static void check(enum health want, unsigned n, unsigned w, const char *phase, const char *replicas)
{
	json_t *list = json_array(), *answer;
	char copy[200], *at = copy, *word;
	enum health got;

	snprintf(copy, sizeof(copy), "%s", replicas);
	while ((word = strsep(&at, " "))) {
		bool witness = !strncmp(word, "w:", 2), full = strstr(word, "+full");

		word[strcspn(word, "+")] = 0;
		json_array_append_new(list,
				      json_pack("{s:s, s:b, s:b}", "state", word + 2 * witness,
						"witness", witness, "full", full));
	}
	answer = json_pack("{s:b, s:[{s:s, s:i, s:i, s:o}]}", "serving", !strcmp(phase, "serving"),
			   "shards", "phase", phase, "n", (int)n, "w", (int)w, "replicas", list);
	assert_non_null(answer);
	got = health_of_export(answer);
	if (got != want)
		fail_msg("%u replicas, \"%s\": %s, wanted %s", n, replicas, health_words[got],
			 health_words[want]);
}

static void one_failure_more_must_be_borne(void **state)
{
	check(HEALTH_GOOD, 3, 2, "serving", "synced synced synced");
	check(HEALTH_DEGRADED, 3, 2, "serving", "synced synced lagging");
	check(HEALTH_AT_RISK, 3, 2, "serving", "synced down synced");
	check(HEALTH_AT_RISK, 3, 2, "serving", "synced lagging learner"); /* one has everything */
	check(HEALTH_DEGRADED, 5, 3, "serving", "synced synced synced synced down");
	check(HEALTH_AT_RISK, 5, 3, "serving", "synced synced synced down down");
}

static void a_pair_lives_by_its_witness(void **state)
{
	check(HEALTH_GOOD, 2, 2, "serving", "synced synced w:synced");
	check(HEALTH_AT_RISK, 2, 2, "serving", "synced synced w:down");
	check(HEALTH_AT_RISK, 2, 1, "serving", "synced down w:synced");
	check(HEALTH_GOOD, 1, 1, "serving", "synced"); /* as it was made */
}

static void what_is_not_served_is_down(void **state)
{
	check(HEALTH_DOWN, 3, 2, "suspended", "synced down down");
	check(HEALTH_DOWN, 3, 2, "opening", "unknown unknown unknown");
	check(HEALTH_DOWN, 3, 2, "serving", "synced+full synced+full synced"); /* new data */
	check(HEALTH_AT_RISK, 3, 2, "serving", "synced+full synced synced");
	assert_int_equal(health_of_daemon(&(struct report){.err = -ECONNREFUSED}), HEALTH_DOWN);
}

/* The copy on the new node is one more than wanted, and the one that has left lacks nothing. */
static enum health health_in_epoch(int epoch)
{
	json_t *answer = json_pack("{s:b, s:[{s:s, s:i, s:i, s:i, s:[{s:s}]}]}", "serving", 1,
				   "shards", "phase", "serving", "n", 1, "w", 1, "epoch", epoch,
				   "replicas", "state", "synced");

	return health_of_export(answer);
}

static void a_volume_short_of_epochs_is_not_healthy(void **state)
{
	assert_int_equal(health_in_epoch(8000000), HEALTH_GOOD);
	assert_int_equal(health_in_epoch(9000000), HEALTH_DEGRADED);
	assert_int_equal(health_in_epoch(16000000), HEALTH_DOWN);
}

static void a_move_is_no_fault(void **state)
{
	check(HEALTH_GOOD, 3, 2, "serving", "synced synced synced learner");
	check(HEALTH_GOOD, 3, 2, "serving", "synced synced synced left");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_failure_more_must_be_borne),
		cmocka_unit_test(a_pair_lives_by_its_witness),
		cmocka_unit_test(what_is_not_served_is_down),
		cmocka_unit_test(a_volume_short_of_epochs_is_not_healthy),
		cmocka_unit_test(a_move_is_no_fault),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
