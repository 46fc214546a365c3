/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One vhost-user-blk device as a sans-I/O state machine: messages and guest memory in, requests to
 * the block layer out. Descriptors are only numbers here; struct vhost_io acts on them.
 *
 * The guest can change its memory at any time. Everything in it is copied once, and only the copy
 * is checked and used. A bad request fails if it has a status byte. Otherwise it stops the device
 * until the guest resets it, as a bad ring does. A bad message ends the connection.
 *
 * Each file calls only those listed before it:
 *   memory     guest addresses and the dirty log
 *   chain      descriptor chains
 *   ring       split virtqueues, and the record of their requests in flight
 *   request    virtio-blk requests
 *   message    one function per message
 *   device     the loop iteration, resizing, old writers
 *   mapping    shared memory, and faults in it
 *   parking    the state that another process continues with
 *   server     the socket and its connections
 */
#ifndef XBD_VHOST_DEVICE_H
#define XBD_VHOST_DEVICE_H

#include "base/bitmap.h"
#include "engine/block/block.h"
#include "serve/frontend/vhost/wire.h"

#define VHOST_RINGS_MAX	   256u
#define VHOST_REGIONS_MAX  256u
#define VHOST_REQUESTS_MAX 1024u /* in flight; more wait in their rings */
#define VHOST_SEGMENTS_MAX 126u	 /* of data, as advertised */

/* Some drivers ignore the advertised limit. Their requests share a few long lists of buffers. */
#define VHOST_IOV_SHORT	 (VHOST_SEGMENTS_MAX + 2)  /* with header and status */
#define VHOST_IOV_MAX	 (2 * VHOST_RING_SIZE_MAX) /* a descriptor may span regions */
#define VHOST_LONG_LISTS 16u

struct vhost_device;

struct vhost_mapping {
	uint8_t *data; /* NULL = none */
	uint64_t size, offset;
	uint64_t mapped; /* for struct vhost_io */
	int fd;		 /* likewise: a duplicate, with which another process can map it */
};

struct vhost_io {
	/* Sets m->data. False: the descriptor is not memory of that size. */
	bool (*map)(int fd, struct vhost_mapping *m);
	void (*unmap)(const struct vhost_mapping *m);
	/* Zeroed shared memory; negative = error. */
	int (*create_memory)(uint64_t size);
	void (*close)(int fd);
	void (*signal)(int fd);
	/* vhost_device_run must follow each signal of `fd`; -1 ends that. False: out of memory. */
	bool (*watch)(struct vhost_device *d, unsigned ring, int fd);
	/* to: a descriptor, or -1 for the connection. `fd` is passed unless it is -1. */
	bool (*send)(struct vhost_device *d, int to, const struct vhost_header *h,
		     const void *payload, int fd);
	bool (*is_connected)(struct vhost_device *d);
};

/* What the devices of an export share. */
struct vhost_export {
	struct blk *blk;
	struct blk_stats *stats;
	[[gnu::nonstring]] char serial[VIRTIO_BLK_ID_BYTES];
	/*
	 * A guest outlives the export. So that the next one can tell whether another host has
	 * written in between, each writer carries a record of VHOST_WRITER_BYTES. It is saved again
	 * whenever *writer_version changes.
	 */
	void *ctx;
	void (*save_writer)(void *ctx, struct writer_record *record);
	const uint64_t *writer_version;
};

struct vhost_message {
	struct vhost_header header;
	union vhost_payload payload;
	int fds[VHOST_TABLE_REGIONS];
	unsigned nfds;
};

struct vhost_region {
	uint64_t guest_addr, user_addr;
	struct vhost_mapping map;
};

struct vhost_memory {
	struct vhost_region region[VHOST_REGIONS_MAX];
	unsigned count;
	uint64_t changing_until; /* a region was removed, and its replacements may follow */
	struct vhost_mapping log;
	bool logs;
};

