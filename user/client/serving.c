/* SPDX-License-Identifier: BSD-2-Clause */
/* Whether requests can be done now. */
#include "client/client.h"

bool client_is_serving(const struct client *c)
{
	struct co_shard_status s;

	/* co_is_serving() does not look at the quorum of the moment. */
	for (uint32_t i = 0; i < c->cfg->nshards; i++)
		if (co_shard_status(c->co, i, &s) && s.phase != CO_SERVING)
			return false;
	return true;
}
