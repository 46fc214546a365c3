/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/export/demand.h"

#include "base/assert.h"
#include "base/guard.h"
#include "base/time.h"

#define LINGER_NS   (5 * NS_S)
#define CATCH_UP_NS (60 * NS_S) /* then the manager or the next client resyncs it */
#define RECOVERY_NS (60 * NS_S) /* until a silent owner has surely been replaced */
#define RECLAIM_NS  (60 * NS_S) /* a host that keeps failing gets no volumes back */
#define PIN_NS	    (3 * NS_S)	/* then its command is taken to be dead */
#define DELAY_NS    NS_S
#define SETTLE_NS   (5 * NS_S) /* until the open volume has followed its record */

static bool is_attached(const struct demand_facts *f)
{
	return f->has_clients || f->has_device;
}

static bool is_in_use(const struct demand_facts *f)
{
	return is_attached(f) || f->has_waiters;
}

/* It closes once it has had an owner again. Its last one may still count as alive. */
static bool is_recovering(struct demand *d, const struct demand_facts *f, uint64_t now)
{
	if (f->phase == DEMAND_SERVING)
		d->recovers_until_ns = 0;
	if (d->recovers_until_ns && f->phase <= DEMAND_BLIND)
		d->recovers_until_ns = now + RECOVERY_NS;
	return now < d->recovers_until_ns;
}

static enum demand_action note_use(struct demand *d, enum demand_event event,
				   const struct demand_facts *f, uint64_t now)
{
	bool only_watches = f->phase == DEMAND_BLIND || f->phase == DEMAND_WATCHING;

	d->used_ns = now;
	d->is_overdue = false;
	if (event == DEMAND_CONNECT)
		d->had_client = true;
	if (event == DEMAND_RECOVER)
		d->recovers_until_ns = now + RECOVERY_NS;
	/* Only a new coordinator can fence a living owner. The command repeats its request. */
	if (event == DEMAND_TAKE_OVER && only_watches && !is_in_use(f))
		return DEMAND_CLOSE;
	return DEMAND_NOTHING;
}

static enum demand_action note_pin(struct demand *d, enum demand_event event,
				   const struct demand_facts *f, uint64_t now)
{
	d->pinned_until_ns = event == DEMAND_UNPIN ? 0 : f->is_own ? UINT64_MAX : now + PIN_NS;
	d->is_steady = event == DEMAND_PIN_STEADY;
	return note_use(d, event, f, now);
}

static enum demand_action give_way(struct demand *d, enum demand_event event,
				   const struct demand_facts *f, uint64_t now)
{
	if (f->phase == DEMAND_CLOSING)
		return DEMAND_NOTHING;
	if (is_in_use(f) || GUARD(PIN_KEEPS_OPEN, demand_is_pinned(d, now)))
		return DEMAND_STAY;
	/* A closing now would leave it open. */
	if (event == DEMAND_RELEASE && (f->phase == DEMAND_OPENING || is_recovering(d, f, now)))
		return DEMAND_STAY;
	return DEMAND_CLOSE;
}

static enum demand_action begin_move(struct demand *d, const struct demand_facts *f)
{
	if (f->phase == DEMAND_CLOSING)
		return DEMAND_NOTHING;
	if (!demand_is_open(f->phase) || f->has_device || f->has_remote_nbd)
		return DEMAND_STAY;
	d->is_moving = true;
	return DEMAND_PARK;
}

static enum demand_action end_move(struct demand *d)
{
	if (!d->is_moving)
		return DEMAND_NOTHING;
	d->is_moving = false;
	return DEMAND_STAY;
}

/* Only once in each opening, so that an operator's handover stands. */
static bool reclaims(struct demand *d, const struct demand_facts *f, uint64_t now)
{
	if (f->phase == DEMAND_SERVING || d->reclaims_ns == UINT64_MAX)
		d->reclaims_ns = UINT64_MAX;
	else if (f->phase == DEMAND_WATCHING && f->is_preferred && f->has_paths)
		d->reclaims_ns = d->reclaims_ns ?: now + RECLAIM_NS;
	else
		d->reclaims_ns = 0;
	if (!d->reclaims_ns || now < d->reclaims_ns)
		return false;
	d->reclaims_ns = UINT64_MAX;
	return true;
}

