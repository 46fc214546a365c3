/* SPDX-License-Identifier: BSD-2-Clause */
/* Statements about the export service and its clients. */
#include "../service/service.h"

#include "script.h"

#define PATIENCE_NS (20 * NS_S) /* a client that waits longer counts as refused */

enum wish { WISH_NONE, WISH_CONNECT, WISH_READ, WISH_WRITE, WISH_IDENTIFY, WISH_LEAVE, WISH_BREAK };

/* A process that does one thing at a time for the script. */
struct puppet {
	struct process *process;
	struct task *script;
	const char *name;
	unsigned host;
	struct xbd_uuid volume; /* not zero: it is the remote client */
	const char *subsystem;	/* ... which keeps this when it reconnects */
	bool boots, uses_tcp;
	struct link link;
	enum wish wish;
	uint64_t offset, value;
	enum link_result result;
};

static enum link_result obey(struct puppet *p)
{
	if (p->wish == WISH_READ || p->wish == WISH_WRITE)
		return p->link.fd ? link_transfer(&p->link, p->wish == WISH_WRITE, p->offset,
						  &p->value)
				  : LINK_BROKEN;
	if (p->wish == WISH_IDENTIFY) {
		link_identify(&p->link);
		return LINK_OK;
	}
	link_close(&p->link, p->wish == WISH_LEAVE);
	if (p->wish != WISH_CONNECT)
		return LINK_OK;
	if (p->uses_tcp)
		return link_connect_tcp(&p->link, p->host, p->name);
	if (uuid_zero(&p->volume))
		return link_connect_nbd(&p->link, p->name);
	p->subsystem = p->subsystem ?: link_discover(p->host, &p->volume, p->boots);
	return p->subsystem ? link_connect_nvme(&p->link, p->host, p->subsystem) : LINK_ABSENT;
}

static int run_puppet(void *puppet)
{
	struct puppet *p = puppet;

	for (;; task_wait(NEVER)) {
		if (!p->wish)
			continue;
		p->result = obey(p);
		p->wish = WISH_NONE;
		task_wake(p->script, world.now);
	}
	return 0;
}

static const char *await_puppet(struct puppet *p)
{
	static const char *const words[] = {SCRIPT_OK, "absent", "refused", "error", "broken"};

	for (uint64_t end = world.now + PATIENCE_NS; p->wish; task_wait(end))
		if (world.now >= end)
			return "waits";
	p->process->command->process->output[1] =
		(struct buffer){format("%s", p->link.refusal ?: "")};
	*script_variable("last", "") = p->process->command;
	return words[p->result];
}

/* A statement that ends with `&` does not wait. */
static const char *tell_puppet(struct puppet *p, enum wish wish, const struct statement *s)
{
	if (p->wish)
		script_fail("the client still waits");
	p->wish = wish;
	p->script = task_current();
	task_wake(p->process->main, world.now);
	return strcmp(s->rest, "&") ? await_puppet(p) : SCRIPT_OK;
}

static struct puppet *take_puppet(struct statement *s)
{
	const char *name = take_word(s);
	struct puppet *p = *script_variable("guest", name);

	if (!p)
		violation("script", "%s has never connected", name);
	return p;
}

static struct puppet *add_puppet(struct statement *s, unsigned machine)
{
	void **at = script_variable("guest", take_word(s));
	struct puppet *p = *at;

	if (!p) {
		*at = p = calloc(1, sizeof(*p));
		p->process = process_spawn(machine, run_puppet, p);
		p->process->command = calloc(1, sizeof(struct command));
		*p->process->command = (struct command){.line = "", .process = p->process};
	}
	p->host = s->host;
	p->name = take_word(s);
	return p;
}

const char *play_guest(struct statement *s)
{
	return tell_puppet(add_puppet(s, s->host), WISH_CONNECT, s);
}

const char *play_tcp(struct statement *s)
{
	struct puppet *p = add_puppet(s, (unsigned)take_number(s) - 1);

	p->uses_tcp = true;
	return tell_puppet(p, WISH_CONNECT, s);
}

const char *play_remote(struct statement *s)
{
	struct puppet *p = add_puppet(s, REMOTE_MACHINE);
	struct volume_record r;

	for (unsigned i = 0; metadata_get_volume(i, &r); i++)
		if (!strcmp(r.name, p->name))
			p->volume = r.uuid;
	p->boots = !strcmp(s->rest, "booted");
	return tell_puppet(p, WISH_CONNECT, s);
}

