/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Writes that nodes forward to each other. A node's port is its address in the simulator, plus one.
 * Cuts between nodes last into the final phase: they must cost speed only.
 */
#include <string.h>

#include "base/assert.h"
#include "invariants.h"
#include "mishap.h"
#include "mstore.h"
#include "proto/relay.h"

void relay_init(struct sim *s)
{
	s->apart = (struct apart){.prng = prng_make(s->seed, 41)};
}

void relay_tell_addresses(struct host *h)
{
	for (uint32_t i = 0; i < HOST_WITNESS; i++) {
		const struct xbd_endpoint at = {.port = h->sim->opt.local >> i & 1 ? 0 : i + 1};

		co_set_node_address(h->co, i, &at);
	}
}

bool relay_is_cut(struct sim *s, uint8_t from, uint8_t to)
{
	struct apart *a = &s->apart;

	if (s->opt.apart_ms && s->now >= a->until) {
		uint32_t percent = 50 * prng_below(&a->prng, 3);

		memset(a->cut, 0, sizeof(a->cut));
		for (unsigned i = 0; i < NODES_MAX * NODES_MAX; i++)
			a->cut[i / NODES_MAX] |= prng_percent(&a->prng, percent) << i % NODES_MAX;
		a->until = s->now + prng_exp(&a->prng, s->opt.apart_ms * MS);
	}
	return a->cut[from] >> to & 1;
}

/* So a packet, recorded or not, is multiplied once at most. */
static void check_forwarding(const struct host *h, const struct xbd_msg *m)
{
	const struct xbd_state *state = store_state(h->store, m->h.shard);

	if (is_node((uint8_t)m->from))
		sim_fail(h->sim, "node %u forwards a copy again", h->id);
	if (state->slot != xbd_relay_head(&m->h))
		sim_fail(h->sim, "node %u forwards a write of which it is not the head", h->id);
	if (m->h.flags & XBD_F_RETRY)
		sim_fail(h->sim, "a retransmission is relayed");
}

void relay_forward(void *ctx, const struct xbd_msg *m, const struct xbd_place *place)
{
	struct host *h = ctx;
	struct sim *s = h->sim;

	check_forwarding(h, m);
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++) {
		uint8_t to;

		if (!(xbd_relay_targets(&m->h) >> i & 1) || !place->to[i].port || host_dies(h))
			continue;
		to = s->at[place->to[i].port - 1];
		TRACE(s, "node %u forwards to %u", h->id, to);
		s->total.forwarded++;
		if (!relay_is_cut(s, h->id, to))
			network_forward(s, h->id, to, m);
	}
}
