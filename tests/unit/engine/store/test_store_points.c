/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The power is cut after every disk operation of a random workload: with nothing of what is not
 * durable yet, with all of it, and with random parts of it, torn between sectors. Each time the
 * store is opened and everything in it is compared with what was acknowledged.
 *
 *   test_store_points [--states N] [--seconds T] [--seed S] [--paged 1]
 *                                    --paged: only stores with memory for 2 to 8 table pages
 *   test_store_points --rule NAME    the same with a rule of engine/store/rules.h switched off
 *   test_store_points --without NAME the search for a missing rule, until it is noticed
 *   test_store_points --rules ORDER  each of them in turn: its absence must be noticed here or by
 *                                    ORDER, which is test_store_order in the same build
 */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "engine/store/internal.h"
#include "trial.h"
#include "tests/guard_switch.h"

#define ULL   unsigned long long
#define RULES STORE_RULE_H1_DURABLE /* those of history follow: test_store_views */

static const char *const names[] = {
#define X(name, text) #name,
	STORE_RULES(X)
#undef X
};

static uint64_t points, undecided;
static bool paged;
static time_t start;
static double seconds = 20;
static unsigned parts = 3; /* random cuts at each point where anything is undecided */

static void cut(struct trial *r, enum fakedisk_cut how, unsigned tries)
{
	struct fakedisk *fd = fakedisk_after_cut(r->rig.fd, how, trial_rand(r, UINT32_MAX));

	trial_check(r, fd, "out of memory");
	trial_check_cut(r, fd, tries);
	fakedisk_free(fd);
}

static void point(struct trial *r)
{
	unsigned n = fakedisk_undecided(r->rig.fd);

	if (difftime(time(NULL), start) >= seconds)
		return;
	points++;
	undecided += n;
	cut(r, FAKEDISK_CUT_NONE, 0);
	if (n)
		cut(r, FAKEDISK_CUT_ALL, 0);
	for (unsigned i = 0; n && i < parts; i++)
		cut(r, FAKEDISK_CUT_ANY, trial_rand(r, 8) == 0);
}

/* For a rule that is switched off: most of them matter during a checkpoint. */
static void point_of_rule(struct trial *r)
{
	if (!fakedisk_undecided(r->rig.fd) || (!r->rig.st->checkpoint.running && trial_rand(r, 16)))
		return;
	for (unsigned i = 0; i < 4; i++)
		cut(r, FAKEDISK_CUT_ANY, 0);
}

/* Now and then the power is really cut, and the work goes on with what is left. */
static void one_run(uint64_t seed)
{
	struct trial *r = trial_new(seed);

	r->once = guards_off != 0;
	r->point = guards_off ? point_of_rule : point;
	trial_work(r, 150);
	r->point = NULL;
	trial_crash(r);
	trial_free(r);
}

/* Without points: many more real power cuts, one after the other. */
static void one_life(uint64_t seed)
{
	struct trial *r = trial_new(seed);

	r->once = guards_off != 0;
	trial_work(r, 400);
	trial_crash(r);
	trial_free(r);
}

static double since(time_t then)
{
	return difftime(time(NULL), then);
}

static bool fails(const char *program, const char *arg)
{
	const struct rlimit limit = {30, 30};
	int status = 0;
	pid_t pid = fork();

	if (pid == 0) {
		/* It needs 2 seconds of the processor; without a rule it may never end. */
		setrlimit(RLIMIT_CPU, &limit);
		alarm(3600);
		execl(program, program, arg, (char *)NULL);
		_exit(0);
	}
	return pid > 0 && waitpid(pid, &status, 0) == pid && status != 0;
}

static void without_rule(unsigned rule, uint64_t seeds)
{
	guard_switch_off_only(names[rule]);
	for (uint64_t seed = 1; seed <= seeds; seed++) {
		one_life(seed);
		if (seed % 4 == 0)
			one_run(seed);
	}
}

/* Does anybody notice that the rule is missing? */
static bool noticed(unsigned rule, uint64_t seeds, const char *order)
{
	const char *who = order;
	int status = 0;
	pid_t pid;

	start = time(NULL);
	fflush(stdout);
	if (!fails(order, names[rule])) {
		who = "power cuts";
		pid = fork();
		if (pid == 0) {
			if (!freopen("/dev/null", "w", stderr))
				_exit(0);
			without_rule(rule, seeds);
			_exit(0);
		}
		if (pid < 0 || waitpid(pid, &status, 0) != pid || !status)
			who = NULL;
	}
	printf("%-14s %s %s, %.0f s\n", names[rule], who ? "noticed by" : "NOT NOTICED",
	       who ? who : "", since(start));
	return who != NULL;
}

static int all_rules(const char *order, uint64_t seeds)
{
	unsigned n = 0;

	if (fails(order, "none")) {
		printf("%s fails with all rules on\n", order);
		return 1;
	}
	for (unsigned i = 0; i < RULES; i++)
		n += noticed(i, seeds, order);
	printf("the absence of %u of %d rules is noticed\n", n, RULES);
	return n != RULES;
}

static unsigned rule_number(const char *name)
{
	for (unsigned i = 0; i < STORE_RULE_END; i++)
		if (!strcmp(names[i], name))
			return i;
	fprintf(stderr, "no rule %s\n", name);
	exit(2);
}

int main(int argc, char **argv)
{
	uint64_t states = 1000000000, seed = 1;

	start = time(NULL);
	/* each store opened takes the same memory: keep it, but for what it hardly touches */
	mallopt(M_MMAP_THRESHOLD, 3 << 19);
	mallopt(M_TRIM_THRESHOLD, 1 << 30);
	for (int i = 1; i < argc; i += 2) {
		const char *value = i + 1 < argc ? argv[i + 1] : "0";

		if (!strcmp(argv[i], "--without")) { /* one rule, as --rules tries it */
			without_rule(rule_number(value), 3000);
			return 0;
		}
		if (!strcmp(argv[i], "--rules"))
			return all_rules(value,
					 argc > i + 2 ? strtoull(argv[i + 2], NULL, 0) : 3000);
		if (!strcmp(argv[i], "--states")) {
			states = strtoull(value, NULL, 0);
			seconds = 1e9;
		} else if (!strcmp(argv[i], "--seconds")) {
			seconds = strtod(value, NULL);
		} else if (!strcmp(argv[i], "--seed")) {
			seed = strtoull(value, NULL, 0);
		} else if (!strcmp(argv[i], "--paged")) {
			paged = strcmp(value, "0") != 0;
		} else if (!strcmp(argv[i], "--rule")) {
			guard_switch_off(names[rule_number(value)]);
		}
	}
	for (; total.crashes < states && since(start) < seconds; seed++)
		if (!paged || trial_is_paged(seed))
			one_run(seed);
	printf("%llu crash states checked (%llu inside recovery): %llu points of %llu runs, %.1f "
	       "writes undecided at each; %llu block states verified; %llu openings without "
	       "reading the tables\n",
	       (ULL)total.crashes, (ULL)total.in_recovery, (ULL)points, (ULL)total.runs,
	       (double)undecided / (double)points, (ULL)total.blocks, (ULL)total.by_summary);
	return total.crashes ? 0 : 1;
}
