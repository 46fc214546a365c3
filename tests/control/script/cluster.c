/* SPDX-License-Identifier: BSD-2-Clause */
/* Statements about machines, the network, stores and the metadata. */
#include "../mirror/sites.h"
#include "control/meta/codec.h"
#include "script.h"

#define BOOT_NS	  (200 * NS_MS)
#define WARMUP_NS (20 * NS_S) /* until stores are sure that no idle owner exists */

static PER_SEED struct xbd_book_mirror mirror;

/* By number, since a machine may have been given another name. */
static unsigned take_machine(struct statement *s)
{
	const char *word = take_word(s);

	if (!strcmp(word, "etcd"))
		return META_SERVER;
	XBD_ASSERT(strlen(word) == 5);
	return (*word == 'h' ? NODES_MAX : 0) + (unsigned)(word[4] - '1');
}

static void add_node(unsigned node)
{
	const struct machine *m = &world.machine[node];
	struct command *c =
		script_start(NODES_MAX + m->site * SITE_HOSTS,
			     format("node add %s %s", m->name, network_address_text(node)));

	script_await(c);
	if (!has_succeeded(c))
		violation("setup", "%s", command_errors(c));
}

static const char *start_nodes(unsigned n)
{
	sim.daemons = sim.nodes = n;
	for (unsigned i = 0; i < n; i++)
		node_boot(i);
	task_sleep(WARMUP_NS);
	for (unsigned i = 0; i < n; i++)
		add_node(i);
	return SCRIPT_OK;
}

const char *play_cluster(struct statement *s)
{
	return start_nodes((unsigned)take_number(s));
}

const char *play_witness(struct statement *s)
{
	unsigned node = take_machine(s);

	world.machine[node].is_witness = true;
	node_boot(node);
	task_sleep(BOOT_NS);
	add_node(node);
	return SCRIPT_OK;
}

const char *play_node(struct statement *s)
{
	unsigned node = take_machine(s);

	world.machine[node].site = world.machine[take_machine(s)].site;
	node_boot(node);
	task_sleep(WARMUP_NS);
	add_node(node);
	return SCRIPT_OK;
}

const char *play_roster(struct statement *s)
{
	json_auto_t *roster = json_pack("{s:[]}", "hosts");

	while (*s->rest) {
		json_t *nodes = json_array();

		for (char *list = format("%s", take_word(s)); list;)
			json_array_append_new(nodes, json_string(strsep(&list, ",")));
		json_array_append_new(
			json_object_get(roster, "hosts"),
			json_pack("{s:O, s:o}", "name", json_array_get(nodes, 0), "nodes", nodes));
	}
	metadata_put("roster", json_dumps(roster, JSON_COMPACT));
	return SCRIPT_OK;
}

const char *play_strew(struct statement *s)
{
	const char *name = take_word(s);
	json_auto_t *record = NULL;
	struct volume_record r;
	json_t *shard;
	size_t i;

	for (unsigned k = 0; !record && metadata_get_volume(k, &r); k++)
		record = strcmp(r.name, name) ? NULL : json_loads(r.text, 0, NULL);
	json_array_foreach(json_object_get(record, "shards"), i, shard)
	{
		struct meta_node n = {0};

		if (!i)
			continue;
		snprintf(n.name, sizeof(n.name), "far%zu", i);
		snprintf(n.addr, sizeof(n.addr), "%s:%zu", network_address_text(NODES_MAX - 1), i);
		xbd_uuid_random(&n.store);
		metadata_put(format("node/%s", n.name), meta_node_encode(&n));
		json_object_set_new(json_array_get(json_object_get(shard, "members"), 0), "node",
				    json_string(n.name));
	}
	metadata_put(format("volume/%s", name), json_dumps(record, JSON_COMPACT));
	return SCRIPT_OK;
}

static void note_write(const struct xbd_uuid *volume, const struct store_op *op)
{
	const struct xbd_book_mirror *m = (const void *)op->buf;

	if (op->kind == STORE_WRITE && op->block == XBD_BOOK_AT + XBD_BOOK_MIRROR && m->magic)
		mirror = *m;
}

const struct xbd_book_mirror *script_mirror(void)
{
	return &mirror;
}

const char *play_sites(struct statement *s)
{
	sites.members = (unsigned)take_number(s);
	world.on_write = note_write;
	for (unsigned i = 0; i < SITES; i++) {
		sites.at[i] = (struct site){.index = i, .first_node = i, .nodes = 1};
		world.machine[i].site = i;
		for (unsigned k = 0; k < SITE_HOSTS; k++)
			world.machine[NODES_MAX + i * SITE_HOSTS + k].site = i;
	}
	return start_nodes(SITES);
}

const char *play_sshd(struct statement *s)
{
	static const char *const words[] = {[SSHD_UP] = "up",
					    [SSHD_SLOW] = "slow",
					    [SSHD_LATE] = "late",
					    [SSHD_HUNG] = "hung",
					    [SSHD_DEAD] = "dead"};
	const unsigned host = take_machine(s);

	for (unsigned i = 0; i < COUNT(words); i++)
		if (!strcmp(s->rest, words[i])) {
			link_set_sshd(host, i);
			return SCRIPT_OK;
		}
	return SCRIPT_FAILS;
}

const char *play_set(struct statement *s)
{
	const char *key = take_word(s);

	return conf_set(&world.conf, key, s->rest, NULL, 0) ? SCRIPT_FAILS : SCRIPT_OK;
}

const char *play_sleep(struct statement *s)
{
	task_sleep((uint64_t)(strtod(take_word(s), NULL) * NS_S));
	return SCRIPT_OK;
}

