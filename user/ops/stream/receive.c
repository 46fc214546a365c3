/* SPDX-License-Identifier: BSD-2-Clause */
#include <inttypes.h>
#include <unistd.h>

#include "base/guard.h"
#include "base/minmax.h"
#include "base/sector.h"
#include "base/time.h"
#include "control/query/book.h"
#include "control/query/receiving.h"
#include "control/query/service.h"
#include "ops/stream/pipe.h"
#include "ops/stream/target.h"
#include "ops/volume/create.h"
#include "ops/volume/intents.h"
#include "ops/volume/space.h"
#include "sys/io/file.h"

#define NOTE_EVERY_NS NS_S
#define DRAIN_NS      (5 * NS_S)
#define FREEING_NS    (5 * NS_S) /* stores may still be freeing the space of a deleted volume */

struct receiver {
	struct receive *r;
	struct transfer *t;
	const struct xbd_stream_header *header;
	struct loop *loop;
	struct loop_timer tick;
	struct pipe *pipe;
	struct target *target;
	struct xbd_book_receive note; /* as the book has it, or a failed write may have left it */
	struct ledger_receive noting; /* in flight while it has a kind */
	uint64_t note_at;
	struct keyring_news key_news;
};

/* 1 with the next element; 0: more input is needed, or the stream is complete. */
static int parse_next(struct receiver *x, struct stream_run *run)
{
	struct stream *s = &x->t->stream;
	struct pipe *p = x->pipe;
	int res;

	if (s->has_ended && x->t->is_mirror)
		return 0;
	res = stream_parse(s, p->data + p->first, p->end - p->first, run);
	if (res > 0) {
		p->first += (size_t)res;
		return 1;
	}
	if (!res && p->has_ended)
		res = stream_parse_eof(s, p->end - p->first);
	if (res)
		return cluster_fail(x->t->cl, res, "%s", s->why);
	if (p->err == -ECONNRESET)
		return cluster_fail(x->t->cl, p->err,
				    "cannot read the stream: the sender has exited");
	if (p->err)
		return FILE_FAIL(x->t->cl->why, p->err, "read", "the stream");
	return 0;
}

static bool is_complete(const struct receiver *x)
{
	return x->t->stream.has_ended &&
	       (x->t->is_mirror || (x->pipe->has_ended && x->pipe->first == x->pipe->end));
}

static int await_input(struct receiver *x)
{
	int err;

	if (process_is_stopping())
		return cluster_fail(x->t->cl, -EINTR, "interrupted");
	pipe_run(x->pipe);
	x->t->moved = x->pipe->moved;
	err = x->t->progress ? x->t->progress(x->t) : 0;
	if (err || x->target)
		return err ?: target_turn(x->target, UINT64_MAX);
	loop_timer_set(x->loop, &x->tick, loop_now(x->loop) + TRANSFER_TICK_NS);
	err = loop_receive(x->loop, true);
	return err ? cluster_fail(x->t->cl, system_error(err), "event loop: %s", xbd_strerror(err))
		   : 0;
}

static int read_header(struct receiver *x)
{
	struct stream_run run;
	int res;

	while (!(res = parse_next(x, &run)) && !(res = await_input(x)))
		;
	return res < 0 ? res : 0;
}

/* The sender of a repeated stream must not see a broken pipe. */
static int skip_stream(struct receiver *x)
{
	struct stream_run run;
	int res = 0;

	x->r->is_repeated = true;
	while (res >= 0 && !is_complete(x)) {
		res = parse_next(x, &run) ?: is_complete(x) ? 0 : await_input(x);
		x->t->offset = x->t->stream.offset;
	}
	return res < 0 ? res : 0;
}

static void update_offset(struct receiver *x)
{
	x->t->offset = target_first_unwritten(x->target, x->t->stream.offset);
}

static struct ledger_receive make_note(const struct receiver *x)
{
	struct ledger_receive change = {.change.kind = &ledger_receive_kind, .note = x->note};

	change.note.done = max_u64(x->note.done, x->t->offset);
	return change;
}

/* In the background: writes continue meanwhile. */
static int note_progress(struct receiver *x)
{
	const struct ledger_change *c;

	update_offset(x);
	if (!x->noting.change.kind) {
		if (loop_now(x->loop) < x->note_at || x->t->offset <= x->note.done)
			return 0;
		x->noting = make_note(x);
	}
	c = target_submit(x->target, &x->noting.change);
	if (c && c->res == -EINPROGRESS)
		return 0;
	if (!c || c->res)
		return target_explain(x->target, c);
	x->note = x->noting.note;
	x->noting.change.kind = NULL;
	x->note_at = loop_now(x->loop) + NOTE_EVERY_NS;
	return 0;
}

