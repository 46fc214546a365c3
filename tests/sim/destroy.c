/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Blocks lose all their copies, live or in history. Only reads of those blocks may fail, and the
 * checker accepts no other content for them. The cluster must converge before they are overwritten.
 */
#include "base/uuid.h"
#include "rstore.h"
#include "snapshots.h"

bool destroy_has_hit(const struct sim *s, uint32_t n)
{
	for (uint32_t i = 0; i < s->destroyed.n; i++)
		if (s->destroyed.block[i] == n)
			return true;
	return false;
}

bool destroy_note(struct sim *s, uint32_t n)
{
	if (!destroy_has_hit(s, n) && s->destroyed.n < DESTROYED_MAX)
		s->destroyed.block[s->destroyed.n++] = n;
	return destroy_has_hit(s, n);
}

uint32_t destroy_limit_read(const struct sim *s, uint32_t n, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (destroy_has_hit(s, n + i))
			return i ?: 1;
	return count;
}

static struct mblock *find_copy(const struct mdisk *d, unsigned shard, uint32_t block, uint64_t ver)
{
	struct mblock *b = mhistory_view(d, shard, block, ver);

	return b && b->ver == ver ? b : NULL;
}

static void rot_copy(struct mdisk *d, unsigned shard, uint32_t block,
		     const struct xbd_list_entry *e)
{
	struct mblock *b = find_copy(d, shard, block, e->ver);

	if (d->fd ? !rstore_rot_version(d, shard, block, e) : !b)
		return;
	if (b)
		b->rot = true;
	d->was_damaged = true;
	d->sim->total.corruptions++;
}

/* The version in any snapshot, also of a clone's parent, or the live one on any node. */
static struct xbd_list_entry pick_version(struct sim *s, unsigned *shard, uint32_t n)
{
	const struct mdisk *d = s->host[prng_below(&s->fault, s->opt.n)].disk;
	const struct mblock *b = mdisk_block(d, *shard, s->first_block + n - s->shard_base[*shard]);
	struct xbd_list_entry live = {.ver = b ? b->ver : 0, .crc = b ? b->crc : 0};

	if (!s->history)
		return live;
	FOR_SNAPSHOTS(s, snap)
	{
		unsigned k = *shard + (snap->is_of_parent ? SHARDS_MAX : 0);
		const struct xbd_list_entry *e = cuts_find_entry(s, k, snap->cut[*shard], n);

		if (e && e->crc && prng_percent(&s->fault, 40)) {
			*shard = k;
			return *e;
		}
	}
	return live;
}

/* The source of a move keeps the only good copies, and is down until it has been replaced. */
static bool spares_absent_source(struct sim *s)
{
	struct host *h = s->leaving ? &s->host[__builtin_ctz(s->leaving)] : NULL;

	if (!h || !s->history || !h->alive || !prng_percent(&s->fault, 60))
		return false;
	node_crash(h);
	sim_after(s, prng_range(&s->fault, 300, 3000) * MS, EV_BOOT, h->id, 0, 0, NULL);
	return true;
}

void destroy_fault(struct sim *s)
{
	bool spares_source = spares_absent_source(s);

	for (uint32_t tries = 0, hits = 0; tries < 32 && hits < 2; tries++) {
		uint32_t n = prng_below(&s->fault, s->opt.blocks);
		uint32_t spared = spares_source ? (uint32_t)__builtin_ctz(s->leaving)
						: prng_below(&s->fault, 4 * s->opt.n);
		unsigned shard = n >= s->chk.boundary;
		struct xbd_list_entry e = pick_version(s, &shard, n);

		if (!e.crc || !destroy_note(s, n))
			continue;
		TRACE(s, "destroy: block %u version %lx, but on node %u", n, (unsigned long)e.ver,
		      spared);
		hits++;
		s->total.destroyed++;
		for (uint32_t i = 0; i < s->opt.n; i++)
			if (i != spared)
				rot_copy(s->host[i].disk, shard,
					 s->first_block + n - s->shard_base[shard], &e);
	}
}

