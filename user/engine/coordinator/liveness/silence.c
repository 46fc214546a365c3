/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/liveness/silence.h"

#include "engine/coordinator/state/link.h"
#include "engine/core/path_choice.h"
#include "proto/pong.h"

#define SILENT_NS     (100 * NS_MS)  /* no answer for that long: ask the host */
#define ASK_AGAIN_NS  (1000 * NS_MS) /* ... about a replica that is down */
#define RETRIES_NS    (2 * NS_S)     /* over which they are counted */
#define RETRIES_LEAST 4u
#define VALID_NS      (2500 * NS_MS) /* an answer counts until the next is late by that long */

/* A lost ACK is not proven to be one, so retries count too. They may be due to a slow disk. */
static void report_losses(struct co *co, uint64_t nodes)
{
	bool is_over = co->now - co->retries_at >= RETRIES_NS;

	FOR_BITS (node, co->effects.note_loss ? nodes : 0) {
		struct congestion *writes = co_writes_to(co, node);
		struct congestion *reads = co_reads_from(co, node);
		uint32_t *retries = &co->host[node].retries;

		if (writes->seems_lossy || reads->seems_lossy || co->host[node].no_data ||
		    (*retries >= RETRIES_LEAST &&
		     *retries * 100ull > co->n.writes - co->writes_then &&
		     !congestion_has_queue(writes)))
			co->effects.note_loss(co->ctx, node);
		writes->seems_lossy = reads->seems_lossy = false;
		*retries = is_over ? 0 : *retries;
	}
	if (is_over) {
		co->retries_at = co->now;
		co->writes_then = co->n.writes;
	}
}

static void add_load(const struct co *co, const struct congestion *c, bool waits,
		     struct path_load *load)
{
	uint64_t bytes = max_u64(max_u64(c->peak, c->last_peak), XBD_BLOCK_SIZE);

	if (!c->progress_at || co->now - c->progress_at >= SILENT_NS || !c->rtt_ns)
		return;
	if (bytes > load->bytes) {
		load->bytes = bytes;
		load->rtt_ns = c->rtt_ns;
	}
	load->network_ns = max_u64(load->network_ns, congestion_network_ns(c));
	if (waits)
		load->limited_percent = 100;
}

/* One coordinator of the lane reports for all. */
static void report_loads(struct co *co, uint64_t nodes)
{
	FOR_BITS (node, co->effects.note_load ? nodes : 0) {
		const struct co_path *p = &co->path[node];
		struct co_peer *peer = co_lane_peer(co, node);
		struct path_load load = {0};

		peer->writes_wait |=
			!list_is_empty(&co->write_queue.ops) || !list_is_empty(&p->backlog);
		peer->reads_wait |= !list_is_empty(&co->read_paths.waiting);
		if (co->now < peer->report_at)
			continue;
		add_load(co, &peer->writes.congestion, peer->writes_wait, &load);
		add_load(co, &peer->reads.congestion, peer->reads_wait, &load);
		peer->writes_wait = peer->reads_wait = false;
		peer->report_at = co->now + SILENT_NS;
		if (load.bytes)
			co->effects.note_load(co->ctx, node, &load);
	}
}

static bool has_expired(const struct co *co, const struct co_host *h)
{
	return h->late_since && co->now - h->late_since > VALID_NS;
}

uint64_t co_silence_tick(struct co *co)
{
	uint64_t all = 0, silent = 0, urgent = 0, expired = 0;

	if (co->now < co->hosts_at || !co->effects.ping)
		return 0;
	co->hosts_at = co->now + SILENT_NS;
	for (uint32_t k = 0; k < co->cfg.nshards; k++) {
		const struct co_shard *sh = &co->shards[k];

		FOR_SLOTS (sh, i) {
			const struct co_replica *r = &sh->replica[i];

			all |= 1ull << r->node;
			if (co_link_silent_ns(co, &r->link) < SILENT_NS)
				continue;
			silent |= 1ull << r->node;
			urgent |= (uint64_t)r->link.alive << r->node;
		}
	}
	report_losses(co, all);
	report_loads(co, all);
	FOR_BITS (node, silent) {
		struct co_host *h = &co->host[node];

		if (h->answered_at && has_expired(co, h)) {
			h->answered_at = 0;
			expired |= 1ull << node;
		}
		if (!(urgent >> node & 1) && h->asked_at && co->now - h->asked_at < ASK_AGAIN_NS)
			continue;
		h->asked_at = co->now;
		if (!h->late_since)
			h->late_since = co->now;
		co->effects.ping(co->ctx, node);
	}
	return expired;
}