struct vhost_ring {
	struct list_node link; /* while it is started */
	uint64_t desc_addr, avail_addr, used_addr, log_addr;
	const uint8_t *desc; /* NULL = not in the guest's memory at the moment */
	struct vring_avail *avail;
	struct vring_used *used;
	struct vhost_area_queue *record; /* NULL = the client keeps none */
	uint64_t order;
	int kick_fd, call_fd, error_fd;
	uint16_t size, next_avail, next_used;
	uint16_t notified; /* next_used at the last decision about an interrupt */
	uint16_t in_flight;
	uint16_t inherited; /* requests of the previous export that are still to be repeated */
	bool disabled, logs, armed;
	uint64_t busy[BITMAP_WORDS(VHOST_RING_SIZE_MAX)]; /* by head */
};

/* The buffers of a descriptor chain: first the readable ones, then the writable ones. */
struct vhost_chain {
	uint16_t head, readable, count;
	uint64_t readable_bytes, writable_bytes;
	const char *error;	/* why the request fails; its only buffer is then the status byte */
	uint32_t long_list_bit; /* in long_lists_used; 0 = it uses the short arrays */
	struct iovec *iov;
	uint64_t *guest_addr;
	struct iovec short_iov[VHOST_IOV_SHORT];
	uint64_t short_addr[VHOST_IOV_SHORT];
};

struct vhost_long_list {
	struct iovec iov[VHOST_IOV_MAX];
	uint64_t guest_addr[VHOST_IOV_MAX];
};

struct vhost_request {
	struct blk_request req;
	struct list_node link; /* active or free */
	struct vhost_ring *ring;
	bool finished; /* it waits for earlier ones */
	struct vhost_chain chain;
};

struct vhost_device {
	struct blk_channel channel; /* outlives the connection */
	const struct vhost_export *export;
	const struct vhost_io *io;
	uint64_t features, protocol_features;
	struct vhost_memory memory;
	struct vhost_mapping area;
	unsigned area_queues;
	uint64_t saved_version; /* of the writer's record, plus 1; 0 = not saved */
	bool is_known_writer;	/* the channel has saved or adopted that record */
	int backend_fd;
	uint64_t reported_size; /* that the client has read or was asked to read */
	struct vhost_message message;
	bool has_message; /* it waits for requests in flight */
	bool has_spoken, skipped_negotiation;
	bool has_work, stopping, closing;
	bool has_gap;		   /* a request was left to the next export */
	const char *request_error; /* of the first malformed request */
	const char *ring_error;	   /* why the rings are not served */
	const char *error;	   /* why the connection must end; "" = the client has left */
	struct list started, active, free;
	uint32_t descriptors_read; /* in this run */
	uint32_t requests_made, long_lists_used;
	struct vhost_ring ring[VHOST_RINGS_MAX];
	struct vhost_request request[VHOST_REQUESTS_MAX];   /* not cleared */
	struct vhost_long_list long_list[VHOST_LONG_LISTS]; /* not cleared */
};

/* *d is zeroed before its first use, and must outlive the volume. */
void vhost_device_open(struct vhost_device *d, const struct vhost_export *export,
		       const struct vhost_io *io);
/* d->message is complete. The next one may be received when has_message is false. */
void vhost_device_receive(struct vhost_device *d);
/* After each kick, each completion and each message, and at the deadline. */
void vhost_device_run(struct vhost_device *d);
bool vhost_device_has_work(const struct vhost_device *d);
/* UINT64_MAX = none. */
uint64_t vhost_device_deadline(const struct vhost_device *d);
/* Takes no more requests. True: none is in flight, and the guest knows. */
bool vhost_device_drain(struct vhost_device *d);
void vhost_device_resume(struct vhost_device *d);
/* Why the guest gets no I/O done; NULL = it does. */
const char *vhost_device_problem(const struct vhost_device *d);
/* The connection has ended. False: requests are in flight; call it again. `force`: the volume is
 * stopped. */
bool vhost_device_close(struct vhost_device *d, bool force);

#endif
