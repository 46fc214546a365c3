/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * store_open: superblock, shard pages and table pages, then the journal (replay.c) and the check of
 * it all (rebuild.c). What cannot be read counts as damaged and is taken from the second copy.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/store/table/pages.h"

#define CRASHES_MAX 3u /* of an unverified store: its tables may be the cause */

static void read_super(struct store *st);
static void retry(struct store *st);

static void free_recovery(struct recover *r)
{
	tail_free(&r->replay.tail);
	slot_vec_free(&r->replay.damaged);
	free(r->salvage.named);
	r->salvage.named = NULL;
	free(r->before);
	r->before = NULL;
}

static void handle_upgraded(struct store *st, int err)
{
	if (err) {
		st_fail_call(st, err, "superblock write");
		return;
	}
	table_end_open(st);
	free_recovery(st->recover);
	if (!st->read_only) {
		memset(st->scratch[1], 0, SCRATCH_BYTES); /* for thin_space.c */
		checkpoint_plan_spread(st);
		st->checkpoint.wanted |= spacemap_plan(st) && !st_has_spacemap(st);
	}
	st_end_call(st, PHASE_OPEN, 0);
}

/* Without space for the journal the store can be read all the same. */
static void end_open(struct store *st, int err)
{
	XBD_ASSERT(st->phase == PHASE_OPENING && !st->ios);
	if (err && !is_no_space(err))
		st_fail_call(st, err, "provisioning write");
	else if (st->read_only)
		handle_upgraded(st, 0);
	else
		upgrade_format(st, handle_upgraded);
}

static void provision_tables(struct store *st, int err)
{
	if (err)
		end_open(st, err);
	else
		recover_provision_pool(st, end_open);
}

static void handle_stamps_added(struct store *st, int err)
{
	if (err)
		st_fail_call(st, err, "superblock write");
	else
		provision_tables(st, 0);
}

/* The journal is empty now, so a store of an older version can get its zone V. */
static void add_stamps(struct store *st, int err)
{
	if (err || !layout_add_stamps(st->super)) {
		provision_tables(st, err);
		return;
	}
	XBD_ASSERT(st->journal.written == st->super->ckpt_lsn);
	st->journal.ring = st->super->journal_blocks;
	super_write(st, handle_stamps_added);
}

static void handle_rebuilt(struct store *st, int err)
{
	if (err && st->recover->was_repair_refused && st->recover->before)
		retry(st);
	else if (err)
		st_fail_call(st, err,
			     err == -EIO ? "recovery: the disk cannot be read"
			     : is_no_space(err)
				     ? "recovery: the underlying storage is full: add space"
				     : "recovery");
	else if (st->read_only)
		end_open(st, 0);
	else
		journal_provision(st, add_stamps);
}

static void handle_replayed(struct store *st)
{
	rebuild_store(st, handle_rebuilt);
}

/* --- table pages --- */

static void replay(struct store *st)
{
	replay_journal(st, handle_replayed);
}

static void read_tables(struct store *st, int err)
{
	if (err) {
		st_fail_call(st, err, "superblock write");
	} else if (!st->read_only &&
		   (st->super->recovered == st->super->boot || st_has_spacemap(st))) {
		/* there is a recovery after all */
		st->super->recovered = st->super->spacemap.boot = 0;
		super_write(st, read_tables);
	} else {
		load_tables(st, replay);
	}
}

static void handle_summary(struct store *st, int err)
{
	st->recovery.summary = !err;
	if (!err && st_has_spacemap(st))
		spacemap_adopt(st);
	if (err)
		read_tables(st, 0);
	else
		rebuild_from_summary(st, handle_rebuilt);
}

/* --- by the space map --- */

void open_free_memory(struct store *st)
{
	history_free(st);
	claims_free_memory(st);
	shard_free_memory(st);
	table_free(st);
	slots_free_memory(st);
	journal_free_memory(st);
	stamps_free_memory(st);
	free(st->discards.marked);
	if (st->recover)
		free_recovery(st->recover);
}

/*
 * Begins again, and reads the tables. A slot that full storage cannot write has never had the
 * record's data: its former content was only similar, and needs no correction.
 */
static void retry(struct store *st)
{
	struct recover *r = st->recover;
	struct store *before = r->before;
	bool skips_repairs = r->was_repair_refused;

	XBD_ASSERT(before && !r->skips_repairs);
	r->before = NULL;
	open_free_memory(st);
	*st = *before;
	memset(r, 0, sizeof(*r));
	r->before = before;
	r->is_retry = true;
	r->skips_repairs = skips_repairs;
	read_super(st);
}

static void handle_resumed(struct store *st, int err)
{
	if (err)
		retry(st);
	else
		end_open(st, 0);
}

