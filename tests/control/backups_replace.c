/* SPDX-License-Identifier: BSD-2-Clause */
/* Restores into the volumes of the schedule. */
#include "backups.h"

/* Opens the volumes again. Each must have its present content, or all of the backup's. */
static bool take_replaced_content(const struct known *k, bool is_finished)
{
	const struct state *old = &m.state[m.nstates - 1];
	uint64_t instants = k->states;
	struct state now = {0};

	for (unsigned v = 0; v < m.members; v++) {
		m.export[v] = open_volume(NODES_MAX + 1, m.name[v]);
		for (unsigned block = 0; block < USED; block++)
			now.value[v][block] =
				transfer(m.export[v]->port, BLK_READ, block, UINT64_MAX);
		if (!is_finished && !memcmp(now.value[v], old->value[v], sizeof(now.value[v])))
			continue;
		for (unsigned s = 0; s < m.nstates; s++)
			if (memcmp(now.value[v], m.state[s].value[v], sizeof(now.value[v])))
				instants &= ~(1ull << s);
		if (!instants)
			violation("wrong-data", "%s has part of backup %s", m.name[v], k->name);
	}
	if (!memcmp(now.value, old->value, sizeof(now.value)))
		return false;
	now.since_s = now_s();
	m.state[m.nstates++] = now;
	return true;
}

static void close_volumes(void)
{
	for (unsigned v = 0; v < m.members; v++)
		close_volume(m.export[v]);
}

/* A run that was killed after its commit has left the backup as the content before the repeat. */
static void undo_replacement(const struct command *restore, unsigned before, bool is_repeat)
{
	const json_t *volumes = json_object_get(command_json(restore), "volumes");
	const struct known former = {"to undo", .states = 1ull << before};

	close_volumes();
	for (size_t i = 0; i < json_array_size(volumes); i++) {
		const json_t *o = json_array_get(volumes, i);

		run_surely("not-restored", format("snapshot rollback %s@%s",
						  json_string_value(json_object_get(o, "name")),
						  json_string_value(json_object_get(o, "undo"))));
	}
	(void)take_replaced_content(&former, !is_repeat);
}

/* The packets of its coordinator are no steps, so only a time reaches those. */
static struct command *run_until(const char *line, unsigned fuse, bool is_timed)
{
	struct command *c = script_start(random_host(), line);

	c->process->fuse = is_timed ? 0 : fuse;
	m.was_killed =
		is_timed && !process_await(c->process, 50 * NS_US * fuse * (1 + fuse / 1000));
	if (m.was_killed)
		command_stop(c, SIGKILL);
	command_await(c);
	task_sleep(m.was_killed ? 15 * NS_S : 0);
	return c;
}

/* It is killed at one step after the other, and repeated, until it finishes. */
void backups_replace_volumes(void)
{
	const unsigned stride = chance(20) ? 1 : 10 + random_below(100);
	const bool is_timed = chance(50);
	const char *path;
	struct known *k = m.known;

	path = script_find_path(FOLDER "/*Z", chance(50) ? 0 : -1);
	if (!path || m.has_lost_files || m.nstates + 2 * MEMBERS > STATES_MAX)
		return;
	while (strcmp(k->name, basename(path)))
		k++;
	m.is_replacing = true;
	for (unsigned fuse = 1 + random_below(stride > 1 ? stride : 1000), n = 0; m.is_replacing;
	     fuse += n++ < 150 ? stride : 100) {
		const unsigned before = m.nstates - 1;
		unsigned runs = 0;
		struct command *c;

		close_volumes();
		do {
			runs++;
			c = run_until(format("backup restore %s --replace", path), fuse, is_timed);
		} while (m.was_killed && chance(20));
		if (!m.was_killed && !has_succeeded(c) && strcmp(command_code(c), "LOCKED"))
			violation("not-restored", "xbd %s: %s", c->line, command_errors(c));
		m.is_replacing = !has_succeeded(c);
		if (take_replaced_content(k, !m.is_replacing) && !m.is_replacing && chance(50))
			undo_replacement(c, before, runs > 1);
	}
	count_event("replacements");
}
