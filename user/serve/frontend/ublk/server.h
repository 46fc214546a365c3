/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The ublk front end: serves the queues of one block device on the event loop. `xbd map` creates
 * the device and passes its character device, so the export needs no privileges. Requests that are
 * not committed when the process ends are issued again to the next export.
 */
#ifndef XBD_UBLK_SERVER_H
#define XBD_UBLK_SERVER_H

#include "engine/block/block.h"
#include "serve/frontend/ublk/abi.h"
#include "sys/io/loop_task.h"

struct ublk_server;

/* One request slot of the kernel. */
struct ublk_tag {
	struct loop_cb cb;
	struct ublk_server *server;
	const struct ublksrv_io_desc *desc;
	uint16_t queue, number;
	bool is_fetched; /* its request is not committed yet */
	bool in_block_layer;
	struct list_node link; /* received and not started */
	struct iovec buffer;
	struct blk_request req;
};

struct ublk_server {
	struct loop *loop;
	struct loop_task *task;
	struct blk *blk;
	struct blk_channel channel;
	struct blk_stats *stats;
	void (*begin_writing)(void *ctx); /* as in struct blk_channel_ops; may be NULL */
	void *ctx;
	bool attached, aborted, stopping;
	bool is_orphan;	       /* closed in a process that continues */
	struct list_node link; /* once it is closed */
	int fd;		       /* not registered with the ring: see loop_file_add() */
	unsigned queues, live_tags;
	uint8_t *buffers;
	void *descs[UBLK_QUEUES_MAX];
	struct list received;
	struct ublk_tag tag[UBLK_QUEUES_MAX * UBLK_DEPTH];
};

/* task may be NULL. Returns NULL if out of memory. */
struct ublk_server *ublk_server_new(struct loop *l, struct loop_task *task, struct blk *blk,
				    struct blk_stats *stats);
/* Fetches all requests of the device. fd is borrowed. 0 or negative errno; -EBUSY: it has one. */
int ublk_server_attach(struct ublk_server *s, int fd, unsigned queues);
/* Fails all requests now and from now on, so that the kernel can remove the device. */
void ublk_server_abort(struct ublk_server *s);
/* Once per run of the task. Detaches when the device has been removed. */
void ublk_server_run(struct ublk_server *s);
bool ublk_server_has_work(const struct ublk_server *s);
/* Starts no more requests. True: none is in flight. */
bool ublk_server_drain(struct ublk_server *s);
/*
 * The volume must be stopped. The kernel's commands cannot be cancelled, so an attached device can
 * be resumed or removed only once the process has ended. If `process_continues`, its requests fail
 * instead, until it is removed.
 */
void ublk_server_close(struct ublk_server *s, bool process_continues);

#endif
