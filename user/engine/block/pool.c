/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/block/pool.h"

#include <errno.h>

#include "base/minmax.h"

#define PARTS_MIN  8u
#define STEP_BYTES (1u << 20) /* the pool grows by this much */

static const uint32_t class_bytes[BLK_CLASSES] = {BLK_SMALL, BLK_LARGE};

/* False: the class is at its limit, or the system has no memory. */
static bool commit_buffers(struct blk_pool *p, unsigned class)
{
	struct blk_pool_class *c = &p->class[class];
	size_t bytes = class_bytes[class], n = min_u64(c->limit - c->committed, STEP_BYTES / bytes);

	if (n == 0 || !p->pages->commit(c->buffers + c->committed * bytes, n * bytes)) {
		p->refused |= n > 0;
		return false;
	}
	c->committed += (uint32_t)n;
	return true;
}

static bool grow_class(struct blk_pool *p, unsigned class)
{
	struct blk_pool_class *c = &p->class[class];
	size_t bytes = class_bytes[class];

	if (c->made == c->committed && !commit_buffers(p, class))
		return false;
	for (size_t n = min_u64(c->committed - c->made, STEP_BYTES / bytes); n > 0;
	     n--, c->made++) {
		c->parts[c->made] = (struct blk_part){
			.pool = p, .class = (uint8_t)class, .buffer = c->buffers + c->made * bytes};
		list_append(&c->free, &c->parts[c->made].link);
	}
	return true;
}

/* One address range holds all parts, then all buffers. */
int blk_pool_init(struct blk_pool *p, const struct page_ops *pages, size_t mem_bytes,
		  uint32_t users_max)
{
	size_t small = mem_bytes / 3 / BLK_SMALL, large = (mem_bytes - mem_bytes / 3) / BLK_LARGE;
	size_t parts_bytes = (sizeof(struct blk_part) * (small + large) + 4095) & ~(size_t)4095;

	*p = (struct blk_pool){.pages = pages, .users_max = users_max};
	/* Each user may hold one buffer while it waits for its client; some must be left. */
	if (large < PARTS_MIN || large <= users_max)
		return -EINVAL;
	p->mem_bytes = parts_bytes + small * BLK_SMALL + large * BLK_LARGE;
	p->mem = pages->reserve(p->mem_bytes);
	if (!p->mem)
		return -ENOMEM;
	list_init(&p->waiters);
	for (unsigned i = 0; i < BLK_CLASSES; i++) {
		struct blk_pool_class *c = &p->class[i];

		c->parts = (struct blk_part *)p->mem + i * small;
		c->buffers = p->mem + parts_bytes + i * small * BLK_SMALL;
		c->limit = c->nfree = c->nfree_min = (uint32_t)(i ? large : small);
		list_init(&c->free);
	}
	if (pages->commit(p->mem, parts_bytes) && commit_buffers(p, BLK_CLASS_SMALL) &&
	    commit_buffers(p, BLK_CLASS_LARGE))
		return 0;
	blk_pool_free(p);
	return -ENOMEM;
}

void blk_pool_free(struct blk_pool *p)
{
	if (p->mem)
		p->pages->release(p->mem, p->mem_bytes);
	p->mem = NULL;
}

static void release_part(struct co_req *req)
{
	struct blk_part *part = container_of(req, struct blk_part, req);
	struct blk_pool *p = part->pool;
	struct blk_pool_class *c = &p->class[part->class];

	XBD_ASSERT(!req->refs && part->share->held[part->class] > 0 && c->nfree < c->limit);
	if (--part->share->held[part->class] == 0)
		c->holders--;
	list_prepend(&c->free, &part->link);
	c->nfree++;
	p->freed |= !list_is_empty(&p->waiters);
}

static bool may_take(const struct blk_pool *p, const struct blk_pool_class *c, uint32_t held)
{
	uint32_t reserved = p->users_max > c->holders ? p->users_max - c->holders : 0;

	return held < c->nfree && (held == 0 || c->nfree > reserved);
}

struct blk_part *blk_pool_get(struct blk_pool *p, struct blk_share *s, size_t bytes)
{
	unsigned class = bytes <= BLK_SMALL ? BLK_CLASS_SMALL : BLK_CLASS_LARGE;
	struct blk_pool_class *c = &p->class[class];
	struct blk_part *part;

	XBD_ASSERT(bytes <= BLK_LARGE);
	if (!may_take(p, c, s->held[class]) || (list_is_empty(&c->free) && !grow_class(p, class))) {
		if (!list_is_linked(&s->link))
			list_append(&p->waiters, &s->link);
		return NULL;
	}
	part = LIST_FIRST(struct blk_part, &c->free, link);
	list_remove(&part->link);
	if (--c->nfree < c->nfree_min)
		c->nfree_min = c->nfree;
	if (!part->touched)
		p->touched_bytes += class_bytes[class];
	if (s->held[class]++ == 0)
		c->holders++;
	part->touched = true;
	part->share = s;
	part->req = (struct co_req){.refs = 1, .release = release_part};
	return part;
}

/* A page may hold several buffers, so a range includes the neighbors that were discarded before. */
static void discard_surplus(struct blk_pool *p, struct blk_pool_class *c, size_t buffer_bytes)
{
	for (uint32_t first = 0, end; first < c->made; first = end + 1) {
		bool has_surplus = false;

		for (end = first; end < c->made && !c->parts[end].touched; end++) {
			XBD_ASSERT(!c->parts[end].req.refs);
			has_surplus |= c->parts[end].is_surplus;
			c->parts[end].is_surplus = false;
		}
		if (has_surplus)
			p->pages->discard(c->parts[first].buffer, (end - first) * buffer_bytes);
	}
}

/* No part is in use or touched. */
static void forget_parts(struct blk_pool *p)
{
	for (struct blk_pool_class *c = p->class; c < p->class + BLK_CLASSES; c++) {
		XBD_ASSERT(c->nfree == c->limit);
		c->made = 0;
		list_init(&c->free);
	}
	p->pages->discard(p->mem, (size_t)(p->class[BLK_CLASS_SMALL].buffers - p->mem));
}

/* Buffers are reused last in, first out, so the unneeded ones are at the end of the free list. */
void blk_pool_trim(struct blk_pool *p)
{
	for (unsigned i = 0; i < BLK_CLASSES; i++) {
		struct blk_pool_class *c = &p->class[i];
		uint32_t used = c->nfree - c->nfree_min;

		LIST_FOR_EACH (struct blk_part, part, &c->free, link) {
			if (used > 0) {
				used--;
			} else if (part->touched) {
				part->is_surplus = true;
				part->touched = false;
				p->touched_bytes -= class_bytes[i];
			}
		}
		c->nfree_min = c->nfree;
		discard_surplus(p, c, class_bytes[i]);
	}
	if (!p->touched_bytes)
		forget_parts(p);
}

struct blk_share *blk_pool_next_waiter(struct blk_pool *p)
{
	struct blk_share *s = LIST_FIRST(struct blk_share, &p->waiters, link);

	if (s)
		list_remove(&s->link);
	return s;
}
