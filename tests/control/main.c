/* SPDX-License-Identifier: BSD-2-Clause */
/* Runs seeds in worker processes, which a violation ends, and sums up. */
#include <execinfo.h>
#include <getopt.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>

#include "script/script.h"
#include "sim.h"
#include "tests/sim/ablate.h"

#define KINDS_MAX	 64u
#define JOBS_MAX	 64u
#define SEED_CPU_S	 60
#define SEEDS_PER_WORKER 500u /* libraries leak what killed processes had */
#define COVERAGE_SEEDS	 300u /* in so many, every action succeeds */
#define USAGE                                                                                      \
	"usage: sim [--first SEED] [--seeds N] [--seed SEED] [--jobs N] [-v]\n"                    \
	"           [--with FEATURE,...] [--without FEATURE,...]\n"                                \
	"           [--ablate RULE] [--must-find GUARD [--kind VIOLATION]]\n"                      \
	"       sim --play [--only TITLE] [--seeds N] [--ablate GUARD] [-v] FILE...\n"             \
	"features: faults (all of them)"

static const char *const feature_names[] = {
#define X(name, ...) #name,
	ACTIONS(X) "manager",
	"witness",
	"encryption",
	"chain",
	"family",
	"disks",
	"mirror",
	"service",
	"backups",
	FAULTS(X)
#undef X
};

static struct {
	uint64_t first, seeds, with, without;
	unsigned jobs;
	const char *must_find, *kind, *only, *ablated;
	bool plays;
} options = {.first = 1, .jobs = 1};

struct worker {
	pid_t pid;
	uint64_t seed;
	const char *violation; /* a literal, so it has the same address in the parent */
};

static struct shared {
	_Atomic uint64_t next_seed, coverage[FEATURE_COUNT + 1], simulated_s;
	struct {
		const char *_Atomic name;
		_Atomic uint64_t count;
	} events[KINDS_MAX];
	struct worker workers[JOBS_MAX];
} *shared;

static struct {
	const char *name;
	unsigned count;
	uint64_t seed;
} kinds[KINDS_MAX];

static struct worker *worker;
bool is_verbose;

/* stdout belongs to the simulated processes. */
static void print_line(const char *prefix, const char *fmt, va_list ap)
{
	char line[2048];
	size_t len = (size_t)snprintf(line, sizeof(line), "%s", prefix);

	vsnprintf(line + len, sizeof(line) - len, fmt, ap);
	for (len = 0; line[len]; len++)
		if (line[len] == '\n')
			line[len] = ' ';
	line[len++] = '\n';
	if (REAL(write)(STDOUT_FILENO, line, len) < 0)
		_exit(1);
}

void report(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	print_line("", fmt, ap);
	va_end(ap);
}

void trace(const char *fmt, ...)
{
	char prefix[64];
	va_list ap;

	if (!is_verbose)
		return;
	snprintf(prefix, sizeof(prefix), "%9.4f %-5s %3d  ", (double)world.now / NS_S,
		 self->pid == 1 ? "" : world.machine[self->machine].name, self->pid);
	va_start(ap, fmt);
	print_line(prefix, fmt, ap);
	va_end(ap);
}

void violation(const char *kind, const char *fmt, ...)
{
	char prefix[256];
	va_list ap;

	snprintf(prefix, sizeof(prefix), "seed %lu: %s%s: ", worker->seed, kind,
		 sim.restored_at ? " (after a restore)" : "");
	if (sim.title)
		snprintf(prefix, sizeof(prefix), "%s: %s: ", sim.title, kind);
	va_start(ap, fmt);
	print_line(prefix, fmt, ap);
	va_end(ap);
	worker->violation = kind;
	_exit(1);
}

void count_coverage(enum feature f)
{
	shared->coverage[f]++;
}

void count_event(const char *literal)
{
	for (unsigned i = 0; i < KINDS_MAX; i++) {
		const char *name = NULL;

		if (atomic_compare_exchange_strong(&shared->events[i].name, &name, literal) ||
		    !strcmp(name, literal)) {
			shared->events[i].count++;
			return;
		}
	}
}

