/* SPDX-License-Identifier: BSD-2-Clause */
#include <string.h>

#include "fakedisk_impl.h"

static void borrow(struct pages *to, const struct pages *from, uint64_t n)
{
	memcpy(to->v, from->v, n * sizeof(*to->v));
	memset(to->borrowed, true, n * sizeof(*to->borrowed));
}

/* One write: whole, in part, or not. odds: of 8 sectors or writes this many survive. */
static void one(struct fakedisk *fd, const struct pending *p, enum fakedisk_cut cut, uint64_t odds)
{
	struct pages *to = fd->opts.volatile_cache ? &fd->dur : &fd->cur;
	bool torn = fakedisk_rand(&fd->rng) % 2;

	if (!p->data || cut == FAKEDISK_CUT_NONE)
		return;
	if (cut == FAKEDISK_CUT_ALL || (!torn && fakedisk_rand(&fd->rng) % 8 < odds))
		pages_put(to, p->offset, p->data, p->len);
	for (uint64_t at = 0; torn && cut == FAKEDISK_CUT_ANY && at < p->len; at += FAKEDISK_SECTOR)
		if (fakedisk_rand(&fd->rng) % 8 < odds)
			pages_put(to, p->offset + at, p->data + at, FAKEDISK_SECTOR);
}

struct fakedisk *fakedisk_after_cut(const struct fakedisk *fd, enum fakedisk_cut cut, uint64_t seed)
{
	struct fakedisk *to = fakedisk_new(&fd->opts);
	uint64_t odds;

	if (!to)
		return NULL;
	to->rng = seed;
	odds = 1 + fakedisk_rand(&to->rng) % 7;
	if (fd->opts.volatile_cache)
		borrow(&to->dur, &fd->dur, fd->pages);
	else
		borrow(&to->cur, &fd->cur, fd->pages);
	for (unsigned i = 0; i < fd->cached.n; i++)
		one(to, &fd->cached.v[i], cut, odds);
	for (unsigned i = 0; i < fd->inflight.n; i++)
		one(to, &fd->inflight.v[i], cut, odds);
	if (fd->opts.volatile_cache)
		borrow(&to->cur, &to->dur, fd->pages); /* always written first: copied then */
	return to;
}

unsigned fakedisk_undecided(const struct fakedisk *fd)
{
	unsigned n = fd->cached.n;

	for (unsigned i = 0; i < fd->inflight.n; i++)
		n += fd->inflight.v[i].data != NULL;
	return n;
}
