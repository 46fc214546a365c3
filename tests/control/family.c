/* SPDX-License-Identifier: BSD-2-Clause */
/* Instead of the workload: a chain of clones whose ancestors are deleted, go down and lose disks.
 */
#include "sim.h"

#define DEPTH_MAX	3u
#define BOOK_BLOCKS	3u /* of a deleted parent: its head, one snapshot and the pins */
#define DELETE_LIMIT_NS (8 * NS_S)
#define RAISE_LIMIT_NS	(180 * NS_S)
#define ON_THREE	"--replicas 3 --nodes node1,node2,node3"

struct family {
	struct model_volume *v[DEPTH_MAX + 1]; /* the template, then each a clone of the last */
	struct model_volume *leaf, *cousin;    /* the latter is a clone of a later snapshot */
	unsigned n;
	bool may_be_weak; /* a clone may have more replicas than its bases */
};

static struct command *must_run(struct model_volume *v, unsigned licence, const char *line)
{
	struct command *c = command_start(random_host(), line);

	c->volume = v;
	c->licence = licence;
	command_await(c);
	if (!has_succeeded(c))
		violation("no-way-out", "xbd %s: %s", line, command_errors(c));
	return c;
}

static struct volume_record record_of(const struct model_volume *v)
{
	struct volume_record r;

	if (!model_find_record(v, &r))
		violation("volume-lost", "volume %s has no record", v->name);
	return r;
}

/* Reads all blocks; with `writes`, until it has overwritten those of the first shard. */
static void use_volume(struct model_volume *v, bool writes, const char *options)
{
	struct command *c = client_start(random_host(), v, NULL, options);
	const struct model_write *before = v->writes;

	c->only_reads = !writes;
	for (unsigned missing = writes ? 3 : 0;; client_add_round(c)) {
		if (!client_await(c, COMMAND_LIMIT_NS))
			violation("volume-lost", "xbd %s: %s", c->line, command_errors(c));
		for (const struct model_write *w = v->writes; w != before; w = w->next)
			missing &= ~(1u << w->block);
		if (!missing)
			break;
	}
	command_stop(c, SIGTERM);
	command_await(c);
}

static struct model_snapshot *take_snapshot(struct model_volume *v, const char *name)
{
	struct model_snapshot *s = model_add_snapshot(v, name);

	s->span = must_run(v, 0, format("snapshot create %s", model_snapshot_name(s)))->span;
	s->exists = true;
	return s;
}

/* origin: NULL = it is no clone. */
static struct model_volume *add_volume(const struct model_snapshot *origin, const char *options)
{
	struct model_volume *v = model_add_volume(format("v%02u", sim.nvolumes), origin);
	const char *how = format("create --size %uM --shard-size 128M --thin%s",
				 chance(30) ? 129 : 16, has(WITH_ENCRYPTION) ? " --encrypt" : "");

	if (origin)
		how = format("clone %s", model_snapshot_name(origin));
	must_run(v, MAY_CREATE, format("volume %s %s %s", how, v->name, options));
	v->exists = true;
	return v;
}

static void delete_volume(struct model_volume *v)
{
	must_run(v, MAY_DELETE | MAY_DELETE_SNAPSHOTS,
		 format("volume delete %s --with-snapshots", v->name));
	v->is_deleted = true;
}

/* options: NULL = any layout. */
static void build_family(struct family *f, const char *options)
{
	struct model_snapshot *origin = NULL;
	unsigned replicas = 3;

	for (unsigned n = 2 + random_below(DEPTH_MAX); f->n < n;) {
		if (f->may_be_weak)
			replicas = chance(60) ? 3 : 1;
		else if (chance(30))
			replicas = 1;
		f->leaf = f->v[f->n++] =
			add_volume(origin, options ?: format("--replicas %u", replicas));
		if (!origin)
			use_volume(f->leaf, true, "");
		origin = take_snapshot(f->leaf, "first");
	}
	use_volume(f->v[0], true, "");
	f->cousin = add_volume(take_snapshot(f->v[0], "second"), options ?: "");
	for (unsigned i = 0; i + 1 < f->n; i++)
		if (!i || chance(70))
			delete_volume(f->v[i]);
}

