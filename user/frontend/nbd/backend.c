/* SPDX-License-Identifier: BSD-2-Clause */
/* Requests to the backend, and what becomes of their outcomes. */
#include <errno.h>

#include "base/container.h"
#include "base/error.h"
#include "io/probe.h"
#include "frontend/nbd/conn_private.h"

/* A request that the backend has ended; its reply; kind, failed << 8, shard << 16, block << 32. */
XBD_PROBE_DEFINE(nbd_outcome);

static uint32_t wire_error_of(int res)
{
	switch (-res) {
	case 0:
		return 0;
	case EPERM:
	case EROFS:
		return NBD_EPERM;
	case ENOMEM:
		return NBD_ENOMEM;
	case EINVAL:
		return NBD_EINVAL;
	case ENOSPC:
	case EDQUOT:
	case EFBIG:
		return NBD_ENOSPC;
	case EOPNOTSUPP:
		return NBD_ENOTSUP;
	case ESHUTDOWN:
	case XBD_EFENCED:
	case XBD_ECLOSED:
		return NBD_ESHUTDOWN;
	default:
		return NBD_EIO;
	}
}

static const uint8_t operation_of[] = {
	[CO_READ] = LATENCY_read,
	[CO_WRITE] = LATENCY_write,
	[CO_TRIM] = LATENCY_trim,
	[CO_ZERO] = LATENCY_zero,
	[CO_FLUSH] = LATENCY_flush,
	[CO_MAP] = LATENCY_OPERATION_END,
	[CO_EXTENTS] = LATENCY_OPERATION_END,
};

static void finish_abandoned(struct nbd_command *cmd, struct nbd_io *io)
{
	struct nbd_conn *c = cmd->conn;

	co_req_put(&io->req);
	if (c->state != NBD_DEAD && cmd->outstanding == 0)
		nbd_command_free(cmd);
	c->env->wake(c->env, c);
}

/* The backend has finished a request: `req->done` of all of them. */
static void finish_io(struct co_req *req)
{
	struct nbd_io *io = container_of(req, struct nbd_io, req);
	struct nbd_command *cmd = io->command;
	struct nbd_conn *c = cmd->conn;

	XBD_ASSERT(cmd->active && cmd->outstanding > 0 && c->outstanding > 0);
	if (req->res == -XBD_EFENCED && c->env->take_back && c->env->take_back(c->env, io))
		return;
	XBD_PROBE(nbd_outcome, req, req->kind == CO_READ ? &io->reply : &cmd->reply,
		  req->kind | (req->res < 0) << 8 | req->shard << 16 | (uint64_t)req->block << 32);
	if (io->begin_ns)
		latency_count(&c->env->latencies->replicas, operation_of[req->kind],
			      nbd_now_ns(c) - io->begin_ns);
	cmd->outstanding--;
	c->outstanding--;
	if (req->res < 0) {
		NBD_COUNT(c, backend_errors);
		if (!cmd->error)
			cmd->error = wire_error_of(req->res);
	}
	if (c->state == NBD_DEAD || cmd->abandoned) {
		finish_abandoned(cmd, io);
	} else if (nbd_read_is_ordered(cmd)) {
		nbd_read_reply_ordered(cmd, io);
	} else if (req->kind == CO_READ) {
		nbd_read_reply_part(cmd, io);
	} else if (req->kind == CO_MAP || req->kind == CO_EXTENTS) {
		nbd_command_keep(cmd, io);
		if (cmd->outstanding == 0)
			c->env->wake(c->env, c);
	} else {
		co_req_put(req);
		if (cmd->issued && cmd->outstanding == 0)
			nbd_reply(cmd);
	}
}

void nbd_backend_submit(struct nbd_command *cmd, struct nbd_io *io, enum co_kind kind, uint32_t len)
{
	struct nbd_conn *c = cmd->conn;
	struct co_req *req = &io->req;

	XBD_ASSERT(!cmd->issued && c->state != NBD_DEAD);
	req->kind = (uint8_t)kind;
	req->offset = cmd->issued_to;
	req->len = len;
	req->done = finish_io;
	if (kind == CO_TRIM || kind == CO_ZERO || kind == CO_FLUSH)
		req->buf = NULL;
	io->command = cmd;
	io->begin_ns = nbd_now_ns(c);
	cmd->issued_to += len;
	cmd->outstanding++;
	c->outstanding++;
	NBD_COUNT(c, subs);
	c->env->submit(c->env->backend, req);
}
