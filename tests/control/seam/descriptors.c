/* SPDX-License-Identifier: BSD-2-Clause */
/* Descriptors: Unix sockets, pipes and event counters. Writes never block. */
#include <poll.h>
#include <sys/eventfd.h>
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

struct descriptor *descriptor_find(int fd)
{
	return (unsigned)fd < COUNT(self->stdio) ? self->stdio[fd]
	       : (unsigned)fd < DESCRIPTORS	 ? table[fd]
						 : NULL;
}

static struct descriptor *find_own(int fd)
{
	struct descriptor *d = descriptor_find(fd);

	if (!d || d->owner != self)
		violation("bad-descriptor", "process %d uses descriptor %d", self->pid, fd);
	return d;
}

uint64_t descriptor_ready_at(int fd)
{
	struct descriptor *d = find_own(fd);

	d->waiter = task_current();
	if (d->kind == FD_DATAGRAM)
		return datagram_ready_at(d);
	if (d->kind == FD_LISTENER)
		return d->backlog ? 0 : NEVER;
	return d->position < d->input.len || (d->kind != FD_EVENT && !d->peer) ? 0 : NEVER;
}

static void disconnect(struct descriptor *d)
{
	task_wake(d->waiter, world.now);
	if (!d->peer)
		return;
	task_wake(d->peer->waiter, world.now);
	d->peer->peer = NULL;
	d->peer = NULL;
}

static void close_descriptor(struct descriptor *d)
{
	while (d) {
		struct descriptor *next = d->backlog;

		disconnect(d);
		if (d->file && d->file->holder == d)
			d->file->holder = NULL;
		table[d->fd] = NULL;
		free(d->input.bytes);
		free(d);
		d = next;
	}
}

void descriptors_close_all(const struct process *p)
{
	for (unsigned fd = 0; fd < DESCRIPTORS; fd++)
		if (table[fd] && table[fd]->owner == p) {
			table[fd]->backlog = NULL;
			close_descriptor(table[fd]);
		}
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
	return first->fd;
}

REPLACE(int, close, int fd)
{
	if (fd < 0)
		return fail_with(EBADF);
	close_descriptor(find_own(fd));
	return 0;
}

REPLACE(ssize_t, read, int fd, void *bytes, size_t len)
{
	struct descriptor *d = find_own(fd);
	const struct buffer *from = d->kind == FD_FILE ? &d->file->content : &d->input;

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
	buffer_append(&to->input, bytes, len);
	task_wake(to->waiter, world.now);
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

REPLACE(int, poll, struct pollfd *fds, nfds_t n, int timeout_ms)
{
	uint64_t end = timeout_ms < 0 ? NEVER : world.now + (uint64_t)timeout_ms * NS_MS;

	for (bool has_waited = false;; has_waited = true) {
		uint64_t next = end;
		int ready = 0;

		for (struct pollfd *p = fds; p < fds + n; p++) {
			uint64_t at = p->fd < 0		    ? NEVER
				      : p->events & POLLOUT ? 0
							    : descriptor_ready_at(p->fd);

			p->revents = (short)(at <= world.now ? p->events : 0);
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
	return family == AF_UNIX ? descriptor_new(self, FD_STREAM)->fd : datagram_open();
}

REPLACE(int, bind, int fd, __CONST_SOCKADDR_ARG addr, socklen_t len)
{
	struct descriptor *d = find_own(fd);

	XBD_ASSERT(d->kind == FD_STREAM);
	if (file_find(addr.__sockaddr_un__->sun_path))
		return fail_with(EADDRINUSE);
	d->kind = FD_LISTENER;
	d->file = file_create(addr.__sockaddr_un__->sun_path, S_IFSOCK);
	d->file->holder = d;
	return 0;
}

REPLACE(int, connect, int fd, __CONST_SOCKADDR_ARG addr, socklen_t len)
{
	struct descriptor *d = find_own(fd), *last;
	const struct file *f;
	unsigned waiting = 0;

	if (d->kind == FD_DATAGRAM) {
		d->remote = datagram_address(addr.__sockaddr__);
		return 0;
	}
	on_step("connect", addr.__sockaddr_un__->sun_path);
	f = file_find(addr.__sockaddr_un__->sun_path);
	if (!f || !f->holder)
		return fail_with(f ? ECONNREFUSED : ENOENT);
	for (last = f->holder; last->backlog; last = last->backlog)
		if (++waiting > 16)
			return fail_with(EAGAIN);
	last->backlog = descriptor_add_peer(d, f->holder->owner);
	task_wake(f->holder->waiter, world.now);
	return 0;
}

/* There are no links here, and an attempt is a step even if the socket is absent. */
REPLACE(int, foreign_connect, int fd, const struct sockaddr_un *to)
{
	return connect(fd, (const struct sockaddr *)to, sizeof(*to)) ? -errno : 0;
}

REPLACE(int, getsockopt, int fd, int level, int name, void *value, socklen_t *len)
{
	XBD_ASSERT(name == SO_PEERCRED);
	*(struct ucred *)value = (struct ucred){.pid = find_own(fd)->peer->owner->pid};
	return 0;
}

REPLACE(int, shutdown, int fd, int how)
{
	disconnect(find_own(fd));
	return 0;
}

STUB(int, listen, 0, int fd, int backlog)
STUB(int, setsockopt, 0, int fd, int level, int name, const void *value, socklen_t len)
STUB(int, getrlimit64, (out->rlim_cur = RLIM64_INFINITY, 0), __rlimit_resource_t kind,
     struct rlimit64 *out)
STUB(int, setrlimit64, 0, __rlimit_resource_t kind, const struct rlimit64 *limit)
STUB(int, eventfd, descriptor_new(self, FD_EVENT)->fd, unsigned count, int flags)
STUB(int, eventfd_read, -(read(fd, value, sizeof(*value)) < 0), int fd, eventfd_t *value)
STUB(int, eventfd_write, -(write(fd, &value, sizeof(value)) < 0), int fd, eventfd_t value)
STUB(ssize_t, recv, read(fd, bytes, len), int fd, void *bytes, size_t len, int flags)
STUB(ssize_t, send, write(fd, bytes, len), int fd, const void *bytes, size_t len, int flags)
STUB(ssize_t, sendmsg, write(fd, m->msg_iov->iov_base, m->msg_iov->iov_len), int fd,
     const struct msghdr *m, int flags)