/* The template's live data is only in its second snapshot. */
static void check_space(const struct family *f)
{
	const char *line =
		format("volume %s %s", chance(50) ? "delete" : "flatten", f->cousin->name);
	struct command *c = command_start(random_host(), line);
	struct volume_record r;

	c->volume = f->cousin;
	c->licence = MAY_DELETE;
	if (chance(60) && !process_await(c->process, random_below(20u << random_below(7)) * NS_MS))
		command_stop(c, SIGKILL);
	command_await(c);
	if (!has_succeeded(c)) {
		task_sleep(60 * NS_S);
		if (model_find_record(f->cousin, &r))
			must_run(f->cousin, MAY_DELETE, line);
		operator_recover();
	}
	for (uint64_t begin = world.now;; task_sleep(5 * NS_S)) {
		r = record_of(f->v[0]);
		if (stores_count_data(&r) <= BOOK_BLOCKS + has(WITH_ENCRYPTION))
			return;
		if (world.now > begin + 60 * NS_S)
			violation("space-leak", "%s keeps %u blocks", r.name,
				  stores_count_data(&r));
	}
}

static void stop_node(unsigned node)
{
	trace("FAULT: %s is down", world.machine[node].name);
	process_kill(world.machine[node].daemon, SIGKILL);
}

/* The entry of the list `key` that has this name; with key NULL, o itself. */
static const json_t *find_entry(const json_t *o, const char *key, const char *name)
{
	const json_t *list = key ? json_object_get(o, key) : NULL;

	for (size_t i = 0; i < json_array_size(list); i++)
		if (!strcmp(json_string_value(json_object_get(json_array_get(list, i), "name")),
			    name))
			return json_array_get(list, i);
	return o;
}

static void expect_word(const char *line, const char *list, const char *name, const char *key,
			const char *words)
{
	const json_t *o = command_json(command_run(line));
	const char *got;

	o = find_entry(json_object_get(o, "cluster") ?: o, list, name);
	got = json_string_value(json_object_get(o, key)) ?: "nothing";
	if (!strstr(words, got))
		violation("wrong-health", "xbd %s reports %s for %s, not %s", line, got, name,
			  words);
}

/* The leaf's own nodes stay up. */
static void check_health(const struct family *f)
{
	static const char *const healths[] = {"healthy", "degraded or at risk", "down"};
	static const char *const states[] = {"complete or ok", "degraded", "unavailable"};
	const char *name = f->leaf->name;
	unsigned worst = 0;

	operator_recover();
	if (sim.managers)
		must_run(NULL, 0, "manager pause");
	for (unsigned node = 0; node < sim.nodes; node++)
		if (!strstr(record_of(f->leaf).text, world.machine[node].name) && chance(60))
			stop_node(node);
	for (unsigned i = 0; i < f->n; i++) {
		struct volume_record r = record_of(f->v[i]);
		unsigned left = stores_count_replicas(&r);

		worst = (unsigned)max_u64(worst, left ? left < r.replicas : 2);
	}
	expect_word("status", "volumes", name, "health", healths[worst]);
	expect_word(format("volume info %s", name), NULL, name, "health", healths[worst]);
	expect_word("volume list", "volumes", name, "base_state", states[worst]);
	expect_word(format("snapshot list %s", name), "snapshots", "first", "state", states[worst]);
	expect_word(format("snapshot verify %s%s", name, chance(50) ? "@first" : ""), "snapshots",
		    "first", "result", states[worst]);
	faults_end();
}

static unsigned query_copies(const struct model_volume *v)
{
	const json_t *info = command_json(command_run(format("volume info %s", v->name)));

	return (unsigned)json_integer_value(json_object_get(info, "copies"));
}

static void expect_fewest_replicas(const struct family *f)
{
	unsigned fewest = NODES_MAX, reported = query_copies(f->leaf);

	for (unsigned i = 0; i < f->n; i++) {
		const struct volume_record r = record_of(f->v[i]);

		fewest = (unsigned)min_u64(fewest, stores_count_replicas(&r));
	}
	if (reported != fewest)
		violation("wrong-health", "%s reports %u replicas, and its chain has %u",
			  f->leaf->name, reported, fewest);
}

/* Managers need no operator for the live data. Afterwards the leaf can do without any one node. */
static void check_redundancy(const struct family *f)
{
	const unsigned wanted = record_of(f->leaf).replicas;

	if (!sim.managers) {
		expect_fewest_replicas(f);
		operator_recover();
	}
	for (uint64_t begin = world.now; query_copies(f->leaf) < wanted; task_sleep(5 * NS_S))
		if (world.now > begin + RAISE_LIMIT_NS)
			violation("not-healed", "a base of %s lacks replicas", f->leaf->name);
	if (wanted == 1)
		return;
	stop_node(random_below(sim.nodes));
	use_volume(f->leaf, false, "");
	faults_end();
}

