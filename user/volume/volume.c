/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/volume.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "sys/config/nets.h"
#include "base/minmax.h"
#include "base/time.h"
#include "engine/health/finding.h"
#include "sys/io/file.h"
#include "volume/boot_watch.h"
#include "volume/private.h"
#include "volume/reader.h"
#include "sys/io/patience.h"
#include "sys/keys/keys.h"

#define QUEUE_REQUESTS	8192u /* more than an NBD server or the library has buffers */
#define SHARDS_SPARE	256u  /* by which a volume may grow while it is open */
#define RENAME_AGAIN_NS 200000000u
#define WHY		512

/* One line "what: why" for vol->why; without a why, the text of err. Returns err. */
static int fail(struct volume *vol, int err, const char *what, const char *why)
{
	return text_why(vol->why, sizeof(vol->why), err, "%s: %s", what,
			why && *why ? why : xbd_strerror(err));
}

static int find_store(void *ctx, const struct xbd_uuid *store, char name[XBD_NAME_MAX + 1])
{
	const struct volume *vol = ctx;

	return record_watch_find_store(vol->records, store, name);
}

static int add_nodes(struct volume *vol)
{
	const char *why;

	vol->addresses.find_store = find_store;
	vol->addresses.ctx = vol;
	memset(vol->node_of_peer, UINT8_MAX, sizeof(vol->node_of_peer));
	for (uint32_t i = 0; i < vol->cfg->nnodes; i++) {
		int at = volume_add_node(vol, &vol->cfg->nodes[i], &why);

		if (at < 0)
			return fail(vol, at, vol->cfg->nodes[i].name, why);
	}
	return 0;
}

static void report_path(const struct volume *vol, const struct sockaddr_storage *from)
{
	char text[XBD_ADDR_TEXT] = "any address of this host";
	struct net_info info;

	net_get_info(vol->net, &info);
	if (from->ss_family)
		text_addr_format((const struct sockaddr *)from, text, sizeof(text));
	volume_log_info(vol, "from %s by %s%s%s", text, info.level_text,
			info.why.text[0] ? ": " : "", info.why.text);
}

static int start_net(struct volume *vol)
{
	const struct conf_export *conf = &vol->cfg->conf->export;
	struct sockaddr_storage nodes[VOLUME_ADDRESSES_MAX];
	struct xbd_keyring keys;
	struct net_config cfg = {
		.transport = (enum net_transport)conf->transport,
		.side = XBD_SIDE_CLIENT,
		.reads_by_xdp = conf->receive != NET_UDP && !vol->cfg->maintenance,
		.prefer_xdp = conf->receive == NET_XDP,
		.interface = conf->interface[0] ? conf->interface : NULL,
		.ackagg = (enum net_ackagg)conf->fold,
		.fanout = conf->fan_out,
		.fanout_mark = conf->fan_mark,
		.keys = &keys,
		.nodes = nodes,
		.nnodes = volume_list_addresses(vol->cfg, nodes),
		.fallback = conf->fallback,
		.spread = crc32c(0, &vol->cfg->uuid, sizeof(vol->cfg->uuid)),
	};
	char why[WHY] = "";
	unsigned tries = 0;
	socklen_t len;
	int err = keys_load(vol->cfg->conf->key_file, &keys, why, sizeof(why));

	if (err)
		return fail(vol, err, "keys", why);
	if (keys_public(&keys))
		volume_log_warn(vol, "%s", FINDING_LINE(KEY_NOT_SET, 0));
	if (conf->listen[0])
		err = text_addr(conf->listen, 0, &cfg.listen, &len, why, sizeof(why));
	if (vol->cfg->only_watches) {
		cfg.transport = NET_UDP;
		cfg.ackagg = NET_ACKAGG_OFF;
		cfg.fanout = cfg.reads_by_xdp = cfg.prefer_xdp = false;
		addr_set_port(&cfg.listen, 0);
	}
	if (!err) {
		do /* a killed predecessor may still hold the port of export.listen */
			err = net_open(&vol->net, vol->loop, &cfg, &volume_net_ops, vol, why);
		while (patience(err, &tries));
	}
	if (err)
		return fail(vol, system_error(err), "network", why);
	report_path(vol, &cfg.listen);
	err = add_nodes(vol);
	if (!err)
		volume_set_places(vol);
	return err;
}

void volume_free_coordinator(struct volume *vol)
{
	volume_close_base(vol);
	volume_reset_gate(vol);
	co_free(vol->co);
	ledger_free(vol->ledger);
	vol->co = NULL;
	vol->ledger = NULL;
	vol->book_generation = UINT64_MAX;
}

