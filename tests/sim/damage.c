/* SPDX-License-Identifier: BSD-2-Clause */
/* Which damaged copies the stores have reported to each host. */
#include "damage.h"

#include "base/bits.h"
#include "base/minmax.h"
#include "snapshots.h"

/* Owners wait 5 s for a replica that may have a good copy, readers 3 s. Clocks drift by 10 %. */
#define OWNER_WAIT_NS  (4500 * MS)
#define READER_WAIT_NS (2700 * MS)

struct damage {
	struct damage *next;
	const struct host *host;
	uint32_t gen, block;
	unsigned shard;
	bool is_of_snapshot;
	uint8_t nodes;
	uint64_t reported_at;
};

static void note_block(struct host *h, const struct xbd_msg *m, unsigned shard, uint32_t block)
{
	struct sim *s = h->sim;
	bool is_of_snapshot = view_is_reply(&m->h);
	struct damage *d = s->damage;

	while (d && (d->host != h || d->gen != h->gen || d->shard != shard || d->block != block ||
		     d->is_of_snapshot != is_of_snapshot))
		d = d->next;
	if (!d) {
		d = arena_get(&s->arena, sizeof(*d));
		*d = (struct damage){s->damage, h, h->gen, block, shard, is_of_snapshot, 0, 0};
		s->damage = d;
	}
	d->nodes |= (uint8_t)(1u << m->from);
	d->reported_at = s->now;
}

void damage_note(struct host *h, const struct xbd_msg *m)
{
	struct sim *s = h->sim;
	int shard;

	if (!(m->h.flags & XBD_F_BAD) || (m->h.type != XBD_T_DATA && m->h.type != XBD_T_LEASED))
		return;
	/* A real store also reports a block that it could not read. */
	if (!s->total.corruptions && !s->total.losses &&
	    !(s->opt.real_store && (s->opt.eio || s->opt.fail_ms)))
		sim_fail(s, "node %u reports damage, and no disk was damaged", m->from);
	shard = sim_shard_index(s, m->h.shard);
	for (uint32_t i = 0; shard >= 0 && i < (m->h.type == XBD_T_DATA ? m->h.count : 1u); i++)
		note_block(h, m, (unsigned)shard, m->h.block + i);
}

/* It was reported during the request: by all replicas, or the others were waited for in vain. */
static bool is_fatal(const struct damage *d, const struct host *h, uint64_t since)
{
	const struct sim *s = h->sim;
	bool is_destroyed = destroy_has_hit(s, s->shard_base[d->shard] + d->block - s->first_block);

	if (d->host != h || d->gen != h->gen || d->reported_at < since)
		return false;
	if (count_bits(d->nodes) >= s->opt.n - (s->opt.move_ms != 0))
		return true;
	if (is_destroyed &&
	    d->is_of_snapshot) /* a reader waits only once for a store to be whole */
		return true;
	return s->now - since >= (d->is_of_snapshot ? READER_WAIT_NS : OWNER_WAIT_NS) &&
	       (!s->liveness || since <= max_u64(s->liveness_at, s->hung_until) || is_destroyed);
}

bool damage_explains(const struct host *h, uint64_t since, uint32_t block, uint32_t count)
{
	const struct sim *s = h->sim;

	for (const struct damage *d = s->damage; d; d = d->next)
		if (d->block < XBD_BOOK_AT && is_fatal(d, h, since) &&
		    s->shard_base[d->shard] + d->block - s->first_block - block < count)
			return true;
	return false;
}

bool damage_explains_book(const struct host *h, uint64_t since)
{
	for (const struct damage *d = h->sim->damage; d; d = d->next)
		if (d->block - XBD_BOOK_AT < XBD_BOOK_BLOCKS && is_fatal(d, h, since))
			return true;
	return false;
}
