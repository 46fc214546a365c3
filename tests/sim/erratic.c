/* SPDX-License-Identifier: BSD-2-Clause */
#include "erratic.h"

#include <errno.h>
#include <string.h>

#include "engine/core/torn.h"
#include "engine/store/history_format.h"
#include "engine/store/ondisk/stamps.h"
#include "engine/store/table/spacemap.h"
#include "fdisk.h"
#include "rstore.h"

#define NO_FAULT PAGE_FAULTS

struct erratic {
	struct prng prng;
	uint32_t kinds, faults; /* bits of those that are enabled */
	struct {
		uint64_t id;
		uint32_t left;
	} again[PAGE_KINDS]; /* the next writes of this page are dropped too */
	uint64_t journal_at, journal_end;
	const struct disk_op *stalled; /* in flight; NULL = none */
	bool stalls, has_struck, has_struck_lately, has_lost_superblock;
};

/* The weight is higher for pages that are rarely written. */
static const struct {
	const char *name;
	uint32_t magic, weight;
} kinds[PAGE_KINDS] = {
	[PAGE_SUPER] = {"superblock", FMT_SUPER_MAGIC, 2},
	[PAGE_STAMP] = {"stamp", STAMPS_MAGIC, 6},
	[PAGE_SHARD] = {"shard", FMT_SHARD_MAGIC, 6},
	[PAGE_TABLE] = {"table", FMT_TABLE_MAGIC, 6},
	[PAGE_DIRECTORY] = {"directory", FMT_DIR_MAGIC, 8},
	[PAGE_CHAIN] = {"chain", FMT_CHAIN_MAGIC, 6},
	[PAGE_SPACEMAP] = {"space map", SPACEMAP_MAGIC, 6},
	[PAGE_JOURNAL] = {"journal", FMT_JOURNAL_MAGIC, 1},
	[PAGE_DATA] = {"data", 0, 3},
};

static const char *const fault_names[PAGE_FAULTS] = {"dropped",	    "misdirected", "failed",
						     "damaged",	    "unreadable",  "redropped",
						     "overwritten", "exempt"};

static uint32_t draw_subset(struct prng *p, uint32_t n)
{
	uint32_t one = 1u << prng_below(p, n);

	return one | prng_below(p, 1u << n);
}

void erratic_init(struct fdisk *fd)
{
	const struct fmt_super *sb = erratic_find_super(fd);
	struct sim *s = fd->sim;
	struct prng p = prng_make(s->seed, 101);
	struct erratic *e;

	if (!s->opt.erratic || prng_below(&p, s->opt.n) != fd->host)
		return;
	e = fd->erratic = arena_zero(&s->arena, sizeof(*e));
	e->kinds = draw_subset(&p, PAGE_KINDS);
	e->faults = draw_subset(&p, PAGE_UNREADABLE + 1);
	e->stalls = prng_percent(&p, 50);
	e->prng = prng_make(prng_next(&p), s->uuids);
	e->journal_at = sb->journal_at / FD_PAGE;
	e->journal_end = e->journal_at + sb->journal_blocks;
}

bool erratic_has_struck(const struct mdisk *d)
{
	return d->fd && d->fd->erratic && d->fd->erratic->has_struck;
}

bool erratic_has_struck_lately(const struct mdisk *d)
{
	return erratic_has_struck(d) && d->fd->erratic->has_struck_lately;
}

bool erratic_has_noted(const struct mdisk *d, unsigned shard, uint32_t block, uint64_t ver)
{
	struct torn_note t = torn_find(&d->shard[shard].state, XBD_VER_EPOCH(ver));

	return erratic_has_struck(d) && t.version && t.version <= ver && t.first <= block &&
	       block <= t.last;
}

bool erratic_has_lost_superblock(const struct mdisk *d)
{
	return erratic_has_struck(d) && d->fd->erratic->has_lost_superblock;
}

static enum page_kind classify(const struct erratic *e, uint32_t page, const void *content)
{
	uint32_t magic = pattern_page_magic(content);

	if (page >= e->journal_at && page < e->journal_end)
		return PAGE_JOURNAL;
	for (unsigned k = 0; k < PAGE_JOURNAL; k++)
		if (magic == kinds[k].magic)
			return (enum page_kind)k;
	return PAGE_DATA;
}

