/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/steer_card.h"

#include <errno.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/plural.h"
#include "sys/net/attach/rights.h"

struct run {
	struct apply *a;
	struct steer_before before;
	struct steer_want want;
	struct steering now;
	struct steer_step step[STEER_STEPS_MAX];
	struct record_refusal refused; /* also by earlier runs */
	uint32_t stores;	       /* see steer_sum_stores() */
	bool is_blocked;	       /* no refusal: the bond or a privilege is missing */
	int err;		       /* of the first step that failed ... */
	char failed[160];	       /* ... and its line */
};

static struct run *start_run(struct apply *a, const char *card)
{
	struct run *r = calloc(1, sizeof(*r));

	XBD_ASSERT(r);
	r->a = a;
	snprintf(r->before.card, sizeof(r->before.card), "%s", card);
	return r;
}

static struct run *start_planned_run(struct apply *a, size_t card)
{
	struct host *h = a->host;
	struct run *r = start_run(a, h->inv.card[card].name);

	r->stores = steer_sum_stores(&h->server, &h->plan, card);
	r->refused = record_get_refusal(h->record, r->before.card, r->stores);
	if (!(r->refused.steps & STEER_BIT(STEER_ADD)))
		steer_find_want(&h->server, &h->plan, card, &r->want);
	return r;
}

/* ---- steps ---- */

static void note_failure(struct run *r, const char *line, int err)
{
	if (r->err)
		return;
	r->err = err;
	snprintf(r->failed, sizeof(r->failed), "%s", line);
}

static int call_driver(struct run *r, const struct steer_step *step)
{
	int err = steer_run(r->before.card, step, &r->before);

	if (err != -EINVAL || step->kind != STEER_RESTORE)
		return err;
	apply_report(r->a, "# that table names queues that no longer exist; using the driver's "
			   "default");
	return steering_set_table(r->before.card, NULL, 0);
}

/* Turning flow rules on or off resets some NICs, and bnxt reopens its rings for a new table. */
static int run_step(struct run *r, const struct steer_step *step)
{
	bool may_reset = step->kind != STEER_ADD && step->kind != STEER_DELETE;
	char line[128];
	int err = -ENOLINK;

	if (r->is_blocked || r->refused.steps & STEER_BIT(step->kind))
		return 0;
	steer_text(r->before.card, step, line, sizeof(line));
	apply_report(r->a, "%s", line);
	if (r->a->dry_run)
		return 0;
	r->is_blocked = may_reset && !link_change_begin(&r->a->change, r->before.index);
	if (!r->is_blocked) {
		err = call_driver(r, step);
		if (may_reset)
			link_change_end(&r->a->change);
		r->is_blocked = err == -EPERM && rights_missing(RIGHT(CAP_NET_ADMIN));
	}
	if (err)
		note_failure(r, line, err);
	if (!err || r->is_blocked)
		return 0;
	r->refused.steps |= STEER_BIT(step->kind);
	return err;
}

/* Continues after a failure. False = the NIC keeps some change. */
static bool undo_steps(struct run *r)
{
	int err = steering_read(r->before.card, &r->now);
	uint32_t n = err ? 0 : steer_undo_steps(&r->now, &r->before, r->step);
	bool is_complete = !err;

	if (err)
		note_failure(r, r->before.card, err);
	for (uint32_t i = 0; i < n; i++) {
		err = run_step(r, &r->step[i]);
		if (err)
			apply_report(r->a, "# %s: its driver refuses that: %s", r->before.card,
				     xbd_strerror(err));
		is_complete &= !(r->refused.steps & STEER_BIT(r->step[i].kind));
	}
	return is_complete && !r->is_blocked;
}

int steer_card_undo(struct apply *a, const struct steer_before *before)
{
	struct run *r = start_run(a, before->card);
	int err = 0;

	r->before = *before;
	if (!undo_steps(r))
		err = SET_WHY(a->why, r->err, "%s: %s", r->failed, xbd_strerror(r->err));
	free(r);
	return err;
}

/* ---- the plan ---- */

/* The stores' queues then get other packets too, and pass them on. */
static void do_without_table(struct run *r, int err)
{
	struct steer_step undo;

	apply_report(r->a,
		     "# %s: its driver rejects the RSS table (%s), so other traffic shares "
		     "the stores' queues",
		     r->before.card, xbd_strerror(err));
	if (!steering_read(r->before.card, &r->now) && steer_undo_table(&r->now, &r->before, &undo))
		(void)run_step(r, &undo);
}

