/* SPDX-License-Identifier: BSD-2-Clause */
/* Damage to the disk of a real store: to contents of blocks, and to what it knows of them. */
#include <string.h>

#include "base/error.h"
#include "base/uuid.h"
#include "engine/store/tag.h"
#include "fdisk.h"
#include "ondisk.h"
#include "rstore.h"
#include "snapshots.h"

static bool holds_version(const struct mdisk *d, uint32_t page, unsigned shard, uint32_t block,
			  const struct mblock *b)
{
	const struct tag_key k = {d->sim->seed, d->sim->shard_id[shard], block, b->ver};
	const uint8_t *data = d->fd->page[page].now;

	return data && tag_verify(k, 0, b->crc, data);
}

/* The last page before `end` with this version of the block, or npages. */
static uint32_t find_version(const struct mdisk *d, unsigned shard, uint32_t block,
			     const struct mblock *b, uint32_t end)
{
	for (uint32_t p = end; b && p-- > 0;)
		if (holds_version(d, p, shard, block, b))
			return p;
	return d->fd->npages;
}

/*
 * The only such page, or npages. Blocks with the same content, such as zeroes, cannot be told
 * apart: damage to another one than was asked for could hit the last good copy.
 */
static uint32_t find_unique(const struct mdisk *d, unsigned shard, uint32_t block,
			    const struct mblock *b)
{
	uint32_t n = d->fd->npages, page = find_version(d, shard, block, b, n);

	return page != n && find_version(d, shard, block, b, page) == n ? page : n;
}

static uint32_t find_page(const struct mdisk *d, unsigned shard, uint32_t block, uint32_t end)
{
	return find_version(d, shard, block, mdisk_block(d, shard, block), end);
}

/* Which blocks has damage to the disk hit? */
void rstore_find_rot(struct mdisk *d)
{
	for (unsigned k = 0; k < d->sim->opt.shards; k++) {
		struct mshard *sh = &d->shard[k];

		for (uint32_t i = 0; i < sh->nregions * XBD_REGION_BLOCKS; i++) {
			struct mregion *r = sh->region[i / XBD_REGION_BLOCKS];
			struct mblock *b = r ? &r->b[i % XBD_REGION_BLOCKS] : NULL;

			if (b && b->crc && !b->unsure)
				b->rot = find_page(d, k, i, d->fd->npages) == d->fd->npages;
		}
	}
}

/* The last writes before a crash that went elsewhere look like writes that never ended: only those
 * of a store that has sealed its journal may, which a quiet one does soon if its disk works. */
static bool sealed(const struct mdisk *d, unsigned shard, uint32_t block)
{
	const struct mblock *b = mdisk_block(d, shard, block);
	const struct host *h = &d->sim->host[d->host];
	uint64_t since =
		h->paused_until > b->at ? h->paused_until : b->at; /* asleep it seals nothing */

	return h->rep && rstore_works(h->store) && since <= d->sim->now &&
	       d->sim->now - since >= 300 * MS;
}

bool rstore_rot(struct mdisk *d, unsigned shard, uint32_t block)
{
	uint32_t page = find_unique(d, shard, block, mdisk_block(d, shard, block));

	if (page == d->fd->npages)
		return false;
	if (sealed(d, shard, block) && prng_percent(&d->sim->fault, 50))
		fdisk_misplace(d->fd, page);
	else
		fdisk_rot(d->fd, page);
	return true;
}

/* The disk may lack the version that was asked for, while another block has equal content. */
static bool holds_other_block(const struct mdisk *d, uint32_t page, unsigned shard, uint32_t block)
{
	const struct sim *s = d->sim;

	for (uint32_t n = 0; n < s->opt.blocks; n++) {
		const unsigned k = n >= s->chk.boundary;
		const uint32_t other = s->first_block + n - s->shard_base[k];
		const struct mblock *b = mdisk_block(d, k, other);

		if ((k != shard % SHARDS_MAX || other != block) && b && b->crc &&
		    holds_version(d, page, k, other, b))
			return true;
	}
	return false;
}

bool rstore_rot_version(struct mdisk *d, unsigned shard, uint32_t block,
			const struct xbd_list_entry *e)
{
	const struct mblock b = {.ver = e->ver, .crc = e->crc};
	uint32_t page = find_unique(d, shard, block, &b);

	if (page == d->fd->npages || holds_other_block(d, page, shard, block))
		return false;
	fdisk_rot(d->fd, page);
	d->fd->page[page].hit = true; /* see rstore_damage() */
	return true;
}

/* Another page has the same data, so the atlas would miss damage, and allow the loss of the last
 * copy. */
static bool is_ambiguous(const struct mdisk *d, uint32_t page)
{
	const struct sim *s = d->sim;

	for (uint32_t n = 0; d->fd->page[page].now && n < s->opt.blocks; n++) {
		const unsigned shard = n >= s->chk.boundary;
		const uint32_t block = s->first_block + n - s->shard_base[shard];
		const struct mblock *b = mdisk_block(d, shard, block);

		if (b && b->crc && holds_version(d, page, shard, block, b))
			return find_unique(d, shard, block, b) != page;
	}
	return false;
}

/*
 * A bit in each of many pages: a store must mend that or see it, wherever it is. Two in one page of
 * the journal's tail cannot be told from a write that the crash tore, so no page is hit again
 * before the store has been open and mended it. Pages of tables may as well hold what was meant for
 * another place; in the journal's tail that would look like a write that never ended.
 */
