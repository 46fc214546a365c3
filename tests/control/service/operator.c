/* SPDX-License-Identifier: BSD-2-Clause */
/* A seed: guests come and go, one operator changes their volumes, and the services are disturbed.
 */
#include "service.h"

#include "serve/service/service.h"

#define GUESTS_MAX 6u
#define LINGER_NS  (100 * NS_S) /* until each volume has closed, also after a resync */

static const char *const volume_names[] = {"a", "b", "c"}, *const snapshot_names[] = {"s", "t"};

static PER_SEED struct command *last_command;
static PER_SEED uint64_t revoked_at[VOLUMES_MAX], last_revoked_at[VOLUMES_MAX], keys_at[MACHINES];

struct model_volume *operator_find_volume(const char *name)
{
	struct volume_record r;

	FOR_VOLUMES (v)
		if (model_find_record(v, &r) && !strcmp(r.name, name))
			return v;
	return NULL;
}

/* One that has failed without a clear refusal may be finished by a later command. */
bool operator_may_have(enum feature action, const struct model_volume *v, uint64_t since)
{
	FOR_COMMANDS (c)
		if (c->action == action && (!v || c->volume == v) && c->licence &&
		    (c->span.end >= since || (v && !has_succeeded(c))))
			return true;
	return false;
}

uint64_t operator_revoked_at(const struct model_volume *v)
{
	return revoked_at[v - sim.volumes];
}

uint64_t operator_last_revocation(const struct model_volume *v)
{
	return last_revoked_at[v - sim.volumes];
}

static struct command *start(enum feature action, struct model_volume *v, unsigned licence,
			     void (*on_success)(struct command *c), const char *line)
{
	struct command *c = last_command = command_start(random_host(), line);

	c->action = action;
	c->volume = v;
	c->licence = licence;
	c->on_success = on_success;
	return c;
}

static const char *pick_name(void)
{
	return volume_names[chance(50) ? 0 : random_below(COUNT(volume_names))];
}

static const char *pick_snapshot_name(void)
{
	return snapshot_names[chance(25)];
}

/* The one that the name can mean now; NULL = there is none, or a command has left doubt. */
static struct model_snapshot *find_snapshot(const struct model_volume *v, const char *name)
{
	struct model_snapshot *found = NULL;

	FOR_ALL_SNAPSHOTS (s)
		if (s->volume == v && !s->is_deleted && !strcmp(s->name, name))
			found = s;
	return found;
}

static void create_volume(const char *name, const struct model_snapshot *source, const char *line)
{
	struct model_volume *v;

	if (sim.nvolumes == VOLUMES_MAX)
		return;
	v = model_add_volume(name, source);
	v->size_mib = 1;
	start(source ? DO_clone : DO_create, v, MAY_CREATE, NULL, line);
}

static void create_empty_volume(const char *name)
{
	create_volume(name, NULL,
		      format("volume create %s --size %uM --thin --shard-size 128M%s", name,
			     chance(30) ? 129 : 16, has(WITH_ENCRYPTION) ? " --encrypt" : ""));
}

static void confirm_size(struct command *c)
{
	c->volume->size_mib = c->number;
}

static void confirm_snapshot(struct command *c)
{
	c->snapshot->exists = true;
	c->snapshot->span.end = world.now;
}

static void confirm_unsnapshot(struct command *c)
{
	c->snapshot->is_deleted = true;
	c->snapshot->deleted_at = world.now;
}

static void confirm_revocation(struct command *c)
{
	revoked_at[c->volume - sim.volumes] = last_revoked_at[c->volume - sim.volumes] = world.now;
	count_event("revocations");
}

static void change_snapshot(struct model_volume *v, const char *volume)
{
	const char *own = pick_snapshot_name(), *name = format("%s@%s", volume, own);
	struct model_snapshot *s = find_snapshot(v, own);
	const char *free_name = volume_names[random_below(COUNT(volume_names))];

	if (!s && sim.nsnapshots < SNAPSHOTS_MAX) {
		start(DO_snapshot, v, 0, confirm_snapshot, format("snapshot create %s", name))
			->snapshot = model_add_snapshot(v, own);
	} else if (s && has(DO_clone) && !operator_find_volume(free_name) && chance(50)) {
		create_volume(free_name, s, format("volume clone %s %s", name, free_name));
	} else if (s && has(DO_rollback) && chance(50)) {
		start(DO_rollback, v, MAY_FENCE, guests_check_unused,
		      format("snapshot rollback %s", name))
			->write = model_add_write(v, s);
	} else if (s) {
		s->may_be_deleted = true;
		start(DO_unsnapshot, v, 0, confirm_unsnapshot, format("snapshot delete %s", name))
			->snapshot = s;
	}
}

