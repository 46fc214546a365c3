/* SPDX-License-Identifier: BSD-2-Clause */
#include <stdio.h>
#include <stdlib.h>

#include "engine/store/internal.h"
#include "views.h"

void views_check(const struct views *v, bool ok, const char *what)
{
	if (ok)
		return;
	fprintf(stderr, "seed %llu: %s\n", (unsigned long long)v->seed, what);
	abort();
}

uint64_t views_rand(struct views *v, uint64_t n)
{
	return fakedisk_rand(&v->rng) % n;
}

/* Groups lie across the ends of a table page and of an extent. */
uint32_t views_block(uint32_t i)
{
	static const uint32_t first[VIEW_GROUPS] = {230, 1024, 32240, 70000};

	return first[i / XBD_OP_BLOCKS] + i % XBD_OP_BLOCKS;
}

uint32_t views_flags(uint64_t ver)
{
	return !ver || ver % 8 == 6 ? XBD_F_ZERO : ver % 8 == 7 ? XBD_F_ZERO | XBD_F_TRIM : 0;
}

/* --- what operations do --- */

static bool changes_block(const struct view_op *o, uint32_t i)
{
	uint8_t kind = o->op.kind;

	if (kind == STORE_DROP)
		return true;
	return kind != STORE_READ && kind != STORE_CUT && i - o->first < o->op.count;
}

/* What the view of `cut` has for a block after the operation, if it had `ver`. */
static uint64_t find_result(const struct store_op *op, uint64_t cut, uint64_t ver)
{
	if (op->kind == STORE_DROP)
		return 0;
	if (op->ver > cut)
		return ver;
	if (op->kind == STORE_KEEP)
		return ver > op->cut ? ver : op->ver;
	if (op->kind == STORE_REPAIR)
		return op->ver == op->expect && op->flags & STORE_F_DEFRAG ? ver : op->ver;
	return max_u64(ver, op->ver);
}

static struct model_view *find_view(struct views *v, uint32_t shard, uint64_t cut)
{
	for (uint32_t k = 0; k < VIEW_CUTS; k++)
		if (v->view[shard][k].cut == cut)
			return &v->view[shard][k];
	return NULL;
}

static void apply_cut(struct views *v, const struct store_op *op)
{
	struct model_view *m = find_view(v, op->shard, op->cut);

	if (m && op->flags & STORE_F_DROP) {
		m->cut = 0;
	} else if (m && op->flags & STORE_F_SEAL) {
		m->whole = true;
		m->unsure = false;
	} else if (!m && !op->flags) {
		m = find_view(v, op->shard, 0);
		*m = v->view[op->shard][0];
		m->cut = op->cut;
		m->unsure = cuts_find(shard_find(v->rig.st, op->shard), op->cut)->late;
		m->known = !m->unsure;
	}
}

void views_apply(struct views *v, const struct view_op *o)
{
	const struct store_op *op = &o->op;

	if (op->kind == STORE_CUT)
		apply_cut(v, op);
	for (uint32_t k = 0; k < VIEW_CUTS; k++) {
		struct model_view *m = &v->view[op->shard][k];

		if (k && op->kind == STORE_DROP)
			m->cut = 0;
		for (uint32_t i = 0; m->cut && i < VIEW_BLOCKS; i++) {
			uint64_t ver = changes_block(o, i) ? find_result(op, m->cut, m->ver[i])
							   : m->ver[i];

			m->whole &= ver == m->ver[i] || !op_is_repair(op);
			m->ver[i] = ver;
		}
	}
}

/* --- comparing --- */

static void handle_open(void *ctx, int err)
{
	((struct rig *)ctx)->err = err;
}

void views_open(const struct views *v, struct rig *rig, uint64_t steps)
{
	rig->st = rig_new_store(rig->fd);
	rig->st->history.page_items = v->page_items;
	rig->err = 1;
	store_open(rig->st, handle_open, rig);
	while (steps && fakedisk_step(rig->fd))
		steps--;
	views_check(v, !steps || !rig->err,
		    rig->err == 1 ? "opening hangs" : store_error_text(rig->st));
}

/* Is an operation of this kind in flight? `cut` 0 = any. */
static bool is_busy(const struct views *v, uint32_t shard, uint8_t kind, uint8_t flags,
		    uint64_t cut)
{
	for (const struct view_op *o = v->ops; o < v->ops + VIEW_OPS; o++)
		if (o->busy && o->op.shard == shard && o->op.kind == kind &&
		    (!cut || (o->op.cut == cut && o->op.flags == flags)))
			return true;
	return false;
}

static void compare_block(const struct views *v, uint32_t shard, const struct model_view *m,
			  uint32_t i, uint64_t ver, bool whole)
{
	char text[120];

	if (ver == m->ver[i] || (!m->known && ver <= m->cut))
		return;
	for (const struct view_op *o = v->ops; o < v->ops + VIEW_OPS; o++)
		if (o->busy && o->op.shard == shard && changes_block(o, i) &&
		    find_result(&o->op, m->cut, m->ver[i]) == ver &&
		    (!whole || !op_is_repair(&o->op) ||
		     is_busy(v, shard, STORE_CUT, STORE_F_SEAL, m->cut)))
			return;
	snprintf(text, sizeof(text), "shard %u block %u of cut %lld has version %llu, not %llu",
		 shard, views_block(i), (long long)m->cut, (unsigned long long)ver,
		 (unsigned long long)m->ver[i]);
	views_check(v, false, text);
}

