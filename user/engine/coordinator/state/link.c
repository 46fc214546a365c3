/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/link.h"

#include <string.h>

#include "proto/relay.h"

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
			least_ns = max_u64(least_ns, CTL_FIRST_NS + sh->replica[i].link.rtt.rto_ns);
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
	congestion_restart(co_writes_to(co, node));
	congestion_restart(co_reads_from(co, node));
}

void co_link_suspect_path(struct co *co, uint32_t node)
{
	window_suspect(&co->path[node].writes, co->now);
	window_suspect(&co->read_paths.node[node].share, co->now);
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
			window_acked(&p->writes, co->now, b->bytes);
			co->write_queue.user.look_at = co->now;
		} else {
			p->burst[left++] = *b;
		}
	}
	p->bursts = left;
}

/* A partial ACK may come by a timer. A relayed write took another path, so it is not reordered. */
static void measure_ack(struct co *co, struct co_path *p, struct rtt *l, const struct xbd_hdr *ack,
			uint64_t rtt, uint64_t answered)
{
	if (!(ack->flags & XBD_F_PARTIAL)) {
		if (co->now - rtt + ack->commit + co->rto_min_ns < answered && ack->commit &&
		    (ack->stamp & XBD_SENT_BITS) != XBD_SENT_RELAYED)
			return;
		rtt_sample(l, rtt, co->rto_min_ns);
		if (ack->commit && ack->commit <= rtt && !ack->frag)
			congestion_sample(window_congestion(&p->writes), co->now, rtt, ack->commit);
	}
	co_path_note_write_answer(p, co->now - rtt);
}

void co_link_measure(struct co_shard *sh, uint8_t slot, const struct xbd_hdr *answer)
{
	struct co *co = sh->co;
	struct co_path *p = &co->path[sh->replica[slot].node];
	struct read_path *reads = sh->sources.path[slot];
	struct rtt *l = &sh->replica[slot].link.rtt;
	uint64_t rtt = co->now - co_stamp_time(co->now, answer->stamp & XBD_STAMP_MASK);
	uint64_t answered = max_u64(p->write_answered, reads->answered);
	bool is_lease = answer->type == XBD_T_LEASED;

	if (rtt > 60000 * NS_MS)
		return;
	if (answer->type == XBD_T_ACK) {
		measure_ack(co, p, l, answer, rtt, answered);
	} else if ((is_lease || answer->type == XBD_T_DATA || answer->type == XBD_T_LIST_R) &&
		   read_measure(&co->read_paths, reads, l, co->now, rtt, answer, is_lease,
				answered) &&
		   is_lease) {
		co_path_note_write_answer(p, co->now - rtt);
		congestion_sample(window_congestion(&p->writes), co->now, rtt, 0);
		release_bursts(co, p, answer, co->now - rtt);
	}
}
