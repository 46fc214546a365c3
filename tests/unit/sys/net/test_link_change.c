/* SPDX-License-Identifier: BSD-2-Clause */
/* A bond ends a change as it began it. The links are a table: 1 and 2 are members of 3. */
#include <errno.h>
#include <sys/wait.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "sys/net/netlink/link_change.h"

enum { FIRST = 1, SECOND, BOND };

static struct link_info links[BOND + 1];

int link_read(unsigned index, struct link_info *out)
{
	*out = links[index];
	return index ? 0 : -ENODEV;
}

int link_visit_members(unsigned master, link_fn *fn, void *ctx)
{
	fn(ctx, &links[FIRST]);
	fn(ctx, &links[SECOND]);
	return 0;
}

int link_set_active(unsigned bond, unsigned member)
{
	assert_true(links[member].is_up);
	links[bond].active = member;
	return 0;
}

int link_mark(unsigned index, pid_t pid, bool is_set)
{
	assert_int_equal(links[index].marked_by, is_set ? 0 : pid);
	links[index].marked_by = is_set ? pid : 0;
	return 0;
}

static int setup(void **state)
{
	for (unsigned i = FIRST; i <= SECOND; i++)
		links[i] = (struct link_info){.index = i, .bond = BOND, .is_up = true};
	links[BOND] = (struct link_info){.index = BOND, .active = FIRST, .is_up = true};
	return 0;
}

static bool is_stop_blocked(void)
{
	sigset_t now;

	sigprocmask(SIG_BLOCK, NULL, &now);
	return sigismember(&now, SIGINT);
}

static void the_active_member_hands_over_and_returns(void **state)
{
	struct link_change c = {0};

	assert_true(link_change_begin(&c, FIRST));
	assert_int_equal(links[BOND].active, SECOND);
	assert_true(is_stop_blocked());
	link_change_end(&c);
	assert_int_equal(links[BOND].active, FIRST);
	assert_int_equal(links[FIRST].marked_by, 0);
	assert_false(is_stop_blocked());
}

static void a_failover_of_the_kernel_is_reverted_too(void **state)
{
	struct link_change c = {.steady_bond = BOND};

	assert_true(link_change_begin(&c, FIRST));
	assert_int_equal(links[BOND].active, FIRST);
	links[BOND].active = SECOND;
	link_change_end(&c);
	assert_int_equal(links[BOND].active, FIRST);
}

static void only_the_change_of_a_dead_process_is_finished(void **state)
{
	pid_t dead = fork();

	if (!dead)
		_exit(0);
	assert_int_equal(waitpid(dead, NULL, 0), dead);
	links[BOND].active = SECOND;
	link_change_recover(SECOND); /* the operator's choice */
	assert_int_equal(links[BOND].active, SECOND);
	links[FIRST].marked_by = getppid();
	link_change_recover(SECOND);
	assert_int_equal(links[BOND].active, SECOND);
	links[FIRST].marked_by = dead;
	link_change_recover(SECOND);
	assert_int_equal(links[BOND].active, FIRST);
	assert_int_equal(links[FIRST].marked_by, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(the_active_member_hands_over_and_returns, setup),
		cmocka_unit_test_setup(a_failover_of_the_kernel_is_reverted_too, setup),
		cmocka_unit_test_setup(only_the_change_of_a_dead_process_is_finished, setup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
