/* SPDX-License-Identifier: BSD-2-Clause */

#include "base/guard.h"
#include "base/minmax.h"
#include "base/sector.h"
#include "control/query/read_hold.h"
#include "ops/stream/changes.h"
#include "ops/stream/pipe.h"
#include "ops/stream/stream.h"
#include "sys/io/file.h"

#define POSITION_NS (2 * NS_S)

struct sender {
	struct transfer *t;
	struct view_plan *plan;
	struct lock_holder *hold;
	uint16_t older;
	struct loop loop;
	struct loop_timer tick;
	struct reader *reader;
	struct changes *changes;
	struct pipe *pipe;
	uint64_t output_ns;  /* of the last output */
	uint64_t marked;     /* the offset of the last attempt to report the position */
	uint64_t allowed_ns; /* the rate limit allows no output before */
};

/* A store that lags may have keys that the user has revoked, so a majority must reply. */
static int read_keys(struct cluster *cl, const struct meta_volume *v, struct xbd_book_keys *keys)
{
	AUTO(nodes) nodes = {0};
	int err = nodes_load(cl, &nodes)
			  ?: book_read_start(cl, &nodes, v, XBD_BOOK_KEYS, keys, sizeof(*keys));

	if (err)
		return err < 0 ? err : -ENOTCONN;
	if (!keys->magic != !v->encrypted)
		return cluster_fail(cl, -ENOKEY,
				    "the metadata and the stores disagree on whether volume %s is "
				    "encrypted: see \"xbd meta rebuild --help\"",
				    v->name);
	return 0;
}

static int make_header(struct sender *s, const char *from, struct xbd_stream_header *h)
{
	const struct xbd_book_snapshot *snapshot = &s->plan->record.snapshot;
	struct cluster *cl = s->t->cl;

	h->snapshot = snapshot->id;
	h->time_ns = snapshot->time_ns;
	h->size = snapshot->size;
	snprintf(h->name, sizeof(h->name), "%s", snapshot->name);
	if (h->start > h->size)
		return cluster_fail(cl, -ERANGE, "--resume-at: beyond the end of the snapshot");
	s->older = from ? view_plan_find(s->plan, from) : VIEW_EMPTY;
	if (!s->older)
		return cluster_fail(cl, -XBD_ENOTFOUND,
				    "volume %s has no snapshot %s that is older than %s: see \"xbd "
				    "snapshot list %s\"",
				    s->t->volume, from, h->name, s->t->volume);
	if (from) {
		h->from = s->plan->config.snapshot[s->older].id;
		snprintf(h->from_name, sizeof(h->from_name), "%s",
			 strcmp(from, VIEW_PLAN_ORIGIN) ? from : "origin");
	} else {
		h->full.sector_shift = sector_shift(sector_size_of(&s->plan->v.uuid));
		h->full.padding = (uint8_t)(padding_of(&s->plan->v.uuid) / SECTOR_SMALL);
	}
	return s->plan->v.encrypted ? read_keys(cl, &s->plan->v, &h->keys) : 0;
}

static int hold_snapshots(struct sender *s, const struct xbd_stream_header *h)
{
	const struct read_target targets[] = {{READ_SEND, h->snapshot, h->name},
					      {READ_SEND_BASE, h->from, h->from_name}};

	return read_hold_take(s->t->cl, NULL, &s->plan->v, targets, uuid_zero(&h->from) ? 1 : 2,
			      &s->hold);
}

/* The result of a stream_write function. */
static int add_output(struct sender *s, int len)
{
	uint64_t pause_ns;

	if (len < 0)
		return cluster_fail(s->t->cl, len, "%s", s->t->stream.why);
	s->pipe->end += (size_t)len;
	s->output_ns = len ? loop_now(&s->loop) : s->output_ns;
	if (s->t->limit)
		s->allowed_ns = max_u64(s->allowed_ns, loop_now(&s->loop) - TRANSFER_TICK_NS / 4) +
				(uint64_t)len * NS_S / s->t->limit;
	if (s->t->pace && (pause_ns = s->t->pace(s->t, (size_t)len)))
		s->allowed_ns = max_u64(s->allowed_ns, loop_now(&s->loop) + pause_ns);
	return 0;
}

static int refuse_lost(const struct sender *s)
{
	return cluster_fail(s->t->cl, -XBD_ECORRUPT,
			    "snapshot %s@%s has no good copy of %s: see \"xbd status\", or add "
			    "--lost-as-zeroes to send zeroes instead",
			    s->t->volume, s->plan->record.snapshot.name, RANGES_TEXT(&s->t->lost));
}

