/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/service/assignment.h"

#include "base/assert.h"
#include "base/guard.h"
#include "base/time.h"

#define FAILED_NS (250 * NS_MS) /* for a client that reconnects without a pause */

static const struct assignment_effects no_effects;

bool assignment_may_send(const struct assignment *a, uint64_t now_ns)
{
	return a->state == ASSIGNMENT_CLOSED ? now_ns >= a->open_at : a->state == ASSIGNMENT_OPEN;
}

static struct assignment_effects note_opening(struct assignment *a, unsigned worker)
{
	XBD_ASSERT(worker && a->state != ASSIGNMENT_LEAVING && (!a->worker || a->worker == worker));
	a->serial++;
	if (a->worker)
		return no_effects;
	a->state = ASSIGNMENT_OPEN;
	a->worker = worker;
	a->next_worker = 0;
	return (struct assignment_effects){.mark = MARK_SET};
}

static struct assignment_effects note_end(struct assignment *a, const struct assignment_event *e,
					  uint64_t now)
{
	struct assignment_effects effects = {.mark = e->is_left_open ? MARK_KEEP : MARK_CLEAR};

	a->state = ASSIGNMENT_CLOSED;
	a->worker = 0;
	if (e->kind == ASSIGNMENT_WORKER_ENDED && e->has_failed)
		return (struct assignment_effects){.reopen = REOPEN_TO_RECOVER};
	if (e->has_failed)
		a->open_at = now + FAILED_NS;
	else if (e->has_device)
		effects.reopen = REOPEN_FOR_DEVICE;
	else if (GUARD(LOST_CLOSE_IS_REPEATED, e->has_lost_close))
		effects.reopen = REOPEN_TO_RECOVER;
	return effects;
}

struct assignment_effects assignment_step(struct assignment *a, const struct assignment_event *e,
					  uint64_t now_ns)
{
	if (e->kind == ASSIGNMENT_SENT_OPEN)
		return note_opening(a, e->worker);
	if (e->kind == ASSIGNMENT_SENT_LEAVE) {
		XBD_ASSERT(a->state == ASSIGNMENT_OPEN);
		a->state = ASSIGNMENT_LEAVING;
		a->next_worker = e->worker;
		return no_effects;
	}
	if (e->kind == ASSIGNMENT_REDIRECTED) {
		a->next_worker = e->worker;
		return no_effects;
	}
	if (a->state == ASSIGNMENT_CLOSED || e->worker != a->worker)
		return no_effects;
	a->state = ASSIGNMENT_OPEN;
	if (e->kind == ASSIGNMENT_STAYS) {
		a->next_worker = 0;
		a->stayed_ns = now_ns;
		return no_effects;
	}
	if (e->kind == ASSIGNMENT_HAS_CLOSED && e->serial != a->serial)
		return no_effects;
	return note_end(a, e, now_ns);
}
