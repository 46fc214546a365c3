/* SPDX-License-Identifier: BSD-2-Clause */
/* What goes wrong while the users work. */
#include "sim.h"

static PER_SEED uint64_t down_until[NODES_MAX];
static PER_SEED uint64_t paused_until;

/* Shorter than a lease, than a lock's TTL, or than the wait for a silent owner; or longer. */
static uint64_t pick_duration(void)
{
	static const unsigned most_ms[] = {500, 5000, 20000, 60000};
	unsigned ms = most_ms[random_below(COUNT(most_ms))];

	return prng_range(&world.prng, ms / 2, ms) * NS_MS;
}

/* Returns its end. A lasting fault stays until all commands have ended. */
static uint64_t begin_fault(enum feature fault, bool may_last, const char *what)
{
	uint64_t ns = may_last && chance(25) ? 24 * NS_HOUR : pick_duration();

	trace("FAULT: %s for %.1f s", what, (double)ns / NS_S);
	count_coverage(fault);
	sim.disturbed_until = max_u64(sim.disturbed_until, world.now + ns);
	return world.now + ns;
}

void faults_stall(struct process *p, enum feature fault)
{
	uint64_t end = begin_fault(
		fault, false,
		format("process %d on %s stalls", p->pid, world.machine[p->machine].name));

	paused_until = max_u64(paused_until, end);
	process_pause(p, end - world.now);
}

void on_fuse(void)
{
	if (has(WITH_BACKUPS))
		backups_on_fuse();
	if (!sim.has_faults)
		return;
	if (!has(FAULT_kill) || (has(FAULT_stall) && chance(50))) {
		faults_stall(self, FAULT_stall);
		return;
	}
	trace("FAULT: killed");
	count_coverage(FAULT_kill);
	if (has(WITH_SERVICE)) /* its volumes are without an owner for a moment */
		sim.disturbed_until = max_u64(sim.disturbed_until, world.now + 2 * NS_S);
	if (self->parent && chance(60))
		process_kill(self, SIGKILL);
	if (!self->has_ended || chance(60))
		command_stop(self->command, chance(75) ? SIGKILL : SIGTERM);
}

static void set_fuse(struct process *p)
{
	if (has(FAULT_kill) || has(FAULT_stall))
		p->fuse = 1 + random_below(32u << random_below(5));
}

void faults_aim_at(struct command *c)
{
	if (chance(25))
		set_fuse(c->process);
	else if (has(FAULT_kill) && sim.has_faults && chance(15))
		c->process->tears_after = 1 + random_below(5);
}

void faults_cut(unsigned a, unsigned b, uint64_t until)
{
	world.machine[a].cut_until[b] = world.machine[b].cut_until[a] = until;
}

void faults_crash(unsigned node, uint64_t until)
{
	down_until[node] = until;
	sim.disturbed_until = max_u64(sim.disturbed_until, until);
	process_kill(world.machine[node].daemon, SIGKILL);
}

static unsigned pick_machine(void)
{
	return chance(50) ? random_host() : random_below(sim.daemons);
}

static void partition(void)
{
	unsigned a = pick_machine(),
		 b = a >= NODES_MAX && chance(30) ? META_SERVER : random_below(sim.daemons);
	const char *name = world.machine[a].name, *other = world.machine[b].name;
	bool from_all = chance(60);
	uint64_t end;

	switch (random_below(4)) {
	case 0:
		faults_cut(a, b,
			   begin_fault(FAULT_partition, true,
				       format("%s is cut off from %s", name, other)));
		break;
	case 1:
		world.machine[b].cut_until[a] = begin_fault(
			FAULT_partition, true, format("%s cannot send to %s", other, name));
		break;
	default:
		end = begin_fault(
			FAULT_partition, true,
			format("%s is cut off from all %s", name, from_all ? "machines" : "nodes"));
		for (b = 0; b < (from_all ? MACHINES : NODES_MAX); b++)
			faults_cut(a, b, end);
	}
}

static void fill_stores(unsigned node)
{
	bool all = chance(40);
	uint64_t end =
		begin_fault(FAULT_full, true,
			    format("%s is full", all ? "every node" : world.machine[node].name));

	for (unsigned i = 0; i < sim.nodes; i++)
		if (all || i == node) {
			world.machine[i].full_until = end;
			world.machine[i].fill = random_below(FILLS);
		}
}

static void restore(void)
{
	unsigned to = metadata_round_up(
		prng_range(&world.prng, sim.first_change, metadata_count_changes()));

	trace("FAULT: the metadata goes back to #%u", to);
	count_coverage(FAULT_restore);
	sim.restored_at = world.now;
	metadata_restore(to);
}

void faults_begin(void)
{
	sim.has_faults = true;
	world.loss = has(FAULT_loss) ? random_below(60) : 0;
	world.duplication = has(FAULT_loss) ? random_below(60) : 0;
	world.uncertainty = has(FAULT_uncertain) ? 50 : 0;
}

void faults_step(void)
{
	unsigned node = random_below(sim.daemons);
	struct machine *m = &world.machine[node];

	for (unsigned i = 0; i < sim.daemons; i++)
		if (down_until[i] <= world.now)
			node_boot(i);
	FOR_COMMANDS (c)
		if (c->is_daemon && is_running(c) && chance(5))
			set_fuse(c->process);
	if (has(FAULT_crash) && chance(6)) {
		down_until[node] = begin_fault(FAULT_crash, true, format("%s is down", m->name));
		process_kill(m->daemon, chance(70) ? SIGKILL : SIGTERM);
	}
	if (has(FAULT_hang) && chance(5))
		faults_stall(m->daemon, FAULT_hang);
	if (has(FAULT_partition) && chance(9))
		partition();
	if (has(FAULT_full) && chance(8))
		fill_stores(node);
	if (has(FAULT_restore) && chance(6))
		restore();
}

/* Schedules follow the wall clock, so status rightly reports them while clocks disagree. */
static void synchronize_clocks(void)
{
	uint64_t latest = 0;

	for (unsigned i = NODES_MAX; i < NODES_MAX + sim.hosts; i++)
		latest = max_u64(latest, world.machine[i].wall_ns);
	for (unsigned i = NODES_MAX; i < NODES_MAX + sim.hosts; i++)
		world.machine[i].wall_ns = latest;
}

void faults_end(void)
{
	synchronize_clocks();
	sim.has_faults = false;
	world.loss = world.duplication = world.uncertainty = 0;
	for (struct machine *m = world.machine; m < world.machine + MACHINES; m++) {
		memset(m->cut_until, 0, sizeof(m->cut_until));
		m->full_until = 0;
	}
	task_sleep(max_u64(paused_until, world.now) - world.now);
	for (unsigned i = 0; i < sim.daemons; i++) {
		if (down_until[i])
			process_await(world.machine[i].daemon, 3 * NS_S); /* it may be stopping */
		node_boot(i);
	}
	task_sleep(10 * NS_MS);
	sim.disturbed_until = min_u64(sim.disturbed_until, world.now);
	trace("== all faults have ended");
}
