/* SPDX-License-Identifier: BSD-2-Clause */
#include "client/client.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "client/private.h"
#include "io/patience.h"
#include "keys/keys.h"

#define QUEUE_REQUESTS	8192u /* more than an NBD server or the library has buffers */
#define SHARDS_SPARE	256u  /* by which a volume may grow while it is open */
#define RENAME_AGAIN_NS 200000000u
#define WHY		512

/* One line "what: why" for c->why; without a why, the text of err. Returns err. */
static int fail(struct client *c, int err, const char *what, const char *why)
{
	snprintf(c->why, sizeof(c->why), "%s: %s", what, why && *why ? why : xbd_strerror(err));
	return err;
}

static int find_store(void *ctx, const struct xbd_uuid *store, char name[XBD_NAME_MAX + 1])
{
	const struct client *c = ctx;

	return record_watch_find_store(c->records, store, name);
}

static int add_nodes(struct client *c)
{
	const char *why;

	c->addresses.find_store = find_store;
	c->addresses.ctx = c;
	memset(c->node_of_peer, UINT8_MAX, sizeof(c->node_of_peer));
	for (uint32_t i = 0; i < c->cfg->nnodes; i++) {
		int at = client_add_node(c, &c->cfg->nodes[i], &why);

		if (at < 0)
			return fail(c, at, c->cfg->nodes[i].name, why);
	}
	return 0;
}

static void report_path(const struct client *c, const struct sockaddr_storage *from)
{
	char text[XBD_ADDR_TEXT] = "any address of this host";
	struct net_info info;

	net_get_info(c->net, &info);
	if (from->ss_family)
		text_addr_format((const struct sockaddr *)from, text, sizeof(text));
	client_info(c, "from %s by %s%s%s", text, info.level_text, info.why[0] ? ": " : "",
		    info.why);
}

static int start_net(struct client *c)
{
	const struct conf_export *conf = &c->cfg->conf->export;
	struct sockaddr_storage nodes[CO_NODES_MAX];
	struct xbd_keyring keys;
	struct net_config cfg = {
		.transport = (enum net_transport)conf->transport,
		.side = XBD_SIDE_CLIENT,
		.reads_by_xdp = conf->receive != NET_UDP && !c->cfg->maintenance,
		.prefer_xdp = conf->receive == NET_XDP,
		.interface = conf->interface[0] ? conf->interface : NULL,
		.ackagg = (enum net_ackagg)conf->fold,
		.fanout = conf->fan_out,
		.fanout_mark = conf->fan_mark,
		.keys = &keys,
		.nodes = nodes,
		.nnodes = c->cfg->nnodes,
	};
	char why[WHY] = "";
	unsigned tries = 0;
	socklen_t len;
	int err = keys_load(c->cfg->conf->key_file, &keys, why, sizeof(why));

	if (err)
		return fail(c, err, "keys", why);
	if (keys_public(&keys))
		client_warn(c, KEYS_NO_SECRET);
	if (conf->listen[0])
		err = text_addr(conf->listen, 0, &cfg.listen, &len, why, sizeof(why));
	for (uint32_t i = 0; i < cfg.nnodes; i++)
		nodes[i] = c->cfg->nodes[i].addr;
	if (!err) {
		do /* a killed predecessor may still hold the port of export.listen */
			err = net_open(&c->net, c->loop, &cfg, &client_net_ops, c, why);
		while (patience(err, &tries));
	}
	if (err)
		return fail(c, err, "network", why);
	report_path(c, &cfg.listen);
	err = add_nodes(c);
	if (!err)
		client_set_places(c);
	return err;
}

static bool can_grow(const struct client *c)
{
	return c->ops->grown && !c->cfg->maintenance;
}

