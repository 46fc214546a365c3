/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/state/link.h"

#include <string.h>

#include "proto/relay.h"

#define READ_FRESH_NS (50 * NS_MS) /* an older latency is replaced, not smoothed */

void co_link_clear(struct co_link *l)
{
	l->alive = false;
	l->asked_at = l->failed_at = 0;
}

void co_link_note_questions(struct co_shard *sh, uint8_t slots)
{
	FOR_SLOTS_UNROLLED (sh, i) {
		struct co_link *l = &sh->replica[i].link;
		struct co_node *n = &sh->co->node[sh->replica[i].node];

		if (!(slots >> i & 1))
			continue;
		l->asked_at = l->asked_at ?: sh->co->now;
		n->unanswered_at = n->unanswered_at ?: sh->co->now;
	}
}

bool co_link_note_reply(struct co *co, uint32_t node, const struct xbd_msg *m)
{
	struct co_node *n = &co->node[node];
	bool was_unreachable = co_link_is_unreachable(co, node);
	struct xbd_info info;

	/* These arrive even if the node cannot hear this host: writes may be relayed. */
	if (m->h.type == XBD_T_WANTED || m->h.type == XBD_T_ACK)
		return false;
	n->replied_at = co->now;
	n->unanswered_at = n->probed_at = 0;
	if ((m->h.type == XBD_T_LEASED || m->h.type == XBD_T_LEASES_R) && m->h.commit) {
		n->disk = disk_report_decode(m->h.commit);
	} else if (m->h.type == XBD_T_PROMISED && XBD_STATUS(m->h.stamp) == XBD_S_OK) {
		n->disk = disk_report_decode(m->h.ver2);
	} else if (m->h.type == XBD_T_INFO_R) {
		memcpy(&info, m->body, sizeof(info));
		n->disk.hung = info.flags & XBD_INFO_HUNG;
		n->disk.failed = info.flags & XBD_INFO_FAILED;
	}
	return was_unreachable;
}

uint64_t co_link_silent_ns(const struct co *co, const struct co_link *l)
{
	return l->asked_at ? co->now - l->asked_at : 0;
}

uint64_t co_link_next_wait_ns(const struct co_shard *sh, uint8_t slots, uint64_t last_ns)
{
	uint64_t least_ns = 0;

	FOR_SLOTS (sh, i) {
		if (slots >> i & 1)
			least_ns = max_u64(least_ns, CTL_FIRST_NS + sh->replica[i].link.rto_ns);
	}
	return backoff_next(last_ns, least_ns, CTL_MAX_NS);
}

void co_link_set_alive(struct co_link *l, bool alive)
{
	l->alive = alive;
}

void co_link_fail(struct co_shard *sh, uint8_t slot, uint8_t status)
{
	struct co_link *l = &sh->replica[slot].link;

	XBD_ASSERT(status != XBD_S_OK);
	l->failed_at = sh->co->now;
	l->failure = status;
}

void co_link_end_failure(struct co_link *l)
{
	l->failed_at = 0;
}

void co_link_restart_path(struct co *co, uint32_t node)
{
	congestion_restart(&co->path[node].writes);
	congestion_restart(&co->path[node].reads);
}

/* A lease waits for no disk. Older nodes do not say how long they held other requests: 0. */
static uint64_t hold_time_ns(const struct xbd_hdr *answer)
{
	return answer->type == XBD_T_LEASED ? 0 : answer->commit;
}

/* Packets keep their order: bursts that precede an answered lease have left the network. */
static void release_bursts(struct co *co, struct co_path *p, const struct xbd_hdr *leased,
			   uint64_t sent_at)
{
	uint8_t left = 0;

	for (uint8_t i = 0; i < p->bursts; i++) {
		const struct co_burst *b = &p->burst[i];

		if (sent_at > b->sent_at ||
		    (leased->shard == b->shard && leased->ver > b->request)) {
			congestion_acked(&p->writes, co->now, b->bytes);
			co->write_queue.look_at = co->now;
		} else {
			p->burst[left++] = *b;
		}
	}
	p->bursts = left;
}

