/* SPDX-License-Identifier: BSD-2-Clause */
/* Answers to messages that change a shard's state: when the change is durable, or has failed. */
#include "engine/replica/internal.h"

static uint8_t answer_type(uint8_t type)
{
	switch (type) {
	case XBD_T_JOIN:
		return XBD_T_JOINED;
	case XBD_T_SYNC:
		return XBD_T_SYNCED;
	case XBD_T_ACCEPT:
		return XBD_T_ACCEPTED;
	case XBD_T_CREATE:
		return XBD_T_CREATED;
	default:
		return XBD_T_RETIRED;
	}
}

static void answer_request(struct replica *r, const struct replica_request *req)
{
	struct xbd_send s = {
		.type = answer_type(req->type),
		.sender = replica_get_slot(r, req->shard),
		.status = replica_status_of(req->op.res),
		.shard = req->shard,
		.ver = req->ver,
		.stamp = req->stamp,
	};

	replica_send(r, req->peer, &s);
}

static void report_change(struct replica *r, const struct replica_request *req)
{
	if (req->type == XBD_T_SYNC)
		replica_report(r, REPLICA_EVENT_SYNCED, req->shard, req->u.state.synced);
	else if (req->type == XBD_T_CREATE)
		replica_report(r, REPLICA_EVENT_CREATED, req->shard, 0);
	else if (req->type == XBD_T_RETIRE)
		replica_report(r, REPLICA_EVENT_RETIRED, req->shard, req->peer);
}

static void finish_change(struct replica *r, struct replica_shard *sh, struct replica_request *req)
{
	if (!req->op.res) {
		sh->commit_point = req->u.state.comp;
		report_change(r, req);
	}
	answer_request(r, req);
	replica_end_state_change(r, sh, req);
}

void replica_change_state(struct replica *r, struct replica_shard *sh, struct replica_request *req)
{
	XBD_ASSERT(req->type == XBD_T_JOIN || req->type == XBD_T_SYNC ||
		   req->type == XBD_T_ACCEPT || req->type == XBD_T_CREATE ||
		   req->type == XBD_T_RETIRE);
	replica_write_state(r, sh, req, finish_change);
}
