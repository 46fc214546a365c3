/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * BLOCK_STATUS: which parts of a range hold data. The backend reports that in runs (CO_EXTENTS);
 * runs that it is not sure of are asked about block by block (CO_MAP), some at a time. There is one
 * such command at a time, and a reply may cover less than was asked: so both the extents in a reply
 * and the requests to the backend are bounded.
 */
#include <errno.h>

#include "frontend/nbd/conn_private.h"

#define EXTENTS_BYTES (1ull << 31) /* at most, in one CO_EXTENTS */

/* A backend that does not know the request is no failure: the range is then reported as data. */
static bool has_failed(const struct co_req *req)
{
	return req->res < 0 && req->res != -EOPNOTSUPP;
}

static uint32_t wire_state_of(uint8_t co_map)
{
	return (co_map & CO_MAP_ZERO ? NBD_STATE_ZERO : 0) |
	       (co_map & CO_MAP_HOLE ? NBD_STATE_HOLE : 0);
}

static uint64_t round_up_to_block(uint64_t at)
{
	return (at + XBD_BLOCK_SIZE - 1) & ~(uint64_t)(XBD_BLOCK_SIZE - 1);
}

/* The range from s->known_to to `end` is in this state. False: no room for another extent. */
static bool add_extent(struct nbd_block_status *s, uint64_t end, uint32_t flags)
{
	struct nbd_extent *last = s->nextents ? &s->extents[s->nextents - 1] : NULL;

	end = end < s->command->end ? end : s->command->end;
	if (end <= s->known_to)
		return true;
	if (!last || last->flags != flags) {
		if (s->nextents == NBD_EXTENTS_MAX)
			return false;
		last = &s->extents[s->nextents++];
		*last = (struct nbd_extent){0, flags};
	}
	last->len += end - s->known_to;
	s->known_to = end;
	return true;
}

/* The answer to a CO_MAP: a byte for each block. */
static bool add_blocks(struct nbd_block_status *s, const struct co_req *req)
{
	for (uint32_t i = 0; i * XBD_BLOCK_SIZE < req->len; i++)
		if (!add_extent(s, req->offset + (i + 1ull) * XBD_BLOCK_SIZE,
				req->res ? 0 : wire_state_of(req->buf[i])))
			return false;
	return true;
}

static void begin_runs(struct nbd_block_status *s, const struct co_run *runs, uint64_t at)
{
	s->runs = runs;
	s->asked = s->merged = (struct nbd_run_position){0, at, at};
}

/* What lies at a position: up to *end all is in *state. Runs that have to be asked about are cut
 * into chunks. False = the runs end here. */
static bool look_at_run(const struct nbd_block_status *s, const struct nbd_run_position *p,
			uint64_t *end, uint32_t *state)
{
	const struct co_run *run = &s->runs[p->run];
	uint64_t chunk = (p->at / CO_CHUNK + 1) * CO_CHUNK;

	if (p->run == CO_RUNS || !run->blocks)
		return false;
	*state = run->state;
	*end = p->run_at + (uint64_t)run->blocks * XBD_BLOCK_SIZE;
	if (run->state & CO_MAP_ASK && *end > chunk)
		*end = chunk;
	return true;
}

static void advance_to(const struct nbd_block_status *s, struct nbd_run_position *p, uint64_t end)
{
	uint64_t run_end = p->run_at + (uint64_t)s->runs[p->run].blocks * XBD_BLOCK_SIZE;

	XBD_ASSERT(end > p->at && end <= run_end);
	p->at = end;
	if (end == run_end) {
		p->run++;
		p->run_at = end;
	}
}

/* Take the answer to CO_EXTENTS. False = it was an error. */
static bool take_runs(struct nbd_block_status *s)
{
	struct nbd_io *io = nbd_command_take_finished(s->command);

	if (io->req.res == 0) {
		s->runs_io = io;
		begin_runs(s, (const struct co_run *)io->req.buf, io->req.offset);
		XBD_ASSERT(s->runs->blocks);
		return true;
	}
	if (!has_failed(&io->req)) {
		s->small_range[0] = (struct co_run){io->req.len / XBD_BLOCK_SIZE, 0};
		begin_runs(s, s->small_range, io->req.offset);
	}
	co_req_put(&io->req);
	return s->runs;
}

/* All that was asked for has been answered: make extents of it. True: the reply can go. */
static bool merge_answers(struct nbd_block_status *s)
{
	struct nbd_command *cmd = s->command;
	bool ok = true;
	uint32_t state;
	uint64_t end;

	if (!s->runs && cmd->finished && !take_runs(s))
		return true;
	while (ok && s->runs && s->merged.at < s->asked.at &&
	       look_at_run(s, &s->merged, &end, &state)) {
		if (state & CO_MAP_ASK) {
			struct nbd_io *io = nbd_command_take_finished(cmd);

			/* After a failure the reply tells what is known of the range before it. */
			ok = !has_failed(&io->req) && add_blocks(s, &io->req);
			co_req_put(&io->req);
		} else {
			ok = add_extent(s, end, wire_state_of((uint8_t)state));
		}
		advance_to(s, &s->merged, end);
	}
	if (!ok || s->known_to == cmd->end || (cmd->flags & NBD_F_REQ_ONE && s->nextents > 1))
		return true;
	if (s->runs && s->merged.at == s->asked.at && !look_at_run(s, &s->merged, &end, &state))
		nbd_status_drop_runs(s);
	return s->ios >= NBD_STATUS_IOS;
}

