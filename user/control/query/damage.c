/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/damage.h"

#include "base/bits.h"
#include "base/minmax.h"
#include "control/query/ask.h"
#include "engine/core/record.h"

#define BATCH_REGIONS 8u /* a store gives readers only a few requests at a time */
#define TIMEOUT_MS    1000u

/* Of one view of one shard. */
struct scan {
	struct damage_search *d;
	uint32_t shard;
	uint64_t cut; /* 0 = the live blocks */
	uint64_t since, requests;
	unsigned n;
	uint8_t slot[XBD_REPLICAS_MAX];
	uint64_t ticket[XBD_REPLICAS_MAX]; /* by slot */
	struct lost_blocks *lost;
	const struct lost_region *base, *base_end; /* of the base, in the rest of the shard */
	uint64_t upto;
	uint32_t records;
	uint8_t repairable; /* slots */
};

static struct wire_call make_call(const struct scan *s, uint32_t slot, uint8_t answer,
				  struct xbd_send send)
{
	const struct meta_volume *v = s->d->copies->v;

	send.shard = v->shards[s->shard].id;
	send.commit = send.type == XBD_T_VIEW ? rec_volume_tag(&v->uuid) : s->ticket[slot];
	return node_call(nodes_find(s->d->nodes, node_in(v, s->shard, slot)), send, answer,
			 (struct call_tag){.slot = slot});
}

/* False = one has failed. */
static bool run_calls(const struct scan *s, struct wire_call *calls, unsigned n)
{
	ask_run(s->d->cl, calls, n, TIMEOUT_MS);
	for (unsigned i = 0; i < n; i++)
		if (calls[i].err || calls[i].status != XBD_S_OK)
			return false;
	return true;
}

/* The replicas that reply and were synced last. */
static uint8_t find_current(const struct copies *c, uint32_t shard)
{
	uint32_t newest = 1;
	uint8_t slots = 0;

	for (uint32_t k = 0; k < XBD_REPLICAS_MAX; k++) {
		const struct copy *copy = &c->of[shard][k];

		if (!copy->here || !copy->held || copy->synced < newest)
			continue;
		slots = (uint8_t)((copy->synced > newest ? 0 : slots) | 1u << k);
		newest = copy->synced;
	}
	return slots;
}

static bool is_damaged_everywhere(const struct copies *c, uint32_t shard)
{
	uint8_t slots = find_current(c, shard);

	for (uint32_t k = 0; k < XBD_REPLICAS_MAX; k++)
		if (slots >> k & 1 && !c->of[shard][k].damaged)
			return false;
	return slots;
}

/* A store that is not whole refuses, and an older one does so for the live blocks. */
static void get_tickets(struct scan *s, struct wire_call *calls)
{
	uint8_t slots = s->cut ? UINT8_MAX : find_current(s->d->copies, s->shard);
	unsigned n = 0;

	for (uint32_t k = 0; k < XBD_REPLICAS_MAX; k++)
		if (slots >> k & 1 && s->d->copies->of[s->shard][k].here)
			calls[n++] =
				make_call(s, k, XBD_T_VIEW_R,
					  (struct xbd_send){.type = XBD_T_VIEW, .ver2 = s->cut});
	(void)run_calls(s, calls, n);
	for (const struct wire_call *c = calls; c < calls + n; c++) {
		if (c->err || c->status != XBD_S_OK)
			continue;
		s->slot[s->n++] = (uint8_t)c->tag.slot;
		s->ticket[c->tag.slot] = c->commit;
	}
}

static uint64_t first_block(const struct scan *s)
{
	return (uint64_t)s->shard * s->d->copies->v->shard_blocks;
}

static void add_region(struct lost_blocks *lost, struct lost_region r)
{
	struct lost_region *at = realloc(lost->at, (lost->n + 1) * sizeof(*at));

	FOR_BITS (i, r.blocks)
		ranges_add(&lost->ranges, (r.first + i) * XBD_BLOCK_SIZE, XBD_BLOCK_SIZE);
	lost->ranges.is_partial |= !at;
	if (!at)
		return;
	lost->at = at;
	at[lost->n++] = r;
}

static void judge_region(struct scan *s, const struct wire_call *lists)
{
	const struct meta_volume *v = s->d->copies->v;
	struct lost_region r = {first_block(s) + lists->send.block};
	uint64_t in_base = 0, inherited = 0;

	if (s->base != s->base_end && s->base->first == r.first)
		in_base = s->base++->blocks;
	for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++) {
		uint32_t block = lists->send.block + i;
		uint64_t good = 0, bad = 0; /* the highest version of each kind, plus 1 */
		uint8_t damaged = 0;

		if (block >= meta_shard_blocks(v, s->shard) && block < XBD_BOOK_AT)
			continue;
		for (unsigned k = 0; k < s->n; k++) {
			const struct xbd_list_entry *e = &lists[k].list[i];
			uint64_t *kind = e->flags & XBD_F_BAD ? &bad : &good;

			*kind = max_u64(*kind, e->ver + 1);
			damaged |= (uint8_t)((kind == &bad) << s->slot[k]);
		}
		if (good >= bad)
			s->repairable |= damaged;
		else if (block >= XBD_BOOK_AT)
			s->records++;
		else
			r.blocks |= bit64(i);
		if (max_u64(good, bad) - 1 <= s->upto)
			inherited |= in_base & bit64(i);
	}
	s->lost->has_inherited |= inherited != 0;
	r.blocks |= inherited;
	if (r.blocks)
		add_region(s->lost, r);
}

