/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A store takes an unreadable sector for lost, and records that. So it must not see the errors of a
 * disk that is only away: after a failed read, a probe reads other sectors first.
 */
#include "base/assert.h"
#include "base/container.h"
#include "sys/io/disk_impl.h"

#define PLACES	 3u /* start, middle and end of the disk */
#define RETRY_NS (250 * NS_MS)

static void submit_probe(struct io_disk *d)
{
	struct disk_outage *o = &d->outage;
	uint64_t last = d->disk.size / d->disk.block_size - 1;

	o->probe.offset = last * o->place / (PLACES - 1) * d->disk.block_size;
	disk_submit(&d->disk, &o->probe);
}

static void start_probe(struct io_disk *d)
{
	struct disk_outage *o = &d->outage;

	if (o->probed || !o->failed.first)
		return;
	o->probed = QUEUE_TAKE_ALL(&o->failed);
	o->place = 0;
	submit_probe(d);
}

static void release_reads(struct io_disk *d, bool retries)
{
	struct disk_outage *o = &d->outage;

	while (o->probed && !o->halt_error) {
		struct disk_op *op = o->probed;

		o->probed = op->next;
		op->next = NULL;
		if (retries)
			disk_submit(&d->disk, op);
		else
			op->done(op);
	}
	start_probe(d);
}

static void handle_timer(struct loop_timer *t)
{
	release_reads(container_of(t, struct io_disk, outage.timer), true);
}

static void handle_probe(struct disk_op *op)
{
	struct io_disk *d = op->owner;
	struct disk_outage *o = &d->outage;

	if (op->res && ++o->place < PLACES)
		submit_probe(d);
	else if (op->res)
		io_disk_halt(d, op->res);
	else if (loop_now(d->loop) < o->retry_until)
		loop_timer_set(d->loop, &o->timer, loop_now(d->loop) + RETRY_NS);
	else
		release_reads(d, false);
}

bool disk_outage_take(struct io_disk *d, struct disk_op *op)
{
	struct disk_outage *o = &d->outage;

	if (!o->is_checked || op->kind != DISK_READ || op == &o->probe)
		return false;
	if (!o->retry_until)
		o->retry_until = loop_now(d->loop) + o->retry_ns;
	QUEUE_PUSH(&o->failed, op);
	start_probe(d);
	return true;
}

void io_disk_check_reads(struct io_disk *d, uint64_t retry_ns)
{
	struct disk_outage *o = &d->outage;

	o->retry_ns = retry_ns;
	o->retry_until = 0;
	if (o->is_checked)
		return;
	o->is_checked = true;
	o->timer.fn = handle_timer;
	o->probe = (struct disk_op){.kind = DISK_READ,
				    .len = d->disk.block_size,
				    .buf = o->buffer + -(uintptr_t)o->buffer % DISK_BLOCK_MAX,
				    .done = handle_probe,
				    .owner = d};
}

bool io_disk_is_in_doubt(const struct io_disk *d)
{
	return d->outage.probed || loop_now(d->loop) < d->outage.retry_until;
}

static void drop_op(struct disk *disk, struct disk_op *op)
{
}

void io_disk_halt(struct io_disk *d, int err)
{
	XBD_ASSERT(err < 0);
	d->outage.halt_error = d->outage.halt_error ?: err;
	d->disk.submit = drop_op;
	loop_timer_cancel(d->loop, &d->outage.timer);
}

int io_disk_halt_error(const struct io_disk *d)
{
	return d->outage.halt_error;
}

bool io_disk_is_idle(const struct io_disk *d)
{
	return !d->pending;
}
