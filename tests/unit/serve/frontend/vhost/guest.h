/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A vhost-user client and its guest in this process. Descriptors are indexes into `files`, and
 * shared memory is heap memory, so the sanitizers see every access beyond it.
 */
#ifndef XBD_TEST_VHOST_GUEST_H
#define XBD_TEST_VHOST_GUEST_H

#include "engine/block/memory.h"
#include "serve/frontend/vhost/device.h"

#define VOLUME_BYTES (4u << 20)
#define RING_SIZE    16u
#define REGION_BYTES 32768u /* the guest has two adjacent regions */
#define GUEST_BASE   0x100000u
#define USER_BASE    0x7f0000000000ull
#define LOG_BYTES    64u

enum guest_file {
	FILE_LOW,
	FILE_HIGH,
	FILE_LOG,
	FILE_AREA,
	FILE_KICK,
	FILE_CALL,
	FILE_ERROR,
	FILE_BACKEND,
	FILES
};

/* The start of the low region. */
struct guest_ring {
	struct vring_desc desc[RING_SIZE];
	struct {
		uint16_t flags, idx, ring[RING_SIZE], used_event, padding;
	} avail;
	struct {
		uint16_t flags, idx;
		struct vring_used_elem ring[RING_SIZE];
		uint16_t avail_event;
	} used;
	struct virtio_blk_outhdr header[RING_SIZE];
	uint8_t status[RING_SIZE];
};

extern struct guest {
	struct {
		uint8_t *data;
		size_t size;
		int opened, mapped; /* by the device */
		unsigned signals;   /* or messages */
	} files[FILES];
	struct guest_ring *ring;
	struct memory memory;
	struct blk blk;
	struct vhost_export export;
	struct vhost_device device;
	union vhost_payload reply;
	struct vhost_header reply_header;
	int reply_fd;
	unsigned replies;
	bool connected;
	uint64_t writer_version; /* a writer's record holds it, and is old if it is less */
	uint64_t foreign_version;
} guest;

/* Once per process. */
void guest_init(void);
/* Clears the guest's memory and the volume's state of the previous test. */
void guest_reset(void);
/* Opens the device; with `start`, also sends what QEMU does up to a running ring. */
void guest_connect(bool start);
/* Asserts that the device has released everything. */
void guest_disconnect(void);
/* fd: -1 = none. The message may have to wait for guest_settle. */
void guest_send(uint32_t type, const union vhost_payload *payload, int fd);
void guest_set_ring_address(uint32_t flags);
/* A request with `len` bytes at guest address GUEST_BASE + at; it takes descriptors from `head`. */
void guest_submit(uint16_t head, uint32_t type, uint64_t sector, uint32_t at, uint32_t len);
/* Runs the device and the volume until both are idle. */
void guest_settle(void);

#endif
