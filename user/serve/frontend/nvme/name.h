/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The NQN of a subsystem: NVME_UUID_NQN, the volume's UUID, [:gGENERATION], [:mNUMBER-RANDOM].
 * A controller repeats it at each reconnect, so it shows under which grant, and on which machine,
 * the controller was created. See N7 and N8 in proto/clients.md.
 */
#ifndef XBD_NVME_NAME_H
#define XBD_NVME_NAME_H

#include <stdbool.h>

#include "serve/frontend/nvme/wire.h"

#define NVME_MACHINE_BYTES 20u

struct nvme_name {
	char uuid[NVME_UUID_BYTES];
	uint64_t generation;		  /* 0 = none */
	char machine[NVME_MACHINE_BYTES]; /* "" = none */
};

/* False: nvme_name_format does not yield this text. *out is zeroed then. */
bool nvme_name_parse(const char *nqn, struct nvme_name *out);
void nvme_name_format(const char *uuid, uint64_t generation, const char *machine,
		      char nqn[NVME_NQN_BYTES]);

#endif
