/* SPDX-License-Identifier: BSD-2-Clause */
#include "frontend/nbd/pool.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>

#include "base/assert.h"
#include "base/container.h"

#define IOS_MIN	   8u
#define STEP_BYTES (1u << 20) /* buffers are made in steps of that size */

static const uint32_t class_bytes[NBD_CLASSES] = {NBD_SMALL, NBD_LARGE};

static void put_on_free_list(struct nbd_pool *p, struct nbd_io *io)
{
	io->next = p->free[io->class];
	p->free[io->class] = io;
}

/* Makes the next buffers of a class. False: the system has no memory for them now. */
static bool make_more(struct nbd_pool *p, unsigned class)
{
	uint32_t bytes = class_bytes[class], made = p->made[class], n = p->count[class] - made;
	uint8_t *mem = p->buffers[class] + (size_t)made * bytes;

	if (n > STEP_BYTES / bytes)
		n = STEP_BYTES / bytes;
	if (n == 0 || mprotect(mem, (size_t)n * bytes, PROT_READ | PROT_WRITE)) {
		p->refused |= n > 0;
		return false;
	}
	p->made[class] += n;
	/* From the end, so that the free list begins with the lowest address. */
	for (uint32_t i = n; i-- > 0;) {
		struct nbd_io *io = &p->ios[class][made + i];

		io->pool = p;
		io->class = (uint8_t) class;
		io->buffer = mem + (size_t)i * bytes;
		put_on_free_list(p, io);
	}
	return true;
}

/* One range of addresses: all requests, then all buffers. Only those that are made can be used. */
int nbd_pool_init(struct nbd_pool *p, size_t mem_bytes)
{
	uint32_t small = (uint32_t)(mem_bytes / 3 / NBD_SMALL);
	uint32_t large = (uint32_t)((mem_bytes - mem_bytes / 3) / NBD_LARGE);
	size_t ios = (sizeof(struct nbd_io) * (small + large) + 4095) & ~(size_t)4095;
	size_t total = ios + (size_t)small * NBD_SMALL + (size_t)large * NBD_LARGE;
	uint8_t *mem;

	if (small < IOS_MIN || large < IOS_MIN)
		return -EINVAL;
	mem = mmap(NULL, total, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (mem == MAP_FAILED)
		return -ENOMEM;
	memset(p, 0, sizeof(*p));
	p->mem = mem;
	p->mem_bytes = total;
	p->ios[NBD_CLASS_SMALL] = (struct nbd_io *)mem;
	p->ios[NBD_CLASS_LARGE] = p->ios[NBD_CLASS_SMALL] + small;
	p->buffers[NBD_CLASS_SMALL] = mem + ios;
	p->buffers[NBD_CLASS_LARGE] = mem + ios + (size_t)small * NBD_SMALL;
	for (unsigned class = 0; class < NBD_CLASSES; class ++) {
		p->count[class] = class == NBD_CLASS_SMALL ? small : large;
		p->nfree[class] = p->nfree_least[class] = p->count[class];
	}
	p->wait_tail = &p->wait_head;
	if (mprotect(mem, ios, PROT_READ | PROT_WRITE) || !make_more(p, NBD_CLASS_SMALL) ||
	    !make_more(p, NBD_CLASS_LARGE)) {
		nbd_pool_free(p);
		return -ENOMEM;
	}
	return 0;
}

void nbd_pool_free(struct nbd_pool *p)
{
	if (p->mem)
		munmap(p->mem, p->mem_bytes);
	memset(p, 0, sizeof(*p));
}

/* Nobody needs the buffer any more: `req->release` of all requests. */
static void take_back(struct co_req *req)
{
	struct nbd_io *io = container_of(req, struct nbd_io, req);
	struct nbd_pool *p = io->pool;

	XBD_ASSERT(req->refs == 0 && io->share->held[io->class] > 0);
	if (--io->share->held[io->class] == 0)
		p->holders[io->class]--;
	put_on_free_list(p, io);
	p->nfree[io->class]++;
	XBD_ASSERT(p->nfree[io->class] <= p->count[io->class]);
	if (p->wait_head && p->freed)
		p->freed(p);
}

static void queue_for_more(struct nbd_pool *p, struct nbd_share *s)
{
	if (s->waiting)
		return;
	s->waiting = true;
	s->next = NULL;
	*p->wait_tail = s;
	p->wait_tail = &s->next;
}

/* May the share have one more buffer? It gets its first one as long as there is any. */
static bool may_have_one(const struct nbd_pool *p, const struct nbd_share *s, unsigned class)
{
	uint32_t kept = p->users > p->holders[class] ? p->users - p->holders[class] : 0;

	if (s->held[class] >= p->nfree[class])
		return false;
	return s->held[class] == 0 || p->nfree[class] > kept;
}

struct nbd_io *nbd_pool_get(struct nbd_pool *p, struct nbd_share *s, size_t bytes)
{
	unsigned class = bytes <= NBD_SMALL ? NBD_CLASS_SMALL : NBD_CLASS_LARGE;
	struct nbd_io *io;

	XBD_ASSERT(bytes <= NBD_LARGE);
	if (!may_have_one(p, s, class) || (!p->free[class] && !make_more(p, class))) {
		queue_for_more(p, s);
		return NULL;
	}
	io = p->free[class];
	p->free[class] = io->next;
	p->nfree[class]--;
	if (p->nfree[class] < p->nfree_least[class])
		p->nfree_least[class] = p->nfree[class];
	if (!io->touched) {
		io->touched = true;
		p->touched_bytes += class_bytes[class];
	}
	if (s->held[class]++ == 0)
		p->holders[class]++;
	memset(&io->req, 0, sizeof(io->req));
	io->req.refs = 1;
	io->req.buf = io->buffer;
	io->req.release = take_back;
	io->next = NULL;
	io->share = s;
	io->command = NULL;
	return io;
}

/*
 * The buffer freed last is handed out first. So those that nobody has needed since the last call
 * are the last ones of the free list.
 */
static void release_unused(struct nbd_pool *p, unsigned class)
{
	uint32_t used = p->nfree[class] - p->nfree_least[class];

	for (struct nbd_io *io = p->free[class]; io; io = io->next) {
		if (used > 0) {
			used--;
		} else if (io->touched) {
			(void)madvise(io->buffer, class_bytes[class], MADV_DONTNEED);
			io->touched = false;
			p->touched_bytes -= class_bytes[class];
		}
	}
	p->nfree_least[class] = p->nfree[class];
}

void nbd_pool_trim(struct nbd_pool *p)
{
	release_unused(p, NBD_CLASS_SMALL);
	release_unused(p, NBD_CLASS_LARGE);
}

struct nbd_share *nbd_pool_next_waiter(struct nbd_pool *p)
{
	struct nbd_share *s = p->wait_head;

	if (!s)
		return NULL;
	nbd_pool_unwait(p, s);
	return s;
}

void nbd_pool_unwait(struct nbd_pool *p, struct nbd_share *s)
{
	struct nbd_share **at = &p->wait_head;

	if (!s->waiting)
		return;
	while (*at != s)
		at = &(*at)->next;
	*at = s->next;
	if (p->wait_tail == &s->next)
		p->wait_tail = at;
	s->next = NULL;
	s->waiting = false;
}
