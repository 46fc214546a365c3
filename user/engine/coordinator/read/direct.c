/* SPDX-License-Identifier: BSD-2-Clause */
/* The result of a direct read. Unlike a reply, it does not prove that the node is alive. */
#include "engine/coordinator/read/answer.h"
#include "engine/coordinator/read/pending.h"
#include "engine/coordinator/read/read.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"

/* Its number has the epoch, so the request of another coordinator finds none. */
static struct co_op *find_read(struct co *co, uint32_t node, const struct xbd_send *request)
{
	const uint32_t index = co->index[request->shard];
	struct co_op *op = index && !co->fenced ? co_pending_find(&co->shards[index - 1],
								  request->sender, request->ver)
						: NULL;

	return op && op->read.node == node ? op : NULL;
}

void co_receive_direct(struct co *co, uint64_t now_ns, uint32_t node,
		       const struct xbd_send *request, const struct xbd_send *data)
{
	struct co_op *op = find_read(co, node, request);
	const uint64_t sent_at = co_stamp_time(now_ns, request->stamp);

	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	if (!op)
		return;
	co_wake(op->sh);
	if (!data || !co_answer_take_direct(op, data)) {
		co->n.indirect_reads++;
		co_send_to(op->sh, bit8(request->sender), request);
		return;
	}
	co->n.direct_reads++;
	read_measure_direct(&co->read_paths, op->read.attempt.path,
			    &op->sh->replica[request->sender].link.rtt, now_ns, sent_at);
	read_note_data(&co->read_paths, &op->read.attempt, now_ns, op->read.todo, sent_at);
	co_read_use_direct(op, request->stamp);
}
