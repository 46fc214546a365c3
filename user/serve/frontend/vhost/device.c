/* SPDX-License-Identifier: BSD-2-Clause */
/* The life of a device, and its share of a loop iteration. */
#include <string.h>

#include "serve/frontend/vhost/private.h"

/* Per run, so that a guest cannot keep the loop to itself. About 50 us. */
#define DESCRIPTORS_MAX 4096u

static struct vhost_area *area_of(const struct vhost_device *d)
{
	return (struct vhost_area *)d->area.data;
}

/* A reset replaces the area, but not the guest's caches. So a writer that waits saves it, too. */
static void save_writer(struct vhost_device *d)
{
	const struct writer_record *waiting = d->channel.writer;
	const struct vhost_export *x = d->export;
	struct vhost_area *area = area_of(d);

	if (d->saved_version == *x->writer_version + 1 || !area || !d->channel.wrote ||
	    d->channel.fenced)
		return;
	if (waiting && !area->has_writer)
		memcpy(area->writer, waiting, writer_bytes(waiting->nshards));
	else if (!waiting && !blk_is_holding(x->blk))
		x->save_writer(x->ctx, (struct writer_record *)area->writer);
	else
		return;
	d->is_known_writer = true;
	d->saved_version = waiting ? 0 : *x->writer_version + 1;
	__atomic_store_n(&area->has_writer, 1, __ATOMIC_RELEASE);
}

static enum blk_presence probe_client(struct blk_channel *ch)
{
	struct vhost_device *d = ch->ctx;

	if (!d->closing && !d->io->is_connected(d)) {
		d->error = "";
		d->has_work = true;
	}
	return d->closing || d->error ? BLK_GONE : BLK_PRESENT;
}

static void trim_requests(struct blk_channel *ch)
{
	struct vhost_device *d = ch->ctx;

	if (!list_is_empty(&d->active))
		return;
	list_init(&d->free);
	d->requests_made = 0;
	blk_discard(d->export->blk, d->request,
		    sizeof(*d) - offsetof(struct vhost_device, request));
}

void vhost_device_open(struct vhost_device *d, const struct vhost_export *export,
		       const struct vhost_io *io)
{
	static const struct blk_channel_ops ops = {
		.done = vhost_request_done, .probe = probe_client, .trim = trim_requests};
	const size_t from = offsetof(struct vhost_device, export);

	memset((char *)d + from, 0, offsetof(struct vhost_device, request) - from);
	d->export = export;
	d->io = io;
	d->backend_fd = -1;
	list_init(&d->started);
	list_init(&d->active);
	list_init(&d->free);
	for (struct vhost_ring *r = d->ring; r < d->ring + VHOST_RINGS_MAX; r++)
		r->kick_fd = r->call_fd = r->error_fd = -1;
	blk_channel_open(&d->channel, export->blk, &ops, export->stats, d);
	d->channel.shares_memory = true;
}

static bool begins_negotiation(uint32_t type)
{
	return type == VHOST_GET_FEATURES || type == VHOST_SET_OWNER;
}

void vhost_device_receive(struct vhost_device *d)
{
	XBD_ASSERT(!d->has_message && d->message.nfds <= VHOST_TABLE_REGIONS);
	/*
	 * QEMU 7.2 misses a disconnection while its device is stopped, and all later ones. It uses
	 * the new connection as if it were the old one, so closing that would not help.
	 */
	if (!d->has_spoken && !begins_negotiation(d->message.header.type)) {
		d->skipped_negotiation = true;
		d->protocol_features = VHOST_BIT(VHOST_PROTOCOL_REPLY_ACK);
	}
	d->has_spoken = d->has_message = true;
}

/* Also after a reconnection, when the client does not read the configuration by itself. QEMU
 * ignores this while the device is stopped. */
static bool must_report_size(const struct vhost_device *d)
{
	return d->reported_size != blk_size(d->export->blk) && d->backend_fd >= 0 &&
	       !list_is_empty(&d->started);
}

