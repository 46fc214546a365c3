/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The other site of a mirror may have been promoted while this one was down. Clients therefore wait
 * until a manager has asked that site (proto/mirror.md, "After a boot"):
 *
 *	any -> PROBING		the volume is opened, or its stores return after an outage
 *	PROBING -> OPEN		the stores have not booted since the last contact with that site
 *	PROBING -> WAITING	they have
 *	WAITING -> OPEN		that site was not promoted, or no reply comes in time
 *	WAITING -> DIVERGED	it was promoted
 *	any -> NONE		the role is not primary, which the ledger enforces
 */
#include "base/bits.h"
#include "base/guard.h"
#include "base/minmax.h"
#include "control/query/ask.h"
#include "control/query/mirror_boot.h"
#include "engine/book/changes.h"
#include "engine/coordinator/base.h"
#include "engine/health/finding.h"
#include "sys/io/clock.h"
#include "volume/private.h"

#define POLL_NS	  (10 * NS_MS)
#define PROBE_NS  (ASK_QUICK_MS * NS_MS) /* then the stores that have replied decide */
#define OUTAGE_NS (15 * NS_S)		 /* longer than an idle owner goes without a reply */

static bool holds_clients(enum gate_state state)
{
	return state == GATE_PROBING || state == GATE_WAITING;
}

static void set_state(struct volume *vol, enum gate_state state)
{
	struct volume_gate *g = &vol->gate;
	const bool holds = holds_clients(state);

	record_watch_poll_boot(vol->records, NULL);
	g->state = state;
	g->since_ns = g->replied = 0;
	g->due_ns = holds ? volume_now(vol) : 0;
	g->heard_ns = volume_now(vol);
	co_gate_clients(vol->co, holds ? -EAGAIN : state == GATE_DIVERGED ? -EMEDIUMTYPE : 0);
	volume_wake(vol);
}

static void log_divergence(struct volume *vol)
{
	if (!vol->gate.has_diverged)
		volume_log_warn(vol, "%s",
				FINDING_LINE(MIRROR_DIVERGED, .other = vol->cfg->volume));
	vol->gate.has_diverged = true;
}

void volume_gate_follow_book(struct volume *vol)
{
	const struct xbd_book_mirror *m = ledger_get_mirror(vol->ledger);
	struct volume_gate *g = &vol->gate;

	if (vol->cfg->opener == OPEN_MAINTENANCE || vol->cfg->receives)
		return;
	if (m && m->role == XBD_ROLE_PRIMARY) {
		if (!g->state || g->generation != m->generation)
			set_state(vol, GATE_PROBING);
		g->generation = m->generation;
	} else if (g->state) {
		set_state(vol, GATE_NONE);
	}
	if (m && m->role == XBD_ROLE_DIVERGED)
		log_divergence(vol);
	else
		g->has_diverged = g->state == GATE_DIVERGED;
}

void volume_gate_note_event(struct volume *vol, enum co_event what)
{
	if (what == CO_EVENT_SUSPENDED || what == CO_EVENT_RESUMED || what == CO_EVENT_SERVING)
		vol->gate.is_suspended = what == CO_EVENT_SUSPENDED;
}

void volume_gate_receive(struct volume *vol, uint8_t node, const struct xbd_msg *m)
{
	struct volume_gate *g = &vol->gate;
	struct xbd_info info;

	if (g->state == GATE_OPEN && volume_now(vol) - g->heard_ns > OUTAGE_NS)
		set_state(vol, GATE_PROBING);
	if (g->state == GATE_OPEN && !g->is_suspended)
		g->served_ns = g->heard_ns = volume_now(vol);
	if (g->state != GATE_PROBING || m->h.type != XBD_T_INFO_R)
		return;
	codec_copy_body(&info, m);
	g->uptime_ms[node] = info.alive_ms;
	g->replied |= 1ull << node;
}

static enum boot_verdict decide(const struct volume *vol, const struct intent_asked *asked,
				uint64_t uptime_ms)
{
	return boot_decide(ledger_get_mirror(vol->ledger), asked,
			   clock_read_ns(CLOCK_REALTIME) / NS_MS, uptime_ms);
}

static bool has_booted(const struct volume *vol, uint64_t uptime_ms)
{
	const uint64_t served_ns = vol->gate.served_ns;

	if (served_ns && (volume_now(vol) - served_ns) / NS_MS < uptime_ms)
		return false;
	return GUARD(BOOT_ASKS, decide(vol, &(struct intent_asked){0}, uptime_ms) == BOOT_ASK);
}

