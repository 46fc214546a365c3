/* SPDX-License-Identifier: BSD-2-Clause */
#include "ondisk.h"

#include <string.h>

#include "rstore.h"
#include "engine/store/format.h"

/* tests/unit/engine/store/audit.c, which is compiled with the real store. */
const char *audit(const struct rstore *st, int bad);
extern void (*audit_peek)(const struct disk *disk, uint64_t offset, void *buf);
extern void (*audit_peek_stale)(const struct disk *disk, uint64_t offset, void *buf);
extern uint32_t audit_pages_with_history;
#define BAD_TABLE 2 /* its AUDIT_BAD_TABLE */

static void peek_stale(const struct disk *disk, uint64_t offset, void *buf)
{
	const uint8_t *now = ((const struct fdisk *)disk)->page[offset / FD_PAGE].now;

	if (now)
		memcpy(buf, now, FD_PAGE);
	else
		memset(buf, 0, FD_PAGE);
}

/* Only a scrub finds faults in unread pages. */
static void peek(const struct disk *disk, uint64_t offset, void *buf)
{
	const uint8_t *intended = ((const struct fdisk *)disk)->page[offset / FD_PAGE].intended;

	if (intended)
		memcpy(buf, intended, FD_PAGE);
	else
		peek_stale(disk, offset, buf);
}

static unsigned count_journal_writes(const struct fdisk *fd)
{
	unsigned n = 0;

	for (const struct fdop *f = fd->head; f; f = f->next)
		n += f->is_journal;
	return n;
}

/* Four journal writes in flight at most; numbers rise by one; each block names the one before. */
void ondisk_write(struct fdisk *fd, struct fdop *f)
{
	const struct fmt_journal *b = f->op->buf;
	struct journal_seen *j = &fd->journal;

	if (pattern_page_magic(b) != FMT_JOURNAL_MAGIC || f->op->offset % FD_PAGE)
		return;
	if (count_journal_writes(fd) == 4)
		sim_fail(fd->sim, "invariant 17: node %u: five journal writes in flight", fd->host);
	for (uint64_t i = 0; i < f->op->len / FD_PAGE; i++, b++) {
		if (j->lsn && b->lsn != j->lsn + 1)
			sim_fail(fd->sim, "invariant 17: node %u: journal block %lu after %lu",
				 fd->host, (unsigned long)b->lsn, (unsigned long)j->lsn);
		if (b->chain != j->chain)
			sim_fail(fd->sim,
				 "invariant 17: node %u: journal block %lu does not fit the chain",
				 fd->host, (unsigned long)b->lsn);
		j->lsn = b->lsn;
		j->chain = (uint64_t)b->crc << 32 | (uint32_t)b->lsn;
	}
	f->is_journal = true;
}

bool ondisk_table(const struct fdisk *fd, uint32_t page)
{
	uint32_t magic = pattern_page_magic(fd->page[page].now);

	return magic == FMT_TABLE_MAGIC || magic == FMT_SHARD_MAGIC || magic == FMT_SUPER_MAGIC;
}

static bool has_cuts(const struct mdisk *d)
{
	for (unsigned k = 0; k < SHARDS_HELD; k++)
		if (d->shard[k].ncuts)
			return true;
	return false;
}

const char *ondisk_audit(const struct sim *s)
{
	audit_peek = peek;
	audit_peek_stale = peek_stale;
	for (unsigned i = 0; i < NODES_MAX; i++) {
		const struct store *st = s->host[i].store;
		const char *why = st && st->real ? audit(st->real, BAD_TABLE) : NULL;

		if (why)
			return why;
		if (st && st->real && audit_pages_with_history && !has_cuts(st->disk))
			return "a store without cuts keeps old versions";
	}
	return NULL;
}
