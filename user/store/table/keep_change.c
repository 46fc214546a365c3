/* SPDX-License-Identifier: BSD-2-Clause */
/* Changes of kept versions. They wait in line with the changes of their table page. */
#include "store/table/pages.h"

static void add_item(struct store *st, const struct shard *sh, uint32_t block, struct fmt_kept k)
{
	uint32_t page = fmt_page_of(st->super, block), ext = sh->page.ext[page / FMT_EXT_PAGES] - 1;
	struct keeper to = {sh->cuts, ext, page % FMT_EXT_PAGES};

	k.entry = (uint8_t)(block % fmt_entries(st->super));
	if (!table_begin_change(st, ext, to.page, 1)) {
		delta_put_item(st, cache_deltas(st, ext, to.page), &k);
		return;
	}
	to.frame = cache_find(st, ext, to.page);
	keep_item(st, &to, &k);
}

void table_keep(struct store *st, struct shard *sh, uint32_t block, uint64_t cut,
		const struct entry *e)
{
	add_item(st, sh, block, (struct fmt_kept){.ver = e->ver, .cut = cut, .kind = KEPT_REMOVE});
	if (e->ver)
		add_item(st, sh, block,
			 (struct fmt_kept){e->ver, e->slot, .crc = e->crc, .kind = KEPT_PUT});
}

bool table_mark_kept(struct store *st, struct shard *sh, uint32_t block, const struct entry *e)
{
	if (!table_has_room_for_mark(st))
		return false;
	add_item(st, sh, block, (struct fmt_kept){e->ver, e->slot, .kind = KEPT_MARK});
	return true;
}

void table_prefetch_history(const struct store *st, const struct shard *sh, uint32_t block)
{
	uint32_t page = fmt_page_of(st->super, block), ext = sh->page.ext[page / FMT_EXT_PAGES];
	const struct frame *f = cache_find(st, ext - 1, page % FMT_EXT_PAGES);

	if (f && f->history && f->history->items.at)
		__builtin_prefetch(&f->history->items.at[f->history->items.count], 1);
}
