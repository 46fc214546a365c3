/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/handover.h"

#include <stdlib.h>

#include "base/minmax.h"
#include "base/time.h"
#include "engine/core/rules.h"

#define RECONNECT_NS (5 * NS_S)	 /* a volume without clients is not unused before this time */
#define MAP_NS	     (60 * NS_S) /* ... or this one, if this host has requested it for a device */
#define AWAY_NS	     (20 * NS_S) /* for the command that has had the volume vacated */
/* Clients that read for this long while a writer runs elsewhere are no target of a migration ... */
#define OVERLAP_NS (500 * NS_MS)
/* ... so their first write can wait longer, for a writer that sends requests less often. */
#define LONG_QUIET_NS (3 * NS_S)

static bool is_blocked(const struct handover *h)
{
	return h->rival.blocks_write && !h->summoned;
}

static struct co_standby_config make_config(const struct handover *h, bool writer_waits)
{
	struct co_standby_config cfg = h->cfg;

	cfg.is_patient = !cfg.wants_unused && !is_blocked(h);
	cfg.wants_unused |= blk_has_path(h->blk, BLK_PATH_STANDBY) && XBD_RULE(N3_FOLLOWS);
	cfg.may_ask |= (h->nepochs && !h->inherited) || writer_waits || h->summoned;
	cfg.wrote_in = writer_waits && !h->summoned && h->nepochs ? h->epochs[0] : 0;
	cfg.may_ask &= !h->only_resumes;
	cfg.follows_clients = !h->only_resumes;
	cfg.only_watches |= blk_now(h->blk) < h->away_until && !blk_count_clients(h->blk, 1) &&
			    !h->summoned && !cfg.wants_unused;
	cfg.wants_unused |= is_blocked(h);
	cfg.is_summoned = h->summoned;
	cfg.epochs = h->epochs;
	cfg.nepochs = h->nepochs;
	if (h->is_paused) {
		cfg.only_watches = true;
		cfg.may_ask &= cfg.wrote_in != 0; /* then it only announces them */
		cfg.follows_clients = cfg.wants_unused = false;
	}
	return cfg;
}

/* If the volume has grown under another owner, all data in its new shards is that owner's. */
static void add_new_shards(struct handover *h, const struct co *co)
{
	struct co_shard_status st;

	while (h->nepochs && !h->lacks_epochs && co_shard_status(co, h->nepochs, &st)) {
		uint32_t *epochs = realloc(h->epochs, (h->nepochs + 1ul) * sizeof(*epochs));

		if (!epochs)
			return;
		h->epochs = epochs;
		h->epochs[h->nepochs++] = 0;
	}
}

bool handover_inherit(struct handover *h, struct co *co, const uint32_t *epochs, uint32_t n)
{
	struct co_standby_config cfg;

	/* An opening that has begun would not search for writes after these epochs. */
	if (!n || co_has_begun_opening(co))
		return false;
	if (h->nepochs)
		return epochs[0] <= h->epochs[0];
	h->epochs = calloc(n, sizeof(*h->epochs));
	if (!h->epochs)
		return false;
	for (; h->nepochs < n; h->nepochs++)
		h->epochs[h->nepochs] = (uint32_t)min_u64(epochs[h->nepochs], XBD_EPOCH_MAX);
	h->inherited = true;
	add_new_shards(h, co);
	cfg = make_config(h, false);
	cfg.follows_clients = h->role == HANDOVER_STANDBY;
	co_standby_configure(co, &cfg);
	return true;
}

bool handover_continue(struct handover *h, struct co *co, const uint32_t *epochs, uint32_t n,
		       bool inherited)
{
	if (h->nepochs || !handover_inherit(h, co, epochs, n))
		return false;
	h->inherited = inherited;
	return true;
}

