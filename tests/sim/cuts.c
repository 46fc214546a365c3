/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Invariant 20: all stores that are ever whole for a cut have the same view. Invariant 21: a
 * snapshot enters the book when W stores are whole, and only a lost disk lowers their number.
 */
#include <string.h>

#include "base/minmax.h"
#include "rstore.h"
#include "snapshots.h"

/* A cut for which some store has been whole. */
struct cut {
	struct cut *next;
	uint64_t ver;
	unsigned shard;
	uint8_t sealed;	 /* nodes (bits) that were whole at any time ... */
	uint8_t whole;	 /* ... and are now */
	unsigned copies; /* that it must have ... */
	unsigned lost;	 /* ... but for so many */
	bool *is_known;
	struct xbd_list_entry *view; /* by block that clients touch */
};

struct cuts {
	struct cut *first;
	char text[120];
};

#define FOR_KNOWN_CUTS(s, c) for (struct cut *c = (s)->history->cuts->first; c; c = c->next)

void cuts_init(struct sim *s)
{
	s->history->cuts = arena_zero(&s->arena, sizeof(struct cuts));
}

static struct cut *find_cut(const struct sim *s, unsigned shard, uint64_t ver)
{
	FOR_KNOWN_CUTS(s, c)
	if (c->ver == ver && c->shard == shard)
		return c;
	return NULL;
}

/* Of the fewest members that the volume has at any time. */
static unsigned count_majority(const struct sim *s)
{
	return (s->opt.n - (s->opt.move_ms || (s->play && s->opt.n > 3))) / 2 + 1;
}

static struct cut *add_cut(struct sim *s, unsigned shard, uint64_t ver)
{
	struct cut *c = arena_get(&s->arena, sizeof(*c));

	*c = (struct cut){.next = s->history->cuts->first,
			  .ver = ver,
			  .shard = shard,
			  .is_known = arena_zero(&s->arena, s->opt.blocks * sizeof(bool)),
			  .view = arena_get(&s->arena, s->opt.blocks * sizeof(*c->view))};
	return s->history->cuts->first = c;
}

static uint32_t block_in_shard(const struct sim *s, unsigned shard, uint32_t n)
{
	return s->first_block + n - s->shard_base[shard];
}

static void compare_entry(struct mdisk *d, struct cut *c, uint32_t block,
			  const struct xbd_list_entry *e)
{
	struct sim *s = d->sim;
	uint32_t n = s->shard_base[c->shard] + block - s->first_block;

	if (n >= s->opt.blocks || (n >= s->chk.boundary) != c->shard % SHARDS_MAX)
		return;
	if (c->is_known[n] && c->view[n].ver != e->ver && !s->blind)
		sim_fail(s,
			 "invariant 20: node %u is whole for cut %lx of shard %u with version %lx "
			 "of block %u, another was with %lx",
			 d->host, (unsigned long)c->ver, c->shard, (unsigned long)e->ver, n,
			 (unsigned long)c->view[n].ver);
	if (!c->is_known[n])
		c->view[n] = *e;
	c->is_known[n] = true;
}

/*
 * A disk has damaged a block, the other copy is on a store that is not synced, and a snapshot is
 * taken. The owner has then given a placeholder to an intact store. History is filled after the
 * live data, so a write may replace the good copy before its store has the cut.
 */
static void note_lost_block(struct mdisk *d, const struct cut *c, uint32_t block,
			    const struct xbd_list_entry *e)
{
	struct sim *s = d->sim;
	bool is_placeholder = e->flags & XBD_F_BAD && e->ver && !e->crc;

	if (is_placeholder && s->opt.erratic && !erratic_has_struck(d) && s->members & ~c->sealed &&
	    !s->destroyed.is_overwritten)
		(void)destroy_note(s, s->shard_base[c->shard] + block - s->first_block);
}

void cuts_note_view(struct mdisk *d, unsigned shard, uint64_t cut, uint32_t block,
		    const struct xbd_list_entry *e)
{
	struct cut *c = find_cut(d->sim, shard, cut);

	compare_entry(d, c, block, e);
	note_lost_block(d, c, block, e);
}

static void compare_model(struct mdisk *d, struct cut *c, uint32_t block, uint32_t count)
{
	for (uint32_t i = block; i < block + count && i < XBD_BOOK_AT; i++) {
		const struct mblock *b = mhistory_view(d, c->shard, i, c->ver);

		compare_entry(
			d, c, i,
			&(struct xbd_list_entry){.ver = b ? b->ver : 0, .crc = b ? b->crc : 0});
	}
}

const struct xbd_list_entry *cuts_find_entry(const struct sim *s, unsigned shard, uint64_t cut,
					     uint32_t block)
{
	const struct cut *c = find_cut(s, shard, cut);

	return c && c->is_known[block] ? &c->view[block] : NULL;
}

