/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/read/replies.h"

#include <string.h>

#include "base/guard.h"
#include "engine/coordinator/read/answer.h"

static uint64_t last_version(const struct co_shard *sh)
{
	return XBD_VER(sh->epoch, GUARD(REPLY_ENDS_WITH_WRITE, true) ? sh->writes.seq : 0);
}

static bool is_of_client(const struct co_op *op)
{
	return op->req->step == REQ_OF_CLIENT && !op->req->in_book;
}

void co_replies_note_question(struct co_op *op)
{
	op->read.as_of = is_of_client(op) && !op->sh->writes.count ? last_version(op->sh) : 0;
}

void co_replies_keep(const struct co_op *op, const struct xbd_msg *m)
{
	struct co_replies *all = &op->sh->co->replies;
	uint32_t region = op->block / XBD_REGION_BLOCKS, to = region + 1, i;

	if (!op->read.as_of)
		return;
	i = op->kind == CO_MAP ? 1 + all->next++ % (REPLIES - 1) : 0;
	if (m->h.len)
		memcpy(all->body[i], m->body, m->h.len);
	if (op->kind == CO_EXTENTS && !(m->h.flags & XBD_F_MORE))
		to = UINT32_MAX;
	else if (op->kind == CO_EXTENTS)
		to = m->h.count ? (all->body[i][m->h.count - 1] & ~XBD_REGION_FULL) + 1 : region;
	all->entry[i] = (struct co_reply){op->sh,     op->read.as_of, region,	     to, m->h.count,
					  m->h.flags, op->read.from,  op->read.exact};
}

static bool take_reply(struct co_op *op, unsigned i)
{
	const struct co_reply *r = &op->sh->co->replies.entry[i];
	const uint32_t *body = op->sh->co->replies.body[i];
	struct xbd_msg m = {.h = {.count = r->count, .flags = r->flags}};
	uint32_t region = op->block / XBD_REGION_BLOCKS;
	bool grows;

	if (r->sh != op->sh || r->as_of != last_version(op->sh) || region < r->from ||
	    region >= r->to)
		return false;
	for (; op->kind == CO_EXTENTS && m.h.count && (*body & ~XBD_REGION_FULL) < region; body++)
		m.h.count--;
	m.body = (const uint8_t *)body;
	op->read.from = r->slot;
	op->read.exact = r->exact;
	return (op->kind == CO_MAP ? co_answer_take_list(op, &m, &grows)
				   : co_answer_take_extents(op, &m)) == READ_TAKEN;
}

bool co_replies_recall(struct co_op *op)
{
	if (!is_of_client(op))
		return false;
	if (op->kind == CO_EXTENTS)
		return take_reply(op, 0);
	for (unsigned i = 1; i < REPLIES; i++)
		if (take_reply(op, i))
			return true;
	return false;
}