static enum demand_action pass_second(struct demand *d, const struct demand_facts *f, uint64_t now)
{
	d->is_overdue = false;
	d->is_steady &= demand_is_pinned(d, now);
	d->waits_since_ns = f->has_waiters ? d->waits_since_ns ?: now : 0;
	if (f->phase >= DEMAND_PARKING)
		return DEMAND_NOTHING;
	if (f->is_outgrown && f->has_paths && !f->has_device)
		return DEMAND_CLOSE;
	if (reclaims(d, f, now))
		return DEMAND_RECLAIM;
	if (is_in_use(f) || f->is_summoned || demand_is_pinned(d, now)) {
		d->used_ns = now;
		if (!GUARD(DELAY_IS_REPORTED, f->has_waiters) || now < d->waits_since_ns + DELAY_NS)
			return DEMAND_NOTHING;
		return f->is_own && demand_is_open(f->phase) ? DEMAND_ADMIT : DEMAND_REPORT_DELAY;
	}
	/* A snapshot's hold must not outlast its readers. */
	if (f->has_vacated || (f->is_snapshot && d->had_client))
		return DEMAND_CLOSE;
	if (is_recovering(d, f, now) || now < d->used_ns + LINGER_NS ||
	    GUARD(OPEN_FOR_COMMAND, f->has_command))
		return DEMAND_NOTHING;
	d->is_overdue =
		GUARD(SERVES_WHILE_RESYNCING, f->is_catching_up) && now < d->used_ns + CATCH_UP_NS;
	return d->is_overdue ? DEMAND_NOTHING : DEMAND_CLOSE;
}

static enum demand_action await_change(struct demand *d, uint64_t now, enum demand_action otherwise)
{
	d->settles_until_ns = d->settles_until_ns ?: now + SETTLE_NS;
	return now < d->settles_until_ns ? DEMAND_LOOK_AGAIN : otherwise;
}

/* Files and sockets have the volume's name, so a host serves one volume under it at a time. */
static enum demand_action judge_name(struct demand *d, enum demand_event event,
				     const struct demand_facts *f, uint64_t now)
{
	/* A command's sockets belong to the volume that it has opened, whatever its name. */
	if (event == DEMAND_NAME_SAME ||
	    (f->is_own && (event != DEMAND_NAME_GROWN || f->is_outgrown)))
		return DEMAND_ADMIT;
	if (event == DEMAND_NAME_UNKNOWN)
		return DEMAND_LOOK_AGAIN;
	if (event == DEMAND_NAME_GROWN && !f->is_outgrown)
		return await_change(d, now, DEMAND_ADMIT);
	if (!is_attached(f))
		return DEMAND_CLOSE;
	if (event == DEMAND_NAME_GROWN)
		return DEMAND_ADMIT;
	if (event == DEMAND_NAME_MOVED)
		return DEMAND_REFUSE;
	/* Its readers have nothing to lose. A device would hang without its export. */
	if (f->is_snapshot)
		return f->has_device ? DEMAND_REFUSE : DEMAND_CLOSE;
	/* The metadata may have been lost. A deleted volume ends when its stores say so. */
	if (event == DEMAND_NAME_MISSING)
		return DEMAND_ADMIT;
	return await_change(d, now, DEMAND_REFUSE);
}

enum demand_action demand_step(struct demand *d, enum demand_event event,
			       const struct demand_facts *f, uint64_t now_ns)
{
	enum demand_action action;

	switch (event) {
	case DEMAND_OPEN:
	case DEMAND_CONNECT:
	case DEMAND_RECOVER:
	case DEMAND_TAKE_OVER:
		return note_use(d, event, f, now_ns);
	case DEMAND_PIN:
	case DEMAND_PIN_STEADY:
	case DEMAND_UNPIN:
		return note_pin(d, event, f, now_ns);
	case DEMAND_YIELD:
	case DEMAND_RELEASE:
		return give_way(d, event, f, now_ns);
	case DEMAND_MOVE:
		return begin_move(d, f);
	case DEMAND_TICK:
		return pass_second(d, f, now_ns);
	case DEMAND_RESUMED:
		XBD_ASSERT(demand_is_open(f->phase));
		return end_move(d);
	default:
		XBD_ASSERT(demand_is_open(f->phase));
		action = judge_name(d, event, f, now_ns);
		if (action != DEMAND_LOOK_AGAIN)
			d->settles_until_ns = d->waits_since_ns = 0;
		return action;
	}
}