static bool is_whole(const struct mshard *sh, uint64_t ver)
{
	const struct xbd_cut *cut = sh->used ? mhistory_find_cut(sh, ver) : NULL;

	return cut && cut->flags & XBD_CUT_F_WHOLE;
}

static void check_copies(struct sim *s, const struct cut *c, uint8_t node)
{
	FOR_SNAPSHOTS(s, snap)
	if (snapshot_is_live(snap) && c->shard < SHARDS_MAX && snap->cut[c->shard] == c->ver &&
	    !s->blind && (unsigned)__builtin_popcount(c->whole) + c->lost < c->copies)
		sim_fail(s,
			 "invariant 21: without node %u, shard %u of snapshot %s is whole on %d "
			 "stores; %u were lost",
			 node, c->shard, snap->name, __builtin_popcount(c->whole), c->lost);
}

static void note_seal(struct mdisk *d, struct cut *c)
{
	struct sim *s = d->sim;
	unsigned k = c->shard;

	if (!c->sealed)
		c->copies = (uint32_t)min_u64(count_majority(s), d->shard[k].state.rec.w);
	c->sealed |= (uint8_t)(1u << d->host);
	c->whole |= (uint8_t)(1u << d->host);
	if (!d->fd)
		compare_model(d, c, block_in_shard(s, k, k ? s->chk.boundary : 0),
			      k ? s->opt.blocks - s->chk.boundary : s->chk.boundary);
}

void cuts_note_list(struct mdisk *d, unsigned shard)
{
	const struct mshard *sh = &d->shard[shard];
	struct sim *s = d->sim;

	if (!s->history)
		return;
	for (uint32_t i = 0; i < sh->ncuts; i++)
		if (sh->cut[i].flags & XBD_CUT_F_WHOLE && !find_cut(s, shard, sh->cut[i].ver))
			add_cut(s, shard, sh->cut[i].ver);
	FOR_KNOWN_CUTS(s, c)
	{
		if (c->shard != shard || is_whole(sh, c->ver) == (c->whole >> d->host & 1))
			continue;
		if (is_whole(sh, c->ver)) {
			note_seal(d, c);
			continue;
		}
		c->whole &= (uint8_t)~(1u << d->host);
		c->lost += erratic_has_struck(d);
		check_copies(s, c, d->host);
	}
}

void cuts_note_change(struct mdisk *d, unsigned shard, const struct store_op *op)
{
	bool writes = op->kind == STORE_WRITE || op->kind == STORE_ZERO;
	bool repairs = op->kind == STORE_REPAIR || op->kind == STORE_KEEP;

	if (!d->sim->history)
		return;
	if (repairs || op->kind == STORE_CUT || op->kind == STORE_DROP)
		cuts_note_list(d, shard);
	FOR_KNOWN_CUTS(d->sim, c)
	if (c->shard == shard && c->whole >> d->host & 1 &&
	    (repairs || (writes && op->ver <= c->ver)))
		compare_model(d, c, op->block, op->kind == STORE_KEEP ? 1 : op->count);
}

void cuts_note_write(struct sim *s, const struct store_op *op)
{
	const struct xbd_book_snapshot *rec = (const void *)op->buf;
	/* A write to a parent's book can arrive after its clone has become the volume. */
	unsigned first = sim_shard_index(s, op->shard) >= (int)SHARDS_MAX ? SHARDS_MAX : 0;

	if (!s->history || s->blind || op->kind != STORE_WRITE || op->block < XBD_BOOK_AT ||
	    rec->magic != XBD_BOOK_SNAPSHOT_MAGIC)
		return;
	for (unsigned k = 0; k < rec->nshards; k++) {
		const struct cut *c = find_cut(s, first + k, rec->cut[k]);

		if (!c || (unsigned)__builtin_popcount(c->sealed) + c->lost < c->copies)
			sim_fail(s,
				 "invariant 21: snapshot %s enters the book with shard %u whole on "
				 "%d stores",
				 rec->name, k, c ? __builtin_popcount(c->sealed) : 0);
	}
}

void cuts_freeze(struct sim *s)
{
	FOR_KNOWN_CUTS(s, c)
	c->shard += SHARDS_MAX;
}

/* Once all members are whole, earlier losses are made good. */
void cuts_audit(struct sim *s)
{
	if (!s->history || s->play || s->joining | s->adding | s->dropping)
		return;
	FOR_KNOWN_CUTS(s, c)
	{
		bool is_safe = c->shard < SHARDS_MAX && (c->whole & s->members) == s->members;

		for (unsigned i = 0; is_safe && i < s->opt.n; i++)
			is_safe = !(s->members >> i & 1) || atlas_whole(s->host[i].disk);
		if (!is_safe)
			continue;
		c->lost = 0;
		c->copies = count_majority(s);
	}
}

