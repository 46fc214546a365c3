/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/liveness/alive.h"

#include "base/disk_watch.h"
#include "engine/coordinator/liveness/silence.h"
#include "engine/coordinator/read/read.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/ack.h"
#include "engine/coordinator/write/relay_switch.h"
#include "engine/coordinator/write/write.h"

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
		co_cuts_note_return(sh);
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
		co_link_suspect_path(sh->co, r->node);
	co_wake(sh);
	if (co_has_promised(r))
		co_report(sh, CO_EVENT_REPLICA_DOWN, slot, 0);
	co_ack_stop_waiting_for(sh, slot);
	co_read_stop_waiting_for(sh, slot);
}

/*
 * Only if healthy members can take its place. Otherwise nothing is gained, and if all disks are
 * very slow, each would be dropped in turn.
 */
static bool can_bypass(const struct co_shard *sh, uint8_t slot)
{
	uint8_t healthy = co_slots_usable(sh) & (uint8_t)~bit8(slot);

	FOR_BITS (i, healthy) {
		const struct disk_report *disk = &sh->co->node[sh->replica[i].node].disk;

		if (disk->hung || disk->latency_ns >= DISK_HUNG_NS / 4)
			healthy &= (uint8_t)~bit8(i);
	}
	return (healthy & co_slots_counting(sh)) && co_has_enough_members(sh, &sh->record, healthy);
}

static void check_disk(struct co_shard *sh, uint8_t slot)
{
	struct co_link *l = &sh->replica[slot].link;
	const struct disk_report *disk = &sh->co->node[sh->replica[slot].node].disk;
	bool bad =
		slot != XBD_SLOT_WITNESS && (disk->failed || (disk->hung && can_bypass(sh, slot)));

	if (bad && !l->failed_at) {
		co_link_fail(sh, slot, disk->failed ? XBD_S_IO : FAILURE_HUNG);
		co_report(sh, disk->failed ? CO_EVENT_FAILED : CO_EVENT_HUNG, slot, XBD_S_IO);
		co_wake(sh);
		co_ack_stop_waiting_for(sh, slot);
	} else if (!bad && l->failed_at &&
		   (l->failure == FAILURE_HUNG || sh->co->now - l->failed_at >= FAILED_NS)) {
		co_link_end_failure(l);
		co_wake(sh);
		co_write_use_replica(sh, slot);
	}
}

void co_alive_check(struct co_shard *sh, uint8_t slot)
{
	struct co_link *l = &sh->replica[slot].link;

	check_disk(sh, slot);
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

void co_alive_tick(struct co *co)
{
	uint64_t expired = co_silence_tick(co);

	FOR_BITS (node, expired)
		reconsider_node(co, node, true);
}

void co_host_answered(struct co *co, uint64_t now_ns, uint32_t node, uint64_t idle_ns)
{
	XBD_ASSERT(now_ns >= co->now && node < CO_NODES_MAX);
	co->now = now_ns;
	co_relay_switch_note_pong(co, node);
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
	co_link_suspect_path(co, node);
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