static int apply_stream(struct receiver *x)
{
	struct stream_run run;

	for (;;) {
		int res = target_has_room(x->target) ? parse_next(x, &run) : 0;

		if (res > 0 && run.type != XBD_STREAM_END)
			target_write(x->target, &run);
		if (res > 0)
			continue;
		if (res || (is_complete(x) && !x->target->count))
			return res;
		res = note_progress(x) ?: await_input(x);
		if (res)
			return res;
	}
}

/* A promotion or the next connection of a mirror waits for the volume. */
static int drain_briefly(struct receiver *x)
{
	uint64_t until = x->t->is_mirror ? loop_now(x->loop) + DRAIN_NS : UINT64_MAX;
	int err = 0;

	while (!err && x->target->count && loop_now(x->loop) < until)
		err = target_turn(x->target, until);
	return err;
}

/* Keeps what has arrived. cl->why stays that of the first error. */
static void suspend(struct receiver *x)
{
	const struct failure first = cluster_save_failure(x->t->cl, 0);
	struct ledger_receive change;

	if (!x->target->has_failed && !drain_briefly(x)) {
		update_offset(x);
		change = make_note(x);
		if (!target_change(x->target, &change.change))
			x->note = change.note;
	}
	cluster_restore_failure(x->t->cl, &first);
	x->t->offset = x->note.done;
	x->r->is_unfinished = true;
}

static int begin(struct receiver *x)
{
	const struct xbd_book_receive *held = ledger_get_receive(x->target->vol.ledger);
	const struct xbd_stream_header *h = x->header;
	struct ledger_receive change = {.change.kind = &ledger_receive_kind,
					.note = {.magic = XBD_BOOK_RECEIVE_MAGIC,
						 .snapshot = h->snapshot,
						 .from = h->from}};

	memcpy(change.note.name, h->name, sizeof(h->name));
	memcpy(change.note.from_name, h->from_name, sizeof(h->from_name));
	if (held)
		change.note = *held;
	if (!ledger_get(x->target->vol.ledger, XBD_BOOK_KEYS))
		change.keys = h->keys;
	x->note = change.note;
	x->note_at = loop_now(x->loop) + NOTE_EVERY_NS;
	return target_change(x->target, &change.change);
}

static int finish(struct receiver *x)
{
	const struct xbd_stream_header *h = x->header;
	struct ledger_receive change = {
		.change.kind = &ledger_receive_kind,
		.keys = h->keys,
		.create = {.snapshot = h->snapshot, .time_ns = h->time_ns, .size = h->size}};
	const struct xbd_book_mirror *m = ledger_get_mirror(x->target->vol.ledger);

	/* Within a round, the note tells at which snapshot the volume is. */
	if (m && !xbd_mirror_names(&m->next, &h->snapshot))
		change.note = x->note;
	memcpy(change.create.name, h->name, strlen(h->name));
	update_offset(x);
	return target_change(x->target, &change.change);
}

static int prepare_volume(struct receiver *x)
{
	struct volume_growth g = {.size = x->header->size, .thin = x->r->request.thin};
	struct op op;
	int err = op_begin(&op, x->t->cl, x->t->volume, OP_EDIT | OP_NODES);

	err = err ?: owner_allow_book(&op.owner, &op.v) ?: op_read(&op, op.v.name, &op.v.uuid);
	return op_end(&op, err || op.v.size >= g.size ? err : volume_grow(&op, &g));
}

/* A refused stream leaves the volume and its owner as they are, so a first check may come before.
 */
static int open_target(struct receiver *x)
{
	int err = target_open(x->t, x->loop, &x->target) ?: admit_stream(x->target, x->header);

	err = err ?: target_check_keys(x->target, x->header, &x->key_news);
	if (err || (!x->t->only_checks && x->target->plan.v.has_book &&
		    x->target->plan.v.size == x->header->size))
		return err;
	target_close(x->target);
	x->target = NULL;
	x->t->only_checks = false;
	cluster_close(x->t->cl); /* the comparison may have left a read-only copy */
	return prepare_volume(x)
		       ?: target_open(x->t, x->loop, &x->target)
				  ?: GUARD(ADMIT_AGAIN, admit_stream(x->target, x->header));
}

