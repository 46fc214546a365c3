/* SPDX-License-Identifier: BSD-2-Clause */
#include "rstore.h"

#include "base/assert.h"
#include "base/error.h"
#include "direct.h"
#include "fdisk.h"
#include "invariants.h"
#include "engine/store/repair_run.h"

#define DISK_BYTES	   (11u << 20)
#define HISTORY_DISK_BYTES (16u << 20)

/* The real store under its changed names (rename.h). */
struct rstore *real_store_new(struct disk *disk);
void real_store_free(struct rstore *st);
void real_store_format(struct rstore *st, const struct store_format_args *args,
		       void (*done)(void *ctx, int err), void *ctx);
void real_store_open(struct rstore *st, void (*done)(void *ctx, int err), void *ctx);
void real_store_kick(struct rstore *st);
const struct xbd_state *real_store_state(const struct rstore *st, uint32_t shard);
bool real_store_find_bad_block(struct rstore *st, uint32_t shard, uint32_t *block, uint64_t *ver);
void real_store_set_table_cache(struct rstore *st, uint64_t bytes, uint32_t deltas);
void real_store_force_spacemap(struct rstore *st);
void real_store_check_tables(struct rstore *st);
uint64_t real_store_free_space(const struct rstore *st);

/* An operation between the replica and the store: what it did is noted in the shadow. */
struct wop {
	struct store_op op;
	struct store_op *orig; /* NULL: one of the shadow's own listings */
	struct store *st;
	struct wop *prev, *next;
	struct xbd_state state;
	struct xbd_list_entry list[XBD_REGION_BLOCKS];
};

struct boot {
	struct store *st;
	void (*ready)(struct host *h);
	uint32_t lists, gen;
	struct wop *head;
	void *free_wops;
};

static struct boot *boot_of(const struct store *st)
{
	return st->boot;
}

static struct wop *wop_get(struct store *st, struct store_op *op)
{
	struct boot *b = boot_of(st);
	struct wop *w = b->free_wops;

	if (w)
		b->free_wops = w->next;
	else
		w = arena_get(&st->sim->arena, sizeof(*w));
	w->orig = op;
	w->st = st;
	w->prev = NULL;
	w->next = b->head;
	if (b->head)
		b->head->prev = w;
	b->head = w;
	return w;
}

static void wop_put(struct wop *w)
{
	struct boot *b = boot_of(w->st);

	if (w->prev)
		w->prev->next = w->next;
	else
		b->head = w->next;
	if (w->next)
		w->next->prev = w->prev;
	w->next = b->free_wops;
	b->free_wops = w;
}

static void shadow_set(struct mdisk *d, unsigned k, struct mblock *b, const struct store_op *op,
		       uint32_t i)
{
	bool zero = op->kind == STORE_ZERO || (op->kind == STORE_REPAIR && op->flags);

	audit_touch(d->sim, k, op->block + i);
	b->at = d->sim->now;
	b->ver = op->ver;
	b->crc = zero ? 0 : op->crc[i];
	b->bad = op->flags & STORE_F_BAD;
	b->rot = b->unsure = false;
	b->is_repaired = op->kind == STORE_REPAIR;
}

static void shadow_blocks(struct mdisk *d, unsigned k, const struct store_op *op)
{
	for (uint32_t i = 0; i < op->count; i++) {
		struct mblock *b = mdisk_block_make(d, k, op->block + i);

		if (!b || (op->kind != STORE_REPAIR && b->ver >= op->ver))
			continue;
		if (op->kind == STORE_REPAIR)
			invariants_repair(d, k, op->block + i, op->ver);
		else
			invariants_write(d, k, op->block + i, op->ver);
		shadow_set(d, k, b, op, i);
	}
}

/*
 * An erratic disk may lose a write that its store notes. Nothing relies yet on a repair, or on a
 * write of an epoch in which the store is not synced.
 */
static bool may_revert(const struct mdisk *d, unsigned k, uint32_t block)
{
	const struct mblock *b = mdisk_block(d, k, block);

	if (b->is_repaired || XBD_VER_EPOCH(b->ver) > d->shard[k].state.synced)
		return erratic_has_struck(d);
	return erratic_has_noted(d, k, block, b->ver);
}

