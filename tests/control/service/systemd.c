/* SPDX-License-Identifier: BSD-2-Clause */
/* Stands in for systemd: it starts the supervisor again when that and all workers have ended. */
#include "service.h"

#include "serve/frontend/nbd/identity.h"
#include "serve/frontend/nbd/socket.h"

#define RESTART_NS (100 * NS_MS)
#define STOP_NS	   (90 * NS_S)

static PER_SEED struct unit {
	struct process *manager, *supervisor;
	uint64_t started_at, stopped_at, crashed_at, gap_ns;
	bool is_signalled, is_wanted;
} units[MACHINES];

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
	signal_all(u, SIGTERM);
	task_wake(u->manager->main, world.now);
}

void on_worker_exit(struct process *p)
{
	if (p->result >= 0)
		return;
	units[p->machine].crashed_at = world.now;
	guests_note_crash();
}

static void note_exit(struct process *p)
{
	p->command->span.end = world.now;
	if (p->result < 0)
		guests_note_crash();
	else if (p->result && !units[p->machine].is_signalled &&
		 units[p->machine].crashed_at + NS_S < world.now)
		violation("service-exited", "%s", command_errors(p->command));
	begin_stop(&units[p->machine]);
}

static void run_once(struct unit *u)
{
	struct command *c = command_start(self->machine, "service run");

	c->is_daemon = true;
	u->supervisor = c->process;
	u->supervisor->on_exit = note_exit;
	u->supervisor->blocks_signals = true; /* systemd waits until it is ready */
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

	while (u->is_wanted) {
		run_once(u);
		task_sleep(RESTART_NS + u->gap_ns);
		u->gap_ns = 0;
	}
	descriptor_store_clear();
	guests_note_crash();
	return 0;
}

void systemd_start(unsigned host)
{
	struct unit *u = &units[host];

	XBD_ASSERT(!u->manager || u->manager->has_ended);
	world.machine[host].runs_service = true;
	*u = (struct unit){
		.manager = process_spawn(host, manage, u), .is_signalled = true, .is_wanted = true};
}

void systemd_restart(unsigned host, uint64_t gap_ns)
{
	units[host].gap_ns = gap_ns;
	begin_stop(&units[host]);
}

void systemd_stop(unsigned host)
{
	units[host].is_wanted = false;
	begin_stop(&units[host]);
}

struct process *systemd_supervisor(unsigned host)
{
	struct process *p = units[host].supervisor;

	return p && !p->has_ended ? p : NULL;
}

struct process *systemd_worker(unsigned host, unsigned n)
{
	return units[host].supervisor ? process_find_child(units[host].supervisor, n) : NULL;
}

uint64_t systemd_changed_at(unsigned host)
{
	const struct unit *u = &units[host];
	uint64_t at = max_u64(max_u64(u->started_at, u->stopped_at), u->supervisor->paused_at);
	const struct process *worker;

	for (unsigned n = 0; (worker = systemd_worker(host, n)); n++)
		at = max_u64(at, worker->paused_at);
	return at;
}

uint64_t systemd_stopped_at(unsigned host)
{
	return units[host].stopped_at;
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
