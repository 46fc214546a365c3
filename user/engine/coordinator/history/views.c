/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/history/views.h"

#include <string.h>

#include "base/crc32c.h"
#include "engine/coordinator/history/query.h"
#include "engine/coordinator/resync/pace.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/reserve.h"
#include "engine/coordinator/state/slots.h"

#define SPACE_WAIT_NS (20 * NS_MS)

static void enter_step(struct co_fill_worker *w, enum co_fill_step step)
{
	w->step = step;
	w->listed = 0;
	memset(w->query, 0, sizeof(w->query));
	frag_set_forget(&w->arrived, 0);
}

/* Continues with the newest cut of the fill that is below `version`. */
static void descend(struct co_fill *f, struct co_fill_worker *w, uint64_t version)
{
	const struct co_cut *cut = f->sh->history.cut;
	uint32_t i = co_cuts_rank(f->sh, version);

	while (i && !cut[i - 1].filling)
		i--;
	w->cut = i ? cut[i - 1].version : 0;
	enter_step(w, i ? FILL_LIST : FILL_IDLE);
}

void co_views_begin(struct co_fill *f, struct co_fill_worker *w, uint32_t region)
{
	XBD_ASSERT(w->step == FILL_IDLE);
	w->region = region;
	descend(f, w, UINT64_MAX);
}

static uint32_t current_block(const struct co_fill_worker *w)
{
	return w->region * XBD_REGION_BLOCKS + first_bit(w->todo);
}

static const struct xbd_list_entry *current_entry(const struct co_fill_worker *w, unsigned side)
{
	return &w->list[side][first_bit(w->todo)];
}

static void begin_keep(struct co_fill_worker *w, uint32_t flags)
{
	w->flags = (uint8_t)flags;
	enter_step(w, FILL_KEEP);
}

/* A full store takes no writes, but it can be read. */
static uint8_t find_readable_slots(const struct co_fill *f)
{
	const struct co_shard *sh = f->sh;
	uint8_t slots = co_slots_usable(sh) | (sh->history.formers & f->formers);

	FOR_BITS (i, co_slots_promised(sh) & co_slots_of_members(sh)) {
		const struct co_link *l = &sh->replica[i].link;

		if (l->alive && l->failed_at && l->failure == XBD_S_NOSPACE)
			slots |= bit8(i);
	}
	return slots;
}

/* Any replica will do whose view has this version: the checksum covers it. */
static void choose_source(struct co_fill *f, struct co_fill_worker *w)
{
	uint8_t left = find_readable_slots(f) & (uint8_t)~w->tried;

	if (!left) {
		begin_keep(w, XBD_F_BAD);
		return;
	}
	w->from =
		left >> f->slot[FILL_SOURCE] & 1 ? f->slot[FILL_SOURCE] : (uint8_t)first_bit(left);
	w->tried |= bit8(w->from);
	enter_step(w, FILL_READ);
}

/* All cuts from the highest version in a view up to the view's own see the same blocks. */
static void begin_block(struct co_fill *f, struct co_fill_worker *w)
{
	const struct xbd_list_entry *e = w->list[FILL_SOURCE];
	uint64_t highest = 0;

	if (!w->todo) {
		for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++)
			highest = max_u64(highest, e[i].ver);
		descend(f, w, min_u64(highest, w->cut));
		return;
	}
	e = current_entry(w, FILL_SOURCE);
	w->tried = bit8(f->slot[FILL_TARGET]);
	if (!e->ver || (!e->crc && !(e->flags & XBD_F_BAD)))
		begin_keep(w, XBD_F_ZERO | (e->flags & XBD_F_TRIM));
	else
		choose_source(f, w);
}

static void take_list(struct co_fill *f, struct co_fill_worker *w, unsigned side,
		      const struct xbd_msg *m)
{
	memcpy(w->list[side], m->body, sizeof(w->list[side]));
	w->listed |= bit8(side);
	if (count_bits(w->listed) < FILL_SIDES)
		return;
	w->todo = 0;
	for (uint32_t i = 0; i < co_region_blocks(f->sh, w->region); i++) {
		const struct xbd_list_entry *held = &w->list[FILL_TARGET][i];

		if (held->ver != w->list[FILL_SOURCE][i].ver || held->flags & XBD_F_BAD)
			w->todo |= bit64(i);
	}
	begin_block(f, w);
}