static void shadow_list(struct mdisk *d, unsigned k, const struct store_op *op)
{
	for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++) {
		const struct xbd_list_entry *e = &op->list[i];
		struct mblock *b = mdisk_block_make(d, k, op->block + i);

		if (!b)
			continue;
		if (b->ver != e->ver && !b->unsure && d->shard[k].kept &&
		    !may_revert(d, k, op->block + i))
			sim_fail(d->sim, "node %u: block %u: %lx was acknowledged, %lx is held",
				 d->host, op->block + i, (unsigned long)b->ver,
				 (unsigned long)e->ver);
		if (b->ver != e->ver)
			b->rot = false;
		b->ver = e->ver;
		b->crc = e->crc;
		b->bad = e->flags & XBD_F_BAD;
		b->unsure = false;
		audit_touch(d->sim, k, op->block + i);
	}
}

/* All blocks of the shard: gone, or maybe. */
static void shadow_drop(struct mdisk *d, unsigned k, bool unsure)
{
	struct mshard *sh = &d->shard[k];

	for (uint32_t r = 0; r < sh->nregions + MSTORE_BOOK_REGIONS; r++)
		for (uint32_t i = 0; sh->region[r] && i < XBD_REGION_BLOCKS; i++)
			if (unsure)
				sh->region[r]->b[i].unsure = true;
			else
				sh->region[r]->b[i] = (struct mblock){0};
}

/* What became of the operation is not known: a crash, or a disk that failed. */
static void make_unsure(const struct wop *w, struct mdisk *d)
{
	int k = sim_shard_index(w->st->sim, w->op.shard);

	if (w->op.kind == STORE_DROP && k >= 0)
		shadow_drop(d, (unsigned)k, true);
	if (w->op.kind != STORE_WRITE && w->op.kind != STORE_ZERO && w->op.kind != STORE_REPAIR)
		return;
	for (uint32_t i = 0; k >= 0 && i < w->op.count; i++) {
		struct mblock *b = mdisk_block_make(d, (unsigned)k, w->op.block + i);

		if (b)
			b->unsure = true;
	}
}

/* The shadow learns what a completed operation did. */
static void shadow(struct wop *w)
{
	struct store *st = w->st;
	int k = sim_shard_index(st->sim, w->op.shard);

	if (w->op.res == -XBD_EFAILED)
		make_unsure(w, st->disk);
	if (w->op.res || k < 0)
		return;
	if (w->op.kind == STORE_DROP)
		shadow_drop(st->disk, (unsigned)k, false);
	if (w->op.kind == STORE_STATE || w->op.kind == STORE_DROP) {
		mdisk_set_state(st->disk, (unsigned)k, &w->state);
	} else if (w->op.kind == STORE_WRITE || w->op.kind == STORE_ZERO ||
		   w->op.kind == STORE_REPAIR) {
		for (uint32_t i = 0; i < (store_op_is_run(&w->op) ? w->op.count : 1u); i++) {
			const struct store_op one = store_op_of_block(&w->op, i);

			shadow_blocks(st->disk, (unsigned)k, &one);
		}
	} else if (w->op.kind == STORE_LIST && !w->orig) {
		shadow_list(st->disk, (unsigned)k, &w->op);
	}
	if (w->op.kind == STORE_CUT || w->op.kind == STORE_KEEP || w->op.kind == STORE_REPAIR ||
	    w->op.kind == STORE_DROP)
		rstore_learn_cuts(st, (unsigned)k);
}

static void is_ready(struct store *st)
{
	struct boot *b = boot_of(st);

	if (--b->lists || !st->host->alive || st->host->gen != st->gen)
		return;
	if (st->disk->rot_unknown) /* only now the shadow knows every version that it holds */
		rstore_find_rot(st->disk);
	st->disk->rot_unknown = false;
	b->ready(st->host);
}