/* Without opening the volume, which may be in use again. 1 = yes. */
static int is_received(struct receiver *x, const struct nodes *nodes, const struct meta_volume *v)
{
	struct xbd_book_receive note;
	AUTO(book_blocks) list = {0};
	int res = receiving_read(x->t->cl, nodes, v, &note);
	bool has_it = false;

	if (!res && !uuid_equal(&note.snapshot, &x->header->snapshot))
		res = book_read_snapshots(x->t->cl, nodes, v, &list);
	for (size_t i = 0; !res && i < list.n; i++)
		has_it |= uuid_equal(&list.at[i].snapshot.id, &x->header->snapshot) &&
			  !(list.at[i].snapshot.flags & XBD_SNAPSHOT_HIDDEN);
	return res > 0 ? -ENOTCONN : res ?: has_it;
}

/* A stream that is repeated from an earlier offset overwrites what has arrived. */
static int check_space(struct receiver *x, struct op *op)
{
	struct xbd_book_receive note = {0};
	uint64_t bytes = x->r->input_bytes ?: XBD_BLOCK_SIZE; /* a pipe has at least that */

	if (GUARD(RESTORE_TAKES_PROMISE, x->r->layers && !op->v.thin))
		return 0;
	if (op->v.nshards && receiving_read(op->cl, &op->nodes, &op->v, &note))
		return 0;
	bytes -= min_u64(bytes, note.done - min_u64(note.done, x->header->start));
	return space_check_receive(op, bytes, !x->r->layers);
}

static int create_volume(struct receiver *x)
{
	const struct xbd_stream_header *h = x->header;
	struct volume_request r = x->r->request;
	struct meta_volume v;
	struct op op;
	int res;

	if (GUARD(STREAM_CREATES_WHOLE, h->start || !uuid_zero(&h->from)))
		return cluster_fail(x->t->cl, -XBD_ENOTFOUND,
				    "there is no volume %s, and the stream is %s: receive a full "
				    "stream first",
				    x->t->volume, h->start ? "a resumed one" : "incremental");
	r.sector_size = r.sector_size ?: sector_size_of_shift(h->full.sector_shift);
	r.size = h->size - (r.sector_size == SECTOR_SMALL ? h->full.padding * SECTOR_SMALL : 0);
	r.encrypted = h->keys.magic;
	r.for_stream = true;
	op_init(&op, x->t->cl, 0);
	res = op_end(&op, request_describe(op.cl, &r, NULL, &op.v) ?: check_space(x, &op));
	res = res ?: volume_create(x->t->cl, &r, &v);
	/* The service would otherwise take the receive for an export, and offer the volume later.
	 */
	if (res >= 0 && !x->t->is_mirror && !x->r->layers)
		(void)service_offers(x->t->cl, x->t->volume);
	if (res < 0 || !x->r->input_bytes)
		return res < 0 ? res : 0;
	res = op_begin(&op, x->t->cl, x->t->volume, 0); /* only a volume can have a reservation */
	return op_end(&op, res ?: check_space(x, &op));
}

/* Returns as is_received. */
static int find_volume(struct receiver *x)
{
	struct op op;
	int res;

	pending_settle(x->t->cl, NULL);
	res = op_begin(&op, x->t->cl, x->t->volume, OP_EDIT) ?: is_received(x, &op.nodes, &op.v);
	if (!res && uuid_zero(&x->header->from) && !x->header->start)
		res = GUARD(RECEIVE_AS_PLACED, create_check_placement(&op, x->r->request));
	res = res ?: check_space(x, &op);
	x->t->only_checks = !res && x->t->force;
	return op_end(&op, res) == -XBD_ENOTFOUND ? create_volume(x) : res;
}

static int receive_admitted(struct receiver *x)
{
	int err = begin(x);

	if (err)
		return err;
	err = apply_stream(x) ?: finish(x);
	if (err)
		suspend(x);
	else
		target_report_keys(x->target, &x->key_news);
	return err;
}

static int run_receiver(struct receiver *x)
{
	int res = cluster_open(x->t->cl, false) ?: read_header(x) ?: find_volume(x);

	if (res)
		return res < 0 ? res : skip_stream(x);
	return open_target(x) ?: receive_admitted(x);
}

