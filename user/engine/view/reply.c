/* SPDX-License-Identifier: BSD-2-Clause */
/* Replies of the stores. No byte is used before its checksum has been verified. */
#include "base/crc32c.h"
#include "engine/view/private.h"

static uint8_t reply_type(const struct view_query *q)
{
	if (q->type == XBD_T_PEEK)
		return XBD_T_DATA;
	return q->type == XBD_T_PEEK_LIST ? XBD_T_LIST_R : XBD_T_REGIONS_R;
}

static struct view_query *find_query(struct view *v, const struct xbd_hdr *h)
{
	uint32_t at = (uint32_t)(h->ver % QUERY_IDS);
	struct view_query *q;

	if (at / VIEW_LANES >= v->ops_touched)
		return NULL;
	q = &v->op[at / VIEW_LANES].lane[at % VIEW_LANES].query;
	return list_is_linked(&q->link) && q->id == h->ver && h->type == reply_type(q) ? q : NULL;
}

bool view_awaits(struct view *v, const struct xbd_hdr *h)
{
	return find_query(v, h);
}

bool view_is_asking(const struct view *v, uint32_t node)
{
	return v->node[node].unanswered_at || !list_is_empty(&v->queries);
}

/* Returns when the request was sent. A REGIONS_R does not show that. */
static uint64_t measure(struct view *v, uint32_t node, const struct xbd_hdr *h)
{
	struct read_path *p = &v->paths.node[node];
	struct view_node *n = &v->node[node];
	uint64_t rtt = (v->now - (h->stamp >> STAMP_SHIFT & STAMP_TIME)) % STAMP_WRAP;

	if (n->is_down)
		window_suspect(&p->share, v->now);
	n->heard_at = v->now;
	n->unanswered_at = 0;
	n->is_down = false;
	if (h->type == XBD_T_REGIONS_R)
		return v->now;
	/* The stamp may have wrapped while a disk hung. */
	rtt = min_u64(max_u64(rtt, h->type == XBD_T_DATA ? h->commit : 0), v->now);
	(void)read_measure(&v->paths, p, &n->rtt, v->now, rtt, h, h->type == XBD_T_VIEW_R,
			   p->answered);
	read_note_answered(&v->paths, p, h->type == XBD_T_LIST_R ? v->now - rtt : 0);
	/* A search for changes reads only lists. Otherwise they mislead: most need no disk. */
	if (h->type == XBD_T_LIST_R && h->len && !rtt_read_ns(&n->rtt, v->now))
		read_note_latency(p, v->now, rtt);
	return v->now - rtt;
}

static uint8_t *place_of(const struct view_query *q, uint64_t i)
{
	return q->op->req->buf + i * XBD_BLOCK_SIZE;
}

/* False = the checksum is wrong. */
static bool take_fragment(struct view *v, struct view_query *q, const struct xbd_msg *m)
{
	struct frag_place at = frag_locate(m->h.frag, m->h.len);
	uint32_t i = at.block += m->h.block - q->block;

	if (!(q->todo >> i & 1) || !frag_set_add(&q->arrived, at, m->h.len))
		return true;
	codec_copy_body(place_of(q, i) + at.offset, m);
	if (!(q->arrived.complete >> i & 1))
		return true;
	frag_set_forget(&q->arrived, i);
	if (crc32c_block(m->h.shard, q->block + i, m->h.ver2, place_of(q, i)) != m->h.crc)
		return false;
	if (v->effects.decrypt)
		v->effects.decrypt(v->ctx, (q->op->req->offset >> XBD_BLOCK_SHIFT) + i,
				   place_of(q, i));
	q->todo &= ~(1u << i);
	return true;
}

static void take_data(struct view *v, struct view_query *q, unsigned slot, const struct xbd_msg *m)
{
	uint32_t first = m->h.block - q->block, blocks;

	if (first >= XBD_OP_BLOCKS || !m->h.count || m->h.count > XBD_OP_BLOCKS - first)
		return;
	blocks = (uint32_t)bit_range(first, m->h.count) & q->todo;
	/* An inherited block is only read here if no replica could list its version. */
	if (m->h.flags & XBD_F_BAD || m->h.ver2 > query_part(q)->cut ||
	    (q->layer->base && m->h.ver2 <= query_part(q)->upto)) {
		v->counters.bad_blocks += count_bits(blocks & ~q->bad[slot]);
		q->bad[slot] |= blocks;
	} else if (m->h.nfrag) {
		if (!take_fragment(v, q, m) && slot == q->slot)
			query_again(v, q); /* this path may damage it each time */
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
		uint32_t region = q->regions[i] & ~(q->asks ? XBD_REGION_FULL : 0);

		if (region < least || region >= XBD_REGIONS_END)
			return;
		least = region + 1;
	}
	if (q->count || !q->more)
		q->todo = 0;
}

