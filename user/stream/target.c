/* SPDX-License-Identifier: BSD-2-Clause */
#include "stream/target.h"

#include <stdlib.h>
#include <string.h>

#include "admin/line.h"
#include "base/error.h"
#include "base/minmax.h"
#include "base/time.h"
#include "cluster/look_up.h"
#include "cluster/owner.h"
#include "cluster/take_over.h"

#define TIMEOUT_NS    (TRANSFER_TIMEOUT_MS * NS_MS)
#define SETTLE_NS     (10 * NS_S)
#define FREE_POLL_MS  200u
#define FREE_MS	      20000u /* longer than nodes remember an owner that has died */
#define BUSY_MS	      1000u  /* longer than the lease of such an owner */
#define BUFFER_BYTES  (32u << 20)
#define EXTENTS_BYTES (1ull << 40)

static void log_line(void *ctx, bool warning, const struct log_subject *about, const char *text)
{
	const struct target *t = ctx;

	if (warning)
		cluster_note(t->transfer->cl, "%s", text);
}

static void add_status(void *ctx, json_t *reply)
{
	json_object_set_new(reply, "program", json_string("xbd receive"));
	json_object_set_new(reply, "clients", json_integer(0));
	json_object_set_new(reply, "listen", json_array());
	json_object_set_new(reply, "access", json_array());
}

static void add_stats(void *ctx, json_t *reply)
{
}

/* After a kill, this file tells the next receive on this host that the owner is dead. */
static void record_epoch(void *ctx, uint32_t before, uint32_t epoch)
{
	const struct volume_config *cfg = ((struct target *)ctx)->vol.cfg;
	char path[ADMIN_PATH_MAX];
	struct line line = {.path = path, .volume = cfg->uuid};

	if (!line_path(path, sizeof(path), cfg->conf->run_dir, LINE_PROGRAM, cfg->volume))
		(void)line_own(&line, before, epoch);
}

static const struct volume_ops volume_callbacks = {
	.log = log_line, .owned = record_epoch, .add_status = add_status, .add_stats = add_stats};

static void handle_done(struct blk_request *req)
{
	struct target *t = req->channel->ctx;

	container_of(req, struct target_write, req)->is_pending = false;
	t->active_ns = loop_now(t->loop);
}

static const struct blk_channel_ops channel_callbacks = {.done = handle_done};

static void handle_timer(struct loop_timer *timer)
{
}

static int fail_volume(struct target *t, int err)
{
	t->has_failed = true;
	return cluster_fail(t->transfer->cl, err, "volume %s: %s", t->plan.v.name,
			    err == -XBD_EFENCED ? "another process has taken it over"
						: owner_explain(err));
}

static int retire_writes(struct target *t)
{
	for (; t->count && !t->writes[t->first].is_pending; t->count--) {
		if (t->writes[t->first].req.result)
			return fail_volume(t, t->writes[t->first].req.result);
		t->first = (t->first + 1) % TARGET_WRITES;
	}
	if (!t->count)
		t->active_ns = loop_now(t->loop);
	return loop_now(t->loop) - t->active_ns > TIMEOUT_NS ? fail_volume(t, -ETIMEDOUT) : 0;
}

int target_turn(struct target *t, uint64_t deadline_ns)
{
	struct volume *vol = &t->vol;
	uint64_t generation = ledger_generation(vol->ledger);
	int err;

	volume_step(vol);
	deadline_ns = min_u64(min_u64(deadline_ns, volume_send(vol)),
			      loop_now(t->loop) + TRANSFER_TICK_NS);
	loop_timer_set(t->loop, &t->timer, deadline_ns);
	err = loop_receive(t->loop, !volume_has_work(vol) &&
					    generation == ledger_generation(vol->ledger) &&
					    !(t->count && !t->writes[t->first].is_pending));
	if (err)
		return fail_volume(t, err);
	volume_receive(vol);
	volume_step(vol);
	if (volume_is_fenced(vol))
		return fail_volume(t, -XBD_EFENCED);
	if (volume_is_outdated(vol))
		return fail_volume(t, -XBD_ESTALE);
	return retire_writes(t);
}

static int check_free(struct cluster *cl, const struct meta_volume *v)
{
	char path[ADMIN_PATH_MAX];

	if (!admin_path(path, sizeof(path), cl->conf->run_dir, "export", v->name) &&
	    admin_pid(path) > 0)
		return cluster_fail(cl, -XBD_EINUSE, "volume %s is in use on this host", v->name);
	return take_over_query(cl, v);
}

