/* SPDX-License-Identifier: BSD-2-Clause */
/* Statements that run commands, stop them at a step, and look at their output. */
#include <fnmatch.h>

#include "../port.h"
#include "base/sector.h"
#include "ops/mirror/request.h"
#include "script.h"

#define CUT_BYTES 3000u /* less than a block */

static PER_SEED struct {
	const struct command *command;
	const char *pattern;
	struct process *caught;
	struct task *waiter;
} trap;

void on_step(const char *verb, const char *object)
{
	if (!trap.command || trap.command != self->command)
		return;
	trace("step: %s %s", verb, object);
	if (fnmatch(trap.pattern, format("%s %s", verb, object), 0))
		return;
	trap.command = NULL;
	trap.caught = self;
	task_wake(trap.waiter, world.now);
	process_pause(self, 24 * NS_HOUR);
	task_wait(0);
}

static struct buffer *find_stream(const char *name)
{
	void **stream = script_variable("stream", name);

	return *stream = *stream ?: calloc(1, sizeof(struct buffer));
}

/* source: a stream's name, perhaps followed by "cut", "stalled" or "damaged". */
static void feed(struct process *p, struct statement *source)
{
	const struct buffer *stream = find_stream(take_word(source));
	struct descriptor *d = p->stdio[STDIN_FILENO] = descriptor_new(p, FD_STREAM);

	XBD_ASSERT(stream->len);
	buffer_append(&d->input, stream->bytes, stream->len);
	if (!strcmp(source->rest, "cut") || !strcmp(source->rest, "stalled"))
		d->input.len -= CUT_BYTES;
	if (!strcmp(source->rest, "stalled")) /* the other end stays open */
		descriptor_add_peer(d, p);
	if (!strcmp(source->rest, "damaged"))
		d->input.bytes[stream->len - CUT_BYTES] ^= 1;
}

struct command *script_start(unsigned host, const char *line)
{
	size_t len = strcspn(line, "<>");
	struct command *c = command_start(host, format("%.*s", (int)(len - !!line[len]), line));

	c->is_daemon = !strcmp(line, "manager");
	if (!strncmp(line, "export ", strlen("export "))) {
		c->is_daemon = true;
		c->port = calloc(1, sizeof(*c->port));
		c->port->export = c;
	}
	if (line[len] == '<')
		feed(c->process, &(struct statement){.rest = format("%s", line + len + 2)});
	if (line[len] == '>')
		*script_variable("stream", line + len + 2) = &c->process->output[0];
	return *script_variable("last", "") = c;
}

const char *script_await(struct command *c)
{
	if (!process_await(c->process, SCRIPT_LIMIT_NS))
		script_fail("it does not end");
	if (has_succeeded(c))
		return SCRIPT_OK;
	return *command_code(c) ? command_code(c) : SCRIPT_FAILS;
}

const char *play_xbd(struct statement *s)
{
	return script_await(script_start(s->host, s->rest));
}

const char *play_create(struct statement *s)
{
	unsigned replicas = world.machine[NODES_MAX + 2].site || sim.nodes < 3 ? 1 : 3;

	s->rest = format("volume create %s --thin --shard-size 128M%s%s", s->rest,
			 strstr(s->rest, "--size") ? "" : " --size 1M",
			 strstr(s->rest, "--replicas") ? "" : format(" --replicas %u", replicas));
	return play_xbd(s);
}

const char *play_renames(struct statement *s)
{
	const char *name = take_word(s), *result = SCRIPT_OK;

	for (uint64_t i = 0, n = take_number(s); i < n && !strcmp(result, SCRIPT_OK); i++)
		result = script_await(script_start(
			s->host, format("volume rename %s%lu %s%lu", name, i, name, i + 1)));
	return result;
}

/* Before it looks for its volume, a deletion finishes interrupted commands. */
const char *play_settle(struct statement *s)
{
	script_await(script_start(s->host, "volume delete none"));
	return SCRIPT_OK;
}

const char *play_start(struct statement *s)
{
	void **job = script_variable("job", take_word(s));

	*job = script_start(s->host, s->rest);
	return SCRIPT_OK;
}

static struct command *take_job(struct statement *s)
{
	const char *name = take_word(s);
	struct command *c = *script_variable("job", name);

	if (!c)
		violation("script", "%s was not started", name);
	return *script_variable("last", "") = c;
}

/* The process of the command that was stopped last. */
static void **find_stopped(const struct command *c)
{
	return script_variable("stopped", format("%d", c->process->pid));
}

static void resume(const struct command *c)
{
	if (*find_stopped(c))
		process_resume(*find_stopped(c));
}

struct process *script_run_until(struct command *c, const char *step)
{
	const uint64_t end = world.now + SCRIPT_LIMIT_NS;

	trap = (typeof(trap)){.command = c, .pattern = step, .waiter = task_current()};
	while (!trap.caught && is_running(c) && world.now <= end)
		task_wait(world.now + NS_S);
	trap.command = NULL;
	return trap.caught;
}

const char *play_at(struct statement *s)
{
	struct command *c = take_job(s);

	resume(c);
	*find_stopped(c) = script_run_until(c, s->rest);
	if (!*find_stopped(c))
		script_fail("it does not get there: %s", command_errors(c));
	return SCRIPT_OK;
}

