/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A buffer in front of a pipe, socket or file, in one direction. It does not block the event loop,
 * which has leases to renew and replies to take while the other end is slow.
 */
#ifndef XBD_STREAM_PIPE_H
#define XBD_STREAM_PIPE_H

#include "control/cluster.h"
#include "sys/io/loop_request.h"
#include "ops/stream/format.h"

#define PIPE_BYTES (4u << 20)

struct pipe {
	struct loop_request request; /* first */
	int fd;
	bool writes;
	bool is_busy, is_polling;
	bool has_ended; /* of input */
	int err;
	int64_t start;	   /* offset in a file or block device; -1 = `fd` has none */
	uint64_t moved;	   /* bytes in all */
	size_t first, end; /* of the bytes in `data`; the user moves one of them forward */
	uint8_t *data;
};

/* A loop for a pipe, readers and a volume. */
int pipe_init_loop(struct cluster *cl, struct loop *loop);

/* NULL = no memory. */
struct pipe *pipe_open(struct loop *loop, int fd, bool writes);
/* Before loop_free. NULL is fine. */
void pipe_close(struct pipe *p);
/* Starts a transfer if none is in flight. It may move the bytes within `data`. */
void pipe_run(struct pipe *p);

/* Of output: does one more element of a stream fit? */
static inline bool pipe_has_room(const struct pipe *p)
{
	return PIPE_BYTES - p->end >= STREAM_STEP_MAX;
}

#endif