int client_make_coordinator(struct client *c)
{
	const struct client_config *a = c->cfg;
	const struct conf_export *conf = &a->conf->export;
	struct co_config cfg = {
		.size = a->size,
		.shard_blocks = a->shard_blocks,
		.nshards = a->nshards,
		.shards_spare = can_grow(c) ? SHARDS_SPARE : 0,
		.nnodes = c->nnodes,
		.shards = a->shards,
		.ops_max = conf->ops_max,
		.lease_ms = conf->lease_ms,
		.lease_every_ms = conf->lease_every_ms,
		.lag_ms = conf->lag_ms,
		.window_bytes = (uint32_t)conf->window,
		.relay = (enum co_relay_mode)conf->relay,
		.ackagg = net_ackagg_table(c->net),
		.yields = a->maintenance,
	};
	int err = xbd_uuid_random(&cfg.owner);

	if (!err)
		err = xbd_random(&cfg.prng_seed, sizeof(cfg.prng_seed));
	if (err)
		return fail(c, err, "no random numbers", NULL);
	c->co = co_new(&cfg, &client_co_ops, c);
	if (!c->co)
		return fail(c, -ENOMEM, a->volume,
			    "no memory, or its record is beyond the limits of this version");
	c->has_queue = conf->on_no_quorum == CONF_IO_ERROR && !a->maintenance;
	if (c->has_queue) {
		err = request_queue_init(&c->queue, c->co,
					 (uint64_t)a->shard_blocks * XBD_BLOCK_SIZE,
					 conf->no_quorum_ms, QUEUE_REQUESTS);
		if (err)
			return fail(c, err, a->volume, NULL);
	}
	client_set_addresses(c);
	co_limit_moves(c->co, client_now(c), c->move_rate);
	return 0;
}

void client_take_volume(struct client *c)
{
	co_open(c->co, client_now(c));
	c->has_input = true;
}

static int plan_admin(struct client *c)
{
	const char *dir = c->cfg->conf->run_dir;
	const char *kind = c->cfg->maintenance ? "maintenance"
			   : c->cfg->stands_by ? "standby"
					       : "export";
	int err = admin_path(c->admin_path, sizeof(c->admin_path), dir, kind, c->cfg->volume);

	return err ? fail(c, err, dir, ADMIN_PATH_LONG) : 0;
}

/* The process before this one may have been killed in the other role. */
static void remove_dead_socket(struct client *c)
{
	const char *kind = c->cfg->stands_by ? "export" : "standby";
	char path[ADMIN_PATH_MAX], why[ADMIN_WHY_MAX];
	struct admin *a;

	if (!admin_path(path, sizeof(path), c->cfg->conf->run_dir, kind, c->cfg->volume) &&
	    admin_pid(path) == -ECONNREFUSED &&
	    !admin_open(&a, c->loop, path, client_handlers, c, why, sizeof(why)))
		admin_close(a);
}

static int start_admin(struct client *c)
{
	unsigned tries = 0;
	char why[ADMIN_WHY_MAX] = "";
	int err;

	remove_dead_socket(c);
	do
		err = admin_open(&c->admin, c->loop, c->admin_path, client_handlers, c, why,
				 sizeof(why));
	while (patience(err, &tries));
	if (!err || !c->cfg->admin_optional || err == -XBD_EINUSE)
		return err ? fail(c, err, "control socket", why) : 0;
	client_warn(c,
		    "%s: xbd status, moves of replicas and new keys do not reach this process; set "
		    "run_dir to a directory that it may write to",
		    why);
	return 0;
}

/* An export with the same run_dir may still have the name. Returns when to try again. */
static uint64_t rename_admin(struct client *c)
{
	char why[ADMIN_WHY_MAX];

	if (!c->admin_at || client_now(c) < c->admin_at)
		return c->admin_at ? c->admin_at : UINT64_MAX;
	net_flush(c->net);
	admin_close(c->admin);
	c->admin = NULL;
	c->admin_at = 0;
	if (plan_admin(c))
		client_warn(c, "%s", c->why);
	else if (admin_open(&c->admin, c->loop, c->admin_path, client_handlers, c, why,
			    sizeof(why)))
		c->admin_at = client_now(c) + RENAME_AGAIN_NS;
	c->has_input = true; /* the loop has turned meanwhile */
	return c->admin_at ? c->admin_at : UINT64_MAX;
}

