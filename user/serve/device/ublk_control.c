/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/device/ublk_control.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define TIMEOUT_MS 30000u

static int run_command(struct io_uring *ring, int fd, const struct ublk_command *c)
{
	const struct ublksrv_ctrl_cmd cmd = {.dev_id = c->index,
					     .queue_id = UINT16_MAX,
					     .len = c->len,
					     .addr = (uintptr_t)c->buffer,
					     .data = {c->data}};
	unsigned ms = c->timeout_ms ?: TIMEOUT_MS;
	struct __kernel_timespec timeout = {ms / 1000, ms % 1000 * 1000000ll};
	struct io_uring_sqe *sqe = io_uring_get_sqe(ring);
	struct io_uring_cqe *cqe;
	int err;

	if (!sqe)
		return -ENOMEM;
	memset(sqe, 0, 2 * sizeof(*sqe));
	sqe->opcode = IORING_OP_URING_CMD;
	sqe->fd = fd;
	sqe->cmd_op = c->op;
	memcpy((char *)sqe + offsetof(struct io_uring_sqe, cmd), &cmd, sizeof(cmd));
	err = io_uring_submit(ring);
	while (err > 0 || err == -EINTR)
		err = io_uring_wait_cqe_timeout(ring, &cqe, &timeout);
	return err ?: cqe->res;
}

/* A ring for each command, so that one that has timed out cannot be mistaken for the next. */
int ublk_control(const struct ublk_command *c)
{
	int fd = open("/dev/ublk-control", O_RDWR | O_CLOEXEC), err;
	struct io_uring ring;

	if (fd < 0)
		return -errno;
	err = io_uring_queue_init(2, &ring, IORING_SETUP_SQE128);
	if (!err) {
		err = run_command(&ring, fd, c);
		io_uring_queue_exit(&ring);
	}
	close(fd);
	return err;
}

static int find_ring(int pid)
{
	const struct dirent *entry;
	char path[32];
	int fd = -1;
	DIR *dir;

	snprintf(path, sizeof(path), "/proc/%d/fd", pid);
	dir = opendir(path);
	if (!dir)
		return -1;
	while (fd < 0 && (entry = readdir(dir))) {
		char target[32] = "";

		if (readlinkat(dirfd(dir), entry->d_name, target, sizeof(target) - 1) > 0 &&
		    !strcmp(target, "anon_inode:[io_uring]"))
			fd = (int)strtol(entry->d_name, NULL, 10);
	}
	closedir(dir);
	return fd;
}

int ublk_hold_ring(int pid)
{
	int process = (int)syscall(SYS_pidfd_open, pid, 0), ring;

	if (process < 0)
		return -1;
	ring = (int)syscall(SYS_pidfd_getfd, process, find_ring(pid), 0);
	close(process);
	return ring;
}

/*
 * These have "ublk: fix race between io_uring_cmd_complete_in_task and ublk_cancel_cmd", which no
 * feature flag shows. Linux 6.5 and 6.6 lack the race, but miss a death during a recovery.
 */
bool ublk_recovers_safely(const char *release)
{
	return strverscmp(release, "6.15") >= 0 ||
	       (strverscmp(release, "6.12.114") >= 0 && strverscmp(release, "6.13") < 0);
}
