/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A third host joins, and then changes its disks. Each command is killed before each of its
 * effects, alone or by a reboot, and repeated as it was. These must hold:
 *
 * - The repeat succeeds, although the token admits only one host.
 * - No registered store is formatted, or offered under another name (newcomer.c).
 * - Each disk ends as exactly one node, which is registered and starts at boot.
 */
#include "joins.h"

#include <fcntl.h>
#include <unistd.h>

#include "ops/setup/member.h"
#include "sys/config/paths.h"
#include "tests/control/seam/replace.h"

struct script {
	const char *name;
	void (*prepare)(void);	     /* may be NULL */
	struct join_command command; /* its disks are those of the host afterwards */
};

static struct token token;

static void tell(void *ctx, const char *line)
{
	const size_t used = strlen(world.output);

	trace("%s", line);
	snprintf(world.output + used, sizeof(world.output) - used, "%s\n", line);
}

static void run_agents(void *ctx, unsigned ms)
{
	world.now_ms += ms;
	FOR_MACHINES (h) {
		etcd_tick();
		run_agent(h, false);
	}
}

static unsigned count_disks(const struct join_command *c)
{
	unsigned n = 0;

	while (c->disks[n])
		n++;
	return n;
}

static int join_cluster(struct site *s, const struct join_command *c)
{
	struct newcomer n = {.role = c->is_witness ? ROLE_WITNESS
				     : *c->disks   ? ROLE_STORAGE
						   : ROLE_CLIENT,
			     .disks = c->disks,
			     .ndisks = count_disks(c),
			     .file_size = DISK_BYTES,
			     .force = c->force,
			     .quick = true,
			     .replace = c->replace};
	json_auto_t *nodes = json_array();

	EVP_PKEY_free(s->key);
	s->key = NULL;
	return members_join(s, &n, &token)
		       ?: member_start(&(struct member_setup){s, &n, tell, NULL, nodes});
}

static int join_node(struct site *s, const struct join_command *c)
{
	const struct setup u = {&s->cl, &s->conf, .is_managed = !c->is_unmanaged, .tell = tell};
	struct joined joined = {0};

	snprintf(s->conf.node.listen, sizeof(s->conf.node.listen), "%s", world.newcomer->address);
	return site_load(s) ?: site_connect(s) ?: join_disk(&u, &c->node, c->stores, &joined);
}

bool run_join(const struct join_command *c, unsigned fuse)
{
	AUTO(site) s = {0};
	bool was_killed;
	int err;

	open_site(&s);
	s.cl.sleep_ms = run_agents;
	s.cl.note = tell;
	*world.output = 0;
	world.fuse = fuse;
	err = c->node.store.path ? join_node(&s, c) : join_cluster(&s, c);
	was_killed = world.is_dead;
	world.fuse = 0;
	world.is_dead = false;
	XBD_ASSERT(!err || was_killed || *s.cl.why);
	snprintf(world.why, sizeof(world.why), "%.255s", err ? s.cl.why : "");
	return !was_killed;
}

static int add_token(struct site *s, json_t *roster, void *arg)
{
	token.secret[0]++;
	token_add(roster, token.secret, time(NULL), time(NULL) + 86400, 1);
	return 1;
}

void invite(void)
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

void join_two_disks(void)
{
	if (!run_join(&(struct join_command){.disks = {DISK_A, DISK_B}}, 0) || *world.why)
		violation("the first join: %s", world.why);
	settle("the first join");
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

void change_address(void)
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

static void add_device(void)
{
	join_two_disks();
	disk_write(DISK_D, CONTENT_NONE, &(struct content_label){0});
}

static const struct script scripts[] = {
	{"new files", NULL, {.disks = {DISK_A, DISK_B}}},
	{"used disks", fill_disks, {.force = true, .disks = {DISK_A, DISK_B}}},
	{"a witness", NULL, {.is_witness = true}},
	{"a client", NULL, {.disks = {NULL}}},
	{"a reinstalled host", reinstall, {.force = true, .disks = {DISK_C, DISK_B, DISK_A}}},
	{"a new address", change_address, {.replace = true, .disks = {DISK_A, DISK_B}}},
	{"a further disk", join_two_disks, {{NEW_FILE(DISK_C)}, .disks = {DISK_A, DISK_B, DISK_C}}},
	{"a replaced disk",
	 lose_disk,
	 {{NEW_FILE(DISK_C), .replaces = "host2-1"}, .disks = {DISK_A, DISK_C}}},
	{"a divided disk",
	 add_device,
	 {{{DISK_D}, .name = "d"}, .stores = 2, .disks = {DISK_A, DISK_B, PART(1), PART(2)}}},
};

/* --- playing --- */

void start_joins(const char *name)
{
	struct sim_host *h;

	found_cluster(1, 2);
	settle(name);
	world.newcomer = h = add_host();
	h->lacks_agent = h->is_up = true;
	enter(h);
	XBD_ASSERT(!path_make_dir("/disks") && !path_make_dir("/run/systemd/system") &&
		   !path_make_dir_of(SITE_REPORT));
	invite();
}

void end_joins(void)
{
	newcomer_remove_units();
	enter(NULL);
	end_cluster();
}

static void check_nodes(const struct script *t)
{
	const struct join_command *c = &t->command;
	unsigned own = 0, served = 0;

	FOR_NODES (n) {
		own += n->host == world.newcomer;
		for (unsigned i = 0; i < count_disks(c); i++) {
			struct content_label label;

			served += content_read_label(c->disks[i], &label) &&
				  uuid_equal(&label.store, &n->record.store);
		}
	}
	if (served != count_disks(c) || own != served + c->is_witness)
		violation("%s: %u nodes, of which %u serve its disks", t->name, own, served);
	if (!newcomer_runs("xbd-manager.service") || !newcomer_runs(UNIT_AGENT))
		violation("%s: the manager or the agent does not run", t->name);
}

/* Each fuse is that of one attempt, up to 0. Returns whether the first was killed. */
static bool play(const struct script *t, const unsigned *fuses, unsigned reboots)
{
	const unsigned kills = world.kills;

	start_joins(t->name);
	if (t->prepare)
		t->prepare();
	for (; !run_join(&t->command, *fuses); fuses++, reboots >>= 1) {
		if (reboots & 1)
			newcomer_reboot();
		for (unsigned i = 0; i < *fuses % 3; i++)
			run_agents(NULL, 3000);
	}
	if (*world.why)
		violation("%s: %s", t->name, world.why);
	newcomer_reboot();
	settle(t->name);
	check_nodes(t);
	end_joins();
	return world.kills > kills;
}

/* The refusal uses up neither the token nor the disks. */
static void play_old_inviter(void)
{
	start_joins("an old inviter");
	faults.has_old_inviter = true;
	if (!run_join(&scripts->command, 0) || !strstr(world.why, "first upgrade that cluster") ||
	    json_array_size(json_object_get(world.host->site.roster, "hosts")) != 2)
		violation("an old inviter is not refused: %s", world.why);
	faults.has_old_inviter = false;
	join_two_disks();
	end_joins();
}

void play_joins(void)
{
	play_old_inviter();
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
