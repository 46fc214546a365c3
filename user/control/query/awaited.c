/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/awaited.h"

#include "engine/core/crash.h"

uint8_t awaited_find_slots(const struct copies *c, uint32_t shard)
{
	const struct xbd_record *rec = &c->record[shard];
	struct crash_facts f = {.away = UINT8_MAX};
	uint8_t voters;
	const unsigned votes = copies_find_voters(c, shard, &voters);

	if (!rec->n || count_bits(voters) <= votes / 2)
		return 0;
	for (unsigned k = 0; k < XBD_SLOTS; k++) {
		const struct copy *copy = &c->of[shard][k];

		f.absent |= (uint8_t)(!copy->here << k);
		f.crashed |= (uint8_t)((copy->has_crashed && copy->synced >= rec->epoch) << k);
		if (copy->has_record && copy->ballot == rec->bal)
			f.away &= copy->away;
	}
	return crash_find_awaited(rec, f);
}

const char *awaited_find_node(const struct copies *c)
{
	for (uint32_t i = 0; i < c->v->nshards; i++)
		FOR_BITS (k, awaited_find_slots(c, i))
			if (*node_in(c->v, i, k))
				return node_in(c->v, i, k);
	return NULL;
}

int awaited_check(const struct copies *c, struct cluster *cl)
{
	const char *node = awaited_find_node(c);

	if (!node)
		return 0;
	return cluster_fail(cl, -ENOTCONN, "volume %s: %s", c->v->name,
			    FINDING_LINE(VOLUME_AWAITS_NODE, .node = node));
}
