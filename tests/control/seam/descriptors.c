/* SPDX-License-Identifier: BSD-2-Clause */
/* Descriptors: Unix sockets, pipes and event counters. Writes never block. */
#include <arpa/inet.h>
#include <linux/sockios.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "sys/io/foreign.h"
#include "seam.h"

#define FIRST_FD 16

static PER_SEED struct descriptor *table[DESCRIPTORS];

struct descriptor *descriptor_new(struct process *owner, enum descriptor_kind kind)
{
	int fd = FIRST_FD;

	while (table[fd])
		if (++fd == DESCRIPTORS)
			violation("descriptor-leak", "all descriptors are in use");
	table[fd] = malloc(sizeof(*table[fd]));
	*table[fd] = (struct descriptor){kind, fd, owner};
	return table[fd];
}

struct descriptor *descriptor_entry(int fd)
{
	return (unsigned)fd < COUNT(self->stdio) ? self->stdio[fd]
	       : (unsigned)fd < DESCRIPTORS	 ? table[fd]
						 : NULL;
}

struct descriptor *descriptor_find(int fd)
{
	struct descriptor *d = descriptor_entry(fd);

	return d && d->original ? d->original : d;
}

static struct descriptor *find_own(int fd)
{
	const struct descriptor *d = descriptor_entry(fd);

	if (!d || d->owner != self)
		violation("bad-descriptor", "process %d uses descriptor %d", self->pid, fd);
	return descriptor_find(fd);
}

int descriptor_duplicate(int fd, struct process *owner)
{
	struct descriptor *d = descriptor_new(owner, FD_DUPLICATE);

	d->original = find_own(fd);
	d->original->duplicates++;
	return d->fd;
}

void descriptor_take(int fd)
{
	XBD_ASSERT(!table[fd]->owner);
	table[fd]->owner = self;
}

void descriptor_notify(struct descriptor *d)
{
	d->events++;
	task_wake(d->waiter, world.now);
}

uint64_t descriptor_ready_at(int fd)
{
	struct descriptor *d = find_own(fd);

	d->waiter = task_current();
	if (d->kind == FD_DATAGRAM)
		return datagram_ready_at(d);
	if (d->kind == FD_FILE)
		return nas_ready_at(d->file->path);
	if (d->kind == FD_LISTENER)
		return d->backlog ? 0 : NEVER;
	if (d->position < d->input.len || d->parcels || d->is_shut)
		return 0;
	return d->kind != FD_EVENT && !d->peer ? 0 : NEVER;
}

static void disconnect(struct descriptor *d)
{
	descriptor_notify(d);
	if (!d->peer)
		return;
	descriptor_notify(d->peer);
	d->peer->peer = NULL;
	d->peer = NULL;
}

/* Returns the connections that it has not accepted. */
static struct descriptor *close_entry(struct descriptor *entry)
{
	struct descriptor *d = entry->original ?: entry, *backlog = d->backlog;

	table[entry->fd] = NULL;
	if (entry != d)
		free(entry);
	if (d->duplicates) {
		d->duplicates--;
		return NULL;
	}
	disconnect(d);
	if (d->file && d->file->holder == d)
		d->file->holder = NULL;
	packed_drop_all(d->parcels);
	free(d->input.bytes);
	free(d);
	return backlog;
}

static void close_descriptor(struct descriptor *d)
{
	while (d)
		d = close_entry(d);
}

void descriptor_drop(int fd)
{
	XBD_ASSERT(!table[fd]->owner);
	close_descriptor(table[fd]);
}

void descriptors_close_all(const struct process *p)
{
	for (unsigned fd = 0; fd < DESCRIPTORS; fd++)
		if (table[fd] && table[fd]->owner == p)
			close_descriptor(table[fd]);
}

struct descriptor *descriptor_add_peer(struct descriptor *d, struct process *owner)
{
	d->peer = descriptor_new(owner, FD_STREAM);
	d->peer->peer = d;
	return d->peer;
}

void descriptors_pipe(struct process *from, struct process *to)
{
	from->stdio[STDOUT_FILENO] = descriptor_new(from, FD_STREAM);
	to->stdio[STDIN_FILENO] = descriptor_add_peer(from->stdio[STDOUT_FILENO], to);
}

int descriptor_accept(int fd)
{
	struct descriptor *d = find_own(fd), *first = d->backlog;

	d->backlog = first->backlog;
	first->backlog = NULL;
	first->owner = self;
	return first->fd;
}

REPLACE(int, accept4, int fd, __SOCKADDR_ARG addr, socklen_t *len, int flags)
{
	return find_own(fd)->backlog ? descriptor_accept(fd) : fail_with(EAGAIN);
}

