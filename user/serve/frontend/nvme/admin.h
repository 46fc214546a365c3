/* SPDX-License-Identifier: BSD-2-Clause */
/* The admin queue, as far as I/O controllers and discovery controllers share it. Sans-I/O. */
#ifndef XBD_NVME_ADMIN_H
#define XBD_NVME_ADMIN_H

#include "serve/frontend/nvme/queue.h"

struct nvme_admin;

/* The part of a log page that the host reads. `data` starts zeroed. */
struct nvme_log {
	enum nvme_log_page page;
	uint8_t flags;
	uint64_t offset;
	uint32_t len;
	uint8_t *data;
};

struct nvme_admin_ops {
	/* `page` starts zeroed; that of the controller has its common fields. */
	enum nvme_status (*identify)(struct nvme_admin *a, const struct nvme_sqe *sqe,
				     uint8_t page[NVME_PAGE_BYTES]);
	enum nvme_status (*read_log)(struct nvme_admin *a, const struct nvme_log *log);
};

#define NVME_IDENTIFY_CONTROLLER 0x01u

/* Starts zeroed, except for the first group. */
struct nvme_admin {
	const struct nvme_admin_ops *ops;
	const char *subsystem, *serial, *model;
	uint16_t controller;
	uint32_t keep_alive_ms;

	bool has_stopped; /* the host has shut the controller down, or has reset it */

	/* private */
	uint32_t configuration, enabled_events;
	uint16_t event_command;
	bool has_event_command;
};

/* Executes commands while there is room for their replies. Returns whether there was one. */
bool nvme_admin_run(struct nvme_admin *a, struct nvme_queue *q);
/* event: NVME_EVENT_*. False: the host cannot take it now. */
bool nvme_admin_notify(struct nvme_admin *a, struct nvme_queue *q, uint32_t event);
/* Copies the requested part of these bytes, which lie at `offset` of the page. */
void nvme_log_add(const struct nvme_log *log, uint64_t offset, const void *bytes, size_t len);

#endif
