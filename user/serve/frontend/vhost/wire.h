/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The vhost-user protocol (QEMU's interop/vhost-user), and the layout of the memory in which
 * requests in flight outlive this process. Messages are in the host's byte order.
 */
#ifndef XBD_VHOST_WIRE_H
#define XBD_VHOST_WIRE_H

#include <linux/virtio_blk.h>
#include <linux/virtio_config.h>
#include <linux/virtio_ring.h>
#include <stdint.h>

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "virtio structures are used unconverted");

enum vhost_request_type {
	VHOST_GET_FEATURES = 1,
	VHOST_SET_FEATURES = 2,
	VHOST_SET_OWNER = 3,
	VHOST_RESET_OWNER = 4,
	VHOST_SET_MEM_TABLE = 5,
	VHOST_SET_LOG_BASE = 6,
	VHOST_SET_LOG_FD = 7,
	VHOST_SET_VRING_NUM = 8,
	VHOST_SET_VRING_ADDR = 9,
	VHOST_SET_VRING_BASE = 10,
	VHOST_GET_VRING_BASE = 11,
	VHOST_SET_VRING_KICK = 12,
	VHOST_SET_VRING_CALL = 13,
	VHOST_SET_VRING_ERR = 14,
	VHOST_GET_PROTOCOL_FEATURES = 15,
	VHOST_SET_PROTOCOL_FEATURES = 16,
	VHOST_GET_QUEUE_NUM = 17,
	VHOST_SET_VRING_ENABLE = 18,
	VHOST_SET_BACKEND_REQ_FD = 21,
	VHOST_GET_CONFIG = 24,
	VHOST_SET_CONFIG = 25,
	VHOST_GET_INFLIGHT_FD = 31,
	VHOST_SET_INFLIGHT_FD = 32,
	VHOST_GET_MAX_MEM_SLOTS = 36,
	VHOST_ADD_MEM_REG = 37,
	VHOST_REM_MEM_REG = 38,
	VHOST_REQUEST_TYPES
};
#define VHOST_BACKEND_CONFIG_CHANGE 2u

#define VHOST_VERSION	   0x1u
#define VHOST_VERSION_MASK 0x3u
#define VHOST_REPLY	   0x4u
#define VHOST_NEED_REPLY   0x8u

/* Bit numbers, beside those of virtio. */
#define VHOST_F_LOG_ALL		  26
#define VHOST_F_PROTOCOL_FEATURES 30

enum vhost_protocol_feature {
	VHOST_PROTOCOL_MQ = 0,
	VHOST_PROTOCOL_LOG_SHMFD = 1,
	VHOST_PROTOCOL_REPLY_ACK = 3,
	VHOST_PROTOCOL_BACKEND_REQ = 5,
	VHOST_PROTOCOL_CONFIG = 9,
	VHOST_PROTOCOL_INFLIGHT_SHMFD = 12,
	VHOST_PROTOCOL_MEM_SLOTS = 15,
};

#define VHOST_RING_INDEX_MASK 0xffu
#define VHOST_RING_NO_FD      0x100u
#define VHOST_RING_LOGS	      0x1u
#define VHOST_LOG_PAGE	      4096u
#define VHOST_TABLE_REGIONS   32u /* QEMU sends up to 8, rust-vmm up to 32 */
#define VHOST_SECTOR	      512u
#define VHOST_RING_SIZE_MAX   1024u

struct vhost_header {
	uint32_t type, flags, size;
};

struct vhost_wire_region {
	uint64_t guest_addr, size, user_addr, mmap_offset;
};

union vhost_payload {
	uint64_t u64;
	struct {
		uint32_t index, num;
	} state;
	struct {
		uint32_t index, flags;
		uint64_t desc, used, avail, log;
	} addr;
	struct {
		uint32_t count, padding;
		struct vhost_wire_region region[VHOST_TABLE_REGIONS];
	} memory;
	struct {
		uint64_t size, offset;
		uint16_t queues, queue_size; /* only for the inflight area */
	} area;
	struct {
		uint32_t offset, size, flags;
		uint8_t data[256];
	} config;
};

/*
 * The inflight area. The client keeps it for the next export, which may be a later release. Each
 * queue has room for the largest ring: QEMU may set up a larger one than it has announced.
 */
#define VHOST_AREA_MAGIC   0x31646278u /* "xbd1" */
#define VHOST_WRITER_BYTES (64u + 4u * 65536u)

struct vhost_area_queue {
	/* The entry that is being put into the used ring, and that ring's index before it. */
	uint16_t last_head, used_index;
	uint32_t reserved;
	uint64_t order[VHOST_RING_SIZE_MAX]; /* of arrival, by head; 0 = not in flight */
};

struct vhost_area {
	uint32_t magic;
	uint32_t has_writer;
	uint8_t writer[VHOST_WRITER_BYTES]; /* see struct vhost_export */
	struct vhost_area_queue queue[];
};

_Static_assert(sizeof(struct vhost_area) == 262216 && sizeof(struct vhost_area_queue) == 8200,
	       "the layout is stable");

#endif
