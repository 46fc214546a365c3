/* SPDX-License-Identifier: BSD-2-Clause */
#include "device/ublk_control.h"

#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <stddef.h>
#include <string.h>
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