const char *play_freeze(struct statement *s)
{
	struct command *c = take_job(s);

	process_pause(*find_stopped(c) = c->process, 24 * NS_HOUR);
	return SCRIPT_OK;
}

const char *play_resume(struct statement *s)
{
	resume(take_job(s));
	return SCRIPT_OK;
}

const char *play_waits(struct statement *s)
{
	while (*s->rest)
		if (!is_running(take_job(s)))
			script_fail("xbd %s has ended",
				    ((struct command *)*script_variable("last", ""))->line);
	return SCRIPT_OK;
}

const char *play_end(struct statement *s)
{
	struct command *c = take_job(s);

	resume(c);
	return script_await(c);
}

const char *play_kill(struct statement *s)
{
	struct command *c = take_job(s);

	if (*find_stopped(c))
		process_kill(*find_stopped(c), SIGKILL);
	command_stop(c, SIGKILL);
	return SCRIPT_OK;
}

const char *play_slay(struct statement *s)
{
	process_kill(*find_stopped(take_job(s)), SIGKILL);
	return SCRIPT_OK;
}

const char *play_stop(struct statement *s)
{
	struct command *c = take_job(s);

	c->keeps_client = *s->rest && !strcmp(take_word(s), "attached");
	resume(c);
	command_stop(c, SIGTERM);
	script_await(c);
	return SCRIPT_OK;
}

const char *play_unconfirmed(struct statement *s)
{
	take_job(s)->process->loses_change = true;
	return SCRIPT_OK;
}

const char *play_older(struct statement *s)
{
	struct process *p = take_job(s)->process;

	p->ignores_locks = true;
	p->tears_after = *s->rest ? (unsigned)take_number(s) : 0;
	return SCRIPT_OK;
}

static const char *check_output(const char *text, bool is_wanted)
{
	const struct command *c = *script_variable("last", "");
	const char *out = c->process->output[0].bytes ?: "";

	if ((strstr(out, text) || strstr(command_errors(c), text)) != is_wanted)
		script_fail("it has printed: %s %s", command_errors(c), out);
	return SCRIPT_OK;
}

const char *play_took(struct statement *s)
{
	const struct command *c = *script_variable("last", "");
	const uint64_t min_s = take_number(s), max_s = take_number(s);
	const uint64_t ns = c->span.end - c->span.begin;

	if (ns < min_s * NS_S || ns > max_s * NS_S)
		script_fail("it took %.1f s", (double)ns / NS_S);
	return SCRIPT_OK;
}

const char *play_shows(struct statement *s)
{
	return check_output(s->rest, true);
}

const char *play_lacks(struct statement *s)
{
	return check_output(s->rest, false);
}

static const json_t *list_snapshots(struct statement *s)
{
	struct command *c = script_start(s->host, format("snapshot list %s", take_word(s)));

	script_await(c);
	if (!command_json(c))
		script_fail("%s", command_errors(c));
	return json_object_get(command_json(c), "snapshots");
}

const char *play_snapshots(struct statement *s)
{
	size_t n = json_array_size(list_snapshots(s));
	bool allows_more = strchr(s->rest, '+');

	if (allows_more ? n < take_number(s) : n != take_number(s))
		script_fail("it has %zu", n);
	return SCRIPT_OK;
}

const char *play_find(struct statement *s)
{
	const char *kind = take_word(s), *name;

	if (!strcmp(kind, "path")) {
		name = take_word(s);
		name = script_find_path(name, (int)strtol(s->rest, NULL, 10));
	} else if (!strcmp(kind, "volume")) {
		name = metadata_find_key(format("volume/%s", s->rest), 0);
		name = name ? strchr(name, '/') + 1 : NULL;
	} else {
		const json_t *list = list_snapshots(s);

		name = json_string_value(json_object_get(
			json_array_get(list, *s->rest ? take_number(s) : 0), "name"));
	}
	if (!name)
		script_fail("there is none");
	*script_variable("found", "") = strdup(name);
	return SCRIPT_OK;
}

static struct xbd_uuid take_round(struct statement *s, struct xbd_uuid stored)
{
	const char *word = take_word(s);

	if (!strcmp(word, "stored"))
		return stored;
	return strcmp(word, "none") ? script_mirror()->id : (struct xbd_uuid){0};
}

const char *play_request(struct statement *s)
{
	struct mirror_request r = {.verb = VERB_LIST,
				   .state = *script_mirror()}; /* has a subject */
	struct buffer *out = find_stream("requests");
	const char *verb = take_word(s), *line;
	json_t *o;

	r.state.generation = take_number(s);
	r.state.common.id = take_round(s, r.state.common.id);
	r.state.next.id = take_round(s, r.state.next.id);
	r.volume[0] = (struct mirror_volume){
		.uuid = r.state.id, .size = 1u << 20, .shard_blocks = 1u << 15, .replicas = 1};
	sector_size_set(&r.volume[0].uuid, SECTOR_SMALL);
	padding_set(&r.volume[0].uuid, 0);
	o = mirror_request_encode(&r);
	json_object_set_new(o, "verb", json_string(verb));
	line = format("%s\n", json_dumps(o, JSON_COMPACT));
	buffer_append(out, line, strlen(line));
	if (*s->rest)
		buffer_append(out, find_stream(s->rest)->bytes, find_stream(s->rest)->len);
	return SCRIPT_OK;
}
