/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/service.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define JOURNAL_SOCKET "/run/systemd/journal/socket"

/* path: a file's, or '@' and an abstract name. Never blocks. 0 or negative errno. */
static int datagram_send(int fd, const char *path, const void *data, size_t len)
{
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	size_t n = strlen(path);

	if (!n || n >= sizeof(to.sun_path) || (path[0] != '/' && path[0] != '@'))
		return -EINVAL;
	memcpy(to.sun_path, path, n);
	if (path[0] == '@')
		to.sun_path[0] = '\0';
	if (sendto(fd, data, len, MSG_NOSIGNAL | MSG_DONTWAIT, (const struct sockaddr *)&to,
		   (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n)) < 0)
		return -errno;
	return 0;
}

void service_tell(const char *state)
{
	const char *path = getenv("NOTIFY_SOCKET");
	int fd;

	if (!path)
		return;
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return;
	(void)datagram_send(fd, path, state, strlen(state));
	close(fd);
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
	static int fd = -1;

	if (fd < 0)
		fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	return fd >= 0 && !datagram_send(fd, JOURNAL_SOCKET, e->text, e->len);
}