/* Equal for the copies of a page. */
static uint64_t identify(enum page_kind kind, const void *content)
{
	const struct fmt_table *table = content;

	if (kind == PAGE_TABLE)
		return (uint64_t)table->shard << 32 | table->index;
	if (kind == PAGE_SHARD)
		return ((const struct fmt_shard *)content)->index;
	if (kind == PAGE_SPACEMAP)
		return ((const struct spacemap_page *)content)->number;
	return kind < PAGE_JOURNAL ? ((const struct fmt_page *)content)->crc : 0;
}

/* Most pages of an extent are empty, and would otherwise get nearly all faults. */
static bool is_empty_table(const void *content)
{
	static const struct fmt_table empty;
	const struct fmt_table *t = content;

	return t->magic == FMT_TABLE_MAGIC && !memcmp(t->entry, empty.entry, sizeof(t->entry));
}

static void count(struct fdisk *fd, uint32_t page, enum page_kind kind, enum page_fault fault)
{
	struct sim *s = fd->sim;

	TRACE(s, "node %u: erratic: %s page %u is %s", fd->host, kinds[kind].name, page,
	      fault_names[fault]);
	s->total.erratic.pages[kind][fault]++;
	s->total.corruptions++;
	s->host[fd->host].disk->was_damaged = true;
	fd->erratic->has_struck = fd->erratic->has_struck_lately = true;
	fd->erratic->has_lost_superblock |= kind == PAGE_SUPER && fault != PAGE_FAILED;
}

/* A written page of a random enabled kind; any page if there is none. */
static uint32_t pick_victim(struct fdisk *fd)
{
	struct erratic *e = fd->erratic;
	uint32_t victim = prng_below(&e->prng, fd->npages), kind, seen = 0;

	do
		kind = prng_below(&e->prng, PAGE_KINDS);
	while (!(e->kinds >> kind & 1));
	for (uint32_t i = 0; i < fd->npages; i++) {
		const uint8_t *now = fd->page[i].now;

		if (now && classify(e, i, now) == kind && !is_empty_table(now) &&
		    !prng_below(&e->prng, ++seen))
			victim = i;
	}
	return victim;
}

static void spoil(struct fdisk *fd, uint32_t page, const uint8_t *content, enum page_fault fault)
{
	struct fpage *p = &fd->page[page];

	if (p->now && !p->intended)
		fdisk_set_intended(fd, page, p->now);
	count(fd, page, classify(fd->erratic, page, p->intended), fault);
	fdisk_replace(fd, page, content);
	p->is_unreadable = fault == PAGE_UNREADABLE;
}

static enum page_fault draw_fault(struct fdisk *fd, enum page_kind kind, const void *content)
{
	struct erratic *e = fd->erratic;
	enum page_fault fault = (enum page_fault)prng_below(&e->prng, PAGE_FAILED + 1);
	uint64_t id = identify(kind, content);

	if (!fd->sim->faulty)
		return NO_FAULT;
	if (e->again[kind].left && e->again[kind].id == id) {
		e->again[kind].left--;
		return PAGE_DROPPED_AGAIN;
	}
	if (e->stalled && kind == PAGE_DATA && prng_percent(&e->prng, 20))
		return PAGE_DROPPED;
	if (!(e->kinds >> kind & 1) || !(e->faults >> fault & 1) ||
	    !prng_permille(&e->prng, fd->sim->opt.erratic * kinds[kind].weight) ||
	    (is_empty_table(content) && prng_below(&e->prng, FMT_EXT_PAGES)))
		return NO_FAULT;
	if (fault != PAGE_FAILED && prng_percent(&e->prng, 50)) {
		e->again[kind].id = id;
		e->again[kind].left = prng_range(&e->prng, 1, FMT_SUPER_COPIES - 1);
	}
	return fault;
}

static void lose_write(struct fdisk *fd, uint32_t page, const uint8_t *content, bool is_misdirected)
{
	struct host *h = &fd->sim->host[fd->host];
	struct prng *p = &fd->erratic->prng;

	fdisk_set_intended(fd, page, content);
	if (is_misdirected)
		spoil(fd, pick_victim(fd), content, PAGE_OVERWRITTEN);
	if (is_misdirected && !h->rep) /* the recovery may not have read the journal yet */
		erratic_restore_tail(fd);
	if (!fd->erratic->stalled && prng_percent(p, 15)) /* before a later write hides the fault */
		rstore_restart(h, prng_exp(p, 100 * US * fd->sim->opt.store_us));
}