static void op_done(struct store_op *op)
{
	struct wop *w = (struct wop *)op;
	struct store_op *orig = w->orig;
	struct store *st = w->st;

	shadow(w);
	if (st->sim->trace)
		store_trace(st->sim, st->host->id, &w->op, &w->state);
	if (orig) {
		orig->res = op->res;
		orig->count = op->count;
		orig->expect = op->expect;
		orig->more = op->more;
	}
	wop_put(w);
	if (orig)
		orig->done(orig);
	else
		is_ready(st);
}

void rstore_submit(struct store *st, struct store_op *op)
{
	struct wop *w = wop_get(st, op);

	w->op = *op;
	w->op.done = op_done;
	if (op->kind == STORE_STATE || op->kind == STORE_DROP)
		w->state = *op->state;
	real_store_submit(st->real, &w->op);
}

void rstore_kick(struct store *st)
{
	real_store_kick(st->real);
	rstore_reopen_if_failed(st->host);
}

void rstore_idle(struct sim *s)
{
	for (unsigned i = 0; i < NODES_MAX; i++)
		for (unsigned k = 0; k < 8 && s->host[i].rep && s->host[i].store->real; k++)
			rstore_kick(s->host[i].store);
}

bool rstore_find_bad_block(struct store *st, uint32_t shard, uint32_t *block, uint64_t *ver)
{
	return real_store_find_bad_block(st->real, shard, block, ver);
}

uint64_t rstore_free_space(const struct store *st)
{
	return real_store_free_space(st->real);
}

uint64_t rstore_count_slots(const struct store *st)
{
	struct store_info info;

	real_store_info(st->real, &info);
	return info.slots;
}

const struct xbd_state *rstore_state(const struct store *st, uint32_t shard)
{
	return real_store_state(st->real, shard);
}

static void list_regions(struct store *st, unsigned k)
{
	struct mshard *sh = &st->disk->shard[k];

	for (uint32_t r = 0; r < sh->nregions + MSTORE_BOOK_REGIONS; r++) {
		struct wop *w;

		if (!sh->region[r])
			continue;
		w = wop_get(st, NULL);
		w->op = (struct store_op){.kind = STORE_LIST,
					  .count = XBD_REGION_BLOCKS,
					  .shard = st->sim->shard_id[k],
					  .block = mshard_region_start(sh, r),
					  .list = w->list,
					  .done = op_done};
		boot_of(st)->lists++;
		real_store_submit(st->real, &w->op);
	}
}

static void opened(void *ctx, int err)
{
	struct store *st = ctx;
	struct boot *b = boot_of(st);
	struct store_info info;

	rstore_trace_findings(st);
	if (err) {
		rstore_note_refusal(st, err);
		return;
	}
	real_store_info(st->real, &info);
	if (info.boot <= st->disk->boot && !erratic_has_lost_superblock(st->disk))
		sim_fail(st->sim, "node %u: boot counter %lu after %lu", st->host->id,
			 (unsigned long)info.boot, (unsigned long)st->disk->boot);
	st->disk->boot = info.boot;
	st->disk->crash_boot = info.crash_boot;
	rstore_note_losses(st, &info.uuid);
	b->lists = 1;
	for (unsigned k = 0; k < st->sim->opt.shards; k++) {
		const struct xbd_state *state = real_store_state(st->real, st->sim->shard_id[k]);

		audit_touch_all(st->sim, k);
		if (!state)
			continue;
		st->disk->shard[k].kept = st->disk->shard[k].used;
		mdisk_set_state(st->disk, k, state);
		list_regions(st, k);
		st->disk->shard[k].ncuts = 0; /* all views are compared again */
		rstore_learn_cuts(st, k);
	}
	is_ready(st);
	host_touch(st->host);
}

/* Most nodes have memory for a few table pages only. */
static void open_store(struct store *st)
{
	uint64_t pages = (st->sim->seed + st->host->id) % 9;

	st->real = real_store_new(&st->disk->fd->disk);
	XBD_ASSERT(st->real);
	if (pages >= 2)
		real_store_set_table_cache(st->real, pages * FD_PAGE, 16);
	if (pages >= 6)
		real_store_force_spacemap(st->real);
	if (st->disk->fd->needs_check)
		real_store_check_tables(st->real);
	st->disk->fd->needs_check = false;
	directs_share(st);
	real_store_open(st->real, opened, st);
}

