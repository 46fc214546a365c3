/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/history/fill.h"

#include <string.h>

#include "engine/coordinator/resync/prepare.h"
#include "engine/coordinator/history/query.h"
#include "engine/coordinator/history/views.h"
#include "engine/coordinator/recovery/members.h"
#include "engine/coordinator/state/admission.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/discard.h"
#include "engine/coordinator/state/slots.h"

#define LOOK_NS	     (50 * NS_MS)
#define PAUSE_MAX_NS (5 * NS_S)
#define STALLED_NS   (8 * NS_S)

static bool is_running(const struct co_shard *sh)
{
	return sh && sh->co->fill->sh == sh && sh->co->fill->epoch == sh->epoch;
}

/* Slots that lack the cut or have damage in it, and will not get it by a seal alone. */
static uint8_t find_needy_slots(const struct co_shard *sh, const struct co_cut *c)
{
	uint8_t sealing = c->seal | (c->version == sh->history.taken ? sh->history.clean : 0);

	return c->whole ? (uint8_t)((~c->whole | c->damaged) & ~sealing) : 0;
}

static uint8_t choose_at_random(struct co *co, uint8_t slots)
{
	for (uint64_t skip = co_random(co) % count_bits(slots); skip; skip--)
		slots &= (uint8_t)(slots - 1);
	XBD_ASSERT(first_bit(slots) < XBD_REPLICAS_MAX);
	return (uint8_t)first_bit(slots);
}

/*
 * A replica that is whole for the newest cut that the target needs; XBD_SLOT_NONE = none. A store
 * that has left need not be whole to have a good copy, so the target's own view will do then.
 */
static uint8_t choose_source(struct co_shard *sh, uint8_t target, uint8_t listed)
{
	for (uint32_t i = sh->history.ncuts; i--;) {
		const struct co_cut *c = &sh->history.cut[i];
		uint8_t slots = c->whole & listed & (uint8_t)~bit8(target);

		if (!slots && sh->history.formers)
			slots = c->whole & bit8(target) ?: c->whole & sh->history.formers;
		if (slots && find_needy_slots(sh, c) >> target & 1)
			return choose_at_random(sh->co, slots & (uint8_t)~c->damaged ?: slots);
	}
	return XBD_SLOT_NONE;
}

/* The target must have all cuts first, or it would not keep what it is given. */
static void begin_fill(struct co_shard *sh, uint8_t source, uint8_t target)
{
	struct co_fill *f = sh->co->fill;
	uint8_t formers = sh->history.formers;
	bool has_all = true, has_any = false;
	uint64_t since = 0;

	FOR_CUTS (sh, c) {
		c->filling = (c->whole >> source & find_needy_slots(sh, c) >> target) & 1;
		has_any |= c->filling;
		if (!has_any && (c->whole & ~c->damaged) >> target & 1)
			since = c->version;
		if (c->filling && !(c->present >> target & 1)) {
			co_cuts_order(sh, &c->add, bit8(target));
			has_all = false;
		}
		if (c->filling) { /* a store that has left is read in the next fill if it lacks one
				   */
			co_cuts_order(sh, &c->add, sh->history.formers & (uint8_t)~c->present);
			formers &= c->present;
		}
	}
	if (!has_all)
		return;
	memset(f, 0, offsetof(struct co_fill, worker));
	for (uint32_t i = 0; i < FILL_WORKERS; i++)
		f->worker[i].step = FILL_IDLE;
	f->sh = sh;
	f->epoch = sh->epoch;
	f->slot[FILL_SOURCE] = source;
	f->slot[FILL_TARGET] = target;
	f->formers = formers;
	f->since = since;
	f->progress_at = sh->co->now;
}

static void look_for_work(struct co_shard *sh)
{
	struct co_history *h = &sh->history;
	uint8_t listed = 0, targets = 0;

	h->waiting = 0;
	FOR_CUTS (sh, c)
		h->waiting |= find_needy_slots(sh, c) & co_slots_of_members(sh);
	h->look_at = h->waiting ? sh->co->now + LOOK_NS : UINT64_MAX;
	/* Also for one that is unusable just now: nothing looks again when it recovers. */
	FOR_BITS (i, co_slots_synced(sh))
		if (co_member_can_be_named(sh, i))
			co_admission_add(sh, bit8(i));
	FOR_BITS (i, co_slots_usable(sh) & co_slots_synced(sh)) {
		if (!h->sync[i].is_listed || !h->sync[i].was_synced)
			continue;
		listed |= bit8(i);
		if (!sh->replica[i].dirty.count && !h->sync[i].has_work)
			targets |= h->waiting & bit8(i);
	}
	co_prepare_look(sh, listed);
	while (targets && !is_running(sh->co->fill->sh)) {
		uint8_t target = choose_at_random(sh->co, targets);
		uint8_t source = choose_source(sh, target, listed);

		targets &= (uint8_t)~bit8(target);
		if (source != XBD_SLOT_NONE)
			begin_fill(sh, source, target);
	}
}

