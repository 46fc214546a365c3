/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/cuts.h"

#include "base/guard.h"
#include "base/minmax.h"
#include "control/query/damage.h"
#include "engine/core/record.h"

const char *const snapshot_state_words[] = {
#define X(name, word) word,
	SNAPSHOT_STATES(X)
#undef X
};

/* 1 = there are more, and the call asks for them. */
static int take_reply(void *ctx, struct wire_call *call)
{
	struct cut_list *list = call->tag.subject;
	struct xbd_cut *at;

	if (call->err || !call->count) {
		list->is_known = !call->err;
		list->n = call->err ? 0 : list->n;
		return 0;
	}
	at = realloc(list->at, (list->n + call->count) * sizeof(*at));
	if (!at)
		return -ENOMEM;
	memcpy(at + list->n, call->cuts, call->count * sizeof(*at));
	list->at = at;
	list->n += call->count;
	list->is_known = true;
	call->send.commit = at[list->n - 1].ver + 1;
	return call->flags & XBD_F_MORE && list->n < XBD_SHARD_CUTS_MAX;
}

static void add_calls(struct ask *a, struct cuts *c, const struct nodes *nodes,
		      const struct meta_volume *v)
{
	struct xbd_send send = {.type = XBD_T_CUTS, .ver2 = rec_volume_tag(&v->uuid)};

	*c = (struct cuts){.v = v, .of = calloc(v->nshards, sizeof(*c->of))};
	if (!c->of)
		a->err = -ENOMEM;
	for (uint32_t i = 0; c->of && v->has_book && i < v->nshards; i++)
		META_MEMBERS (&v->shards[i], k) {
			const struct meta_node *n =
				nodes_find_responsive(nodes, v->shards[i].member[k].node);

			send.shard = v->shards[i].id;
			if (n)
				ask_add(a, node_call(n, send, XBD_T_CUTS_R,
						     (struct call_tag){.subject = &c->of[i][k]}));
		}
}

int cuts_ask_all(struct cuts *c, size_t n, struct cluster *cl, const struct nodes *nodes)
{
	struct ask a = {.cl = cl, .timeout_ms = ASK_QUICK_MS, .take = take_reply};

	for (size_t i = 0; i < n; i++)
		add_calls(&a, &c[i], nodes, c[i].v);
	return ask_finish(&a);
}

int cuts_ask(struct cuts *c, struct cluster *cl, const struct nodes *nodes,
	     const struct meta_volume *v)
{
	c->v = v;
	return cuts_ask_all(c, 1, cl, nodes);
}

void cuts_release(struct cuts *c)
{
	for (uint32_t i = 0; c->of && i < c->v->nshards; i++)
		for (uint32_t k = 0; k < XBD_REPLICAS_MAX; k++)
			free(c->of[i][k].at);
	free(c->of);
	c->of = NULL;
}

static int compare_cut(const void *key, const void *element)
{
	uint64_t a = *(const uint64_t *)key, b = ((const struct xbd_cut *)element)->ver;

	return (a > b) - (a < b);
}

static const struct xbd_cut *find_cut(const struct cut_list *list, uint64_t cut)
{
	return list->n ? bsearch(&cut, list->at, list->n, sizeof(*list->at), compare_cut) : NULL;
}

const struct xbd_cut *cuts_find_whole(const struct cuts *c, uint32_t shard, uint32_t slot,
				      uint64_t cut)
{
	const struct xbd_cut *found = find_cut(&c->of[shard][slot], cut);

	return found && found->flags & XBD_CUT_F_WHOLE ? found : NULL;
}

/* Slots (bits) of one shard for one cut. A store that is still joining is not missed. */
struct holders {
	uint8_t wanted, silent, whole, good;
	uint32_t kept;
};

static struct holders find_holders(const struct cuts *c, uint32_t shard, uint64_t cut)
{
	struct holders h = {0};

	META_MEMBERS (&c->v->shards[shard], k) {
		const struct xbd_cut *found = cuts_find_whole(c, shard, k, cut);
		uint8_t bit = (uint8_t)(1u << k);

		h.wanted |= bit & ~c->v->shards[shard].joining;
		h.silent |= c->of[shard][k].is_known ? 0 : bit;
		if (!found)
			continue;
		h.whole |= bit;
		h.good |= found->flags & XBD_CUT_F_DAMAGED ? 0 : bit;
		h.kept = (uint32_t)max_u64(h.kept, found->kept);
	}
	return h;
}