static void resume(struct store *st)
{
	resume_store(st, handle_resumed);
}

static void handle_spacemap(struct store *st, int err)
{
	if (err)
		retry(st);
	else
		replay_journal(st, resume);
}

static void use_spacemap(struct store *st)
{
	const struct recover *r = st->recover;

	st->unmerged = st->unverified = true;
	if (r->lost_pages || r->lost_cuts || extents_assign_all(st) == UINT32_MAX)
		retry(st);
	else
		spacemap_load(st, handle_spacemap);
}

static bool trusts_spacemap(const struct store *st)
{
	const struct fmt_super *sb = st->super;

	return sb->spacemap.boot && sb->spacemap.boot == sb->boot && st->recover->before &&
	       !st->recover->is_retry && sb->spacemap.crashes < CRASHES_MAX && st_has_stamps(st) &&
	       spacemap_has_stamps(st) && sb->spacemap.extents <= spacemap_max_extents(st) &&
	       !sb->unsealed && (sb->placed || !st->disk->thin) && !st->read_only &&
	       !st->check_tables && !st->recovery.grown && !st->tables->all_fit;
}

/* --- what follows the shard pages --- */

static void use_cuts(struct store *st, int err)
{
	if (err)
		st_fail_call(st, err, "tables");
	else if (st->recover->is_offline) /* what it seems to have lost must not be recorded */
		handle_rebuilt(st, -EIO);
	else if (!st_has_stamps(st) || doubt_is_pending(st))
		read_tables(st, 0);
	else if (st->recover->summary)
		summary_load(st, handle_summary);
	else if (st_has_spacemap(st))
		use_spacemap(st);
	else
		read_tables(st, 0);
}

static void use_shards(struct store *st, int err)
{
	if (err)
		use_cuts(st, err);
	else
		cut_list_load(st, use_cuts);
}

static void load_directory(struct store *st)
{
	table_load_directory(st, use_shards);
}

static void load_shards(struct store *st)
{
	shards_load(st, load_directory);
}

/* --- superblock --- */

static void handle_flushed(struct store *st, int err)
{
	if (err)
		st_fail_call(st, err, "flush");
	else
		stamps_load(st, load_shards);
}

static void handle_super_written(struct store *st, int err)
{
	if (err) {
		st_fail_call(st, err, "superblock write");
		return;
	}
	/* recovery frees and reuses slots on the strength of what it reads */
	if (st->disk->volatile_cache && !st->recovery.clean && !st->read_only &&
	    STORE_RULE(OPEN_FLUSH))
		st_start_step(st, DISK_FLUSH, 0, NULL, 0, handle_flushed);
	else
		stamps_load(st, load_shards);
}

/* All is tried even if there is no memory for some of it: so it is known how much is needed. */
static int alloc_all(struct store *st)
{
	int err = shard_alloc(st);

	err |= table_alloc(st, st_fail_tables);
	err |= slots_alloc(st);
	err |= discard_alloc(st);
	err |= journal_alloc(st);
	err |= stamps_alloc(st);
	return err ? -ENOMEM : 0;
}

/* How many copies are the same as copy `i`, itself included. */
static unsigned count_same(const struct recover *r, unsigned i)
{
	unsigned same = 0;

	for (unsigned k = 0; k < FMT_SUPER_COPIES; k++)
		same += r->super_valid[k] &&
			!memcmp(&r->super[i], &r->super[k], sizeof(r->super[i]));
	return same;
}

/* The newest superblock that two copies agree on. */
static int choose_super(struct store *st)
{
	struct recover *r = st->recover;
	const struct fmt_super *best = NULL;
	bool current[FMT_SUPER_COPIES];
	unsigned valid = 0;

	for (unsigned i = 0; i < FMT_SUPER_COPIES; i++) {
		const struct fmt_super *a = &r->super[i];

		if (!r->super_valid[i])
			continue;
		valid++;
		r->seq = max_u64(r->seq, a->seq);
		if (count_same(r, i) >= 2 && (!best || a->seq > best->seq))
			best = a;
	}
	if (!valid)
		return r->is_offline ? -EIO : -XBD_EFORMAT;
	if (!best)
		return r->is_offline ? -EIO : -XBD_ECORRUPT;
	for (unsigned i = 0; i < FMT_SUPER_COPIES; i++) {
		struct store_finding f = {FINDING_SUPER_COPY, 0, i};

		current[i] = r->super_valid[i] && !memcmp(best, &r->super[i], sizeof(*best));
		if (!r->super_valid[i])
			st_add_finding(st, &f);
	}
	r->is_offline = false;
	super_set_order(st, current);
	*st->super = *best;
	r->chosen = best->seq;
	st->super->seq = r->seq;
	return layout_check(st->super, st->disk->size);
}

