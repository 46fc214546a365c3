/* SPDX-License-Identifier: BSD-2-Clause */
/* Replies of the stores. No byte is used before its checksum has been verified. */
#include "base/crc32c.h"
#include "view/private.h"

#define REORDER_NS   (300 * NS_US)
#define TICKET_TRIES 8u /* of a store that refuses its own tickets */

static struct view_query *find_query(struct view *v, const struct xbd_hdr *h)
{
	uint32_t at = (uint32_t)(h->ver % QUERY_IDS);
	struct view_query *q;

	if (at / VIEW_LANES >= v->ops_touched)
		return NULL;
	q = &v->op[at / VIEW_LANES].lane[at % VIEW_LANES].query;
	return q->state != QUERY_IDLE && q->id == h->ver && query_shard(q)->id == h->shard ? q
											   : NULL;
}

static uint8_t reply_type(const struct view_query *q)
{
	if (q->type == XBD_T_PEEK)
		return XBD_T_DATA;
	return q->type == XBD_T_PEEK_LIST ? XBD_T_LIST_R : XBD_T_REGIONS_R;
}

/* The attempt in flight has its reply. */
static void account(struct view *v, struct view_query *q, uint64_t held_ns)
{
	struct view_node *n = &v->node[q->node];
	uint64_t rtt_ns = v->now - q->sent_at + 1;

	congestion_acked(&n->window, v->now, q->bytes);
	q->bytes = 0;
	if (q->is_repeated)
		return;
	n->newest_sent_at = max_u64(n->newest_sent_at, q->sent_at);
	/* One fast reply ends the distrust of a node that was slow. */
	n->rtt_ns = !n->rtt_ns || rtt_ns < n->rtt_ns / 16 ? rtt_ns : (7 * n->rtt_ns + rtt_ns) / 8;
	if (held_ns)
		(void)congestion_sample(&n->window, v->now, rtt_ns, held_ns);
}

static void take_refusal(struct view *v, struct view_query *q, uint8_t status)
{
	struct view_part *part = query_part(q);
	uint8_t slot = (uint8_t)(1u << q->slot);

	part->ticket[q->slot] = 0;
	if (status == XBD_S_INVALID && ++q->tries < TICKET_TRIES) { /* the node has restarted */
		query_again(v, q);
		return;
	}
	if (status == XBD_S_IO)
		q->bad[q->slot] = UINT32_MAX;
	else
		q->refused |= slot;
	part->refused |= slot;
	part->refused_at = v->now;
	if (status == XBD_S_NOSHARD)
		query_look_up(v);
	v->counters.read_retries++;
	query_again(v, q);
}

static uint8_t *place_of(const struct view_query *q, uint64_t i)
{
	return q->op->req->buf + i * XBD_BLOCK_SIZE;
}

static void take_fragment(struct view *v, struct view_query *q, const struct xbd_msg *m)
{
	struct frag_place at = frag_locate(m->h.frag, m->h.len);
	uint32_t i = at.block += m->h.block - q->block;

	if (!(q->todo >> i & 1) || !frag_set_add(&q->arrived, at, m->h.len))
		return;
	codec_copy_body(place_of(q, i) + at.offset, m);
	if (!(q->arrived.complete >> i & 1))
		return;
	frag_set_forget(&q->arrived, i);
	if (crc32c_block(m->h.shard, q->block + i, m->h.ver2, place_of(q, i)) != m->h.crc)
		return; /* the timer asks again */
	if (v->effects.decrypt)
		v->effects.decrypt(v->ctx, (q->op->req->offset >> XBD_BLOCK_SHIFT) + i,
				   place_of(q, i));
	q->todo &= ~(1u << i);
}

static void take_data(struct view *v, struct view_query *q, unsigned slot, const struct xbd_msg *m)
{
	uint32_t first = m->h.block - q->block, blocks;

	if (first >= XBD_OP_BLOCKS || !m->h.count || m->h.count > XBD_OP_BLOCKS - first)
		return;
	blocks = (uint32_t)bit_range(first, m->h.count) & q->todo;
	if (m->h.flags & XBD_F_BAD || m->h.ver2 > query_part(q)->cut) {
		v->counters.bad_blocks += count_bits(blocks & ~q->bad[slot]);
		q->bad[slot] |= blocks;
	} else if (m->h.nfrag) {
		take_fragment(v, q, m);
	} else {
		FOR_BITS (i, blocks)
			memset(place_of(q, i), 0, XBD_BLOCK_SIZE);
		q->op->req->seq |= blocks;
		q->todo &= ~blocks;
	}
}