/* 0, or the error with which the driver has refused the rules. */
static int install_rules(struct run *r)
{
	uint32_t n = steer_apply_steps(&r->now, &r->want, &r->before, r->step);

	for (const struct steer_step *s = r->step; s < r->step + n; s++) {
		int err = run_step(r, s);

		if (err && s->kind == STEER_SPREAD)
			do_without_table(r, err);
		/* Some drivers have rules without that switch. */
		else if (err && (s->kind != STEER_TURN_ON || err != -EOPNOTSUPP))
			return err;
	}
	return 0;
}

static void do_without_rules(struct run *r, int err)
{
	r->want.rules = 0;
	r->refused.steps |= STEER_BIT(STEER_ADD);
	snprintf(r->refused.why, sizeof(r->refused.why),
		 "its driver rejects flow rules for UDP ports (%s)", xbd_strerror(err));
	apply_report(r->a, "# %s: %s", r->before.card, r->refused.why);
}

/* What the NIC did before is recorded before it is changed. */
static int change_card(struct run *r)
{
	struct host *h = r->a->host;
	char name[sizeof(r->before.card)];
	bool is_known;
	int refusal = r->want.rules ? steering_read(r->before.card, &r->now) : 0, err;

	memcpy(name, r->before.card, sizeof(name));
	is_known = record_get_card(h->record, name, &r->before);
	if (r->want.rules && !refusal) {
		if (!is_known) {
			r->before.index = if_nametoindex(name);
			r->before.was = r->now;
		}
		if (steer_claim(&r->before, &r->want)) {
			record_put_card(h->record, &r->before);
			err = apply_save_record(r->a, h->dir, h->record);
			if (err)
				return err;
		}
		is_known = true;
		refusal = install_rules(r);
	}
	if (refusal)
		do_without_rules(r, refusal);
	if (is_known && !r->want.rules && undo_steps(r))
		json_object_del(json_object_get(h->record, "cards"), name);
	return 0;
}

int steer_card(struct apply *a, size_t card)
{
	struct run *r = start_planned_run(a, card);
	uint32_t refused = r->refused.steps;
	struct host *h = a->host;
	int err;

	if (!a->dry_run)
		link_change_recover(if_nametoindex(r->before.card));
	err = change_card(r);
	if (!err && r->refused.steps != refused) {
		record_put_refusal(h->record, r->before.card, r->stores, &r->refused);
		err = apply_save_record(a, h->dir, h->record);
	}
	if (!err && r->is_blocked && rights_missing(RIGHT(CAP_NET_ADMIN)))
		err = SET_WHY(a->why, -EPERM, "no permission to change %s: run it as root",
			      r->before.card);
	else if (r->is_blocked)
		apply_report(a,
			     "# %s is left alone, because another member of its bond has not come "
			     "back; run \"xbd host apply\" when it has",
			     r->before.card);
	free(r);
	return err;
}

/* ---- deviations ---- */

static void check_step(struct apply *a, const char *card, const struct steer_step *s)
{
	switch (s->kind) {
	case STEER_ADD:
		apply_report(a, "%s: the flow rule that sends UDP port %u to queue %u is missing",
			     card, s->rule.port, s->rule.queue);
		break;
	case STEER_DELETE:
		apply_report(a, "%s: an outdated flow rule sends UDP port %u to queue %u", card,
			     s->rule.port, s->rule.queue);
		break;
	case STEER_SPREAD:
		apply_report(
			a,
			"%s: other traffic arrives on the stores' queues: RSS covers more than the "
			"first %u queue%s",
			card, s->queues, PLURAL(s->queues));
		break;
	default:
		break;
	}
}

void steer_card_check(struct apply *a, size_t card)
{
	struct run *r = start_planned_run(a, card);
	const char *name = a->host->inv.card[card].name;
	uint32_t n = 0;

	if (r->want.rules && !steering_read(name, &r->now)) {
		if (!record_get_card(a->host->record, name, &r->before))
			r->before.was = r->now;
		steer_claim(&r->before, &r->want);
		n = steer_apply_steps(&r->now, &r->want, &r->before, r->step);
	}
	for (uint32_t i = 0; i < n; i++)
		if (!(r->refused.steps & STEER_BIT(r->step[i].kind)))
			check_step(a, name, &r->step[i]);
	free(r);
}
