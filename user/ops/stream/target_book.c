/* SPDX-License-Identifier: BSD-2-Clause */
/* A receive changes the book of its own volume. */
#include "ops/stream/target.h"

#define POLL_NS (10 * NS_MS)

const struct ledger_change *target_submit(struct target *t, struct ledger_change *change)
{
	if (uuid_zero(&change->id)) {
		if (xbd_uuid_random(&change->id))
			return NULL;
		t->vol.has_input = true;
	}
	return ledger_submit(t->vol.ledger, loop_now(t->loop), change);
}

int target_explain(struct target *t, const struct ledger_change *change)
{
	int err = change ? change->res : -ENOMEM;

	return cluster_fail(t->transfer->cl, err, "volume %s: %s", t->plan.v.name,
			    change && change->why[0] ? change->why : owner_explain(err));
}

int target_change(struct target *t, struct ledger_change *change)
{
	uint64_t until = loop_now(t->loop) + TARGET_TIMEOUT_NS;
	const struct ledger_change *c;

	while ((c = target_submit(t, change)) && c->res == -EINPROGRESS) {
		int err = loop_now(t->loop) > until ? target_fail(t, -ETIMEDOUT)
						    : target_turn(t, until);

		if (err)
			return err;
	}
	return c && !c->res ? 0 : target_explain(t, c);
}

int target_run_request(void *ctx, const json_t *request, json_t **reply)
{
	struct target *t = ctx;
	uint64_t until = loop_clock() + TARGET_TIMEOUT_NS;

	for (bool is_new = true;; is_new = false) {
		bool had_input = t->vol.has_input;
		int err;

		*reply = volume_handle_book(&t->vol, request);
		if (json_is_true(json_object_get(*reply, "done")))
			return 0;
		json_decref(*reply);
		*reply = NULL;
		t->vol.has_input = had_input || is_new; /* else the loop would never wait */
		err = loop_now(t->loop) > until ? target_fail(t, -ETIMEDOUT)
						: target_turn(t, loop_now(t->loop) + POLL_NS);
		if (err)
			return err;
	}
}