REPLACE(int, close, int fd)
{
	if (!self) /* a constructor of instrumented code */
		return REAL(close)(fd);
	if (fd < 0)
		return fail_with(EBADF);
	find_own(fd);
	close_descriptor(descriptor_entry(fd));
	return 0;
}

REPLACE(ssize_t, read, int fd, void *bytes, size_t len)
{
	struct descriptor *d = find_own(fd);
	const struct buffer *from = d->kind == FD_FILE ? &d->file->content : &d->input;

	if (d->kind == FD_FILE && nas_has(d->file->path))
		nas_access("read", d->file->path);
	if (d->kind == FD_FILE && d->file->is_stale)
		return fail_with(ESTALE);
	if (descriptor_ready_at(fd) > world.now)
		return fail_with(EAGAIN);
	if (d->kind == FD_DATAGRAM)
		return datagram_receive(d, bytes, len);
	len = min_u64(len, from->len - d->position);
	if (len)
		memcpy(bytes, from->bytes + d->position, len);
	d->position = d->kind == FD_EVENT ? from->len : d->position + len;
	return (ssize_t)len;
}

static void deliver(struct descriptor *to, const void *bytes, size_t len)
{
	if (to->position == to->input.len)
		to->position = to->input.len = 0;
	buffer_append(&to->input, bytes, len);
	descriptor_notify(to);
}

REPLACE(ssize_t, write, int fd, const void *bytes, size_t len)
{
	struct descriptor *d;

	if (fd == STDERR_FILENO || (fd == STDOUT_FILENO && !self->stdio[fd])) {
		buffer_append(&self->output[fd - 1], bytes, len);
		if (fd == STDERR_FILENO)
			trace("%.*s", (int)len - 1, (const char *)bytes);
		return (ssize_t)len;
	}
	d = find_own(fd);
	if (d->kind == FD_FILE && nas_has(d->file->path))
		return nas_write(d->file, bytes, len);
	if (d->kind == FD_DATAGRAM || d->kind == FD_STREAM)
		process_step();
	if (d->kind == FD_DATAGRAM)
		datagram_send(d, bytes, len);
	else if (d->kind == FD_FILE)
		buffer_append(&d->file->content, bytes, len);
	else if (d->kind == FD_EVENT || d->peer)
		deliver(d->peer ?: d, bytes, len);
	else
		return fail_with(EPIPE);
	return (ssize_t)len;
}

static uint64_t find_poll_time(const struct pollfd *p)
{
	if (p->fd < 0)
		return NEVER;
	if (p->events & POLLIN && !(p->events & POLLOUT))
		return descriptor_ready_at(p->fd);
	return p->events & POLLOUT || !find_own(p->fd)->peer ? 0 : NEVER;
}

REPLACE(int, poll, struct pollfd *fds, nfds_t n, int timeout_ms)
{
	uint64_t end = timeout_ms < 0 ? NEVER : world.now + (uint64_t)timeout_ms * NS_MS;

	for (bool has_waited = false;; has_waited = true) {
		uint64_t next = end;
		int ready = 0;

		for (struct pollfd *p = fds; p < fds + n; p++) {
			uint64_t at = find_poll_time(p);

			p->revents = (short)(at <= world.now ? p->events : 0);
			if (at <= world.now && !(p->events & (POLLIN | POLLOUT)))
				p->revents |= POLLHUP;
			ready += at <= world.now;
			next = min_u64(next, at);
		}
		if (has_waited && next <= world.now)
			return ready;
		task_wait(next);
	}
}

REPLACE(int, socket, int family, int type, int protocol)
{
	bool is_datagram = (type & 0xf) == SOCK_DGRAM;
	struct descriptor *d;

	if (is_datagram && family != AF_UNIX)
		return datagram_open();
	d = descriptor_new(self, FD_STREAM);
	d->is_probe = is_datagram;
	return d->fd;
}

/* A TCP port is a file of its machine. */
static const char *name_port(uint16_t port)
{
	return format("tcp:%u", port);
}

REPLACE(int, bind, int fd, __CONST_SOCKADDR_ARG addr, socklen_t len)
{
	bool is_unix = addr.__sockaddr__->sa_family == AF_UNIX;
	const char *path = is_unix ? addr.__sockaddr_un__->sun_path
				   : name_port(ntohs(addr.__sockaddr_in__->sin_port));
	const struct file *f = file_find(path);
	struct descriptor *d = find_own(fd);

	XBD_ASSERT(d->kind == FD_STREAM);
	if (f && (is_unix || f->holder))
		return fail_with(EADDRINUSE);
	d->kind = FD_LISTENER;
	d->peer_pid = self->pid;
	d->file = file_create(path, S_IFSOCK);
	d->file->holder = d;
	return 0;
}