void rstore_damage(struct mdisk *d)
{
	uint32_t hits = prng_range(&d->sim->fault, 1, 400), n = d->fd->npages;

	d->damaged = d->was_damaged = d->rot_unknown = true;
	while (hits--) {
		uint32_t page = prng_below(&d->sim->fault, n / 2);

		if (prng_percent(&d->sim->fault, 30)) /* superblock, shard pages, journal */
			page = prng_below(&d->sim->fault, 400);
		if (d->fd->page[page].hit || is_ambiguous(d, page))
			continue;
		if (ondisk_table(d->fd, page) && prng_percent(&d->sim->fault, 20))
			fdisk_misplace(d->fd, page);
		else
			fdisk_rot(d->fd, page);
		d->fd->page[page].hit = true;
	}
}

/* Its blocks are listed again; a shard that is gone may be created again, blank. */
static void forget_shard(struct mdisk *d, unsigned k)
{
	struct mshard *sh = &d->shard[k];

	TRACE(d->sim, "node %u: shard %u has lost its name", d->host, k);
	d->sim->total.erratic.demoted++;
	sh->used = false;
	sh->ncuts = 0;
	for (uint32_t r = 0; r < sh->nregions + MSTORE_BOOK_REGIONS; r++)
		for (uint32_t i = 0; sh->region[r] && i < XBD_REGION_BLOCKS; i++)
			sh->region[r]->b[i] = (struct mblock){.unsure = true};
	d->rolled[k] = 0;
	d->sim->host[d->host].old = NULL;
	audit_forget(d->sim, d->host);
}

static bool is_lost(const struct store *st, unsigned k, const struct xbd_uuid *uuid)
{
	const struct xbd_state *state = rstore_state(st, st->sim->shard_id[k]);
	const struct mdisk *d = st->disk;
	struct xbd_uuid was = uuid_xor(&d->uuid, &d->shard[k].state.alias), is;

	/* A stale superblock repeats a recovery, which has changed the UUID already. */
	if (!state && uuid_equal(uuid, erratic_has_lost_superblock(d) ? &was : &d->uuid))
		sim_fail(st->sim, "node %u: a shard is gone after a crash", d->host);
	if (!state)
		return true;
	is = uuid_xor(uuid, &state->alias);
	if (uuid_equal(&is, &was))
		return false;
	/* An interrupted JOIN may have renamed it too, but that changes both halves. */
	if (!d->damaged && memcmp(&is, &was, sizeof(is) / 2) == 0)
		sim_fail(st->sim, "node %u: a sound shard took a new name", d->host);
	if (d->damaged && state->synced)
		sim_fail(st->sim, "node %u: a shard is synced under a new name", d->host);
	return d->damaged;
}

void rstore_note_losses(struct store *st, const struct xbd_uuid *uuid)
{
	struct mdisk *d = st->disk;

	d->damaged |= erratic_has_struck(d);
	if (!d->damaged && !uuid_equal(uuid, &d->uuid))
		sim_fail(st->sim, "node %u: a sound store took a new name", d->host);
	for (unsigned k = 0; k < st->sim->opt.shards; k++)
		if (d->shard[k].used && is_lost(st, k, uuid))
			forget_shard(d, k);
	for (unsigned k = 0; k < st->sim->opt.shards; k++) { /* the others keep their names */
		struct xbd_uuid name = uuid_xor(&d->uuid, &d->shard[k].state.alias);

		d->shard[k].state.alias = uuid_xor(&name, uuid);
	}
	d->uuid = *uuid;
	if (d->damaged)
		rstore_find_rot(d);
	d->damaged = false;
	for (uint32_t i = 0; i < d->fd->npages; i++)
		d->fd->page[i].hit = false;
}

void rstore_trace_findings(struct store *st)
{
	struct store_finding f;
	char text[200];

	while (real_store_take_finding(st->real, &f)) {
		/* An earlier opening by the space map has not read that page. */
		st->disk->damaged |= f.kind == FINDING_TABLE_LOST && st->disk->was_damaged;
		store_finding_text(&f, text, sizeof(text));
		TRACE(st->sim, "node %u: %s", st->host->id, text);
	}
}

void rstore_restart(struct host *h, uint64_t delay)
{
	sim_after(h->sim, delay, EV_DISK, h->id, h->gen, RSTORE_RESTART, h->store);
}

void rstore_reopen_if_failed(struct host *h)
{
	struct store_info info;
	bool is_corrupt;

	if (!h->rep || !h->disk->was_damaged || h->disk->damaged || rstore_works(h->store))
		return;
	real_store_info(h->store->real, &info);
	is_corrupt = info.fail_error == -XBD_ECORRUPT;
	if (!is_corrupt && !erratic_has_struck(h->disk))
		return;
	rstore_trace_findings(h->store);
	TRACE(h->sim, "node %u: out of service: %s", h->id, real_store_error_text(h->store->real));
	h->disk->damaged = true;
	sim_after(h->sim, 50 * MS, EV_DISK, h->id, h->gen,
		  is_corrupt ? RSTORE_CHECK : RSTORE_RESTART, h->store);
}

void rstore_note_refusal(struct store *st, int err)
{
	const struct mdisk *d = st->disk;
	bool is_beyond_repair = d->fd->erratic ? !erratic_find_super(d->fd) : d->damaged;

	if (erratic_has_struck_lately(d)) {
		rstore_restart(st->host, 0);
		return;
	}
	if (!d->failed && !is_beyond_repair)
		sim_fail(st->sim, "node %u: store does not open: %d, %s", d->host, err,
			 real_store_error_text(st->real));
	if (d->fd->erratic && is_beyond_repair) {
		st->sim->total.erratic.replaced++;
		cuts_note_loss(st->sim, d->host);
	}
	sim_after(st->sim, 0, EV_DISK, d->host, st->gen, RSTORE_REFUSED, st);
}
