/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * store_format: old superblocks are wiped first and the new ones come last, so that a store half
 * made is no store. Table extents need nothing: what lies there has another UUID and seed. The
 * journal is zeroed, for thin storage (thin.h) and so that recovery can recognize garbage in it.
 */
#include "engine/store/recovery/format.h"

#include <string.h>

#include "engine/store/internal.h"

/* One write after the other, over the whole ring: no block of an older journal is left either. */
static void provision_next(struct store *st, int res)
{
	struct recover *r = st->recover;
	const struct fmt_super *sb = st->super;
	/* Zone V too, unless it is in use. */
	uint64_t first = st_has_stamps(st) ? sb->journal_at : layout_stamps_at(sb, 0);
	uint64_t end = st_has_stamps(st) ? layout_alarm_at(sb) : sb->table_at;
	uint64_t left = (end - first) / FMT_PAGE - r->provisioned, at = r->provisioned;
	uint64_t n = min_u64(left, SCRATCH_BYTES / FMT_PAGE);

	if (res || !n) {
		st->super->placed = !res;
		r->next(st, res);
		return;
	}
	r->provisioned += n;
	st_start_step(st, DISK_WRITE, first + at * FMT_PAGE, st->scratch[1], n * FMT_PAGE,
		      provision_next);
}

void journal_provision(struct store *st, void (*next)(struct store *st, int err))
{
	XBD_ASSERT(!st->read_only && next);
	if (st->super->placed && !st->recover->replay.damaged.count) {
		next(st, 0);
		return;
	}
	memset(st->scratch[1], 0, SCRATCH_BYTES);
	st->recover->provisioned = 0;
	st->recover->next = next;
	provision_next(st, 0);
}

static void end_format(struct store *st, int err)
{
	st_end_call(st, PHASE_NEW, err);
}

static void write_super(struct store *st, int err)
{
	if (err)
		st_fail_call(st, err, "journal write");
	else
		super_write(st, end_format);
}

/* Free shard pages, many at a time. recover.shard counts those of both copies. */
static void write_shards(struct store *st, int res)
{
	uint32_t total = 2 * st->super->shards_max, at = st->recover->shard;
	uint32_t n = min_u64(total - at, SCRATCH_BYTES / FMT_PAGE);

	XBD_ASSERT(at <= total);
	if (res) {
		st_fail_call(st, res, "shard page write");
		return;
	}
	if (!n) {
		journal_provision(st, write_super);
		return;
	}
	memset(st->scratch[0], 0, (size_t)n * FMT_PAGE);
	for (uint32_t i = 0; i < n; i++) {
		struct fmt_shard *p = (struct fmt_shard *)(st->scratch[0] + (size_t)i * FMT_PAGE);

		p->index = (at + i) % st->super->shards_max;
		page_seal(st->super, p, FMT_SHARD_MAGIC);
	}
	st->recover->shard += n;
	st_start_step(st, DISK_WRITE, st->super->shards_at + (uint64_t)at * FMT_PAGE,
		      st->scratch[0], (uint64_t)n * FMT_PAGE, write_shards);
}

static void wipe_supers(struct store *st, int res)
{
	uint32_t copy = st->recover->supers;

	if (res) {
		st_fail_call(st, res, "superblock write");
		return;
	}
	if (copy == FMT_SUPER_COPIES || !STORE_RULE(FORMAT_WIPE)) {
		write_shards(st, 0);
		return;
	}
	st->recover->supers++;
	st_start_step(st, DISK_WRITE, super_offset(st->super->bytes, copy), st->scratch[1],
		      FMT_PAGE, wipe_supers);
}

static void plan_layout(struct store *st, int res)
{
	if (!res)
		res = layout_plan(st->disk->size, &st->recover->format, st->super);
	if (res) {
		st_fail_call(st, res, "format");
		return;
	}
	st->super->clean = 1;
	memset(st->scratch[1], 0, FMT_PAGE);
	wipe_supers(st, 0);
}

bool store_fits(uint64_t disk_bytes, const struct store_format_args *args)
{
	struct fmt_super sb;

	return disk_bytes >= FMT_PAGE && !layout_plan(disk_bytes, args, &sb);
}

void store_format(struct store *st, const struct store_format_args *args,
		  void (*done)(void *ctx, int err), void *ctx)
{
	XBD_ASSERT(st->phase == PHASE_NEW);
	st_start_call(st, PHASE_FORMATTING, done, ctx);
	memset(st->recover, 0, sizeof(*st->recover));
	st->recover->format = *args;
	if (st->disk->size < FMT_PAGE) {
		st_fail_call(st, -XBD_ETOOSMALL, "format");
		st_deliver(st);
		return;
	}
	/* the first event; also shows that the disk can be read */
	st_start_step(st, DISK_READ, 0, st->scratch[0], FMT_PAGE, plan_layout);
}