static void report_size(struct vhost_device *d)
{
	const struct vhost_header h = {VHOST_BACKEND_CONFIG_CHANGE, VHOST_VERSION, 0};

	d->reported_size = blk_channel_resize(&d->channel);
	(void)d->io->send(d, d->backend_fd, &h, NULL, -1);
}

/* At most one round of the ring, so that the others get their share. */
static void serve_ring(struct vhost_device *d, struct vhost_ring *r)
{
	bool only_inherited = r->disabled || vhost_message_drains(d, r);
	unsigned n = 0;

	if (!r->desc && !d->ring_error && !vhost_memory_is_changing(d))
		d->ring_error = "the memory of a ring was removed";
	if (!r->desc || d->stopping || d->ring_error)
		return;
	if (d->memory.logs && !d->memory.log.data) /* QEMU starts rings before it sends the log */
		return;
	while (n < r->size && d->descriptors_read < DESCRIPTORS_MAX &&
	       vhost_request_start(d, r, only_inherited))
		n++;
	d->has_work |= n == r->size || d->descriptors_read >= DESCRIPTORS_MAX;
	if (d->ring_error && r->error_fd >= 0)
		d->io->signal(r->error_fd);
}

/* Inherited requests may be waiting for the resources that other rings use. */
static bool is_busy(const struct vhost_device *d, const struct vhost_ring *r)
{
	return r->in_flight || (r->inherited && (d->has_work || !list_is_empty(&d->active)));
}

void vhost_device_run(struct vhost_device *d)
{
	struct vhost_ring *first = LIST_FIRST(struct vhost_ring, &d->started, link);
	bool drained = true;

	d->has_work = false;
	d->descriptors_read = 0;
	if (d->error)
		return;
	LIST_FOR_EACH (struct vhost_ring, r, &d->started, link) {
		serve_ring(d, r);
		vhost_ring_notify(d, r);
		drained &= !is_busy(d, r) || !vhost_message_drains(d, r);
	}
	if (first) { /* the rings take turns at the last free requests */
		list_remove(&first->link);
		list_append(&d->started, &first->link);
	}
	save_writer(d);
	if (must_report_size(d))
		report_size(d);
	if (d->has_message && drained) {
		vhost_message_handle(d);
		d->has_work = true;
	}
}

bool vhost_device_has_work(const struct vhost_device *d)
{
	return d->has_work || (!d->closing && must_report_size(d));
}

uint64_t vhost_device_deadline(const struct vhost_device *d)
{
	return !d->closing && vhost_memory_is_changing(d) ? d->memory.changing_until : UINT64_MAX;
}

bool vhost_device_drain(struct vhost_device *d)
{
	d->stopping = true;
	LIST_FOR_EACH (struct vhost_ring, r, &d->started, link)
		vhost_ring_notify(d, r);
	return list_is_empty(&d->active) || blk_is_holding(d->export->blk);
}

void vhost_device_resume(struct vhost_device *d)
{
	d->stopping = false;
	d->has_work = true;
}

const char *vhost_device_problem(const struct vhost_device *d)
{
	if (d->closing || d->error)
		return NULL;
	if (d->channel.fenced && !list_is_empty(&d->started))
		return "another host may have written to the volume since its guest did";
	return d->ring_error;
}

bool vhost_device_close(struct vhost_device *d, bool force)
{
	d->has_work = false;
	if (!d->closing && !force) {
		vhost_request_cancel_all(d);
		blk_channel_recheck(&d->channel);
	}
	d->closing = true;
	if (!list_is_empty(&d->active) && !force)
		return false;
	vhost_message_drop(d);
	for (struct vhost_ring *r = d->ring; r < d->ring + VHOST_RINGS_MAX; r++) {
		vhost_ring_stop(d, r);
		vhost_set_fd(d, &r->call_fd, -1);
		vhost_set_fd(d, &r->error_fd, -1);
	}
	vhost_set_fd(d, &d->backend_fd, -1);
	while (d->memory.count)
		vhost_memory_remove(d, 0);
	vhost_unmap(d, &d->memory.log);
	vhost_unmap(d, &d->area);
	blk_channel_close(&d->channel);
	blk_discard(d->export->blk, d->ring, sizeof(*d) - offsetof(struct vhost_device, ring));
	return true;
}
