/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Turns `xbd` into the floor of scripts/bench host: its front ends on the three raw disks of
 * XBD_FLOOR_DISKS, without nodes, links or checksums. A read takes the first disk. A write goes to
 * all, and waits for two.
 */
#include <fcntl.h>
#include <stdlib.h>

#include "engine/coordinator/state/state.h"
#include "volume/private.h"

#define DISKS	   3u
#define AREA_BYTES (256u << 20)

struct floor_io {
	struct loop_cb cb; /* first */
	struct volume *vol;
	struct co_req *req;
	unsigned pending, needed;
};

void __real_co_submit(struct co *co, uint64_t now_ns, struct co_req *req);
void __wrap_co_submit(struct co *co, uint64_t now_ns, struct co_req *req);

static const int *open_disks(void)
{
	static int fd[DISKS];
	char *list, *rest;

	if (fd[0])
		return fd;
	rest = list = strdup(getenv("XBD_FLOOR_DISKS") ?: "");
	for (unsigned i = 0; i < DISKS; i++) {
		fd[i] = open(strsep(&rest, ",") ?: "", O_RDWR | O_DIRECT | O_DSYNC | O_CLOEXEC);
		XBD_ASSERT(fd[i] > 0);
	}
	free(list);
	return fd;
}

static void handle_completion(struct loop_cb *cb, int res, unsigned flags)
{
	struct floor_io *io = (struct floor_io *)cb;

	XBD_ASSERT(res == (int)io->req->len);
	io->vol->loop->disk_requests--;
	if (io->needed && !--io->needed)
		io->req->done(io->req);
	volume_wake(io->vol);
	if (--io->pending)
		return;
	co_req_put(io->req);
	free(io);
}

void __wrap_co_submit(struct co *co, uint64_t now_ns, struct co_req *req)
{
	const bool writes = req->kind == CO_WRITE;
	struct volume *vol = co->ctx;
	struct floor_io *io;
	uint64_t offset;

	if (req->in_book || req->kind > CO_WRITE || (req->offset | req->len) % XBD_BLOCK_SIZE) {
		__real_co_submit(co, now_ns, req);
		return;
	}
	offset = (vol->cfg->shards[0].id * vol->cfg->size + req->offset) % AREA_BYTES;
	io = malloc(sizeof(*io));
	XBD_ASSERT(io);
	*io = (struct floor_io){{handle_completion}, vol, req, writes ? DISKS : 1, writes ? 2 : 1};
	req->refs++;
	req->res = 0;
	vol->loop->disk_requests += io->pending;
	for (unsigned i = 0; i < io->pending; i++)
		io_uring_prep_rw(writes ? IORING_OP_WRITE : IORING_OP_READ,
				 loop_sqe(vol->loop, &io->cb), open_disks()[i], req->buf, req->len,
				 offset);
}