static void take_data(struct co_fill *f, struct co_fill_worker *w, const struct xbd_msg *m)
{
	struct frag_place at;

	if (XBD_STATUS(m->h.stamp) != XBD_S_OK) /* it may have a good copy all the same */
		f->formers &= (uint8_t)~bit8(w->from);
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK || m->h.flags & XBD_F_BAD || m->h.count != 1 ||
	    m->h.ver2 != current_entry(w, FILL_SOURCE)->ver) {
		choose_source(f, w);
		return;
	}
	if (!m->h.nfrag) {
		begin_keep(w, m->h.flags);
		return;
	}
	at = frag_locate(m->h.frag, m->h.len);
	(void)frag_set_add(&w->arrived, at, m->h.len);
	codec_copy_body(w->data + at.offset, m);
	if (!w->arrived.complete)
		return;
	frag_set_forget(&w->arrived, 0);
	w->crc = crc32c_block(f->sh->id, current_block(w), m->h.ver2, w->data);
	if (w->crc != m->h.crc)
		return; /* damaged in transit: the READ is retransmitted */
	co_pace_note_block(f->sh, f->slot[FILL_TARGET]);
	begin_keep(w, 0);
}

static void take_kept(struct co_fill *f, struct co_fill_worker *w)
{
	f->sh->co->n.kept_repairs++;
	f->has_repaired |= !w->flags && current_entry(w, FILL_TARGET)->flags & XBD_F_BAD;
	w->todo &= w->todo - 1;
	begin_block(f, w);
}

bool co_views_receive(struct co_fill *f, struct co_fill_worker *w, const struct xbd_msg *m)
{
	static const uint8_t reply[] = {
		[FILL_LIST] = XBD_T_LIST_R, [FILL_READ] = XBD_T_DATA, [FILL_KEEP] = XBD_T_REPAIRED};
	unsigned side = m->h.ver == w->query[FILL_TARGET].number ? FILL_TARGET : FILL_SOURCE;

	if (m->h.type != reply[w->step] || m->h.ver != w->query[side].number)
		return false;
	if (!co_cuts_find(f->sh, w->cut))
		descend(f, w, w->cut); /* its snapshot was deleted */
	else if (w->step == FILL_READ)
		take_data(f, w, m);
	else if (XBD_STATUS(m->h.stamp) != XBD_S_OK)
		f->has_failed = true;
	else if (w->step == FILL_LIST)
		take_list(f, w, side, m);
	else
		take_kept(f, w);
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

/* A fill that must pause ends, so that other shards get their turn. Damage is replaced in place. */
static bool take_space(struct co_fill *f, const struct co_fill_worker *w)
{
	int err = 0;

	if (current_entry(w, FILL_TARGET)->ver != current_entry(w, FILL_SOURCE)->ver)
		err = co_reserve_take_to_heal(f->sh, f->slot[FILL_TARGET], XBD_BLOCK_SIZE, false);
	f->has_failed |= err == -ENOSPC;
	return !err;
}

static uint64_t send_read(struct co_fill *f, struct co_fill_worker *w)
{
	struct co *co = f->sh->co;

	if (co_pace_held(f->sh) >> f->slot[FILL_TARGET] & 1 && !w->query[FILL_SOURCE].number) {
		f->progress_at = co->now;
		return min_u64(co->pace.next_at, co->now + CTL_MAX_NS);
	}
	if (!w->query[FILL_SOURCE].number && !take_space(f, w))
		return co->now + SPACE_WAIT_NS;
	co_query_send(f->sh, w->from, &w->query[FILL_SOURCE],
		      (struct xbd_send){.type = XBD_T_READ,
					.flags = XBD_F_RECOVER,
					.block = current_block(w),
					.count = 1,
					.ver2 = w->cut});
	return w->query[FILL_SOURCE].at;
}

static uint64_t send_keep(struct co_fill *f, struct co_fill_worker *w)
{
	struct xbd_send s = {.type = XBD_T_KEEP,
			     .flags = w->flags,
			     .block = current_block(w),
			     .count = 1,
			     .ver2 = w->cut,
			     .commit = current_entry(w, FILL_SOURCE)->ver};

	if (!w->flags) {
		s.body = w->data;
		s.body_len = XBD_BLOCK_SIZE;
		s.crc = &w->crc;
	}
	co_query_send(f->sh, f->slot[FILL_TARGET], &w->query[FILL_TARGET], s);
	return w->query[FILL_TARGET].at;
}

uint64_t co_views_tick(struct co_fill *f, struct co_fill_worker *w)
{
	if (w->step == FILL_READ && !(find_readable_slots(f) >> w->from & 1))
		choose_source(f, w);
	if (w->step == FILL_LIST)
		return send_lists(f, w);
	if (w->step == FILL_READ)
		return send_read(f, w);
	return w->step == FILL_KEEP ? send_keep(f, w) : UINT64_MAX;
}