static void run_quoted_remedies(const char *prefix)
{
	const json_t *list = json_object_get(command_json(command_run("status")), "warnings");

	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *remedy = json_object_get(json_array_get(list, i), "remedy");
		const char *line = strstr(json_string_value(remedy), prefix);

		if (line)
			must_run(NULL, 0, format("%.*s", (int)strcspn(line, "\""), line));
	}
}

static void check_unreachable_parent(void)
{
	struct model_volume *parent = add_volume(NULL, "--replicas 1 --nodes node1");
	struct model_volume *clone = add_volume(take_snapshot(parent, "first"), "--nodes node2");
	struct model_volume *other = add_volume(NULL, "--replicas 1 --nodes node2");
	uint64_t begin;

	delete_volume(parent);
	if (!strstr(command_run("node maintenance node1 --dry-run")->process->output[0].bytes,
		    format("\"%s\"", clone->name)))
		violation("wrong-health", "the maintenance check misses clone %s", clone->name);
	stop_node(0);
	delete_volume(clone);
	begin = world.now;
	delete_volume(other);
	if (world.now > begin + DELETE_LIMIT_NS)
		violation("never-ends", "an unrelated deletion takes %llu s",
			  (world.now - begin) / NS_S);
	if (chance(50)) {
		run_quoted_remedies("volume delete deleted-");
		if (model_find_record(parent, &(struct volume_record){0}))
			violation("cannot-delete", "a parent without replicas or clones remains");
	}
	faults_end();
}

static void replace_disk(unsigned node)
{
	world.machine[node].disk = NULL;
	node_boot(node);
	task_sleep(NS_S);
	must_run(NULL, 0,
		 format("node add %s %s --replace", world.machine[node].name,
			network_address_text(node)));
}

/* Of a majority, only node1 is left. The new disks come before or after the declaration. */
static void lose_disks(unsigned a, unsigned b)
{
	const char *option = format("--lost %s,%s", world.machine[a].name, world.machine[b].name);
	bool replaces_first = chance(40);
	struct volume_record r;

	stop_node(a);
	stop_node(b);
	node_boot(0);
	task_sleep(20 * NS_S);
	for (unsigned i = 0; replaces_first && i < 2; i++)
		replace_disk(i ? b : a);
	if (chance(40))
		run_quoted_remedies("export deleted-");
	FOR_VOLUMES (v)
		if (!v->is_deleted && model_find_record(v, &r))
			use_volume(v, false, option);
	for (unsigned i = 0; !replaces_first && i < 2; i++)
		replace_disk(i ? b : a);
}

/* The disk that remains has missed the only pin, and the deletion. */
static void lose_pin(void)
{
	struct model_volume *parent = add_volume(NULL, ON_THREE);
	struct model_snapshot *s;

	use_volume(parent, true, "");
	s = take_snapshot(parent, "first");
	must_run(NULL, 0, "node maintenance node1");
	stop_node(0);
	add_volume(s, "--replicas 1 --nodes node4");
	delete_volume(parent);
	lose_disks(1, 2);
	operator_recover();
	must_run(NULL, 0, "rebalance");
}

void family_run(void)
{
	const char *witness = sim.daemons > sim.nodes ? world.machine[sim.nodes].name : NULL;
	struct family f = {0};

	count_coverage(WITH_FAMILY);
	task_sleep(20 * NS_S); /* stores that have just started delete nothing */
	if (chance(10)) {
		check_unreachable_parent();
	} else if (sim.nodes > 3 && chance(15)) {
		lose_pin();
	} else if (chance(30)) {
		f.may_be_weak = true;
		build_family(&f, NULL);
		check_redundancy(&f);
	} else if (chance(60)) {
		build_family(&f, NULL);
		check_space(&f);
		check_health(&f);
	} else {
		build_family(&f, witness ? format("--replicas 2 --nodes node1,node2 --witness %s",
						  witness)
					 : ON_THREE);
		lose_disks(1, witness ? sim.nodes : 2);
		operator_recover();
		check_space(&f);
	}
}