/* The lease and the control socket of an owner that was killed outlast it for a moment. */
static int await_free(struct transfer *transfer, const struct meta_volume *v)
{
	struct cluster *cl = transfer->cl;

	for (unsigned ms = 0;; ms += FREE_POLL_MS) {
		int err = check_free(cl, v);
		bool is_used = err == -XBD_EINUSE || err == -EBUSY;

		if (is_used && ms >= BUSY_MS)
			return cluster_fail(cl, err, "%s: stop that export or program first",
					    cl->why);
		if (ms >= FREE_MS || *transfer->stop ||
		    (!is_used && err != -EAGAIN && err != -ENOTCONN))
			return err;
		cluster_sleep_ms(cl, FREE_POLL_MS);
	}
}

static int await_book(struct target *t)
{
	uint64_t until = loop_now(t->loop) + TIMEOUT_NS;
	int err = 0;

	while (!err && !(volume_is_serving(&t->vol) && ledger_state(t->vol.ledger) != -EAGAIN)) {
		if (*t->transfer->stop)
			return cluster_fail(t->transfer->cl, -EINTR, "interrupted");
		err = loop_now(t->loop) > until ? fail_volume(t, -ETIMEDOUT)
						: target_turn(t, until);
	}
	if (!err && ledger_state(t->vol.ledger))
		return fail_volume(t, ledger_state(t->vol.ledger));
	return err;
}

static int start_volume(struct target *t)
{
	struct cluster *cl = t->transfer->cl;
	struct volume_config cfg;
	struct meta_volume v;
	int err = volume_look_up(cl, t->transfer->volume, LOOK_UP_PATIENT_MS, &v);

	if (!err)
		err = volume_plan_load(&t->plan, cl->meta, &v, cl->why, sizeof(cl->why))
			      ?: await_free(t->transfer, &t->plan.v);
	if (err)
		return err;
	cfg = volume_plan_config(&t->plan, cl->conf);
	cfg.receives = cfg.admin_optional = true;
	cfg.is_raw = t->plan.v.encrypted;
	cfg.buffer_bytes = BUFFER_BYTES;
	loop_update_clock(t->loop);
	err = volume_open(&t->vol, t->loop, &cfg, &volume_callbacks, t);
	if (err)
		return cluster_fail(cl, err, "%s", t->vol.why);
	blk_channel_open(&t->channel, &t->vol.blk, &channel_callbacks, NULL, t);
	volume_start(&t->vol);
	return await_book(t);
}

int target_open(struct transfer *transfer, struct loop *loop, struct target **out)
{
	struct target *t = calloc(1, sizeof(*t));
	int err;

	*out = NULL;
	if (!t)
		return cluster_fail(transfer->cl, -ENOMEM, "out of memory");
	t->transfer = transfer;
	t->loop = loop;
	t->timer.fn = handle_timer;
	t->buffers = malloc((size_t)TARGET_WRITES * XBD_STREAM_DATA_MAX);
	err = t->buffers ? start_volume(t) : cluster_fail(transfer->cl, -ENOMEM, "out of memory");
	if (err)
		target_close(t);
	else
		*out = t;
	return err;
}

/* A closed volume is only repaired by a manager, so slow replicas get time to catch up. */
static void settle(struct target *t)
{
	uint64_t until = loop_now(t->loop) + SETTLE_NS;
	struct volume *vol = &t->vol;

	while (!t->has_failed && !*t->transfer->stop && loop_now(t->loop) < until &&
	       volume_is_serving(vol) && !volume_is_settled(vol))
		(void)target_turn(t, loop_now(t->loop) + 10 * NS_MS);
}

void target_close(struct target *t)
{
	char why[CLUSTER_WHY_MAX];

	if (!t)
		return;
	memcpy(why, t->transfer->cl->why, sizeof(why));
	if (volume_is_open(&t->vol))
		settle(t);
	memcpy(t->transfer->cl->why, why, sizeof(why));
	loop_timer_cancel(t->loop, &t->timer);
	volume_stop(&t->vol, !t->channel.outstanding);
	blk_channel_close(&t->channel);
	volume_close(&t->vol);
	volume_plan_free(&t->plan);
	free(t->buffers);
	free(t);
}