static enum snapshot_state judge_shard(const struct holders *h)
{
	if (!h->whole)
		return h->silent ? SNAPSHOT_UNAVAILABLE : SNAPSHOT_LOST;
	if (!h->good)
		return SNAPSHOT_DAMAGED;
	return __builtin_popcount(h->good) < __builtin_popcount(h->wanted) ? SNAPSHOT_DEGRADED
									   : SNAPSHOT_COMPLETE;
}

struct snapshot_health cuts_judge(const struct cuts *c, const struct xbd_book_snapshot *s)
{
	struct snapshot_health all = {.replicas = c->v->replicas};

	for (uint32_t i = 0; i < s->nshards && i < c->v->nshards; i++) {
		struct holders h = find_holders(c, i, s->cut[i]);

		all.state = judge_shard(&h) > all.state ? judge_shard(&h) : all.state;
		all.replicas =
			(unsigned)min_u64(all.replicas, (unsigned)__builtin_popcount(h.whole));
		all.held += (uint64_t)h.kept * XBD_BLOCK_SIZE;
	}
	return all;
}

/* A member without damage may just lack the block, and one that is away may be the one with it. */
static bool may_lack_live_blocks(const struct copies *c)
{
	unsigned members = 0, replies = 0;

	META_MEMBERS (c->v->shards, k) {
		const struct copy *copy = &c->of[0][k];

		if (copy->damaged)
			return true;
		members++;
		replies += copy->here && copy->counted && copy->synced;
	}
	return replies <= members / 2;
}

/* part: the one shard of v. Snapshots that only clones or holds need are in the book too. */
static bool may_lack_history(struct cluster *cl, const struct nodes *nodes,
			     const struct meta_volume *v, const struct meta_volume *part)
{
	uint32_t shard = (uint32_t)(part->shards - v->shards);
	AUTO(book_blocks) book = {0};
	struct cuts c = {0};
	bool may_lack = book_read_snapshots(cl, nodes, v, &book) || cuts_ask(&c, cl, nodes, part);

	for (size_t i = 0; !may_lack && i < book.n; i++) {
		const struct xbd_book_snapshot *s = &book.at[i].snapshot;
		struct holders h;

		if (shard >= s->nshards)
			continue;
		h = find_holders(&c, 0, s->cut[shard]);
		may_lack = !h.good || h.good != h.whole;
	}
	cuts_release(&c);
	return may_lack;
}

bool cuts_may_need_former(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v, uint32_t shard)
{
	struct meta_volume part = *v;
	AUTO(copies) c = {0};

	XBD_ASSERT(shard < v->nshards);
	part.shards += shard;
	part.nshards = 1;
	return copies_ask(&c, cl, nodes, &part) || may_lack_live_blocks(&c) ||
	       GUARD(FORMER_KEEPS_HISTORY,
		     c.has_unlisted_book || may_lack_history(cl, nodes, v, &part));
}

/* Are all replicas that reply whole for the same cuts? */
static bool is_unanimous(const struct cuts *c, uint32_t shard)
{
	for (uint32_t k = 0; k < XBD_REPLICAS_MAX; k++)
		for (uint32_t i = 0; i < c->of[shard][k].n; i++) {
			struct holders h = find_holders(c, shard, c->of[shard][k].at[i].ver);

			if (h.wanted & ~h.silent & ~h.good || !h.good)
				return false;
		}
	return true;
}

static uint32_t count_cuts(const struct cuts *c, uint32_t shard)
{
	uint32_t most = 0;

	for (uint32_t k = 0; k < XBD_REPLICAS_MAX; k++)
		most = (uint32_t)max_u64(most, c->of[shard][k].n);
	return most;
}