int client_open(struct client *c, struct loop *loop, const struct client_config *cfg,
		const struct client_ops *ops, void *ctx)
{
	struct record_watch_ops watch = {.node = client_report_node,
					 .request = client_handle_relayed};
	int err;

	XBD_ASSERT(!c->co && ops->log);
	c->config = *cfg;
	c->cfg = &c->config;
	c->ops = ops;
	c->ctx = ctx;
	c->loop = loop;
	c->start_ns = loop_now(loop);
	c->move_rate = cfg->conf->export.move_rate;
	watch.grown = can_grow(c) ? client_report_growth : NULL;
	err = plan_admin(c);
	if (!err)
		err = start_net(c);
	if (!err)
		err = client_make_coordinator(c);
	if (!err)
		err = start_admin(c);
	if (!err && record_watch_start(&c->records, loop, cfg, &watch, c))
		client_warn(c,
			    "no thread can be started: addresses of nodes that change on another "
			    "host are not noticed");
	return err;
}

void client_stop(struct client *c, bool finished)
{
	admin_close(c->admin);
	c->admin = NULL;
	record_watch_stop(c->records);
	c->records = NULL;
	if (c->co && finished && !co_is_fenced(c->co)) {
		co_close(c->co, client_now(c));
		net_flush(c->net);
		(void)loop_turn(c->loop, false);
	}
	co_free(c->co);
	c->co = NULL;
}

void client_close(struct client *c)
{
	XBD_ASSERT(!c->co && !c->admin);
	request_queue_free(&c->queue);
	free(c->grown_shards);
	c->grown_shards = NULL;
	net_close(c->net);
	c->net = NULL;
}

void client_receive(struct client *c)
{
	net_receive(c->net);
}

void client_step(struct client *c)
{
	if (c->has_input || co_deadline(c->co) <= client_now(c)) {
		c->has_input = false;
		co_tick(c->co, client_now(c));
	}
	if (c->wanted_size && c->up_to_date)
		client_grow(c);
}

/* End requests that need not wait any longer for a majority of replicas. Returns when to look
 * again. */
static uint64_t run_request_queue(struct client *c)
{
	bool failing = c->queue.failing;

	if (!c->has_queue)
		return UINT64_MAX;
	if (c->phase_changed)
		request_queue_set_serving(&c->queue, client_now(c),
					  client_is_serving(c) || co_is_fenced(c->co) ||
						  c->cfg->stands_by);
	c->phase_changed = false;
	request_queue_run(&c->queue, client_now(c));
	if (c->queue.failing && !failing)
		client_warn(c,
			    "no majority of replicas for %u ms: requests fail until there is one",
			    c->cfg->conf->export.no_quorum_ms);
	return request_queue_deadline(&c->queue);
}

/* Returns when to come again. */
static uint64_t follow_keys(struct client *c)
{
	char text[KEY_NEWS_MAX];
	enum key_news news = admin_follow_keys(&c->key_watch, client_now(c), c->cfg->conf, c->net,
					       text, sizeof(text));

	if (news == KEYS_TAKEN)
		client_info(c, "%s", text);
	else if (news == KEYS_REFUSED)
		client_warn(c, "%s", text);
	return admin_keys_deadline(&c->key_watch);
}

static uint64_t earlier_of(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

uint64_t client_send(struct client *c)
{
	uint64_t deadline = earlier_of(run_request_queue(c), client_ask_nodes(c));

	deadline = earlier_of(deadline, rename_admin(c));
	record_watch_set_rest(c->records, co_is_resting(c->co));
	net_flush(c->net);
	deadline = earlier_of(deadline, follow_keys(c));
	return earlier_of(deadline, co_deadline(c->co));
}

bool client_has_work(const struct client *c)
{
	return c->has_input || net_has_work(c->net);
}

void client_submit(struct client *c, struct co_req *req)
{
	/* After a stall, the time of this iteration would revive leases that have expired. */
	loop_update_clock(c->loop);
	if (c->has_queue)
		request_queue_submit(&c->queue, client_now(c), req);
	else
		co_submit(c->co, client_now(c), req);
	c->has_input = true;
}

bool client_is_outdated(struct client *c)
{
	if (c->up_to_date)
		return false;
	if (co_is_outdated(c->co))
		return true;
	c->up_to_date = co_is_serving(c->co);
	return false;
}