static bool list_regions(struct scan *s, struct wire_call *calls, const uint32_t *region,
			 uint32_t count)
{
	unsigned n = 0;

	for (uint32_t i = 0; i < count; i++)
		for (unsigned k = 0; k < s->n; k++)
			calls[n++] =
				make_call(s, s->slot[k], XBD_T_LIST_R,
					  (struct xbd_send){.type = XBD_T_PEEK_LIST,
							    .block = region[i] * XBD_REGION_BLOCKS,
							    .count = XBD_REGION_BLOCKS,
							    .ver = XBD_VER_SEQ(++s->requests),
							    .ver2 = s->cut});
	if (count > s->d->budget || !run_calls(s, calls, n))
		return false;
	s->d->budget -= count;
	for (unsigned i = 0; i < n; i += s->n)
		judge_region(s, &calls[i]);
	return true;
}

/* The lowest region from `from` on in the base or any of the replies; UINT32_MAX = none. */
static uint32_t find_next(const struct scan *s, const struct wire_call *replies, uint32_t from)
{
	const struct lost_region *r = s->base;
	uint32_t next = UINT32_MAX;

	while (r != s->base_end && (r->first - first_block(s)) / XBD_REGION_BLOCKS < from)
		r++;
	if (r != s->base_end)
		next = (uint32_t)((r->first - first_block(s)) / XBD_REGION_BLOCKS);
	for (const struct wire_call *c = replies; c < replies + s->n; c++)
		for (uint32_t i = 0; i < c->count && i < BATCH_REGIONS; i++)
			if (c->regions[i] >= from && c->regions[i] < next)
				next = c->regions[i];
	return next;
}

/* False = it has not reached the end. */
static bool scan_regions(struct scan *s, struct wire_call *calls)
{
	uint32_t end = (s->cut ? XBD_BOOK_AT : XBD_BLOCKS_END) / XBD_REGION_BLOCKS;

	for (uint32_t from = 0; from < end;) {
		uint32_t region[BATCH_REGIONS], count = 0;

		for (unsigned k = 0; k < s->n; k++)
			calls[k] = make_call(s, s->slot[k], XBD_T_REGIONS_R,
					     (struct xbd_send){.type = XBD_T_PEEK_REGIONS,
							       .block = from,
							       .ver = s->cut,
							       .ver2 = s->since});
		if (!run_calls(s, calls, s->n))
			return false;
		while (count < BATCH_REGIONS && (from = find_next(s, calls, from)) < end)
			region[count++] = from++;
		if (!list_regions(s, calls, region, count))
			return false;
	}
	return true;
}

static int run_scan(struct scan *s)
{
	struct wire_call *calls = calloc(BATCH_REGIONS, XBD_REPLICAS_MAX * sizeof(*calls));

	if (!calls)
		return cluster_fail_memory(s->d->cl);
	(void)xbd_random(&s->requests, sizeof(s->requests));
	get_tickets(s, calls);
	s->lost->ranges.is_partial |= s->n ? !scan_regions(s, calls) : !s->cut || s->base;
	free(calls);
	return 0;
}

int damage_survey(struct copies *c, struct cluster *cl, const struct nodes *nodes)
{
	struct damage_search d = {cl, nodes, c, DAMAGE_REGIONS};
	struct lost_blocks lost = {0};
	int err = 0;

	c->lost_records = 0;
	for (uint32_t i = 0; i < c->v->nshards && !err; i++) {
		struct scan s = {&d, i, .since = UINT64_MAX, .lost = &lost};

		if (!is_damaged_everywhere(c, i))
			continue;
		err = run_scan(&s);
		c->lost_records += s.records;
		for (unsigned k = 0; k < s.n; k++)
			c->of[i][s.slot[k]].beyond_repair = !(s.repairable >> s.slot[k] & 1);
	}
	c->lost = lost.ranges;
	free(lost.at);
	return err;
}

int damage_find(struct damage_search *d, const struct damage_view *view, struct lost_blocks *out)
{
	struct scan s = {d,	      view->shard,
			 view->cut,   .since = view->in_history ? view->cut : UINT64_MAX,
			 .lost = out, .upto = view->upto};

	for (size_t i = 0; view->base && i < view->base->n; i++) {
		const struct lost_region *r = &view->base->at[i];

		if (r->first / d->copies->v->shard_blocks != s.shard)
			continue;
		s.base = s.base ?: r;
		s.base_end = r + 1;
	}
	if (!s.base && !view->in_history && !is_damaged_everywhere(d->copies, s.shard))
		return 0;
	return run_scan(&s);
}
