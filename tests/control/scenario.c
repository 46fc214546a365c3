/* SPDX-License-Identifier: BSD-2-Clause */
/* One seed from start to end. */
#include "service/service.h"

#define SEED_NODES	 5u /* at most; scripts may use one more */
#define WALL_NS		 (1800000000 * NS_S)
#define HEALING_LIMIT_NS (600 * NS_S)

PER_SEED struct scenario sim;

/* Small buffers and fewer lease requests only save CPU time. The rest is as packaged. */
void scenario_configure(void)
{
	static const char *const settings[][2] = {
		{"meta", "etcd:simulated"},	  {"node.store", "/store"},
		{"node.ops_max", "64"},		  {"node.data_memory", "4M"},
		{"node.table_cache", "1M"},	  {"node.scrub_rate", "0"},
		{"node.defrag_rate", "0"},	  {"export.ops_max", "64"},
		{"export.lease_every_ms", "200"}, {"export.relay", "off"},
	};

	conf_defaults(&world.conf);
	for (unsigned i = 0; i < COUNT(settings); i++)
		if (conf_set(&world.conf, settings[i][0], settings[i][1], NULL, 0))
			violation("setup", "cannot set %s", settings[i][0]);
	world.conf.manager.replace_after_s = chance(30) ? 8 : 30;
	if (has(WITH_ENCRYPTION))
		conf_set(&world.conf, "export.volume_key_command", "simulated", NULL, 0);
	world.meta_latency_us = 500u << random_below(5);
}

static void build_machines(void)
{
	sim.nodes = 3 + random_below(SEED_NODES - 2);
	sim.daemons = sim.nodes + (has(WITH_WITNESS) && sim.nodes < SEED_NODES);
	world.machine[sim.nodes].is_witness = sim.daemons > sim.nodes;
	sim.hosts = 2 + random_below(2);
	sim.managers = has(WITH_MANAGER) ? 1 + chance(30) : 0;
	for (unsigned i = 0; i < MACHINES; i++) {
		struct machine *m = &world.machine[i];

		snprintf(m->name, sizeof(m->name), i < NODES_MAX ? "node%u" : "host%u",
			 i % NODES_MAX + 1);
		m->boot_ns = (10000 + random_below(100000000)) * NS_MS;
		m->wall_ns = WALL_NS +
			     (has(FAULT_skew) ? random_below(10u << random_below(12)) * NS_S : 0);
	}
	snprintf(world.machine[META_SERVER].name, sizeof(world.machine[0].name), "etcd");
}

static void start_cluster(void)
{
	trace("== %u nodes, %u hosts, %u managers", sim.nodes, sim.hosts, sim.managers);
	for (unsigned i = NODES_MAX; has(FAULT_skew) && i < NODES_MAX + sim.hosts; i++)
		trace("FAULT: the clock of %s is %.0f s ahead", world.machine[i].name,
		      (double)(world.machine[i].wall_ns - WALL_NS) / NS_S);
	for (unsigned i = 0; i < sim.daemons; i++)
		node_boot(i);
	task_sleep(chance(80) ? 20 * NS_S : NS_S);
	for (unsigned i = 0; i < sim.daemons; i++) {
		struct command *c = command_run(
			format("node add %s %s", world.machine[i].name, network_address_text(i)));

		if (!has_succeeded(c))
			violation("setup", "%s", command_errors(c));
	}
	sim.first_change = metadata_count_changes();
}

static void start_managers(void)
{
	for (unsigned host = NODES_MAX; host < NODES_MAX + sim.managers; host++) {
		struct command *manager = NULL;

		FOR_COMMANDS (c)
			if (c->action == WITH_MANAGER && c->process->machine == host &&
			    is_running(c) && !c->was_stopped)
				manager = c;
		manager = manager ?: command_start(host, "manager");
		manager->action = WITH_MANAGER;
		manager->is_daemon = true;
	}
}

/* The next command comes in the middle of the last one, after its end, or much later. */
static void wait_between_steps(unsigned overlap_percent)
{
	if (chance(overlap_percent))
		task_sleep(random_below(world.meta_latency_us << random_below(7)) * NS_US);
	else if (chance(92))
		process_await(sim.commands->process, sim.commands->is_daemon ? NS_S : 3 * NS_S);
	else
		task_sleep(random_below(20000) * NS_MS);
}

static void run_workload(void)
{
	unsigned overlap_percent = 10 + random_below(60);

	if (sim.managers && has(DO_schedule) && chance(70)) {
		start_managers();
		task_sleep(10 * NS_S); /* a new manager runs no schedules yet */
	}
	faults_begin();
	for (unsigned steps = 6 + random_below(22); steps--;) {
		start_managers();
		faults_step();
		workload_step();
		wait_between_steps(overlap_percent);
	}
	if (chance(50))
		faults_end();
	FOR_COMMANDS (c)
		if (!c->is_daemon)
			command_await(c);
	if (sim.has_faults)
		faults_end();
	start_managers();
}

static const char *find_unhealed(unsigned usable_nodes)
{
	struct volume_record r;

	FOR_VOLUMES (v)
		if (model_must_exist(v) && model_find_record(v, &r) && r.replicas >= 3 &&
		    r.replicas <= usable_nodes && stores_count_replicas(&r) < r.replicas)
			return r.name;
	return NULL;
}