static const char *transfer(struct statement *s, enum wish wish)
{
	struct puppet *p = take_puppet(s);
	const uint64_t value = take_number(s);
	const char *result;

	p->value = value;
	p->offset = *s->rest && *s->rest != '&' ? take_number(s) << 20 : 0;
	result = tell_puppet(p, wish, s);
	if (!p->wish && !p->result && p->value != value)
		script_fail("the block has value %lu", p->value);
	return result;
}

const char *play_get(struct statement *s)
{
	return transfer(s, WISH_READ);
}

const char *play_put(struct statement *s)
{
	return transfer(s, WISH_WRITE);
}

const char *play_await(struct statement *s)
{
	return await_puppet(take_puppet(s));
}

const char *play_leave(struct statement *s)
{
	struct puppet *p = take_puppet(s);

	if (!p->wish)
		return tell_puppet(p, WISH_LEAVE, s);
	process_kill(p->process, SIGKILL);
	return SCRIPT_OK;
}

const char *play_size(struct statement *s)
{
	struct puppet *p = take_puppet(s);

	if (p->link.admin_fd && strcmp(tell_puppet(p, WISH_IDENTIFY, s), SCRIPT_OK))
		script_fail("the client still waits");
	if (p->link.size != take_number(s) << 20)
		script_fail("it has %lu bytes", p->link.size);
	return SCRIPT_OK;
}

static void await_supervisor(unsigned unit, const struct process *before)
{
	for (uint64_t end = world.now + SCRIPT_LIMIT_NS;
	     !systemd_supervisor(unit) || systemd_supervisor(unit) == before;
	     task_sleep(10 * NS_MS))
		if (world.now > end)
			script_fail("the service does not start");
	task_sleep(50 * NS_MS);
}

static struct process *take_process(struct statement *s)
{
	struct process *p = strcmp(take_word(s), "worker") ? systemd_supervisor(s->host)
							   : systemd_worker(s->host, 0);

	if (!p)
		script_fail("it does not run");
	return p;
}

static unsigned count_workers(unsigned host)
{
	unsigned n = 0;

	while (systemd_worker(host, n))
		n++;
	return n;
}

const char *play_unit(struct statement *s)
{
	const unsigned unit = EXPORT_UNIT(s->host);
	struct process *before = systemd_supervisor(unit);
	const char *verb = take_word(s);

	if (!strcmp(verb, "start"))
		systemd_start_export(s->host, s->rest);
	else if (!before)
		script_fail("it does not run");
	else if (!strcmp(verb, "restart"))
		systemd_restart(unit, 0);
	else if (!strcmp(verb, "pause"))
		systemd_restart(unit, take_number(s) * NS_S);
	else if (!strcmp(verb, "kill"))
		process_kill(before, SIGKILL);
	else if (!strcmp(verb, "stop"))
		systemd_stop(unit);
	else if (strcmp(verb, "runs"))
		violation("script", "unit %s is no statement", verb);
	if (!strcmp(verb, "stop"))
		(void)process_await(before, SCRIPT_LIMIT_NS);
	else if (strcmp(verb, "runs") && strcmp(verb, "pause"))
		await_supervisor(unit, before);
	*script_variable("last", "") = (systemd_supervisor(unit) ?: before)->command;
	return SCRIPT_OK;
}

const char *play_service(struct statement *s)
{
	const struct process *before = systemd_supervisor(s->host);
	const char *verb = take_word(s);

	if (!strcmp(verb, "start")) {
		systemd_start(s->host);
		await_supervisor(s->host, before);
	} else if (!strcmp(verb, "restart")) {
		systemd_restart(s->host, 0);
		await_supervisor(s->host, before);
	} else if (!strcmp(verb, "pause")) {
		systemd_restart(s->host, take_number(s) * NS_S);
	} else if (!strcmp(verb, "stop")) {
		systemd_stop(s->host);
	} else if (!strcmp(verb, "kill")) {
		process_kill(take_process(s), SIGKILL);
	} else if (!strcmp(verb, "hang")) {
		struct process *p = take_process(s);

		process_pause(p, take_number(s) * NS_S);
	} else if (!strcmp(verb, "busy")) {
		systemd_worker(s->host, 0)->busy_percent = 100;
	} else if (!strcmp(verb, "keys")) {
		world.machine[s->host].lacks_keys = strcmp(take_word(s), "on");
	} else if (strcmp(verb, "workers")) {
		violation("script", "service %s is no statement", verb);
	} else if (count_workers(s->host) != take_number(s)) {
		script_fail("it has %u", count_workers(s->host));
	}
	return SCRIPT_OK;
}
