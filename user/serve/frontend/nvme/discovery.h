/* SPDX-License-Identifier: BSD-2-Clause */
/* A discovery controller, which tells a client where its subsystems are. Sans-I/O. */
#ifndef XBD_NVME_DISCOVERY_H
#define XBD_NVME_DISCOVERY_H

#include "serve/frontend/nvme/admin.h"
#include "serve/frontend/nvme/greeting.h"

#define NVME_ADDRESS_BYTES 46u

struct nvme_port {
	char subsystem[NVME_NQN_BYTES];
	char address[NVME_ADDRESS_BYTES];
	uint16_t id;
	bool needs_tls;
};

struct nvme_discovery {
	struct nvme_admin admin;
	const struct nvme_port *ports;
	size_t nports;
};

/* After the greeting. The ports are borrowed; nvme_admin_run follows. */
void nvme_discovery_start(struct nvme_discovery *d, const struct nvme_greeting *g,
			  const struct nvme_port *ports, size_t nports);

#endif
