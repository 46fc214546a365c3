/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/admin/json.h"

#include "control/admin/keys.h"

#include <unistd.h>

#include "base/error.h"
#include "base/version.h"
#include "sys/config/uuid.h"
#include "engine/health/status.h"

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

static void add_reason(json_t *o, const char *text_key, const char *code_key,
		       const struct reason *why)
{
	json_object_set_new(o, text_key, status_write_text(why->text));
	if (why->text[0] && why->code)
		json_object_set_new(o, code_key, json_string(finding_table[why->code].code));
}

static void add_level(json_t *list, const char *part, const char *name, bool used,
		      const struct reason *why, uint64_t packets)
{
	json_t *o = json_pack("{s:s, s:s, s:b, s:I}", "part", part, "name", name, "used", used,
			      "packets", (json_int_t)(used ? packets : 0));

	add_reason(o, "why", "code", used ? &(struct reason){0} : why);
	json_array_append_new(list, o);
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
			  &info->ackagg_xdp_why, info->ackagg_packets);
		if (!info->ackagg_xdp)
			add_level(list, "acknowledgements", "fold-tc", info->ackagg,
				  &info->ackagg_why, info->ackagg_packets);
		add_level(list, "writes", "fan-out", info->fanout, &info->fanout_why,
			  info->fanout_packets);
		if (!info->reads_by_xdp)
			return list;
	}
	for (unsigned m = 0; m <= info->level; m++) {
		const struct reason *why = m < NET_LEVEL_UDP && info->level_why[m].text[0]
						   ? &info->level_why[m]
						   : &info->why;

		add_level(list, "receiving", modes[m], m == info->level, why,
			  m < NET_LEVEL_UDP ? info->xdp_packets : info->udp_packets);
	}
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

json_t *admin_json_net_info(const struct net_info *from)
{
	json_t *o = json_pack("{s:s, s:b, s:b, s:b, s:o, s:o, s:o}", "mode",
			      from->level_text ? from->level_text : "", "fold", from->ackagg,
			      "fold_xdp", from->ackagg_xdp, "fan_out", from->fanout, "rungs",
			      levels_json(from), "keys", admin_json_keys(from), "broken_offloads",
			      broken_offloads_json(from));

	add_reason(o, "why", "code", &from->why);
	add_reason(o, "fold_why", "fold_code", &from->ackagg_why);
	add_reason(o, "fold_xdp_why", "fold_xdp_code", &from->ackagg_xdp_why);
	add_reason(o, "fan_out_why", "fan_out_code", &from->fanout_why);
	if (from->level_text && from->rx_share >= 0)
		add_number(o, "rx_share", (uint64_t)from->rx_share);
	if (from->level_text && from->tx_share >= 0)
		add_number(o, "tx_share", (uint64_t)from->tx_share);
	NET_VALUES(STATUS_WRITE)
	return o;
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

json_t *admin_json_store_info(const char *path, const struct store_info *from)
{
	json_t *o = json_pack("{s:o*}", "path", status_write_text(path));

	add_uuid(o, "uuid", &from->uuid);
	add_uuid(o, "cluster", &from->cluster);
	STORE_VALUES(STATUS_WRITE)
	json_object_set_new(o, "fail_text",
			    json_string(from->failed ? xbd_strerror(from->fail_error) : ""));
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

static json_t *replica_json(unsigned slot, const struct co_replica_status *from, const char *node)
{
	json_t *o = json_pack("{s:i, s:s, s:b}", "slot", (int)slot, "node", node ? node : "?",
			      "witness", slot == XBD_SLOT_WITNESS);

	REPLICA_VALUES(STATUS_WRITE)
	add_uuid(o, "store", &from->store);
	return o;
}

json_t *admin_json_shard(const struct co_shard_status *from,
			 const char *(*node_name)(void *ctx, uint8_t node), void *ctx)
{
	json_t *o = json_object(), *list = json_array();

	SHARD_VALUES(STATUS_WRITE)
	for (unsigned i = 0; i < XBD_SLOTS; i++)
		if (from->replica[i].state != CO_REPLICA_NONE)
			json_array_append_new(list,
					      replica_json(i, &from->replica[i],
							   node_name(ctx, from->replica[i].node)));
	json_object_set_new(o, "replicas", list);
	return o;
}