static void end_fill(struct co_fill *f)
{
	struct co_shard *sh = f->sh;
	struct co_history *h = &sh->history;
	uint8_t target = bit8(f->slot[FILL_TARGET]);
	bool is_done = !f->has_failed && !(h->formers & ~f->formers);

	f->sh = NULL;
	co_discard(sh->co, f->data, sizeof(f->data));
	h->pause_ns = is_done ? 0 : backoff_next(h->pause_ns, LOOK_NS, PAUSE_MAX_NS);
	h->look_at = sh->co->now + h->pause_ns;
	if (f->has_failed) {
		for (unsigned side = 0; side < FILL_SIDES; side++)
			co_cuts_relist(sh, f->slot[side], 0);
		return;
	}
	if (f->has_repaired)
		co_cuts_note_repair(sh, f->slot[FILL_TARGET]);
	FOR_CUTS (sh, c) {
		if (!c->filling)
			continue;
		c->damaged &= (uint8_t)~target; /* the store reports again what is left */
		c->searched |= is_done ? target : 0;
		co_cuts_order(sh, &c->seal, target);
	}
}

enum region_answer { REGION_NEXT, REGION_WAIT, REGION_END };

/* Merges the two ascending lists of regions. */
static enum region_answer take_region(struct co_fill *f, uint32_t *out)
{
	uint32_t lowest = UINT32_MAX;
	bool must_wait = false;

	for (struct co_fill_page *p = f->page; p < f->page + FILL_SIDES; p++) {
		while (p->next < p->count && p->region[p->next] < f->next_region)
			p->next++;
		if (p->is_here && p->next == p->count && p->has_more) {
			p->is_here = false;
			p->query = (struct co_query){0};
		}
		must_wait |= !p->is_here;
		if (p->next < p->count)
			lowest = (uint32_t)min_u64(lowest, p->region[p->next]);
	}
	if (must_wait)
		return REGION_WAIT;
	if (lowest >= XBD_BOOK_AT / XBD_REGION_BLOCKS || !co_region_blocks(f->sh, lowest))
		return REGION_END;
	*out = lowest;
	f->next_region = lowest + 1;
	return REGION_NEXT;
}

static void send_regions(struct co_fill *f)
{
	for (unsigned side = 0; side < FILL_SIDES; side++) {
		struct co_fill_page *p = &f->page[side];

		if (p->is_here)
			continue;
		co_query_send(f->sh, f->slot[side], &p->query,
			      (struct xbd_send){.type = XBD_T_REGIONS,
						.block = f->next_region,
						.ver2 = f->since});
		f->due_at = min_u64(f->due_at, p->query.at);
	}
}

static void continue_fill(struct co_fill *f)
{
	uint8_t needed = bit8(f->slot[FILL_SOURCE]) | bit8(f->slot[FILL_TARGET]);
	enum region_answer answer = REGION_NEXT;
	bool is_busy = false;

	f->formers &= f->sh->history.formers;
	f->has_failed |= needed & ~(co_slots_usable(f->sh) | f->sh->history.formers) ||
			 f->sh->co->now - f->progress_at >= STALLED_NS;
	if (f->has_failed) {
		end_fill(f);
		return;
	}
	for (struct co_fill_worker *w = f->worker; w < f->worker + FILL_WORKERS; w++) {
		uint32_t region;

		while (w->step == FILL_IDLE && (answer = take_region(f, &region)) == REGION_NEXT)
			co_views_begin(f, w, region);
		is_busy |= w->step != FILL_IDLE;
	}
	f->due_at = co_views_tick(f);
	if (answer == REGION_END && !is_busy)
		end_fill(f);
	else
		send_regions(f);
}

void co_fill_tick(struct co_shard *sh)
{
	if (sh->co->now >= sh->history.look_at)
		look_for_work(sh);
	if (is_running(sh) && sh->co->now >= sh->co->fill->due_at)
		continue_fill(sh->co->fill);
}

uint64_t co_fill_deadline(const struct co_shard *sh)
{
	const struct co_history *h = &sh->history;

	if (is_running(sh))
		return sh->co->fill->due_at;
	/* a replica that comes back wakes the shard */
	return h->waiting && !(h->waiting & co_slots_usable(sh)) && h->look_at > sh->co->now
		       ? UINT64_MAX
		       : h->look_at;
}

static bool take_regions(struct co_fill *f, const struct xbd_msg *m)
{
	for (struct co_fill_page *p = f->page; p < f->page + FILL_SIDES; p++) {
		if (p->is_here || p->query.number != m->h.ver)
			continue;
		f->has_failed |= XBD_STATUS(m->h.stamp) != XBD_S_OK;
		p->is_here = true;
		p->has_more = m->h.flags & XBD_F_MORE;
		p->next = 0;
		p->count = m->h.count;
		memcpy(p->region, m->body, m->body_len);
		return true;
	}
	return false;
}

bool co_fill_receive(struct co_shard *sh, const struct xbd_msg *m)
{
	struct co_fill *f = sh->co->fill;
	bool is_taken;

	if (!f || !is_running(sh))
		return false;
	is_taken = m->h.type == XBD_T_REGIONS_R ? take_regions(f, m) : co_views_receive(f, m);
	if (is_taken)
		f->progress_at = f->due_at = sh->co->now;
	return is_taken;
}