static struct target_write *add_request(struct target *t, enum blk_op op, uint64_t offset,
					uint64_t len)
{
	uint32_t index = (t->first + t->count++) % TARGET_WRITES;
	struct target_write *w = &t->writes[index];

	*w = (struct target_write){
		.req = {.op = op, .offset = offset, .len = len, .iov = &w->iov},
		.iov = {t->buffers + (size_t)index * XBD_STREAM_DATA_MAX, XBD_STREAM_DATA_MAX}};
	return w;
}

static void submit_request(struct target *t, struct target_write *w)
{
	w->req.result = blk_check(&t->channel, &w->req);
	w->is_pending = !w->req.result;
	if (w->is_pending)
		blk_submit(&t->channel, &w->req);
}

void target_write(struct target *t, const struct stream_run *run)
{
	struct target_write *w = add_request(t, run->type == XBD_STREAM_DATA ? BLK_WRITE : BLK_ZERO,
					     run->offset, run->len);

	if (run->type == XBD_STREAM_DATA)
		memcpy(w->iov.iov_base, run->data, run->len);
	submit_request(t, w);
}

uint64_t target_first_unwritten(const struct target *t, uint64_t otherwise)
{
	return t->count ? t->writes[t->first].req.offset : otherwise;
}

int target_drain(struct target *t)
{
	int err = 0;

	while (!err && t->count)
		err = target_turn(t, UINT64_MAX);
	return err;
}

void target_end_writes(struct target *t)
{
	blk_channel_close(&t->channel);
}

/* The results of these two are in the slot's buffer, because a failed call may leave it in use. */
static int query_extent(struct target *t, uint64_t offset, struct blk_extent *out)
{
	struct target_write *w = add_request(t, BLK_EXTENTS, offset,
					     min_u64(t->plan.v.size - offset, EXTENTS_BYTES));
	struct {
		struct blk_extent_list list;
		struct blk_extent extent;
	} *q = w->iov.iov_base;
	int err;

	memset(q, 0, sizeof(*q));
	q->list.extents = &q->extent;
	q->list.max = 1;
	w->req.list = &q->list;
	submit_request(t, w);
	err = target_drain(t);
	*out = q->extent;
	return err;
}

/* 1 = the range has a byte that is not zero. */
static int read_range(struct target *t, uint64_t offset, uint64_t len)
{
	struct target_write *w = add_request(t, BLK_READ, offset, len);
	const uint8_t *data = w->iov.iov_base;

	submit_request(t, w);
	return target_drain(t) ?: data[0] || memcmp(data, data + 1, len - 1) != 0;
}

/* An extent that is not marked as zeroes may still be zeroes. */
int target_has_data(struct target *t)
{
	struct blk_extent e = {0};
	int res = 0;

	for (uint64_t offset = 0; !res && offset < t->plan.v.size; offset += e.len) {
		if (*t->transfer->stop)
			return cluster_fail(t->transfer->cl, -EINTR, "interrupted");
		res = query_extent(t, offset, &e);
		if (res || e.flags & BLK_EXTENT_ZERO)
			continue;
		e.len = min_u64(e.len, XBD_STREAM_DATA_MAX);
		res = read_range(t, offset, e.len);
	}
	return res;
}

const struct ledger_change *target_submit(struct target *t, struct ledger_change *change)
{
	if (uuid_zero(&change->id)) {
		if (xbd_uuid_random(&change->id))
			return NULL;
		t->vol.has_input = true;
	}
	return ledger_submit(t->vol.ledger, loop_now(t->loop), change);
}

int target_explain(struct target *t, const struct ledger_change *change)
{
	int err = change ? change->res : -ENOMEM;

	return cluster_fail(t->transfer->cl, err, "volume %s: %s", t->plan.v.name,
			    change && change->why[0] ? change->why : owner_explain(err));
}

int target_change(struct target *t, struct ledger_change *change)
{
	uint64_t until = loop_now(t->loop) + TIMEOUT_NS;
	const struct ledger_change *c;

	while ((c = target_submit(t, change)) && c->res == -EINPROGRESS) {
		int err = loop_now(t->loop) > until ? fail_volume(t, -ETIMEDOUT)
						    : target_turn(t, until);

		if (err)
			return err;
	}
	return c && !c->res ? 0 : target_explain(t, c);
}
