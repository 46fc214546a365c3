/* SPDX-License-Identifier: BSD-2-Clause */
/* What a process that uses a volume answers on its control socket. */
#include "control/admin/json.h"
#include "control/admin/keys.h"
#include "base/bits.h"
#include "base/guard.h"
#include "base/minmax.h"
#include "base/time.h"
#include "volume/private.h"
#include "engine/core/record.h"
#include "engine/health/diagnose.h"

#define ASK_NS		NS_S
#define WANTS_UNUSED_NS (3 * NS_S) /* the caller repeats its request every second */
#define CHECK_NS	(250 * NS_MS)
#define USED_NS		(200 * NS_MS) /* an ordinary opening takes less */
#define STILL_USED_NS	(2 * NS_S)
#define CONFIRM_NS	NS_S /* an opening or a new epoch takes less */
#define DIAGNOSE_NS	(10 * NS_S)

static uint64_t uptime_ms(const struct volume *vol)
{
	return (volume_now(vol) - vol->start_ns) / NS_MS;
}

static const char *node_name(void *ctx, uint8_t node)
{
	const struct volume *vol = ctx;

	return node < vol->nnodes ? vol->node[node].name : NULL;
}

static json_t *volume_json(const struct volume *vol)
{
	const struct xbd_record *rec = &vol->cfg->shards[0].rec;
	struct co_shard_status st = {.in_sync = rec_in_sync(rec),
				     .least_acks = (uint8_t)rec_least_acks(rec)};
	char uuid[XBD_UUID_TEXT];

	if (vol->co) /* the mode changes with the witness */
		(void)co_shard_status(vol->co, 0, &st);
	xbd_uuid_text(&vol->cfg->uuid, uuid);
	return json_pack("{s:s,s:s,s:I,s:b,s:s,s:I,s:i}", "name", vol->cfg->volume, "uuid", uuid,
			 "size", (json_int_t)blk_size(&vol->blk), "read_only", vol->cfg->read_only,
			 "mode", st.in_sync ? "in-sync" : "majority", "min_copies",
			 (json_int_t)st.least_acks, "sector_size", (int)vol->cfg->sector_size);
}

/* What there is to say of a node that has moved; most have not. */
static void add_new_address(json_t *o, const struct volume *vol, uint32_t node)
{
	const struct node_address *n = &vol->addresses.node[node];
	struct sockaddr_storage sa;
	char text[XBD_ADDR_TEXT];

	if (!uuid_zero(&n->store)) {
		xbd_uuid_text(&n->store, text);
		json_object_set_new(o, "store", json_string(text));
	}
	if (n->current == NODE_ADDRESS_NONE)
		json_object_set_new(o, "address", json_string(""));
	if (n->other[0])
		json_object_set_new(o, "stranger", json_string(n->other));
	if (n->reported == NODE_ADDRESS_NONE || !net_peer_addr(vol->net, n->reported, &sa))
		return;
	text_addr_format((const struct sockaddr *)&sa, text, sizeof(text));
	json_object_set_new(o, "said_at", json_string(text));
	if (node_address_is_cloned(n, volume_now(vol)))
		json_object_set_new(o, "cloned", json_true());
}

/* Names of the nodes that the relayed writes or the repairs of this one do not reach. */
static json_t *unreached_json(const struct volume *vol, uint32_t node)
{
	json_t *j = json_array();

	for (uint32_t i = 0; i < vol->nnodes; i++)
		if (co_is_path_broken(vol->co, node, i))
			json_array_append_new(j, json_string(vol->node[i].name));
	return j;
}

