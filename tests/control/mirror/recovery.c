/* SPDX-License-Identifier: BSD-2-Clause */
/* After the faults: an operator follows the quoted remedies, and then checks both sites. */
#include "sites.h"

#define ROUNDS	      9u
#define REMEDIES_DEEP 3u
#define QUOTE	      "\"xbd "

static PER_SEED struct buffer followed; /* in this round */

/* Not templates or queries, and nothing that gives up the mirror or a node. */
static bool is_remedy(const char *line, const char *after)
{
	static const char *const never[] = {"export",	   "manager",	   "node",	   "status",
					    "mirror list", "mirror serve", "mirror remove"};

	for (unsigned i = 0; i < COUNT(never); i++)
		if (has_prefix(line, never[i]))
			return false;
	return !has_prefix(after, " on host") && !strpbrk(line, "\\ABCDEFGHIJKLMNOPQRSTUVWXYZ");
}

static void follow_remedies(struct site *s, const char *text, unsigned depth)
{
	if (strstr(text, "at the other site: "))
		s = other_site(s);
	while (depth < REMEDIES_DEEP && (text = strstr(text, QUOTE))) {
		int len = (int)strcspn(text += strlen(QUOTE), "\"");
		struct site *at = has_prefix(text + len, "\" there") ? other_site(s) : s;
		const char *line = format("%.*s", len, text), *key;
		struct command *c;

		at = has_prefix(line, "mirror sync") ? sites_find_primary() : at;
		key = format("<%u %s>", at->index, line);
		if (!text[len] || !is_remedy(line, text + len + 1) ||
		    (followed.len && strstr(followed.bytes, key)))
			continue;
		buffer_append(&followed, key, strlen(key));
		c = command_force_if_unclosed(site_run(at, line));
		if (has_succeeded(c))
			actions_note_resync(c);
		else
			follow_remedies(at, command_errors(c), depth + 1);
	}
}

/* Repeats a step that returns a problem, until that is NULL. */
static void repeat(const char *kind, const char *(*step)(struct site *s, const char *arg),
		   struct site *s, const char *arg)
{
	for (unsigned round = 0;; round++) {
		const char *problem;

		followed.len = 0;
		problem = step(s, arg);
		if (!problem)
			return;
		trace("== problem: %s", problem);
		if (round == ROUNDS)
			violation(kind, "%s", problem);
		task_sleep(min_u64(NS_S / 4 << 2 * round, 30 * NS_S));
	}
}

static const char *try_command(struct site *s, const char *line)
{
	struct command *c = command_force_if_unclosed(site_run(s, line));

	if (has_succeeded(c) ||
	    (has_prefix(line, "volume delete") && strstr(command_errors(c), "no volume")) ||
	    (strstr(line, "remove") && strstr(command_errors(c), "has no mirror")))
		return NULL;
	follow_remedies(s, command_errors(c), 0);
	return format("site %u: xbd %s: %s", s->index, line, command_errors(c));
}

void recovery_insist(struct site *s, const char *line)
{
	repeat("no-way-out", try_command, s, line);
}

static void export_briefly(struct site *s, const char *volume)
{
	struct command *c = port_start_export(s, volume, "");

	port_disconnect(port_connect(s, volume));
	command_stop(c, SIGTERM);
	if (s->is_undefined) /* an encrypted copy may not have got its key */
		follow_remedies(s, command_errors(c), 0);
}

static const char *follow_status(struct site *s, const char **role)
{
	const char *problem = NULL;
	struct command *c;
	json_t *status, *f;
	size_t i;

	for (unsigned host = NODES_MAX; host < META_SERVER; host++)
		files_remove_stale_sockets(host);
	c = site_run(s, "status");
	status = command_json(c);
	if (!has_succeeded(c))
		violation("status-fails", "%s", command_errors(c));
	*role = text_of(json_array_get(json_object_get(status, "mirrors"), 0), "role");
	json_array_foreach(json_object_get(status, "notes"), i, f)
	{
		if (strstr("CLEANUP_PENDING SHARDS_UNKNOWN", text_of(f, "code")))
			follow_remedies(s, text_of(f, "remedy"), 0);
	}
	json_array_foreach(json_object_get(status, "warnings"), i, f)
	{
		const char *code = text_of(f, "code");

		if (!strcmp(code, "NO_DAEMONS") ||
		    (!sim.managers && !strcmp(code, "SCHEDULE_OVERDUE")))
			continue;
		problem = format("site %u: %s %s: %s", s->index, code, text_of(f, "name"),
				 text_of(f, "text"));
		trace("status: %s", problem);
		if (!strcmp(code, "EXPORT_FENCED"))
			port_stop_exports(s, text_of(f, "name"));
		if (strstr(text_of(f, "remedy"), QUOTE "export"))
			export_briefly(s, format("%s", text_of(f, "name")));
		follow_remedies(s, text_of(f, "text"), 0);
		follow_remedies(s, text_of(f, "remedy"), 0);
	}
	return problem;
}

