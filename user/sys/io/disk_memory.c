/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Files in memory (tmpfs). There every transfer is a copy that never waits, but io_uring cannot
 * know and gives each one to a worker thread: several context switches for a microsecond of
 * copying. So these operations are carried out right here, at the end of the turn, by plain system
 * calls.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/container.h"
#include "sys/io/disk_impl.h"

/* Writes to neighbouring places that lie one after the other in the queue become one call. */
#define MERGE_MAX 16u

void disk_memory_submit(struct io_disk *d, struct disk_op *op)
{
	QUEUE_PUSH(&d->memory_ops, op);
}

static bool can_merge(const struct disk_op *a, const struct disk_op *b)
{
	return b && a->kind == b->kind && (a->kind == DISK_WRITE || a->kind == DISK_READ) &&
	       a->offset + a->len == b->offset;
}

/* Ops from `first` that one call can carry out; their number. */
static unsigned merge_ops(struct disk_op *first, struct iovec *iov, uint64_t *len)
{
	unsigned n = 0;

	*len = 0;
	for (struct disk_op *op = first; op && n < MERGE_MAX; op = op->next) {
		iov[n++] = (struct iovec){op->buf, op->len};
		*len += op->len;
		if (!can_merge(op, op->next))
			break;
	}
	return n;
}

/* Carries out one op, in as many calls as it takes. */
static int transfer_op(const struct io_disk *d, const struct disk_op *op)
{
	uint64_t pos = 0;

	while (pos < op->len) {
		uint8_t *buf = (uint8_t *)op->buf + pos;
		off_t at = (off_t)(op->offset + pos);
		ssize_t n = op->kind == DISK_READ ? pread(d->fd, buf, op->len - pos, at)
						  : pwrite(d->fd, buf, op->len - pos, at);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n ? -errno : -EIO;
		pos += (uint64_t)n;
	}
	return 0;
}

/* Carries out merged ops by one call. -EAGAIN: not all bytes were moved. */
static int one_call(struct io_disk *d, const struct disk_op *op, struct iovec *iov, unsigned n,
		    uint64_t len)
{
	off_t at = (off_t)op->offset;
	ssize_t res;

	if (disk_refuses(d, op))
		return -ENODEV;
	switch (op->kind) {
	case DISK_FLUSH:
		return 0; /* there is nothing more stable underneath */
	case DISK_DISCARD:
		return fallocate(d->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at,
				 (off_t)op->len)
			       ? -errno
			       : 0;
	default:
		if (n == 1)
			return transfer_op(d, op);
		do
			res = op->kind == DISK_READ ? preadv(d->fd, iov, (int)n, at)
						    : pwritev(d->fd, iov, (int)n, at);
		while (res < 0 && errno == EINTR);
		return res >= 0 && (uint64_t)res == len ? 0 : -EAGAIN;
	}
}

unsigned io_disk_run(struct io_disk *d)
{
	struct disk_op *op = QUEUE_TAKE_ALL(&d->memory_ops);
	unsigned done = 0;

	if (!op)
		return 0;
	while (op) {
		struct iovec iov[MERGE_MAX];
		uint64_t len;
		unsigned n = merge_ops(op, iov, &len);
		int res = one_call(d, op, iov, n, len);

		d->info.inline_calls++;
		done += n;
		while (n-- > 0) {
			struct disk_op *next = op->next;

			/* in a file system that runs full some of the ops still find space */
			disk_op_end(d, op,
				    res == -EAGAIN ? transfer_op(d, op)
						   : res); /* may submit more: a queue of its own */
			op = next;
		}
	}
	return done;
}

static void on_hook(struct loop_hook *h)
{
	struct io_disk *d = container_of(h, struct io_disk, hook);

	d->ran = io_disk_run(d) > 0;
}

/* What completed may have made work for hooks that ran before this one. */
static bool on_busy(struct loop_hook *h)
{
	struct io_disk *d = container_of(h, struct io_disk, hook);

	return d->memory_ops.first || d->ran;
}

void disk_memory_setup(struct io_disk *d)
{
	d->hook.fn = on_hook;
	d->hook.busy = on_busy;
	loop_hook_add(d->loop, &d->hook);
}

void disk_memory_close(struct io_disk *d)
{
	XBD_ASSERT(!d->memory_ops.first);
	loop_hook_remove(d->loop, &d->hook);
}