static void compare_view(const struct views *v, struct rig *rig, uint32_t shard,
			 struct model_view *m, bool whole)
{
	static uint8_t buf[XBD_OP_BLOCKS * XBD_BLOCK_SIZE] __attribute__((aligned(4096)));
	struct store_block b[XBD_OP_BLOCKS];

	for (uint32_t at = 0; at < VIEW_BLOCKS; at += XBD_OP_BLOCKS) {
		struct store_op op = {.kind = STORE_READ,
				      .shard = shard,
				      .block = views_block(at),
				      .count = XBD_OP_BLOCKS,
				      .cut = m->cut == UINT64_MAX ? 0 : m->cut,
				      .buf = buf,
				      .blocks = b};

		views_check(v, !rig_do(rig, &op), "a read has failed");
		for (uint32_t i = 0; i < XBD_OP_BLOCKS; i++) {
			compare_block(v, shard, m, at + i, b[i].ver, whole);
			views_check(v, b[i].flags == views_flags(b[i].ver), "a block is damaged");
			views_check(v,
				    filled(buf + (size_t)i * XBD_BLOCK_SIZE, shard, op.block + i,
					   b[i].flags ? 0 : b[i].ver),
				    "content is not of its version");
			m->ver[at + i] = b[i].ver;
		}
	}
	m->known = true;
}

static struct model_view compare_cut(struct views *v, struct rig *rig, uint32_t shard,
				     const struct xbd_cut *cut)
{
	const struct model_view *was = find_view(v, shard, cut->ver);
	struct model_view m = was ? *was : (struct model_view){.cut = cut->ver};
	bool whole = cut->flags & XBD_CUT_F_WHOLE;

	views_check(v, was || is_busy(v, shard, STORE_CUT, 0, cut->ver), "a dropped cut is back");
	views_check(v, !(cut->flags & XBD_CUT_F_DAMAGED), "a cut is damaged");
	if (whole && !m.whole)
		views_check(v, is_busy(v, shard, STORE_CUT, STORE_F_SEAL, m.cut), "a cut is whole");
	if (!whole && m.whole)
		views_check(v,
			    is_busy(v, shard, STORE_REPAIR, 0, 0) ||
				    is_busy(v, shard, STORE_KEEP, 0, 0),
			    "a seal is lost");
	compare_view(v, rig, shard, &m, whole);
	m.whole = whole;
	return m;
}

void views_compare(struct views *v, struct rig *rig, bool adopt)
{
	struct store_finding f;
	char text[200];

	while (store_take_finding(rig->st, &f)) {
		store_finding_text(&f, text, sizeof(text));
		/* a table page of a shard that the journal drops may be gone */
		views_check(v,
			    store_finding_class(f.kind) != FINDING_LOST ||
				    f.kind == FINDING_TABLE_LOST,
			    text);
	}
	for (uint32_t shard = 0; shard < VIEW_SHARDS; shard++) {
		struct model_view now[VIEW_CUTS] = {v->view[shard][0]};
		struct xbd_cut cuts[VIEW_CUTS];
		size_t n = store_list_cuts(rig->st, shard, 0, cuts, VIEW_CUTS);

		views_check(v, store_state(rig->st, shard)->synced, "a shard is demoted");
		views_check(v, n < VIEW_CUTS, "there are too many cuts");
		compare_view(v, rig, shard, &now[0], false);
		for (size_t k = 0; k < n; k++)
			now[k + 1] = compare_cut(v, rig, shard, &cuts[k]);
		for (uint32_t k = 1; k < VIEW_CUTS; k++) {
			const struct model_view *m = &v->view[shard][k];

			views_check(v,
				    !m->cut || cuts_find(shard_find(rig->st, shard), m->cut) ||
					    m->unsure ||
					    is_busy(v, shard, STORE_CUT, STORE_F_DROP, m->cut) ||
					    is_busy(v, shard, STORE_DROP, 0, 0),
				    "a cut is lost");
		}
		if (adopt)
			memcpy(v->view[shard], now, sizeof(now));
	}
}

void views_compare_space(const struct views *v)
{
	for (uint32_t shard = 0; shard < VIEW_SHARDS; shard++) {
		const struct model_view *all = v->view[shard];

		for (const struct model_view *m = all + 1; m < all + VIEW_CUTS; m++) {
			const struct model_view *next = all;
			struct xbd_cut cut;
			uint32_t kept = 0;

			if (!m->cut || !store_list_cuts(v->rig.st, shard, m->cut, &cut, 1))
				continue;
			for (const struct model_view *n = all; n < all + VIEW_CUTS; n++)
				next = n->cut > m->cut && n->cut < next->cut ? n : next;
			for (uint32_t i = 0; i < VIEW_BLOCKS; i++)
				kept += m->ver[i] != next->ver[i] && !views_flags(m->ver[i]);
			views_check(v, cut.kept == kept, "the space of a cut is counted wrong");
		}
	}
}
