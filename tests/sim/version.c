/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Hosts of an earlier version among the others, as while a cluster is upgraded, or an upgrade is
 * undone. They speak the protocol as of commit 59fb146: no leases in lists, and nothing about them.
 */
#include "sim.h"

void version_init(struct sim *s)
{
	s->version = prng_make(s->seed, 11);
	if (s->opt.destroy_ms)
		s->opt.old = 0; /* those stores take no placeholders */
}

void version_choose(struct host *h)
{
	h->earlier = prng_percent(&h->sim->version, h->sim->opt.old);
	if (h->earlier)
		TRACE(h->sim, "host %u runs an old version", h->id);
}

/* Either of them would not have sent, or would not have looked at, what the old one does not know.
 */
bool version_understands(const struct host *h, bool sender_is_earlier, struct xbd_hdr *m)
{
	if (m->type == XBD_T_LEASED && (h->earlier || sender_is_earlier))
		m->count = 0;
	if (m->type == XBD_T_LEASED && (h->earlier || sender_is_earlier))
		m->commit &= ~(uint64_t)(XBD_KNOWS_REST | XBD_FORWARDS | XBD_DISK_BITS);
	if ((m->type == XBD_T_PROMISED || m->type == XBD_T_ACK || m->type == XBD_T_DATA) &&
	    sender_is_earlier)
		m->commit = 0;
	if (m->type == XBD_T_PROMISED && (h->earlier || sender_is_earlier))
		m->ver2 = 0;
	if (m->type == XBD_T_PROMISED && !h->sim->opt.ranges)
		m->ver2 &= ~(uint64_t)XBD_PROMISED_RANGES;
	if (m->type == XBD_T_REPAIR && m->count > 1 && h->earlier)
		return false;
	if (m->type == XBD_T_REPAIR && m->flags & (XBD_F_COPIED | XBD_F_MORE) && h->earlier)
		return false;
	if (m->type == XBD_T_LEASED && !m->flags && (h->earlier || sender_is_earlier))
		m->ver2 = 0;
	if (m->type == XBD_T_LEASE && h->earlier)
		m->ver2 = 0;
	if (m->type == XBD_T_WRITE && h->earlier)
		m->commit = 0;
	if (m->type == XBD_T_INFO_R && sender_is_earlier)
		m->shard = 0; /* it says nothing of shards */
	return !h->earlier || m->type < XBD_T_LEASES;
}
