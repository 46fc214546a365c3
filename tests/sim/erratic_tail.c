/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * No store can notice that its disk has dropped the very end of its journal. So before a recovery,
 * a journal block gets the content that the disk had acknowledged if no intact block repeats it or
 * records it as flushed. The highest is restored first, so it exposes the loss of earlier ones.
 *
 * What a store can notice stays lost: all data, and a last journal block that holds garbage.
 * Nothing is restored if the disk shows that two or more blocks are missing at the end.
 */
#include <string.h>

#include "base/minmax.h"
#include "engine/store/format.h"
#include "fdisk.h"

/* From the real store. */
bool super_is_valid(const struct fmt_super *sb);
uint64_t super_offset(uint64_t bytes, uint32_t copy);
bool page_is_valid(const struct fmt_super *sb, const void *page, uint32_t magic);

struct tail {
	struct fdisk *fd;
	const struct fmt_super *sb;
	uint64_t flushed; /* LSN, according to the intact blocks */
	uint64_t last;	  /* of any block that the disk has acknowledged */
};

static const struct fmt_super *get_super(const struct fdisk *fd, uint32_t copy)
{
	const void *sb = fd->page[super_offset(fd->disk.size, copy) / FD_PAGE].now;

	return sb && super_is_valid(sb) ? sb : NULL;
}

const struct fmt_super *erratic_find_super(const struct fdisk *fd)
{
	const struct fmt_super *best = NULL;

	for (uint32_t i = 1; i < FMT_SUPER_COPIES; i++)
		for (uint32_t k = 0; k < i; k++) {
			const struct fmt_super *a = get_super(fd, i), *b = get_super(fd, k);

			if (a && b && a->crc == b->crc && (!best || a->seq > best->seq))
				best = a;
		}
	return best;
}

static struct fpage *page_of(const struct tail *t, uint64_t lsn)
{
	return &t->fd->page[t->sb->journal_at / FD_PAGE + lsn % t->sb->journal_blocks];
}

/* NULL unless the content is a block that belongs at the position of `lsn` in the ring. */
static const struct fmt_journal *as_block(const struct tail *t, const void *content, uint64_t lsn)
{
	const struct fmt_journal *b = content;

	return b && page_of(t, b->lsn) == page_of(t, lsn) &&
			       page_is_valid(t->sb, b, FMT_JOURNAL_MAGIC)
		       ? b
		       : NULL;
}

static const struct fmt_journal *find_intact(const struct tail *t, uint64_t lsn)
{
	const struct fmt_journal *b = as_block(t, page_of(t, lsn)->now, lsn);

	return b && b->lsn == lsn ? b : NULL;
}

static const struct fmt_echo *echo_of(const struct fmt_journal *b)
{
	return (const struct fmt_echo *)((const uint8_t *)b + b->echo);
}

static void note_block(struct tail *t, const struct fmt_journal *b)
{
	if (b)
		t->flushed = max_u64(t->flushed, b->lsn - echo_of(b)->unflushed);
}

static bool is_garbage(const struct tail *t, uint64_t lsn)
{
	const struct fmt_page *head = (const struct fmt_page *)page_of(t, lsn)->now;

	return head && head->magic &&
	       (head->magic != FMT_JOURNAL_MAGIC || head->uuid8 != t->sb->uuid8);
}

static bool is_loss_evident(const struct tail *t)
{
	uint64_t next = t->flushed + 1;

	while (find_intact(t, next) || find_intact(t, next + 1))
		next++;
	return t->sb->flushed_lsn > next || (is_garbage(t, next) && is_garbage(t, next + 1));
}

static void restore(struct fdisk *fd, struct fpage *p)
{
	uint32_t page = (uint32_t)(p - fd->page);

	TRACE(fd->sim, "node %u: erratic: page %u of the tail is restored", fd->host, page);
	fd->sim->total.erratic.pages[PAGE_JOURNAL][PAGE_EXEMPT]++;
	fdisk_replace(fd, page, p->intended);
	fdisk_set_intended(fd, page, NULL);
	p->is_unreadable = false;
}

/* The highest lost block of which the disk has no trace; NULL = none. */
static const struct fmt_journal *find_traceless(const struct tail *t)
{
	const struct fmt_journal *best = NULL;

	for (uint32_t i = 0; i < t->sb->journal_blocks; i++) {
		const struct fmt_journal *b = as_block(t, page_of(t, i)->intended, i);

		if (b && b->lsn > (best ? best->lsn : t->flushed) && !find_intact(t, b->lsn + 1) &&
		    !(b->lsn == t->last && is_garbage(t, b->lsn)))
			best = b;
	}
	return best;
}

void erratic_restore_tail(struct fdisk *fd)
{
	struct tail t = {.fd = fd, .sb = erratic_find_super(fd)};
	const struct fmt_journal *b;

	if (!t.sb)
		return;
	t.flushed = t.sb->ckpt_lsn;
	for (uint32_t i = 0; i < t.sb->journal_blocks; i++) {
		const struct fpage *p = page_of(&t, i);

		note_block(&t, as_block(&t, p->now, i));
		b = as_block(&t, p->intended ?: p->now, i);
		t.last = max_u64(t.last, b ? b->lsn : 0);
	}
	if (is_loss_evident(&t))
		return;
	while ((b = find_traceless(&t))) {
		note_block(&t, b);
		restore(fd, page_of(&t, b->lsn));
	}
}
