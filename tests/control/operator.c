/* SPDX-License-Identifier: BSD-2-Clause */
/* After the faults: an operator who only waits, and runs the commands that xbd quotes. */
#include <ctype.h>

#include "sim.h"

#define ROUNDS		10u
#define REMEDIES_DEEP	3u
#define CLIENT_LIMIT_NS (120 * NS_S)
#define QUOTE		"\"xbd "
#define HIDDEN		"deleted-"

static PER_SEED struct buffer followed; /* in this round */

static const char *text_of(const json_t *o, const char *key)
{
	return json_string_value(json_object_get(o, key)) ?: "";
}

/* The times in the names of snapshots have capitals too. */
static bool has_placeholder(const char *line)
{
	for (const char *at = line; *at; at++)
		if (*at == '\\' || (isupper((unsigned char)*at) &&
				    (at == line || !isdigit((unsigned char)at[-1]))))
			return true;
	return false;
}

/* Not quotes within JSON, templates, the manager, or advice for nodes that are gone for good. */
static bool is_remedy(const char *line, const char *after)
{
	if (!strncmp(after, " on host", 8)) /* the holder of a lock */
		return false;
	return !has_placeholder(line) && (strncmp(line, "export", 6) || !strstr(line, "--")) &&
	       strcmp(line, "manager") && strncmp(line, "node remove", 11) &&
	       strncmp(line, "node drain", 10);
}

static void stop_export(struct command *c)
{
	command_stop(c, SIGTERM);
	command_await(c);
}

/* An export has no client here, and is stopped when it serves. */
static struct command *run_remedy(const char *line)
{
	struct command *c = command_start(random_host(), line);

	if (!strcmp(line, "manager resume"))
		c->action = DO_pause;
	c->is_daemon = c->was_stopped = !strncmp(line, "export", 6);
	if (c->is_daemon) {
		for (unsigned i = 0; i < 60 && !c->is_connected; i++)
			process_await(c->process, NS_S / 2);
		command_stop(c, SIGTERM);
	}
	command_await(c);
	return c;
}

static void follow_remedies(const char *text, unsigned depth)
{
	while (depth < REMEDIES_DEEP && (text = strstr(text, QUOTE))) {
		int len = (int)strcspn(text += strlen(QUOTE), "\"");
		const char *line = format("%.*s", len, text), *key = format("<%s>", line);
		struct command *c;

		if (!text[len] || !is_remedy(line, text + len + 1) ||
		    (followed.len && strstr(followed.bytes, key)))
			continue;
		buffer_append(&followed, key, strlen(key));
		c = run_remedy(line);
		if (!has_succeeded(c))
			follow_remedies(command_errors(c), depth + 1);
	}
}

static void end_round(unsigned round)
{
	followed.len = 0;
	task_sleep(min_u64(NS_S << 2 * round, 40 * NS_S));
}

static void insist(const char *line)
{
	for (unsigned round = 0;; end_round(round++)) {
		struct command *c = command_run(line);

		if (has_succeeded(c))
			return;
		if (round == ROUNDS)
			violation("no-way-out", "xbd %s: %s", line, command_errors(c));
		follow_remedies(command_errors(c), 0);
	}
}

static bool is_one_of(const char *code, const char *list)
{
	return strstr(list, format(" %s ", code));
}

/* The operator takes back its own decisions. True = the note must disappear. */
static bool follow_note(const json_t *note)
{
	const char *code = text_of(note, "code"), *name = text_of(note, "name");

	if (is_one_of(code,
		      " MANAGER_PAUSED NODE_IN_MAINTENANCE SHARDS_UNKNOWN CLEANUP_PENDING ")) {
		follow_remedies(text_of(note, "remedy"), 0);
		return strcmp(code, "SHARDS_UNKNOWN");
	}
	if (strcmp(code, "NODE_DRAINED"))
		return false;
	if (strncmp(name, "lost-", 5)) /* a drain may lack the nodes to end */
		command_run(format("node undrain %s", name));
	else if (has_succeeded(command_run(format("node drain %s", name))))
		command_run(format("node remove %s", name)); /* as the rebuild has advised */
	return true;
}

/* Returns a problem that status has reported; NULL = none. */
static const char *follow_status(void)
{
	const char *problem = NULL;
	struct command *c;
	json_t *status, *f;
	size_t i;

	for (unsigned host = NODES_MAX; host < META_SERVER; host++)
		files_remove_stale_sockets(host);
	c = command_run("status");
	status = command_json(c);
	if (!has_succeeded(c))
		violation("status-fails", "%s", command_errors(c));
	json_array_foreach(json_object_get(status, "notes"), i, f)
	{
		if (follow_note(f))
			problem = format("%s: %s", text_of(f, "name"), text_of(f, "text"));
	}
	json_array_foreach(json_object_get(status, "warnings"), i, f)
	{
		const char *code = text_of(f, "code");

		if (!strcmp(code, "NO_DAEMONS") ||
		    (!sim.managers && !strcmp(code, "SCHEDULE_OVERDUE")))
			continue;
		problem = format("%s %s: %s", code, text_of(f, "name"), text_of(f, "text"));
		trace("status: %s", problem);
		follow_remedies(text_of(f, "remedy"), 0);
	}
	json_decref(status);
	return problem;
}

