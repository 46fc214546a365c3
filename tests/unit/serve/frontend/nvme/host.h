/* SPDX-License-Identifier: BSD-2-Clause */
/* The host's side of an NVMe/TCP queue, for tests and fuzz targets. */
#ifndef XBD_TEST_NVME_HOST_H
#define XBD_TEST_NVME_HOST_H

#include "serve/frontend/nvme/subsystem.h"

#define HOST_NO_REPLY (-1)
#define HOST_UUID     "01000000-0000-0000-0000-000000000000"

struct host_reply {
	int status; /* or HOST_NO_REPLY */
	uint64_t result;
	uint32_t requested; /* by an R2T */
	uint32_t len;
	uint8_t data[NVME_TRANSFER_MAX];
};

/* Returns how many bytes the queue has taken. */
size_t host_feed(struct nvme_queue *q, const void *bytes, size_t len);
/* Zeroes the queue, and sends ICReq. */
void host_initialize(struct nvme_queue *q, uint8_t digests);
/* These use the digests that the queue has agreed to. */
void host_send(struct nvme_queue *q, struct nvme_sqe sqe, const void *data, uint32_t len);
void host_send_data(struct nvme_queue *q, uint32_t offset, const void *data, uint32_t len);
/* controller: 0 = this is an admin queue. */
void host_connect(struct nvme_queue *q, const char *host, const char *subsystem,
		  uint16_t controller, uint32_t keep_alive_ms);
/* Takes and checks the output up to the next response or R2T. The result is static. */
const struct host_reply *host_receive(struct nvme_queue *q);

/* Greets without a secret, and attaches the queue. id: of the controller. */
void host_attach(struct nvme_subsystem *s, struct nvme_queue *q, const char *client, uint16_t id,
		 uint32_t keep_alive_ms, uint8_t digests);
#define HOST_IO_QUEUE UINT32_MAX /* as keep_alive_ms */

#endif
