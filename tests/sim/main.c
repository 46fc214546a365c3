/* SPDX-License-Identifier: BSD-2-Clause */
/* Command line: run seeds in one or more processes, sum up, print what failed. */
#include <errno.h>
#include <getopt.h>
#include <malloc.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "ablate.h"
#include "direct.h"
#include "power.h"
#include "lanes.h"
#include "play.h"
#include "sim.h"

struct cli {
	uint64_t seeds, start, seconds;
	unsigned jobs;
	enum scenario sc;
	bool trace, ablations, verbose, fresh, latency, needs_all_faults;
	const char *within[16]; /* bounds of latency, see latency_within */
	unsigned nwithin;
	const char *list; /* file of scenario and seed per line */
	bool must_find_some, must_find[XBD_RULE_END];
	uint64_t stop_after; /* violations */
	const char *set[64];
	unsigned nset;
};

struct result {
	struct totals t;
	struct latency latency;
	uint64_t seeds, violations;
	unsigned died;	     /* processes, with what they had found */
	uint64_t first_seed; /* of the first violation; valid if violations */
	char first_why[512];
};

static double seconds(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

static void set_options(const struct cli *c, struct options *o)
{
	for (unsigned i = 0; i < c->nset; i++)
		options_set(o, c->set[i]);
}

/* *o: the options of the seed, or of its first volume. */
static bool run_seed(const struct cli *c, struct sim *s, uint64_t seed, struct options *o)
{
	static struct lanes_config cfg;

	if (c->sc != SC_lane) {
		if (c->sc == SC_power)
			power_draw(o, seed);
		else
			(c->sc == SC_direct ? directs_draw : options_draw)(o, seed, c->sc);
		set_options(c, o);
		return sim_run(s, seed, c->sc, o);
	}
	lanes_draw(&cfg, seed);
	for (unsigned i = 0; i < cfg.volumes; i++)
		set_options(c, &cfg.opt[i]);
	*o = cfg.opt[0];
	return lanes_run(s, seed, &cfg);
}

static void add_totals(struct totals *a, const struct totals *b)
{
#define X(name, text) a->name += b->name;
	SIM_TOTALS(X)
#undef X
	erratic_add_totals(&a->erratic, &b->erratic);
}

static void report(const struct cli *c, const struct sim *s, const struct options *o)
{
	flockfile(stderr);
	fprintf(stderr, "VIOLATION seed %lu scenario %s: %s\n  options:", (unsigned long)s->seed,
		scenario_name(c->sc), s->why);
	options_print(o, stderr);
	fprintf(stderr, "  replay: scripts/sim --scenario %s --seed-start %lu --seeds 1",
		scenario_name(c->sc), (unsigned long)s->seed);
	for (unsigned i = 0; i < c->nset; i++)
		fprintf(stderr, " --set %s", c->set[i]);
	for (unsigned i = 0; i < XBD_RULE_END; i++)
		if (guard_is_off(ablate_name((enum xbd_rule)i)))
			fprintf(stderr, " --ablate %s", ablate_name((enum xbd_rule)i));
	fprintf(stderr, " --trace\n");
	funlockfile(stderr);
}

/* Seeds start + job, start + job + jobs, ... */
static void run_job(const struct cli *c, unsigned job, struct result *r)
{
	struct sim *s = sim_new();
	double end = seconds() + (double)c->seconds;

	s->trace = c->trace;
	for (uint64_t i = job; i < c->seeds; i += c->jobs) {
		struct options o;

		if (c->seconds && seconds() > end)
			break;
		/* Filling memory exposes uninitialized reads, but doubles the time of a seed. */
		mallopt(M_PERTURB, (c->start + i) % 8 ? 0 : 0x5a);
		r->seeds++;
		if (!run_seed(c, s, c->start + i, &o)) {
			if (!r->violations++) {
				r->first_seed = c->start + i;
				memcpy(r->first_why, s->why, sizeof(r->first_why));
			}
			if (!c->ablations)
				report(c, s, &o);
		}
		if (c->verbose) {
			printf("seed %lu: events %lu ops %lu opens %lu writes %lu reads %lu",
			       (unsigned long)s->seed, (unsigned long)s->total.events,
			       (unsigned long)s->total.ops, (unsigned long)s->total.opens,
			       (unsigned long)s->total.writes, (unsigned long)s->total.reads);
			options_print(&o, stdout);
		}
		add_totals(&r->t, &s->total);
		if (c->stop_after && r->violations >= c->stop_after)
			break;
	}
	latency_add(&r->latency, &s->latency);
	sim_free(s);
}

static void add_result(struct result *sum, const struct result *r)
{
	add_totals(&sum->t, &r->t);
	latency_add(&sum->latency, &r->latency);
	sum->seeds += r->seeds;
	if (r->violations && (!sum->violations || r->first_seed < sum->first_seed)) {
		sum->first_seed = r->first_seed;
		memcpy(sum->first_why, r->first_why, sizeof(sum->first_why));
	}
	sum->violations += r->violations;
}

static void fork_job(const struct cli *c, unsigned job, int fds[2])
{
	if (pipe(fds))
		abort();
	fflush(stdout);
	if (fork() == 0) {
		struct result r = {0};

		run_job(c, job, &r);
		fflush(stdout);
		if (write(fds[1], &r, sizeof(r)) != sizeof(r))
			_exit(1);
		_exit(0);
	}
	close(fds[1]);
}

static void run_all(const struct cli *c, struct result *sum)
{
	int fds[64][2];

	if (c->jobs == 1) {
		run_job(c, 0, sum);
		return;
	}
	for (unsigned j = 0; j < c->jobs; j++)
		fork_job(c, j, fds[j]);
	for (unsigned j = 0; j < c->jobs; j++) {
		struct result r;

		if (read(fds[j][0], &r, sizeof(r)) == sizeof(r))
			add_result(sum, &r);
		else
			sum->died++;
		close(fds[j][0]);
	}
	while (wait(NULL) > 0)
		;
}

/* False: clients waited longer than they may. */
static bool check_latency(const struct cli *c, const struct latency *l)
{
	bool good = true, ok = false;

	if (c->latency)
		latency_print(l);
	for (unsigned i = 0; i < c->nwithin; i++) {
		latency_within(l, c->within[i], &ok);
		if (!ok)
			printf("latency is not within %s\n", c->within[i]);
		good &= ok;
	}
	return good;
}

static int run_seeds(const struct cli *c)
{
	struct result r = {0};
	double t = seconds();
	bool ok;

	run_all(c, &r);
	t = seconds() - t;
	printf("reads checked %lu, writes completed %lu, fenced %lu, handovers %lu, NBD commands "
	       "%lu, packets "
	       "forwarded %lu, repairs from node to node %lu\n",
	       (unsigned long)r.t.reads, (unsigned long)r.t.writes, (unsigned long)r.t.fenced,
	       (unsigned long)r.t.handovers, (unsigned long)r.t.nbd, (unsigned long)r.t.forwarded,
	       (unsigned long)r.t.copied);
	printf("writes of zeroes without a body %lu, runs repaired in one operation %lu, direct "
	       "reads %lu\n",
	       (unsigned long)r.t.allocations, (unsigned long)r.t.runs, (unsigned long)r.t.direct);
	if (r.t.snapshots)
		printf("snapshots taken %lu, read %lu, rollbacks %lu, clones %lu, bases dropped "
		       "%lu\n",
		       (unsigned long)r.t.snapshots, (unsigned long)r.t.views,
		       (unsigned long)r.t.rollbacks, (unsigned long)r.t.clones,
		       (unsigned long)r.t.flattenings);
	if (r.t.destroyed)
		printf("versions destroyed %lu, placeholders %lu\n", (unsigned long)r.t.destroyed,
		       (unsigned long)r.t.placeholders);
	if (r.t.wakes)
		printf("wake-ups by shared windows %lu\n", (unsigned long)r.t.wakes);
	ok = check_latency(c, &r.latency);
	if (c->sc == SC_pair) {
		printf("witness changes %lu, joint records repeated %lu\n",
		       (unsigned long)r.t.witness_changes, (unsigned long)r.t.joint_repeats);
		ok &= !c->needs_all_faults || (r.t.witness_changes && r.t.joint_repeats);
	}
	if (c->sc == SC_erratic && !erratic_print_totals(&r.t.erratic) && c->needs_all_faults) {
		printf("some fault never hit some kind of page\n");
		ok = false;
	}
	printf("seeds %lu, events %lu, client ops %lu, opens %lu, crashes %lu, disk losses %lu, "
	       "corruptions %lu, seeds/s %.0f, violations %lu",
	       (unsigned long)r.seeds, (unsigned long)r.t.events, (unsigned long)r.t.ops,
	       (unsigned long)r.t.opens, (unsigned long)r.t.crashes, (unsigned long)r.t.losses,
	       (unsigned long)r.t.corruptions, t > 0 ? (double)r.seeds / t : 0.0,
	       (unsigned long)r.violations);
	if (r.died)
		printf(", processes that died %u: their seeds are missing", r.died);
	printf("\n");
	return !ok || r.violations || r.died ? 1 : 0;
}

/*
 * Words after the seed that set options; what follows them is a remark. What is drawn by a chance
 * of its own was not there yet when most of these seeds were listed.
 */
static void take_sets(struct cli *c, char *rest)
{
	static const char *const later[] = {
		"networks=0",  "co_regions=64", "allocate=0",  "destroy_ms=0",	"brim_ms=0",
		"thirds=0",    "fold=0",	"fold_lost=0", "replay=0",	"stray=0",
		"narrow_ms=0", "wide=0",	"idle_ms=0",   "vary=0",	"stall=0",
		"relay=0",     "apart_ms=0",	"link_mbit=0", "few_buffers=0", "max_iops=0",
		"history=0"};
	struct options probe = {0};

	c->nset = c->sc == SC_history ? 5 : sizeof(later) / sizeof(later[0]);
	if (c->sc == SC_erratic || c->sc == SC_lane)
		c->nset = 0;
	memcpy(c->set, later, sizeof(later));
	for (char *save, *w = strtok_r(rest, " \t\n", &save); w;
	     w = strtok_r(NULL, " \t\n", &save)) {
		if (c->nset == sizeof(c->set) / sizeof(c->set[0]) || !options_set(&probe, w))
			return;
		c->set[c->nset++] = w;
	}
}

/* A file of lines "SCENARIO SEED [OPTION=VALUE...] remark"; lines with '#' are remarks. */
static int run_list(struct cli *c)
{
	FILE *f = fopen(c->list, "r");
	struct result sum = {0};
	char line[256], name[32];
	unsigned long seed;
	int end;

	if (!f) {
		perror(c->list);
		return 2;
	}
	c->seeds = 1;
	c->jobs = 1;
	while (fgets(line, sizeof(line), f)) {
		struct result r = {0};

		if (line[0] == '#' || sscanf(line, "%31s %lu%n", name, &seed, &end) != 2)
			continue;
		c->sc = scenario_by_name(name);
		c->start = seed;
		take_sets(c, line + end);
		if (c->sc == SC_END) {
			fprintf(stderr, "%s: no scenario %s\n", c->list, name);
			fclose(f);
			return 2;
		}
		run_job(c, 0, &r);
		add_result(&sum, &r);
	}
	fclose(f);
	printf("listed seeds %lu, violations %lu\n", (unsigned long)sum.seeds,
	       (unsigned long)sum.violations);
	return sum.violations || !sum.seeds ? 1 : 0;
}

/* Switch off one rule after the other, or those named only: all of those must be found. */
static int run_ablations(struct cli *c)
{
	unsigned found = 0, missed = 0;

	c->ablations = true;
	c->stop_after = 1;
	for (unsigned i = 0; i < XBD_RULE_CONTROL; i++) {
		struct result r = {0};
		double t = seconds();

		if (c->must_find_some && !c->must_find[i])
			continue;

		guard_switch_off_only(ablate_name((enum xbd_rule)i));
		run_all(c, &r);
		if (r.died)
			snprintf(r.first_why, sizeof(r.first_why), "a process died");
		found += r.violations > 0;
		missed += r.violations == 0;
		printf("%-16s %s after %lu seeds, %.1f s%s%s\n", ablate_name((enum xbd_rule)i),
		       r.violations ? "found" : "NOT found", (unsigned long)r.seeds, seconds() - t,
		       r.first_why[0] ? ": " : "", r.first_why);
		fflush(stdout);
	}
	guard_switch_off_only(NULL);
	printf("rules %u, found %u\n", found + missed, found);
	return c->must_find_some && missed;
}

static void usage(FILE *f)
{
	fprintf(f, "usage: sim [--seeds N] [--seed-start S] [--seconds T] [--jobs J]\n"
		   "           [--scenario NAME] [--set OPTION=VALUE] [--trace] [--verbose]\n"
		   "           [--ablate RULE] [--ablations] [--stop-after N] [--fresh]\n"
		   "           [--list FILE] [--must-find RULE] [--all-faults]\n"
		   "           [--latency] [--within FAULT:PERCENT:MS]\n"
		   "       sim --play [--update] [--rules-off] [--list] [--help] FILE...\n"
		   "scenarios:\n");
#define X(name, text) fprintf(f, "  %-8s %s\n", #name, text);
	SIM_SCENARIOS(X)
#undef X
	fprintf(f, "options:\n");
#define X(name, text) fprintf(f, "  %-14s %s\n", #name, text);
	SIM_OPTIONS(X)
#undef X
	fprintf(f, "rules:\n");
#define X(name, text) fprintf(f, "  %-16s %s\n", #name, text);
	XBD_RULES(X)
#undef X
}

static const struct option longs[] = {
	{"seeds", 1, 0, 'n'},
	{"seed-start", 1, 0, 's'},
	{"jobs", 1, 0, 'j'},
	{"scenario", 1, 0, 'c'},
	{"set", 1, 0, 'o'},
	{"trace", 0, 0, 't'},
	{"ablate", 1, 0, 'a'},
	{"ablations", 0, 0, 'A'},
	{"seconds", 1, 0, 'T'},
	{"list", 1, 0, 'l'},
	{"must-find", 1, 0, 'm'},
	{"fresh", 0, 0, 'f'},
	{"help", 0, 0, 'h'},
	{"verbose", 0, 0, 'v'},
	{"latency", 0, 0, 'L'},
	{"within", 1, 0, 'w'},
	{"stop-after", 1, 0, 'x'},
	{"all-faults", 0, 0, 'F'},
	{0, 0, 0, 0},
};

/* False: bad value. */
static bool take_option(struct cli *c, int opt, const char *arg)
{
	struct options probe = {0};

	switch (opt) {
	case 'n':
		c->seeds = strtoull(arg, NULL, 0);
		return true;
	case 's':
		c->start = strtoull(arg, NULL, 0);
		return true;
	case 'T':
		c->seconds = strtoull(arg, NULL, 0);
		return true;
	case 'j':
		c->jobs = (unsigned)strtoul(arg, NULL, 0);
		return c->jobs >= 1 && c->jobs <= 64;
	case 'c':
		c->sc = scenario_by_name(arg);
		return c->sc != SC_END;
	case 'o':
		if (c->nset == sizeof(c->set) / sizeof(c->set[0]) || !options_set(&probe, arg))
			return false;
		c->set[c->nset++] = arg;
		return true;
	case 't':
		c->trace = true;
		return true;
	case 'm':
		c->ablations = true;
		if (ablate_find(arg) == XBD_RULE_END)
			return false;
		c->must_find_some = c->must_find[ablate_find(arg)] = true;
		return true;
	case 'l':
		c->list = arg;
		return true;
	case 'f':
		c->fresh = true;
		return true;
	case 'F':
		c->needs_all_faults = true;
		return true;
	case 'L':
		c->latency = true;
		return true;
	case 'w':
		if (c->nwithin == sizeof(c->within) / sizeof(c->within[0]) ||
		    !latency_within(&(struct latency){0}, arg, &(bool){false}))
			return false;
		c->latency = true;
		c->within[c->nwithin++] = arg;
		return true;
	case 'v':
		c->verbose = true;
		return true;
	case 'x':
		c->stop_after = strtoull(arg, NULL, 0);
		return true;
	case 'a':
		return ablate_by_name(arg);
	case 'A':
		c->ablations = true;
		return true;
	default:
		return false;
	}
}

int main(int argc, char **argv)
{
	struct cli c = {.seeds = 100, .start = 1, .jobs = 1, .sc = SC_any};
	int opt;

	mallopt(M_MMAP_THRESHOLD, 64 << 20);
	mallopt(M_TRIM_THRESHOLD, 512 << 20);
	if (argc > 1 && strcmp(argv[1], "--play") == 0)
		return play_main(argc - 1, argv + 1);
	while ((opt = getopt_long(argc, argv, "", longs, NULL)) != -1) {
		if (opt == 'h') {
			usage(stdout);
			return 0;
		}
		if (!take_option(&c, opt, optarg)) {
			usage(stderr);
			return 2;
		}
	}
	if (c.fresh) {
		c.start = (uint64_t)time(NULL) * 1000000 + (uint64_t)getpid() % 1000 * 1000;
		printf("seeds from %lu on\n", (unsigned long)c.start);
	}
	if (c.list)
		return run_list(&c);
	return c.ablations ? run_ablations(&c) : run_seeds(&c);
}
