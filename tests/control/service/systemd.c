/* SPDX-License-Identifier: BSD-2-Clause */
/* Stands in for systemd: it starts a unit again when all of its processes have ended. */
#include "service.h"

#include "serve/frontend/nbd/identity.h"
#include "serve/frontend/nbd/socket.h"

#define RESTART_NS (100 * NS_MS)
#define STOP_NS	   (90 * NS_S)

static PER_SEED struct unit {
	const char *line;
	struct process *manager, *supervisor;
	uint64_t started_at, stopped_at, crashed_at, gap_ns;
	bool is_signalled, is_wanted;
} units[UNITS];

static void signal_all(struct unit *u, int signo)
{
	struct process *worker;

	for (unsigned n = 0; (worker = process_find_child(u->supervisor, n)); n += signo != SIGKILL)
		process_kill(worker, signo);
	process_kill(u->supervisor, signo);
}

static void begin_stop(struct unit *u)
{
	if (u->is_signalled)
		return;
	u->is_signalled = true;
	u->stopped_at = world.now;
	signal_all(u, u >= units + MACHINES && u->is_wanted ? SIGINT : SIGTERM);
	task_wake(u->manager->main, world.now);
}

void on_worker_exit(struct process *p)
{
	if (p->result >= 0)
		return;
	units[p->machine].crashed_at = world.now;
	guests_note_crash();
}

/* An export may fail to start, but its guests must not notice. */
static void note_exit(struct process *p)
{
	struct unit *u = &units[p->store - 1];

	p->command->span.end = world.now;
	if (p->result < 0)
		guests_note_crash();
	else if (p->result && u < units + MACHINES && !u->is_signalled &&
		 u->crashed_at + NS_S < world.now)
		violation("service-exited", "%s", command_errors(p->command));
	else if (p->result && !u->is_signalled)
		u->gap_ns = NS_S;
	begin_stop(u);
}

static void run_once(struct unit *u)
{
	struct command *c = command_start(self->machine, u->line);

	c->is_daemon = true;
	u->supervisor = c->process;
	u->supervisor->store = self->store;
	u->supervisor->on_exit = note_exit;
	u->supervisor->blocks_signals = u < units + MACHINES; /* systemd waits until it is ready */
	u->is_signalled = false;
	u->started_at = world.now;
	while (!u->is_signalled)
		task_wait(NEVER);
	while (!u->supervisor->has_ended || process_find_child(u->supervisor, 0)) {
		task_sleep(10 * NS_MS);
		if (world.now > u->stopped_at + STOP_NS)
			signal_all(u, SIGKILL);
	}
}

static int manage(void *unit)
{
	struct unit *u = unit;

	self->store = (unsigned)(u - units) + 1;
	while (u->is_wanted) {
		run_once(u);
		task_sleep(RESTART_NS + u->gap_ns);
		u->gap_ns = 0;
	}
	descriptor_store_clear();
	guests_note_crash();
	return 0;
}

static void start_unit(unsigned unit, const char *line)
{
	struct unit *u = &units[unit];

	XBD_ASSERT(!systemd_is_active(unit));
	*u = (struct unit){.line = line,
			   .manager = process_spawn(unit % MACHINES, manage, u),
			   .is_signalled = true,
			   .is_wanted = true};
}

bool systemd_is_active(unsigned unit)
{
	return units[unit].manager && !units[unit].manager->has_ended;
}

void systemd_start(unsigned host)
{
	world.machine[host].runs_service = true;
	start_unit(host, "service run");
}

void systemd_start_export(unsigned host, const char *arguments)
{
	start_unit(EXPORT_UNIT(host), format("export %s", arguments));
}

void systemd_restart(unsigned unit, uint64_t gap_ns)
{
	units[unit].gap_ns = gap_ns;
	begin_stop(&units[unit]);
}

void systemd_stop(unsigned unit)
{
	units[unit].is_wanted = false;
	begin_stop(&units[unit]);
}

struct process *systemd_supervisor(unsigned unit)
{
	struct process *p = units[unit].supervisor;

	return p && !p->has_ended ? p : NULL;
}

struct process *systemd_worker(unsigned host, unsigned n)
{
	return units[host].supervisor ? process_find_child(units[host].supervisor, n) : NULL;
}

uint64_t systemd_changed_at(unsigned host)
{
	const struct process *worker;
	uint64_t at = max_u64(units[host].stopped_at, units[EXPORT_UNIT(host)].stopped_at);

	for (const struct unit *u = &units[host]; u < units + UNITS; u += MACHINES)
		if (u->supervisor)
			at = max_u64(at, max_u64(u->started_at, u->supervisor->paused_at));
	for (unsigned n = 0; (worker = systemd_worker(host, n)); n++)
		at = max_u64(at, worker->paused_at);
	return at;
}

uint64_t systemd_stopped_at(unsigned unit)
{
	return units[unit].stopped_at;
}

REPLACE(void, nbd_identify, int fd, const struct sockaddr_storage *peer, struct nbd_identity *id)
{
	char host[NBD_HOST_TEXT];

	if (peer->ss_family == AF_INET) {
		*id = (struct nbd_identity){0};
		nbd_address_format(peer, host);
		snprintf(id->name, sizeof(id->name), "address-%s", host);
		return;
	}
	*id = (struct nbd_identity){.is_process = true,
				    .process.pid = (uint64_t)descriptor_find(fd)->peer_pid};
	snprintf(id->name, sizeof(id->name), "pid-%lu", id->process.pid);
}

STUB(bool, nbd_process_has_ended, p->pid &&process_find((pid_t)p->pid)->has_ended,
     const struct nbd_process *p)