const char *play_down(struct statement *s)
{
	while (*s->rest)
		process_kill(world.machine[take_machine(s)].daemon, SIGKILL);
	return SCRIPT_OK;
}

const char *play_up(struct statement *s)
{
	while (*s->rest)
		node_boot(take_machine(s));
	task_sleep(BOOT_NS);
	return SCRIPT_OK;
}

const char *play_hang(struct statement *s)
{
	process_pause(world.machine[take_machine(s)].daemon, 24 * NS_HOUR);
	return SCRIPT_OK;
}

const char *play_wipe(struct statement *s)
{
	struct machine *m = &world.machine[take_machine(s)];

	XBD_ASSERT(m->daemon->has_ended);
	m->disk = NULL;
	return SCRIPT_OK;
}

const char *play_copy(struct statement *s)
{
	unsigned from = take_machine(s);

	node_copy_disk(from, take_machine(s));
	return SCRIPT_OK;
}

const char *play_damage(struct statement *s)
{
	for (uint64_t value = take_number(s); *s->rest;)
		if (!node_damage(take_machine(s), value))
			return SCRIPT_FAILS;
	return SCRIPT_OK;
}

const char *play_garble(struct statement *s)
{
	for (const char *snapshot = take_word(s); *s->rest;)
		if (!node_damage_record(take_machine(s), snapshot))
			return SCRIPT_FAILS;
	return SCRIPT_OK;
}

const char *play_divide(struct statement *s)
{
	while (*s->rest)
		world.machine[take_machine(s)].is_on_shared_disk = true;
	return SCRIPT_OK;
}

const char *play_format(struct statement *s)
{
	struct machine *m = &world.machine[take_machine(s)];

	m->shards_max = (uint32_t)take_number(s);
	return SCRIPT_OK;
}

const char *play_members(struct statement *s)
{
	while (*s->rest)
		world.machine[take_machine(s)].runs_etcd = true;
	return SCRIPT_OK;
}

const char *play_without(struct statement *s)
{
	struct machine *m = &world.machine[take_machine(s)];

	m->lacks = take_word(s);
	return SCRIPT_OK;
}

const char *play_name(struct statement *s)
{
	struct machine *m = &world.machine[take_machine(s)];

	snprintf(m->name, sizeof(m->name), "%s", s->rest);
	return SCRIPT_OK;
}

const char *play_cut(struct statement *s)
{
	for (unsigned from = take_machine(s); *s->rest;)
		faults_cut(from, take_machine(s), NEVER);
	return SCRIPT_OK;
}

const char *play_drop(struct statement *s)
{
	struct machine *m = &world.machine[take_machine(s)];

	m->drops = take_word(s);
	m->drops_from_epoch = (uint32_t)take_number(s);
	return SCRIPT_OK;
}

const char *play_heal(struct statement *s)
{
	unsigned from = take_machine(s);

	world.machine[from].drops = NULL;
	for (unsigned to = 0; to < MACHINES; to++)
		faults_cut(from, to, 0);
	return SCRIPT_OK;
}

const char *play_fill(struct statement *s)
{
	struct machine *m = &world.machine[take_machine(s)];

	m->full_until = NEVER;
	m->fill = *s->rest ? FILL_REPORTED : FILL_BY_WRITES;
	m->left_blocks = *s->rest ? take_number(s) : 0;
	ballast_update(m);
	return SCRIPT_OK;
}

const char *play_occupy(struct statement *s)
{
	struct machine *m = &world.machine[take_machine(s)];

	ballast_occupy(m, *s->rest ? take_number(s) : UINT64_MAX);
	return SCRIPT_OK;
}

const char *play_delay(struct statement *s)
{
	struct machine *m = &world.machine[take_machine(s)];

	m->delay_ns = take_number(s) * NS_MS;
	return SCRIPT_OK;
}

const char *play_pages(struct statement *s)
{
	world.page_keys = (unsigned)take_number(s);
	return SCRIPT_OK;
}

const char *play_advance(struct statement *s)
{
	struct machine *m = &world.machine[take_machine(s)];

	m->wall_ns += take_number(s) * NS_S;
	return SCRIPT_OK;
}

const char *play_within(struct statement *s)
{
	static PER_SEED uint64_t since;

	if (*s->rest && world.now - since > take_number(s) * NS_S)
		script_fail("%.1f s have passed", (double)(world.now - since) / NS_S);
	since = world.now;
	return SCRIPT_OK;
}

static unsigned *take_mark(struct statement *s)
{
	void **mark = script_variable("mark", take_word(s));

	return *mark = *mark ?: calloc(1, sizeof(unsigned));
}

const char *play_mark(struct statement *s)
{
	*take_mark(s) = metadata_count_changes();
	return SCRIPT_OK;
}

const char *play_restore(struct statement *s)
{
	unsigned changes = *take_mark(s);

	XBD_ASSERT(changes);
	if (!*s->rest)
		metadata_restore(changes);
	while (*s->rest)
		metadata_restore_keys(changes, take_word(s));
	return SCRIPT_OK;
}

static const char *check_count(unsigned found, uint64_t wanted)
{
	if (found != wanted)
		script_fail("there are %u", found);
	return SCRIPT_OK;
}

const char *play_unchanged(struct statement *s)
{
	return check_count(metadata_count_since(*take_mark(s)), 0);
}

const char *play_keys(struct statement *s)
{
	const char *pattern = take_word(s);
	unsigned n = 0;

	while (metadata_find_key(pattern, n))
		n++;
	return check_count(n, take_number(s));
}

const char *play_shards(struct statement *s)
{
	unsigned n = stores_count_shards(take_machine(s));

	return check_count(n, take_number(s));
}