int volume_make_coordinator(struct volume *vol)
{
	const struct volume_config *a = vol->cfg;
	const struct conf_export *conf = &a->conf->export;
	struct co_config cfg = {
		.size = a->size,
		.shard_blocks = a->shard_blocks,
		.nshards = a->nshards,
		.shards_spare = a->maintenance ? 0 : SHARDS_SPARE,
		.nnodes = vol->nnodes,
		.shards = a->shards,
		.ops_max = conf->ops_max,
		.lease_ms = conf->lease_ms,
		.lease_every_ms = conf->lease_every_ms,
		.lag_ms = conf->lag_ms,
		.window_bytes = (uint32_t)conf->window,
		.relay = (enum co_relay_mode)conf->relay,
		.ackagg = net_ackagg_table(vol->net),
		.yields = a->maintenance,
		.yields_at_first = a->yields_at_first,
		.only_checks = a->only_checks,
		.has_key = vol->cipher || a->is_raw,
		.books = true,
	};
	int err = xbd_uuid_random(&cfg.owner);

	if (!err)
		err = xbd_random(&cfg.prng_seed, sizeof(cfg.prng_seed));
	if (err)
		return fail(vol, err, "no random numbers", NULL);
	vol->co = co_new(&cfg, &volume_co_ops, vol);
	if (!vol->co)
		return fail(vol, -ENOMEM, a->volume,
			    "out of memory, or its metadata exceeds the limits of this version");
	vol->ledger = ledger_new(vol->co, &a->uuid);
	if (!vol->ledger) {
		volume_free_coordinator(vol);
		return fail(vol, -ENOMEM, a->volume, NULL);
	}
	volume_use_bases(vol);
	vol->has_queue = conf->on_no_quorum == CONF_IO_ERROR && !a->maintenance;
	if (vol->has_queue) {
		err = request_queue_init(&vol->queue, vol->co,
					 (uint64_t)a->shard_blocks * XBD_BLOCK_SIZE,
					 conf->no_quorum_ms, QUEUE_REQUESTS);
		if (err)
			return fail(vol, err, a->volume, NULL);
	}
	volume_set_addresses(vol);
	co_limit_moves(vol->co, volume_now(vol), vol->move_rate);
	return 0;
}

static int plan_admin(struct volume *vol)
{
	const char *dir = vol->cfg->conf->run_dir;
	const char *kind = vol->cfg->maintenance ? "maintenance"
			   : vol->cfg->stands_by ? "standby"
						 : "export";
	int err = admin_path(vol->admin_path, sizeof(vol->admin_path), dir, kind, vol->cfg->volume);

	return err ? fail(vol, err, dir, ADMIN_PATH_LONG) : 0;
}

/* The process before this one may have been killed in the other role. */
static void remove_dead_socket(struct volume *vol)
{
	const char *kind = vol->cfg->stands_by ? "export" : "standby";
	char path[ADMIN_PATH_MAX], why[ADMIN_WHY_MAX];
	struct admin *a;

	if (!admin_path(path, sizeof(path), vol->cfg->conf->run_dir, kind, vol->cfg->volume) &&
	    admin_pid(path) == -ECONNREFUSED &&
	    !admin_open(&a, vol->loop, path, volume_handlers, vol, why, sizeof(why)))
		admin_close(a);
}

static int start_admin(struct volume *vol)
{
	unsigned tries = 0;
	char why[ADMIN_WHY_MAX] = "";
	int err;

	remove_dead_socket(vol);
	do
		err = admin_open(&vol->admin, vol->loop, vol->admin_path,
				 vol->snapshot ? volume_snapshot_handlers : volume_handlers, vol,
				 why, sizeof(why));
	while (patience(err, &tries));
	if (!err || !vol->cfg->admin_optional || err == -XBD_EINUSE)
		return err ? fail(vol, err, "control socket", why) : 0;
	volume_log_warn(
		vol,
		"%s: xbd status, moves of replicas and new keys do not reach this process; set "
		"run_dir to a directory that it may write to",
		why);
	return 0;
}

/* An export with the same run_dir may still have the name. Returns when to try again. */
static uint64_t rename_admin(struct volume *vol)
{
	char why[ADMIN_WHY_MAX];

	if (!vol->admin_at || volume_now(vol) < vol->admin_at)
		return vol->admin_at ? vol->admin_at : UINT64_MAX;
	net_flush(vol->net);
	admin_close(vol->admin);
	vol->admin = NULL;
	vol->admin_at = 0;
	if (plan_admin(vol))
		volume_log_warn(vol, "%s", vol->why);
	else if (admin_open(&vol->admin, vol->loop, vol->admin_path, volume_handlers, vol, why,
			    sizeof(why)))
		vol->admin_at = volume_now(vol) + RENAME_AGAIN_NS;
	vol->has_input = true; /* the loop has turned meanwhile */
	return vol->admin_at ? vol->admin_at : UINT64_MAX;
}