/* Only what an opening would correct counts, or the manager would open the volume for ever. */
static void judge_copies(struct copies *copies, const struct cuts *c, uint32_t shard,
			 const struct book_blocks *book, bool is_current)
{
	uint32_t named[XBD_REPLICAS_MAX] = {0};

	for (const struct book_block *b = book->at; b < book->at + book->n; b++) {
		struct holders h;

		if (shard >= b->snapshot.nshards)
			continue;
		h = find_holders(c, shard, b->snapshot.cut[shard]);
		META_MEMBERS (&c->v->shards[shard], k) {
			named[k] += find_cut(&c->of[shard][k], b->snapshot.cut[shard]) != NULL;
			copies->of[shard][k].lacks_history |=
				h.whole && !((h.silent | (h.good ?: h.whole)) >> k & 1);
		}
	}
	META_MEMBERS (&c->v->shards[shard], k)
		copies->of[shard][k].has_stray_cuts = is_current && named[k] < c->of[shard][k].n;
}

static void consult_book(struct copies *copies, const struct cuts *c, struct cluster *cl,
			 const struct nodes *nodes)
{
	struct book_blocks book;
	int unsure = book_read_snapshots(cl, nodes, c->v, &book);
	bool is_current = !unsure && !copies_are_owned(copies) && !copies->lost_records;

	for (uint32_t i = 0; unsure >= 0 && i < c->v->nshards; i++)
		judge_copies(copies, c, i, &book, is_current);
	for (size_t i = 0; !unsure && i < book.n; i++)
		copies->lost_snapshots +=
			cuts_judge(c, &book.at[i].snapshot).state == SNAPSHOT_LOST;
	for (size_t i = 0; i < book.n; i++)
		copies->damaged_snapshots +=
			cuts_judge(c, &book.at[i].snapshot).state == SNAPSHOT_DAMAGED;
	free(book.at);
}

/* Returns whether the replicas agree, so that the book has nothing to add. */
static bool count_kept(struct copies *copies, const struct cuts *c)
{
	bool is_settled = copies->snapshots <= count_cuts(c, 0);

	copies->snapshots = count_cuts(c, 0);
	for (uint32_t i = 0; i < c->v->nshards; i++) {
		is_settled &= is_unanimous(c, i) && count_cuts(c, i) == count_cuts(c, 0);
		META_MEMBERS (&c->v->shards[i], k)
			for (uint32_t at = 0; at < c->of[i][k].n; at++)
				copies->of[i][k].kept += c->of[i][k].at[at].kept;
	}
	copies->has_complete_cuts = is_settled && copies->snapshots;
	FOR_ALL_MEMBERS (c->v, i, k)
		copies->has_complete_cuts &= c->of[i][k].is_known;
	return is_settled;
}

/*
 * Sets `snapshots` to a lower bound, from the first records of each book: replicas that have all
 * lost their list of cuts agree too.
 */
static int count_records(struct copies *copies, size_t n, struct cluster *cl,
			 const struct nodes *nodes)
{
	struct book_query *q = calloc(n + 1, sizeof(*q));
	size_t books = 0;
	int err;

	if (!q)
		return cluster_fail_memory(cl);
	for (size_t i = 0; i < n; i++)
		if (copies[i].v->has_book)
			q[books++] =
				(struct book_query){XBD_BOOK_SNAPSHOTS, XBD_BOOK_LIST, copies[i].v};
	err = book_read_quickly(cl, nodes, q, books);
	for (size_t i = 0, at = 0; i < n; at += copies[i++].v->has_book) {
		copies[i].snapshots = 0;
		for (uint32_t k = 0; copies[i].v->has_book && k < XBD_REGION_BLOCKS; k++)
			copies[i].snapshots += q[at].list[k].ver &&
					       !(q[at].list[k].flags & (XBD_F_ZERO | XBD_F_TRIM));
	}
	free(q);
	return err;
}

int cuts_survey_all(struct copies *copies, size_t n, struct cluster *cl, const struct nodes *nodes)
{
	struct cuts *c = calloc(n + 1, sizeof(*c));
	int err;

	if (!c)
		return cluster_fail_memory(cl);
	for (size_t i = 0; i < n; i++)
		c[i].v = copies[i].v;
	err = count_records(copies, n, cl, nodes) ?: cuts_ask_all(c, n, cl, nodes);
	for (size_t i = 0; i < n; i++) {
		err = err ?: damage_survey(&copies[i], cl, nodes);
		if (!err && !count_kept(&copies[i], &c[i]))
			consult_book(&copies[i], &c[i], cl, nodes);
		cuts_release(&c[i]);
	}
	free(c);
	return err;
}