/* Says why this is no store to open, as exactly as can be said. */
static void refuse_super(struct store *st, int err)
{
	const struct fmt_super *sb = st->super;
	unsigned long long disk = st->disk->size, made = sb->bytes;

	st_fail_call(st, err, "superblock");
	if (err == -XBD_EFORMAT && sb->magic == FMT_SUPER_MAGIC)
		st_set_error_text(
			st,
			"is a store of format %u; this version of xbd supports formats %u to %u",
			sb->version, FMT_VERSION, FMT_VERSION_LAST);
	else if (err == -XBD_ETOOSMALL)
		st_set_error_text(st,
				  "the store was formatted with %llu bytes, but only %llu exist: "
				  "the device shrank, or this is a partial copy",
				  made, disk);
	else if (err == -XBD_ECORRUPT)
		st_set_error_text(
			st,
			"no two of the four superblocks agree: the store is too damaged to open; "
			"see \"A damaged last copy\" in xbd(7)");
}

/* All copies were read. */
static void use_super(struct store *st)
{
	struct fmt_spacemap *map = &st->super->spacemap;
	int err = choose_super(st);

	if (err) {
		refuse_super(st, err);
		return;
	}
	/* No new slot is used before all copies of the superblock have the new size. */
	st->recovery.grown = st->read_only ? 0 : layout_grow(st->super, st->disk->size);
	err = alloc_all(st);
	if (err) {
		st_fail_call(st, err, "tables");
		st_set_error_text(
			st, "out of memory: the block tables of this store need up to %llu MiB",
			(unsigned long long)st->mem_bytes >> 20);
		return;
	}
	stamps_check_name(st->super);
	st->recovery.clean = st->super->clean;
	st->recover->summary = summary_take_name(st, st->recover->chosen) && !st->read_only &&
			       !st->check_tables && !st->recovery.grown && st_has_stamps(st);
	st->recovery.stopped = map->stopped && map->boot == st->super->boot;
	map->boot = trusts_spacemap(st) ? map->boot + 1 : 0;
	if (map->boot && !st->recovery.clean && !stamps_add_level(st->super))
		map->boot = 0;
	map->stopped = 0;
	map->crashes = map->boot && !st->recover->summary ? map->crashes + 1 : 0;
	if (st->read_only) {
		handle_super_written(st, 0);
		return;
	}
	st->recover->interrupted = !st->super->clean && st->super->recovered != st->super->boot;
	st->super->boot++;
	if (!st->recovery.clean && !st->recovery.stopped)
		st->super->crash_boot = st->super->boot;
	st->super->stamps.boot += st_has_stamps(st);
	if ((st->recover->summary || map->boot) && fmt_is_mapped(st->super))
		st->super->recovered = st->super->boot;
	st->super->clean = 0;
	super_write(st, handle_super_written);
}

static void handle_super_read(struct store *st)
{
	struct recover *r = st->recover;

	r->is_offline |= r->read.unread[0]; /* unless other copies are valid */
	memcpy(&r->super[r->supers], st->scratch[0], FMT_PAGE);
	r->super_valid[r->supers] = super_is_valid(&r->super[r->supers]);
	if (++r->supers < FMT_SUPER_COPIES)
		read_super(st);
	else
		use_super(st);
}

/* The last copy lies at the end of the store. Where that is, the first copies know best. */
static void read_super(struct store *st)
{
	struct recover *r = st->recover;
	uint64_t bytes = st->disk->size - st->disk->size % FMT_PAGE;

	XBD_ASSERT(r->supers < FMT_SUPER_COPIES);
	for (unsigned i = 0; r->supers == 3 && i < 3; i++)
		if (r->super_valid[i] && r->super[i].bytes <= bytes &&
		    r->super[i].bytes >= FMT_PAGE && r->super[i].bytes % FMT_PAGE == 0)
			bytes = r->super[i].bytes;
	recover_read(st, super_offset(bytes, r->supers), FMT_PAGE, st->scratch[0],
		     handle_super_read);
}

void store_open_read_only(struct store *st, void (*done)(void *ctx, int err), void *ctx)
{
	st->read_only = true;
	store_open(st, done, ctx);
}

void store_open(struct store *st, void (*done)(void *ctx, int err), void *ctx)
{
	XBD_ASSERT(st->phase == PHASE_NEW && !st->tables);
	st_start_call(st, PHASE_OPENING, done, ctx);
	memset(st->recover, 0, sizeof(*st->recover));
	if (st->disk->size < FMT_ZONES_AT) {
		st_fail_call(st, -XBD_ETOOSMALL, "open");
		st_deliver(st);
		return;
	}
	st->recover->before = malloc(sizeof(*st));
	if (st->recover->before)
		*st->recover->before = *st;
	read_super(st);
}