static int join_backlog(struct descriptor *d, const struct file *f)
{
	struct descriptor *last;
	unsigned waiting = 0;

	if (!f || !f->holder)
		return fail_with(f ? ECONNREFUSED : ENOENT);
	if (d->is_probe)
		return fail_with(EPROTOTYPE);
	for (last = f->holder; last->backlog; last = last->backlog)
		if (++waiting > 16)
			return fail_with(EAGAIN);
	last->backlog = descriptor_add_peer(d, NULL);
	d->peer_pid = f->holder->peer_pid;
	d->peer->peer_pid = self->pid;
	d->peer->peer_machine = self->machine;
	descriptor_notify(f->holder);
	return 0;
}

int descriptor_connect_tcp(unsigned machine, uint16_t port)
{
	struct descriptor *d = descriptor_new(self, FD_STREAM);
	const struct file *f = world.machine[machine].files;

	while (f && strcmp(f->path, name_port(port)))
		f = f->next;
	if (!join_backlog(d, f))
		return d->fd;
	close_descriptor(d);
	return -1;
}

REPLACE(int, connect, int fd, __CONST_SOCKADDR_ARG addr, socklen_t len)
{
	struct descriptor *d = find_own(fd);

	if (d->kind == FD_DATAGRAM) {
		d->remote = datagram_address(addr.__sockaddr__);
		return 0;
	}
	on_step("connect", addr.__sockaddr_un__->sun_path);
	return join_backlog(d, file_find(addr.__sockaddr_un__->sun_path));
}

/* There are no links here, and an attempt is a step even if the socket is absent. */
REPLACE(int, foreign_connect, int fd, const struct sockaddr_un *to)
{
	return connect(fd, (const struct sockaddr *)to, sizeof(*to)) ? -errno : 0;
}

REPLACE(int, getsockopt, int fd, int level, int name, void *value, socklen_t *len)
{
	if (level == IPPROTO_TCP) { /* TCP_INFO: the peer has just responded */
		memset(value, 0, *len);
		return 0;
	}
	XBD_ASSERT(name == SO_PEERCRED);
	*(struct ucred *)value = (struct ucred){.pid = find_own(fd)->peer_pid};
	return 0;
}

REPLACE(int, shutdown, int fd, int how)
{
	struct descriptor *d = find_own(fd), *reader = how == SHUT_RD ? d : d->peer;

	if (how == SHUT_RDWR || !reader) {
		disconnect(d);
		return 0;
	}
	reader->is_shut = true;
	descriptor_notify(reader);
	return 0;
}

static int describe_machine(unsigned machine, struct sockaddr_in *out)
{
	*out = (struct sockaddr_in){.sin_family = AF_INET};
	return inet_pton(AF_INET, network_address_text(machine), &out->sin_addr) - 1;
}

static int describe_peer(const struct descriptor *d, struct sockaddr_in *out)
{
	*out = (struct sockaddr_in){.sin_family = AF_UNIX};
	return d->peer_machine != self->machine ? describe_machine(d->peer_machine, out) : 0;
}

REPLACE(ssize_t, recv, int fd, void *bytes, size_t len, int flags)
{
	size_t position = find_own(fd)->position;
	ssize_t n = read(fd, bytes, len);

	if (flags & MSG_PEEK)
		find_own(fd)->position = position;
	return n;
}

STUB(int, getpeername, describe_peer(find_own(fd), addr.__sockaddr_in__), int fd,
     __SOCKADDR_ARG addr, socklen_t *len)
STUB(int, getsockname, describe_machine(self->machine, addr.__sockaddr_in__), int fd,
     __SOCKADDR_ARG addr, socklen_t *len)
/* SIOCOUTQ: the peer has acknowledged all. */
REPLACE(int, ioctl, int fd, unsigned long request, ...)
{
	return request == SIOCOUTQ ? 0 : fail_with(ENOTTY);
}

STUB(int, listen, 0, int fd, int backlog)
STUB(int, setsockopt, 0, int fd, int level, int name, const void *value, socklen_t len)
STUB(int, getrlimit64, (out->rlim_cur = RLIM64_INFINITY, 0), __rlimit_resource_t kind,
     struct rlimit64 *out)
STUB(int, setrlimit64, 0, __rlimit_resource_t kind, const struct rlimit64 *limit)
STUB(int, eventfd, descriptor_new(self, FD_EVENT)->fd, unsigned count, int flags)
STUB(int, eventfd_read, -(read(fd, value, sizeof(*value)) < 0), int fd, eventfd_t *value)
STUB(int, eventfd_write, -(write(fd, &value, sizeof(value)) < 0), int fd, eventfd_t value)
STUB(ssize_t, send, write(fd, bytes, len), int fd, const void *bytes, size_t len, int flags)
STUB(ssize_t, sendmsg, write(fd, m->msg_iov->iov_base, m->msg_iov->iov_len), int fd,
     const struct msghdr *m, int flags)
