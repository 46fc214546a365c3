/* SPDX-License-Identifier: BSD-2-Clause */
#include "admin/json.h"

#include "admin/keys.h"

#include <unistd.h>

#include "base/error.h"
#include "config/uuid.h"

static void add_number(json_t *o, const char *key, uint64_t value)
{
	json_object_set_new(o, key, json_integer((json_int_t)value));
}

static void add_uuid(json_t *o, const char *key, const struct xbd_uuid *u)
{
	char text[XBD_UUID_TEXT];

	xbd_uuid_text(u, text);
	json_object_set_new(o, key, json_string(text));
}

json_t *admin_json_head(const char *kind, const char *name, uint64_t uptime_ms)
{
	return json_pack("{s:s, s:s, s:i, s:s, s:I}", "kind", kind, "name", name, "pid",
			 (int)getpid(), "version", XBD_VERSION_TEXT, "uptime_ms",
			 (json_int_t)uptime_ms);
}

static void add_level(json_t *list, const char *part, const char *name, bool used, const char *why)
{
	json_array_append_new(list, json_pack("{s:s, s:s, s:b, s:s}", "part", part, "name", name,
					      "used", used, "why", used ? "" : why));
}

/* All ways a daemon's packets could take, best first, down to the one in use. */
static json_t *levels_json(const struct net_info *info)
{
	static const char *const modes[] = {
#define X(name, text) text,
		NET_LEVELS(X)
#undef X
	};
	json_t *list = json_array();

	if (info->side == XBD_SIDE_CLIENT) {
		add_level(list, "acknowledgements", "fold-xdp", info->ackagg_xdp,
			  info->ackagg_xdp_why);
		if (!info->ackagg_xdp)
			add_level(list, "acknowledgements", "fold-tc", info->ackagg,
				  info->ackagg_why);
		add_level(list, "writes", "fan-out", info->fanout, info->fanout_why);
		if (!info->reads_by_xdp)
			return list;
	}
	for (unsigned m = 0; m <= info->level; m++) {
		const char *why =
			m < NET_LEVEL_UDP && info->level_why[m][0] ? info->level_why[m] : info->why;

		add_level(list, "receiving", modes[m], m == info->level, why);
	}
	if (info->relays)
		add_level(list, "relayed writes", "relay-tc", !info->relay_why[0], info->relay_why);
	return list;
}

static json_t *broken_offloads_json(const struct net_info *info)
{
	json_t *list = json_array();

	for (unsigned way = 0; way < OFFLOAD_WAYS; way++)
		if (info->offload_why[way][0])
			json_array_append_new(list, json_string(info->offload_why[way]));
	return list;
}

json_t *admin_json_net_info(const struct net_info *info)
{
	return json_pack(
		"{s:s, s:s, s:s, s:I, s:I, s:I, s:b, s:b, s:b, s:b, s:s, s:b, s:s, s:b, s:s, "
		"s:o, s:o, s:I, s:s, s:I, s:s, s:I, s:o}",
		"mode", info->level_text ? info->level_text : "", "why", info->why, "interface",
		info->interface, "mtu", (json_int_t)info->mtu, "frag_len",
		(json_int_t)info->frag_len, "queues", (json_int_t)info->queues, "dispatcher",
		info->dispatcher, "multibuf", info->multibuf, "fenced", info->fenced, "fold",
		info->ackagg, "fold_why", info->ackagg_why, "fold_xdp", info->ackagg_xdp,
		"fold_xdp_why", info->ackagg_xdp_why, "fan_out", info->fanout, "fan_out_why",
		info->fanout_why, "rungs", levels_json(info), "keys", admin_json_keys(info),
		"unauthentic", (json_int_t)info->unauthentic, "address_why", info->address_why,
		"other_queue", (json_int_t)info->other_queue, "steering", info->steering,
		"not_allowed", (json_int_t)info->not_allowed, "broken_offloads",
		broken_offloads_json(info));
}

