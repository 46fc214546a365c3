/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * READ and LIST of a cut. As for live blocks, slots are not locked: a block is looked up again if
 * it does not verify, or if any slot was freed meanwhile. Its read counts only if it is still in
 * the same place.
 */
#include <string.h>

#include "engine/store/internal.h"

#define VIEWS_MAX 64u /* operations at a time; others wait, without holding up live ones */
#define TRIES_MAX 64u

struct view_io {
	struct disk_op io;
	struct view *view;
};

struct view {
	struct store_op *op;
	struct lookup lookup;
	uint32_t count, found; /* blocks; looked up so far */
	uint32_t tries, ios;
	uint16_t tag;	 /* of the cut */
	uint64_t open;	 /* bit per block: not verified yet */
	uint64_t failed; /* ... it was read alone from where `entry` says, and did not verify */
	uint64_t unread; /* ... because of an error */
	uint64_t passed; /* it has verified, but its slot may have been reused */
	uint64_t frees;	 /* slots.frees before the blocks were looked up */
	struct entry entry[XBD_REGION_BLOCKS];
	struct view_io io[XBD_OP_BLOCKS];
};

static void release(void *work)
{
	lookup_free(&((struct view *)work)->lookup);
}

static void finish(struct store *st, struct view *v, int err)
{
	st->counters.reads += !err && v->op->kind == STORE_READ;
	st_finish_op(st, v->op, err);
	st->history.views--;
	work_free(v);
}

static void look_up(struct store *st, struct view *v)
{
	uint32_t block = v->op->block + v->found, per = fmt_entries(st->super);

	if (!v->found)
		v->frees = st->slots.frees;
	v->lookup.block = block;
	v->lookup.count = min_u64(v->count - v->found, per - block % per);
	lookup_start(st, &v->lookup);
}

/* --- data --- */

static uint8_t *data_of(const struct view *v, uint32_t i)
{
	return v->op->buf + (size_t)i * FMT_PAGE;
}

static void give_block(struct view *v, uint32_t i, uint32_t flags)
{
	v->op->blocks[i] = (struct store_block){v->entry[i].ver, v->entry[i].crc, flags};
	if (flags)
		memset(data_of(v, i), 0, FMT_PAGE);
	v->open &= ~(1ull << i);
}

static void handle_read(struct disk_op *io)
{
	struct view_io *vio = container_of(io, struct view_io, io);
	struct view *v = vio->view;
	uint32_t first = (uint32_t)(vio - v->io), n = (uint32_t)(io->len / FMT_PAGE);
	struct store *st = io->owner;
	const uint64_t last_untagged = tag_last_untagged(st->super, &v->lookup.sh->page);

	XBD_ASSERT(st->ios && v->ios);
	st->ios--;
	for (uint32_t i = first; i < first + n; i++) {
		const struct entry *e = &v->entry[i];
		const struct tag_key k = {st->super->seed, v->op->shard, v->op->block + i, e->ver};

		if (st->read_only)
			parity_repair_read(st, e->slot & ~SLOT_BAD, e->ver, data_of(v, i));
		if (!io->res && tag_remove_and_verify(k, last_untagged, e->crc, data_of(v, i))) {
			if (v->frees == st->slots.frees || !STORE_RULE(W13_REUSED))
				give_block(v, i, 0);
			else
				v->passed |= 1ull << i;
			st->counters.blocks_read++;
		} else if (!io->res || n == 1) {
			v->failed |= 1ull << i;
			v->unread |= (uint64_t)(io->res != 0) << i;
		}
	}
	if (!--v->ios && v->open) {
		v->found = 0;
		v->tries++;
		look_up(st, v);
	} else if (!v->ios) {
		finish(st, v, 0);
	}
	history_run(st);
	st_deliver(st);
}

/* The first try reads neighbours together. */
static void read_blocks(struct store *st, struct view *v)
{
	v->failed = v->unread = v->passed = 0;
	for (uint32_t i = 0, n; i < v->count; i += n) {
		uint64_t slot = v->entry[i].slot & ~SLOT_BAD;

		n = 1;
		if (!(v->open >> i & 1))
			continue;
		if (!slot_is_real(slot) || v->tries > TRIES_MAX) {
			give_block(v, i,
				   slot_is_real(slot) ? XBD_F_BAD : table_flags(&v->entry[i]));
			continue;
		}
		while (!v->tries && i + n < v->count && v->entry[i + n].slot == slot + n)
			n++;
		v->io[i] = (struct view_io){.io = {.kind = DISK_READ,
						   .offset = slot_offset(st, slot),
						   .len = (uint64_t)n * FMT_PAGE,
						   .buf = data_of(v, i),
						   .done = handle_read,
						   .owner = st},
					    .view = v};
		v->ios++;
		st_submit_io(st, &v->io[i].io);
	}
	if (!v->ios)
		finish(st, v, 0);
}