static void sample_path(struct co *co, struct co_path *p, const struct xbd_hdr *answer,
			uint64_t rtt)
{
	bool lease = answer->type == XBD_T_LEASED;
	uint64_t held_ns = hold_time_ns(answer);

	if (lease || answer->type == XBD_T_ACK)
		co_path_note_write_answer(p, co->now - rtt);
	if (lease || answer->type == XBD_T_DATA) {
		p->read_answered = max_u64(p->read_answered, co->now - rtt);
		co->read_answered = max_u64(co->read_answered, co->now - rtt);
	}
	if (!lease && (!held_ns || held_ns > rtt || answer->frag))
		return;
	if (lease || answer->type == XBD_T_ACK)
		congestion_sample(&p->writes, co->now, rtt, held_ns);
	if (lease || answer->type == XBD_T_DATA)
		congestion_sample(&co->all_reads, co->now, rtt,
				  rtt - congestion_sample(&p->reads, co->now, rtt, held_ns));
	if (lease)
		release_bursts(co, p, answer, co->now - rtt);
}

/* A newer request was answered first, and not because the store held this one: its delay is not
 * that of a queue. */
static bool was_reordered(const struct co *co, const struct co_path *p,
			  const struct xbd_hdr *answer, uint64_t rtt)
{
	uint64_t held_ns = hold_time_ns(answer);

	if (answer->type != XBD_T_LEASED && !held_ns)
		return false;
	if (answer->type == XBD_T_ACK && (answer->stamp & XBD_SENT_BITS) == XBD_SENT_RELAYED)
		return false; /* it took another path */
	return co->now - rtt + held_ns + co->rto_min_ns <
	       max_u64(p->write_answered, p->read_answered);
}

void co_link_measure(struct co_shard *sh, uint8_t slot, const struct xbd_hdr *answer)
{
	struct co_link *l = &sh->replica[slot].link;
	struct co *co = sh->co;
	struct co_path *p = &co->path[sh->replica[slot].node];
	uint64_t rtt = co->now - co_stamp_time(co->now, answer->stamp & XBD_STAMP_MASK), dev;

	if (answer->type != XBD_T_ACK && answer->type != XBD_T_LEASED &&
	    answer->type != XBD_T_DATA && answer->type != XBD_T_LIST_R)
		return;
	if (rtt > 60000 * NS_MS)
		return;
	if (answer->flags & XBD_F_PARTIAL && answer->type == XBD_T_ACK) { /* may come by a timer */
		co_path_note_write_answer(p, co->now - rtt);
		return;
	}
	if (answer->type == XBD_T_DATA && answer->nfrag &&
	    !answer->frag) { /* zeroes need no disk */
		p->read_ns =
			co->now - p->read_at < READ_FRESH_NS ? (7 * p->read_ns + rtt) / 8 : rtt;
		p->read_at = co->now;
	}
	if (was_reordered(co, p, answer, rtt))
		return;
	sample_path(co, p, answer, rtt);
	if (answer->type == XBD_T_DATA && XBD_STATUS(answer->stamp) == XBD_S_OK) {
		l->read_ns = (7 * co_link_read_ns(co, l) + min_u64(rtt, READ_MAX_NS)) / 8;
		l->read_at = co->now;
	}
	/* One packet that was delayed for long must not cause equally long pauses. */
	if (l->srtt_ns)
		rtt = min_u64(rtt, 2 * l->rto_ns);
	/* RFC 6298: smoothed round trip and its variation */
	if (!l->srtt_ns) {
		l->srtt_ns = rtt;
		l->rttvar_ns = rtt / 2;
	} else {
		dev = rtt > l->srtt_ns ? rtt - l->srtt_ns : l->srtt_ns - rtt;
		l->rttvar_ns = (3 * l->rttvar_ns + dev) / 4;
		l->srtt_ns = (7 * l->srtt_ns + rtt) / 8;
	}
	/* behind a steady queue the variation is almost zero */
	l->rto_ns =
		l->srtt_ns + (8 * l->rttvar_ns > l->srtt_ns ? 4 * l->rttvar_ns : l->srtt_ns / 2);
	l->rto_ns = min_u64(max_u64(l->rto_ns, co->rto_min_ns), RTO_MAX_NS);
}
