/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/effects.h"

#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/headroom.h"
#include "engine/coordinator/state/link.h"

#define PROBE_NS (50 * NS_MS)

void co_send_probe(struct co_shard *sh, uint32_t node)
{
	struct co *co = sh->co;
	const struct xbd_send s = {.type = XBD_T_INFO,
				   .sender = XBD_SLOT_NONE,
				   .shard = sh->id,
				   .stamp = co->now & XBD_STAMP_MASK};

	co->node[node].probed_at = co->node[node].probed_at ?: co->now;
	co->node[node].probe_at = co->now + PROBE_NS;
	co->effects.send(co->ctx, 1ull << node, &s);
}

/*
 * Data is the same for all replicas. Everything else names the one it is for: addresses are not
 * signed, so anybody could send it to another.
 */
void co_send_optional(struct co_shard *sh, uint8_t slots, const struct xbd_send *s)
{
	struct co *co = sh->co;
	struct xbd_send one = *s;
	uint64_t nodes = 0;

	XBD_ASSERT(slots && s->shard == sh->id);
	FOR_BITS (i, slots & bit_range(0, XBD_SLOTS)) {
		uint8_t node = sh->replica[i].node;

		if (node == XBD_SLOT_NONE)
			continue;
		co->n.sends++;
		if (s->type == XBD_T_WRITE) {
			nodes |= 1ull << node;
			continue;
		}
		one.sender = i;
		/* A host that sends but receives nothing must not look like an owner that serves.
		 */
		if (!co_link_is_unreachable(co, node) || s->type == XBD_T_RELEASE)
			co->effects.send(co->ctx, 1ull << node, &one);
		else if (co->now >= co->node[node].probe_at)
			co_send_probe(sh, node);
	}
	if (nodes)
		co->effects.send(co->ctx, nodes, s);
}

void co_send_to(struct co_shard *sh, uint8_t slots, const struct xbd_send *s)
{
	co_link_note_questions(sh, slots);
	co_send_optional(sh, slots, s);
}

void co_report(struct co_shard *sh, enum co_event what, uint8_t slot, uint64_t arg)
{
	XBD_ASSERT(what < CO_EVENT_END);
	if (sh->co->effects.event)
		sh->co->effects.event(sh->co->ctx, what, sh->id, slot, arg);
}

void co_finish(struct co *co, struct co_req *req, int res)
{
	XBD_ASSERT(res <= 0 && req->refs > 0);
	req->res = req->res ?: res;
	if (req->splits) {
		req->splits--;
		return;
	}
	if (!res && req->step == REQ_OF_CLIENT && (req->kind == CO_READ || req->kind == CO_WRITE))
		co_headroom_note_request(co, req);
	QUEUE_PUSH(&co->done, req);
}

void co_deliver_outcomes(struct co *co)
{
	for (struct co_req *req; (req = QUEUE_POP(&co->done));) {
		req->done(req);
		co_req_put(req);
	}
}

uint64_t co_random(struct co *co)
{
	return random_bits(&co->random);
}

uint64_t co_new_request_number(struct co_shard *sh)
{
	return XBD_VER(sh->epoch, ++sh->request_number & XBD_SEQ_MAX);
}

void co_want_new_epoch(struct co_shard *sh)
{
	sh->new_epoch_wanted = true;
	co_disturb(sh->co);
}

void co_forget_wanted_epoch(struct co_shard *sh)
{
	sh->new_epoch_wanted = false;
}