static json_t *verdicts_json(const uint64_t *count)
{
	json_t *o = json_object();

#define X(name, what, text) add_number(o, #name, count[XBD_V_##name]);
	XBD_VERDICTS(X)
#undef X
	return o;
}

json_t *admin_json_net(const struct net_info *info, const struct net_counters *c)
{
	json_t *o = json_object(), *fold = json_object(), *fan = json_object();

	json_object_set_new(o, "mode", json_string(info->level_text ? info->level_text : ""));
#define X(name, text) add_number(o, #name, c->name);
	NET_COUNTERS(X)
#undef X
#define X(name, up, text) add_number(fold, #name, c->ackagg[XBD_ACKAGG_##name]);
	XBD_ACKAGG_RESULTS(X)
#undef X
#define X(name, text) add_number(fan, #name, c->fanout[XBD_FANOUT_##name]);
	XBD_FANOUT_RESULTS(X)
#undef X
	json_object_set_new(o, "fold", fold);
	json_object_set_new(o, "fan_out", fan);
	json_object_set_new(o, "verdict", verdicts_json(c->verdict));
	json_object_set_new(o, "verdict_xdp", verdicts_json(c->verdict_xdp));
	return o;
}

json_t *admin_json_store_info(const char *path, const struct store_info *info)
{
	json_t *o = json_object();

	if (path)
		json_object_set_new(o, "path", json_string(path));
	add_uuid(o, "uuid", &info->uuid);
	add_uuid(o, "cluster", &info->cluster);
	add_number(o, "boot", info->boot);
	add_number(o, "slots", info->slots);
	add_number(o, "slots_free", info->slots_free);
	add_number(o, "shards", info->shards);
	add_number(o, "shards_max", info->shards_max);
	add_number(o, "mem_bytes", info->mem_bytes);
	add_number(o, "disk_bytes", info->disk_bytes);
	json_object_set_new(o, "no_space", json_boolean(info->no_space));
	json_object_set_new(o, "failed", json_boolean(info->failed));
	json_object_set_new(o, "fail_error", json_integer(info->fail_error));
	json_object_set_new(o, "fail_text",
			    json_string(info->failed ? xbd_strerror(info->fail_error) : ""));
	return o;
}

json_t *admin_json_store(const struct store_counters *c)
{
	json_t *o = json_object();

#define X(name, text) add_number(o, #name, c->name);
	STORE_COUNTERS(X)
#undef X
	return o;
}

json_t *admin_json_replica(const struct replica_counters *c)
{
	json_t *o = json_object();

#define X(name, text) add_number(o, #name, c->name);
	REPLICA_COUNTERS(X)
#undef X
	return o;
}

json_t *admin_json_co(const struct co_counters *c)
{
	json_t *o = json_object();

#define X(name, text) add_number(o, #name, c->name);
	CO_COUNTERS(X)
#undef X
	return o;
}

json_t *admin_json_latency(void)
{
	json_t *bounds = json_array();

	for (unsigned i = 0; i < LATENCY_BOUNDS; i++)
		json_array_append_new(bounds, json_integer((json_int_t)latency_bound_ns[i]));
	return json_pack("{s:o, s:[]}", "bounds_ns", bounds, "of");
}

void admin_json_add_latencies(json_t *latency, const char *stage, const struct latencies *l)
{
	static const char *const names[] = {
#define X(name) #name,
		LATENCY_OPERATIONS(X)
#undef X
	};

	for (unsigned op = 0; op < LATENCY_OPERATION_END; op++) {
		json_t *counts = json_array();

		for (unsigned i = 0; i <= LATENCY_BOUNDS; i++)
			json_array_append_new(counts, json_integer((json_int_t)l->of[op].count[i]));
		json_array_append_new(json_object_get(latency, "of"),
				      json_pack("{s:s, s:s, s:I, s:o}", "stage", stage, "operation",
						names[op], "sum_ns", (json_int_t)l->of[op].sum_ns,
						"counts", counts));
	}
}

