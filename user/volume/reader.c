/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/reader.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "control/admin/keys.h"
#include "base/bits.h"
#include "base/container.h"
#include "base/error.h"
#include "base/queue.h"
#include "base/time.h"
#include "sys/config/nets.h"
#include "engine/coordinator/lane.h"
#include "sys/keys/keys.h"
#include "volume/view_lookup.h"

#define WAIT_MS 2000u /* from then on, a request counts as waiting for its stores */
#define NO_PEER UINT32_MAX

struct reader {
	struct reader_config cfg;
	struct net *net;
	struct view *view; /* NULL = the base has not been looked up yet */
	QUEUE(struct co_req) early;
	struct view_lookup *lookup;
	struct loop_calls own_calls;
	uint64_t look_up_at; /* UINT64_MAX = not wanted */
	uint64_t looked_up_at, stepped_at;
	bool is_base;
	int error;
	uint32_t peer[VIEW_NODES_MAX];
	char node[VIEW_NODES_MAX][XBD_NAME_MAX + 1];
	struct key_watch key_watch;
	struct loop_timer timer; /* of reader_turn */
	char label[2 * XBD_NAME_MAX + 2];
	char lookup_why[CLUSTER_WHY_MAX], why[CLUSTER_WHY_MAX + 256], logged[CLUSTER_WHY_MAX + 256];
};

static uint64_t now_of(const struct reader *r)
{
	return loop_now(r->cfg.loop);
}

static void send_message(void *ctx, uint32_t node, const struct xbd_send *s)
{
	struct reader *r = ctx;

	if (r->peer[node] != NO_PEER)
		net_send(r->net, &r->peer[node], 1, s);
}

static void decrypt_block(void *ctx, uint64_t block, uint8_t *data)
{
	const struct reader *r = ctx;

	cipher_run(r->cfg.cipher, false, block, data, data);
}

static void want_look_up(void *ctx)
{
	struct reader *r = ctx;

	r->look_up_at = r->looked_up_at ? r->looked_up_at + NS_S : 0;
}

static void wake_task(void *ctx)
{
	const struct reader *r = ctx;

	loop_task_wake(r->cfg.task);
}

static void use_nodes(struct reader *r, const struct view_plan *p)
{
	for (uint32_t i = 0; i < VIEW_NODES_MAX; i++) {
		struct sockaddr_storage addr;
		struct addresses all;
		socklen_t len;

		memcpy(r->node[i], p->node[i].name, sizeof(r->node[i]));
		r->peer[i] = NO_PEER;
		if (r->node[i][0] && !text_addr(p->node[i].addr, XBD_PORT, &addr, &len, NULL, 0))
			r->peer[i] = net_peer_add(r->net, (struct sockaddr *)&addr, len);
		view_set_window(r->view, i,
				r->cfg.lane && r->peer[i] != NO_PEER
					? co_lane_reads(r->cfg.lane, r->peer[i])
					: NULL);
		if (r->peer[i] == NO_PEER)
			continue;
		view_set_local(r->view, i, !net_remote_address(r->net, r->peer[i]).port);
		if (r->cfg.is_peer_taken && r->cfg.is_peer_taken(r->cfg.ctx, r->peer[i]))
			continue;
		addresses_join(&all, &addr, p->node[i].more);
		net_peer_set_addresses(r->net, r->peer[i], &all, &p->node[i].store);
	}
}

static int make_view(struct reader *r, const struct view_plan *p)
{
	const struct view_effects effects = {send_message, r->cfg.cipher ? decrypt_block : NULL,
					     want_look_up, wake_task};
	struct view_config cfg = p->config;
	int err = xbd_random(&cfg.seed, sizeof(cfg.seed));

	cfg.timeout_ms = r->cfg.timeout_ms;
	cfg.serial = r->cfg.serial;
	cfg.all_reads = r->cfg.lane ? co_lane_all_reads(r->cfg.lane) : NULL;
	snprintf(r->label, sizeof(r->label), "%s@%s", p->v.name, p->record.snapshot.name);
	r->view = err ? NULL : view_new(&cfg, &effects, r);
	if (!r->view)
		return -ENOMEM;
	use_nodes(r, p);
	return 0;
}

bool reader_awaits(struct reader *r, const struct xbd_msg *m)
{
	return r->view && view_awaits(r->view, &m->h);
}

bool reader_is_asking(const struct reader *r, uint32_t peer)
{
	for (uint32_t i = 0; r->view && i < VIEW_NODES_MAX; i++)
		if (r->peer[i] == peer && view_is_asking(r->view, i))
			return true;
	return false;
}

void reader_receive(struct reader *r, const struct xbd_msg *m)
{
	for (uint32_t i = 0; r->view && i < VIEW_NODES_MAX; i++)
		if (r->peer[i] == m->from && r->node[i][0])
			view_receive(r->view, now_of(r), i, m);
}