/* A damaged table does not know the versions of its blocks: another replica may. */
static void take_list(struct view_query *q, unsigned slot, const struct xbd_msg *m)
{
	struct xbd_list_entry list[XBD_REGION_BLOCKS];

	codec_copy_body(list, m);
	FOR_BITS (i, q->unlisted) {
		q->list[i] = list[i];
		if (list[i].ver || !(list[i].flags & XBD_F_BAD))
			q->unlisted &= ~bit64(i);
	}
	q->bad[slot] = q->todo = q->unlisted != 0;
}

static void take_content(struct view *v, struct view_query *q, unsigned slot,
			 const struct xbd_msg *m, uint64_t sent_at)
{
	struct read_attempt *a = &q->attempt;

	if (q->type == XBD_T_PEEK)
		take_data(v, q, slot, m);
	else if (q->type == XBD_T_PEEK_REGIONS)
		take_regions(q, m);
	else
		take_list(q, slot, m);
	if (slot == q->slot) {
		uint64_t wait_ns = read_rest_ns(a, v->now, sent_at);

		a->timeouts = 0;
		read_note_data(&v->paths, a, v->now, q->todo & ~q->bad[slot], sent_at);
		q->due_at = UINT64_MAX;
		if (a->asked)
			query_set_timer(v, q, wait_ns);
	}
	if (!q->todo)
		query_end(v, q, 0);
	else if (q->slot != XBD_SLOT_NONE && !(q->todo & ~q->bad[q->slot]))
		query_again(v, q);
}

static void take_ticket(struct view *v, struct view_part *part, unsigned slot, uint64_t ticket)
{
	part->replica[slot].ticket = ticket;
	LIST_FOR_EACH (struct view_query, q, &v->queries, link)
		if (q->slot == XBD_SLOT_NONE && query_part(q) == part)
			read_enqueue(&v->paths, &q->queue, false);
	v->paths.user.look_at = v->now;
}

/* A store that is out of service, or has restarted, still has the data. */
static void take_error(struct view *v, struct view_node *n, struct view_replica *r, uint8_t status)
{
	r->ticket = 0;
	n->is_stalled = status == XBD_S_IO || status == XBD_S_INVALID;
	if (n->is_stalled)
		return;
	if (!r->refused_at || v->now - r->refused_at >= REFUSAL_NS)
		r->refuses_since = v->now;
	r->refused_at = v->now;
	if (status == XBD_S_NOSHARD)
		query_look_up(v);
}

void reply_take(struct view *v, uint32_t node, const struct xbd_msg *m)
{
	struct view_query *q = find_query(v, &m->h);
	/* Without a query: see part_id(). */
	const struct view_layer *l = q ? q->layer : &v->layer[m->h.ver / QUERY_IDS % v->nlayers];
	uint64_t index = q ? q->index : m->h.ver / QUERY_IDS / v->nlayers;
	uint64_t sent_at = measure(v, node, &m->h);
	uint8_t status = XBD_STATUS(m->h.stamp);
	struct view_part *part;
	unsigned slot = 0;

	v->node[node].is_stalled &= status != XBD_S_OK || m->h.type == XBD_T_VIEW_R;
	if ((!q && (m->h.ver + 1) % QUERY_IDS) || index >= l->nshards ||
	    l->volume->shards[index].id != m->h.shard)
		return;
	part = &l->part[index];
	while (slot < XBD_REPLICAS_MAX && l->volume->shards[index].node[slot] != node)
		slot++;
	if (slot == XBD_REPLICAS_MAX || (m->h.type == XBD_T_VIEW_R && m->h.ver2 != part->cut))
		return;
	if (status != XBD_S_OK) {
		if (q || v->now - sent_at < REFUSAL_NS)
			take_error(v, &v->node[node], &part->replica[slot], status);
		if (q && slot == q->slot) {
			v->counters.read_retries++;
			query_again(v, q);
		}
	} else if (m->h.type == XBD_T_VIEW_R) {
		take_ticket(v, part, slot, m->h.commit);
	} else if (q) {
		part->replica[slot].refused_at = part->poll_ns = 0;
		v->is_nowhere = false;
		take_content(v, q, slot, m, sent_at);
	}
}
