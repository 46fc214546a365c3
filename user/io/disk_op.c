/* SPDX-License-Identifier: BSD-2-Clause */
/* Begin and end of each operation on a disk, whichever way it is carried out. */

#include "io/clock.h"
#include "io/disk_impl.h"
#include "base/probe.h"

/* Kind, flags and begin (CLOCK_MONOTONIC) of a request to the disk that has ended. */
XBD_PROBE_DEFINE(disk_end);

static const uint8_t operation_of[] = {
	[DISK_READ] = LATENCY_read,
	[DISK_WRITE] = LATENCY_write,
	[DISK_FLUSH] = LATENCY_flush,
	[DISK_DISCARD] = LATENCY_trim,
};

void disk_op_begin(const struct io_disk *d, struct disk_op *op)
{
	op->next = NULL;
	op->begin_ns = XBD_PROBED(disk_end) ? clock_now_ns() : 0;
	op->turn_ns = loop_now(d->loop);
}

const struct latencies *io_disk_latencies(const struct io_disk *d)
{
	return &d->latencies;
}

void disk_op_end(struct io_disk *d, struct disk_op *op, int res)
{
	switch (op->kind) {
	case DISK_READ:
		d->info.reads++;
		d->info.read_bytes += res ? 0 : op->len;
		break;
	case DISK_WRITE:
		d->info.writes++;
		d->info.fua += !!(op->flags & DISK_FUA);
		d->info.write_bytes += res ? 0 : op->len;
		break;
	case DISK_FLUSH:
		d->info.flushes++;
		break;
	default:
		d->info.discards++;
		d->info.discard_bytes += res || !d->disk.discard ? 0 : op->len;
	}
	d->info.errors += res != 0;
	op->res = res;
	op->next = NULL;
	latency_count(&d->latencies, operation_of[op->kind], loop_now(d->loop) - op->turn_ns);
	if (op->begin_ns)
		XBD_PROBE(disk_end, op->kind, op->flags, op->begin_ns);
	op->done(op);
}
