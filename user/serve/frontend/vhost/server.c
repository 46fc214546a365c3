/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/vhost/server.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "serve/frontend/vhost/mapping.h"
#include "serve/frontend/vhost/parking.h"
#include "sys/io/loop_request.h"
#include "sys/io/pages.h"

#define MESSAGES_PER_RUN 64u
#define POLL_ENDS	 (POLLHUP | POLLERR | POLLNVAL)

struct client {
	struct vhost_server *server; /* NULL = the slot is free */
	int fd;
	struct loop_request *poll, *kick[VHOST_RINGS_MAX];
	bool readable;
	size_t received; /* bytes of the message */
	const char *logged, *logged_request;
	struct vhost_fault_watch faults;
	struct vhost_device device;
};

struct vhost_server {
	struct vhost_server_config cfg;
	struct loop *loop;
	struct loop_timer timer;
	bool is_paused;
	struct client client[VHOST_CLIENTS_MAX];
};

#define FOR_CLIENTS(c, s)                                                                          \
	for (typeof(&(s)->client[0]) c = (s)->client; c < (s)->client + VHOST_CLIENTS_MAX; c++)    \
		if (c->server)

static struct client *client_of(struct vhost_device *d)
{
	return container_of(d, struct client, device);
}

static int create_memory(uint64_t size)
{
	int fd = memfd_create("xbd-inflight", MFD_CLOEXEC | MFD_ALLOW_SEALING);

	if (fd < 0 || (!ftruncate(fd, (off_t)size) && !fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK)))
		return fd;
	close(fd);
	return -1;
}

static void close_fd(int fd)
{
	close(fd);
}

static void signal_fd(int fd)
{
	(void)eventfd_write(fd, 1);
}

/* Every run checks all rings. Each signal ends a wait, so the eventfd is never read. */
static void handle_kick(void *client)
{
	loop_task_wake(((struct client *)client)->server->cfg.task);
}

static void stop_polling(struct loop *l, struct loop_request **poll)
{
	if (*poll)
		loop_request_close(l, *poll);
	*poll = NULL;
}

static bool watch_kick(struct vhost_device *d, unsigned ring, int fd)
{
	struct client *c = client_of(d);

	stop_polling(c->server->loop, &c->kick[ring]);
	if (fd >= 0)
		c->kick[ring] = loop_request_poll(c->server->loop, fd, POLL_ENDS, handle_kick, c);
	return fd < 0 || c->kick[ring];
}

static bool send_message(struct vhost_device *d, int to, const struct vhost_header *h,
			 const void *payload, int fd)
{
	uint8_t bytes[sizeof(*h) + sizeof(union vhost_payload)];
	size_t len = sizeof(*h) + h->size;

	XBD_ASSERT(len <= sizeof(bytes));
	memcpy(bytes, h, sizeof(*h));
	if (h->size)
		memcpy(bytes + sizeof(*h), payload, h->size);
	return unix_send(to < 0 ? client_of(d)->fd : to, bytes, len, fd) == (ssize_t)len;
}

static bool is_connected(struct vhost_device *d)
{
	struct pollfd p = {.fd = client_of(d)->fd, .events = POLLRDHUP};

	return poll(&p, 1, 0) <= 0;
}

static const struct vhost_io system_io = {vhost_mapping_open, vhost_mapping_close, create_memory,
					  close_fd,	      signal_fd,	   watch_kick,
					  send_message,	      is_connected};

/* A pipe may take the place of an eventfd, and fills up if the client is stuck. An eventfd does
 * not, and shares its flags with a client that may rely on them. */
static void unblock_pipes(const int *fds, unsigned n)
{
	struct stat st;

	for (unsigned i = 0; i < n; i++)
		if (!fstat(fds[i], &st) && (S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode)))
			(void)fcntl(fds[i], F_SETFL, O_NONBLOCK);
}

/* Receives the header, then the payload. False: there is nothing more to read. */
static bool receive_bytes(struct client *c)
{
	struct vhost_device *d = &c->device;
	struct vhost_message *m = &d->message;
	const size_t header = sizeof(m->header);
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(m->fds))];
	struct iovec iov =
		c->received < header
			? (struct iovec){(char *)&m->header + c->received, header - c->received}
			: (struct iovec){(char *)&m->payload + c->received - header,
					 header + m->header.size - c->received};
	struct msghdr msg = {.msg_iov = &iov,
			     .msg_iovlen = 1,
			     .msg_control = &control,
			     .msg_controllen = sizeof(control)};
	ssize_t n = recvmsg(c->fd, &msg, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);

	if (n <= 0) {
		d->error = n < 0 && errno == EAGAIN ? NULL : "";
		return false;
	}
	m->nfds += unix_take_fds(&msg, m->fds + m->nfds, VHOST_TABLE_REGIONS - m->nfds);
	c->received += (size_t)n;
	if (c->received >= header && m->header.size > sizeof(m->payload)) {
		d->error = "the client does not speak vhost-user";
	} else if (c->received >= header && c->received == header + m->header.size) {
		c->received = 0;
		unblock_pipes(m->fds, m->nfds);
		vhost_device_receive(d);
		vhost_device_run(d);
	}
	return true;
}

static void log_problem(struct client *c, const char **logged, const char *what, const char *why)
{
	char text[256];

	if (why && why != *logged && *why) {
		snprintf(text, sizeof(text), "%s: %s", what, why);
		c->server->cfg.warn(text);
	}
	*logged = why;
}

static void close_client(struct client *c, bool force)
{
	if (c->fd >= 0) {
		stop_polling(c->server->loop, &c->poll);
		close(c->fd);
		c->fd = -1;
	}
	c->readable = false;
	if (!vhost_device_close(&c->device, force))
		return;
	vhost_fault_watch_stop(&c->faults);
	c->server = NULL;
}

