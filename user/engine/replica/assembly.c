/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * WRITE, REPAIR and KEEP messages that carry data come in fragments. These are gathered per
 * operation until all are there and every block's checksum is right. They may come in any order and
 * more than once. What is missing is asked for.
 */
#include "engine/core/run.h"
#include "engine/replica/internal.h"

#define TICK_REQUESTS 64u /* of the oldest ones are looked at per tick */

static struct replica_request **bucket_of(struct replica *r, uint32_t shard, uint64_t ver,
					  uint32_t block)
{
	uint64_t h = (ver ^ (uint64_t)block << 20 ^ (uint64_t)shard << 44) * 0x9e3779b97f4a7c15ull;

	return &r->hash[h >> 32 & r->hash_mask];
}

struct replica_request *replica_find_request(struct replica *r, const struct xbd_hdr *h)
{
	struct replica_request *req = *bucket_of(r, h->shard, h->ver, h->block);

	while (req && !(req->ver == h->ver && req->shard == h->shard && req->block == h->block &&
			req->type == h->type))
		req = req->hash_next;
	return req;
}

void replica_insert_request(struct replica *r, struct replica_request *req)
{
	struct replica_request **b = bucket_of(r, req->shard, req->ver, req->block);

	req->hash_next = *b;
	*b = req;
}

struct replica_request *replica_add_request(struct replica *r, struct replica_shard *sh,
					    const struct xbd_msg *m)
{
	struct replica_request *req = replica_get_request(r);

	XBD_ASSERT(m->h.type == XBD_T_WRITE || m->h.type == XBD_T_REPAIR ||
		   m->h.type == XBD_T_KEEP);
	if (!req) {
		r->counters.no_buffer++;
		return NULL;
	}
	if (m->h.nfrag && !replica_get_buffer(r, req, m->h.count)) {
		r->counters.no_buffer++;
		replica_put_request(r, req);
		return NULL;
	}
	req->type = m->h.type;
	req->flags = m->h.flags & (XBD_F_TRIM | XBD_F_ZERO | XBD_F_BAD);
	req->shard = m->h.shard;
	req->block = m->h.block;
	req->count = m->h.count;
	req->ver = m->h.ver;
	req->content = m->h.type != XBD_T_WRITE ? m->h.commit : m->h.ver;
	req->expect = m->h.type != XBD_T_WRITE ? m->h.ver2 : 0;
	req->stamp = m->h.stamp;
	req->peer = replica_get_owner_peer(sh, m);
	req->active_at = r->now;
	replica_insert_request(r, req);
	return req;
}

void replica_remove_request(struct replica *r, struct replica_request *req)
{
	struct replica_request **b = bucket_of(r, req->shard, req->ver, req->block);

	if (list_is_linked(&req->assembly))
		list_remove(&req->assembly);
	while (*b != req) {
		XBD_ASSERT(*b);
		b = &(*b)->hash_next;
	}
	*b = req->hash_next;
	replica_put_request(r, req);
}

static bool has_all_fragments(const struct replica_request *req)
{
	XBD_ASSERT(req->count && req->count <= XBD_OP_BLOCKS);
	return req->have.complete == (1ull << req->count) - 1;
}

/* A block that is complete but wrong is forgotten, so that it is requested again. */
static void copy_piece(struct replica *r, struct replica_request *req, const struct xbd_msg *m,
		       const struct run_piece *p)
{
	uint8_t *block = req->op.buf + (size_t)p->at.block * XBD_BLOCK_SIZE;

	XBD_ASSERT(p->at.block < req->count);
	if (!frag_set_add(&req->have, p->at, p->len)) {
		r->counters.duplicates += p->count;
		return;
	}
	r->counters.copied_bytes += p->len;
	r->counters.fragments += p->count;
	req->crc[p->at.block] = p->crc;
	if (!(req->have.complete >> p->at.block & 1)) {
		run_copy(block, m, p);
	} else if (!run_copy_last(block, m, p, req->content) && XBD_RULE(B4_WHOLE)) {
		frag_set_forget(&req->have, p->at.block);
		r->counters.crc_errors++;
		if (r->ops.note_damage)
			r->ops.note_damage(r->ctx);
	}
}

/* False = they do not fit the operation that they name. */
static bool copy_fragments(struct replica *r, struct replica_request *req, const struct xbd_msg *m)
{
	if (m->h.count != req->count || req->class == BUF_CLASSES ||
	    (req->type != XBD_T_WRITE && (m->h.commit != req->content || m->h.ver2 != req->expect)))
		return false;
	for (struct run_piece p = {0}; run_next_piece(m, &p);)
		copy_piece(r, req, m, &p);
	return true;
}

struct replica_request *replica_assemble(struct replica *r, struct replica_shard *sh,
					 const struct xbd_msg *m)
{
	struct replica_request *req = replica_find_request(r, &m->h);

	XBD_ASSERT(m->h.nfrag);
	if (req && req->on_disk) {
		r->counters.duplicates += 1 + m->more; /* the ACK follows the disk write */
		return NULL;
	}
	if (!req) {
		req = replica_add_request(r, sh, m);
		if (!req)
			return NULL;
	} else {
		list_remove(&req->assembly);
		/* the first fragment may have come from somebody else than the owner */
		req->peer = replica_get_owner_peer(sh, m);
	}
	req->active_at = r->now;
	req->gap_ns = GAP_NS;
	req->gap_at = r->now + req->gap_ns;
	list_append(&r->assembly, &req->assembly);
	if (!copy_fragments(r, req, m))
		return NULL;
	req->stamp = m->h.stamp;
	req->retried = m->h.flags & XBD_F_RETRY;
	if (!has_all_fragments(req)) {
		if (m->h.flags & XBD_F_RETRY)
			replica_send_partial_ack(r, req);
		return NULL;
	}
	list_remove(&req->assembly);
	return req;
}

void replica_drop_assembly(struct replica *r, uint32_t shard)
{
	LIST_FOR_EACH_SAFE (struct replica_request, req, &r->assembly, assembly) {
		if (req->shard == shard)
			replica_remove_request(r, req);
	}
}

void replica_tick_assembly(struct replica *r)
{
	unsigned n = 0;

	LIST_FOR_EACH_SAFE (struct replica_request, req, &r->assembly, assembly) {
		if (n++ == TICK_REQUESTS)
			return;
		if (r->now - req->active_at >= EXPIRE_NS) {
			r->counters.expired++;
			replica_remove_request(r, req);
		} else if (r->now >= req->gap_at) {
			replica_send_partial_ack(r, req);
			req->gap_ns = backoff_next(req->gap_ns, GAP_NS, GAP_MAX_NS);
			req->gap_at = r->now + req->gap_ns;
		}
	}
}

uint64_t replica_get_assembly_deadline(const struct replica *r)
{
	uint64_t at = UINT64_MAX;
	unsigned n = 0;

	LIST_FOR_EACH (struct replica_request, req, &r->assembly, assembly) {
		if (n++ == TICK_REQUESTS)
			break;
		if (req->gap_at < at)
			at = req->gap_at;
	}
	return at;
}
