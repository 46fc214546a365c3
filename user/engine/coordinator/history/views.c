/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/history/views.h"

#include <string.h>

#include "engine/coordinator/history/keep.h"
#include "engine/coordinator/history/query.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/headroom.h"
#include "engine/coordinator/state/slots.h"

/* Continues with the newest cut of the fill that is below `version`. */
static void descend(struct co_fill *f, struct co_fill_worker *w, uint64_t version)
{
	const struct co_cut *cut = f->sh->history.cut;
	uint32_t i = co_cuts_rank(f->sh, version);

	while (i && !cut[i - 1].filling)
		i--;
	w->cut = i ? cut[i - 1].version : 0;
	w->step = i ? FILL_LIST : FILL_IDLE;
	w->listed = w->copies = 0;
	memset(w->query, 0, sizeof(w->query));
}

void co_views_begin(struct co_fill *f, struct co_fill_worker *w, uint32_t region)
{
	XBD_ASSERT(w->step == FILL_IDLE);
	w->region = region;
	descend(f, w, UINT64_MAX);
}

/* All cuts from the highest version in a view up to the view's own see the same blocks. */
static void end_if_equal(struct co_fill *f, struct co_fill_worker *w)
{
	uint64_t highest = 0;

	if (w->copies || w->todo)
		return;
	for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++)
		highest = max_u64(highest, w->list[FILL_SOURCE][i].ver);
	descend(f, w, min_u64(highest, w->cut));
}

static void take_list(struct co_fill *f, struct co_fill_worker *w, unsigned side,
		      const struct xbd_msg *m)
{
	memcpy(w->list[side], m->body, sizeof(w->list[side]));
	w->listed |= bit8(side);
	if (count_bits(w->listed) < FILL_SIDES)
		return;
	w->step = FILL_COPY;
	w->todo = 0;
	for (uint32_t i = 0; i < co_region_blocks(f->sh, w->region); i++) {
		const struct xbd_list_entry *held = &w->list[FILL_TARGET][i];

		if (held->ver != w->list[FILL_SOURCE][i].ver || held->flags & XBD_F_BAD)
			w->todo |= bit64(i);
	}
	end_if_equal(f, w);
}

/* True = its snapshot was deleted. */
static bool skip_if_deleted(struct co_fill *f, struct co_fill_worker *w)
{
	if (co_cuts_find(f->sh, w->cut))
		return false;
	for (struct co_fill_copy *c = f->copy; c < f->copy + FILL_COPIES; c++)
		if (c->worker == w)
			c->worker = NULL;
	descend(f, w, w->cut);
	return true;
}

static bool receive_list(struct co_fill *f, struct co_fill_worker *w, const struct xbd_msg *m)
{
	unsigned side = m->h.ver == w->query[FILL_TARGET].number ? FILL_TARGET : FILL_SOURCE;

	if (w->step != FILL_LIST || m->h.ver != w->query[side].number)
		return false;
	if (skip_if_deleted(f, w))
		return true;
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK)
		f->has_failed = true;
	else
		take_list(f, w, side, m);
	return true;
}

bool co_views_receive(struct co_fill *f, const struct xbd_msg *m)
{
	struct co_fill_worker *w;
	struct co_fill_copy *c;

	for (w = f->worker; m->h.type == XBD_T_LIST_R && w < f->worker + FILL_WORKERS; w++)
		if (receive_list(f, w, m))
			return true;
	c = co_keep_find(f, m);
	if (!c)
		return false;
	w = c->worker;
	if (!skip_if_deleted(f, w)) {
		co_keep_receive(f, c, m);
		end_if_equal(f, w);
	}
	return true;
}

static uint64_t send_lists(struct co_fill *f, struct co_fill_worker *w)
{
	uint64_t at = UINT64_MAX;

	for (unsigned side = 0; side < FILL_SIDES; side++) {
		if (w->listed >> side & 1)
			continue;
		co_query_send(
			f->sh, f->slot[side], &w->query[side],
			(struct xbd_send){.type = XBD_T_LIST,
					  .block = w->region * XBD_REGION_BLOCKS,
					  .count = XBD_REGION_BLOCKS,
					  .ver2 = w->cut,
					  .commit = side == FILL_SOURCE ? XBD_LIST_SYNCED : 0});
		at = min_u64(at, w->query[side].at);
	}
	return at;
}

uint64_t co_views_tick(struct co_fill *f)
{
	struct co_fill_worker *needy = f->worker, *end = f->worker + FILL_WORKERS;
	uint32_t window = FILL_WINDOW_MIN + (co_has_clients(f->sh->co) ? 0 : f->credit);
	uint64_t at = UINT64_MAX;

	for (struct co_fill_worker *w = f->worker; w < end; w++)
		if (w->step == FILL_LIST)
			at = min_u64(at, send_lists(f, w));
	for (struct co_fill_copy *c = f->copy; c < f->copy + FILL_COPIES; c++) {
		while (needy < end && (needy->step != FILL_COPY || !needy->todo))
			needy++;
		if (!c->worker && needy < end && c < f->copy + window)
			co_keep_begin(f, c, needy);
		if (c->worker)
			at = min_u64(at, co_keep_tick(f, c));
	}
	return at;
}