static void take_regions(struct view_query *q, const struct xbd_msg *m)
{
	uint32_t least = q->block;

	q->count = m->h.count;
	q->more = m->h.flags & XBD_F_MORE;
	if (q->count)
		codec_copy_body(q->regions, m);
	for (uint32_t i = 0; i < q->count; i++) {
		if (q->regions[i] < least || q->regions[i] >= XBD_BLOCKS_END / XBD_REGION_BLOCKS)
			return;
		least = q->regions[i] + 1;
	}
	if (q->count || !q->more)
		q->todo = 0;
}

/* Data is sent in order, after the blocks without any. So the last block reveals losses at once. */
static void note_tail(struct view *v, struct view_query *q, const struct xbd_msg *m)
{
	uint32_t block = m->h.block - q->block + frag_locate(m->h.frag, m->h.len).block;
	struct view_node *n = &v->node[q->node];

	if (q->has_tail || block >= XBD_OP_BLOCKS || q->asked >> block != 1)
		return;
	q->has_tail = true;
	q->due_at = min_u64(q->due_at, v->now + REORDER_NS + n->rtt_ns / 8);
	v->timer_at = min_u64(v->timer_at, q->due_at);
	if (!q->is_repeated && m->h.commit && q->asked & q->todo)
		(void)congestion_sample(&n->window, v->now, v->now - q->sent_at + 1, m->h.commit);
}

static void take_content(struct view *v, struct view_query *q, unsigned slot,
			 const struct xbd_msg *m)
{
	bool is_awaited = q->state == QUERY_SENT && slot == q->slot;

	if (q->type == XBD_T_PEEK) {
		take_data(v, q, slot, m);
	} else if (q->type == XBD_T_PEEK_REGIONS) {
		take_regions(q, m);
	} else {
		codec_copy_body(q->list, m);
		q->todo = 0;
	}
	query_part(q)->nowhere_since = 0;
	query_part(q)->refused &= (uint8_t) ~(1u << slot);
	v->is_nowhere = false;
	q->has_data |= is_awaited;
	if (is_awaited && m->h.nfrag && m->h.frag + 1 == m->h.nfrag)
		note_tail(v, q, m);
	is_awaited = is_awaited && !(q->asked & q->todo & ~q->bad[slot]);
	if (is_awaited) {
		account(v, q, q->type == XBD_T_PEEK ? m->h.commit : 0);
		/* The remaining blocks start afresh: no backoff, and their reply is timed. */
		q->tries = q->tried = 0;
	}
	if (!q->todo)
		query_end(v, q, 0);
	else if (is_awaited)
		query_again(v, q);
}

void reply_take(struct view *v, uint32_t node, const struct xbd_msg *m)
{
	struct view_query *q = find_query(v, &m->h);
	bool is_ticket = m->h.type == XBD_T_VIEW_R, is_awaited;
	uint8_t status = XBD_STATUS(m->h.stamp);
	unsigned slot = 0;

	if (!q || (!is_ticket && m->h.type != reply_type(q)))
		return;
	while (slot < XBD_REPLICAS_MAX && query_shard(q)->node[slot] != node)
		slot++;
	if (slot == XBD_REPLICAS_MAX)
		return;
	v->node[node].heard_at = v->now;
	/* A node whose disk hangs still gives tickets. */
	v->node[node].silent &= is_ticket && status == XBD_S_OK;
	is_awaited = q->state == (is_ticket ? QUERY_TICKET : QUERY_SENT) && slot == q->slot;
	if (status != XBD_S_OK) {
		if (is_awaited)
			take_refusal(v, q, status);
	} else if (!is_ticket) {
		take_content(v, q, slot, m);
	} else if (m->h.ver2 == query_part(q)->cut) {
		query_part(q)->ticket[slot] = m->h.commit;
		if (is_awaited) {
			q->has_data = true;
			q->tried &= (uint8_t) ~(q->is_repeated ? 0 : 1u << slot);
			v->node[node].used_at = 0; /* its trial is not over */
			query_again(v, q);
		}
	}
}
