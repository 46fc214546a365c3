/* SPDX-License-Identifier: BSD-2-Clause */
/* The guest's memory: its regions, address translation, and the dirty log for live migration. */
#include <stdckdint.h>

#include "base/minmax.h"
#include "base/time.h"
#include "serve/frontend/vhost/private.h"

void vhost_unmap(struct vhost_device *d, struct vhost_mapping *m)
{
	if (m->data)
		d->io->unmap(m);
	*m = (struct vhost_mapping){0};
}

void vhost_set_fd(struct vhost_device *d, int *fd, int to)
{
	if (*fd >= 0)
		d->io->close(*fd);
	*fd = to;
}

const char *vhost_memory_add(struct vhost_device *d, const struct vhost_wire_region *r, int fd)
{
	struct vhost_region region = {
		r->guest_addr, r->user_addr, {.size = r->size, .offset = r->mmap_offset}};
	uint64_t end;

	if (d->memory.count == VHOST_REGIONS_MAX)
		return "too many memory regions";
	if (!r->size || ckd_add(&end, r->guest_addr, r->size) ||
	    ckd_add(&end, r->user_addr, r->size))
		return "a memory region is empty or wraps around";
	if (!d->io->map(fd, &region.map))
		return "a memory region cannot be mapped";
	d->memory.region[d->memory.count++] = region;
	return NULL;
}

void vhost_memory_remove(struct vhost_device *d, unsigned index)
{
	struct vhost_memory *m = &d->memory;

	XBD_ASSERT(index < m->count);
	vhost_unmap(d, &m->region[index].map);
	m->region[index] = m->region[--m->count];
	m->changing_until = blk_now(d->export->blk) + NS_S;
}

uint8_t *vhost_memory_from_guest(const struct vhost_memory *m, uint64_t addr, uint64_t *len)
{
	for (const struct vhost_region *r = m->region; r < m->region + m->count; r++) {
		uint64_t at = addr - r->guest_addr;

		if (at < r->map.size) {
			*len = min_u64(*len, r->map.size - at);
			return r->map.data + at;
		}
	}
	return NULL;
}

void *vhost_memory_from_user(const struct vhost_memory *m, uint64_t addr, uint64_t len,
			     unsigned align)
{
	for (const struct vhost_region *r = m->region; r < m->region + m->count; r++) {
		uint64_t at = addr - r->user_addr;

		if (at < r->map.size && len <= r->map.size - at)
			return (uintptr_t)(r->map.data + at) % align ? NULL : r->map.data + at;
	}
	return NULL;
}

void vhost_memory_log(const struct vhost_memory *m, uint64_t addr, uint64_t len)
{
	if (!m->logs || !len)
		return;
	for (uint64_t page = addr / VHOST_LOG_PAGE;
	     page <= (addr + len - 1) / VHOST_LOG_PAGE && page / 8 < m->log.size; page++)
		__atomic_fetch_or(&m->log.data[page / 8], 1u << page % 8, __ATOMIC_RELEASE);
}