uint64_t erratic_draw_stall(struct fdisk *fd, const struct disk_op *op)
{
	struct erratic *e = fd->erratic;
	struct host *h = &fd->sim->host[fd->host];

	if (!e || !e->stalls || e->stalled || !fd->sim->faulty || !h->rep ||
	    op->kind != DISK_WRITE ||
	    classify(e, (uint32_t)(op->offset / FD_PAGE), op->buf) != PAGE_DATA ||
	    !prng_percent(&e->prng, 5))
		return 0;
	h->disk_stalled = true;
	e->stalled = op;
	return prng_exp(&e->prng, 500 * MS);
}

int erratic_write(struct fdisk *fd, const struct fdop *f)
{
	bool is_reset = f->op == fd->erratic->stalled && fd->sim->faulty;
	int res = 0;

	if (f->op == fd->erratic->stalled)
		fd->erratic->stalled = NULL;
	if (is_reset) {
		count(fd, (uint32_t)(f->op->offset / FD_PAGE), PAGE_DATA, PAGE_FAILED);
		return -EIO;
	}
	for (uint64_t at = 0; at < f->op->len; at += FD_PAGE) {
		const uint8_t *content = (const uint8_t *)f->op->buf + at;
		uint32_t page = (uint32_t)((f->op->offset + at) / FD_PAGE);
		enum page_kind kind = classify(fd->erratic, page, content);
		enum page_fault fault = draw_fault(fd, kind, content);

		if (fault != NO_FAULT)
			count(fd, page, kind, fault);
		if (fault == NO_FAULT || fault == PAGE_FAILED)
			fdisk_write_page(f, at, fault == PAGE_FAILED);
		else
			lose_write(fd, page, content, fault == PAGE_MISDIRECTED);
		if (fault == PAGE_FAILED)
			res = -EIO;
	}
	if (res && f->is_journal) /* an opening then starts over, and skips LSNs */
		fd->journal = (struct journal_seen){0};
	return res;
}

/* Zeroes or noise in one page, or in a few neighbors. */
static void damage(struct fdisk *fd, enum page_fault fault)
{
	struct prng *p = &fd->erratic->prng;
	uint32_t page = pick_victim(fd), n = prng_percent(p, 70) ? 1 : prng_range(p, 2, 8);
	uint64_t content[FD_PAGE / 8] = {0};

	if (fault == PAGE_UNREADABLE || prng_percent(p, 70))
		for (unsigned i = 0; i < FD_PAGE / 8; i++)
			content[i] = prng_next(p);
	for (; n-- && page < fd->npages; page++)
		spoil(fd, page, (const uint8_t *)content, fault);
}

void erratic_crash(struct fdisk *fd)
{
	struct erratic *e = fd->erratic;

	if (!e)
		return;
	e->stalled = NULL;
	for (enum page_fault fault = PAGE_DAMAGED; fault <= PAGE_UNREADABLE; fault++)
		while (fd->sim->faulty && e->faults >> fault & 1 && prng_percent(&e->prng, 45))
			damage(fd, fault);
	erratic_restore_tail(fd);
	fd->sim->host[fd->host].disk->damaged |= e->has_struck;
	e->has_struck_lately = false;
}

void erratic_add_totals(struct erratic_totals *sum, const struct erratic_totals *t)
{
	for (unsigned k = 0; k < PAGE_KINDS; k++)
		for (unsigned f = 0; f < PAGE_FAULTS; f++)
			sum->pages[k][f] += t->pages[k][f];
	sum->demoted += t->demoted;
	sum->replaced += t->replaced;
}

bool erratic_print_totals(const struct erratic_totals *t)
{
	bool has_all = true;

	printf("%-10s", "pages");
	for (unsigned f = 0; f < PAGE_FAULTS; f++)
		printf(" %11s", fault_names[f]);
	for (unsigned k = 0; k < PAGE_KINDS; k++) {
		printf("\n%-10s", kinds[k].name);
		for (unsigned f = 0; f < PAGE_FAULTS; f++) {
			printf(" %11lu", (unsigned long)t->pages[k][f]);
			has_all &= t->pages[k][f] || f == PAGE_EXEMPT;
		}
	}
	printf("\nshards demoted or lost %lu, disks replaced for lack of a superblock %lu\n",
	       (unsigned long)t->demoted, (unsigned long)t->replaced);
	return has_all;
}
