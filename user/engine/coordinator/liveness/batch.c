/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/liveness/batch.h"

#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"

static void send_to_node(struct co *co, uint32_t node, const struct xbd_send *s)
{
	co->n.sends++;
	co->effects.send(co->ctx, 1ull << node, s);
}

static void send_batch(struct co *co, uint32_t node)
{
	struct co_batch *b = &co->batch[node];
	struct lease_list *l = &b->list;
	struct xbd_send s;

	/* A single lease needs no body. */
	if (l->count == 1) {
		send_to_node(co, node, &b->first);
	} else {
		s = lease_list_message(l, XBD_T_LEASES, b->first.stamp, 0);
		s.ver2 = b->first.ver2;
		s.block = b->first.block;
		send_to_node(co, node, &s);
	}
	l->count = 0;
	co->batches &= ~(1ull << node);
}

void co_batch_add(struct co_shard *sh, uint8_t slot, const struct xbd_send *lease)
{
	uint32_t node = sh->replica[slot].node;
	struct co *co = sh->co;
	struct co_batch *b = &co->batch[node];
	struct xbd_send one = *lease;

	XBD_ASSERT(lease->type == XBD_T_LEASE && lease->shard == sh->id);
	/* a list may be as long as the shortest data: where none gets through, leases may */
	if (co->host[node].no_data || co_link_is_unreachable(co, node)) {
		co_send_to(sh, bit8(slot), lease);
		return;
	}
	one.sender = slot;
	co_link_note_questions(sh, bit8(slot));
	if (!b->list.count)
		b->first = one;
	lease_list_add(&b->list, &one);
	co->batches |= 1ull << node;
	if (b->list.count == XBD_LEASES_MAX)
		send_batch(co, node);
}

void co_batch_send(struct co *co)
{
	while (co->batches)
		send_batch(co, (uint32_t)__builtin_ctzll(co->batches));
}
