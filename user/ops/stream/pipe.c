/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/stream/pipe.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sys/io/file.h"

#define RING_ENTRIES 1024u
#define TIMERS	     256u
#define KERNEL_BYTES (1 << 20)
#define AT_POSITION  UINT64_MAX

int pipe_init_loop(struct cluster *cl, struct loop *loop)
{
	int err = loop_init_daemon(loop, RING_ENTRIES, TIMERS);

	if (!err)
		return 0;
	return cluster_fail(cl, system_error(err), "cannot set up io_uring: %s",
			    loop_why(err) ?: xbd_strerror(err));
}

static void handle_completion(struct loop_cb *cb, int res, unsigned cqe_flags)
{
	struct pipe *p = (struct pipe *)cb;

	if (loop_request_is_closed(&p->request, cqe_flags))
		return;
	p->is_busy = false;
	p->moved += res > 0 && !p->is_polling ? (uint64_t)res : 0;
	if (p->is_polling || res == -EAGAIN || res == -EINTR)
		p->is_polling = res == -EAGAIN; /* the descriptor is non-blocking */
	else if (res < 0 || (!res && p->writes))
		p->err = res ?: -EIO;
	else if (p->writes)
		p->first += (size_t)res;
	else if (res)
		p->end += (size_t)res;
	else
		p->has_ended = true;
}

/*
 * io_uring may not advance the file position after a short transfer, as on a disk that fills up.
 * The next write would then succeed, over the previous one. So files get explicit offsets.
 */
static int64_t find_start(int fd, bool writes)
{
	struct stat st;

	if (fstatat(fd, "", &st, AT_EMPTY_PATH) || !(S_ISREG(st.st_mode) || S_ISBLK(st.st_mode)))
		return -1;
	if (writes && S_ISREG(st.st_mode) && fcntl(fd, F_GETFL) & O_APPEND)
		return st.st_size;
	return lseek(fd, 0, SEEK_CUR);
}

struct pipe *pipe_open(struct loop *loop, int fd, bool writes)
{
	struct pipe *p = malloc(sizeof(*p) + PIPE_BYTES);

	if (!p)
		return NULL;
	*p = (struct pipe){.request = {.cb.fn = handle_completion, .l = loop, .owner = p},
			   .fd = fd,
			   .writes = writes,
			   .start = find_start(fd, writes),
			   .data = (uint8_t *)(p + 1)};
	(void)fcntl(fd, F_SETPIPE_SZ, KERNEL_BYTES);
	return p;
}

void pipe_close(struct pipe *p)
{
	if (p && p->start >= 0) /* the shell may pass the descriptor to another command */
		(void)lseek(p->fd, p->start + (off_t)p->moved, SEEK_SET);
	if (p && p->is_busy)
		loop_request_close(p->request.l, &p->request);
	else
		free(p);
}

void pipe_run(struct pipe *p)
{
	uint64_t offset = p->start < 0 ? AT_POSITION : (uint64_t)p->start + p->moved;
	size_t held = p->end - p->first;
	struct io_uring_sqe *sqe;

	if (p->is_busy || p->err || p->has_ended)
		return;
	if (p->first >= PIPE_BYTES / 2 || !held) {
		memmove(p->data, p->data + p->first, held);
		p->first = 0;
		p->end = held;
	}
	if (p->writes ? !held : p->end == PIPE_BYTES)
		return;
	sqe = loop_sqe(p->request.l, &p->request.cb);
	p->is_busy = true;
	if (p->is_polling)
		io_uring_prep_poll_add(sqe, p->fd, p->writes ? POLLOUT : POLLIN);
	else if (p->writes)
		io_uring_prep_write(sqe, p->fd, p->data + p->first, (unsigned)held, offset);
	else
		io_uring_prep_read(sqe, p->fd, p->data + p->end, (unsigned)(PIPE_BYTES - p->end),
				   offset);
}
