/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nbd/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "serve/frontend/nbd/socket.h"

#ifndef SO_PEERPIDFD
#define SO_PEERPIDFD 77
#endif
#define PIDFS_MAGIC	 0x50494446
#define STAT_START_FIELD 22

/* "" if it cannot be read. */
static void read_text(const char *path, char *text, size_t size)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd < 0 ? 0 : read(fd, text, size - 1);

	text[n > 0 ? n : 0] = 0;
	if (fd >= 0)
		close(fd);
}

static uint64_t read_start(uint64_t pid)
{
	char path[40], text[1024];
	const char *at;

	snprintf(path, sizeof(path), "/proc/%" PRIu64 "/stat", pid);
	read_text(path, text, sizeof(text));
	at = strrchr(text, ')'); /* the end of the second field, which may contain anything */
	for (unsigned field = 2; at && field < STAT_START_FIELD; field++)
		at = strchr(at + 1, ' ');
	return at ? strtoull(at, NULL, 10) : 0;
}

/* pidfd is negative if there is none. */
static struct nbd_process describe_process(uint64_t pid, int pidfd)
{
	struct nbd_process p = {.pid = pid, .start = pid ? read_start(pid) : 0};
	struct statfs fs;
	struct stat st;

	read_text("/proc/sys/kernel/random/boot_id", p.boot, sizeof(p.boot));
	if (!stat("/proc/self/ns/pid", &st))
		p.pid_ns = st.st_ino;
	if (pidfd >= 0 && !fstatfs(pidfd, &fs) && fs.f_type == PIDFS_MAGIC && !fstat(pidfd, &st))
		p.serial = st.st_ino;
	return p;
}

static struct nbd_process describe_peer(int fd)
{
	socklen_t len = sizeof(struct ucred);
	struct ucred peer = {0};
	struct nbd_process p;
	int pidfd = -1;

	(void)getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len);
	len = sizeof(pidfd);
	(void)getsockopt(fd, SOL_SOCKET, SO_PEERPIDFD, &pidfd, &len);
	p = describe_process((uint64_t)peer.pid, pidfd);
	if (pidfd >= 0)
		close(pidfd);
	return p;
}

void nbd_identify(int fd, const struct sockaddr_storage *peer, struct nbd_identity *id)
{
	const struct nbd_process *p = &id->process;
	char host[NBD_HOST_TEXT] = "local";

	*id = (struct nbd_identity){0};
	if (peer->ss_family == AF_UNIX) {
		id->process = describe_peer(fd);
	} else {
		id->process = describe_process(0, -1);
		nbd_address_format(peer, host);
	}
	id->is_process = p->serial || p->pid;
	if (p->serial)
		snprintf(id->name, sizeof(id->name), "process-%" PRIu64, p->serial);
	else if (p->pid)
		snprintf(id->name, sizeof(id->name), "pid-%" PRIu64 "-%" PRIu64, p->pid_ns, p->pid);
	else
		snprintf(id->name, sizeof(id->name), "address-%s", host);
}

static bool is_same_boot(const struct nbd_process *a, const struct nbd_process *b)
{
	return !a->boot[0] || !b->boot[0] || !strncmp(a->boot, b->boot, sizeof(a->boot));
}

bool nbd_process_is_same(const struct nbd_process *a, const struct nbd_process *b)
{
	if (!is_same_boot(a, b))
		return false;
	if (a->serial && b->serial)
		return a->serial == b->serial;
	return !a->start || !b->start || a->start == b->start;
}

bool nbd_process_has_ended(const struct nbd_process *p)
{
	struct nbd_process now = describe_process(0, -1);
	int pidfd;

	if (!is_same_boot(p, &now))
		return true;
	if (!p->pid || p->pid_ns != now.pid_ns)
		return false;
	pidfd = (int)syscall(SYS_pidfd_open, (pid_t)p->pid, 0);
	if (pidfd < 0)
		return errno == ESRCH;
	now = describe_process(p->pid, pidfd);
	close(pidfd);
	return !nbd_process_is_same(p, &now);
}