static void add_paths(json_t *o, const struct volume *vol, uint32_t node)
{
	static const char *const states[] = {"good",	"silent",  "lossy",
					     "foreign", "unknown", "slow"};
	json_t *list = json_array();
	struct net_paths p;

	net_get_paths(vol->net, vol->peer[node], &p);
	for (unsigned i = 0; i < p.n; i++)
		json_array_append_new(list,
				      json_pack("{s:s, s:s, s:i, s:b, s:b, s:b}", "address",
						p.at[i].address, "condition", states[p.at[i].state],
						"loss_percent", p.at[i].loss_percent, "used",
						i == p.active, "fallback", p.at[i].is_fallback,
						"unrouted", p.at[i].is_unrouted));
	json_object_set_new(o, "paths", list);
	json_object_set_new(o, "source_port", json_integer(p.port));
	json_object_set_new(o, "avoided_port", json_integer(p.avoided_port));
}

static json_t *nodes_json(const struct volume *vol)
{
	char text[XBD_ADDR_TEXT];
	json_t *j = json_array();
	struct net_pmtu p;

	for (uint32_t i = 0; i < vol->nnodes; i++) {
		net_get_pmtu(vol->net, vol->peer[i], &p);
		text_addr_format((const struct sockaddr *)&vol->node[i].addr, text, sizeof(text));
		json_array_append_new(
			j, json_pack("{s:s, s:s, s:I, s:s, s:b}", "name", vol->node[i].name,
				     "address", text, "frag_len", (json_int_t)p.frag_len,
				     "frag_why", p.why, "frag_lost",
				     p.limit == NET_LIMIT_LOST || p.limit == NET_LIMIT_ALL_LOST));
	}
	for (uint32_t i = 0; i < vol->nnodes; i++) {
		add_new_address(json_array_get(j, i), vol, i);
		add_paths(json_array_get(j, i), vol, i);
		json_object_set_new(json_array_get(j, i), "cannot_reach", unreached_json(vol, i));
		json_object_set_new(json_array_get(j, i), "differing_blocks",
				    json_integer((json_int_t)co_count_differing(vol->co, i)));
	}
	return j;
}

static void add_shards(struct volume *vol, json_t *status)
{
	json_t *j = json_array(), *losses = json_array();
	struct co_shard_status s;

	for (uint32_t i = 0; i < vol->cfg->nshards && co_shard_status(vol->co, i, &s); i++) {
		json_array_append_new(j, admin_json_shard(&s, node_name, vol));
		volume_describe_losses(vol, &s, losses);
	}
	json_object_set_new(status, "shards", j);
	json_object_set_new(status, "lost_writes", losses);
}

static json_t *oldest_json(const struct volume *vol)
{
	struct co_oldest o = co_oldest_request(vol->co, volume_now(vol));
	json_t *nodes = json_array();

	o.age_ms = max_u64(o.age_ms, blk_oldest_ns(&vol->blk, volume_now(vol)) / NS_MS);
	FOR_BITS (node, o.nodes)
		json_array_append_new(nodes, json_string(vol->node[node].name));
	return json_pack("{s:I, s:b, s:o}", "age_ms", (json_int_t)o.age_ms, "is_read", o.is_read,
			 "nodes", nodes);
}

static json_t *limits_json(const struct volume *vol)
{
	const struct blk_limiter *l = &vol->blk.limiter;

	return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "iops", (json_int_t)l->limits.iops,
			 "bandwidth", (json_int_t)l->limits.bandwidth, "burst_s",
			 (json_int_t)l->limits.burst_s, "waiting_ms",
			 (json_int_t)(blk_delayed_ns(&vol->blk, volume_now(vol)) / NS_MS),
			 "delayed", (json_int_t)l->parts_delayed, "delay_ms",
			 (json_int_t)(l->delay_ns / NS_MS));
}

/* limit: bytes per second, 0 = none */
static json_t *moves_json(const struct volume *vol)
{
	bool paused = vol->move_rate == CO_MOVES_PAUSED;
	struct co_counters n;

	co_counters(vol->co, &n);
	return json_pack("{s:I, s:I, s:I, s:b, s:I}", "bytes",
			 (json_int_t)(n.moved * XBD_BLOCK_SIZE), "repaired",
			 (json_int_t)(n.repairs * XBD_BLOCK_SIZE), "limit",
			 paused ? 0 : (json_int_t)vol->move_rate, "paused", paused, "compared",
			 (json_int_t)(n.compared_regions * XBD_REGION_BLOCKS * XBD_BLOCK_SIZE));
}