/* Finishes or cancels a switch. Only after a split can both sites have given up their role. */
static void choose_primary(void)
{
	struct site *s = &sites.at[random_below(SITES)];

	if (try_command(s, "mirror promote v0") &&
	    try_command(other_site(s), "mirror promote v0") && sites.is_split)
		try_command(s, "mirror promote v0 --force");
}

static const char *heal(struct site *unused, const char *arg)
{
	const char *problem = NULL, *role[SITES];
	struct site *primary = sites_find_primary();

	/* A manager needs no help, but waiting for it costs CPU time. */
	if (!sites.is_removed && primary->record.role == XBD_ROLE_PRIMARY &&
	    (!sim.managers || sites.is_split || arg))
		problem = try_command(primary, "mirror sync v0");
	FOR_SITES (s)
		problem = follow_status(s, &role[s->index]) ?: problem;
	if (sites.is_removed)
		return problem;
	if (!strcmp(role[0], "secondary") && !strcmp(role[1], "secondary"))
		choose_primary();
	if (strcmp(role[primary->index], "primary") || strcmp(role[!primary->index], "secondary"))
		return problem ?: format("the sites are %s and %s", role[0], role[1]);
	return problem;
}

static const char *use_volumes(struct site *s, const char *arg)
{
	return application_run(s, sites.members) ? NULL
						 : format("site %u serves no clients", s->index);
}

static const char *read_snapshot(struct site *s, const char *name)
{
	return application_audit(s, name, NULL) ? NULL
						: format("site %u: cannot read %s", s->index, name);
}

static const char *read_copy(struct site *s, const char *arg)
{
	json_t *list = json_object_get(command_json(site_run(s, "mirror list v0")), "mirrors");

	return read_snapshot(s, text_of(json_array_get(list, 0), "snapshot"));
}

void recovery_run(void)
{
	sites.is_split |= sites.is_removed;
	FOR_SITES (s)
		FOR_GROUPED (v)
			if (sites.is_removed)
				recovery_insist(s, format("mirror remove v%u --force", v));
	repeat("stays-unhealthy", heal, NULL, chance(60) ? "sync" : NULL);
	if (!sites.is_removed)
		history_end_split(sites_find_primary());
	FOR_SITES (s)
		if (!sites.is_removed && s != sites_find_primary())
			repeat("snapshot-lost", read_copy, s, NULL);
		else if (!s->is_undefined)
			repeat("volume-lost", use_volumes, s, NULL);
}

static json_t *list_snapshots(const struct site *s, const char *options)
{
	return json_object_get(command_json(site_run(s, format("snapshot list %s", options))),
			       "snapshots");
}

static unsigned count_snapshots(const json_t *list, const char *name)
{
	unsigned n = 0;

	for (size_t i = 0; i < json_array_size(list); i++)
		n += !strcmp(text_of(json_array_get(list, i), "name"), name);
	return n;
}

static const char *check_groups(struct site *s, const char *arg)
{
	const json_t *list = NULL;

	for (const struct instant *i = sites.instants; i; i = i->next) {
		unsigned n;

		if (i->origin != s->index || has_prefix(i->name, "mirror-"))
			continue;
		list = list ?: list_snapshots(s, "");
		n = count_snapshots(list, i->name);
		if (i->must_stay)
			repeat("snapshot-lost", read_snapshot, s, i->name);
		else if (n == sites.members)
			application_audit(s, i->name, NULL);
		if (!n || n == sites.members || !has_prefix(i->name, "group") || sim.restored_at)
			continue; /* a restore can lose the intent */
		if (!sim.managers)
			site_run(s, format("snapshot create %s",
					   sites_list_members(format("@%s", i->name))));
		return format("site %u: only %u volumes have %s", s->index, n, i->name);
	}
	return NULL;
}

/* Leaves only the mirror's snapshots. Hidden ones then show a chain that has not ended. */
static const char *check_growth(struct site *s, const char *arg)
{
	const char *problem = try_command(sites_find_primary(), "mirror sync v0");
	const json_t *list = list_snapshots(s, "--all");
	struct volume_record r;

	world.machine[self->machine].site = s->index;
	for (unsigned i = 0; metadata_get_volume(i, &r); i++)
		if (strstr(r.name, "-drill") || has_prefix(r.name, "volume-"))
			i -= !try_command(s, format("volume delete %s", r.name));
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *o = json_array_get(list, i);

		if (!has_prefix(text_of(o, "name"), "mirror-"))
			site_run(s, format("snapshot delete %s@%s", text_of(o, "volume"),
					   text_of(o, "name")));
	}
	if (json_array_size(list) == sites.members)
		return problem;
	return format("site %u keeps %zu snapshots of %u volumes", s->index, json_array_size(list),
		      sites.members);
}

void recovery_finish(void)
{
	struct site *any = &sites.at[random_below(SITES)];

	FOR_SITES (s)
		repeat("partial-group", check_groups, s, NULL);
	if (sites.is_removed || chance(85))
		return;
	FOR_COMMANDS (c)
		if (has_prefix(c->line, "snapshot schedule"))
			return;
	recovery_insist(any, "mirror add v0 --retain 1");
	repeat("growth", check_growth, any, NULL);
	count_event("growth-checked");
}
