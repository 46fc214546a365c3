/* SPDX-License-Identifier: BSD-2-Clause */
/* What users do, several at once. An action returns its command, or NULL if it has no object. */
#include "sim.h"

#define SHARDS	    "--shard-size 128M"
#define EXPORTS_MAX 3u

static PER_SEED struct model_volume *focus; /* commands collide if they share their volume */
static PER_SEED const char *freed_name;
static PER_SEED unsigned names, usual_replicas;
static PER_SEED bool has_backup;

/* Now and then one that is only half created. */
static struct model_volume *pick_volume(void)
{
	for (unsigned i = 0; i < 2 * sim.nvolumes; i++) {
		struct model_volume *v = !i && focus && chance(60)
						 ? focus
						 : &sim.volumes[random_below(sim.nvolumes)];

		if (!v->is_deleted && (v->exists || chance(20)))
			return focus = v;
	}
	return NULL;
}

static struct model_snapshot *pick_snapshot(void)
{
	for (unsigned i = 0; i < 2 * sim.nsnapshots; i++) {
		struct model_snapshot *s =
			&sim.snapshots[!i && chance(50) ? sim.nsnapshots - 1
							: random_below(sim.nsnapshots)];

		if (!s->is_deleted && !s->volume->is_deleted && (s->exists || chance(20))) {
			focus = s->volume;
			return s;
		}
	}
	return NULL;
}

static const char *pick_node(void)
{
	return world.machine[random_below(sim.nodes)].name;
}

/* A name is reused once no command can mean its former volume. */
static const char *pick_name(void)
{
	const char *name = freed_name;

	FOR_COMMANDS (c)
		if (name && is_running(c) && strstr(c->line, name))
			name = NULL;
	if (!name)
		return format("v%02u", ++names);
	freed_name = NULL;
	return name;
}

static const char *maybe(unsigned percent, const char *option)
{
	return chance(percent) ? option : "";
}

static struct command *start(struct model_volume *v, unsigned licence,
			     void (*on_success)(struct command *c), const char *line)
{
	struct command *c = command_start(random_host(), line);

	c->volume = v;
	c->licence = licence;
	c->on_success = on_success;
	return c;
}

static struct command *start_plain(const char *line)
{
	return command_start(random_host(), line);
}

static void confirm_volume(struct command *c)
{
	c->volume->exists = true;
	focus = c->volume;
}

static struct command *do_create(void)
{
	unsigned replicas = chance(85) ? usual_replicas : 1 + random_below(3);
	const char *mode = maybe(replicas == 3 ? 15 : 0, " --mode in-sync");
	struct model_volume *v;

	if (sim.nvolumes == VOLUMES_MAX)
		return NULL;
	if (sim.daemons > sim.nodes && chance(70)) {
		replicas = 2;
		mode = format(" --mode in-sync --witness %s", world.machine[sim.nodes].name);
	}
	if (has(WITH_ENCRYPTION))
		mode = format("%s --encrypt", mode);
	v = model_add_volume(pick_name(), NULL);
	v->size_mib = chance(10) ? 129 : 16;
	return start(v, MAY_CREATE, confirm_volume,
		     format("volume create %s --size %uM --replicas %u " SHARDS "%s%s", v->name,
			    v->size_mib, replicas, mode,
			    maybe(v->size_mib > 16 ? 100 : 20, " --thin")));
}

static void confirm_deletion(struct command *c)
{
	if (!c->volume->is_deleted)
		freed_name = c->volume->name;
	c->volume->is_deleted = true;
}

static struct command *do_delete(void)
{
	struct model_volume *v = pick_volume();
	bool all = chance(50);

	if (!v)
		return NULL;
	return start(v, MAY_DELETE | MAY_FENCE | (all ? MAY_DELETE_SNAPSHOTS : 0), confirm_deletion,
		     format("volume delete %s%s%s", model_name(v), all ? " --with-snapshots" : "",
			    maybe(15, " --force")));
}

static void confirm_rename(struct command *c)
{
	struct model_volume *v = c->volume;

	if (!v->is_deleted)
		freed_name = v->name;
	v->name = v->new_name;
	v->new_name = NULL;
}

/* After a failure, the user tries the same name again. */
static struct command *do_rename(void)
{
	struct model_volume *v = pick_volume();

	if (!v || !v->exists || (v->new_name && !strcmp(model_name(v), v->new_name)))
		return NULL;
	FOR_COMMANDS (c)
		if (is_running(c) && c->volume == v &&
		    (c->action == DO_rename || c->licence & MAY_CREATE))
			return NULL;
	v->new_name = v->new_name ?: pick_name();
	return start(
		v, 0, confirm_rename,
		format("volume rename %s %s%s", model_name(v), v->new_name, maybe(15, " --force")));
}

static void confirm_size(struct command *c)
{
	c->volume->size_mib = (unsigned)max_u64(c->volume->size_mib, c->number);
}

static struct command *do_resize(void)
{
	struct model_volume *v = pick_volume();
	struct command *c;
	unsigned mib;