static void set_limits(void *ctx, const struct rate_limits *limits)
{
	struct volume *vol = ctx;

	blk_set_limits(&vol->blk, limits);
	volume_log_info(vol, "the rate limits have changed");
}

static int open_parts(struct volume *vol, struct loop *loop, const struct volume_config *cfg,
		      const struct volume_ops *ops, void *ctx)
{
	struct record_watch_ops watch = {
		.node = volume_report_node, .limits = set_limits, .request = volume_handle_relayed};
	int err;

	XBD_ASSERT(!vol->co && ops->log);
	vol->config = *cfg;
	vol->cfg = &vol->config;
	vol->ops = ops;
	vol->ctx = ctx;
	vol->loop = loop;
	vol->start_ns = loop_now(loop);
	vol->move_rate = cfg->conf->export.move_rate;
	blk_set_limits(&vol->blk, &cfg->limits);
	watch.grown = cfg->maintenance ? NULL : volume_report_growth;
	if (cfg->snapshot && cfg->admin_optional) /* any number of programs may read it */
		return volume_open_snapshot(vol);
	if (cfg->snapshot)
		return plan_admin(vol) ?: volume_open_snapshot(vol) ?: start_admin(vol);
	err = plan_admin(vol);
	if (!err)
		err = start_net(vol);
	if (!err)
		err = volume_make_coordinator(vol);
	if (err || cfg->only_watches)
		return err;
	err = cfg->no_admin ? 0 : start_admin(vol);
	if (!err && record_watch_start(&vol->records, loop, cfg, &watch, vol))
		volume_log_warn(vol, "cannot start a thread: node addresses changed on another "
				     "host will not be detected");
	return err;
}

int volume_open(struct volume *vol, struct loop *loop, const struct volume_config *cfg,
		const struct volume_ops *ops, void *ctx)
{
	const struct blk_config blk = {
		.size = cfg->size - cfg->padding,
		.sector_size = cfg->sector_size,
		.read_only = cfg->read_only,
		/* Otherwise the coordinator may still fill the buffer of a read that has failed. */
		.direct_reads = cfg->conf->export.on_no_quorum != CONF_IO_ERROR,
		.channels_max = cfg->channels_max,
		.mem_bytes = cfg->buffer_bytes,
		.pages = &system_pages,
		.now_ns = &loop->now_ns,
		.submit = volume_submit,
		.older_name = volume_name_older,
		.ctx = vol,
	};
	int err = blk_init(&vol->blk, &blk);

	if (err)
		return fail(vol, err, "request buffers", NULL);
	vol->handover.blk = &vol->blk;
	vol->cipher = cfg->key ? cipher_new(cfg->key) : NULL;
	if (cfg->key && !vol->cipher)
		return fail(vol, -EOPNOTSUPP, "encryption", "OpenSSL does not offer AES-256-XTS");
	return open_parts(vol, loop, cfg, ops, ctx);
}

void volume_halt(struct volume *vol, bool releases)
{
	admin_close(vol->admin);
	vol->admin = NULL;
	record_watch_stop(vol->records);
	vol->records = NULL;
	reader_close(vol->snapshot);
	vol->snapshot = NULL;
	if (vol->co && releases && !co_is_fenced(vol->co)) {
		co_close(vol->co, volume_now(vol));
		net_flush(vol->net);
		(void)loop_turn(vol->loop, false);
	}
	volume_free_coordinator(vol);
}

static void close_parts(struct volume *vol)
{
	XBD_ASSERT(!vol->co && !vol->admin);
	request_queue_free(&vol->queue);
	free(vol->grown_shards);
	vol->grown_shards = NULL;
	net_close(vol->net);
	vol->net = NULL;
}

void volume_close(struct volume *vol)
{
	close_parts(vol);
	lock_holder_free(vol->notice.notice);
	vol->notice.notice = NULL;
	boot_watch_free(vol->gate.watch);
	vol->gate.watch = NULL;
	handover_free(&vol->handover);
	volume_plan_delete(vol->standby.plan);
	vol->standby.plan = NULL;
	blk_free(&vol->blk);
	cipher_free(vol->cipher);
	vol->cipher = NULL;
}

int volume_reopen(struct volume *vol, const struct volume_config *cfg)
{
	const struct volume_ops *ops = vol->ops;
	struct loop *loop = vol->loop;
	void *ctx = vol->ctx;
	int err;

	XBD_ASSERT(!vol->blk.in_flight);
	volume_halt(vol, true);
	close_parts(vol);
	memset(vol, 0, offsetof(struct volume, blk));
	vol->blk.cfg.size = cfg->size - cfg->padding;
	err = open_parts(vol, loop, cfg, ops, ctx);
	if (err)
		volume_halt(vol, false);
	return err;
}

