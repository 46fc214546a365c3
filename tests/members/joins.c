/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A third host joins, and then changes its disks. Each command is killed before each of its
 * effects, alone or by a reboot, and repeated as it was. These must hold:
 *
 * - The repeat succeeds, although the token admits only one host.
 * - No registered store is formatted, or offered under another name (newcomer.c).
 * - Each disk ends as exactly one node, which is registered and starts at boot.
 */
#include <fcntl.h>
#include <unistd.h>

#include "ops/setup/join.h"
#include "ops/setup/member.h"
#include "sys/config/paths.h"
#include "tests/control/seam/replace.h"
#include "world.h"

#define DISK_A "/disks/a"
#define DISK_B "/disks/b"
#define DISK_C "/disks/c"

struct script {
	const char *name;
	void (*prepare)(void); /* may be NULL */
	/* The command: "cluster join", or "node join" of the last disk. */
	bool is_node_join, force, replace;
	const char *replaces;
	enum role role;
	const char *disks[4]; /* of the host afterwards, up to NULL */
};

static struct token token;

static void tell(void *ctx, const char *line)
{
	trace("%s", line);
}

static void run_agents(void *ctx, unsigned ms)
{
	world.now_ms += ms;
	FOR_MACHINES (h) {
		etcd_tick();
		run_agent(h, false);
	}
}

static unsigned count_disks(const struct script *t)
{
	unsigned n = 0;

	while (t->disks[n])
		n++;
	return n;
}

static int join_cluster(struct site *s, const struct script *t)
{
	struct newcomer n = {.role = t->role,
			     .disks = t->disks,
			     .ndisks = count_disks(t),
			     .file_size = DISK_BYTES,
			     .force = t->force,
			     .quick = true,
			     .replace = t->replace};
	json_auto_t *nodes = json_array();

	EVP_PKEY_free(s->key);
	s->key = NULL;
	return members_join(s, &n, &token)
		       ?: member_start(&(struct member_setup){s, &n, tell, NULL, nodes});
}

static int join_node(struct site *s, const struct script *t)
{
	const struct setup u = {&s->cl, &s->conf, .is_managed = true, .tell = tell};
	const struct join_request r = {
		.store = {t->disks[count_disks(t) - 1], DISK_BYTES, .quick = true},
		.replaces = t->replaces};

	snprintf(s->conf.node.listen, sizeof(s->conf.node.listen), "%s", world.newcomer->address);
	return site_load(s) ?: site_connect(s) ?: join_disk(&u, &r, 0, &(struct joined){0});
}

/* False = it was killed. */
static bool run_join(const struct script *t, unsigned fuse)
{
	AUTO(site) s = {0};
	bool was_killed;
	int err;

	open_site(&s);
	s.cl.sleep_ms = run_agents;
	world.fuse = fuse;
	err = t->is_node_join ? join_node(&s, t) : join_cluster(&s, t);
	was_killed = world.is_dead;
	world.fuse = 0;
	world.is_dead = false;
	if (err && !was_killed)
		violation("%s: %s", t->name, s.cl.why);
	return !was_killed;
}

static int add_token(struct site *s, json_t *roster, void *arg)
{
	token.secret[0]++;
	token_add(roster, token.secret, time(NULL), time(NULL) + 86400, 1);
	return 1;
}

static void invite(void)
{
	struct sim_host *before = enter(world.host);
	struct keys_file keys = {.n = 1};

	memcpy(token.address, world.host->address, sizeof(token.address));
	XBD_ASSERT(!site_edit(&world.host->site, add_token, NULL));
	if (access(keys_path(""), F_OK))
		XBD_ASSERT(!keys_line_new(keys.line, 1) &&
			   !keys_write(keys_path(""), &keys, false, NULL, 0));
	enter(before);
}

static void settle(const char *name)
{
	for (int i = 0; i < 60 && find_fault(); i++)
		run_agents(NULL, 3000);
	if (find_fault())
		violation("%s: %s", name, find_fault());
}

/* --- what precedes a command --- */

static void fill_disks(void)
{
	disk_write(DISK_A, CONTENT_KNOWN, &(struct content_label){0});
	disk_write(DISK_B, CONTENT_STORE, &(struct content_label){{{7}}, {{7}}});
}