static void receive_own(void *ctx, const struct xbd_msg *m)
{
	if (view_is_reply(&m->h))
		reader_receive(ctx, m);
}

/* With this callback, the transport finds the longest fragment that gets through. */
static void ignore_path(void *ctx, uint32_t peer, uint32_t frag_len)
{
}

/* Requests are retransmitted on the new path, and stores reply to their source. */
void reader_ignore_change(void *ctx, uint32_t peer, bool has_new_address)
{
}

static void wake(struct loop_timer *t)
{
}

static int open_net(struct reader *r, char *why, size_t why_size)
{
	static const struct net_ops ops = {.rx = receive_own,
					   .pmtu_changed = ignore_path,
					   .path_changed = reader_ignore_change};
	const struct xbd_conf *conf = r->cfg.conf;
	struct xbd_keyring keys;
	struct net_config cfg = {.transport = NET_UDP,
				 .side = XBD_SIDE_CLIENT,
				 .ackagg = NET_ACKAGG_OFF,
				 .fallback = conf->export.fallback,
				 .keys = &keys};
	char text[CONF_WHY_MAX] = "";
	socklen_t len;
	int err = keys_load(conf->key_file, &keys, text, sizeof(text));

	if (!err && conf->export.listen[0])
		err = text_addr(conf->export.listen, 0, &cfg.listen, &len, text, sizeof(text));
	addr_set_port(&cfg.listen, 0);
	if (!err)
		err = net_open(&r->net, r->cfg.loop, &cfg, &ops, r, text);
	return err ? text_why(why, why_size, err, "%s", text) : 0;
}

static int start(struct reader *r, char *why, size_t why_size)
{
	const struct reader_config *cfg = &r->cfg;
	int err = cfg->net ? 0 : open_net(r, why, why_size);

	if (err)
		return err;
	r->lookup = view_lookup_new(cfg->conf, cfg->task);
	if (r->lookup && r->is_base) {
		r->lookup->base = *cfg->base;
		r->look_up_at = 0;
		return 0;
	}
	if (r->lookup)
		r->lookup->plan = view_plan_copy_places(cfg->plan);
	if (!r->lookup || !r->lookup->plan || make_view(r, cfg->plan))
		return text_why(why, why_size, -ENOMEM,
				"out of memory, or the records of the snapshot are inconsistent");
	return 0;
}

int reader_open(struct reader **out, const struct reader_config *cfg, char *why, size_t why_size)
{
	struct reader *r = calloc(1, sizeof(*r));
	int err;

	*out = NULL;
	if (!r)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	r->cfg = *cfg;
	r->cfg.calls = cfg->calls ?: &r->own_calls;
	loop_calls_init(&r->own_calls, cfg->loop);
	r->net = cfg->net;
	r->is_base = !cfg->plan;
	r->look_up_at = UINT64_MAX;
	r->timer.fn = wake;
	memset(r->peer, 0xff, sizeof(r->peer));
	err = start(r, why, why_size);
	if (err)
		reader_close(r);
	else
		*out = r;
	return err;
}

static void fail_early(struct reader *r, int err)
{
	struct co_req *req = QUEUE_POP(&r->early);

	req->res = err;
	req->done(req);
	co_req_put(req);
}

void reader_close(struct reader *r)
{
	if (!r)
		return;
	while (r->early.first)
		fail_early(r, -XBD_ECLOSED);
	if (r->view)
		view_fail(r->view, -XBD_ECLOSED);
	while (r->view && !view_is_idle(r->view))
		view_tick(r->view, now_of(r));
	view_free(r->view);
	if (r->lookup)
		loop_call_free(&r->lookup->call);
	loop_calls_free(&r->own_calls);
	loop_timer_cancel(r->cfg.loop, &r->timer);
	if (r->net && !r->cfg.net)
		net_close(r->net);
	free(r);
}

void reader_submit(struct reader *r, struct co_req *req)
{
	if (r->error)
		want_look_up(r); /* the metadata may have been restored */
	if (r->view) {
		view_submit(r->view, now_of(r), req);
		return;
	}
	req->refs++;
	req->start_ns = now_of(r);
	QUEUE_PUSH(&r->early, req);
}

static void take_base(struct reader *r)
{
	struct view_lookup *l = r->lookup;
	struct co_req *req;

	if (!l->err && make_view(r, l->plan)) {
		view_plan_free(l->plan);
		l->plan = NULL;
		l->err = text_why(l->why, sizeof(l->why), -XBD_ENOTFOUND,
				  "out of memory, or its records are inconsistent");
	}
	r->error = l->err == -XBD_ENOTFOUND || l->err == -ENOLINK ? l->err : 0;
	if (l->err)
		want_look_up(r);
	while (r->view && (req = QUEUE_POP(&r->early))) {
		view_submit(r->view, now_of(r), req);
		co_req_put(req);
	}
}