/* Damage that no store knows of does not count: a disk may cause it at any moment. */
static bool is_bad_elsewhere(const struct mdisk *d, unsigned shard, uint32_t block, uint64_t ver)
{
	unsigned copies = 0;

	for (uint32_t i = 0; i < d->sim->opt.n; i++) {
		const struct mdisk *other = d->sim->host[i].disk;
		const struct mblock *b = other == d ? NULL : find_copy(other, shard, block, ver);

		if (b && !b->bad)
			return false;
		copies += b != NULL;
	}
	return copies;
}

static void check_last_copy(struct mdisk *d, const struct snapshot *snap, uint32_t n, bool retires)
{
	struct sim *s = d->sim;
	unsigned shard = n >= s->chk.boundary;
	uint32_t block = s->first_block + n - s->shard_base[shard];
	const struct xbd_list_entry *e = cuts_find_entry(s, shard, snap->cut[shard], n);
	struct mblock *b = e ? mhistory_view(d, shard, block, snap->cut[shard]) : NULL;

	if (!b || b->ver != e->ver)
		return;
	b->is_last =
		(b->is_last || !retires) && !b->rot && is_bad_elsewhere(d, shard, block, b->ver);
	if (b->is_last && retires)
		sim_fail(s,
			 "invariant 23: node %u retires the last good copy of block %u of snapshot "
			 "%s",
			 d->host, n, snap->name);
}

static bool is_member(const struct xbd_state *st)
{
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++)
		if (uuid_equal(&st->rec.member[i], &st->store))
			return true;
	return false;
}

void destroy_check_state(struct mdisk *d, unsigned shard, const struct xbd_state *st)
{
	struct sim *s = d->sim;

	if (!s->history || s->blind || is_member(st) ||
	    (!st->retired && st->rec.bal == d->shard[shard].state.rec.bal))
		return;
	FOR_SNAPSHOTS(s, snap)
	for (uint32_t n = 0; snapshot_is_live(snap) && !snap->is_of_parent && n < s->opt.blocks;
	     n++)
		if ((n >= s->chk.boundary) == shard)
			check_last_copy(d, snap, n, st->retired);
}

/* The shadow of a real store misses damage to a write that was still in flight. */
static bool reports_damage(const struct host *h, unsigned shard, uint32_t block, uint64_t ver)
{
	uint32_t found = block;
	uint64_t held;

	return store_find_bad_block(h->store, h->sim->shard_id[shard], &found, &held) &&
	       found == block && held == ver;
}

bool destroy_explains(const struct sim *s, unsigned shard, uint32_t block, uint64_t ver)
{
	for (uint32_t i = 0; i < s->opt.n; i++) {
		const struct mblock *b = find_copy(s->host[i].disk, shard, block, ver);

		if (audit_is_member(s, i) && b && !b->rot && !b->bad &&
		    !reports_damage(&s->host[i], shard, block, ver))
			return false;
	}
	return destroy_has_hit(s, s->shard_base[shard] + block - s->first_block);
}

/* The shadow of a real store has no history. */
bool destroy_explains_history(const struct mdisk *d, unsigned shard)
{
	const struct sim *s = d->sim;

	for (uint32_t n = 0; n < s->opt.blocks; n++) {
		uint32_t block = s->first_block + n - s->shard_base[shard];
		const struct mblock *b = mdisk_block(d, shard, block);

		while (b && (b = b->older))
			if (b->bad && !destroy_explains(s, shard, block, b->ver))
				return false;
	}
	return s->destroyed.n;
}

const char *destroy_continue(struct host *owner)
{
	struct sim *s = owner->sim;

	if (!s->destroyed.n || s->destroyed.is_overwritten)
		return NULL;
	if (s->history && !commands_are_done(s))
		return "a command does not end";
	s->destroyed.is_overwritten = true;
	clients_overwrite(owner);
	return "destroyed blocks are not overwritten";
}