void handover_stand_by(struct handover *h, struct co *co, uint64_t now_ns)
{
	struct co_standby_config cfg;

	XBD_ASSERT(!h->blk->in_flight);
	add_new_shards(h, co);
	cfg = make_config(h, false);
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

/* Once a client has left, the others may have come for a migration. */
static void follow_clients(struct handover *h)
{
	struct handover_rival *r = &h->rival;
	size_t channels = blk_count_clients(h->blk, SIZE_MAX);

	if (channels < r->channels)
		*r = (struct handover_rival){.blocks_write = r->blocks_write};
	r->channels = channels;
}

static void delay_first_write(struct handover *h, const struct co *co)
{
	bool overlaps = h->rival.overlap_ns >= OVERLAP_NS && XBD_RULE(S15_OVERLAP);

	h->rival.blocks_write = false;
	h->rival.reading_ns = h->rival.read_at = 0;
	h->writes_at = 0;
	if (!co_is_borrowed(co) || !XBD_RULE(S13_QUIET))
		return;
	h->writes_at = blk_now(h->blk) + (overlaps ? LONG_QUIET_NS : HANDOVER_QUIET_MS * NS_MS);
	blk_hold_changes(h->blk, h->writes_at);
}

/* A pinned volume cannot go back, so its writes would wait for nothing. */
static void step_first_write(struct handover *h, const struct co *co)
{
	uint64_t now = blk_now(h->blk);

	if (co_is_recalled(co, now) && !h->is_pinned(h->ctx)) {
		blk_hold_changes(h->blk, now + HANDOVER_QUIET_MS * NS_MS);
	} else if (now < h->writes_at) {
		blk_hold_changes(h->blk, h->writes_at);
	} else {
		h->writes_at = 0;
		blk_resume(h->blk);
	}
}

static void measure_reading(struct handover *h)
{
	struct handover_rival *r = &h->rival;
	uint64_t now = blk_now(h->blk);

	follow_clients(h);
	if (!h->blk->in_flight)
		return;
	if (r->read_at)
		r->reading_ns += min_u64(now - r->read_at, HANDOVER_QUIET_MS * NS_MS);
	r->read_at = now;
}

static void note_recall(struct handover *h)
{
	h->rival.recalls++;
	h->rival.overlap_ns += h->rival.reading_ns;
	h->rival.blocks_write = blk_waiters(h->blk).change && XBD_RULE(S14_BLOCKED);
}

static enum handover_event acquire(struct handover *h, const struct co *co, uint32_t nshards)
{
	bool written;

	if (h->is_paused)
		return HANDOVER_NOTHING;
	written = has_another_host_written(h, co, nshards);
	if (h->device == HANDOVER_DEVICE_WAITS)
		h->device = written && XBD_RULE(H3_DEVICE) ? HANDOVER_DEVICE_STALE
							   : HANDOVER_DEVICE_RESUMES;
	if (h->role == HANDOVER_STANDBY) {
		/* The other writer is gone, but it has changed what these clients have read. */
		if (written && is_blocked(h) && XBD_RULE(H4_OUTRUN))
			blk_mark_all_writers(h->blk);
		/* Front ends verify the writers of an earlier process, each by its own record. */
		h->fenced_clients = written && !h->inherited ? blk_fence_writers(h->blk) : 0;
		blk_resume(h->blk);
		delay_first_write(h, co);
	}
	h->role = HANDOVER_SERVING;
	h->unused_at = blk_now(h->blk) + (h->cfg.wants_unused ? MAP_NS : RECONNECT_NS);
	return HANDOVER_ACQUIRED;
}

static void configure_standby(struct handover *h, struct co *co)
{
	struct blk_waiters waiters = blk_waiters(h->blk);
	struct co_standby_config cfg;

	waiters.writer |= h->device == HANDOVER_DEVICE_WAITS;
	follow_clients(h);
	h->rival.blocks_write &= waiters.change;
	waiters.any &= !is_blocked(h);
	cfg = make_config(h, waiters.writer);
	cfg.only_readers = waiters.only_readers && h->device != HANDOVER_DEVICE_WAITS;
	co_standby_configure(co, &cfg);
	co_standby_set_wanted(co, waiters.any || waiters.writer || h->summoned || h->only_resumes);
}

void handover_pause(struct handover *h, struct co *co, bool is_paused)
{
	h->is_paused = is_paused;
	if (h->role == HANDOVER_STANDBY && !co_is_fenced(co) && !co_is_serving(co))
		configure_standby(h, co);
}

static enum handover_event step_standby(struct handover *h, struct co *co, uint32_t nshards)
{
	if (co_is_fenced(co))
		return HANDOVER_LOST;
	if (co_is_serving(co))
		return acquire(h, co, nshards);
	h->fenced_clients = 0;
	if (co_standby_is_overwritten(co)) {
		h->fenced_clients = blk_fence_writers(h->blk);
		if (h->device == HANDOVER_DEVICE_WAITS)
			h->device = HANDOVER_DEVICE_STALE;
	}
	configure_standby(h, co);
	return h->fenced_clients ? HANDOVER_OVERWRITTEN : HANDOVER_NOTHING;
}

static bool vacates(const struct handover *h, const struct co *co)
{
	return h->may_vacate && co_is_asked_to_vacate(co, blk_now(h->blk)) &&
	       !blk_count_clients(h->blk, 1) && !h->is_pinned(h->ctx);
}

static bool yields_unused_volume(struct handover *h, const struct co *co)
{
	if (vacates(h, co))
		return true;
	if (blk_count_clients(h->blk, 1) && XBD_RULE(S10_UNUSED)) {
		h->unused_at = 0;
		h->had_path = blk_has_path(h->blk, BLK_PATH_ACTIVE);
		return false;
	}
	if (!h->unused_at) /* a multipath client does not wait for its own reconnect */
		h->unused_at = blk_now(h->blk) + (h->had_path ? 0 : RECONNECT_NS);
	return blk_now(h->blk) >= h->unused_at && !h->cfg.wants_unused &&
	       co_is_wanted_if_unused(co, blk_now(h->blk)) && !h->is_pinned(h->ctx);
}

static enum handover_event step_owner(struct handover *h, struct co *co)
{
	enum co_handover request = co_handover_state(co), last = h->last_request;
	bool is_delayed = h->writes_at != 0;

	if (co_is_borrowed(co))
		measure_reading(h);
	else
		h->rival.overlap_ns = h->rival.recalls = 0;
	if (is_delayed)
		step_first_write(h, co);
	if (co_is_fenced(co)) {
		if (!h->blk->holds_when_fenced)
			return HANDOVER_NOTHING;
		if (h->has_device(h->ctx)) {
			h->device = HANDOVER_DEVICE_WAITS;
			blk_mark_all_writers(h->blk);
		} else if (h->is_pinned(h->ctx)) {
			h->blk->holds_when_fenced = false;
			blk_resume(h->blk);
			return HANDOVER_FAILED_PINNED;
		}
	} else if (!yields_unused_volume(h, co)) {
		h->last_request = request;
		if (request == CO_HANDOVER_NONE || request == CO_HANDOVER_STRANDED)
			return HANDOVER_NOTHING;
		if (request == CO_HANDOVER_REFUSED)
			return request == last ? HANDOVER_NOTHING : HANDOVER_REFUSED_OLD;
		if (h->is_pinned(h->ctx))
			return request == last ? HANDOVER_NOTHING : HANDOVER_REFUSED_PINNED;
		/* A reader elsewhere must not make a write wait anew with each handover. */
		if (is_delayed && !co_is_recalled(co, blk_now(h->blk)) &&
		    blk_waiters(h->blk).change)
			return HANDOVER_NOTHING;
	}
	blk_hold(h->blk);
	h->role = HANDOVER_LEAVING;
	return HANDOVER_NOTHING;
}

/* Without memory for the epochs, clients that have written will count as old writers. */
static void remember_epochs(struct handover *h, const struct co *co, uint32_t nshards)
{
	struct co_shard_status st;

	h->inherited = h->lacks_epochs = false;
	free(h->epochs);
	h->epochs = calloc(nshards, sizeof(*h->epochs));
	for (h->nepochs = 0;
	     h->epochs && h->nepochs < nshards && co_shard_status(co, h->nepochs, &st);)
		h->epochs[h->nepochs++] = st.served_epoch;
}

void handover_suspend(struct handover *h, const struct co *co, uint32_t nshards)
{
	if (h->role != HANDOVER_SERVING && h->role != HANDOVER_LEAVING)
		return;
	remember_epochs(h, co, nshards);
	blk_mark_writers(h->blk);
}

static enum handover_event step_leaver(struct handover *h, struct co *co, uint32_t nshards)
{
	bool fenced = co_is_fenced(co);

	if (fenced ? !h->blk->holds_when_fenced
		   : co_handover_state(co) != CO_HANDOVER_ASKED && !yields_unused_volume(h, co)) {
		blk_resume(h->blk);
		if (h->writes_at)
			step_first_write(h, co);
		h->role = HANDOVER_SERVING;
		return HANDOVER_NOTHING;
	}
	if (h->blk->in_flight)
		return HANDOVER_NOTHING;
	remember_epochs(h, co, nshards);
	if (co_is_borrowed(co) && co_is_recalled(co, blk_now(h->blk)))
		note_recall(h);
	blk_mark_writers(h->blk);
	h->away_until = vacates(h, co) ? blk_now(h->blk) + AWAY_NS : 0;
	h->cfg.released = !fenced && h->nepochs ? h->epochs[0] : 0;
	h->cfg.hold_ms = fenced ? 0 : co_next_hold_ms(co);
	return fenced ? HANDOVER_LOST : HANDOVER_RELEASE;
}

/* A standby path never asks for a handover. The active one has died for lack of a quorum. */
static bool is_stranded(const struct handover *h, const struct co *co)
{
	return co_handover_state(co) == CO_HANDOVER_STRANDED ||
	       (h->had_path && h->role == HANDOVER_SERVING && !blk_count_clients(h->blk, 1) &&
		co_is_stranded_and_wanted(co, blk_now(h->blk)));
}

static enum handover_event step_role(struct handover *h, struct co *co, uint32_t nshards)
{
	enum handover_event event = HANDOVER_NOTHING;

	if (is_stranded(h, co) &&
	    (h->role == HANDOVER_STANDBY || h->role == HANDOVER_OPENING || !h->is_pinned(h->ctx))) {
		h->blk->holds_when_fenced = h->role != HANDOVER_OPENING;
		co_abandon(co);
		return HANDOVER_ABANDONED;
	}
	if (h->role == HANDOVER_OPENING && co_is_serving(co))
		return acquire(h, co, nshards);
	if (h->role == HANDOVER_STANDBY)
		return step_standby(h, co, nshards);
	if (h->role == HANDOVER_SERVING)
		event = step_owner(h, co);
	return h->role == HANDOVER_LEAVING ? step_leaver(h, co, nshards) : event;
}

enum handover_event handover_step(struct handover *h, struct co *co, uint32_t nshards)
{
	enum handover_event event = step_role(h, co, nshards);

	if (!list_is_empty(&h->blk->paths))
		blk_step_paths(h->blk, h->role == HANDOVER_SERVING && co_has_quorum(co));
	return event;
}

void handover_free(struct handover *h)
{
	free(h->epochs);
	h->epochs = NULL;
	h->nepochs = 0;
}