static enum co_silence find_meaning(uint64_t idle_ns)
{
	if (idle_ns == CO_NO_DAEMON)
		return CO_SILENCE_DEAD;
	return idle_ns >= XBD_HUNG_NS ? CO_SILENCE_HUNG : CO_SILENCE_BUSY;
}

bool co_silence_has_no_daemon(const struct co_shard *sh, uint8_t slot)
{
	const struct co_replica *r = &sh->replica[slot];
	const struct co_host *h = &sh->co->host[r->node];

	return co_link_silent_ns(sh->co, &r->link) >= SILENT_NS &&
	       h->answered_at >= r->link.asked_at && find_meaning(h->idle_ns) != CO_SILENCE_BUSY;
}

bool co_silence_is_too_long(const struct co_shard *sh, uint8_t slot)
{
	const struct co_replica *r = &sh->replica[slot];

	/* small packets alone are no sign of life: a replica is there for data */
	if (sh->co->host[r->node].no_data)
		return true;
	return r->link.asked_at && (co_link_silent_ns(sh->co, &r->link) >= DOWN_NS ||
				    co_silence_has_no_daemon(sh, slot));
}

bool co_silence_is_absent(const struct co_shard *sh, uint8_t slot, uint64_t for_ns)
{
	const struct co_host *h = &sh->co->host[sh->replica[slot].node];

	return (co_silence_has_no_daemon(sh, slot) && h->idle_ns >= for_ns) ||
	       (h->late_since && sh->co->now - h->late_since >= for_ns);
}

enum co_silence co_silence_reason(const struct co_shard *sh, uint8_t slot, uint64_t *idle_ms)
{
	const struct co *co = sh->co;
	const struct co_replica *r = &sh->replica[slot];
	const struct co_host *h = &co->host[r->node];
	enum co_silence s;

	*idle_ms = 0;
	if (r->state == REPLICA_OTHER_VOLUME)
		return CO_SILENCE_ALIEN;
	if (r->identity.too_old && co_link_silent_ns(co, &r->link) < DOWN_NS)
		return CO_SILENCE_OLD;
	if (h->no_data && co_link_silent_ns(co, &r->link) < DOWN_NS)
		return CO_SILENCE_DATA;
	if (!h->answered_at || has_expired(co, h))
		return CO_SILENCE_HOST;
	s = find_meaning(h->idle_ns);
	if (s == CO_SILENCE_BUSY && h->no_data)
		return CO_SILENCE_DATA;
	if (s == CO_SILENCE_HUNG)
		*idle_ms = (h->idle_ns + co->now - h->answered_at) / NS_MS;
	return s;
}

bool co_silence_note_host(struct co *co, uint32_t node, uint64_t idle_ns)
{
	struct co_host *h = &co->host[node];
	bool news = !h->answered_at || find_meaning(h->idle_ns) != find_meaning(idle_ns);
	bool was_asked = h->late_since || (h->asked_at && co->now - h->asked_at <= VALID_NS);

	/* Probes of the path get pongs too, and one may be the last packet before a link fails. */
	if (!was_asked && !h->answered_at && find_meaning(idle_ns) == CO_SILENCE_BUSY)
		return false;
	h->answered_at = co->now;
	h->late_since = 0;
	h->idle_ns = idle_ns;
	return news;
}

bool co_silence_note_data_path(struct co *co, uint32_t node, bool passes)
{
	struct co_host *h = &co->host[node];
	bool news = h->no_data == passes;

	h->no_data = !passes;
	return news;
}

void co_silence_end(struct co *co, uint32_t node)
{
	co->host[node].answered_at = co->host[node].late_since = 0;
}
