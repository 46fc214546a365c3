/* SPDX-License-Identifier: BSD-2-Clause */
#include "fdisk.h"

#include <errno.h>
#include <string.h>

#include "base/assert.h"
#include "mishap.h"
#include "ondisk.h"

static uint8_t *page_get(struct fdisk *fd)
{
	uint8_t *p = fd->free_pages;

	if (p)
		memcpy(&fd->free_pages, p, sizeof(void *));
	else
		p = arena_get(&fd->sim->arena, FD_PAGE);
	return p;
}

static void page_put(struct fdisk *fd, uint8_t *p)
{
	memcpy(p, &fd->free_pages, sizeof(void *));
	fd->free_pages = p;
}

static void on_submit(struct disk *disk, struct disk_op *op)
{
	struct fdisk *fd = (struct fdisk *)disk;
	struct sim *s = fd->sim;
	struct fdop *f;
	uint64_t t = 2 * US + prng_exp(&s->net, s->opt.store_us * US / 2) * s->host[fd->host].slow +
		     s->host[fd->host].disk_least_ns;

	XBD_ASSERT(op->kind == DISK_FLUSH ||
		   (op->offset % FD_SECTOR == 0 && op->len % FD_SECTOR == 0 &&
		    op->offset + op->len <= disk->size));
	if (host_dies(&s->host[fd->host]))
		return;
	f = arena_get(&s->arena, sizeof(*f));
	*f = (struct fdop){.op = op, .fd = fd, .next = fd->head, .host = fd->host};
	f->number = ++fd->number;
	if (fd->head)
		fd->head->prev = f;
	fd->head = f;
	if (op->kind == DISK_WRITE)
		ondisk_write(fd, f);
	sim_after(s, t + erratic_draw_stall(fd, op), EV_DISK, fd->host, 0, 0, f);
}

struct fdisk *fdisk_new(struct sim *s, uint8_t host, uint64_t bytes, bool cache)
{
	struct fdisk *fd = arena_zero(&s->arena, sizeof(*fd));

	fd->sim = s;
	fd->host = host;
	fd->npages = (uint32_t)(bytes / FD_PAGE);
	fd->page = arena_zero(&s->arena, fd->npages * sizeof(*fd->page));
	fd->dirty = arena_get(&s->arena, fd->npages * sizeof(struct fpage *));
	fd->disk = (struct disk){.submit = on_submit,
				 .size = bytes,
				 .block_size = FD_SECTOR,
				 .volatile_cache = cache,
				 .discard = true};
	return fd;
}

struct fdisk *fdisk_copy(const struct fdisk *fd)
{
	struct fdisk *to = fdisk_new(fd->sim, fd->host, fd->disk.size, fd->disk.volatile_cache);

	to->disk.cheap_flush = fd->disk.cheap_flush;
	for (uint32_t i = 0; i < fd->npages; i++) {
		if (!fd->page[i].now)
			continue;
		to->page[i].now = page_get(to);
		memcpy(to->page[i].now, fd->page[i].now, FD_PAGE);
	}
	return to;
}

/* Ready for a change of the page by write `number`. */
static uint8_t *dirty_page(struct fdisk *fd, struct fpage *p, uint64_t number, bool fua)
{
	if (!p->now) {
		p->now = page_get(fd);
		memset(p->now, 0, FD_PAGE);
	}
	if (!fua && fd->disk.volatile_cache && !p->durable) {
		p->durable = page_get(fd);
		memcpy(p->durable, p->now, FD_PAGE);
		p->dirty = number;
		fd->dirty[fd->ndirty++] = p;
	}
	return p->now;
}

void fdisk_set_intended(struct fdisk *fd, uint32_t page, const uint8_t *content)
{
	struct fpage *p = &fd->page[page];

	if (p->intended)
		page_put(fd, p->intended);
	p->intended = content ? memcpy(page_get(fd), content, FD_PAGE) : NULL;
}

void fdisk_replace(struct fdisk *fd, uint32_t page, const uint8_t *content)
{
	struct fpage *p = &fd->page[page];

	memcpy(dirty_page(fd, p, 0, true), content, FD_PAGE);
	if (p->durable)
		memcpy(p->durable, content, FD_PAGE);
}

/* Part of one page. */
static void write_part(struct fdisk *fd, uint64_t at, const uint8_t *data, uint32_t len,
		       uint64_t number, bool fua)
{
	struct fpage *p = &fd->page[at / FD_PAGE];

	memcpy(dirty_page(fd, p, number, fua) + at % FD_PAGE, data, len);
	if (fua && p->durable)
		memcpy(p->durable + at % FD_PAGE, data, len);
	fdisk_set_intended(fd, (uint32_t)(at / FD_PAGE), NULL);
	p->is_unreadable = false;
}

static void do_write(struct fdisk *fd, const struct fdop *f)
{
	const struct disk_op *op = f->op;
	uint32_t n;

	for (uint64_t o = 0; o < op->len; o += n) {
		n = FD_PAGE - (uint32_t)((op->offset + o) % FD_PAGE);
		n = n < op->len - o ? n : (uint32_t)(op->len - o);
		write_part(fd, op->offset + o, (const uint8_t *)op->buf + o, n, f->number,
			   op->flags & DISK_FUA);
	}
}

