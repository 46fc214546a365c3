/* SPDX-License-Identifier: BSD-2-Clause */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "control/query/waiting.h"
#include "engine/health/hosts.h"
#include "ops/members/facts.h"

typeof(site_write) __wrap_site_write;
typeof(waiting_list) __wrap_waiting_list;

int __wrap_site_write(struct site *s, const char *path, const char *text, enum site_access access)
{
	return 0;
}

void __wrap_waiting_list(struct waiting_list *out, const char *run_dir, const char *volume)
{
	*out = (struct waiting_list){.at = calloc(2, sizeof(*out->at)), .n = 2};
	assert_non_null(out->at);
	out->at[0] = (struct waiting_export){.name = "secondary", .standby = true};
	out->at[1] = (struct waiting_export){.name = "stuck"};
}

static void a_standby_that_waits_for_a_promotion_runs(void **state)
{
	static struct site s = {.conf.run_dir = "/nonexistent", .cl.conf = &s.conf};
	struct facts f = {0};
	json_auto_t *report = facts_collect(&s, &f);
	const struct host_view h = {.report = report};

	assert_true(host_lists_volume(&h, "standbys", "secondary"));
	assert_false(host_lists_volume(&h, "exports", "secondary"));
	assert_false(host_lists_volume(&h, "standbys", "stuck"));
	json_decref(f.daemons);
	json_decref(f.sockets);
	json_decref(f.failed);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_standby_that_waits_for_a_promotion_runs)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
