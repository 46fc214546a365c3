/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the vhost-user device. */
#ifndef XBD_VHOST_PRIVATE_H
#define XBD_VHOST_PRIVATE_H

#include "serve/frontend/vhost/device.h"

#define VHOST_BIT(n)	    (1ull << (n))
#define VHOST_RANGE_SECTORS (1u << 21) /* of a discard or write-zeroes request */

static inline bool vhost_memory_is_changing(const struct vhost_device *d)
{
	return blk_now(d->export->blk) < d->memory.changing_until;
}

/* memory.c. Functions that return text return NULL on success. */
const char *vhost_memory_add(struct vhost_device *d, const struct vhost_wire_region *r, int fd);
void vhost_memory_remove(struct vhost_device *d, unsigned index);
/* NULL = not mapped. *len is reduced to what is contiguous. */
uint8_t *vhost_memory_from_guest(const struct vhost_memory *m, uint64_t addr, uint64_t *len);
/* By the client's virtual address. NULL = not mapped as a whole, or misaligned. */
void *vhost_memory_from_user(const struct vhost_memory *m, uint64_t addr, uint64_t len,
			     unsigned align);
/* After guest memory was written. */
void vhost_memory_log(const struct vhost_memory *m, uint64_t addr, uint64_t len);
void vhost_unmap(struct vhost_device *d, struct vhost_mapping *m);
/* Closes *fd and replaces it. */
void vhost_set_fd(struct vhost_device *d, int *fd, int to);

/* chain.c */
extern const char vhost_chain_waits[]; /* for a long list or a memory region */
/* Reads the chain at c->head. Returns NULL, vhost_chain_waits, or why the device must stop. */
const char *vhost_chain_read(struct vhost_device *d, const struct vhost_ring *r,
			     struct vhost_chain *c);

/* ring.c */
void vhost_ring_map(struct vhost_device *d, struct vhost_ring *r);
const char *vhost_ring_start(struct vhost_device *d, struct vhost_ring *r);
void vhost_ring_stop(struct vhost_device *d, struct vhost_ring *r);
/* False: there is none, or d->ring_error is set. `only_inherited`: takes no new requests. */
bool vhost_ring_take(struct vhost_device *d, struct vhost_ring *r, struct vhost_chain *c,
		     bool only_inherited);
void vhost_ring_complete(struct vhost_device *d, struct vhost_ring *r, uint16_t head, uint32_t len);
void vhost_ring_notify(struct vhost_device *d, struct vhost_ring *r);

/* request.c */
/* False: the ring has no request that can start now. */
bool vhost_request_start(struct vhost_device *d, struct vhost_ring *r, bool only_inherited);
void vhost_request_done(struct blk_request *req);
void vhost_request_cancel_all(struct vhost_device *d);

/* message.c */
/* Must the ring's requests be complete before d->message is handled? */
bool vhost_message_drains(const struct vhost_device *d, const struct vhost_ring *r);
/* The channel gets the record in the inflight area, once. */
void vhost_adopt_writer(struct vhost_device *d);
void vhost_message_handle(struct vhost_device *d);
void vhost_message_drop(struct vhost_device *d);

#endif
