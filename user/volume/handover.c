/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/handover.h"

#include <stdlib.h>

static struct co_standby_config make_config(const struct handover *h, bool writer_waits)
{
	struct co_standby_config cfg = h->cfg;

	cfg.may_ask |= h->nepochs || h->summoned;
	cfg.wrote_in = writer_waits && !h->summoned && h->nepochs ? h->epochs[0] : 0;
	cfg.follows_clients = true;
	cfg.epochs = h->epochs;
	cfg.nepochs = h->nepochs;
	return cfg;
}

void handover_stand_by(struct handover *h, struct co *co, uint64_t now_ns)
{
	struct co_standby_config cfg = make_config(h, false);

	XBD_ASSERT(!h->blk->in_flight);
	h->role = HANDOVER_STANDBY;
	h->blk->holds_when_fenced = true;
	blk_hold(h->blk);
	co_stand_by(co, now_ns, &cfg);
}

static bool has_another_host_written(const struct handover *h, const struct co *co,
				     uint32_t nshards)
{
	for (uint32_t i = 0; i < nshards; i++)
		if (i >= h->nepochs || co_last_written(co, i) > h->epochs[i])
			return true;
	return false;
}

static enum handover_event step_standby(struct handover *h, struct co *co, uint32_t nshards)
{
	struct blk_waiters waiters = blk_waiters(h->blk);
	struct co_standby_config cfg = make_config(h, waiters.writer);

	if (co_is_fenced(co))
		return HANDOVER_LOST;
	if (!co_is_serving(co)) {
		co_standby_configure(co, &cfg);
		co_standby_set_wanted(co, waiters.any || h->summoned);
		return HANDOVER_NOTHING;
	}
	h->fenced_clients =
		has_another_host_written(h, co, nshards) ? blk_fence_writers(h->blk) : 0;
	h->role = HANDOVER_SERVING;
	blk_resume(h->blk);
	return HANDOVER_ACQUIRED;
}

static enum handover_event step_owner(struct handover *h, struct co *co)
{
	enum co_handover request = co_handover_state(co), last = h->last_request;

	if (co_is_fenced(co)) {
		if (!h->blk->holds_when_fenced)
			return HANDOVER_NOTHING;
		if (h->is_pinned(h->ctx)) {
			h->blk->holds_when_fenced = false;
			blk_resume(h->blk);
			return HANDOVER_FAILED_PINNED;
		}
	} else {
		h->last_request = request;
		if (request == CO_HANDOVER_NONE || request == CO_HANDOVER_STRANDED)
			return HANDOVER_NOTHING;
		if (request == CO_HANDOVER_REFUSED)
			return request == last ? HANDOVER_NOTHING : HANDOVER_REFUSED_OLD;
		if (h->is_pinned(h->ctx))
			return request == last ? HANDOVER_NOTHING : HANDOVER_REFUSED_PINNED;
	}
	blk_hold(h->blk);
	h->role = HANDOVER_LEAVING;
	return HANDOVER_NOTHING;
}

/* Without memory for the epochs, clients that have written will count as old writers. */
static void remember_epochs(struct handover *h, const struct co *co, uint32_t nshards)
{
	struct co_shard_status st;

	free(h->epochs);
	h->epochs = calloc(nshards, sizeof(*h->epochs));
	for (h->nepochs = 0;
	     h->epochs && h->nepochs < nshards && co_shard_status(co, h->nepochs, &st);)
		h->epochs[h->nepochs++] = st.served_epoch;
}

static enum handover_event step_leaver(struct handover *h, struct co *co, uint32_t nshards)
{
	bool fenced = co_is_fenced(co);

	if (fenced ? !h->blk->holds_when_fenced : co_handover_state(co) != CO_HANDOVER_ASKED) {
		blk_resume(h->blk);
		h->role = HANDOVER_SERVING;
		return HANDOVER_NOTHING;
	}
	if (h->blk->in_flight)
		return HANDOVER_NOTHING;
	remember_epochs(h, co, nshards);
	blk_mark_writers(h->blk);
	h->cfg.released = !fenced && h->nepochs ? h->epochs[0] : 0;
	h->cfg.hold_ms = fenced ? 0 : co_next_hold_ms(co);
	return fenced ? HANDOVER_LOST : HANDOVER_RELEASE;
}

enum handover_event handover_step(struct handover *h, struct co *co, uint32_t nshards)
{
	enum handover_event event = HANDOVER_NOTHING;

	if (co_handover_state(co) == CO_HANDOVER_STRANDED &&
	    (h->role == HANDOVER_STANDBY || h->role == HANDOVER_OPENING || !h->is_pinned(h->ctx))) {
		h->blk->holds_when_fenced = h->role != HANDOVER_OPENING;
		co_abandon(co);
		return HANDOVER_ABANDONED;
	}
	if (h->role == HANDOVER_OPENING && co_is_serving(co)) {
		h->role = HANDOVER_SERVING;
		return HANDOVER_ACQUIRED;
	}
	if (h->role == HANDOVER_STANDBY)
		return step_standby(h, co, nshards);
	if (h->role == HANDOVER_SERVING)
		event = step_owner(h, co);
	return h->role == HANDOVER_LEAVING ? step_leaver(h, co, nshards) : event;
}

void handover_free(struct handover *h)
{
	free(h->epochs);
	h->epochs = NULL;
	h->nepochs = 0;
}