static void join_two_disks(void)
{
	const struct script t = {"the first join", .role = ROLE_STORAGE, .disks = {DISK_A, DISK_B}};

	run_join(&t, 0);
	settle(t.name);
}

static void reinstall(void)
{
	join_two_disks();
	newcomer_remove_units();
	REAL(site_remove_tree)("/etc");
	REAL(site_remove_tree)("/var");
	snprintf(world.newcomer->key, sizeof(world.newcomer->key), "host2+");
	invite();
}

static void change_address(void)
{
	join_two_disks();
	renumber(world.newcomer);
	newcomer_reboot();
	invite();
}

static void lose_disk(void)
{
	join_two_disks();
	newcomer_fail_disk(DISK_B);
}

static const struct script scripts[] = {
	{"new files", .role = ROLE_STORAGE, .disks = {DISK_A, DISK_B}},
	{"used disks", fill_disks, .force = true, .role = ROLE_STORAGE, .disks = {DISK_A, DISK_B}},
	{"a witness", .role = ROLE_WITNESS},
	{"a client", .role = ROLE_CLIENT},
	{"a reinstalled host", reinstall, .force = true, .role = ROLE_STORAGE,
	 .disks = {DISK_C, DISK_B, DISK_A}},
	{"a new address", change_address, .replace = true, .role = ROLE_STORAGE,
	 .disks = {DISK_A, DISK_B}},
	{"a further disk", join_two_disks, .is_node_join = true, .disks = {DISK_A, DISK_B, DISK_C}},
	{"a replaced disk", lose_disk, .is_node_join = true, .replaces = "host2-1",
	 .disks = {DISK_A, DISK_C}},
};

/* --- playing --- */

static void add_newcomer(void)
{
	struct sim_host *h = add_host();

	world.newcomer = h;
	h->lacks_agent = h->is_up = true;
	enter(h);
	XBD_ASSERT(!path_make_dir("/disks") && !path_make_dir("/run/systemd/system") &&
		   !path_make_dir_of(SITE_REPORT));
	invite();
}

static void check_nodes(const struct script *t)
{
	unsigned own = 0, served = 0;

	FOR_NODES (n) {
		own += n->host == world.newcomer;
		for (unsigned i = 0; i < count_disks(t); i++) {
			struct content_label label;

			served += content_read_label(t->disks[i], &label) &&
				  uuid_equal(&label.store, &n->record.store);
		}
	}
	if (served != count_disks(t) || own != served + (t->role == ROLE_WITNESS))
		violation("%s: %u nodes, of which %u serve its disks", t->name, own, served);
	if (!newcomer_runs("xbd-manager.service") || !newcomer_runs(UNIT_AGENT))
		violation("%s: the manager or the agent does not run", t->name);
}

/* Each fuse is that of one attempt, up to 0. Returns whether the first was killed. */
static bool play(const struct script *t, const unsigned *fuses, unsigned reboots)
{
	const unsigned kills = world.kills;

	found_cluster(1, 2);
	settle(t->name);
	add_newcomer();
	if (t->prepare)
		t->prepare();
	for (; !run_join(t, *fuses); fuses++, reboots >>= 1) {
		if (reboots & 1)
			newcomer_reboot();
		for (unsigned i = 0; i < *fuses % 3; i++)
			run_agents(NULL, 3000);
	}
	newcomer_reboot();
	settle(t->name);
	check_nodes(t);
	newcomer_remove_units();
	enter(NULL);
	end_cluster();
	return world.kills > kills;
}

void play_joins(void)
{
	for (const struct script *t = scripts; t < scripts + sizeof(scripts) / sizeof(*scripts);
	     t++) {
		unsigned fuse = 1;

		/* The second attempt is killed too, at an earlier or a later step. */
		while (play(t, (unsigned[]){fuse, 0}, 0) &&
		       play(t, (unsigned[]){fuse, 1 + fuse * 7 % 23, 0}, 1))
			fuse++;
		printf("%s: killed at each of %u steps\n", t->name, fuse - 1);
		XBD_ASSERT(fuse > 5);
	}
}