	if (!v)
		return NULL;
	mib = (unsigned)max_u64(v->size_mib, chance(50) ? 128 : 16) + 1;
	c = start(v, 0, confirm_size,
		  format("volume resize %s --size %uM --thin", model_name(v), mib));
	c->number = mib;
	return c;
}

static struct command *do_set(void)
{
	struct model_volume *v = pick_volume();

	if (v && sim.daemons > sim.nodes && chance(40))
		return start_plain(format("volume set %s --replicas 2 --witness %s", model_name(v),
					  world.machine[sim.nodes].name));
	return v ? start_plain(format("volume set %s --replicas %u", model_name(v),
				      1 + random_below(sim.nodes)))
		 : NULL;
}

static struct command *do_move(void)
{
	const char *from = pick_node(), *to = pick_node();
	struct model_volume *v = pick_volume();
	struct volume_record r;

	if (!v || !model_find_record(v, &r))
		return NULL;
	for (unsigned i = 0; i < 8; i++) {
		from = strstr(r.text, from) ? from : pick_node();
		to = strstr(r.text, to) ? pick_node() : to;
	}
	return start_plain(
		format("volume move %s %s %s%s", model_name(v), from, to, maybe(20, " --no-wait")));
}

static struct command *do_clone(void)
{
	struct model_snapshot *s = pick_snapshot();
	struct model_volume *v;

	if (!s || sim.nvolumes == VOLUMES_MAX)
		return NULL;
	v = model_add_volume(pick_name(), s);
	return start(v, MAY_CREATE, confirm_volume,
		     format("volume clone %s %s%s", model_snapshot_name(s), v->name,
			    maybe(20, " --replicas 3")));
}

static struct command *do_flatten(void)
{
	struct model_volume *v = pick_volume();

	if (v && chance(15))
		return start_plain(format("volume discard-lost %s", model_name(v)));
	return v ? start_plain(format("volume flatten %s%s", model_name(v),
				      chance(20) ? " --lost-as-zeroes" : ""))
		 : NULL;
}

static void confirm_snapshot(struct command *c)
{
	c->snapshot->exists = c->volume->exists = true;
	c->snapshot->span.end = world.now;
}

static struct command *do_snapshot(void)
{
	struct model_volume *v = pick_volume();
	struct model_snapshot *s;
	struct command *c;

	if (!v)
		return NULL;
	s = model_add_snapshot(v, format("s%u", sim.nsnapshots));
	c = start(
		v, 0, confirm_snapshot,
		format("snapshot create %s%s", model_snapshot_name(s), maybe(30, " --keep-owner")));
	c->snapshot = s;
	return c;
}

static void confirm_unsnapshot(struct command *c)
{
	c->snapshot->is_deleted = true;
}

static struct command *do_unsnapshot(void)
{
	struct model_snapshot *s = pick_snapshot();
	struct command *c;

	if (!s)
		return NULL;
	s->may_be_deleted = true;
	c = start(s->volume, 0, confirm_unsnapshot,
		  format("snapshot delete %s", model_snapshot_name(s)));
	c->snapshot = s;
	return c;
}

static struct command *do_rollback(void)
{
	struct model_snapshot *s = pick_snapshot();
	struct command *c;

	if (!s)
		return NULL;
	c = start(s->volume, MAY_FENCE, NULL,
		  format("snapshot rollback %s%s", model_snapshot_name(s), maybe(15, " --force")));
	c->write = model_add_write(s->volume, s);
	return c;
}

static struct command *do_schedule(void)
{
	unsigned retain = chance(50) ? 1 : 2 + random_below(8);
	struct model_volume *v = pick_volume();
	struct command *c;

	if (!v)
		return NULL;
	c = start(v, 0, NULL,
		  format("snapshot schedule %s --every 10s --retain %u", model_name(v), retain));
	c->number = retain;
	return c;
}

/* A volume whose last stream was this snapshot or an older one of its volume; else a new one. */
static struct model_volume *pick_receiver(const struct model_snapshot *s)
{
	FOR_VOLUMES (v)
		if (v->received && !v->is_deleted && !v->new_name &&
		    v->received->sent->volume == s->volume &&
		    (v->received->exists ? v->received->sent < s
					 : v->received->sent == s && !v->exists))
			return v;
	return sim.nvolumes < VOLUMES_MAX ? model_add_volume(pick_name(), NULL) : NULL;
}

static struct command *do_stream(void)
{
	struct model_snapshot *s = pick_snapshot();
	struct model_volume *v = s ? pick_receiver(s) : NULL;
	struct command *sender, *c;