int target_receive(struct target *target, struct pipe *pipe)
{
	struct transfer *t = target->transfer;
	struct receive result = {0};
	struct receiver x = {&result,	      t, &t->stream.header, target->loop, .pipe = pipe,
			     .target = target};
	int err = stream_init(&t->stream) ? cluster_fail_memory(t->cl) : read_header(&x);

	err = err ?: admit_stream(target, x.header);
	err = err ?: target_check_keys(target, x.header, &x.key_news) ?: receive_admitted(&x);
	stream_free(&t->stream);
	return err;
}

/* A volume that is not thin takes the space that it was promised, as its clients would. */
static int await_layer(struct receiver *x)
{
	struct target *t = x->target;

	if (t->is_paused && !t->plan.v.thin && !x->r->layers->replaces &&
	    loop_now(x->loop) - t->active_ns > FREEING_NS)
		t->credit = GUARD(RESTORE_TAKES_MARGIN, t->plan.v.size);
	return await_input(x);
}

static int write_run(struct receiver *x, struct stream_run *run)
{
	struct layers *l = x->r->layers;
	struct stream_run piece;
	int err = 0;

	while (!err && layers_take(l, run, &piece))
		if (l->replaces)
			err = target_update(x->target, piece);
		else
			target_write(x->target, &piece);
	return err;
}

static int write_layer(struct receiver *x)
{
	struct stream_run run;
	int res = 0;

	while (!res && (!is_complete(x) || x->target->count)) {
		res = x->target->count + LAYERS_PIECES <= TARGET_WRITES ? parse_next(x, &run) : 0;
		if (res > 0)
			res = write_run(x, &run);
		else if (!res && (!is_complete(x) || x->target->count))
			res = await_layer(x);
	}
	return res;
}

static int receive_layer(struct receiver *x)
{
	struct layers *l = x->r->layers;
	struct stream *s = &x->t->stream;
	int fd = l->open(l), err;

	if (fd < 0)
		return fd;
	x->pipe = pipe_open(x->loop, fd, false);
	err = stream_init(s) || !x->pipe ? cluster_fail_memory(x->t->cl) : read_header(x);
	/* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): both are the bytes of a file */
	if (!err && memcmp(&s->header, &l->at[l->current], sizeof(s->header)))
		err = cluster_fail(x->t->cl, -XBD_ESTALE, "its file was replaced meanwhile");
	err = err ?: write_layer(x);
	l->is_damaged = err && (*s->why || (x->pipe && x->pipe->err));
	stream_free(s);
	pipe_close(x->pipe);
	x->pipe = NULL;
	close(fd);
	return err;
}

int target_receive_layers(struct target *t, struct layers *l)
{
	struct receiver x = {&(struct receive){.layers = l}, t->transfer, .loop = t->loop,
			     .target = t};
	int err = 0;

	for (size_t left = l->n; !err && left; left--) {
		l->current = left - 1;
		err = receive_layer(&x);
	}
	return err;
}

static int store_keys(struct receiver *x, const struct xbd_book_keys *keys)
{
	struct ledger_receive change = {
		.change.kind = &ledger_receive_kind, .note = x->note, .keys = *keys};

	return target_change(x->target, &change.change);
}

/* The note never advances, since the blocks come in no order. */
static int receive_layers(struct receiver *x)
{
	struct layers *l = x->r->layers;
	int err = layers_init(l) ? cluster_fail_memory(x->t->cl) : cluster_open(x->t->cl, false);

	x->header = &l->merged;
	err = err ?: create_volume(x) ?: open_target(x) ?: begin(x);
	for (size_t i = 0; !err && i < l->nkeys; i++)
		err = store_keys(x, &l->keys[i]);
	err = err ?: target_receive_layers(x->target, l);
	layers_free(l);
	if (err)
		return err;
	err = finish(x);
	l->lacks_snapshot = err == -ENOSPC;
	return l->lacks_snapshot ? target_store_note(x->target, &(struct xbd_book_receive){0})
				 : err;
}

int stream_receive(struct receive *r)
{
	struct transfer *t = &r->transfer;
	struct loop loop;
	struct receiver x = {.r = r,
			     .t = t,
			     .loop = &loop,
			     .header = &t->stream.header,
			     .tick.fn = transfer_wake};
	int err = pipe_init_loop(t->cl, &loop);

	if (err)
		return err;
	if (r->layers) {
		err = receive_layers(&x);
	} else {
		x.pipe = pipe_open(&loop, t->fd, false);
		err = x.pipe ? run_receiver(&x) : cluster_fail_memory(t->cl);
	}
	target_close(x.target);
	pipe_close(x.pipe);
	loop_free(&loop);
	return err;
}