json_t *admin_json_state(uint32_t shard, const struct xbd_state *s, uint64_t lease_ms)
{
	json_t *o = json_object();

	add_number(o, "id", shard);
	add_number(o, "epoch", s->prom);
	add_number(o, "synced", s->synced);
	json_object_set_new(o, "retired", json_boolean(s->retired));
	add_number(o, "lease_ms", lease_ms);
	add_uuid(o, "volume", &s->rec.volume);
	return o;
}

const char *admin_phase_text(enum co_shard_phase p)
{
	static const char *const text[] = {
		[CO_OPENING] = "opening",     [CO_RESOLVING] = "resolving",
		[CO_ACCEPTING] = "accepting", [CO_SERVING] = "serving",
		[CO_SUSPENDED] = "suspended", [CO_DEAD] = "dead",
	};

	return (unsigned)p < sizeof(text) / sizeof(text[0]) ? text[p] : "?";
}

const char *admin_rep_text(enum co_replica_condition s)
{
	static const char *const text[] = {
		[CO_REPLICA_NONE] = "none",	  [CO_REPLICA_UNKNOWN] = "unknown",
		[CO_REPLICA_DOWN] = "down",	  [CO_REPLICA_FULL] = "full",
		[CO_REPLICA_LEARNER] = "learner", [CO_REPLICA_LAGGING] = "lagging",
		[CO_REPLICA_SYNCED] = "synced",	  [CO_REPLICA_LEFT] = "left",
	};

	return (unsigned)s < sizeof(text) / sizeof(text[0]) ? text[s] : "?";
}

static const char *silence_word(enum co_silence s)
{
	static const char *const words[] = {
#define X(name, word, text) [CO_SILENCE_##name] = word,
		CO_SILENCES(X)
#undef X
	};

	return (unsigned)s < sizeof(words) / sizeof(words[0]) ? words[s] : "?";
}

static json_t *replica_json(unsigned slot, const struct co_replica_status *r, const char *node)
{
	json_t *o = json_object();

	add_number(o, "slot", slot);
	json_object_set_new(o, "node", json_string(node ? node : "?"));
	json_object_set_new(o, "witness", json_boolean(slot == XBD_SLOT_WITNESS));
	json_object_set_new(o, "state", json_string(admin_rep_text(r->state)));
	json_object_set_new(o, "silence", json_string(silence_word(r->silence)));
	add_number(o, "idle_ms", r->idle_ms);
	json_object_set_new(o, "full", json_boolean(r->full));
	json_object_set_new(o, "no_space", json_boolean(r->no_space));
	add_uuid(o, "store", &r->store);
	add_number(o, "lag_regions", r->lag_regions);
	add_number(o, "rtt_us", r->rtt_us);
	add_number(o, "inflight_bytes", r->inflight_bytes);
	return o;
}

json_t *admin_json_shard(const struct co_shard_status *s,
			 const char *(*node_name)(void *ctx, uint8_t node), void *ctx)
{
	json_t *o = json_object(), *reps = json_array();

	add_number(o, "id", s->id);
	add_number(o, "epoch", s->epoch);
	json_object_set_new(o, "phase", json_string(admin_phase_text(s->phase)));
	add_number(o, "n", s->n);
	add_number(o, "w", s->w);
	add_number(o, "wanted", s->wanted);
	json_object_set_new(o, "old_copy", json_boolean(s->old_copy));
	json_object_set_new(o, "superseded", json_boolean(s->superseded));
	add_number(o, "inflight", s->inflight);
	for (unsigned i = 0; i < XBD_SLOTS; i++)
		if (s->replica[i].state != CO_REPLICA_NONE)
			json_array_append_new(reps,
					      replica_json(i, &s->replica[i],
							   node_name(ctx, s->replica[i].node)));
	json_object_set_new(o, "replicas", reps);
	return o;
}