static void begin_waiting(struct volume *vol, uint64_t uptime_ms)
{
	struct volume_gate *g = &vol->gate;

	set_state(vol, GATE_WAITING);
	g->since_ns = volume_now(vol);
	g->booted_ms = uptime_ms;
	record_watch_poll_boot(vol->records, &ledger_get_mirror(vol->ledger)->id);
}

/* One round trip to the stores of the first shard. Those that have not replied may have booted. */
static void probe_stores(struct volume *vol, bool is_due)
{
	uint64_t uptime_ms[XBD_REPLICAS_MAX] = {0}, silent = 0;
	struct volume_gate *g = &vol->gate;
	unsigned replies = 0, n = 0;
	struct co_shard_status s;

	if (!co_shard_status(vol->co, 0, &s) || s.phase != CO_SERVING) {
		g->since_ns = g->replied = g->due_ns = 0;
		return;
	}
	g->since_ns = g->since_ns ?: volume_now(vol);
	for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++) {
		const unsigned node = s.replica[k].node;

		if (node >= vol->nnodes || s.replica[k].state <= CO_REPLICA_DOWN)
			continue;
		n++;
		if (g->replied >> node & 1)
			uptime_ms[replies++] = g->uptime_ms[node];
		else
			silent |= 1ull << node;
	}
	if (replies && volume_now(vol) - g->since_ns >= PROBE_NS)
		n = replies;
	if (!has_booted(vol, boot_find_uptime(uptime_ms, n)))
		set_state(vol, GATE_OPEN);
	else if (n == replies)
		begin_waiting(vol, boot_find_uptime(uptime_ms, n));
	else if (is_due)
		FOR_BITS (node, silent)
			volume_co_ops.send(
				vol, 1ull << node,
				&(struct xbd_send){.type = XBD_T_INFO, .sender = XBD_SLOT_NONE});
}

static void await_reply(struct volume *vol)
{
	struct volume_gate *g = &vol->gate;
	const uint64_t waited_ms = (volume_now(vol) - g->since_ns) / NS_MS;
	const uint64_t uptime_ms = g->booted_ms + waited_ms;
	const struct boot_news news = record_watch_boot_news(vol->records);
	const enum boot_verdict verdict = decide(vol, &news.asked, uptime_ms);

	if (verdict == BOOT_ASK && (news.lacks_manager ? uptime_ms : waited_ms) < BOOT_WAIT_MS)
		return;
	if (verdict == BOOT_ASK && GUARD(BOOT_AWAITS_TURN, news.is_queued) &&
	    waited_ms < BOOT_QUEUE_MS)
		return;
	if (verdict == BOOT_ASK || (news.asked.time_ms && !news.asked.generation))
		volume_log_warn(vol, "no manager has reached the other site of the mirror, which "
				     "may have been promoted: serving clients");
	if (verdict == BOOT_DIVERGED)
		log_divergence(vol);
	set_state(vol, verdict == BOOT_DIVERGED ? GATE_DIVERGED : GATE_OPEN);
}

void volume_run_gate(struct volume *vol)
{
	struct volume_gate *g = &vol->gate;
	const bool is_due = volume_now(vol) >= g->due_ns;

	if (!holds_clients(g->state))
		return;
	if (is_due)
		g->due_ns =
			volume_now(vol) + POLL_NS +
			(g->since_ns ? min_u64((volume_now(vol) - g->since_ns) / 4, PROBE_NS) : 0);
	if (g->state == GATE_PROBING)
		probe_stores(vol, is_due);
	else if (is_due)
		await_reply(vol);
}

void volume_reset_gate(struct volume *vol)
{
	struct volume_gate *g = &vol->gate;

	record_watch_poll_boot(vol->records, NULL);
	*g = (struct volume_gate){.served_ns = g->served_ns};
}

bool volume_has_diverged(const struct volume *vol)
{
	return vol->gate.has_diverged;
}

void volume_add_gate_status(const struct volume *vol, json_t *status)
{
	if (vol->gate.state == GATE_WAITING)
		json_object_set_new(status, "mirror_asking", json_true());
	if (volume_has_diverged(vol))
		json_object_set_new(status, "mirror_diverged", json_true());
}