/* Open volumes that lose their majority with the node, so that their repair cannot end. */
static void add_hopeless_volumes(unsigned dead)
{
	for (unsigned n = 1 + random_below(5); n-- && sim.nvolumes < VOLUMES_MAX;) {
		struct model_volume *v = model_add_volume(format("pair%u", n), NULL);
		struct command *c = command_start(
			random_host(),
			format("volume create %s --size 1M --thin --replicas 2 --shard-size 128M "
			       "--nodes %s,%s",
			       v->name, world.machine[dead].name, world.machine[!dead].name));

		c->volume = v;
		c->licence = MAY_CREATE;
		command_await(c);
		if (has_succeeded(c))
			client_await(client_start(random_host(), v, NULL, ""), 10 * NS_S);
	}
}

/* Returns how many nodes it makes unusable as targets. */
static unsigned add_obstacle(unsigned dead)
{
	unsigned host = random_host(), node = (dead + 1) % sim.nodes;

	if (chance(25)) {
		add_hopeless_volumes(dead);
	} else if (sim.managers > 1 && chance(60)) {
		trace("FAULT: %s reaches no node from now on", world.machine[host].name);
		for (unsigned i = 0; i < sim.daemons; i++)
			faults_cut(host, i, NEVER);
	} else if (host >= NODES_MAX + sim.managers && !stores_find_shard(node)) {
		trace("FAULT: %s is cut off from %s from now on", world.machine[node].name,
		      world.machine[host].name);
		faults_cut(host, node, NEVER);
		return 1;
	}
	return 0;
}

/* By W3_RESTART, as it was not opened since another node crashed. Only an operator may end that. */
static bool awaits_node(const char *volume)
{
	const struct command *c = command_run(format("volume info %s", volume));

	return strstr(c->process->output[0].bytes ?: "", "VOLUME_AWAITS_NODE");
}

/* A node of the healthy cluster dies. Whatever is in their way, the managers heal what they can. */
static void check_healing(void)
{
	unsigned dead = random_below(sim.nodes), usable;
	const char *volume;

	sim.disturbed_until = world.now + 24 * NS_HOUR;
	usable = servers_count_without(dead) - add_obstacle(dead);
	trace("FAULT: %s is down until its replicas are replaced", world.machine[dead].name);
	count_coverage(FAULT_lasting);
	process_kill(world.machine[dead].daemon, SIGKILL);
	for (uint64_t begin = world.now; (volume = find_unhealed(usable)); task_sleep(2 * NS_S)) {
		if (world.now <= begin + HEALING_LIMIT_NS)
			continue;
		if (!awaits_node(volume))
			violation("not-healed", "volume %s lacks a replica", volume);
		break;
	}
	faults_end();
	operator_recover();
}

static int direct(void *arg)
{
	scenario_configure();
	if (has(WITH_MIRROR)) {
		sites_run();
		return 0;
	}
	if (has(WITH_DISKS) && !has(WITH_FAMILY))
		servers_share();
	start_cluster();
	if (has(WITH_SERVICE)) {
		service_run_seed();
		return 0;
	}
	if (has(WITH_BACKUPS)) {
		backups_run_seed();
		return 0;
	}
	if (has(WITH_FAMILY)) {
		start_managers();
		family_run();
	} else {
		workload_prepare();
		if (has(WITH_CHAIN))
			restores_build_chain();
		run_workload();
	}
	operator_recover();
	if (has(FAULT_reader) && has(DO_schedule) && sim.managers && !sim.restored_at)
		holds_check_reader();
	if (has(FAULT_lasting) && sim.managers && sim.nodes > 3)
		check_healing();
	operator_verify();
	if (has(FAULT_full))
		space_delete_all();
	else
		operator_delete_all();
	return 0;
}

/* Each seed leaves out some features, so that the others meet more often. */
void scenario_prepare(uint64_t seed, uint64_t with, uint64_t without)
{
	heap_reset();
	world.prng = prng_make(seed, 0);
	for (unsigned f = 0; f < FEATURE_COUNT; f++)
		if (f != WITH_SERVICE && f != WITH_BACKUPS && f != WITH_DISKS)
			sim.features |= (uint64_t)chance(f == DO_snapshot    ? 90
							 : f <= WITH_MANAGER ? 60
							 : f < FAULT_kill    ? 15
									     : 30)
					<< f;
	sim.features |= (uint64_t)(seed % 4 == 0) << WITH_DISKS;
	if (with >> WITH_SERVICE & 1) /* its model knows neither */
		without |= 1ull << FAULT_restore | 1ull << FAULT_full;
	if (with >> WITH_SERVICE & 1 && seed % 4 == 1) /* exports with a service of their own */
		sim.features = (sim.features | 1ull << DO_export) &
			       ~(1ull << DO_delete | 1ull << DO_rename | 1ull << DO_view |
				 1ull << DO_standby);
	if (with >> WITH_BACKUPS & 1) /* it moves the clocks itself */
		without |= 1ull << FAULT_skew;
	sim.features = ((sim.features & ~(1ull << WITH_MIRROR)) | with) & ~without;
	build_machines();
}

void scenario_run(uint64_t seed, uint64_t with, uint64_t without)
{
	scenario_prepare(seed, with, without);
	world.page_keys = seed % 2 ? 0 : 1 + (unsigned)(seed / 2 % 2);
	world.compaction = 100;
	process_run_all(process_spawn(META_SERVER, direct, NULL));
}
