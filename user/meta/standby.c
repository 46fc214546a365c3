/* SPDX-License-Identifier: BSD-2-Clause */
/* What a standby needs to know of a volume's record. */
#include <string.h>

#include "base/crc32c.h"
#include "meta/meta.h"

int meta_standby_find(const struct meta_standbys *s, const char *host)
{
	for (uint32_t i = 0; i < s->n; i++)
		if (!strcmp(s->host[i], host))
			return (int)i;
	return -1;
}

static uint32_t add_member(uint32_t sum, const struct meta_member *m)
{
	sum = crc32c(sum, m->node, strlen(m->node) + 1);
	return m->node[0] ? crc32c(sum, &m->store, sizeof(m->store)) : sum;
}

uint32_t meta_volume_digest(const struct meta_volume *v)
{
	uint32_t sum = crc32c(0, &v->uuid, sizeof(v->uuid));

	sum = add_member(crc32c(sum, &v->size, sizeof(v->size)), &v->witness);
	sum = crc32c(sum, &v->gen, sizeof(v->gen));
	for (uint32_t i = 0; i < v->standbys.n; i++)
		sum = crc32c(sum, v->standbys.host[i], strlen(v->standbys.host[i]) + 1);
	for (uint32_t i = 0; i < v->nshards; i++) {
		sum = crc32c(sum, &v->shards[i].joining, sizeof(v->shards[i].joining));
		for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++)
			sum = add_member(sum, &v->shards[i].member[k]);
	}
	return sum ? sum : 1;
}