/*
 * A long search may find no change. An unchanged block then tells the receiver, of any release,
 * that the sender is alive and where to resume.
 */
static int report_position(struct sender *s)
{
	struct stream *stream = &s->t->stream;

	if (!s->t->is_mirror || stream->has_ended || !pipe_has_room(s->pipe) || s->t->lost.n ||
	    loop_now(&s->loop) < s->output_ns + POSITION_NS)
		return 0;
	if (!stream->zeroes.type) {
		changes_mark_position(s->changes, max_u64(stream->offset, s->marked));
		s->marked = s->t->offset;
	}
	return add_output(s, stream_flush(stream, s->pipe->data + s->pipe->end));
}

static int fill_output(struct sender *s)
{
	struct stream *stream = &s->t->stream;
	struct stream_run run;
	int err = 0;

	while (!err && !stream->has_ended && pipe_has_room(s->pipe) &&
	       loop_now(&s->loop) >= s->allowed_ns) {
		uint8_t *out = s->pipe->data + s->pipe->end;
		int res = changes_next(s->changes, &run);

		s->t->offset = changes_offset(s->changes);
		if (res == -EAGAIN)
			break;
		if (res == CHANGES_LOST)
			ranges_add(&s->t->lost, run.offset, run.len);
		if (GUARD(SEND_REFUSES_LOST,
			  s->t->lost.n &&
				  !s->t->zeroes_lost)) { /* it reads to the end of the range */
			err = res == CHANGES_LOST ? 0 : refuse_lost(s);
			continue;
		}
		if (res < 0)
			return changes_explain(s->changes, s->t->cl, res);
		err = add_output(s, res ? stream_write_run(stream, &run, out)
					: stream_write_end(stream, out));
	}
	return err;
}

static uint64_t find_deadline(const struct sender *s)
{
	uint64_t now = loop_now(&s->loop);

	return min_u64(now + TRANSFER_TICK_NS, s->allowed_ns > now ? s->allowed_ns : UINT64_MAX);
}

static int pump(struct sender *s)
{
	struct transfer *t = s->t;

	for (;;) {
		int err;

		pipe_run(s->pipe); /* makes room */
		err = fill_output(s) ?: GUARD(SEND_POSITION, report_position(s));
		if (err)
			return err;
		pipe_run(s->pipe);
		if (s->pipe->err == -EPIPE || s->pipe->err == -ECONNRESET)
			return cluster_fail(t->cl, s->pipe->err,
					    "cannot write the stream: the receiver has exited");
		if (s->pipe->err)
			return FILE_FAIL(t->cl->why, s->pipe->err, "write", "the stream");
		if (t->stream.has_ended && s->pipe->first == s->pipe->end)
			return 0;
		if (process_is_stopping())
			return cluster_fail(t->cl, -EINTR, "interrupted");
		t->moved = s->pipe->moved;
		err = t->progress ? t->progress(t) : 0;
		if (err)
			return err;
		loop_timer_set(&s->loop, &s->tick, find_deadline(s));
		err = reader_turn(s->reader);
		if (err)
			return cluster_fail(t->cl, system_error(err), "event loop: %s",
					    xbd_strerror(err));
	}
}

static int run_sender(struct sender *s, const struct xbd_stream_header *h)
{
	struct cluster *cl = s->t->cl;
	int err = changes_open_reader(cl, &s->loop, s->plan, &s->reader);

	if (err)
		return err;
	s->tick.fn = transfer_wake;
	s->changes = changes_new(&(struct changes_config){s->reader, s->older, h->start, h->size});
	s->pipe = pipe_open(&s->loop, s->t->fd, true);
	if (s->changes && s->pipe)
		err = add_output(s, stream_write_header(&s->t->stream, h, s->pipe->data))
			      ?: pump(s);
	else
		err = cluster_fail_memory(cl);
	reader_close(s->reader);
	changes_free(s->changes);
	pipe_close(s->pipe);
	return err;
}

int stream_send(struct transfer *t, const char *snapshot, const char *from, uint64_t start)
{
	struct xbd_stream_header h = {.start = start};
	struct sender s = {.t = t};
	int err = view_plan_load(t->cl, t->volume, snapshot, from, &s.plan);

	err = err ?: make_header(&s, from, &h) ?: GUARD(SEND_HOLDS, hold_snapshots(&s, &h));
	err = err ?: pipe_init_loop(t->cl, &s.loop);
	if (!err) {
		err = run_sender(&s, &h);
		loop_free(&s.loop);
	}
	lock_holder_free(s.hold);
	view_plan_free(s.plan);
	return err;
}
