/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of a subsystem. */
#ifndef XBD_NVME_PRIVATE_H
#define XBD_NVME_PRIVATE_H

#include "base/sector.h"
#include "serve/frontend/nvme/subsystem.h"

#define NVME_NAMESPACE 1u
/* Larger requests could outlast the client's timeout. */
#define NVME_DISCARD_MAX (1u << 30)
#define NVME_ZEROES_MAX	 (32u << 20)

static inline uint32_t nvme_block_size(const struct nvme_subsystem *s)
{
	return blk_sector_size(s->blk) ?: SECTOR_LARGE;
}

/* N9: Linux gives the disk the size of its last scan, and disables all paths with another. */
static inline bool nvme_knows_size(const struct nvme_controller *c)
{
	return c->path.state == BLK_PATH_ACTIVE || c->subsystem->ops->knows_size(c->subsystem);
}

/* identify.c */
extern const struct nvme_admin_ops nvme_controller_pages;

/* io.c */
void nvme_io_init(struct nvme_controller *c);
/* Takes and issues commands, and puts replies into the output. Returns whether it took a PDU. */
bool nvme_io_run(struct nvme_controller *c);
/* A request of the controller's channel, or a part of a read, is complete. */
void nvme_io_complete(struct nvme_controller *c, struct blk_request *req);
void nvme_io_cancel(struct nvme_controller *c);

#endif
