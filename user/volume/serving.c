/* SPDX-License-Identifier: BSD-2-Clause */
/* Whether requests can be done now. */
#include "volume/volume.h"

bool volume_is_serving(const struct volume *vol)
{
	struct co_shard_status s;

	/* co_is_serving() does not look at the quorum of the moment. */
	for (uint32_t i = 0; i < vol->cfg->nshards; i++)
		if (co_shard_status(vol->co, i, &s) && s.phase != CO_SERVING)
			return false;
	return true;
}
