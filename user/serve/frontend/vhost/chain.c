/* SPDX-License-Identifier: BSD-2-Clause */
/* Descriptor chains (virtio 1.2, section 2.7.5), from the guest's tables to a list of buffers. */
#include <string.h>

#include "base/minmax.h"
#include "serve/frontend/vhost/private.h"

const char vhost_chain_waits[] = "";
static const char too_many[] = "a request has too many buffers";

struct table {
	const uint8_t *data;
	uint64_t guest_addr, contiguous; /* an indirect table may span regions */
	uint32_t size, visited;
	bool indirect;
};

static const char *outside(const struct vhost_device *d)
{
	return vhost_memory_is_changing(d) ? vhost_chain_waits
					   : "a buffer is outside of the guest's shared memory";
}

static bool copy_from_guest(const struct vhost_memory *m, void *to, uint64_t addr, uint64_t size)
{
	for (uint64_t done = 0, len; done < size; done += len) {
		const uint8_t *from;

		len = size - done;
		from = vhost_memory_from_guest(m, addr + done, &len);
		if (!from)
			return false;
		memcpy((uint8_t *)to + done, from, len);
	}
	return true;
}

/* Reads the descriptor at desc->next, or the first one of the indirect table that it names. */
static const char *read_next(const struct vhost_device *d, struct table *t, struct vring_desc *desc)
{
	for (;;) {
		uint64_t at = desc->next * sizeof(*desc);

		if (desc->next >= t->size)
			return "a descriptor index is beyond its table";
		if (t->visited++ == t->size)
			return "a descriptor chain has a loop";
		if (at + sizeof(*desc) <= t->contiguous)
			memcpy(desc, t->data + at, sizeof(*desc));
		else if (!copy_from_guest(&d->memory, desc, t->guest_addr + at, sizeof(*desc)))
			return outside(d);
		/* The compiler must not read the original again. */
		__asm__ volatile("" : "+m"(*desc));
		if (!(desc->flags & VRING_DESC_F_INDIRECT))
			return NULL;
		if (t->indirect || desc->len % sizeof(*desc))
			return "an indirect table is nested or has a bad length";
		*t = (struct table){
			.guest_addr = desc->addr,
			.contiguous = desc->len,
			.size = (uint32_t)min_u64(desc->len / sizeof(*desc), UINT16_MAX + 1),
			.indirect = true,
		};
		t->data = vhost_memory_from_guest(&d->memory, desc->addr, &t->contiguous);
		if (!t->data)
			return outside(d);
		desc->next = 0;
	}
}

static bool move_to_long_list(struct vhost_device *d, struct vhost_chain *c)
{
	unsigned slot = (unsigned)__builtin_ctz(~d->long_lists_used);

	if (slot == VHOST_LONG_LISTS)
		return false;
	c->long_list_bit = 1u << slot;
	c->iov = memcpy(d->long_list[slot].iov, c->short_iov, sizeof(c->short_iov));
	c->guest_addr = memcpy(d->long_list[slot].guest_addr, c->short_addr, sizeof(c->short_addr));
	return true;
}

static const char *add_buffer(struct vhost_device *d, struct vhost_chain *c,
			      const struct vring_desc *desc)
{
	bool writable = desc->flags & VRING_DESC_F_WRITE;

	if (!writable && c->count > c->readable)
		return "a readable buffer follows a writable one";
	for (uint64_t done = 0, len; done < desc->len; done += len) {
		uint8_t *data;

		len = desc->len - done;
		data = vhost_memory_from_guest(&d->memory, desc->addr + done, &len);
		if (!data)
			return outside(d);
		if (c->count == VHOST_IOV_MAX)
			return too_many;
		if (c->count == VHOST_IOV_SHORT && !move_to_long_list(d, c))
			return vhost_chain_waits;
		c->guest_addr[c->count] = desc->addr + done;
		c->iov[c->count++] = (struct iovec){data, len};
		c->readable += !writable;
	}
	*(writable ? &c->writable_bytes : &c->readable_bytes) += desc->len;
	return c->writable_bytes > UINT32_MAX ? "a request is larger than 4 GiB" : NULL;
}

static void clear_buffers(struct vhost_chain *c)
{
	c->readable = c->count = 0;
	c->readable_bytes = c->writable_bytes = 0;
	c->long_list_bit = 0;
	c->iov = c->short_iov;
	c->guest_addr = c->short_addr;
}

const char *vhost_chain_read(struct vhost_device *d, const struct vhost_ring *r,
			     struct vhost_chain *c)
{
	struct vring_desc desc = {.next = c->head}, status = {0};
	struct table t = {.data = r->desc, .contiguous = r->size * sizeof(desc), .size = r->size};

	clear_buffers(c);
	c->error = NULL;
	do {
		const char *bad = read_next(d, &t, &desc);

		d->descriptors_read++;
		if (bad)
			return bad;
		if (!c->error)
			c->error = t.visited > VHOST_IOV_MAX ? too_many : add_buffer(d, c, &desc);
		if (c->error == vhost_chain_waits)
			return vhost_chain_waits;
		if (desc.len)
			status = (struct vring_desc){desc.addr + desc.len - 1, 1, desc.flags};
	} while (desc.flags & VRING_DESC_F_NEXT);
	if (!(status.flags & VRING_DESC_F_WRITE))
		return "a request has no status byte";
	if (!c->error && c->readable_bytes < sizeof(struct virtio_blk_outhdr))
		c->error = "a request has no header";
	if (!c->error)
		return NULL;
	clear_buffers(c);
	return add_buffer(d, c, &status);
}
