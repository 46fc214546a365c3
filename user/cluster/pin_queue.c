/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/pin_queue.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/claim.h"
#include "cluster/owner.h"
#include "cluster/text.h"
#include "io/clock.h"
#include "meta/intent.h"

#define POLL_MS	 25u
#define WAIT_MS	 60000
#define MORE_MAX 32u /* that an owner takes with one request */

#define PINNED 1u /* `number` of an intent; that of one that waits is made of the snapshot's id */

struct queue {
	struct stepper *r;
	const struct meta_volume *parent;
	const struct xbd_uuid *snapshot;
	struct meta_intent own; /* as it is while it waits */
	struct meta_intents all;
};

static int load_intents(struct queue *q)
{
	int err;

	free(q->all.at);
	err = meta_intents_load(q->r->cl->meta, &q->all);
	return err ? cluster_fail_meta(q->r->cl, err) : 0;
}

static bool is_pinned(const struct queue *q)
{
	const struct meta_intent *i = meta_intents_find(&q->all, INTENT_PINS, &q->own.uuid);

	return i && i->number == PINNED;
}

/* Taking a lock is a write, so it is tried only when it seems free. */
static int try_claim(struct cluster *cl, struct claim claim)
{
	json_t *claims;
	int err = claims_load(cl, &claims);
	bool is_taken = !err && claims_find(claims, &claim);

	json_decref(claims);
	return err ?: is_taken ? -EBUSY : claim_take(cl, &claim, 0);
}

/* 1 = another command has pinned the clone; 0 = this one has the claim. */
static int await_turn(struct queue *q)
{
	const struct claim claim = {CLAIM_BOOK, q->parent->uuid};
	int64_t end_ms = clock_now_ms() + WAIT_MS;
	struct cluster *cl = q->r->cl;
	int err = claim_take(cl, &claim, 0);

	if (err != -EBUSY)
		return err;
	err = meta_intent_set(cl->meta, &q->own);
	if (err)
		return cluster_fail_meta(cl, err);
	while (clock_now_ms() < end_ms) {
		cluster_sleep_ms(cl, POLL_MS);
		err = load_intents(q) ?: is_pinned(q) ? 1 : try_claim(cl, claim);
		if (err != -EBUSY)
			return err;
	}
	return claim_take(cl, &claim, 0);
}

/* Setting an intent also brings back one that was cleared meanwhile, so that the pin is reviewed.
 */
static int pin_waiting(struct queue *q)
{
	struct meta_intent *waiting[MORE_MAX];
	json_t *more = json_array();
	size_t n = 0;
	int err;

	for (struct meta_intent *i = q->all.at; i < q->all.at + q->all.n && n < MORE_MAX; i++) {
		if (i->kind != INTENT_PINS || i->number != q->own.number ||
		    strcmp(i->target, q->own.target))
			continue;
		if (!json_array_append_new(more, json_string(UUID_TEXT(&i->uuid))))
			waiting[n++] = i;
	}
	err = owner_change(q->r, q->parent, "pin",
			   json_pack("{s:s, s:s, s:o}", "clone", UUID_TEXT(&q->own.uuid),
				     "snapshot", UUID_TEXT(q->snapshot), "more", more),
			   NULL);
	for (size_t k = 0; !err && k < n; k++) {
		waiting[k]->number = PINNED;
		(void)meta_intent_set(q->r->cl->meta,
				      waiting[k]); /* else it gets a turn of its own */
	}
	return err;
}

int pin_queue_pin(struct stepper *r, const struct meta_volume *parent,
		  const struct xbd_uuid *snapshot, const struct meta_volume *clone)
{
	struct queue q = {r, parent, snapshot, {.kind = INTENT_PINS, .uuid = clone->uuid}};
	int res;

	memcpy(q.own.name, clone->name, sizeof(q.own.name));
	xbd_uuid_text(&parent->uuid, q.own.target);
	memcpy(&q.own.number, snapshot, sizeof(q.own.number));
	q.own.number = q.own.number >> 1 | 2;
	res = await_turn(&q);
	if (!res) {
		r->has_claim = true;
		owner_hold(r);
		res = load_intents(&q) ?: is_pinned(&q) ? 0 : pin_waiting(&q);
		owner_release(r, parent);
	}
	free(q.all.at);
	return res < 0 ? res : 0;
}
