/* SPDX-License-Identifier: BSD-2-Clause */
/* The format number says whether a store may have mapped extents (format.h, invariant 12). */
#include "store/table_pages.h"

static void handle_enabled(struct store *st, int err)
{
	st->tables->map.enabling = false;
	if (err)
		st_fail(st, err, "write of the superblock");
}

int table_enable_map(struct store *st)
{
	struct tables *t = st->tables;

	if (fmt_is_mapped(st->super))
		return t->map.enabling && STORE_RULE(MAP_FORMAT) ? -EAGAIN : 0;
	/* a dropped shard may free extents of zone T, and the store keep its format */
	if (t->dropped || st->commit.logged || st->checkpoint.running)
		return -EAGAIN;
	if (t->all_fit && t->changed > t->frames_max / 2) { /* rule 4 of table_pages.h */
		st->checkpoint.wanted = true;
		return -EAGAIN;
	}
	if (t->all_fit && table_limit_cache(st))
		return -ENOMEM;
	t->map.enabling = true;
	st->super->version += FMT_VERSION_MAPPED;
	super_write(st, handle_enabled);
	return -EAGAIN;
}

void table_end_close(struct store *st)
{
	const struct tables *t = st->tables;

	pool_trim(st, true);
	for (uint32_t ext = st->super->extents; ext < t->end; ext++)
		if (t->extents[ext].shard)
			return;
	if (fmt_is_mapped(st->super) && !t->map.dirty) {
		st->super->version -= FMT_VERSION_MAPPED;
		st->super->dir = (struct fmt_dir_name){0};
	}
}
