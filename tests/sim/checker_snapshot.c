/* SPDX-License-Identifier: BSD-2-Clause */
/* The checker's part in snapshots, rollbacks and clones: see checker.h. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "checker_parts.h"

struct span {
	uint64_t after, before;
};

static void fail(struct checker *c, const struct csnapshot *snap, uint32_t block, const char *what)
{
	char text[300];

	snprintf(text, sizeof(text), "snapshot [inv %lu end %lu], block %u: %s",
		 (unsigned long)snap->inv, (unsigned long)snap->end, block, what);
	c->fail(c->ctx, text);
}

struct csnapshot *checker_snapshot(struct checker *c)
{
	struct csnapshot *snap =
		arena_zero(c->arena, sizeof(*snap) + c->blocks * sizeof(snap->block[0]));

	snap->inv = snap->after = ++c->now;
	snap->end = snap->before = NEVER;
	return snap;
}

void checker_snapshot_taken(struct checker *c, struct csnapshot *snap)
{
	if (snap->end == NEVER)
		snap->end = snap->before = ++c->now;
}

/* When, during the request for the snapshot, can p have been the content of the cell? */
static struct span find_span(const struct checker *c, const struct csnapshot *snap,
			     const struct part *p, uint32_t cell)
{
	struct span s = {max_u64(snap->inv, p->w->inv), snap->end};
	uint64_t first = min_u64(p->first, part_cap(c, p));

	if (part_cap(c, p) <= p->w->inv && p->w->inst != NO_INSTANCE)
		return (struct span){NEVER, 0};
	for (const struct part *q = c->block[p->block].newest; q; q = q->older) {
		if (q == p || !q->seen || !(q->mask >> cell & 1))
			continue;
		if (first < part_last(q, cell))
			s.before = min_u64(s.before, q->first);
		else if (q->first < part_last(p, cell))
			s.after = max_u64(s.after, part_last(q, cell));
	}
	return s;
}

/* Zeroes, and what a rollback has restored, may come from several writes. */
static struct span check_cell(struct checker *c, struct csnapshot *snap, uint32_t block,
			      uint32_t cell)
{
	uint32_t id = snap->block[block].id[cell], matches = 0;
	struct span all = {NEVER, 0};
	struct part *match = NULL;

	for (struct part *p = c->block[block].newest; p; p = p->older) {
		struct span s;

		if (p->id != id || !(p->mask >> cell & 1))
			continue;
		s = find_span(c, snap, p, cell);
		if (s.after >= s.before)
			continue;
		all = (struct span){min_u64(all.after, s.after), max_u64(all.before, s.before)};
		match = p;
		matches++;
	}
	if (!matches)
		fail(c, snap, block, "the volume did not have this content while it was taken");
	if (matches == 1 && id)
		part_was_read(c, match, cell, snap->inv, snap->end);
	return all;
}

static void confine(struct checker *c, struct csnapshot *snap, uint32_t block, struct span s)
{
	char text[160];

	if (s.after > snap->after) {
		snap->after = s.after;
		snap->after_block = block;
	}
	if (s.before < snap->before) {
		snap->before = s.before;
		snap->before_block = block;
	}
	if (snap->after < snap->before)
		return;
	snprintf(text, sizeof(text),
		 "not of one instant: it has a write from after %lu, and block %u from before %lu",
		 (unsigned long)snap->after, snap->before_block, (unsigned long)snap->before);
	fail(c, snap, snap->after_block, text);
}

void checker_snapshot_read(struct checker *c, struct csnapshot *snap, uint32_t block,
			   const uint8_t *data)
{
	struct csnapshot_block *b = &snap->block[block], got = {.known = true};

	for (uint32_t k = 0; k < c->cells; k++)
		if (!pattern_find(&c->pattern, block, data, c->edge[k], c->edge[k + 1], &got.id[k]))
			fail(c, snap, block, "read content that nobody wrote");
	if (b->known && memcmp(b->id, got.id, sizeof(got.id)) != 0)
		fail(c, snap, block, "its content has changed");
	snap->known += !b->known;
	*b = got;
	for (uint32_t k = 0; k < c->cells; k++)
		confine(c, snap, block, check_cell(c, snap, block, k));
}

bool checker_snapshots_differ(const struct csnapshot *a, const struct csnapshot *b, uint32_t block)
{
	const struct csnapshot_block *x = &a->block[block], *y = &b->block[block];

	return x->known && y->known && memcmp(x->id, y->id, sizeof(x->id)) != 0;
}

/* From now on a read of this content names the new write. */
static struct part *write_again(struct checker *c, uint32_t block, uint32_t id)
{
	struct cwrite *w = arena_zero(c->arena, sizeof(*w) + sizeof(w->part[0]));
	struct part *p = w->part;

	*w = (struct cwrite){.id = c->nwrites,
			     .inv = c->now - 1,
			     .inst = NO_INSTANCE,
			     .block = block,
			     .n = 1,
			     .zero = !id};
	*p = (struct part){.w = w,
			   .older = c->block[block].newest,
			   .id = id,
			   .block = block,
			   .seen = true,
			   .first = c->now};
	c->block[block].newest = p;
	if (id)
		c->part[id - 1] = p;
	return p;
}

void checker_restore(struct checker *c, const struct csnapshot *snap)
{
	XBD_ASSERT(snap->known == c->blocks);
	c->now += 2;
	c->nwrites++;
	for (uint32_t block = 0; block < c->blocks; block++) {
		const uint32_t *id = snap->block[block].id;
		struct cblock *b = &c->block[block];

		XBD_ASSERT(!b->pending && !b->reads);
		for (uint32_t k = 0; k < c->cells; k++) {
			uint32_t same = 0;

			while (id[same] != id[k])
				same++;
			b->cur[k] = same < k ? b->cur[same] : write_again(c, block, id[k]);
			b->cur[k]->mask |= (uint8_t)(1u << k);
		}
		b->settled = true;
		b->change = c->now;
	}
}
