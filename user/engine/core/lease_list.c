/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/core/lease_list.h"

#include <string.h>

#include "base/assert.h"

void lease_list_add(struct lease_list *l, const struct xbd_send *lease)
{
	uint32_t epoch = XBD_VER_EPOCH(lease->ver);
	uint64_t done = lease->commit ? XBD_VER_SEQ(lease->commit) : XBD_SEQ_MAX;

	XBD_ASSERT(lease->type == XBD_T_LEASE && lease->sender < XBD_SLOTS && epoch);
	XBD_ASSERT(!lease->commit || XBD_VER_EPOCH(lease->commit) == epoch);
	XBD_ASSERT(l->count < XBD_LEASES_MAX);
	l->u.lease[l->count++] = (struct xbd_lease){
		.ver = lease->ver,
		.done_low = (uint32_t)done,
		.done_high = (uint8_t)(done >> 32),
		.slot = lease->sender,
		.shard = (uint16_t)lease->shard,
	};
}

bool lease_list_add_answer(struct lease_list *l, const struct xbd_send *leased)
{
	if (leased->type != XBD_T_LEASED || leased->flags || leased->ver2 & ~XBD_LEASED_UNWATCHED ||
	    leased->sender >= XBD_SLOTS || l->count == XBD_LEASES_MAX)
		return false;
	l->u.leased[l->count] = (struct xbd_leased){
		.ver = leased->ver,
		.status = leased->status,
		.slot = leased->sender,
		.shard = (uint16_t)leased->shard,
	};
	memcpy(l->u.leased[l->count++].reserve, &leased->block, sizeof(leased->block));
	return true;
}

struct xbd_send lease_list_message(const struct lease_list *l, uint8_t type, uint64_t stamp,
				   uint64_t commit)
{
	XBD_ASSERT(l->count && l->count <= XBD_LEASES_MAX);
	return (struct xbd_send){
		.type = type,
		.sender = XBD_SLOT_NONE,
		.count = (uint16_t)l->count,
		.commit = commit,
		.stamp = stamp,
		.body = &l->u,
		.body_len = l->count * (uint32_t)sizeof(struct xbd_lease),
	};
}

static void read_lease(struct xbd_hdr *h, const struct xbd_lease *l)
{
	uint64_t done = (uint64_t)l->done_high << 32 | l->done_low;

	h->type = XBD_T_LEASE;
	h->ver = l->ver;
	h->commit = done == XBD_SEQ_MAX ? 0 : XBD_VER(XBD_VER_EPOCH(l->ver), done);
	h->sender = l->slot;
	h->shard = l->shard;
}

static void read_answer(struct xbd_hdr *h, const struct xbd_leased *l)
{
	h->type = XBD_T_LEASED;
	h->ver = l->ver;
	h->stamp = XBD_STAMP(h->stamp, l->status);
	h->sender = l->slot;
	h->shard = l->shard;
	memcpy(&h->block, l->reserve, sizeof(l->reserve));
	h->count = XBD_LEASES_MAX; /* it takes lists, since it has answered one */
}

void lease_list_open(struct lease_list *l, const struct xbd_msg *m)
{
	XBD_ASSERT(m->h.type == XBD_T_LEASES || m->h.type == XBD_T_LEASES_R);
	XBD_ASSERT(m->body_len <= sizeof(l->u));
	l->count = m->h.count;
	codec_copy_body(&l->u, m);
}

bool lease_list_get(const struct lease_list *l, const struct xbd_msg *m, uint32_t k,
		    struct xbd_msg *one)
{
	XBD_ASSERT(k < l->count);
	*one = (struct xbd_msg){.h = m->h, .from = m->from};
	one->h.count = one->h.len = 0;
	if (m->h.type == XBD_T_LEASES)
		read_lease(&one->h, &l->u.lease[k]);
	else
		read_answer(&one->h, &l->u.leased[k]);
	return XBD_VER_EPOCH(one->h.ver) && one->h.sender < XBD_SLOTS;
}