static void change_grant(struct model_volume *v, const char *name)
{
	if (operator_revoked_at(v) == NEVER) {
		start(FEATURE_COUNT, v, 0, confirm_revocation,
		      format("volume unpublish %s remote", name));
		return;
	}
	revoked_at[v - sim.volumes] = NEVER;
	start(FEATURE_COUNT, v, 0, NULL,
	      format("volume publish %s remote --nqn " REMOTE_NQN " --no-secret --address %s%s",
		     name, network_address_text(REMOTE_MACHINE), chance(50) ? " --shared" : ""));
}

static void run_command(void)
{
	const char *name = pick_name(), *other = volume_names[random_below(COUNT(volume_names))];
	struct model_volume *v = operator_find_volume(name);
	unsigned choice = random_below(100), mib = 129 + sim.nsnapshots + sim.nvolumes;

	if (!v)
		create_empty_volume(name);
	else if (choice < 15 && has(DO_delete))
		start(DO_delete, v, MAY_DELETE | MAY_DELETE_SNAPSHOTS, guests_check_unused,
		      format("volume delete %s --with-snapshots", name));
	else if (choice < 35 && has(DO_rename) && !operator_find_volume(other))
		start(DO_rename, v, MAY_FENCE, NULL, format("volume rename %s %s", name, other));
	else if (choice < 45 && has(DO_resize))
		start(DO_resize, v, 0, confirm_size,
		      format("volume resize %s --size %uM --thin", name,
			     (unsigned)max_u64(mib, v->size_mib + 1)))
			->number = (unsigned)max_u64(mib, v->size_mib + 1);
	else if (choice < 65 && has(DO_standby))
		change_grant(v, name);
	else if (has(DO_snapshot))
		change_snapshot(v, name);
}

static void add_guest(void)
{
	const char *name = pick_name();
	const struct model_volume *v = operator_find_volume(name);

	if (v && has(DO_standby) && chance(operator_revoked_at(v) == NEVER ? 70 : 10))
		guest_start(random_host(), name, true);
	else if (has(DO_view) && chance(25))
		guest_start(random_host(), format("%s@%s", name, pick_snapshot_name()), false);
	else
		guest_start(random_host(), name, false);
}

static void disturb_until(uint64_t ns)
{
	sim.disturbed_until = max_u64(sim.disturbed_until, world.now + ns);
}

/* An ordinary restart and a move are no faults: nothing that they do to a guest is excused. */
static void disturb_service(unsigned host)
{
	struct process *p = chance(50) ? systemd_supervisor(host) : systemd_worker(host, 0);
	const char *name = world.machine[host].name;
	unsigned choice = random_below(100);

	if (choice < 45) {
		trace("== the service of %s restarts", name);
		count_event("restarts");
		systemd_restart(host, chance(50) ? random_below(5000) * NS_MS : 0);
	} else if (choice < 60 && systemd_worker(host, 0)) {
		systemd_worker(host, 0)->busy_percent = 100;
	} else if (choice < 70 && has(WITH_ENCRYPTION)) {
		keys_at[host] = world.now + random_below(40) * NS_S;
		trace("FAULT: %s gets no keys for a while", name);
		world.machine[host].lacks_keys = true;
		disturb_until(keys_at[host] - world.now + 5 * NS_S);
	} else if (choice < 78 && has(FAULT_partition)) {
		const uint64_t ns = (10 + random_below(80)) * NS_S;

		trace("FAULT: %s is cut off with its guests", name);
		disturb_until(ns);
		for (unsigned other = 0; other < MACHINES; other++)
			if (other != host)
				faults_cut(host, other, world.now + ns);
	} else if (choice < 88 && p && has(FAULT_kill)) {
		trace("FAULT: process %d on %s is killed", p->pid, name);
		disturb_until(2 * NS_S);
		process_kill(p, SIGKILL);
	} else if (p && has(FAULT_stall)) {
		faults_stall(p, FAULT_stall);
	}
}

/* The service of a command serves neither snapshots nor remote clients, and follows no name. */
static bool allows_own_services(void)
{
	return !has(DO_delete) && !has(DO_rename) && !has(DO_view) && !has(DO_standby);
}

