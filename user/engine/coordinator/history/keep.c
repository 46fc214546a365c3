/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/history/keep.h"

#include "base/crc32c.h"
#include "engine/coordinator/history/query.h"
#include "engine/coordinator/resync/pace.h"
#include "engine/coordinator/state/reserve.h"
#include "engine/coordinator/state/slots.h"

#define SPACE_WAIT_NS (20 * NS_MS)

static uint32_t block_of(const struct co_fill_copy *c)
{
	return c->worker->region * XBD_REGION_BLOCKS + c->index;
}

static const struct xbd_list_entry *entry_of(const struct co_fill_copy *c, unsigned side)
{
	return &c->worker->list[side][c->index];
}

static void begin_keep(struct co_fill_copy *c, uint32_t flags)
{
	c->keeps = true;
	c->flags = (uint8_t)flags;
	c->query = (struct co_query){0};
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
static void choose_source(struct co_fill *f, struct co_fill_copy *c)
{
	uint8_t left = find_readable_slots(f) & (uint8_t)~c->tried;

	if (!left) {
		begin_keep(c, XBD_F_BAD);
		return;
	}
	c->from =
		left >> f->slot[FILL_SOURCE] & 1 ? f->slot[FILL_SOURCE] : (uint8_t)first_bit(left);
	c->tried |= bit8(c->from);
	c->query = (struct co_query){0};
	frag_set_forget(&c->arrived, 0);
}

void co_keep_begin(struct co_fill *f, struct co_fill_copy *c, struct co_fill_worker *w)
{
	const struct xbd_list_entry *e;

	XBD_ASSERT(!c->worker && w->todo);
	*c = (struct co_fill_copy){w, .index = (uint8_t)first_bit(w->todo),
				   .tried = bit8(f->slot[FILL_TARGET])};
	w->todo &= w->todo - 1;
	w->copies++;
	e = entry_of(c, FILL_SOURCE);
	if (!e->ver || (!e->crc && !(e->flags & XBD_F_BAD)))
		begin_keep(c, XBD_F_ZERO | (e->flags & XBD_F_TRIM));
	else
		choose_source(f, c);
}

static void take_data(struct co_fill *f, struct co_fill_copy *c, const struct xbd_msg *m)
{
	uint8_t *data = f->data[c - f->copy];
	struct frag_place at;

	if (XBD_STATUS(m->h.stamp) != XBD_S_OK) /* it may have a good copy all the same */
		f->formers &= (uint8_t)~bit8(c->from);
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK || m->h.flags & XBD_F_BAD || m->h.count != 1 ||
	    m->h.ver2 != entry_of(c, FILL_SOURCE)->ver) {
		choose_source(f, c);
		return;
	}
	if (!m->h.nfrag) {
		begin_keep(c, m->h.flags);
		return;
	}
	at = frag_locate(m->h.frag, m->h.len);
	(void)frag_set_add(&c->arrived, at, m->h.len);
	codec_copy_body(data + at.offset, m);
	if (!c->arrived.complete)
		return;
	frag_set_forget(&c->arrived, 0);
	c->crc = crc32c_block(f->sh->id, block_of(c), m->h.ver2, data);
	if (c->crc != m->h.crc)
		return; /* damaged in transit: the READ is retransmitted */
	co_pace_note_block(f->sh, f->slot[FILL_TARGET]);
	begin_keep(c, 0);
}

struct co_fill_copy *co_keep_find(struct co_fill *f, const struct xbd_msg *m)
{
	if (m->h.type != XBD_T_DATA && m->h.type != XBD_T_REPAIRED)
		return NULL;
	for (struct co_fill_copy *c = f->copy; c < f->copy + FILL_COPIES; c++)
		if (c->query.number == m->h.ver && c->worker &&
		    c->keeps == (m->h.type == XBD_T_REPAIRED))
			return c;
	return NULL;
}

void co_keep_receive(struct co_fill *f, struct co_fill_copy *c, const struct xbd_msg *m)
{
	if (!c->keeps) {
		take_data(f, c, m);
	} else if (XBD_STATUS(m->h.stamp) != XBD_S_OK) {
		f->has_failed = true;
	} else {
		f->sh->co->n.kept_repairs++;
		f->has_repaired |= !c->flags && entry_of(c, FILL_TARGET)->flags & XBD_F_BAD;
		f->credit += f->credit < FILL_COPIES - FILL_WINDOW_MIN;
		c->worker->copies--;
		c->worker = NULL;
	}
}

/* A fill that must pause ends, so that other shards get their turn. Damage is replaced in place. */
static bool take_space(struct co_fill *f, const struct co_fill_copy *c)
{
	int err = 0;

	if (entry_of(c, FILL_TARGET)->ver != entry_of(c, FILL_SOURCE)->ver)
		err = co_reserve_take_to_heal(f->sh, f->slot[FILL_TARGET], XBD_BLOCK_SIZE, false);
	f->has_failed |= err == -ENOSPC;
	return !err;
}

static uint64_t send_read(struct co_fill *f, struct co_fill_copy *c)
{
	struct co *co = f->sh->co;

	if (!c->query.number && co_pace_held(f->sh) >> f->slot[FILL_TARGET] & 1) {
		f->progress_at = co->now;
		return min_u64(co->pace.next_at, co->now + CTL_MAX_NS);
	}
	if (!c->query.number && !take_space(f, c))
		return co->now + SPACE_WAIT_NS;
	co_query_send(f->sh, c->from, &c->query,
		      (struct xbd_send){.type = XBD_T_READ,
					.flags = XBD_F_RECOVER,
					.block = block_of(c),
					.count = 1,
					.ver2 = c->worker->cut});
	return c->query.at;
}

static uint64_t send_keep(struct co_fill *f, struct co_fill_copy *c)
{
	struct xbd_send s = {.type = XBD_T_KEEP,
			     .flags = c->flags,
			     .block = block_of(c),
			     .count = 1,
			     .ver2 = c->worker->cut,
			     .commit = entry_of(c, FILL_SOURCE)->ver};

	if (!c->flags) {
		s.body = f->data[c - f->copy];
		s.body_len = XBD_BLOCK_SIZE;
		s.crc = &c->crc;
	}
	co_query_send(f->sh, f->slot[FILL_TARGET], &c->query, s);
	return c->query.at;
}

uint64_t co_keep_tick(struct co_fill *f, struct co_fill_copy *c)
{
	if (!c->keeps && !(find_readable_slots(f) >> c->from & 1))
		choose_source(f, c);
	if (f->sh->co->now < c->query.at)
		return c->query.at;
	if (c->query.number) /* a retransmission */
		f->credit /= 2;
	return c->keeps ? send_keep(f, c) : send_read(f, c);
}
