/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The JSON that daemons answer, built from the X-macro tables so that a counter that is added there
 * shows up here. Keys are stable: `xbd status`, `xbd stats` and people's scripts read them.
 *
 * status:              see health/status.h; "health" and "findings" come from diagnose_self()
 * stats:               {"kind","name","uptime_ms","net":{...},"store":{...},"replica":{...}} or
 *                      {..., "net":{...},"co":{...},"nbd":{...}}: whichever objects there are
 *                      numbers; objects inside are groups of numbers. Beside them
 *                      "latency":{"bounds_ns":[N...],"of":[{"stage","operation","sum_ns",
 *                      "counts":[N...]}]}: one count more than bounds, for what is above them
 *
 * All functions return a new reference or NULL for no memory; json_object_set_new() and so
 * admin_json_add() take NULL without harm.
 */
#ifndef XBD_ADMIN_JSON_H
#define XBD_ADMIN_JSON_H

#include <jansson.h>

#include "base/latency.h"
#include "engine/coordinator/coordinator.h"
#include "sys/net/net.h"
#include "engine/replica/replica.h"
#include "engine/store/store.h"

/* {"kind","name","pid","version","uptime_ms"}: where status and stats start. */
json_t *admin_json_head(const char *kind, const char *name, uint64_t uptime_ms);

/* {"mode","why","interface","mtu","frag_len","queues","dispatcher","multibuf","fenced",...,"keys",
 * "unauthentic"}: packets refused for their key or tag */
json_t *admin_json_net_info(const struct net_info *info);
/* Counters of NET_COUNTERS, and "verdict", "verdict_xdp": {"STEERED":n,...}; "mode" from info. */
json_t *admin_json_net(const struct net_info *info, const struct net_counters *c);
/* {"path","uuid","cluster","boot","slots","slots_free","shards","shards_max","mem_bytes",
 * "disk_bytes","no_space","failed","fail_error","fail_text"}; path may be NULL */
json_t *admin_json_store_info(const char *path, const struct store_info *info);
json_t *admin_json_store(const struct store_counters *c);
json_t *admin_json_replica(const struct replica_counters *c);
json_t *admin_json_co(const struct co_counters *c);
/* Latencies without any, and one stage of operations that goes to them. */
json_t *admin_json_latency(void);
void admin_json_add_latencies(json_t *latency, const char *stage, const struct latencies *l);
/* One shard as held by a node; lease_ms: what the lease still runs. */
json_t *admin_json_state(uint32_t shard, const struct xbd_state *s, uint64_t lease_ms);
/* One shard of an export. node_name(ctx, index) names a node of co_config; may return NULL. */
json_t *admin_json_shard(const struct co_shard_status *s,
			 const char *(*node_name)(void *ctx, uint8_t node), void *ctx);

#endif
