/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nvme/name.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

void nvme_name_format(const char *uuid, uint64_t generation, const char *machine,
		      char nqn[NVME_NQN_BYTES])
{
	char suffix[24] = "";

	if (generation)
		snprintf(suffix, sizeof(suffix), ":g%" PRIu64, generation);
	snprintf(nqn, NVME_NQN_BYTES, NVME_UUID_NQN "%.36s%s%s%.*s", uuid, suffix,
		 *machine ? ":m" : "", (int)NVME_MACHINE_BYTES - 1, machine);
}

bool nvme_name_parse(const char *nqn, struct nvme_name *out)
{
	const char *generation = strstr(nqn, ":g"), *machine = strstr(nqn, ":m");
	char again[NVME_NQN_BYTES] = "", number[10], random[9];
	struct nvme_name name = {0};

	if (generation)
		name.generation = strtoull(generation + 2, NULL, 10);
	if (machine && sscanf(machine, ":m%9[0-9]-%8[0-9a-f]", number, random) == 2)
		snprintf(name.machine, sizeof(name.machine), "%s-%s", number, random);
	if (sscanf(nqn, NVME_UUID_NQN "%36[0-9a-f-]", name.uuid) == 1)
		nvme_name_format(name.uuid, name.generation, name.machine, again);
	*out = strcmp(nqn, again) ? (struct nvme_name){0} : name;
	return *out->uuid;
}
