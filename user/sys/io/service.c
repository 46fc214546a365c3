/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/service.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "sys/io/unix.h"

#define FIRST_STORED_FD 3
#define JOURNAL_SOCKET	"/run/systemd/journal/socket"

/* path: a file's, or '@' and an abstract name. Returns the length of the address; 0 = invalid. */
static socklen_t make_address(const char *path, struct sockaddr_un *to)
{
	size_t n = strlen(path);

	*to = (struct sockaddr_un){.sun_family = AF_UNIX};
	if (!n || n >= sizeof(to->sun_path) || (path[0] != '/' && path[0] != '@'))
		return 0;
	memcpy(to->sun_path, path, n);
	if (path[0] == '@')
		to->sun_path[0] = '\0';
	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n);
}

/* Never blocks. passed_fd may be -1. 0 or negative errno. */
static int notify_manager(const char *state, int passed_fd)
{
	struct sockaddr_un to;
	socklen_t len = make_address(getenv("NOTIFY_SOCKET") ?: "", &to);
	int fd, err = 0;

	if (!len)
		return -ENOENT;
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	if (connect(fd, (const struct sockaddr *)&to, len) ||
	    unix_send(fd, state, strlen(state), passed_fd) < 0)
		err = -errno;
	close(fd);
	return err;
}

void service_tell(const char *state)
{
	(void)notify_manager(state, -1);
}

int service_store_fd(const char *name, int fd)
{
	char removal[128], addition[128];

	snprintf(removal, sizeof(removal), "FDSTOREREMOVE=1\nFDNAME=%s", name);
	snprintf(addition, sizeof(addition), "FDSTORE=1\nFDPOLL=0\nFDNAME=%s", name);
	return notify_manager(removal, -1) ?: notify_manager(addition, fd);
}

int service_take_fd(const char *name)
{
	const char *names = getenv("LISTEN_FDNAMES"), *pid = getenv("LISTEN_PID");

	if (!names || !pid || strtoll(pid, NULL, 10) != getpid())
		return -1;
	for (int fd = FIRST_STORED_FD; *names; fd++) {
		size_t len = strcspn(names, ":");

		if (len == strlen(name) && !strncmp(names, name, len))
			return fcntl(fd, F_SETFD, FD_CLOEXEC) ? -1 : fd;
		names += len + (names[len] == ':');
	}
	return -1;
}

void service_drop_fds(void)
{
	char name[64], removal[128];

	for (const char *names = getenv("LISTEN_FDNAMES") ?: ""; *names;) {
		size_t len = strcspn(names, ":");
		int fd;

		snprintf(name, sizeof(name), "%.*s", (int)len, names);
		snprintf(removal, sizeof(removal), "FDSTOREREMOVE=1\nFDNAME=%s", name);
		service_tell(removal);
		if ((fd = service_take_fd(name)) >= 0)
			close(fd);
		names += len + (names[len] == ':');
	}
	unsetenv("LISTEN_FDNAMES");
}

uint64_t service_watchdog_ns(void)
{
	const char *us = getenv("WATCHDOG_USEC"), *pid = getenv("WATCHDOG_PID");

	/* the variables may have been meant for the process that started this one */
	if (!us || (pid && strtoll(pid, NULL, 10) != getpid()))
		return 0;
	return strtoull(us, NULL, 10) * 1000;
}

bool journal_has_stderr(void)
{
	const char *stream = getenv("JOURNAL_STREAM"); /* "DEVICE:INODE" of the socket */
	unsigned long long device, inode;
	struct stat st;

	return stream && sscanf(stream, "%llu:%llu", &device, &inode) == 2 &&
	       !fstat(STDERR_FILENO, &st) && st.st_dev == device && st.st_ino == inode;
}

void journal_add(struct journal_entry *e, const char *name, const char *value)
{
	size_t room = sizeof(e->text) - e->len;
	int n;

	if (!value || !*value || room < strlen(name) + 3)
		return;
	n = snprintf(e->text + e->len, room - 1, "%s=%s", name, value);
	n = (size_t)n < room - 1 ? n : (int)room - 2;
	for (char *c = e->text + e->len; c < e->text + e->len + n; c++)
		if (*c == '\n')
			*c = ' ';
	e->len += (unsigned)n;
	e->text[e->len++] = '\n';
}

void journal_add_number(struct journal_entry *e, const char *name, unsigned long long value)
{
	char text[24];

	snprintf(text, sizeof(text), "%llu", value);
	journal_add(e, name, text);
}

bool journal_send(const struct journal_entry *e)
{
	struct sockaddr_un to;
	socklen_t len = make_address(JOURNAL_SOCKET, &to);
	static int fd = -1;

	if (fd < 0)
		fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	return fd >= 0 && sendto(fd, e->text, e->len, MSG_NOSIGNAL | MSG_DONTWAIT,
				 (const struct sockaddr *)&to, len) >= 0;
}
