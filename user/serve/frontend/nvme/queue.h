/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One NVMe/TCP connection, which is one queue pair, as a sans-I/O state machine: received bytes
 * become PDUs, and replies become bytes. A PDU is passed on only when it is complete and its
 * digests are checked, so no part of a damaged write reaches the volume.
 *
 * The driver does
 *   nvme_queue_recv_iov(q, &iov); receive; nvme_queue_received(q, bytes);
 *   nvme_queue_send_iov(q, &iov); send; nvme_queue_sent(q, bytes);
 * with at most one of each in flight, and closes the connection once `fault` is set.
 */
#ifndef XBD_NVME_QUEUE_H
#define XBD_NVME_QUEUE_H

#include <stdbool.h>
#include <sys/uio.h>

#include "serve/frontend/nvme/wire.h"

#define NVME_TRANSFER_MAX (128u << 10) /* of one command */
#define NVME_QUEUE_DEPTH  128u
#define NVME_REPLY_BYTES  64u /* what a data PDU and a response take besides the data */
#define NVME_BUFFER_BYTES (2 * NVME_TRANSFER_MAX + NVME_PAGE_BYTES)

struct nvme_controller;

/* Starts zeroed. Its buffers are large, and mostly untouched. */
struct nvme_queue {
	const char *fault; /* why the connection ends; NULL = it does not */
	struct nvme_controller *controller;
	uint16_t id, size, head;
	uint8_t digests;
	bool is_initialized; /* ICReq was answered */
	bool is_stalled;     /* a command refers to `in`: nothing is received */
	uint32_t in_head, in_tail, out_head, out_tail;
	uint8_t in[NVME_BUFFER_BYTES], out[NVME_BUFFER_BYTES];
};

/* A command, or data that an R2T has requested. It is valid until nvme_queue_recv_iov. */
struct nvme_input {
	bool is_command;
	bool is_damaged; /* its data is; only on an attached I/O queue */
	union {
		struct nvme_sqe sqe;
		struct nvme_transfer transfer;
	};
	const uint8_t *data;
	uint32_t len;
};

/* False: there is no room, or the queue is stalled. */
bool nvme_queue_recv_iov(struct nvme_queue *q, struct iovec *iov);
/* False: there is nothing to send. */
bool nvme_queue_send_iov(struct nvme_queue *q, struct iovec *iov);
void nvme_queue_received(struct nvme_queue *q, size_t bytes);
void nvme_queue_sent(struct nvme_queue *q, size_t bytes);

/* Takes the next PDU, and answers ICReq itself. False: none is complete, or there is a fault. */
bool nvme_queue_take(struct nvme_queue *q, struct nvme_input *in);
/* The first cause stays. Returns false. */
bool nvme_queue_fail(struct nvme_queue *q, const char *cause);

/* The functions below require room for their data. */
static inline bool nvme_queue_has_room(const struct nvme_queue *q, uint32_t data_bytes)
{
	return NVME_BUFFER_BYTES - q->out_tail >= data_bytes + NVME_REPLY_BYTES;
}

void nvme_queue_respond(struct nvme_queue *q, uint16_t command, enum nvme_status status,
			uint64_t result);
/* Where the caller puts the data of the next nvme_queue_add_data. */
uint8_t *nvme_queue_data(struct nvme_queue *q);
void nvme_queue_add_data(struct nvme_queue *q, uint16_t command, uint32_t offset, uint32_t len,
			 bool is_last);
void nvme_queue_request_data(struct nvme_queue *q, uint16_t command, uint32_t len);

static inline bool nvme_is_fabrics(const struct nvme_sqe *sqe, enum nvme_fabrics_type type)
{
	return sqe->opcode == NVME_FABRICS && (uint8_t)sqe->nsid == type;
}

#endif
