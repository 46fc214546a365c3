/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Split virtqueues (virtio 1.2, section 2.7).
 *
 * The ring's record lets the next export continue after this one was killed at any instruction:
 * - Requests are recorded in ring order, so the next one is at used index + number in flight.
 * - A request leaves the record after the used index has moved. If the record's copy of that index
 *   is behind, last_head is complete.
 */
#include "serve/frontend/vhost/private.h"

#define LOAD(x)		__atomic_load_n(&(x), __ATOMIC_ACQUIRE)
#define STORE(x, value) __atomic_store_n(&(x), value, __ATOMIC_RELEASE)

static uint16_t *avail_event(const struct vhost_ring *r)
{
	return (uint16_t *)&r->used->ring[r->size];
}

static void log_used(const struct vhost_device *d, const struct vhost_ring *r, const void *at,
		     size_t len)
{
	if (r->logs)
		vhost_memory_log(&d->memory,
				 r->log_addr + (uint64_t)((const char *)at - (const char *)r->used),
				 len);
}

void vhost_ring_map(struct vhost_device *d, struct vhost_ring *r)
{
	const struct vhost_memory *m = &d->memory;

	r->desc = vhost_memory_from_user(m, r->desc_addr, 16ull * r->size, 16);
	r->avail = vhost_memory_from_user(m, r->avail_addr, 6 + 2ull * r->size, 2);
	r->used = vhost_memory_from_user(m, r->used_addr, 6 + 8ull * r->size, 4);
	if (!r->avail || !r->used)
		r->desc = NULL;
}

static void recover_requests(struct vhost_ring *r)
{
	struct vhost_area_queue *q = r->record;

	if (LOAD(q->used_index) != r->next_used)
		STORE(q->order[LOAD(q->last_head) % VHOST_RING_SIZE_MAX], 0);
	STORE(q->used_index, r->next_used);
	for (unsigned head = 0; head < r->size; head++) {
		uint64_t order = LOAD(q->order[head]);

		r->inherited += order != 0;
		r->order = order > r->order ? order : r->order;
	}
	r->next_avail = r->next_used + r->inherited;
}

static const char *why_unmapped(const struct vhost_device *d)
{
	if (d->skipped_negotiation)
		return "QEMU missed a restart of the export, as it does while its guest is paused; "
		       "the VM needs a new QEMU process: see \"Limits of QEMU 7.2\" in xbd(7)";
	if (!d->memory.count)
		return "the guest's memory is not shared: give QEMU a memory backend with share=on";
	return "a ring is misaligned or outside of the guest's shared memory";
}

const char *vhost_ring_start(struct vhost_device *d, struct vhost_ring *r)
{
	unsigned index = (unsigned)(r - d->ring);

	XBD_ASSERT(!r->in_flight);
	if (!r->size)
		return "a ring was started before its size was set";
	vhost_ring_map(d, r);
	list_append(&d->started, &r->link);
	r->inherited = 0;
	r->armed = false;
	r->record =
		index < d->area_queues ? &((struct vhost_area *)d->area.data)->queue[index] : NULL;
	if (!r->desc) { /* the guest has chosen the addresses */
		d->ring_error = why_unmapped(d);
		return NULL;
	}
	r->next_used = r->notified = LOAD(r->used->idx);
	if (r->record)
		recover_requests(r);
	if (r->call_fd >= 0) /* the previous export may have died before its last interrupt */
		d->io->signal(r->call_fd);
	return NULL;
}

void vhost_ring_stop(struct vhost_device *d, struct vhost_ring *r)
{
	if (list_is_linked(&r->link))
		list_remove(&r->link);
	if (r->kick_fd >= 0)
		d->io->watch(d, (unsigned)(r - d->ring), -1);
	vhost_set_fd(d, &r->kick_fd, -1);
	r->record = NULL;
	if (list_is_empty(&d->started))
		d->ring_error = NULL;
}

static bool find_inherited(struct vhost_ring *r, uint16_t *head)
{
	uint64_t first = UINT64_MAX;

	for (uint16_t i = 0; i < r->size; i++) {
		uint64_t order = LOAD(r->record->order[i]);

		if (order && order < first && !bitmap_test(r->busy, i)) {
			first = order;
			*head = i;
		}
	}
	return first != UINT64_MAX;
}

/* Before it reports an empty ring, it asks the guest for a kick. */
static uint16_t count_available(struct vhost_device *d, struct vhost_ring *r)
{
	uint16_t n = LOAD(r->avail->idx) - r->next_avail;

	if (n || r->armed || !(d->features & VHOST_BIT(VIRTIO_RING_F_EVENT_IDX)))
		return n;
	r->armed = true;
	STORE(*avail_event(r), r->next_avail);
	log_used(d, r, avail_event(r), sizeof(uint16_t));
	__atomic_thread_fence(__ATOMIC_SEQ_CST);
	return LOAD(r->avail->idx) - r->next_avail;
}

bool vhost_ring_take(struct vhost_device *d, struct vhost_ring *r, struct vhost_chain *c,
		     bool only_inherited)
{
	const char *bad = NULL;

	if (r->inherited && !find_inherited(r, &c->head))
		r->inherited = 0;
	if (!r->inherited) {
		uint16_t n = only_inherited ? 0 : count_available(d, r);

		if (!n)
			return false;
		c->head = LOAD(r->avail->ring[r->next_avail & (r->size - 1)]);
		bad = n > r->size ? "the available index is beyond the ring" : NULL;
	}
	bad = bad ?: vhost_chain_read(d, r, c);
	if (!bad && bitmap_test(r->busy, c->head))
		bad = "a descriptor was submitted again while it is in flight";
	if (bad) {
		d->ring_error = bad == vhost_chain_waits ? NULL : bad;
		return false;
	}
	if (r->inherited) {
		r->inherited--;
	} else {
		if (r->record)
			STORE(r->record->order[c->head], ++r->order);
		r->next_avail++;
		r->armed = false;
	}
	bitmap_set(r->busy, c->head);
	r->in_flight++;
	return true;
}

void vhost_ring_complete(struct vhost_device *d, struct vhost_ring *r, uint16_t head, uint32_t len)
{
	vring_used_elem_t *entry = &r->used->ring[r->next_used++ & (r->size - 1)];

	XBD_ASSERT(r->in_flight && bitmap_test(r->busy, head));
	bitmap_clear(r->busy, head);
	r->in_flight--;
	*entry = (vring_used_elem_t){head, len};
	log_used(d, r, entry, sizeof(*entry));
	log_used(d, r, &r->used->idx, sizeof(r->used->idx)); /* also before: this export may die */
	if (r->record)
		STORE(r->record->last_head, head);
	STORE(r->used->idx, r->next_used);
	if (r->record) {
		STORE(r->record->order[head], 0);
		STORE(r->record->used_index, r->next_used);
	}
	log_used(d, r, &r->used->idx, sizeof(r->used->idx));
}

void vhost_ring_notify(struct vhost_device *d, struct vhost_ring *r)
{
	bool wanted;

	if (r->notified == r->next_used || !r->desc)
		return;
	__atomic_thread_fence(__ATOMIC_SEQ_CST);
	if (d->features & VHOST_BIT(VIRTIO_RING_F_EVENT_IDX))
		wanted = vring_need_event(LOAD(r->avail->ring[r->size]), r->next_used, r->notified);
	else
		wanted = !(LOAD(r->avail->flags) & VRING_AVAIL_F_NO_INTERRUPT);
	r->notified = r->next_used;
	if (wanted && r->call_fd >= 0)
		d->io->signal(r->call_fd);
}
