/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/unix.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/io/foreign.h"
#include "sys/io/lock.h"

#define BACKLOG	    128
#define SOCKET_MODE 0660u
#define LOCK_MS	    1000u

/* Of the directory of a path. On success, the caller releases it and closes its descriptor. */
static int lock_directory(const char *path, struct lock *lock, unsigned ms)
{
	const char *slash = strrchr(path, '/');
	char dir[sizeof(((struct sockaddr_un *)0)->sun_path)] = ".";
	int err;

	if (slash)
		snprintf(dir, sizeof(dir), "%.*s", slash == path ? 1 : (int)(slash - path), path);
	*lock = (struct lock){.fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
	if (lock->fd < 0)
		return -errno;
	err = lock_take(lock, ms);
	if (err)
		close(lock->fd);
	return err;
}

/* 0: nothing is at the path any more. */
static int remove_stale_file(const struct sockaddr_un *un, char *why)
{
	struct stat st;
	int fd, err;

	if (lstat(un->sun_path, &st))
		return errno == ENOENT ? 0
				       : text_why(why, UNIX_WHY, -errno, "%s: %m", un->sun_path);
	if (!S_ISSOCK(st.st_mode))
		return text_why(why, UNIX_WHY, -EEXIST, "%s exists and is not a socket",
				un->sun_path);
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return text_why(why, UNIX_WHY, -errno, "socket: %m");
	err = -foreign_connect(fd, un);
	close(fd);
	/* EAGAIN: its queue is full, so a server is there. */
	if (err != ECONNREFUSED)
		return text_why(why, UNIX_WHY, -EADDRINUSE, "%s is in use by another server",
				un->sun_path);
	if (unlink(un->sun_path) && errno != ENOENT)
		return text_why(why, UNIX_WHY, -errno, "cannot remove the stale socket %s: %m",
				un->sun_path);
	return 0;
}

static int set_access(const char *path, const struct unix_access *access, char *why)
{
	gid_t group = access ? access->group : (gid_t)-1;
	mode_t mode = access && access->mode ? access->mode : SOCKET_MODE;
	int err = foreign_set_socket_access(path, group, mode);

	if (err && group != (gid_t)-1)
		return text_why(why, UNIX_WHY, err, "cannot change the group of %s to %u: %s", path,
				group, strerror(-err));
	return err ? text_why(why, UNIX_WHY, err, "%s: %s", path, strerror(-err)) : 0;
}

static int bind_unix(int fd, const struct sockaddr_un *un, const struct unix_access *access,
		     struct unix_file *file, char *why)
{
	struct stat st;
	int err;

	/* The file gets this mode less the umask at bind, so it is never wider than meant. */
	(void)fchmod(fd, S_IRUSR | S_IWUSR);
	if (bind(fd, (const struct sockaddr *)un, sizeof(*un)))
		return text_why(why, UNIX_WHY, -errno, "cannot bind %s: %m", un->sun_path);
	_Static_assert(sizeof(file->path) == sizeof(un->sun_path), "a path fits");
	memcpy(file->path, un->sun_path, sizeof(file->path));
	err = set_access(un->sun_path, access, why);
	if (!err && (lstat(un->sun_path, &st) || listen(fd, BACKLOG)))
		err = text_why(why, UNIX_WHY, -errno, "%s: %m", un->sun_path);
	if (err) {
		unlink(un->sun_path);
		return err;
	}
	file->dev = st.st_dev;
	file->ino = st.st_ino;
	return 0;
}

static int listen_within(const char *path, const struct unix_access *access, struct unix_file *file,
			 char *why, unsigned lock_ms)
{
	struct sockaddr_un un = {.sun_family = AF_UNIX};
	struct lock lock;
	int fd, err;

	if (!path[0] || strlen(path) >= sizeof(un.sun_path))
		return text_why(why, UNIX_WHY, -EINVAL,
				"the path of a Unix socket has 1 to %zu characters",
				sizeof(un.sun_path) - 1);
	memcpy(un.sun_path, path, strlen(path));
	err = lock_directory(path, &lock, lock_ms);
	if (err)
		return text_why(why, UNIX_WHY, err, "cannot lock the directory of %s: %s", path,
				strerror(-err));
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		err = text_why(why, UNIX_WHY, -errno, "socket: %m");
	else
		err = remove_stale_file(&un, why);
	if (!err)
		err = bind_unix(fd, &un, access, file, why);
	lock_release(&lock);
	close(lock.fd);
	if (err && fd >= 0)
		close(fd);
	return err ? err : fd;
}

int unix_listen(const char *path, const struct unix_access *access, struct unix_file *file,
		char *why)
{
	return listen_within(path, access, file, why, LOCK_MS);
}

int unix_try_listen(const char *path, const struct unix_access *access, struct unix_file *file,
		    char *why)
{
	int fd = listen_within(path, access, file, why, 0);

	return fd == -EWOULDBLOCK ? -EADDRINUSE : fd;
}

void unix_remove_file(const struct unix_file *file)
{
	struct stat st;

	if (file->path[0] && !lstat(file->path, &st) && st.st_dev == file->dev &&
	    st.st_ino == file->ino)
		unlink(file->path);
}

ssize_t unix_send(int socket, const void *data, size_t len, int fd)
{
	union unix_control control = {0};
	struct iovec iov = {(void *)data, len};
	struct msghdr m = {.msg_iov = &iov, .msg_iovlen = 1};

	if (fd >= 0) {
		control.header = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(fd)),
						  .cmsg_level = SOL_SOCKET,
						  .cmsg_type = SCM_RIGHTS};
		memcpy(CMSG_DATA(&control.header), &fd, sizeof(fd));
		m.msg_control = &control;
		m.msg_controllen = CMSG_SPACE(sizeof(fd));
	}
	return sendmsg(socket, &m, MSG_DONTWAIT | MSG_NOSIGNAL);
}

unsigned unix_take_fds(struct msghdr *m, int *fds, unsigned max)
{
	unsigned n = 0;

	for (struct cmsghdr *c = CMSG_FIRSTHDR(m); c; c = CMSG_NXTHDR(m, c)) {
		if (c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_RIGHTS)
			continue;
		for (size_t at = 0; CMSG_LEN(at + sizeof(int)) <= c->cmsg_len; at += sizeof(int)) {
			int fd;

			memcpy(&fd, CMSG_DATA(c) + at, sizeof(fd));
			if (n < max)
				fds[n++] = fd;
			else
				close(fd);
		}
	}
	return n;
}