static void handle_signal(int signo, siginfo_t *info, void *context)
{
	const char *line = self && self->command ? self->command->line : "";
	void *frames[32];

	if (is_verbose)
		backtrace_symbols_fd(frames, backtrace(frames, COUNT(frames)), STDOUT_FILENO);
	if (signo == SIGSYS)
		violation("system-call", "xbd %s: number %d is not simulated", line,
			  info->si_syscall);
	violation(signo == SIGVTALRM ? "busy-loop" : "crash", "xbd %s: signal %d", line, signo);
}

static _Noreturn void run_worker(uint64_t end)
{
	static const int signals[] = {SIGSYS, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGVTALRM};
	const struct sigaction action = {.sa_sigaction = handle_signal, .sa_flags = SA_SIGINFO};
	void *frame;

	for (unsigned i = 0; i < COUNT(signals); i++)
		REAL(sigaction)(signals[i], &action, NULL);
	backtrace(&frame, 1); /* loads a library */
	system_isolate();
	for (unsigned n = 0; n < SEEDS_PER_WORKER && (worker->seed = shared->next_seed++) < end;
	     n++) {
		setitimer(ITIMER_VIRTUAL, &(struct itimerval){.it_value = {SEED_CPU_S}}, NULL);
		if (options.plays)
			script_play(worker->seed - 1);
		else
			scenario_run(worker->seed, options.with, options.without);
		shared->simulated_s += world.now / NS_S;
	}
	_exit(0);
}

static void start_worker(struct worker *w, uint64_t end)
{
	pid_t pid;

	worker = w;
	w->violation = "crash";
	fflush(stdout);
	pid = fork();
	if (pid < 0) {
		perror("fork");
		exit(2);
	}
	if (!pid)
		run_worker(end);
	w->pid = pid;
}

static void count_violation(const struct worker *w)
{
	unsigned i = 0;

	while (kinds[i].name && strcmp(kinds[i].name, w->violation))
		i++;
	kinds[i].name = w->violation;
	if (!kinds[i].count++)
		kinds[i].seed = w->seed;
}

/* Returns the last seed that failed; 0 = none. */
static uint64_t run_seeds(uint64_t first, uint64_t end)
{
	uint64_t failed = 0;
	int status;

	shared->next_seed = first;
	for (unsigned i = 0; i < options.jobs; i++)
		start_worker(&shared->workers[i], end);
	for (pid_t pid; (pid = wait(&status)) > 0;) {
		struct worker *w = shared->workers;

		while (w->pid != pid)
			w++;
		if (options.kind && guards_off && w->seed && strcmp(w->violation, options.kind))
			status = 0;
		if (status) {
			count_violation(w);
			failed = w->seed;
		}
		if (status && (options.must_find || !w->seed))
			shared->next_seed = end;
		if (shared->next_seed < end)
			start_worker(w, end);
	}
	return failed;
}

/* Only a seed counts that passes with the rule. */
static int find_ablated_rule(void)
{
	uint64_t end = options.first + options.seeds;

	for (uint64_t seed = options.first; (seed = run_seeds(seed, end)); seed++) {
		guard_switch_off_only(NULL);
		if (!run_seeds(seed, seed + 1)) {
			printf("seed %lu fails only without %s\n", seed, options.must_find);
			return 0;
		}
		guard_switch_off(options.must_find);
	}
	printf("no seed needs %s\n", options.must_find);
	return 1;
}

/* FEATURE_COUNT = all have succeeded, or these options leave some out. */
static unsigned find_uncovered(void)
{
	if (options.seeds == 1 || options.without ||
	    options.with & (1ull << WITH_FAMILY | 1ull << WITH_MIRROR | 1ull << WITH_SERVICE |
			    1ull << WITH_BACKUPS))
		return FEATURE_COUNT;
	for (unsigned f = 0; f < ACTION_COUNT; f++)
		if (!shared->coverage[f])
			return f;
	return FEATURE_COUNT;
}

/* A short run continues until every action has succeeded. */
static void run_until_covered(void)
{
	run_seeds(options.first, options.first + options.seeds);
	for (; find_uncovered() < FEATURE_COUNT && options.seeds < COVERAGE_SEEDS;
	     options.seeds += options.jobs)
		run_seeds(options.first + options.seeds,
			  options.first + options.seeds + options.jobs);
}

static int play_scripts(char **files)
{
	uint64_t runs = script_load(files, options.only, options.ablated) * (options.seeds ?: 1);
	bool has_failed = !runs || run_seeds(1, runs + 1);

	printf("%lu runs: %s\n", runs, has_failed ? "failed" : "as expected");
	return has_failed;
}