static const char *compare_with_book(struct host *owner, const struct host *node, unsigned k)
{
	const struct mshard *sh = &node->disk->shard[k];
	char *text = owner->sim->history->cuts->text;
	uint64_t cut = 0;

	for (uint32_t i = 0; (cut = ledger_next_cut(owner->ledger, k, cut)) || i < sh->ncuts; i++) {
		if (i < sh->ncuts && sh->cut[i].ver == cut && is_whole(sh, cut))
			continue;
		snprintf(text, sizeof(owner->sim->history->cuts->text),
			 "node %u, shard %u: the book has cut %lx, the store %lx with flags %x",
			 node->id, k, (unsigned long)cut,
			 i < sh->ncuts ? (unsigned long)sh->cut[i].ver : 0,
			 i < sh->ncuts ? sh->cut[i].flags : 0);
		return text;
	}
	if (!sh->ncuts && sh->nkept)
		return "a store without cuts keeps old versions";
	if (store_has_damaged_history(node->store, owner->sim->shard_id[k]) &&
	    !destroy_explains_history(node->disk, k))
		return "damage in a snapshot is not repaired";
	return NULL;
}

const char *cuts_converged(struct host *owner)
{
	struct sim *s = owner->sim;
	const char *why = NULL;

	for (unsigned k = 0; k < s->opt.shards; k++) {
		struct co_shard_status st;

		if (!co_shard_status(owner->co, k, &st) || st.lost_cuts)
			return "a snapshot is lost";
		for (unsigned i = 0; i < s->opt.n && !why; i++)
			if (audit_is_member(s, i))
				why = compare_with_book(owner, &s->host[i], k);
	}
	return why;
}

static bool has_rot(const struct sim *s, const struct mregion *r, uint32_t first)
{
	for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++)
		for (const struct mblock *b = &r->b[i]; b; b = b->older)
			if ((b->rot || b->bad) && !destroy_has_hit(s, first + i - s->first_block))
				return true;
	return false;
}

static bool has_damage(const struct sim *s, const struct mdisk *d)
{
	if (d->fd || s->history->is_clone)
		return d->was_damaged;
	for (unsigned k = 0; d->was_damaged && k < s->opt.shards; k++) {
		const struct mshard *sh = &d->shard[k];

		for (uint32_t r = 0; r < sh->nregions + MSTORE_BOOK_REGIONS; r++)
			if (sh->region[r] && has_rot(s, sh->region[r],
						     s->shard_base[k] + mshard_region_start(sh, r)))
				return true;
	}
	return false;
}

bool cuts_may_harm(const struct sim *s, uint8_t node)
{
	if (!s->history)
		return true;
	FOR_KNOWN_CUTS(s, c)
	if (c->whole && (c->whole >> node & 1 ? c->lost + 1 >= c->copies : c->lost))
		return false;
	for (unsigned i = 0; i < s->opt.n; i++)
		if (i != node && has_damage(s, s->host[i].disk))
			return false;
	return true;
}

void cuts_note_loss(struct sim *s, uint8_t node)
{
	if (!s->history)
		return;
	FOR_KNOWN_CUTS(s, c)
	{
		c->lost += c->whole >> node & 1;
		c->whole &= (uint8_t)~(1u << node);
	}
}

static bool rot_version(struct mdisk *d, const struct cut *c, uint32_t n)
{
	uint32_t block = block_in_shard(d->sim, c->shard, n);
	const struct mblock *live = mdisk_block(d, c->shard, block);
	struct mblock *b = mhistory_view(d, c->shard, block, c->ver);

	if (!c->is_known[n] || !c->view[n].crc || !live || live->unsure ||
	    (live->ver <= c->ver && c->shard < SHARDS_MAX))
		return false;
	if (d->fd)
		return rstore_rot_version(d, c->shard, block, &c->view[n]);
	if (b)
		b->rot = true;
	return b;
}

void cuts_rot(struct sim *s, uint8_t node)
{
	struct mdisk *d = s->host[node].disk;

	if (!s->history || s->opt.n < 3 || !cuts_may_harm(s, node))
		return;
	FOR_KNOWN_CUTS(s, c)
	for (uint32_t n = 0; c->whole >> node & 1 && n < s->opt.blocks; n++) {
		if (!prng_percent(&s->history->prng, 10) || !rot_version(d, c, n))
			continue;
		TRACE(s, "rot: node %u block %u in cut %lx", node, n, (unsigned long)c->ver);
		d->was_damaged = true;
		s->total.corruptions++;
		return;
	}
}
