/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/ublk/server.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/io/pages.h"

#define FOR_TAGS(t, s)                                                                             \
	for (struct ublk_tag *t = (s)->tag; t < (s)->tag + (size_t)(s)->queues * UBLK_DEPTH; t++)

/* Closed servers of which the kernel still has commands. */
static struct list closed = {{&closed.ends, &closed.ends}};

static size_t desc_bytes(size_t depth)
{
	return pages_round_up(depth * sizeof(struct ublksrv_io_desc));
}

static size_t buffer_bytes(const struct ublk_server *s)
{
	return (size_t)s->queues * UBLK_DEPTH * UBLK_REQUEST_BYTES;
}

static void send_command(struct ublk_tag *t, uint32_t op, int result)
{
	const struct ublk_server *s = t->server;
	const struct ublksrv_io_cmd cmd = {.q_id = t->queue,
					   .tag = t->number,
					   .result = result,
					   .addr = (uintptr_t)t->buffer.iov_base};
	struct io_uring_sqe *sqe = loop_sqe(s->loop, &t->cb);

	sqe->opcode = IORING_OP_URING_CMD;
	sqe->fd = s->fd;
	sqe->cmd_op = op;
	memcpy((char *)sqe + offsetof(struct io_uring_sqe, cmd), &cmd, sizeof(cmd));
}

static void commit(struct ublk_tag *t, int result)
{
	t->is_fetched = false;
	send_command(t, UBLK_OP_IO(UBLK_IO_COMMIT_AND_FETCH_REQ), result);
}

static void handle_done(struct blk_request *req)
{
	struct ublk_tag *t = container_of(req, struct ublk_tag, req);

	t->in_block_layer = false;
	if (t->server->aborted || req->result == -XBD_ECLOSED)
		return;
	if (req->result)
		commit(t, req->result == -ENOSPC ? -ENOSPC : -EIO);
	else
		commit(t, req->op == BLK_READ || req->op == BLK_WRITE ? (int)req->len : 0);
}

/* 0 or negative errno. */
static int start_request(struct ublk_server *s, struct ublk_tag *t)
{
	static const enum blk_op ops[] = {[UBLK_IO_OP_READ] = BLK_READ,
					  [UBLK_IO_OP_WRITE] = BLK_WRITE,
					  [UBLK_IO_OP_FLUSH] = BLK_FLUSH,
					  [UBLK_IO_OP_DISCARD] = BLK_TRIM,
					  [UBLK_IO_OP_WRITE_ZEROES] = BLK_ZERO};
	unsigned op;

	if (s->aborted)
		return -EIO;
	op = ublksrv_get_op(t->desc);
	if (op > UBLK_IO_OP_WRITE_ZEROES || op == UBLK_IO_OP_WRITE_SAME)
		return -EOPNOTSUPP;
	t->req.op = ops[op];
	t->req.flags = t->desc->op_flags & UBLK_IO_F_NOUNMAP ? BLK_KEEP_SPACE : 0;
	t->req.offset = t->desc->start_sector << UBLK_SECTOR_SHIFT;
	t->req.len = (uint64_t)t->desc->nr_sectors << UBLK_SECTOR_SHIFT;
	t->req.iov = &t->buffer;
	if (blk_check(&s->channel, &t->req) ||
	    (op <= UBLK_IO_OP_WRITE && t->req.len > t->buffer.iov_len))
		return -EIO;
	t->in_block_layer = true;
	blk_submit(&s->channel, &t->req);
	return 0;
}

static enum blk_presence probe_device(struct blk_channel *ch)
{
	return ((const struct ublk_server *)ch->ctx)->aborted ? BLK_GONE : BLK_PRESENT;
}

static void begin_writing(struct blk_channel *ch)
{
	const struct ublk_server *s = ch->ctx;

	if (s->begin_writing)
		s->begin_writing(s->ctx);
}

/* The kernel deletes the device only after this. */
static void release_device(struct ublk_server *s)
{
	for (unsigned q = 0; q < s->queues; q++) {
		if (s->descs[q] != MAP_FAILED)
			munmap(s->descs[q], desc_bytes(UBLK_DEPTH));
		s->descs[q] = MAP_FAILED;
	}
	if (s->fd >= 0)
		close(s->fd);
	s->fd = -1;
}

static void detach(struct ublk_server *s)
{
	release_device(s);
	if (s->buffers != MAP_FAILED)
		munmap(s->buffers, buffer_bytes(s));
	blk_channel_close(&s->channel);
	s->attached = false;
}

static void serve_orphan(struct ublk_server *s)
{
	LIST_FOR_EACH_SAFE (struct ublk_tag, t, &s->received, link) {
		list_remove(&t->link);
		commit(t, -EIO);
	}
	if (s->live_tags)
		return;
	detach(s);
	list_remove(&s->link);
	free(s);
}

static void handle_fetched(struct loop_cb *cb, int res, unsigned flags)
{
	struct ublk_tag *t = container_of(cb, struct ublk_tag, cb);
	struct ublk_server *s = t->server;

	t->is_fetched = res == UBLK_IO_RES_OK;
	if (t->is_fetched)
		list_append(&s->received, &t->link);
	else
		s->live_tags--;
	if (s->is_orphan)
		serve_orphan(s);
	else
		loop_task_wake(s->task);
}

