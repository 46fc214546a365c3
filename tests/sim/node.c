/* SPDX-License-Identifier: BSD-2-Clause */
/* A storage node: a replica over a store. */
#include <string.h>

#include "base/assert.h"
#include "direct.h"
#include "invariants.h"
#include "startup.h"
#include "mishap.h"

static void on_send(void *ctx, uint32_t to, const struct xbd_send *m)
{
	struct host *h = ctx;

	XBD_ASSERT((uint8_t)to < HOSTS_MAX);
	if (host_dies(h))
		return;
	if (m->type == XBD_T_PROMISED && m->status == XBD_S_OK)
		coordinators_check_promise(h, m);
	if (m->type == XBD_T_REPAIR && relay_is_cut(h->sim, h->id, (uint8_t)to))
		return;
	h->sim->total.copied += m->type == XBD_T_REPAIR;
	h->sim->fabric.lane = to >> LANE_SHIFT;
	network_send(h->sim, h->id, 1ull << (uint8_t)to, m);
}

static void on_fence(void *ctx, uint32_t shard, uint32_t epoch)
{
	struct host *h = ctx;
	int i = sim_shard_index(h->sim, shard);

	XBD_ASSERT(i >= 0);
	if (epoch < h->fence[i])
		sim_fail(h->sim, "node %u: fence of shard %u fell from %u to %u", h->id, shard,
			 h->fence[i], epoch);
	h->fence[i] = epoch;
}

static void on_note(void *ctx, enum replica_event what, uint32_t shard, uint64_t arg)
{
	static const char *const names[] = {"PROMISED", "SYNCED",    "CREATED",
					    "RETIRED",	"BAD_BLOCK", "DISK"};
	struct host *h = ctx;

	TRACE(h->sim, "node %u note %s shard %u %lu", h->id, names[what], shard,
	      (unsigned long)(what == REPLICA_EVENT_PROMISED ? (uint32_t)arg : arg));
}

/* The port is the address that coordinators know for the node, plus one. */
static uint32_t on_find_target(void *ctx, uint32_t owner, const struct xbd_copy_target *to)
{
	struct host *h = ctx;

	return h->sim->at[to->port - 1];
}

static uint64_t on_now(void *ctx)
{
	return host_now(ctx);
}

static const struct replica_ops node_ops = {.send = on_send,
					    .fence = on_fence,
					    .event = on_note,
					    .forward = relay_forward,
					    .now = on_now,
					    .admit_direct = directs_admit,
					    .find_target = on_find_target};

static void ready(struct host *h)
{
	struct sim *s = h->sim;
	struct replica_config cfg = {
		.store = h->store,
		.disk = &h->watch,
		.blocks = 1u << 20,
		.lease_ms = h->opt.lease_ms,
		.lease_max_ms = s->opt.lease_ms,
		.drift_pct = 10,
		.ops_max = h->opt.node_ops,
		.data_bytes = (uint64_t)h->opt.node_kib << 10,
		.witness = h->id == HOST_WITNESS,
		.start_id = (uint32_t)prng_next(&s->fault),
	};

	cfg.secret.k[0] = (uint64_t)h->id << 32 | cfg.start_id;
	snprintf(cfg.name, sizeof(cfg.name), "node%u", h->id);
	startup_begin();
	h->rep = replica_new(&cfg, &node_ops, h, host_now(h));
	startup_end();
	XBD_ASSERT(h->rep);
	directs_offer(h);
	TRACE(s, "node %u up, boot %lu", h->id, (unsigned long)h->disk->boot);
	host_touch(h);
}

void node_boot(struct host *h)
{
	if (h->alive)
		return;
	h->alive = true;
	h->gen++;
	host_configure(h);
	h->watch = (struct disk_watch){0};
	memset(h->fence, 0, sizeof(h->fence));
	shim_boot(h, ready);
}

void node_crash(struct host *h)
{
	if (!h->alive)
		return;
	TRACE(h->sim, "node %u crashes", h->id);
	h->sim->total.crashes++;
	shim_crash(h);
	replica_free(h->rep);
	h->rep = NULL;
	host_stop(h);
}

void node_packet(struct host *h, const struct xbd_msg *m)
{
	h->sim->total.allocations += !m->h.nfrag && xbd_is_allocation(&m->h);
	if (h->rep)
		replica_receive(h->rep, host_now(h), m);
}

uint64_t node_deadline(const struct host *h)
{
	return h->rep ? replica_deadline(h->rep) : UINT64_MAX;
}

void node_event(struct host *h, bool turn)
{
	if (!h->rep) {
		if (h->store)
			store_kick(h->store);
		return;
	}
	if (turn)
		replica_flush(h->rep, host_now(h));
	else
		replica_tick(h->rep, host_now(h));
}