/* `kept`: NULL if it is the live version. A block that is known as bad is no new finding. */
static void note_damage(struct store *st, struct view *v, uint32_t i, const struct fmt_kept *kept)
{
	const struct entry *e = &v->entry[i];
	struct shard *sh = v->lookup.sh;
	uint32_t block = v->op->block + i;
	struct store_finding f = {.kind = FINDING_DATA_UNREADABLE,
				  .shard = v->op->shard,
				  .at = block,
				  .ver = e->ver,
				  .want = e->crc};

	if (!(v->unread >> i & 1)) {
		f.kind = FINDING_DATA_DAMAGED;
		f.got = crc32c_block(f.shard, block, e->ver, data_of(v, i));
	}
	give_block(v, i, XBD_F_BAD);
	st->counters.blocks_bad++;
	if (e->slot & SLOT_BAD ||
	    !(kept ? table_mark_kept(st, sh, block, e) : table_mark(st, sh, block, true)))
		return;
	st_add_finding(st, &f);
	if (kept)
		cuts_set_damaged(st, sh->cuts, e->ver, kept->cut + 1);
}

/* --- where the blocks are --- */

static void take_entry(struct store *st, struct view *v, uint32_t i, const struct fmt_table *live)
{
	uint32_t block = v->op->block + i, in_page = block % fmt_entries(st->super);
	struct entry e = entry_get(st->super, live, in_page);
	const struct fmt_kept *k = NULL;
	bool same;

	if (e.ver > v->op->cut && block < XBD_BOOK_AT) {
		k = kept_find(&v->lookup.set, in_page, v->op->cut);
		e = k ? (struct entry){k->slot, k->crc, k->ver} : (struct entry){0};
	}
	same = slot_is_same(e.slot, v->entry[i].slot) && e.ver == v->entry[i].ver;
	v->entry[i] = e;
	if (same && v->passed >> i & 1)
		give_block(v, i, 0);
	if (same && v->failed >> i & 1)
		note_damage(st, v, i, k);
}

static void give_list(struct store *st, struct view *v)
{
	for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++) {
		const struct entry *e = &v->entry[i];

		v->op->list[i] = (struct xbd_list_entry){0};
		if (e->ver || e->slot)
			v->op->list[i] = (struct xbd_list_entry){e->ver, e->crc, table_flags(e)};
	}
	finish(st, v, 0);
}

static void handle_found(struct store *st, struct lookup *l, const struct fmt_table *live)
{
	struct view *v = container_of(l, struct view, lookup);
	const struct cut *cut = live ? cuts_find(l->sh, v->op->cut) : NULL;

	if (!cut || cut->tag != v->tag) {
		finish(st, v, live ? -ENODATA : l->err);
		return;
	}
	for (uint32_t end = v->found + l->count; v->found < end; v->found++)
		take_entry(st, v, v->found, live);
	if (v->found < v->count)
		look_up(st, v);
	else if (v->op->kind == STORE_LIST)
		give_list(st, v);
	else
		read_blocks(st, v);
}

static int check_args(const struct store *st, const struct store_op *op, const struct shard *sh)
{
	if (st->failed)
		return -XBD_EFAILED;
	if (!sh || !sh->held)
		return -XBD_ENOTFOUND;
	if (op->block >= XBD_BLOCKS_END ||
	    (op->kind == STORE_READ &&
	     (!op->count || op->count > XBD_OP_BLOCKS || op->count > XBD_BLOCKS_END - op->block)))
		return -EINVAL;
	return cuts_find(sh, op->cut) ? 0 : -ENODATA;
}

static void start(struct store *st, struct store_op *op)
{
	struct shard *sh = shard_find(st, op->shard);
	int err = check_args(st, op, sh);
	struct view *v = err ? NULL : work_alloc(st, sizeof(*v), release);

	if (!v) {
		st_finish_op(st, op, err ? err : -ENOMEM);
		return;
	}
	v->op = op;
	v->tag = cuts_find(sh, op->cut)->tag;
	v->count = op->kind == STORE_READ ? op->count
					  : min_u64(XBD_REGION_BLOCKS, XBD_BLOCKS_END - op->block);
	v->open = UINT64_MAX >> (64 - v->count);
	v->lookup = (struct lookup){.sh = sh, .cut = op->cut, .done = handle_found};
	st->history.views++;
	look_up(st, v);
}

void view_kick(struct store *st)
{
	while (st->history.waiting.first && st->history.views < VIEWS_MAX) {
		start(st, QUEUE_POP(&st->history.waiting));
		history_run(st);
	}
}

void view_op_submit(struct store *st, struct store_op *op)
{
	QUEUE_PUSH(&st->history.waiting, op);
	view_kick(st);
}
