/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Only the owner can compare the replicas of a shard. The store requests that and keeps the
 * position, so that a comparison continues under the next owner.
 */
#include "engine/replica/internal.h"

#define REQUEST_EVERY_NS (500 * NS_MS) /* such a LEASED is not batched */

void replica_request_comparison(struct replica *r, uint32_t shard)
{
	struct replica_shard *sh = replica_find_shard(r, shard);

	if (sh && !r->cfg.witness)
		sh->comparison.is_due = true;
}

bool replica_wants_comparison(const struct replica *r, const struct replica_shard *sh)
{
	return sh->comparison.is_due && replica_get_state(r, sh->id)->rec.n > 1;
}

uint64_t replica_take_comparison_request(const struct replica *r, struct replica_shard *sh)
{
	struct replica_comparison *c = &sh->comparison;

	if (!replica_wants_comparison(r, sh) || r->now < c->request_at)
		return 0;
	c->request_at = r->now + REQUEST_EVERY_NS;
	return XBD_LEASED_COMPARE | c->next;
}

void replica_note_compared(struct replica_shard *sh, const struct xbd_hdr *regions)
{
	struct replica_comparison *c = &sh->comparison;

	if (!c->is_due || regions->commit >> 32 > c->next || regions->block < c->next)
		return;
	c->is_due = regions->block < XBD_REGIONS_END;
	c->next = c->is_due ? regions->block : 0;
}
