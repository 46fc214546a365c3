/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Later releases must be able to unpack it: the first message in the socket has a file with the
 * JSON text, and the others have the descriptors in their order. Each has one byte of data.
 */
#include "sys/io/parcel.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/minmax.h"
#include "sys/io/unix.h"

#define FDS_PER_MESSAGE 250u /* the kernel takes 253 */
#define CHANNEL_BYTES	(16 << 20)

union control {
	char bytes[CMSG_SPACE(FDS_PER_MESSAGE * sizeof(int))];
	struct cmsghdr header;
};

struct parcel *parcel_new(json_t *state)
{
	struct parcel *p = state ? calloc(1, sizeof(*p)) : NULL;

	if (p)
		p->state = state;
	else
		json_decref(state);
	return p;
}

void parcel_free(struct parcel *p)
{
	if (!p)
		return;
	if (list_is_linked(&p->link))
		list_remove(&p->link);
	for (unsigned i = 0; i < p->nfds; i++)
		if (p->fds[i] >= 0)
			close(p->fds[i]);
	json_decref(p->state);
	free(p->fds);
	free(p);
}

static bool make_room(struct parcel *p, unsigned n)
{
	int *fds = reallocarray(p->fds, (size_t)p->nfds + n, sizeof(*fds));

	p->fds = fds ?: p->fds;
	return fds;
}

json_t *parcel_add_fd(struct parcel *p, int fd)
{
	int copy = fd >= 0 && make_room(p, 1) ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : -1;

	p->is_incomplete |= fd >= 0 && copy < 0;
	if (copy < 0)
		return json_null();
	p->fds[p->nfds] = copy;
	return json_integer(p->nfds++);
}

int parcel_get_fd(const struct parcel *p, const json_t *object, const char *key)
{
	uint64_t index = parcel_number(object, key);

	return json_is_integer(json_object_get(object, key)) && index < p->nfds ? p->fds[index]
										: -1;
}

int parcel_take_fd(struct parcel *p, const json_t *object, const char *key)
{
	int fd = parcel_get_fd(p, object, key);

	if (fd >= 0)
		p->fds[parcel_number(object, key)] = -1;
	return fd;
}

static int send_fds(int socket, const int *fds, unsigned n)
{
	union control control = {.header = {.cmsg_len = CMSG_LEN(n * sizeof(*fds)),
					    .cmsg_level = SOL_SOCKET,
					    .cmsg_type = SCM_RIGHTS}};
	struct iovec iov = {"", 1};
	struct msghdr m = {.msg_iov = &iov,
			   .msg_iovlen = 1,
			   .msg_control = &control,
			   .msg_controllen = CMSG_SPACE(n * sizeof(*fds))};

	XBD_ASSERT(n && n <= FDS_PER_MESSAGE);
	memcpy(CMSG_DATA(&control.header), fds, n * sizeof(*fds));
	return sendmsg(socket, &m, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
}

/* Returns their number, or an error as parcel_receive. */
static int receive_fds(int socket, int *fds, unsigned max)
{
	union control control;
	struct iovec iov = {&(char){0}, 1};
	struct msghdr m = {.msg_iov = &iov,
			   .msg_iovlen = 1,
			   .msg_control = &control,
			   .msg_controllen = sizeof(control)};
	ssize_t len = recvmsg(socket, &m, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
	unsigned n;

	if (len <= 0)
		return len < 0 && errno == EAGAIN ? -EAGAIN : -EPIPE;
	n = unix_take_fds(&m, fds, max);
	if (n && !(m.msg_flags & MSG_CTRUNC))
		return (int)n;
	while (n)
		close(fds[--n]);
	return -EBADMSG;
}

static int send_state(int socket, const json_t *state)
{
	int file = memfd_create("xbd-parcel", MFD_CLOEXEC), err = file < 0 ? -errno : 0;
	char *text = json_dumps(state, JSON_COMPACT);

	if (!err && (!text || write(file, text, strlen(text)) != (ssize_t)strlen(text)))
		err = -ENOMEM;
	err = err ?: send_fds(socket, &file, 1);
	if (file >= 0)
		close(file);
	free(text);
	return err;
}

static json_t *receive_state(int socket)
{
	json_t *state = NULL;
	int file = -1;
	off_t len = receive_fds(socket, &file, 1) == 1 ? lseek(file, 0, SEEK_END) : -1;
	char *text = len > 0 ? malloc((size_t)len) : NULL;

	if (text && pread(file, text, (size_t)len, 0) == len)
		state = json_loadb(text, (size_t)len, 0, NULL);
	if (len >= 0)
		close(file);
	free(text);
	return state;
}

int parcel_open_channel(int ends[2])
{
	const int bytes = CHANNEL_BYTES;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends))
		return -errno;
	for (unsigned i = 0; i < 2; i++)
		if (setsockopt(ends[i], SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof(bytes)))
			(void)setsockopt(ends[i], SOL_SOCKET, SO_SNDBUF, &bytes, sizeof(bytes));
	return 0;
}

int parcel_pack(const struct parcel *p)
{
	int ends[2], err;

	if (p->is_incomplete)
		return -EMFILE;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends))
		return -errno;
	err = send_state(ends[0], p->state);
	for (unsigned i = 0; !err && i < p->nfds; i += FDS_PER_MESSAGE)
		err = send_fds(ends[0], p->fds + i,
			       (unsigned)min_u64(p->nfds - i, FDS_PER_MESSAGE));
	close(ends[0]);
	if (err)
		close(ends[1]);
	return err ?: ends[1];
}

struct parcel *parcel_unpack(int fd)
{
	struct parcel *p = parcel_new(receive_state(fd));
	int n = 0;

	while (p && n >= 0) {
		p->nfds += (unsigned)n;
		n = make_room(p, FDS_PER_MESSAGE)
			    ? receive_fds(fd, p->fds + p->nfds, FDS_PER_MESSAGE)
			    : -ENOMEM;
	}
	close(fd);
	if (n == -EPIPE)
		return p;
	parcel_free(p);
	return NULL;
}

int parcel_send(int channel, const struct parcel *p)
{
	int fd = parcel_pack(p), err = fd < 0 ? fd : send_fds(channel, &fd, 1);

	if (fd >= 0)
		close(fd);
	return err == -ECONNRESET ? -EPIPE : err;
}

int parcel_receive(int channel, struct parcel **out)
{
	int fd = -1, n = receive_fds(channel, &fd, 1);

	*out = n > 0 ? parcel_unpack(fd) : NULL;
	return n < 0 ? n : *out ? 0 : -EBADMSG;
}