	if (!v)
		return NULL;
	sender = start_plain(format("send %s%s", model_snapshot_name(s),
				    v->exists ? format(" --from %s", v->received->name) : ""));
	faults_aim_at(sender);
	if (!v->received || v->received->sent != s)
		v->received = model_add_snapshot(v, s->name);
	v->received->sent = s;
	c = start(v, MAY_CREATE | MAY_FENCE, confirm_snapshot,
		  format("receive %s%s --thin " SHARDS, model_name(v), maybe(15, " --force")));
	c->snapshot = v->received;
	/* A repeated stream may change nothing. */
	if (v->writes->source != s)
		c->write = model_add_write(v, s);
	descriptors_pipe(sender->process, c->process);
	return c;
}

static struct command *do_drain(void)
{
	const char *node = pick_node();

	return start_plain(format("node %sdrain %s", maybe(25, "un"), node));
}

static struct command *do_rebalance(void)
{
	return start_plain(format("rebalance%s", maybe(20, " cancel")));
}

static struct command *do_maintenance(void)
{
	const char *node = pick_node();

	return start_plain(format("node %smaintenance %s", maybe(30, "end-"), node));
}

static struct command *do_pause(void)
{
	bool pauses = chance(60);
	struct command *c = start_plain(pauses ? "manager pause" : "manager resume");

	c->number = pauses;
	return c;
}

static struct command *start_export(struct model_volume *v, struct model_snapshot *s,
				    const char *options)
{
	unsigned running = 0;
	struct command *c;

	FOR_COMMANDS (other)
		running += other->rounds_wanted && is_running(other);
	c = client_start(random_host(), v, s, options);
	c->exits_when_done = running >= EXPORTS_MAX || chance(55);
	return c;
}

/* Mostly, an export that runs is stopped instead. */
static struct command *do_export(void)
{
	struct model_volume *v = pick_volume();

	FOR_COMMANDS (c)
		if (c->rounds_wanted && is_running(c) && c->volume == v && chance(80)) {
			command_stop(c, SIGTERM);
			return NULL;
		}
	return v ? start_export(v, NULL, chance(20) ? "--wait" : maybe(20, "--take-over")) : NULL;
}

static struct command *do_standby(void)
{
	struct model_volume *v = pick_volume();

	return v ? start_export(v, NULL, "--standby") : NULL;
}

static struct command *do_view(void)
{
	struct model_snapshot *s = pick_snapshot();

	return s ? start_export(s->volume, s, "") : NULL;
}

static void confirm_backup(struct command *c)
{
	has_backup = true;
}

/* The manual forbids other commands during a restore or rebuild. */
static struct command *run_alone(const char *line, enum feature action)
{
	struct command *c;

	FOR_COMMANDS (other)
		if (!other->is_daemon)
			command_await(other);
	c = command_start(NODES_MAX, line);
	c->action = action;
	faults_aim_at(c);
	command_await(c);
	return NULL;
}

static struct command *do_backup(void)
{
	struct command *c;

	if (has_backup && has(FAULT_restore)) {
		sim.restored_at = world.now;
		return run_alone("meta restore /backup --force", DO_backup);
	}
	c = command_start(NODES_MAX, "meta backup /backup");
	c->on_success = confirm_backup;
	return c;
}

static struct command *do_rebuild(void)
{
	return sim.restored_at ? run_alone("meta rebuild", DO_rebuild) : NULL;
}

static struct command *do_status(void)
{
	static const char *const lines[] = {"status", "volume list", "snapshot list", "df"};

	return start_plain(lines[random_below(COUNT(lines))]);
}

void workload_prepare(void)
{
	usual_replicas = chance(80) ? 3 : 2;
	for (unsigned n = 1 + random_below(2); n--;) {
		struct command *c = do_create();

		command_await(c);
		if (has_succeeded(c))
			c = start_export(c->volume, NULL, "");
		if (!c->is_daemon || !client_await(c, COMMAND_LIMIT_NS))
			violation("setup", "xbd %s: %s", c->line, command_errors(c));
	}
}

/* Some sequences are too rare by chance: a name is reused, or used right after a restore. */
static enum feature pick_sequel(void)
{
	if (sim.restored_at >= sim.commands->span.begin) {
		focus = &sim.volumes[sim.nvolumes - 1];
		return chance(70) ? DO_export : DO_delete;
	}
	if (freed_name)
		return DO_create;
	return sim.commands->action == DO_schedule ? DO_schedule : FEATURE_COUNT;
}

void workload_step(void)
{
	static const struct {
		struct command *(*start)(void);
		unsigned weight;
	} actions[] = {
#define X(name, weight) {do_##name, weight},
		ACTIONS(X)
#undef X
	};
	struct command *c = NULL;

	FOR_COMMANDS (export)
		if (export->is_connected && is_running(export) && chance(25))
			client_add_round(export);
	for (unsigned tries = 0; !c && tries < 100; tries++) {
		bool is_sequel = !tries && chance(50);
		enum feature action = is_sequel ? pick_sequel() : random_below(ACTION_COUNT);

		if (action < ACTION_COUNT && has(action) &&
		    (is_sequel || random_below(WEIGHT_MAX) < actions[action].weight))
			c = actions[action].start();
		if (c) {
			c->action = action;
			faults_aim_at(c);
		}
	}
}