static void formatted(void *ctx, int err)
{
	struct store *st = ctx;

	if (err)
		sim_fail(st->sim, "store does not format: %d, %s", err,
			 real_store_error_text(st->real));
	st->disk->formatted = true;
	erratic_init(st->disk->fd);
	sim_after(st->sim, 0, EV_DISK, st->host->id, st->gen, RSTORE_OPEN, st);
}

void rstore_boot(struct store *st, void (*ready)(struct host *h))
{
	struct mdisk *d = st->disk;
	struct sim *s = st->sim;
	struct store_format_args args = {
		.uuid = d->uuid, .shards_max = 4, .journal_bytes = 40 * FD_PAGE, .seed = s->seed};

	st->boot = arena_zero(&s->arena, sizeof(*st->boot));
	*st->boot = (struct boot){.st = st, .ready = ready};
	if (!d->fd) {
		args.journal_bytes = (20 + prng_below(&s->fault, 100)) * FD_PAGE;
		/* every other node has a store with long slot numbers, as on a large disk */
		if ((s->seed + st->host->id) % 2)
			args.slots_before = (1ull << 32) - 8 * (s->seed % 16);
		/* shards beyond the first then have mapped extents */
		if (s->opt.shards > 1 && (s->seed / 2 + st->host->id) % 2)
			args.extents = 1;
		d->fd = fdisk_new(s, d->host, s->history ? HISTORY_DISK_BYTES : DISK_BYTES,
				  s->opt.cache);
		d->fd->disk.cheap_flush = (s->seed / 4 + st->host->id) % 2;
	}
	if (d->formatted) {
		open_store(st);
		return;
	}
	st->real = real_store_new(&d->fd->disk);
	XBD_ASSERT(st->real);
	real_store_format(st->real, &args, formatted, st);
}

struct mdisk *rstore_copy(const struct store *st)
{
	struct mdisk *d = mdisk_copy(st->disk);

	d->fd = fdisk_copy(st->disk->fd);
	d->formatted = true;
	for (const struct wop *w = boot_of(st)->head; w; w = w->next)
		make_unsure(w, d);
	return d;
}

void rstore_crash(struct store *st)
{
	for (struct wop *w = boot_of(st)->head; w; w = w->next)
		make_unsure(w, st->disk);
	directs_withdraw(st->host);
	fdisk_crash(st->disk->fd, prng_percent(&st->sim->fault, 70));
	erratic_crash(st->disk->fd);
	real_store_free(st->real);
	st->real = NULL;
}

void rstore_event(struct sim *s, const struct event *ev)
{
	struct host *h = &s->host[ev->host];
	struct store *st = ev->ptr;

	if (ev->arg == RSTORE_COMPLETE) {
		struct fdop *f = ev->ptr;

		if (f->op && host_asleep(h, ev))
			return;
		fdisk_event(s, ev);
		rstore_reopen_if_failed(h);
		host_touch(h);
	} else if (h->alive && h->gen == ev->gen && ev->arg == RSTORE_OPEN) {
		real_store_free(st->real);
		open_store(st);
	} else if (h->alive && h->gen == ev->gen) {
		bool gone = ev->arg == RSTORE_REFUSED && h->disk->damaged && !h->disk->failed;

		h->disk->fd->needs_check = ev->arg == RSTORE_CHECK;
		node_crash(h);
		if (gone) /* beyond repair: replaced */
			h->disk = mdisk_new(s, h->id);
		sim_after(s, 20 * MS, EV_BOOT, h->id, 0, 0, NULL);
	}
}

void rstore_cleanup(struct sim *s)
{
	for (unsigned i = 0; i < NODES_MAX; i++)
		if (s->host[i].store && s->host[i].store->real)
			real_store_free(s->host[i].store->real);
	directs_free(s);
}

bool rstore_works(const struct store *st)
{
	struct store_info info;

	real_store_info(st->real, &info);
	return !info.failed && !st->disk->failed;
}