static int open_device(struct ublk_server *s, int fd)
{
	for (unsigned q = 0; q < s->queues; q++)
		s->descs[q] = MAP_FAILED;
	s->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	s->buffers = mmap(NULL, buffer_bytes(s), PROT_READ | PROT_WRITE,
			  MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (s->fd < 0 || s->buffers == MAP_FAILED)
		return -errno;
	/* Writeback to this device must not depend on swap, or on huge pages. */
	(void)madvise(s->buffers, buffer_bytes(s), MADV_NOHUGEPAGE);
	(void)mlock2(s->buffers, buffer_bytes(s), MLOCK_ONFAULT);
	return 0;
}

/* In one system call: Linux 6.12 crashes after a server that has fetched only some queues. */
static int fetch_all(struct ublk_server *s)
{
	(void)loop_submit(s->loop);
	FOR_TAGS (t, s) {
		size_t index = (size_t)(t - s->tag);

		*t = (struct ublk_tag){
			.cb.fn = handle_fetched,
			.server = s,
			.queue = (uint16_t)(index / UBLK_DEPTH),
			.number = index % UBLK_DEPTH,
			.buffer = {s->buffers + index * UBLK_REQUEST_BYTES, UBLK_REQUEST_BYTES}};
		send_command(t, UBLK_OP_IO(UBLK_IO_FETCH_REQ), 0);
	}
	return loop_submit(s->loop);
}

static int map_descriptors(struct ublk_server *s)
{
	for (unsigned q = 0; q < s->queues; q++) {
		s->descs[q] = mmap(
			NULL, desc_bytes(UBLK_DEPTH), PROT_READ, MAP_SHARED | MAP_POPULATE, s->fd,
			(off_t)(UBLKSRV_CMD_BUF_OFFSET + q * desc_bytes(UBLK_MAX_QUEUE_DEPTH)));
		if (s->descs[q] == MAP_FAILED)
			return -errno;
	}
	FOR_TAGS (t, s)
		t->desc = (const struct ublksrv_io_desc *)s->descs[t->queue] + t->number;
	return 0;
}

struct ublk_server *ublk_server_new(struct loop *l, struct loop_task *task, struct blk *blk,
				    struct blk_stats *stats)
{
	struct ublk_server *s = calloc(1, sizeof(*s));

	if (!s)
		return NULL;
	s->loop = l;
	s->task = task;
	s->blk = blk;
	s->stats = stats;
	return s;
}

int ublk_server_attach(struct ublk_server *s, int fd, unsigned queues)
{
	static const struct blk_channel_ops ops = {
		.done = handle_done, .probe = probe_device, .begin_writing = begin_writing};
	int err;

	if (s->attached || s->stopping)
		return -EBUSY;
	if (!queues || queues > UBLK_QUEUES_MAX)
		return -EINVAL;
	s->queues = queues;
	err = open_device(s, fd);
	if (err) {
		detach(s);
		return err;
	}
	s->attached = true;
	s->aborted = false;
	s->live_tags = queues * UBLK_DEPTH;
	list_init(&s->received);
	blk_channel_open(&s->channel, s->blk, &ops, s->stats, s);
	/* Linux 6.12 accepts no successor of a server that has mapped, but died before it fetched.
	 */
	err = fetch_all(s) ?: map_descriptors(s);
	s->aborted = err != 0;
	return err;
}

void ublk_server_abort(struct ublk_server *s)
{
	if (!s->attached || s->aborted)
		return;
	s->aborted = true;
	FOR_TAGS (t, s) {
		if (!t->in_block_layer)
			continue;
		blk_cancel(&t->req);
		commit(t, -EIO);
	}
	blk_channel_recheck(&s->channel);
}

static bool is_removed(const struct ublk_server *s)
{
	return !s->live_tags && !s->channel.outstanding;
}

void ublk_server_run(struct ublk_server *s)
{
	struct ublk_tag *t;

	if (!s->attached || s->stopping)
		return;
	(void)blk_channel_resize(&s->channel);
	while ((t = LIST_FIRST(struct ublk_tag, &s->received, link))) {
		int err = start_request(s, t);

		list_remove(&t->link);
		if (err)
			commit(t, err);
	}
	if (is_removed(s))
		detach(s);
	else if (!s->live_tags)
		release_device(s);
}

bool ublk_server_has_work(const struct ublk_server *s)
{
	return s->attached && !s->stopping && (!list_is_empty(&s->received) || is_removed(s));
}

bool ublk_server_drain(struct ublk_server *s)
{
	s->stopping = true;
	FOR_TAGS (t, s)
		if (t->in_block_layer && !s->aborted)
			return false;
	return true;
}

/*
 * The ring must end with the process, as it does in a crash. When a ring closes, Linux 6.12 takes
 * back the server's requests once, but still delivers queued ones to a living process, and then
 * waits for those forever. The buffers stay for as long as the ring.
 */
void ublk_server_close(struct ublk_server *s, bool process_continues)
{
	if (!s->attached) {
		free(s);
		return;
	}
	s->loop->keeps_ring = true;
	s->task = NULL;
	s->is_orphan = process_continues;
	list_append(&closed, &s->link);
	blk_channel_close(&s->channel);
	if (!s->is_orphan) {
		(void)loop_submit(s->loop);
		release_device(s);
		return;
	}
	FOR_TAGS (t, s)
		if (t->is_fetched && !list_is_linked(&t->link))
			list_append(&s->received, &t->link);
	serve_orphan(s);
}