void volume_receive(struct volume *vol)
{
	net_receive(vol->net);
}

void volume_step(struct volume *vol)
{
	if (vol->snapshot) {
		reader_step(vol->snapshot);
		blk_run(&vol->blk);
		return;
	}
	if (vol->base_runs)
		reader_step(vol->base);
	if (vol->has_input || co_deadline(vol->co) <= volume_now(vol)) {
		vol->has_input = false;
		if (blk_is_starved(&vol->blk))
			co_release_buffers(vol->co);
		co_tick(vol->co, volume_now(vol));
	}
	volume_run_ledger(vol);
	volume_run_gate(vol);
	if (vol->wanted_size && vol->up_to_date)
		volume_continue_growth(vol);
	blk_run(&vol->blk);
}

/* End requests that need not wait any longer for a majority of replicas. Returns when to look
 * again. */
static uint64_t run_request_queue(struct volume *vol)
{
	bool failing = vol->queue.failing;

	if (!vol->has_queue)
		return UINT64_MAX;
	if (vol->phase_changed)
		request_queue_set_serving(&vol->queue, volume_now(vol),
					  volume_is_serving(vol) || co_is_fenced(vol->co) ||
						  vol->cfg->stands_by);
	vol->phase_changed = false;
	request_queue_run(&vol->queue, volume_now(vol));
	if (vol->queue.failing && !failing)
		volume_log_warn(
			vol, "no majority of replicas for %u ms: requests fail until there is one",
			vol->cfg->conf->export.no_quorum_ms);
	return request_queue_deadline(&vol->queue);
}

/* Returns when to come again. */
static uint64_t follow_keys(struct volume *vol)
{
	char text[KEY_NEWS_MAX];
	enum key_news news = admin_follow_keys(&vol->key_watch, volume_now(vol), vol->cfg->conf,
					       vol->net, text, sizeof(text));

	if (news == KEYS_TAKEN)
		volume_log_info(vol, "%s", text);
	else if (news == KEYS_REFUSED)
		volume_log_warn(vol, "%s", text);
	return admin_keys_deadline(&vol->key_watch);
}

uint64_t volume_send(struct volume *vol)
{
	uint64_t deadline;

	if (vol->snapshot) {
		net_flush(vol->net);
		deadline = min_u64(follow_keys(vol), blk_deadline(&vol->blk));
		deadline = min_u64(deadline, volume_update_notice(vol));
		/* No node knows of an idle reader, so a key rotation does not wait for it. */
		deadline = min_u64(deadline, (volume_now(vol) / NS_S + 1) * NS_S);
		return min_u64(deadline, reader_deadline(vol->snapshot));
	}
	deadline = min_u64(run_request_queue(vol), volume_ask_nodes(vol));
	deadline = min_u64(deadline, rename_admin(vol));
	record_watch_set_rest(vol->records, co_is_resting(vol->co));
	net_flush(vol->net);
	co_note_flushed(vol->co);
	deadline = min_u64(deadline, follow_keys(vol));
	deadline = min_u64(deadline, volume_update_notice(vol));
	deadline = min_u64(deadline, blk_deadline(&vol->blk));
	deadline = min_u64(deadline, ledger_deadline(vol->ledger));
	if (volume_is_resuming(vol) && vol->resume.query_at > volume_now(vol)) /* not stopping */
		deadline = min_u64(deadline, vol->resume.query_at);
	deadline = min_u64(deadline, vol->gate.due_ns ?: UINT64_MAX);
	if (vol->leave_at > volume_now(vol))
		deadline = min_u64(deadline, vol->leave_at);
	if (vol->base_runs)
		deadline = min_u64(deadline, reader_deadline(vol->base));
	return min_u64(deadline, co_deadline(vol->co));
}

bool volume_has_work(const struct volume *vol)
{
	return vol->has_input || net_has_work(vol->net) || !blk_deadline(&vol->blk) ||
	       (vol->snapshot && !reader_deadline(vol->snapshot));
}

void volume_submit(void *ctx, struct co_req *req)
{
	struct volume *vol = ctx;

	if (vol->snapshot) {
		reader_submit(vol->snapshot, req);
		return;
	}
	/* After a stall, the time of this iteration would revive leases that have expired. */
	loop_update_clock(vol->loop);
	if (vol->has_queue)
		request_queue_submit(&vol->queue, volume_now(vol), req);
	else
		co_submit(vol->co, volume_now(vol), req);
	vol->has_input = true;
}