static PER_SEED const struct process *own_services[MACHINES];

REPLACE(int, service_run_own, const struct service_own_config *cfg)
{
	int err;

	if (has(WITH_SERVICE) && !allows_own_services())
		return -EIO;
	own_services[self->machine] = self;
	err = REAL(service_run_own)(cfg);
	if (self->signo == SIGTERM)
		guests_note_crash();
	return err;
}

bool operator_is_ending_own(unsigned host)
{
	const struct process *p = own_services[host];

	return p && p->signo == SIGTERM && systemd_is_active(EXPORT_UNIT(host));
}

static void disturb_export(unsigned host)
{
	const unsigned unit = EXPORT_UNIT(host), choice = random_below(100);
	struct process *p = systemd_supervisor(unit);

	if (!systemd_is_active(unit)) {
		systemd_start_export(
			host,
			format("%s --wait%s%s", volume_names[0], chance(50) ? " --standby" : "",
			       allows_own_services() && chance(70) ? " --unix-mode 0600" : ""));
		count_event("pins");
	} else if (choice < 50) {
		trace("== the export of %s restarts", world.machine[host].name);
		systemd_restart(unit, chance(30) ? random_below(5000) * NS_MS : 0);
	} else if (choice < 70) {
		trace("== the export of %s stops", world.machine[host].name);
		systemd_stop(unit);
	} else if (choice < 90 && p && has(FAULT_kill)) {
		trace("FAULT: the export %d is killed", p->pid);
		disturb_until(2 * NS_S);
		process_kill(p, SIGKILL);
	} else if (p && has(FAULT_stall)) {
		faults_stall(p, FAULT_stall);
	}
}

static void pass_time(uint64_t ns)
{
	for (uint64_t end = world.now + ns; world.now < end;) {
		task_sleep(min_u64(end - world.now, NS_S));
		guests_check_status();
		for (unsigned host = 0; host < MACHINES; host++)
			world.machine[host].lacks_keys &= world.now < keys_at[host];
	}
}

static void take_step(void)
{
	unsigned choice = random_below(100);

	faults_step();
	if (choice < 40 && guests_count() < GUESTS_MAX)
		add_guest();
	else if (choice < 75 && !is_running(last_command))
		run_command();
	else if (has(DO_export) && chance(50))
		disturb_export(random_host());
	else
		disturb_service(random_host());
	pass_time((uint64_t)random_below(4u << random_below(12)) * NS_MS);
}

static void check_all_closed(unsigned host)
{
	struct command *c = command_start(host, "worker list");

	command_await(c);
	if (strstr(c->process->output[0].bytes ?: "", "\"volume\""))
		violation("stays-open", "%s", c->process->output[0].bytes);
}

static void read_back(void)
{
	trace("== everything is read back");
	for (unsigned i = 0; i < COUNT(volume_names); i++) {
		struct model_volume *v = operator_find_volume(volume_names[i]);
		struct guest *g = v ? guest_start(random_host(), volume_names[i], false) : NULL;

		guests_dismiss();
		if (g && !g->served_at && operator_revoked_at(v) != NEVER && !has(DO_standby) &&
		    !operator_may_have(DO_delete, v, world.now) &&
		    !operator_may_have(DO_clone, v, world.now) &&
		    !operator_may_have(DO_create, v, world.now))
			violation("volume-lost", "%s cannot be read", volume_names[i]);
	}
}

void service_run_seed(void)
{
	for (unsigned host = NODES_MAX; host < NODES_MAX + sim.hosts; host++)
		systemd_start(host);
	create_empty_volume(volume_names[0]);
	command_await(last_command);
	if (allows_own_services() && has(DO_export)) /* or they would not follow their guests */
		command_run(format("volume standby %s host1,host2,host3", volume_names[0]));
	faults_begin();
	for (unsigned steps = 15 + random_below(40); steps--;)
		take_step();
	memset(keys_at, 0, sizeof(keys_at));
	pass_time(10 * NS_S);
	faults_end();
	command_await(last_command);
	guests_dismiss();
	for (unsigned host = NODES_MAX; host < NODES_MAX + sim.hosts; host++)
		if (systemd_is_active(EXPORT_UNIT(host)))
			systemd_stop(EXPORT_UNIT(host));
	task_sleep(25 * NS_S); /* a catalog that has lost etcd finds it again */
	read_back();
	if (!chance(20))
		return;
	task_sleep(LINGER_NS);
	check_all_closed(random_host());
}