/* Any of the sectors is written, for good. */
static void do_write_torn(struct fdisk *fd, const struct fdop *f)
{
	const struct disk_op *op = f->op;

	for (uint64_t o = 0; o < op->len; o += FD_SECTOR)
		if (prng_percent(&fd->sim->fault, 50))
			write_part(fd, op->offset + o, (const uint8_t *)op->buf + o, FD_SECTOR,
				   f->number, true);
}

void fdisk_write_page(const struct fdop *f, uint64_t at, bool is_torn)
{
	struct disk_op op = *f->op;
	const struct fdop part = {.op = &op, .number = f->number};

	XBD_ASSERT(op.offset % FD_PAGE == 0 && at + FD_PAGE <= op.len);
	op.offset += at;
	op.buf = (uint8_t *)op.buf + at;
	op.len = FD_PAGE;
	(is_torn ? do_write_torn : do_write)(f->fd, &part);
}

int fdisk_read(const struct fdisk *fd, const struct disk_op *op)
{
	for (uint64_t o = 0; o < op->len; o += FD_SECTOR) {
		const struct fpage *p = &fd->page[(op->offset + o) / FD_PAGE];
		uint8_t *to = (uint8_t *)op->buf + o;

		if (p->is_unreadable)
			return -EIO;
		if (p->now)
			memcpy(to, p->now + (op->offset + o) % FD_PAGE, FD_SECTOR);
		else
			memset(to, 0, FD_SECTOR);
	}
	return 0;
}

static void clean(struct fdisk *fd, struct fpage *p)
{
	page_put(fd, p->durable);
	p->durable = NULL;
}

static void do_flush(struct fdisk *fd, uint64_t number)
{
	uint32_t left = 0;

	for (uint32_t i = 0; i < fd->ndirty; i++)
		if (fd->dirty[i]->dirty < number)
			clean(fd, fd->dirty[i]);
		else
			fd->dirty[left++] = fd->dirty[i];
	fd->ndirty = left;
}

static void do_discard(struct fdisk *fd, const struct disk_op *op)
{
	for (uint64_t at = op->offset; at + FD_PAGE <= op->offset + op->len; at += FD_PAGE) {
		struct fpage *p = &fd->page[at / FD_PAGE];

		if (p->now && prng_percent(&fd->sim->fault, 50))
			memset(p->now, 0, FD_PAGE);
	}
}

static void forget(struct fdop *f)
{
	if (f->prev)
		f->prev->next = f->next;
	else
		f->fd->head = f->next;
	if (f->next)
		f->next->prev = f->prev;
	f->op = NULL;
}

/* One operation fails, the next ones do not. A store that is being opened is spared: the unit tests
 * fail each operation of that, and damaged metadata counts as a lost disk here. */
static bool fails(struct sim *s, struct fdop *f)
{
	struct host *h = &s->host[f->host];

	if (!s->faulty || !s->opt.eio || !h->rep || prng_below(&s->fault, 100000) >= s->opt.eio)
		return false;
	TRACE(s, "node %u: a disk operation of kind %u fails", f->host, f->op->kind);
	if (f->op->kind == DISK_WRITE)
		do_write_torn(f->fd, f);
	if (f->op->kind != DISK_READ) /* out of service until it is started again */
		faults_out_of_service(h);
	return true;
}

void fdisk_event(struct sim *s, const struct event *ev)
{
	struct fdop *f = ev->ptr;
	struct disk_op *op = f->op;

	if (!op)
		return;
	op->res = 0;
	if (s->host[f->host].disk->failed || fails(s, f))
		op->res = -EIO;
	else if (op->kind == DISK_READ)
		op->res = fdisk_read(f->fd, op);
	else if (op->kind == DISK_WRITE && f->fd->erratic)
		op->res = erratic_write(f->fd, f);
	else if (op->kind == DISK_WRITE)
		do_write(f->fd, f);
	else if (op->kind == DISK_FLUSH)
		do_flush(f->fd, f->number);
	else
		do_discard(f->fd, op);
	forget(f);
	op->done(op);
}

void fdisk_crash(struct fdisk *fd, bool power)
{
	for (struct fdop *f = fd->head; f; f = fd->head) {
		if (f->op->kind == DISK_WRITE)
			do_write_torn(fd, f);
		forget(f);
	}
	for (uint32_t i = 0; i < fd->ndirty; i++) {
		struct fpage *p = fd->dirty[i];

		for (uint32_t o = 0; power && o < FD_PAGE; o += FD_SECTOR)
			if (prng_percent(&fd->sim->fault, 50))
				memcpy(p->now + o, p->durable + o, FD_SECTOR);
		clean(fd, p);
	}
	fd->ndirty = 0;
	fd->journal = (struct journal_seen){0};
}

void fdisk_rot(struct fdisk *fd, uint32_t page)
{
	uint32_t at = prng_below(&fd->sim->fault, FD_PAGE);
	uint8_t bit = (uint8_t)(1u << prng_below(&fd->sim->fault, 8));

	if (fd->page[page].now)
		fd->page[page].now[at] ^= bit;
	if (fd->page[page].durable)
		fd->page[page].durable[at] ^= bit;
}

void fdisk_misplace(struct fdisk *fd, uint32_t page)
{
	struct fpage *p = &fd->page[page];
	const struct fpage *q = &fd->page[prng_below(&fd->sim->fault, fd->npages)];
	static const uint8_t zeroes[FD_PAGE];
	const uint8_t *content = q->now && q != p ? q->now : zeroes;

	if (p->now)
		memcpy(p->now, content, FD_PAGE);
	if (p->durable)
		memcpy(p->durable, content, FD_PAGE);
}
