/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The I/O queue: commands become requests of the block layer, and their results become replies.
 * Commands are issued in order; without a buffer the queue stalls.
 */
#include <errno.h>
#include <stdckdint.h>
#include <stdlib.h>

#include "base/error.h"
#include "serve/frontend/nvme/private.h"

#define DEALLOCATE  0x4u /* in dw11 of Dataset Management */
#define FUSED	    0x3u
#define RANGE_BYTES 16u

void nvme_io_init(struct nvme_controller *c)
{
	list_init(&c->free);
	list_init(&c->ready);
	list_init(&c->awaiting);
	c->current = NULL;
	c->ncommands = c->staged = 0;
	c->has_requested_data = false;
}

static struct nvme_command *first_of(const struct list *l)
{
	return LIST_FIRST(struct nvme_command, l, link);
}

static void make_ready(struct nvme_controller *c, struct nvme_command *cmd)
{
	if (!list_is_linked(&cmd->link))
		list_append(&c->ready, &cmd->link);
}

void nvme_io_complete(struct nvme_controller *c, struct blk_request *req)
{
	if (!c->is_ended)
		make_ready(c, container_of(req, struct nvme_command, req));
}

void nvme_io_cancel(struct nvme_controller *c)
{
	for (struct nvme_command *cmd = c->commands; cmd < c->commands + c->ncommands; cmd++)
		if (cmd->is_started)
			blk_cancel(&cmd->req);
	nvme_io_init(c);
	free(c->staging);
	c->staging = NULL;
}

static enum nvme_status set_range(struct nvme_controller *c, struct blk_request *req,
				  uint64_t first, uint64_t count)
{
	uint32_t size = nvme_block_size(c->subsystem);
	int err;

	if (ckd_mul(&req->offset, first, size) || ckd_mul(&req->len, count, size))
		return NVME_LBA_OUT_OF_RANGE;
	err = blk_check(&c->path.channel, req);
	return !err ? NVME_SUCCESS : err == -EROFS ? NVME_WRITE_PROTECTED : NVME_LBA_OUT_OF_RANGE;
}

/* It is advisory, so only the first range counts, as the controller announces. */
static enum nvme_status set_discard(struct nvme_controller *c, struct blk_request *req,
				    const uint8_t *range)
{
	req->op = BLK_TRIM;
	return set_range(c, req, nvme_get(range + 8, 8), nvme_get(range + 4, 4));
}

static enum nvme_status parse_command(struct nvme_controller *c, struct blk_request *req,
				      const struct nvme_input *in)
{
	const struct nvme_sqe *sqe = &in->sqe;
	enum nvme_status status;

	*req = (struct blk_request){.op = BLK_FLUSH};
	if (sqe->nsid != NVME_NAMESPACE && (sqe->opcode != NVME_FLUSH || sqe->nsid != UINT32_MAX))
		return NVME_INVALID_NAMESPACE;
	if (c->path.state != BLK_PATH_ACTIVE)
		return NVME_ANA_INACCESSIBLE;
	if (in->is_damaged) /* also if a program has changed its buffer in flight */
		return NVME_TRANSIENT_TRANSPORT_ERROR;
	if (sqe->flags & FUSED)
		return NVME_INVALID_FIELD;
	if (in->len &&
	    (sqe->sgl_type != NVME_SGL_IN_CAPSULE || sqe->sgl_offset || sqe->sgl_len != in->len))
		return NVME_INVALID_SGL_LENGTH;
	switch (sqe->opcode) {
	case NVME_FLUSH:
		return NVME_SUCCESS;
	case NVME_DATASET_MANAGEMENT:
		return sqe->dw11 & DEALLOCATE && in->len >= RANGE_BYTES
			       ? set_discard(c, req, in->data)
			       : NVME_SUCCESS;
	case NVME_READ:
	case NVME_WRITE:
	case NVME_WRITE_ZEROES:
		break;
	default:
		return NVME_INVALID_OPCODE;
	}
	req->op = sqe->opcode == NVME_READ    ? BLK_READ
		  : sqe->opcode == NVME_WRITE ? BLK_WRITE
					      : BLK_ZERO;
	status = set_range(c, req, (uint64_t)sqe->dw11 << 32 | sqe->dw10,
			   (sqe->dw12 & UINT16_MAX) + 1);
	if (!status && req->op != BLK_ZERO &&
	    (req->len > NVME_TRANSFER_MAX || req->len != sqe->sgl_len))
		return NVME_INVALID_SGL_LENGTH;
	return status;
}

static void start_command(struct nvme_controller *c, struct nvme_command *cmd, const uint8_t *data)
{
	blk_start(&c->path.channel, &cmd->req);
	cmd->is_started = true;
	cmd->replied_to = cmd->req.offset;
	c->current = cmd;
	c->payload = data;
}

static void take_command(struct nvme_controller *c, const struct nvme_input *in)
{
	struct nvme_command *cmd = first_of(&c->free);

	if (cmd) {
		list_remove(&cmd->link);
	} else if (c->ncommands < NVME_QUEUE_DEPTH) {
		cmd = &c->commands[c->ncommands++];
		cmd->link = (struct list_node){0};
	} else {
		nvme_queue_fail(c->io_queue, "it has sent more commands than its queue holds");
		return;
	}
	cmd->id = in->sqe.id;
	cmd->begin_ns = blk_now(c->subsystem->blk);
	cmd->is_started = false;
	cmd->status = parse_command(c, &cmd->req, in);
	if (cmd->status)
		make_ready(c, cmd);
	else if (cmd->req.op == BLK_WRITE && !in->len)
		list_append(&c->awaiting, &cmd->link);
	else
		start_command(c, cmd, in->data);
}