/* While the volume rests nobody notices that a node is gone: ask before saying how they are. */
static bool knows_nodes(struct volume *vol)
{
	uint64_t now = volume_now(vol);

	if (!vol->asked_at)
		vol->asked_at = now;
	if (!co_has_heard_stores(vol->co, now) && now - vol->asked_at < ASK_NS) {
		volume_wake(vol);
		return false;
	}
	vol->asked_at = 0;
	return true;
}

static json_t *describe_client(struct volume *vol)
{
	json_t *j = admin_json_head("export", vol->cfg->volume, uptime_ms(vol));
	struct net_info net;

	net_get_info(vol->net, &net);
	json_object_set_new(j, "volume", volume_json(vol));
	json_object_set_new(j, "serving", json_boolean(volume_is_serving(vol)));
	json_object_set_new(j, "dead", json_boolean(volume_is_fenced(vol)));
	volume_add_user_status(vol, j);
	json_object_set_new(j, "net", admin_json_net_info(&net));
	json_object_set_new(j, "nodes", nodes_json(vol));
	add_shards(vol, j);
	json_object_set_new(j, "moves", moves_json(vol));
	json_object_set_new(j, "book", volume_describe_book(vol));
	json_object_set_new(j, "oldest_request", oldest_json(vol));
	json_object_set_new(j, "limits", limits_json(vol));
	volume_add_base_status(vol, j);
	volume_add_gate_status(vol, j);
	volume_add_direct_status(vol, j);
	return diagnose_self(j, true);
}

static bool is_user_ready(const struct volume *vol)
{
	return !vol->ops->is_status_ready || vol->ops->is_status_ready(vol->ctx);
}

static json_t *handle_status(void *ctx, const json_t *req)
{
	return is_user_ready(ctx) && knows_nodes(ctx) ? describe_client(ctx) : admin_later;
}

static json_t *handle_snapshot_status(void *ctx, const json_t *req)
{
	return is_user_ready(ctx) ? volume_describe_snapshot(ctx, req) : admin_later;
}

/* 0 = all I/O is served. Else a value that changes with the cause. Makes no system call. */
static uint64_t find_symptoms(struct volume *vol)
{
	bool is_blocked = blk_oldest_ns(&vol->blk, volume_now(vol)) >= BLOCKED_MS * NS_MS;
	bool is_stalled = vol->ops->is_stalled && vol->ops->is_stalled(vol->ctx);
	uint64_t closed = 0, full = 0;
	struct co_shard_status s;

	if (vol->snapshot)
		return is_blocked || is_stalled;
	if (vol->cfg->opener == OPEN_MAINTENANCE || co_is_fenced(vol->co))
		return 0;
	if (vol->stands_by)
		return vol->standby.reported_well ? 0 : (uintptr_t)vol->standby.reported;
	is_blocked |= co_oldest_request(vol->co, volume_now(vol)).age_ms >= BLOCKED_MS;
	is_blocked |= vol->gate.state == GATE_WAITING;
	if (co_standby_state(vol->co) == CO_STANDBY_WATCHING) /* a program awaits its turn */
		return is_blocked;
	for (uint32_t i = 0; i < vol->cfg->nshards && co_shard_status(vol->co, i, &s); i++) {
		closed |= s.phase != CO_SERVING;
		for (unsigned k = 0; k < XBD_SLOTS; k++)
			full += s.replica[k].full || s.replica[k].copy_paused ||
				s.replica[k].state == CO_REPLICA_FULL;
	}
	return full << 3 | closed << 2 | (uint64_t)is_stalled << 1 | is_blocked;
}

