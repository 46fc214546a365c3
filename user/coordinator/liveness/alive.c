/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/liveness/alive.h"

#include "coordinator/liveness/silence.h"
#include "coordinator/read/read.h"
#include "coordinator/state/awake.h"
#include "coordinator/state/effects.h"
#include "coordinator/state/link.h"
#include "coordinator/state/slots.h"
#include "coordinator/write/ack.h"
#include "coordinator/write/write.h"

void co_alive_note_answer(struct co_shard *sh, uint8_t slot, const struct xbd_hdr *answer)
{
	struct co_replica *r = &sh->replica[slot];
	struct co *co = sh->co;

	co_link_note_answer(&r->link);
	co_silence_end(co, r->node);
	co_link_measure(sh, slot, answer);
	if (r->link.alive || co->host[r->node].no_data)
		return;
	co_link_set_alive(&r->link, true);
	co_wake(sh);
	if (sh->phase == CO_SERVING && co_has_promised(r)) {
		co_report(sh, CO_EVENT_REPLICA_UP, slot, 0);
		co_write_use_replica(sh, slot);
	}
}

/* Then the cause is rather this host's link, which may be full. */
static bool are_all_silent(const struct co_shard *sh)
{
	unsigned count = 0;

	FOR_SLOTS (sh, i) {
		if (co_link_silent_ns(sh->co, &sh->replica[i].link) < DOWN_NS / 2)
			return false;
		count++;
	}
	return count > 1;
}

static void take_for_down(struct co_shard *sh, uint8_t slot)
{
	struct co_replica *r = &sh->replica[slot];

	XBD_ASSERT(r->link.alive);
	co_link_set_alive(&r->link, false);
	if (!are_all_silent(sh))
		co_link_restart_path(sh->co, r->node);
	co_wake(sh);
	if (co_has_promised(r))
		co_report(sh, CO_EVENT_REPLICA_DOWN, slot, 0);
	co_ack_stop_waiting_for(sh, slot);
	co_read_stop_waiting_for(sh, slot);
}

void co_alive_check(struct co_shard *sh, uint8_t slot)
{
	struct co_link *l = &sh->replica[slot].link;

	if (l->failed_at && sh->co->now - l->failed_at >= FAILED_NS) {
		co_link_end_failure(l);
		co_wake(sh);
		co_write_use_replica(sh, slot);
	}
	if (l->alive && co_silence_is_too_long(sh, slot))
		take_for_down(sh, slot);
}

/* Something was said of a node: its replicas may be down now, or for another reason. */
static void reconsider_node(struct co *co, uint32_t node, bool news)
{
	for (uint32_t k = 0; k < co->cfg.nshards; k++) {
		struct co_shard *sh = &co->shards[k];

		FOR_SLOTS (sh, i) {
			const struct co_replica *r = &sh->replica[i];

			if (r->node != node || sh->phase != CO_SERVING)
				continue;
			if (r->link.alive)
				co_alive_check(sh, i);
			else if (news && co_has_promised(r))
				co_report(sh, CO_EVENT_REPLICA_DOWN, i, 0);
		}
	}
}

void co_host_answered(struct co *co, uint64_t now_ns, uint32_t node, uint64_t idle_ns)
{
	XBD_ASSERT(now_ns >= co->now && node < CO_NODES_MAX);
	co->now = now_ns;
	if (!co->fenced)
		reconsider_node(co, node, co_silence_note_host(co, node, idle_ns));
}

void co_data_path_changed(struct co *co, uint64_t now_ns, uint32_t node, bool passes)
{
	XBD_ASSERT(now_ns >= co->now && node < CO_NODES_MAX);
	co->now = now_ns;
	if (co->fenced || !co_silence_note_data_path(co, node, passes))
		return;
	if (!passes) /* else its next answer brings it back */
		reconsider_node(co, node, true);
}

void co_address_changed(struct co *co, uint64_t now_ns, uint32_t node)
{
	XBD_ASSERT(now_ns >= co->now && node < CO_NODES_MAX);
	co->now = now_ns;
	co_link_restart_path(co, node);
	for (uint32_t k = 0; k < co->cfg.nshards && !co->fenced; k++) {
		struct co_shard *sh = &co->shards[k];

		FOR_SLOTS (sh, i) {
			const struct co_replica *r = &sh->replica[i];

			if (r->node == node && co_has_promised(r) &&
			    (!r->link.alive || r->link.asked_at))
				co_want_new_epoch(sh);
		}
	}
}
