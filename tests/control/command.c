/* SPDX-License-Identifier: BSD-2-Clause */
/* Runs command lines of xbd as simulated processes. */
#include "sim.h"

#define WORDS_MAX 32

static int run_xbd(void *arg)
{
	const struct command *c = arg;
	bool has_json = !c->is_daemon && strncmp(c->line, "send ", 5) &&
			strncmp(c->line, "export ", 7) && strncmp(c->line, "mirror serve", 12);
	char *argv[WORDS_MAX], *rest = format("xbd %s%s", c->line, has_json ? " --json" : "");
	int argc = 0;

	trace("$ xbd %s", c->line);
	while ((argv[argc] = strtok_r(NULL, *rest == '\'' ? "'" : " ", &rest)))
		XBD_ASSERT(++argc < WORDS_MAX);
	return REAL(main)(argc, argv);
}

json_t *command_json(const struct command *c)
{
	return json_loads(c->process->output[0].bytes ?: "", 0, NULL);
}

const char *command_errors(const struct command *c)
{
	return c->process->output[1].bytes ?: "";
}

const char *command_code(const struct command *c)
{
	json_t *o = json_loads(strstr(command_errors(c), "{\"error\"") ?: "",
			       JSON_DISABLE_EOF_CHECK, NULL);

	return json_string_value(json_object_get(json_object_get(o, "error"), "code")) ?: "";
}

struct command *command_force_if_unclosed(struct command *c)
{
	if (strcmp(command_code(c), "OWNER_SILENT") || !strstr(command_errors(c), "add --force"))
		return c;
	count_event("forced");
	c = command_start(c->process->machine, format("%s --force", c->line));
	command_await(c);
	return c;
}

/* These errors promise that the command has no effect, now or later. */
static bool was_refused(const struct command *c)
{
	static const char *const codes[] = {"HAS_SNAPSHOTS", "IN_USE",	  "IN_USE_HERE",
					    "LOCKED",	     "NOT_FOUND", "OWNER_SILENT"};
	const char *code = command_code(c);

	for (unsigned i = 0; i < COUNT(codes); i++)
		if (!strcmp(code, codes[i]))
			return true;
	return false;
}

static void handle_exit(struct process *p)
{
	struct command *c = p->command;

	c->span.end = world.now;
	if (is_verbose)
		trace("exit %d %s: xbd %s", p->result, command_code(c), c->line);
	if (c->action == WITH_MANAGER && !c->was_stopped)
		violation("manager-exited", "%s", command_errors(c));
	if (c->is_connected && !c->was_stopped && !client_is_excused(c))
		violation("client-ended", "xbd %s has exited: %s", c->line, command_errors(c));
	if (c->is_daemon)
		return;
	if (p->result > 0 && c->licence && sim.restored_at < c->span.begin && was_refused(c))
		c->licence = 0;
	if (p->result)
		return;
	count_coverage(c->action);
	client_check_unused(c);
	if (c->write)
		c->write->span.end = world.now;
	if (c->on_success)
		c->on_success(c);
}

struct command *command_start(unsigned host, const char *line)
{
	struct command *c = malloc(sizeof(*c));

	*c = (struct command){sim.commands,
			      line,
			      process_spawn(host, run_xbd, c),
			      {world.now, NEVER},
			      FEATURE_COUNT};
	c->process->command = c;
	c->process->on_exit = handle_exit;
	c->process->is_root = !strncmp(line, "map ", 4); /* it gets only as far as its refusals */
	return sim.commands = c;
}

void command_await(struct command *c)
{
	if (!process_await(c->process, COMMAND_LIMIT_NS))
		violation("never-ends", "xbd %s (process %d)", c->line, c->process->pid);
}

struct command *command_run(const char *line)
{
	struct command *c = command_start(random_host(), line);

	command_await(c);
	return c;
}

void command_stop(struct command *c, int signo)
{
	if (!is_running(c))
		return;
	trace("signal %d for process %d: xbd %s", signo, c->process->pid, c->line);
	c->was_stopped = true;
	process_kill(c->process, signo);
}
