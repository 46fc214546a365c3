/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The last step of an opening: a store of formats 2 to 5 gets the format with tags (tag.h). No data
 * is rewritten, and an opening that fails earlier leaves the old format.
 */
#include "engine/store/internal.h"

/*
 * Until a checkpoint has saved the bound, or if the shard's page is lost, the next opening finds a
 * higher one. That weakens the check of the versions in between, but rejects no good block.
 */
static void bound_untagged(struct store *st, struct shard *sh)
{
	sh->page.untagged_end = shard_find_highest(st, sh) + 1;
	sh->dirty = true;
	st->checkpoint.wanted = true;
}

void upgrade_format(struct store *st, void (*next)(struct store *st, int err))
{
	struct fmt_super *sb = st->super;
	const bool is_old = !fmt_is_tagged(sb) && STORE_RULE(TAG_FORMAT);

	XBD_ASSERT(st->phase == PHASE_OPENING && !st->read_only);
	if (is_old) {
		sb->version += FMT_VERSION_TAGGED;
		sb->untagged_lsn = st->journal.next_lsn - 1;
	}
	for (uint32_t i = 0; i < st->shards.end; i++) {
		struct shard *sh = shard_at(st, i);

		if (is_old) /* a page may be ahead of a damaged journal */
			sb->untagged_lsn = max_u64(sb->untagged_lsn, sh->page.gen);
		if (sh->held && fmt_is_tagged(sb) && sh->page.gen <= sb->untagged_lsn &&
		    (is_old || !sh->page.untagged_end))
			bound_untagged(st, sh);
	}
	if (is_old)
		super_write(st, next);
	else
		next(st, 0);
}