static uint8_t *put_extents(const struct nbd_conn *c, uint8_t *p)
{
	p = nbd_put32(p, NBD_CONTEXT_ID);
	if (c->extended)
		p = nbd_put32(p, c->status.nextents);
	for (uint32_t i = 0; i < c->status.nextents; i++) {
		const struct nbd_extent *e = &c->status.extents[i];

		XBD_ASSERT(e->len && (c->extended || e->len <= UINT32_MAX));
		if (c->extended)
			p = nbd_put64(nbd_put64(p, e->len), e->flags);
		else
			p = nbd_put32(nbd_put32(p, (uint32_t)e->len), e->flags);
	}
	return p;
}

static void reply_extents(struct nbd_conn *c, struct nbd_command *cmd)
{
	unsigned type = c->extended ? NBD_CHUNK_STATUS_EXT : NBD_CHUNK_BLOCK_STATUS;
	struct nbd_block_status *s = &c->status;
	struct nbd_piece *reply = &cmd->reply;
	uint8_t *p;

	nbd_command_drop_finished(cmd);
	nbd_status_drop_runs(s);
	if (s->nextents == 0) {
		XBD_ASSERT(cmd->error);
		nbd_reply(cmd);
		return;
	}
	if (cmd->flags & NBD_F_REQ_ONE)
		s->nextents = 1;
	p = put_extents(c, s->body);
	XBD_ASSERT(p <= s->body + sizeof(s->body));
	cmd->issued = true;
	reply->body = s->body;
	reply->body_len = (uint32_t)(p - s->body);
	p = nbd_put_chunk(reply->head, cmd, NBD_CHUNK_DONE, type, reply->body_len);
	reply->head_len = (uint8_t)(p - reply->head);
	reply->kind = NBD_PIECE_COMMAND;
	nbd_output_append(c, cmd, reply);
}

/* One request to the backend about the range from `at` to `end`. False: no buffer is free. */
static bool submit_question(struct nbd_conn *c, enum co_kind kind, uint64_t at, uint64_t end)
{
	size_t bytes = kind == CO_MAP ? XBD_OP_BLOCKS : CO_RUNS * sizeof(struct co_run);
	struct nbd_io *io = nbd_pool_get(c->env->pool, c->share, bytes);

	if (!io)
		return false;
	c->status.ios++;
	c->status.command->issued_to = at;
	nbd_backend_submit(c->status.command, io, kind, (uint32_t)(end - at));
	return true;
}

/* Ask for the runs that follow. A range within one chunk is asked about block by block at once. */
static bool ask_for_runs(struct nbd_conn *c)
{
	struct nbd_block_status *s = &c->status;
	uint64_t at = s->known_to & ~(uint64_t)(XBD_BLOCK_SIZE - 1);
	uint64_t end = round_up_to_block(s->command->end);

	if (at / CO_CHUNK == (end - 1) / CO_CHUNK) {
		s->small_range[0] =
			(struct co_run){(uint32_t)((end - at) / XBD_BLOCK_SIZE), CO_MAP_ASK};
		begin_runs(s, s->small_range, at);
		return true;
	}
	if (end - at > EXTENTS_BYTES)
		end = at + EXTENTS_BYTES;
	return submit_question(c, CO_EXTENTS, at, end);
}

/* A client that wants one extent may need only the first answer, so few questions are sent at
 * first. */
static uint32_t questions_at_a_time(const struct nbd_block_status *s)
{
	if (!(s->command->flags & NBD_F_REQ_ONE) || s->ios >= NBD_STATUS_DEPTH)
		return NBD_STATUS_DEPTH;
	return s->ios ? s->ios : 1;
}

/* False: no buffer is free, and nothing is under way. */
static bool ask_backend(struct nbd_conn *c)
{
	struct nbd_block_status *s = &c->status;
	uint32_t questions = questions_at_a_time(s);
	uint32_t state;
	uint64_t end;

	if (!s->runs)
		return ask_for_runs(c);
	while (s->command->outstanding < questions && look_at_run(s, &s->asked, &end, &state)) {
		if (state & CO_MAP_ASK && !submit_question(c, CO_MAP, s->asked.at, end))
			break;
		advance_to(s, &s->asked, end);
	}
	return s->asked.at > s->merged.at;
}

void nbd_status_run(struct nbd_conn *c)
{
	struct nbd_command *cmd = c->status.command;

	while (cmd && !cmd->issued && !cmd->outstanding) {
		if (merge_answers(&c->status)) {
			reply_extents(c, cmd);
			return;
		}
		if (!ask_backend(c))
			return;
	}
}

void nbd_status_start(struct nbd_conn *c, struct nbd_command *cmd)
{
	struct nbd_block_status *s = &c->status;

	XBD_ASSERT(!s->command && !s->runs && cmd->end > cmd->offset);
	s->command = cmd;
	s->ios = 0;
	s->nextents = 0;
	s->known_to = cmd->offset;
	s->small_range[1] = (struct co_run){0, 0};
	nbd_status_run(c);
}