static bool publish_findings(struct volume *vol)
{
	const struct volume_config *cfg = vol->cfg;
	struct volume_notice *n = &vol->notice;
	const struct xbd_uuid *used = n->is_used ? &cfg->uuid : NULL;
	json_t *status;
	bool is_set;

	if (!n->notice && hub_notices(vol->hub))
		n->notice = notice_new(hub_notices(vol->hub), cfg->conf, cfg->volume);
	if (!n->notice)
		return false;
	if (!n->symptoms || vol->stands_by)
		return notice_set_waiting(&n->notice, cfg->conf, cfg->volume,
					  n->symptoms ? vol->standby.reported : NULL, used);
	status = vol->snapshot ? volume_describe_snapshot(vol, NULL) : describe_client(vol);
	is_set = notice_set(&n->notice, cfg->conf, cfg->volume, json_object_get(status, "findings"),
			    used);
	json_decref(status);
	return is_set;
}

/*
 * The stores do not know of a standby's idle clients, and the owner may close at any time. The
 * report outlasts a short ownership, or each of many handovers would write to the metadata.
 */
static uint64_t update_use(struct volume *vol, uint64_t now)
{
	struct volume_notice *n = &vol->notice;
	bool may_report = opener_is_on_demand(vol->cfg->opener) &&
			  (vol->stands_by || (n->is_used && now < n->used_until));
	bool was_owner = GUARD(FORMER_OWNER_REPORTS, vol->handover.own != NULL);

	if (may_report && GUARD(STANDBY_CLIENTS_USE, blk_count_clients(&vol->blk, 1)))
		n->used_at = n->used_at ?: now + (was_owner ? 0 : USED_NS);
	else
		n->used_at = 0;
	if (vol->stands_by)
		n->used_until = now + STILL_USED_NS;
	if (n->is_used != (n->used_at && now >= n->used_at)) {
		n->is_used = !n->is_used;
		n->is_set = publish_findings(vol);
	}
	if (n->is_used)
		return vol->stands_by ? UINT64_MAX : n->used_until;
	return n->used_at ?: UINT64_MAX;
}

/* It wakes the loop only to confirm symptoms, or to withdraw a notice promptly. */
uint64_t volume_update_notice(struct volume *vol)
{
	struct volume_notice *n = &vol->notice;
	uint64_t now = volume_now(vol), before = n->symptoms, used_at = update_use(vol, now);

	if (now >= n->check_at) {
		n->symptoms = find_symptoms(vol);
		n->check_at = now + (n->symptoms ? CHECK_NS : CONFIRM_NS);
		if (n->symptoms != before)
			n->diagnose_at =
				min_u64(now + CONFIRM_NS, before ? n->diagnose_at : UINT64_MAX);
		if (n->symptoms ? now >= n->diagnose_at : n->is_set) {
			n->is_set = publish_findings(vol);
			n->diagnose_at = now + DIAGNOSE_NS;
		}
	}
	if (n->is_set)
		return min_u64(used_at, n->check_at);
	return n->symptoms ? min_u64(used_at, max_u64(n->diagnose_at, n->check_at)) : used_at;
}