/* Linux sends all data in the capsule, so one R2T at a time is enough. */
static void request_data(struct nvme_controller *c)
{
	const struct nvme_command *cmd = first_of(&c->awaiting);

	if (!cmd || c->has_requested_data || !nvme_queue_has_room(c->io_queue, 0))
		return;
	c->staging = c->staging ?: malloc(NVME_TRANSFER_MAX);
	if (!c->staging)
		nvme_queue_fail(c->io_queue, "this host is out of memory");
	nvme_queue_request_data(c->io_queue, cmd->id, (uint32_t)cmd->req.len);
	c->has_requested_data = true;
	c->staged = 0;
}

static void take_data(struct nvme_controller *c, const struct nvme_input *in)
{
	struct nvme_command *cmd = c->has_requested_data ? first_of(&c->awaiting) : NULL;

	if (!cmd || in->transfer.command != cmd->id || in->transfer.offset != c->staged ||
	    in->transfer.len != in->len || in->len > cmd->req.len - c->staged) {
		nvme_queue_fail(c->io_queue, "it has sent data that was not requested");
		return;
	}
	memcpy(c->staging + c->staged, in->data, in->len);
	c->staged += in->len;
	if (in->is_damaged)
		cmd->status = NVME_TRANSIENT_TRANSPORT_ERROR;
	if (c->staged < cmd->req.len)
		return;
	c->has_requested_data = false;
	list_remove(&cmd->link);
	if (cmd->status)
		make_ready(c, cmd);
	else
		start_command(c, cmd, c->staging);
}

/* False: it waits for a buffer. */
static bool issue_current(struct nvme_controller *c)
{
	struct blk_request *req = &c->current->req;
	bool is_issued = req->op != BLK_WRITE && blk_issue(req);
	struct blk_part *part;

	while (req->op == BLK_WRITE && !is_issued && (part = blk_next_part(req))) {
		memcpy(part->data, c->payload, part->len);
		c->payload += part->len;
		is_issued = blk_issue_part(part);
	}
	c->current = is_issued ? NULL : c->current;
	return is_issued;
}

_Static_assert(NVME_TRANSFER_MAX <= CO_CHUNK, "a read has two parts at most");

/* False: its next part is not complete. */
static bool send_read(struct nvme_queue *q, struct nvme_command *cmd)
{
	struct blk_request *req = &cmd->req;
	uint64_t end = req->offset + req->len;

	while (cmd->replied_to < end) {
		struct blk_part *part = blk_take_part(req, cmd->replied_to);

		if (!part)
			return false;
		cmd->replied_to += part->len;
		if (!req->result) {
			memcpy(nvme_queue_data(q), part->data, part->len);
			nvme_queue_add_data(q, cmd->id, (uint32_t)(part->offset - req->offset),
					    part->len, cmd->replied_to == end);
		}
		blk_part_put(part);
	}
	return true;
}

static enum nvme_status convert_result(const struct blk_request *req)
{
	if (!req->result)
		return NVME_SUCCESS;
	if (req->result == -ENOSPC)
		return NVME_CAPACITY_EXCEEDED;
	return req->op == BLK_READ ? NVME_READ_ERROR : NVME_WRITE_FAULT;
}

static void respond(struct nvme_controller *c, struct nvme_command *cmd)
{
	struct blk_request *req = &cmd->req;

	if (cmd->is_started) {
		cmd->status = convert_result(req);
		blk_account(&c->path.channel, req->op, cmd->begin_ns);
		blk_count_request(&c->subsystem->stats.count, req);
	}
	nvme_queue_respond(c->io_queue, cmd->id, cmd->status, 0);
	cmd->is_started = false;
	list_prepend(&c->free, &cmd->link);
}

/* The client retries on another path what a fenced host cannot do. */
static bool is_fenced(const struct nvme_command *cmd)
{
	int err = cmd->is_started ? cmd->req.result : 0;

	return err == -ESHUTDOWN || err == -XBD_EFENCED || err == -XBD_ECLOSED;
}

static void send_replies(struct nvme_controller *c)
{
	struct nvme_command *cmd;

	while ((cmd = first_of(&c->ready))) {
		bool reads = cmd->is_started && cmd->req.op == BLK_READ;

		if (is_fenced(cmd)) {
			nvme_queue_fail(c->io_queue, "this host may no longer serve the volume");
			return;
		}
		if (!nvme_queue_has_room(c->io_queue,
					 reads ? (uint32_t)cmd->req.len + NVME_REPLY_BYTES : 0))
			return;
		list_remove(&cmd->link);
		if (!reads || send_read(c->io_queue, cmd))
			respond(c, cmd);
	}
}

bool nvme_io_run(struct nvme_controller *c)
{
	struct nvme_queue *q = c->io_queue;
	struct nvme_input in;
	bool has_input = false;

	send_replies(c); /* it frees buffers and slots */
	while (!q->fault && (!c->current || issue_current(c)) && nvme_queue_take(q, &in)) {
		has_input = true;
		if (in.is_command)
			take_command(c, &in);
		else
			take_data(c, &in);
	}
	q->is_stalled = c->current;
	if (has_input)
		send_replies(c);
	request_data(c);
	return has_input;
}
