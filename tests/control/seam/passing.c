/* SPDX-License-Identifier: BSD-2-Clause */
/* Descriptors that pass to another process: in parcels, through systemd's store, to a worker. */
#include "serve/export/on_demand.h"
#include "sys/io/parcel.h"
#include "sys/io/process.h"
#include "sys/io/service.h"
#include "seam.h"

#define STORED_MAX 8u

struct packed {
	struct packed *next;
	char *text;
	unsigned nfds;
	int fds[];
};

static PER_SEED struct stored {
	const char *name;
	int fd;
} stores[2 * MACHINES][STORED_MAX];

/* NOLINTNEXTLINE(misc-no-recursion): parcels hold descriptors, which hold parcels */
void packed_drop_all(struct packed *first)
{
	for (; first; first = first->next)
		for (unsigned i = 0; i < first->nfds; i++)
			descriptor_drop(first->fds[i]);
}

static void append_parcel(struct descriptor *to, const struct parcel *p)
{
	struct packed *packed = malloc(sizeof(*packed) + p->nfds * sizeof(int)),
		      **at = &to->parcels;

	*packed = (struct packed){.text = json_dumps(p->state, JSON_COMPACT), .nfds = p->nfds};
	for (unsigned i = 0; i < p->nfds; i++)
		packed->fds[i] = descriptor_duplicate(p->fds[i], NULL);
	while (*at)
		at = &(*at)->next;
	*at = packed;
	descriptor_notify(to);
}

static struct parcel *take_parcel(struct descriptor *from)
{
	struct packed *packed = from->parcels;
	struct parcel *p = packed ? parcel_new(REAL(json_loads)(packed->text, 0, NULL)) : NULL;

	if (!p)
		return NULL;
	from->parcels = packed->next;
	p->fds = malloc(packed->nfds * sizeof(int));
	for (; p->nfds < packed->nfds; p->nfds++)
		descriptor_take(p->fds[p->nfds] = packed->fds[p->nfds]);
	free(packed->text);
	free(packed);
	return p;
}

REPLACE(int, parcel_open_channel, int ends[2])
{
	struct descriptor *d = descriptor_new(self, FD_STREAM);

	ends[0] = d->fd;
	ends[1] = descriptor_add_peer(d, self)->fd;
	return 0;
}

REPLACE(int, parcel_send, int channel, const struct parcel *p)
{
	struct descriptor *to;

	process_step();
	to = descriptor_find(channel)->peer;
	if (!to || to->is_shut)
		return -EPIPE;
	append_parcel(to, p);
	return 0;
}

REPLACE(int, parcel_receive, int channel, struct parcel **out)
{
	bool is_ready = !descriptor_ready_at(channel);

	*out = take_parcel(descriptor_find(channel));
	if (*out)
		return 0;
	return is_ready ? -EPIPE : -EAGAIN;
}

REPLACE(int, parcel_pack, const struct parcel *p)
{
	struct descriptor *d = descriptor_new(self, FD_STREAM);

	append_parcel(d, p);
	return d->fd;
}

REPLACE(struct parcel *, parcel_unpack, int fd)
{
	struct parcel *p = take_parcel(descriptor_find(fd));

	close(fd);
	return p;
}

static struct stored *find_stored(const char *name)
{
	struct stored *const all = stores[self->store - 1], *s = all;

	while (s->name && strcmp(s->name, name))
		XBD_ASSERT(++s < all + STORED_MAX);
	return s;
}

REPLACE(int, service_store_fd, const char *name, int fd)
{
	struct stored *s = self->store ? find_stored(name) : NULL;

	if (!s)
		return -ENOENT;
	if (s->name)
		descriptor_drop(s->fd);
	*s = (struct stored){name, descriptor_duplicate(fd, NULL)};
	return 0;
}

REPLACE(int, service_take_fd, const char *name)
{
	struct stored *s = self->store ? find_stored(name) : NULL;
	int fd;

	if (!s || !s->name)
		return -1;
	fd = s->fd;
	descriptor_take(fd);
	s->fd = descriptor_duplicate(fd, NULL);
	return fd;
}

void descriptor_store_clear(void)
{
	for (struct stored *s = stores[self->store - 1]; s->name; s++) {
		descriptor_drop(s->fd);
		s->name = NULL;
	}
}

static int run_worker(void *name)
{
	return on_demand_run(name) != 0;
}

static struct descriptor *give_descriptor(int fd, struct process *to)
{
	return descriptor_entry(descriptor_duplicate(fd, to));
}

/* Only the workers of the export service. */
REPLACE(int, program_start, struct program *program)
{
	struct process *p;

	XBD_ASSERT(!strcmp(program->words[1], ON_DEMAND_OPTION));
	p = process_spawn(self->machine, run_worker, strdup(program->words[2]));
	p->parent = self;
	p->command = self->command;
	p->on_exit = on_worker_exit;
	p->outlives_parent = true;
	p->blocks_signals = program->defers_stop;
	p->stdio[STDIN_FILENO] = give_descriptor(program->in, p);
	p->stdio[STDOUT_FILENO] = give_descriptor(program->out, p);
	program->pid = p->pid;
	trace("starts worker %d", p->pid);
	return 0;
}

REPLACE(bool, program_wait, struct program *program, unsigned timeout_ms)
{
	struct process *p = process_find(program->pid);

	if (!process_await(p, timeout_ms * NS_MS))
		return false;
	program->pid = 0;
	program->status = p->result;
	program->signal = p->result < 0 ? SIGKILL : 0;
	return true;
}

REPLACE(void, program_kill, struct program *program)
{
	process_kill(process_find(program->pid), SIGKILL);
	(void)__wrap_program_wait(program, 0);
}

/* A worker replaces its standard descriptors with /dev/null. */
REPLACE(int, dup2, int from, int to)
{
	close(to);
	self->stdio[to] = NULL;
	return to;
}