static int summarize(void)
{
	unsigned violations = 0, uncovered = find_uncovered();

	printf("successes and faults:");
	for (unsigned f = 0; f < FEATURE_COUNT; f++)
		if (shared->coverage[f])
			printf(" %s %lu", feature_names[f], (uint64_t)shared->coverage[f]);
	for (unsigned i = 0; i < KINDS_MAX && shared->events[i].name; i++)
		printf(" %s %lu", shared->events[i].name, (uint64_t)shared->events[i].count);
	putchar('\n');
	if (uncovered < FEATURE_COUNT)
		printf("%s never succeeded\n", feature_names[uncovered]);
	for (unsigned i = 0; kinds[i].name; i++) {
		printf("%6u %s, such as --seed %lu\n", kinds[i].count, kinds[i].name,
		       kinds[i].seed);
		violations += kinds[i].count;
	}
	printf("%lu seeds from %lu, %lu simulated seconds, %u violations\n", options.seeds,
	       options.first, (uint64_t)shared->simulated_s, violations);
	return violations || uncovered < FEATURE_COUNT;
}

static _Noreturn void fail_usage(void)
{
	fputs(USAGE, stderr);
	for (unsigned f = 0; f < FEATURE_COUNT; f++)
		fprintf(stderr, " %s", feature_names[f]);
	fputc('\n', stderr);
	exit(2);
}

static uint64_t parse_features(char *list)
{
	uint64_t all = 0;

	for (const char *name; (name = strsep(&list, ","));) {
		uint64_t bits = strcmp(name, "faults") ? 0 : UINT64_MAX << FAULT_kill;

		for (unsigned f = 0; f < FEATURE_COUNT; f++)
			bits |= (uint64_t)!strcmp(name, feature_names[f]) << f;
		if (!bits)
			fail_usage();
		all |= bits;
	}
	return all;
}

static uint64_t parse_number(const char *text, uint64_t max)
{
	char *end;
	uint64_t n = strtoull(text, &end, 10);

	if (*end || !n || n > max)
		fail_usage();
	return n;
}

static void parse_options(int argc, char **argv)
{
	static const struct option table[] = {
		{"first", 1, NULL, 'f'},  {"seeds", 1, NULL, 'n'},     {"seed", 1, NULL, 's'},
		{"jobs", 1, NULL, 'j'},	  {"with", 1, NULL, 'w'},      {"without", 1, NULL, 'o'},
		{"ablate", 1, NULL, 'a'}, {"must-find", 1, NULL, 'm'}, {"kind", 1, NULL, 'k'},
		{"play", 0, NULL, 'p'},	  {"only", 1, NULL, 't'},      {NULL},
	};

	for (int o; (o = getopt_long(argc, argv, "v", table, NULL)) != -1;) {
		if (o == 'f' || o == 's')
			options.first = parse_number(optarg, INT64_MAX);
		else if (o == 'n')
			options.seeds = parse_number(optarg, INT64_MAX);
		else if (o == 'j')
			options.jobs = (unsigned)parse_number(optarg, JOBS_MAX);
		else if (o == 'w')
			options.with |= parse_features(optarg);
		else if (o == 'o')
			options.without |= parse_features(optarg);
		else if (o == 'k')
			options.kind = optarg;
		else if (o == 'v')
			is_verbose = true;
		else if (o == 'p')
			options.plays = true;
		else if (o == 't')
			options.only = optarg;
		else if (o == '?')
			fail_usage();
		else
			options.ablated = optarg;
		if (o == 's')
			options.seeds = 1;
		if (o == 'm')
			options.must_find = optarg;
	}
	if (options.plays != (optind < argc))
		fail_usage();
	if (options.must_find)
		guard_switch_off(options.must_find);
	else if (!options.plays && options.ablated && !ablate_by_name(options.ablated))
		fail_usage();
}

REPLACE(int, main, int argc, char **argv)
{
	parse_options(argc, argv);
	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1,
		      0);
	if (shared == MAP_FAILED)
		return 2;
	if (options.plays)
		return play_scripts(argv + optind);
	options.seeds = options.seeds ?: 100;
	if (options.must_find)
		return find_ablated_rule();
	run_until_covered();
	return summarize();
}