static json_t *loop_json(const struct volume *vol)
{
	json_t *j = json_object();

#define X(name, text)                                                                              \
	json_object_set_new(j, #name, json_integer((json_int_t)vol->loop->stats.name));
	LOOP_COUNTERS(X)
#undef X
	return j;
}

static void count_snapshot(const struct volume *vol, struct co_counters *out)
{
	struct view_counters n = reader_status(vol->snapshot).counters;

	*out = (struct co_counters){.reads = n.reads,
				    .read_bytes = n.read_bytes,
				    .sends = n.sends,
				    .read_retries = n.read_retries,
				    .bad_blocks = n.bad_blocks};
}

static json_t *handle_stats(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;
	json_t *j = admin_json_head("export", vol->cfg->volume, uptime_ms(vol)), *co, *net;
	struct co_counters cc;
	struct net_counters nc;
	struct net_info info;

	net_get_info(vol->net, &info);
	net_get_counters(vol->net, &nc);
	if (vol->snapshot)
		count_snapshot(vol, &cc);
	else
		co_counters(vol->co, &cc);
	net = admin_json_net(&info, &nc);
	json_object_set_new(net, "strangers",
			    json_integer((json_int_t)vol->member.lane->strangers));
	co = admin_json_co(&cc);
	json_object_set_new(co, "mem_bytes",
			    json_integer(vol->co ? (json_int_t)co_mem_bytes(vol->co) : 0));
	json_object_set_new(j, "net", net);
	json_object_set_new(j, "co", co);
	if (vol->ops->add_stats)
		vol->ops->add_stats(vol->ctx, j);
	json_object_set_new(j, "loop", loop_json(vol));
	return j;
}

static json_t *handle_load_keys(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;

	return hub_load_keys(vol->hub);
}

/* A directory of records is read seldom while the volume rests. */
static json_t *handle_read_records(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;

	record_watch_wake(vol->records);
	return json_pack("{s:b}", "grows", vol->records);
}

static json_t *handle_frontend(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;

	if (!vol->ops->control)
		return json_pack("{s:s}", "error", "a program uses the volume through libxbd");
	return vol->ops->control(vol->ctx, req);
}

/* {"cmd":"take"}: get the volume from its owner within "ms", whether clients wait or not. With
 * "if_unused":true, only if the owner has no client and no mapped device. */
static json_t *handle_take(void *ctx, const json_t *req)
{
	const json_t *given = json_object_get(req, "ms");
	json_int_t ms = given ? json_integer_value(given) : VOLUME_SUMMON_MS;
	struct volume *vol = ctx;

	if (json_is_true(json_object_get(req, "if_unused")))
		vol->standby.wants_unused_until = volume_now(vol) + WANTS_UNUSED_NS;
	else if (vol->stands_by && ms > 0)
		vol->summoned_until =
			volume_now(vol) + min_u64((uint64_t)ms, VOLUME_SUMMON_MS) * NS_MS;
	return json_pack("{s:b}", "stands_by", vol->stands_by);
}

const struct admin_handler volume_handlers[] = {
	{"status", handle_status},
	{"stats", handle_stats},
	{"load_keys", handle_load_keys},
	{"move", volume_handle_move},
	{"pause_moves", volume_handle_pause},
	{"cancel_moves", volume_handle_cancel},
	{"set_replicas", volume_handle_replicas},
	{"set_witness", volume_handle_witness},
	{"salvage", volume_handle_salvage},
	{"book", volume_handle_book},
	{"read_records", handle_read_records},
	{"take", handle_take},
	{"frontend", handle_frontend},
	{"node", volume_handle_node},
	{NULL, NULL},
};

/* An answer by way of the records cannot wait for the nodes. */
static json_t *handle_status_now(void *ctx, const json_t *req)
{
	return describe_client(ctx);
}

const struct admin_handler volume_relay_handlers[] = {
	{"status", handle_status_now},
	{"move", volume_handle_move},
	{"pause_moves", volume_handle_pause},
	{"cancel_moves", volume_handle_cancel},
	{"set_replicas", volume_handle_replicas},
	{"set_witness", volume_handle_witness},
	{"salvage", volume_handle_salvage},
	{"book", volume_handle_book},
	{NULL, NULL},
};

/* The reader looks a node up by itself when it does not reply. */
static json_t *ignore_node(void *ctx, const json_t *req)
{
	return json_pack("{s:b}", "used", false);
}

const struct admin_handler volume_snapshot_handlers[] = {
	{"status", handle_snapshot_status},
	{"stats", handle_stats},
	{"load_keys", handle_load_keys},
	{"frontend", handle_frontend},
	{"node", ignore_node},
	{NULL, NULL},
};
