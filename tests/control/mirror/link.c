/* SPDX-License-Identifier: BSD-2-Clause */
/* SSH between the sites: a child process that relays bytes to `xbd mirror serve`. */
#include <poll.h>

#include "sys/io/process.h"
#include "sites.h"

#define CHUNK		16384u
#define KEEPALIVE_NS	(30 * NS_S)
#define LOGINS_MAX	10u /* sshd's default for MaxStartups */
#define SLOW_LOGIN_NS	NS_S
#define LATE_SESSION_NS (9 * NS_S)
#define EXIT_SSH	255

enum link_fault { LINK_CUT, LINK_HUNG, LINK_SLOW, LINK_FLAKY, LINK_FAULTS };

static PER_SEED uint64_t fault_until[LINK_FAULTS];
static PER_SEED enum sshd_state sshd[MACHINES];
static PER_SEED uint64_t login_ends[LOGINS_MAX];

/* ControlPath: a session needs no login if its connection exists. */
static PER_SEED struct connection {
	struct connection *next;
	const char *path;
} *connections;

void link_set_sshd(unsigned host, enum sshd_state state)
{
	sshd[host] = state;
	FOR_COMMANDS (c) {
		if (c->process->machine != host || !has_prefix(c->line, "mirror serve"))
			continue;
		if (state == SSHD_DEAD)
			command_stop(c, SIGKILL);
		else if (state == SSHD_HUNG)
			process_pause(c->process, 24 * NS_HOUR);
		else
			process_resume(c->process);
	}
}

/* A name such as host3 is that host; any other is one of the site. */
static unsigned find_host(const struct site *to, const char *command)
{
	const char *name = strstr(command, " host");

	return NODES_MAX + (name ? (unsigned)(name[5] - '1')
				 : to->index * SITE_HOSTS + random_below(SITE_HOSTS));
}

static void log_in_slowly(const char *command)
{
	const char *path = strstr(command, "ControlPath=");
	struct connection *c;
	unsigned slot = 0;

	for (c = connections; c; c = c->next)
		if (path && !strcmp(c->path, path))
			return;
	while (login_ends[slot] > world.now)
		if (++slot == LOGINS_MAX)
			violation("login-dropped", "%s", command);
	login_ends[slot] = world.now + SLOW_LOGIN_NS;
	task_sleep(SLOW_LOGIN_NS);
	c = malloc(sizeof(*c));
	*c = (struct connection){.next = connections, .path = path ?: ""};
	connections = c;
}

void link_disturb(void)
{
	static const char *const names[] = {"link-cut", "link-hung", "link-slow", "link-flaky"};
	unsigned fault = chance(30) ? LINK_FLAKY : random_below(LINK_FAULTS);

	fault_until[fault] = world.now + (NS_S << random_below(7));
	trace("FAULT: %s until %.1f", names[fault], (double)fault_until[fault] / NS_S);
	count_event(names[fault]);
}

static bool suffers(enum link_fault fault)
{
	return sim.has_faults && fault_until[fault] > world.now;
}

/* False = the connection has ended. */
static bool relay(int from, int to)
{
	char bytes[CHUNK];
	ssize_t len = read(from, bytes, suffers(LINK_SLOW) ? CHUNK / 8 : CHUNK);

	if (len < 0)
		return true;
	task_sleep(suffers(LINK_SLOW) ? 100 * NS_MS : random_below(2 * NS_MS));
	for (uint64_t begin = world.now; suffers(LINK_HUNG); task_sleep(NS_S / 4))
		if (world.now > begin + KEEPALIVE_NS)
			return false;
	if (!len || suffers(LINK_CUT) || (suffers(LINK_FLAKY) && chance(10)))
		return false;
	return write(to, bytes, (size_t)len) == len ||
	       to != STDOUT_FILENO; /* a reply may be left */
}

static int run_ssh(void *command)
{
	const struct site *to = other_site(site_of(self));
	const unsigned host = find_host(to, command);
	struct descriptor *far;
	struct command *c;

	if (suffers(LINK_CUT) || to->down_until > world.now || sshd[host] == SSHD_DEAD)
		return EXIT_SSH;
	if (sshd[host] == SSHD_SLOW)
		log_in_slowly(command);
	if (sshd[host] == SSHD_LATE)
		task_sleep(LATE_SESSION_NS);
	while (sshd[host] == SSHD_HUNG)
		task_sleep(NS_S);
	c = command_start(
		host, format("mirror serve %s --replicas %u", sites_list_members(""), to->nodes));
	c->is_daemon = true;
	faults_aim_at(c);
	far = descriptor_new(self, FD_STREAM);
	c->process->stdio[0] = c->process->stdio[1] = descriptor_add_peer(far, c->process);
	while (relay(STDIN_FILENO, far->fd) && relay(far->fd, STDOUT_FILENO))
		poll((struct pollfd[]){{STDIN_FILENO, POLLIN}, {far->fd, POLLIN}}, 2, -1);
	if (is_running(c) && (suffers(LINK_CUT) || suffers(LINK_HUNG) || suffers(LINK_FLAKY)) &&
	    chance(50))
		far->owner = c->process; /* half-open: the server sees no end */
	return EXIT_SSH;
}

REPLACE(int, process_link_open, struct process_link *link, const char *command)
{
	struct process *ssh = process_spawn(self->machine, run_ssh, strdup(command));
	struct descriptor *near = descriptor_new(self, FD_STREAM);

	ssh->parent = self;
	ssh->command = self->command;
	ssh->stdio[0] = ssh->stdio[1] = descriptor_add_peer(near, ssh);
	*link = (struct process_link){ssh->pid, near->fd, descriptor_new(self, FD_EVENT)->fd};
	return 0;
}

REPLACE(void, process_link_explain, const struct process_link *link, char *text, size_t size)
{
	snprintf(text, size, "ssh: connection closed");
}
