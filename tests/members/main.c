/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Usage: sim [FIRST-SEED [SEEDS]]; with one seed it prints each event. With no seed, it plays the
 * scenarios of disks and of the cluster, and the joins.
 *
 * Hosts lose power, links and addresses, operators recover, readdress and relabel at any time, and
 * every process may be killed before each of its effects. These must hold:
 *
 * - A recovery never takes effect beside a majority of which it can know (etcd.c).
 * - A recovery that fails or is killed before that leaves its host as it was.
 * - No change of etcd's membership ends the majority (etcd.c).
 * - While healthy, etcd, volumes and standbys survive the loss of any host or rack (health.c).
 * - Once the faults end, the manual's commands lead to one cluster, with well-spread voters.
 *   Its nodes and standbys have followed their hosts' addresses, names and racks (storage.c).
 */
#include <sched.h>
#include <stdarg.h>
#include <unistd.h>

#include "tests/control/seam/replace.h"
#include "world.h"

#define ROUNDS	      40
#define SETTLE_ROUNDS 60
#define SKIPPED	      77

struct world world;
char scratch_directory[] = "/dev/shm/xbd-members-XXXXXX";
static uint64_t seed;
static bool is_verbose;
EVP_PKEY *any_key;

static void clean_up(void)
{
	enter(NULL);
	REAL(site_remove_tree)(scratch_directory);
}

void violation(const char *fmt, ...)
{
	va_list ap;

	printf("seed %llu: ", (unsigned long long)seed);
	va_start(ap, fmt);
	vprintf(fmt, ap);
	va_end(ap);
	putchar('\n');
	exit(1);
}

void trace(const char *fmt, ...)
{
	va_list ap;

	if (!is_verbose)
		return;
	printf("%6lld s %s: ", (long long)(world.now_ms / 1000),
	       world.current ? world.current->key : "-");
	va_start(ap, fmt);
	vprintf(fmt, ap);
	va_end(ap);
	putchar('\n');
}

static void disturb(void)
{
	struct sim_host *h = &world.host[pick(world.n)];
	const unsigned fuse = pick(2) ? 1 + pick(12) : 0, what = pick(20);

	if (what < 4) {
		set_power(h, !h->is_up);
	} else if (what < 6) {
		h->link = h->link ? LINK_UP : (enum link)(1 + pick(2));
		trace("%s has link state %d", h->key, h->link);
	} else if (what == 6) {
		renumber(h);
	} else if (what == 7 && !pick(4)) {
		FOR_MACHINES (each)
			renumber(each);
	} else if (h->is_up && what < 11) {
		world.fails_solo = !pick(5);
		world.omits_listen = pick(2);
		world.from_backup = !pick(5);
		world.meanwhile = pick(3) ? NULL : return_all;
		(void)run_command(h, RECOVER, NULL, fuse);
		world.fails_solo = world.omits_listen = world.from_backup = false;
		world.meanwhile = NULL;
	} else if (h->is_up && what < 13) {
		(void)run_command(h, READDRESS, pick(2) ? NULL : &world.host[pick(world.n)], fuse);
	} else if (h->is_up && what < 16) {
		relabel(h);
	} else if (what < 18) {
		place_anywhere(&world.volume[pick(VOLUMES)]);
	} else if (what == 18) {
		h->standbys_running ^= h->standbys_enabled & 1u << pick(VOLUMES);
	}
}

/* A voter with the newest roster. */
static struct sim_host *choose_first(void)
{
	struct sim_host *best = NULL;
	json_int_t most = 0;

	FOR_MACHINES (h) {
		json_auto_t *own = read_roster(h);
		json_int_t rank = 2 * get_number(own, "version") +
				  get_flag(roster_find(own, "key", h->key), "voter");

		if (rank > most) {
			most = rank;
			best = h;
		}
	}
	return best;
}

/* A recovery may have discarded an earlier move, which the nodes had followed: --also. */
static void readdress(struct sim_host *h, const struct sim_host *peer)
{
	json_auto_t *also = json_object();

	FOR_NODES (n)
		if (n->host == h && world.netcd > 1 && !find_host(n->listen))
			json_object_setn_new(also, n->listen, strcspn(n->listen, ":"),
					     json_string(h->address));
	world.also = also;
	(void)run_command(h, READDRESS, peer, 0);
	world.also = NULL;
}

/* As in "Changing addresses". */
static void operate(void)
{
	struct sim_host *first = choose_first();

	readdress(first, first);
	FOR_MACHINES (h)
		if (h != first)
			readdress(h, first);
}

static void run_seed(void)
{
	const char *fault = NULL;

	found_cluster(seed, 0);
	for (int i = 0; i < ROUNDS; i++) {
		run_round(i > 4);
		if (i > 8)
			disturb();
	}
	return_all();
	for (int i = 1; i <= SETTLE_ROUNDS && (fault = find_fault()); i++) {
		run_round(false);
		if (i % 15 == 0)
			operate();
	}
	if (fault)
		violation("%s: %s", fault,
			  is_verbose ? json_dumps(read_roster(world.host), 0) : "");
	end_cluster();
}

int main(int argc, char **argv)
{
	const uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
	const uint64_t seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;

	if (chroot("/") && unshare(CLONE_NEWUSER)) {
		puts("it needs root, or user namespaces");
		return SKIPPED;
	}
	is_verbose = seeds <= 1;
	any_key = pki_new_host_key();
	if (!any_key || !mkdtemp(scratch_directory) || atexit(clean_up))
		return 2;
	if (!seeds) {
		play_disks();
		play_scenarios();
		play_joins();
	}
	for (seed = first; seed < first + seeds; seed++)
		run_seed();
	printf("%llu seeds from %llu: %u kills, %u recoveries, %u healthy states of etcd and %u of "
	       "volumes, no violation\n",
	       (unsigned long long)seeds, (unsigned long long)first, world.kills, world.recoveries,
	       world.healthy, world.healthy_volumes);
	EVP_PKEY_free(any_key);
	return seeds > 50 &&
	       !(world.kills && world.recoveries && world.healthy && world.healthy_volumes);
}