static void take_places(struct reader *r)
{
	const struct view_lookup *l = r->lookup;

	use_nodes(r, l->plan);
	for (uint32_t i = 0; i < l->plan->config.nvolumes; i++)
		view_move(r->view, &l->plan->config.volume[i]);
	/* A base is pinned: if the metadata lacks its volume, the metadata is wrong. */
	if (l->err == -ENODATA || (l->err == -XBD_ENOTFOUND && !r->is_base))
		r->error = -XBD_ENOTFOUND;
	else if (!l->err)
		r->error = 0;
	view_doubt_places(r->view, l->err == -ERR_METADATA_OUTDATED);
	view_fail(r->view, r->error);
}

static void run_look_up(struct reader *r)
{
	struct view_lookup *l = r->lookup;

	if (loop_call_take(&l->call)) {
		r->looked_up_at = now_of(r);
		r->look_up_at = UINT64_MAX;
		if (r->view)
			take_places(r);
		else
			take_base(r);
		snprintf(r->lookup_why, sizeof(r->lookup_why), "%s", l->err ? l->why : "");
	}
	if (loop_call_is_busy(&l->call) || r->look_up_at > now_of(r))
		return;
	r->look_up_at = loop_call_start(r->cfg.calls, &l->call) ? now_of(r) + NS_S : UINT64_MAX;
}

const char *reader_why(struct reader *r)
{
	struct view_status s = reader_status(r);
	size_t len;

	r->why[0] = 0;
	if (!r->view && r->lookup_why[0])
		snprintf(r->why, sizeof(r->why), "the base cannot be read: %s", r->lookup_why);
	else if (s.error == -ENODATA)
		snprintf(r->why, sizeof(r->why),
			 "no store holds snapshot %s completely: see \"xbd snapshot verify\"%s%s",
			 r->label, r->lookup_why[0] ? "; " : "", r->lookup_why);
	else if (s.error)
		snprintf(r->why, sizeof(r->why), "snapshot %s has been deleted", r->label);
	if (r->why[0] || s.oldest_ms < WAIT_MS || !s.silent_nodes)
		return r->why;
	len = (size_t)snprintf(
		r->why, sizeof(r->why),
		"reads of snapshot %s wait for nodes that do not respond:", r->label);
	FOR_BITS (i, s.silent_nodes)
		if (len < sizeof(r->why) && r->node[i][0])
			len += (size_t)snprintf(r->why + len, sizeof(r->why) - len, " %s",
						r->node[i]);
	return r->why;
}

static void log_changes(struct reader *r)
{
	const char *why = reader_why(r);

	if (!strcmp(why, r->logged))
		return;
	memcpy(r->logged, r->why, sizeof(r->logged));
	if (r->cfg.log)
		r->cfg.log(r->cfg.ctx, *why, *why ? why : "reads of the snapshot continue");
}

void reader_step(struct reader *r)
{
	uint64_t timeout_ns = r->cfg.timeout_ms * NS_MS;
	char text[KEY_NEWS_MAX];

	if (!r->cfg.net)
		net_receive(r->net);
	run_look_up(r);
	if (r->view)
		view_tick(r->view, now_of(r));
	if (!r->cfg.net)
		net_flush(r->net);
	for (const struct co_req *last = r->early.last, *req = NULL;
	     r->early.first && req != last;) {
		req = r->early.first;
		if (!r->error && (!timeout_ns || now_of(r) - req->start_ns < timeout_ns))
			break;
		fail_early(r, r->error ?: -ETIMEDOUT);
	}
	if (now_of(r) - r->stepped_at < 50 * NS_MS && !r->error)
		return;
	r->stepped_at = now_of(r);
	log_changes(r);
	if (!r->cfg.net)
		(void)admin_follow_keys(&r->key_watch, now_of(r), r->cfg.conf, r->net, text,
					sizeof(text));
}

uint64_t reader_deadline(const struct reader *r)
{
	const struct loop_call *call = &r->lookup->call;
	uint64_t at = loop_call_is_busy(call) ? UINT64_MAX : r->look_up_at;

	if (call->state == LOOP_CALL_ENDED || (r->early.first && r->error) ||
	    (!r->cfg.net && net_has_work(r->net)))
		return 0;
	if (r->early.first && r->cfg.timeout_ms)
		at = min_u64(at, r->early.first->start_ns + r->cfg.timeout_ms * NS_MS);
	return r->view ? min_u64(at, view_deadline(r->view)) : at;
}

int reader_turn(struct reader *r)
{
	struct loop *l = r->cfg.loop;
	uint64_t at = reader_deadline(r);
	int err;

	if (at && at != UINT64_MAX)
		loop_timer_set(l, &r->timer, at);
	err = loop_receive(l, at);
	reader_step(r);
	return err;
}

struct view_status reader_status(const struct reader *r)
{
	return r->view ? view_status(r->view, now_of(r)) : (struct view_status){.error = r->error};
}

const uint32_t *reader_peers(const struct reader *r)
{
	return r->peer;
}

const char *reader_node_name(const struct reader *r, uint32_t node)
{
	return r->node[node];
}