static bool may_receive(const struct client *c)
{
	return c->readable && !c->device.has_message && (c->received || !c->server->is_paused);
}

static void run_client(struct client *c)
{
	struct vhost_device *d = &c->device;

	vhost_device_run(d);
	for (unsigned n = 0;
	     n < MESSAGES_PER_RUN && may_receive(c) && !c->faults.has_faulted && !d->error; n++)
		c->readable = receive_bytes(c);
	if (!d->error && d->has_message && c->readable && !is_connected(d))
		d->error = "";
	if (c->faults.has_faulted) /* whatever its zeroes have caused since */
		d->error = VHOST_FAULT_TEXT;
	log_problem(c, &c->logged_request, "a guest gets I/O errors", d->request_error);
	if (d->error) {
		log_problem(c, &c->logged, "closed a connection", d->error);
		close_client(c, false);
	} else {
		log_problem(c, &c->logged, "a device serves no I/O", vhost_device_problem(d));
	}
}

static void handle_readable(void *client)
{
	struct client *c = client;

	c->readable = true;
	loop_task_wake(c->server->cfg.task);
}

static void handle_timer(struct loop_timer *t)
{
	loop_task_wake(container_of(t, struct vhost_server, timer)->cfg.task);
}

static void wake_by(struct vhost_server *s, uint64_t deadline_ns)
{
	if (deadline_ns < (s->timer.heap_index ? s->timer.deadline_ns : UINT64_MAX))
		loop_timer_set(s->loop, &s->timer, deadline_ns);
}

/* An NBD client on this socket waits for a greeting forever. */
static struct client *find_slot(struct vhost_server *s)
{
	for (struct client *c = s->client; c < s->client + VHOST_CLIENTS_MAX; c++)
		if (!c->server)
			return c;
	FOR_CLIENTS (c, s) {
		if (c->device.has_spoken)
			continue;
		s->cfg.warn("closed a connection that has sent nothing: is it an NBD client?");
		close_client(c, false);
		return c;
	}
	return NULL;
}

/* NULL = it was closed. */
static struct client *open_client(struct vhost_server *s, int fd)
{
	struct client *c = find_slot(s);

	if (c && (c->poll = loop_request_poll(s->loop, fd, POLL_ENDS, handle_readable, c))) {
		c->server = s;
		c->fd = fd;
		c->received = 0;
		vhost_device_open(&c->device, &s->cfg.export, &system_io);
		vhost_fault_watch_start(&c->faults, &c->device);
		return c;
	}
	s->cfg.warn("refused a connection: the socket takes 4 clients, and has them");
	close(fd);
	return NULL;
}

void vhost_server_run(struct vhost_server *s)
{
	FOR_CLIENTS (c, s) {
		run_client(c);
		wake_by(s, vhost_device_deadline(&c->device));
	}
}

bool vhost_server_has_work(const struct vhost_server *s)
{
	bool work = false;

	FOR_CLIENTS (c, s)
		work |= vhost_device_has_work(&c->device) || may_receive(c);
	return work;
}

struct vhost_server *vhost_server_open(struct loop *l, const struct vhost_server_config *cfg)
{
	struct vhost_server *s = pages_alloc_sparse(sizeof(*s));

	if (!s)
		return NULL;
	s->cfg = *cfg;
	s->loop = l;
	s->timer.fn = handle_timer;
	return s;
}

bool vhost_server_drain(struct vhost_server *s)
{
	bool drained = true;

	FOR_CLIENTS (c, s)
		drained &= vhost_device_drain(&c->device);
	return drained;
}

static bool can_be_parked(const struct client *c)
{
	const struct vhost_device *d = &c->device;

	return list_is_empty(&d->active) && !d->has_message && !c->received && !d->error &&
	       !d->closing && !c->faults.has_faulted;
}

bool vhost_server_pause(struct vhost_server *s, bool is_paused)
{
	bool is_quiet = true;

	s->is_paused = is_paused;
	FOR_CLIENTS (c, s) {
		if (is_paused)
			(void)vhost_device_drain(&c->device);
		else
			vhost_device_resume(&c->device);
		is_quiet &= can_be_parked(c);
	}
	return is_quiet;
}

void vhost_server_park(struct vhost_server *s, struct parcel *p, json_t *entries)
{
	FOR_CLIENTS (c, s) {
		if (!can_be_parked(c))
			continue;
		json_array_append_new(entries,
				      json_pack("{s:s, s:o, s:o}", "protocol", "vhost-user",
						"socket", parcel_add_fd(p, c->fd), "device",
						vhost_device_save(&c->device, p)));
		close_client(c, false);
	}
}

void vhost_server_adopt(struct vhost_server *s, struct parcel *p, const json_t *entry,
			const struct writer_record *parked)
{
	const json_t *state = json_object_get(entry, "device");
	int fd = parcel_take_fd(p, entry, "socket");
	struct client *c = fd < 0 ? NULL : open_client(s, fd);

	if (c && (state || parked))
		vhost_device_restore(&c->device, p, state, parked);
}

void vhost_server_close(struct vhost_server *s)
{
	if (!s)
		return;
	(void)vhost_server_drain(s);
	loop_timer_cancel(s->loop, &s->timer);
	FOR_CLIENTS (c, s)
		close_client(c, true);
	pages_free(s, sizeof(*s));
}

unsigned vhost_server_clients(const struct vhost_server *s)
{
	unsigned n = 0;

	FOR_CLIENTS (c, s)
		n++;
	return n;
}

const char *vhost_server_problem(const struct vhost_server *s)
{
	const char *problem = NULL;

	FOR_CLIENTS (c, s)
		problem = problem ?: vhost_device_problem(&c->device);
	return problem;
}