/* Clients that nobody has displaced must continue. The exports of all others are stopped. */
static void check_clients(void)
{
	FOR_COMMANDS (c) {
		if (!c->rounds_wanted || !is_running(c))
			continue;
		if (c->was_stopped || !c->rounds_done || client_is_excused(c)) {
			stop_export(c);
			continue;
		}
		client_add_round(c);
		if (sim.restored_at && !client_await(c, CLIENT_LIMIT_NS))
			follow_status(); /* it may wait for a rebuild */
		if (!client_await(c, CLIENT_LIMIT_NS))
			violation("client-hangs", "xbd %s: %s", c->line, command_errors(c));
	}
}

static const char *find_missing_replica(void)
{
	struct volume_record r;

	for (unsigned i = 0; metadata_get_volume(i, &r); i++)
		if (stores_count_replicas(&r) < r.replicas)
			return format("status is healthy, but volume %s lacks replicas", r.name);
	return NULL;
}

void operator_recover(void)
{
	const char *problem;

	check_clients();
	FOR_COMMANDS (c)
		if (strstr(command_errors(c), "repeat the rebuild when it is back"))
			follow_remedies(QUOTE "meta rebuild\"", 0);
	for (unsigned round = 0; (problem = follow_status() ?: find_missing_replica());
	     end_round(round++))
		if (round == ROUNDS)
			violation("stays-unhealthy", "%s", problem);
	followed.len = 0;
	if (has(DO_rebalance) && chance(30))
		insist("rebalance");
}

static void read_back(struct model_volume *v, struct model_snapshot *s)
{
	for (unsigned round = 0;; end_round(round++)) {
		struct command *c = client_start(random_host(), v, s, s ? "" : "--take-over");
		bool has_read;

		c->only_reads = true;
		c->number = s || sim.restored_at ? 0 : v->size_mib;
		has_read = client_await(c, CLIENT_LIMIT_NS);
		stop_export(c);
		if (has_read)
			return;
		if (round == 3)
			violation(s ? "snapshot-lost" : "volume-lost", "xbd %s: %s", c->line,
				  command_errors(c));
		follow_remedies(command_errors(c), 0);
	}
}

static bool is_hidden(const struct volume_record *r)
{
	return !strncmp(r->name, HIDDEN, strlen(HIDDEN));
}

void operator_verify(void)
{
	struct volume_record r;

	trace("== everything is read back");
	FOR_COMMANDS (c)
		if (c->rounds_wanted)
			stop_export(c);
	FOR_ALL_SNAPSHOTS (s)
		if (model_must_keep(s))
			read_back(s->volume, s);
	FOR_VOLUMES (v) {
		bool is_listed = model_find_record(v, &r) && !is_hidden(&r);

		if (model_must_exist(v) || (is_listed && v->exists && !v->is_deleted))
			read_back(v, NULL);
		if (is_listed && v->is_deleted && !v->is_created_again && !sim.restored_at)
			violation("delete-undone", "the deleted volume %s exists", r.name);
	}
}

/* Returns an error; NULL = none. */
static const char *delete_volumes(unsigned round)
{
	/* A restore can lose the evidence that a clone is gone. The error then advises --force. */
	bool forces = sim.restored_at && round > 4;
	/* A manager removes deleted volumes by itself, once no clone needs them. */
	bool with_hidden = forces || (round > 1 && !sim.managers);
	const char *names[4 * VOLUMES_MAX], *problem = NULL;
	struct volume_record r;
	unsigned n = 0;

	for (unsigned i = 0; metadata_get_volume(i, &r); i++)
		if (with_hidden || !is_hidden(&r))
			names[n++] =
				format("%s%s", r.name, forces && is_hidden(&r) ? " --force" : "");
	while (n) {
		unsigned i = random_below(n);
		struct command *c = command_force_if_unclosed(
			command_run(format("volume delete %s --with-snapshots", names[i])));

		names[i] = names[--n];
		if (!has_succeeded(c)) {
			problem = format("xbd %s: %s", c->line, command_errors(c));
			follow_remedies(command_errors(c), 0);
		}
	}
	return problem;
}

void operator_delete_all(void)
{
	trace("== everything is deleted");
	sim.nvolumes = sim.nsnapshots = 0;
	for (unsigned round = 0;; end_round(round++)) {
		const char *error = delete_volumes(round);
		const char *left = stores_find_leftover();
		struct volume_record r;

		if (metadata_get_volume(0, &r))
			left = format("volume %s remains", r.name);
		if (!left)
			return;
		if (round == ROUNDS)
			violation(error ? "cannot-delete" : "space-leak", "%s", error ?: left);
		if (error && round < 3)
			continue;
		/* As xbd-volume-delete(1) says, this frees what nodes have kept while they were
		 * down. */
		follow_remedies(command_errors(command_run("rebalance")), 0);
		if (round)
			follow_status();
	}
}
