/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Acknowledgements. They are gathered during a turn of the event loop and leave together: one
 * packet per receiver and shard, the first in the header, further ones in the body. Completed
 * operations are remembered for a while, so that a repeated message costs no disk work.
 */
#include <string.h>

#include "engine/replica/internal.h"

/* Versions of a shard rise by one: neighbours share a cache line, the last ones never collide. */
static struct done_entry *find_done_entry(const struct replica *r, uint32_t shard, uint64_t ver)
{
	return (struct done_entry *)&r->done[(ver + shard * 1531ull) & (DONE_SLOTS - 1)];
}

void replica_remember_done(struct replica *r, const struct replica_request *req)
{
	XBD_ASSERT(req->type == XBD_T_WRITE && !req->op.res);
	*find_done_entry(r, req->shard, req->ver) = (struct done_entry){
		.ver = req->ver, .shard = req->shard, .block = req->block, .count = req->count};
}

bool replica_is_done(const struct replica *r, const struct xbd_hdr *h)
{
	const struct done_entry *d = find_done_entry(r, h->shard, h->ver);

	return d->ver == h->ver && d->shard == h->shard && d->block == h->block &&
	       d->count == h->count;
}

static bool is_voter(const struct replica *r, uint32_t shard, uint32_t epoch)
{
	const struct xbd_state *state = replica_get_state(r, shard);

	return state && state->synced == epoch;
}

static void add_ack(struct replica *r, const struct queued_ack *q)
{
	XBD_ASSERT(r->nacks <= ACKS_QUEUED && q->shard < XBD_SHARDS_MAX);
	if (r->nacks == ACKS_QUEUED)
		replica_flush_acks(r);
	r->acks[r->nacks++] = *q;
}

/* The flag of an acknowledgement that counts: the replica is in sync. */
static uint8_t voter_flag(const struct replica *r, uint32_t shard, uint64_t ver)
{
	return is_voter(r, shard, XBD_VER_EPOCH(ver)) || !XBD_RULE(A7_VOTERS) ? XBD_F_VOTER : 0;
}

void replica_queue_ack(struct replica *r, const struct replica_request *req, uint8_t status)
{
	struct queued_ack q = {
		.peer = req->peer,
		.shard = req->shard,
		.stamp = req->stamp,
		.arrived_at = req->active_at,
		.retried = req->retried,
		.a = {.ver = req->ver,
		      .block = req->block,
		      .count = (uint16_t)req->count,
		      .status = status,
		      .flags = voter_flag(r, req->shard, req->ver)},
	};

	XBD_ASSERT(req->type == XBD_T_WRITE);
	add_ack(r, &q);
}

void replica_repeat_ack(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	struct queued_ack q = {
		.peer = replica_get_owner_peer(sh, m),
		.shard = m->h.shard,
		.stamp = m->h.stamp,
		.a = {.ver = m->h.ver,
		      .block = m->h.block,
		      .count = m->h.count,
		      .flags = voter_flag(r, sh->id, m->h.ver)},
	};

	XBD_ASSERT(m->h.shard == sh->id && m->h.type == XBD_T_WRITE);
	add_ack(r, &q);
}

void replica_send_partial_ack(struct replica *r, struct replica_request *req)
{
	struct xbd_units have = frag_set_report(&req->have);
	struct xbd_send s = {
		.type = XBD_T_ACK,
		.flags = XBD_F_PARTIAL,
		.sender = replica_get_slot(r, req->shard),
		.count = (uint16_t)req->count,
		.shard = req->shard,
		.block = req->block,
		.ver = req->ver,
		.ver2 = replica_get_window(r),
		.stamp = req->stamp,
		.body = &have,
		.body_len = sizeof(have),
	};

	XBD_ASSERT(!req->on_disk);
	r->counters.partials++;
	replica_send(r, req->peer, &s);
}

/* The end of the acks from `i` on that go in one packet: to the same peer, of the same shard. */
static uint32_t find_batch_end(const struct replica *r, uint32_t i)
{
	uint32_t end = i + 1;

	while (end < r->nacks && end - i <= XBD_ACKS_MAX && r->acks[end].peer == r->acks[i].peer &&
	       r->acks[end].shard == r->acks[i].shard && !r->acks[end].retried)
		end++;
	return end;
}

void replica_flush_acks(struct replica *r)
{
	struct xbd_ack body[XBD_ACKS_MAX];

	for (uint32_t i = 0, end; i < r->nacks; i = end) {
		const struct queued_ack *q = &r->acks[i];
		struct xbd_send s = {
			.type = XBD_T_ACK,
			.flags = q->a.flags,
			.status = q->a.status,
			.sender = replica_get_slot(r, q->shard),
			.count = q->a.count,
			.shard = q->shard,
			.block = q->a.block,
			.ver = q->a.ver,
			.ver2 = replica_get_window(r),
			.commit = q->arrived_at ? r->now - q->arrived_at + 1 : 0,
			.stamp = q->stamp,
		};

		end = find_batch_end(r, i);
		XBD_ASSERT(end - i - 1 <= XBD_ACKS_MAX);
		for (uint32_t k = i + 1; k < end; k++)
			body[k - i - 1] = r->acks[k].a;
		s.body = end - i > 1 ? body : NULL;
		s.body_len = (uint32_t)((end - i - 1) * sizeof(*body));
		r->counters.acks += end - i;
		r->counters.ack_packets++;
		replica_send(r, q->peer, &s);
	}
	r->nacks = 0;
}
