/* SPDX-License-Identifier: BSD-2-Clause */
/* The disk and the shared tables of one start of a local node, and the direct reads in flight. */
#ifndef XBD_VOLUME_LOCAL_DISK_H
#define XBD_VOLUME_LOCAL_DISK_H

#include "engine/direct/direct.h"
#include "sys/io/loop.h"

struct local_disk;

/* Where a read's result goes: data as for co_receive_direct(). */
struct local_reader {
	void (*done)(const struct local_reader *to, const struct xbd_send *request,
		     const struct xbd_send *data);
	void *ctx;
	uint32_t node;
};

/* Blocks, so it is for a thread. NULL: *why has the reason. */
struct local_disk *local_disk_open(const struct xbd_uuid *store, const char **why);
/* `end` is called on the loop when the node has withdrawn its offer. False = out of memory. */
bool local_disk_start(struct local_disk *d, struct loop *l, void (*end)(void *ctx), void *ctx);
/* False: the node has to answer. */
bool local_disk_read(struct local_disk *d, const struct xbd_send *request,
		     const struct local_reader *to);
/* NULL, or why it reads nothing at present. */
const char *local_disk_explain(const struct local_disk *d);
/*
 * No reader is called any more. The disk may hang, so a thread closes it, after its last read.
 * `waits`: for that thread, up to a second. d may be NULL.
 */
void local_disk_close(struct local_disk *d, bool waits);

#endif
