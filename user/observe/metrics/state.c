/* SPDX-License-Identifier: BSD-2-Clause */
/* Metrics from the daemons' status: health, space, replicas and datapath. */
#include <string.h>

#include "base/json_items.h"
#include "base/json_text.h"
#include "engine/health/diagnose.h"
#include "observe/metrics/parts.h"
#include "sys/net/net.h"

#define DAY_S 86400

/* X(name, type, condition, value, help), where `s` is a daemon's status. */
#define VALUES(X)                                                                                  \
	X(uptime_seconds, "gauge", s->json, s->uptime_ms * 1e-3, "time since the daemon started")  \
	X(volume_size_bytes, "gauge", s->volume.json, s->volume.size, "size of the volume")        \
	X(volume_serving, "gauge", s->volume.json, status_serves_clients(s),                       \
	  "1: the export serves requests; 0: they wait or fail")                                   \
	X(volume_taken_over, "gauge", s->volume.json, s->dead,                                     \
	  "1: another host has taken over the volume")                                             \
	X(volume_clients, "gauge", s->volume.json, s->clients, "connections of clients")           \
	X(volume_oldest_request_seconds, "gauge", s->oldest_request.json,                          \
	  s->oldest_request.age_ms * 1e-3, "age of the request that has waited longest")           \
	X(volume_limit_iops, "gauge", s->limits.json, s->limits.iops,                              \
	  "limit of requests per second; 0: none")                                                 \
	X(volume_limit_bytes_per_second, "gauge", s->limits.json, s->limits.bandwidth,             \
	  "limit of bytes read and written per second; 0: none")                                   \
	X(volume_throttled_total, "counter", s->limits.json, s->limits.delayed,                    \
	  "requests that the rate limits delayed, counted per 128 KiB")                            \
	X(volume_throttled_seconds_total, "counter", s->limits.json, s->limits.delay_ms * 1e-3,    \
	  "sum of the delays by the rate limits")                                                  \
	X(volume_tls_files_usable, "gauge", s->tls.json, s->tls.usable,                            \
	  "0: the current TLS files are unreadable or invalid, and older ones are in use")         \
	X(volume_moved_bytes_total, "counter", s->moves.json, s->moves.bytes,                      \
	  "data copied by moves to other nodes")                                                   \
	X(volume_repaired_bytes_total, "counter", s->moves.json, s->moves.repaired,                \
	  "data copied to replicas that lacked it, moves included")                                \
	X(volume_snapshots, "gauge", s->book.json, s->book.snapshots, "snapshots of the volume")   \
	X(volume_snapshots_lost, "gauge", s->book.json, status_lost_snapshots(s),                  \
	  "snapshots that no replica has")                                                         \
	X(volume_newest_snapshot_timestamp_seconds, "gauge", s->book.json, s->book.newest,         \
	  "when the newest snapshot was taken; 0: there is none")                                  \
	X(volume_snapshot_take_seconds, "gauge", s->book.json, s->book.take_us * 1e-6,             \
	  "time that this export needed to take its last snapshot")                                \
	X(store_size_bytes, "gauge", s->store.slots, s->store.slots *XBD_BLOCK_SIZE,               \
	  "data capacity of the store")                                                            \
	X(store_free_bytes, "gauge", s->store.slots, s->store.slots_free *XBD_BLOCK_SIZE,          \
	  "unused data capacity of the store")                                                     \
	X(store_snapshot_bytes, "gauge", s->store.slots, s->store.slots_kept *XBD_BLOCK_SIZE,      \
	  "data in the store that only snapshots hold")                                            \
	X(store_shards, "gauge", *s->store.uuid, s->store.shards, "shards in the store")           \
	X(store_shards_max, "gauge", *s->store.uuid, s->store.shards_max,                          \
	  "shards that the store can hold")                                                        \
	X(store_memory_bytes, "gauge", *s->store.uuid, s->store.mem_bytes, "memory of the store")  \
	X(store_failed, "gauge", *s->store.uuid, s->store.failed,                                  \
	  "1: out of service after a disk error")                                                  \
	X(store_no_space, "gauge", *s->store.uuid, s->store.no_space,                              \
	  "1: the storage below the store is full, and new data is refused")                       \
	X(store_scrubbed_timestamp_seconds, "gauge", *s->store.uuid && s->store.scrub_ended >= 0,  \
	  s->store.scrub_ended, "when the last complete scrub pass ended; 0: none is known")       \
	X(disk_hung_seconds, "gauge", s->disk.json, s->disk.hung_ms * 1e-3,                        \
	  "time for which the disk has completed no request; 0 below one second")                  \
	X(disk_least_latency_seconds, "gauge", s->disk.json, s->disk.latency_us * 1e-6,            \
	  "least recent latency of the disk's slowest kind of request; 0 while idle")              \
	X(net_mtu_bytes, "gauge", s->net.json, s->net.mtu, "MTU of the daemon's network interface")

/* The samples of one family for one daemon. */
#define SAMPLES(name)                                                                              \
	static void name(struct family *m, const struct labels *l, const struct daemon_status *s)

#define X(name, type, condition, value, help)                                                      \
	SAMPLES(name)                                                                              \
	{                                                                                          \
		if (condition)                                                                     \
			family_sample(m, "", l, (double)(value));                                  \
	}
VALUES(X)
#undef X

static void sample_with(struct family *m, const struct labels *l, const char *label,
			const char *text, double value)
{
	struct labels more;

	labels_add(&more, l, label, text);
	family_sample(m, "", &more, value);
}

SAMPLES(build_info)
{
	if (*s->version)
		sample_with(m, l, "version", s->version, 1);
}

SAMPLES(certificate)
{
	FOR_EACH (a, s->access)
		if (a->certificate_days >= 0)
			family_sample(m, "", l, (double)a->certificate_days * DAY_S);
}

SAMPLES(tls_files)
{
	FOR_EACH (f, s->tls.files)
		sample_with(m, l, "file", f->file, (double)f->seconds);
}

SAMPLES(keys)
{
	struct labels key;

	FOR_EACH (k, s->net.keys) {
		labels_add(&key, l, "key", NUMBER(k->id));
		sample_with(m, &key, "level", k->level, k->signs);
	}
}

SAMPLES(replicas)
{
	struct node_tallies nodes;
	struct labels node;

	status_tally(s, &nodes);
	FOR_EACH (t, nodes) {
		labels_add(&node, l, "node", t->node);
		for (unsigned state = CO_REPLICA_UNKNOWN; state <= CO_REPLICA_LEFT; state++)
			sample_with(m, &node, "state", status_states[state], t->in[state]);
	}
}

SAMPLES(resync_bytes)
{
	struct node_tallies nodes;

	status_tally(s, &nodes);
	FOR_EACH (t, nodes)
		sample_with(m, l, "node", t->node,
			    (double)t->lag_regions * XBD_REGION_BLOCKS * XBD_BLOCK_SIZE);
}

SAMPLES(round_trip)
{
	struct node_tallies nodes;

	status_tally(s, &nodes);
	FOR_EACH (t, nodes)
		if (t->rtt_us)
			sample_with(m, l, "node", t->node, (double)t->rtt_us * 1e-6);
}

/* The shards of a node have no replicas. */
#define SHARD_SAMPLES(member)                                                                      \
	SAMPLES(shard_##member)                                                                    \
	{                                                                                          \
		FOR_EACH (shard, s->shards)                                                        \
			if (s->volume.json)                                                        \
				sample_with(m, l, "shard", NUMBER(shard->id),                      \
					    health_count_replicas(shard).member);                  \
	}
SHARD_SAMPLES(complete)
SHARD_SAMPLES(wanted)
SHARD_SAMPLES(served)

SAMPLES(network_path)
{
	struct labels part;

	if (!s->net.json)
		return;
	labels_add(&part, l, "part", "receiving");
#define X(name, text) sample_with(m, &part, "path", text, !strcmp(s->net.mode, text));
	NET_LEVELS(X)
#undef X
	if (!s->volume.json)
		return;
	labels_add(&part, l, "part", "acknowledgements");
	sample_with(m, &part, "path", "fold-xdp", s->net.fold && s->net.fold_xdp);
	sample_with(m, &part, "path", "fold-tc", s->net.fold && !s->net.fold_xdp);
	sample_with(m, &part, "path", "udp", !s->net.fold);
	labels_add(&part, l, "part", "writes");
	sample_with(m, &part, "path", "fan-out", s->net.fan_out);
	sample_with(m, &part, "path", "udp", !s->net.fan_out);
}

static const struct {
	const char *name, *type, *help;
	void (*print)(struct family *m, const struct labels *l, const struct daemon_status *s);
} families[] = {
#define X(name, type, condition, value, help) {#name, type, help, name},
	VALUES(X)
#undef X
		{"build_info", "gauge", "1; the version that the daemon runs", build_info},
	{"volume_certificate_seconds", "gauge",
	 "time until the certificate for NBD clients expires", certificate},
	{"volume_tls_file_seconds", "gauge",
	 "time until the first certificate or CRL in a TLS file expires", tls_files},
	{"key_in_use", "gauge",
	 "1: the daemon signs its packets with this key; 0: it only accepts the key", keys},
	{"replicas", "gauge", "replicas of the volume on a node, by state", replicas},
	{"resync_bytes", "gauge",
	 "upper bound of the data that the volume's replicas on a node lack", resync_bytes},
	{"round_trip_seconds", "gauge", "round-trip time to the node", round_trip},
	{"shard_copies", "gauge", "complete replicas of the shard", shard_complete},
	{"shard_copies_wanted", "gauge", "replicas that the shard should have", shard_wanted},
	{"shard_serving", "gauge", "1: requests to the shard are served", shard_served},
	{"network_path", "gauge",
	 "1 for the datapath mode in use; \"xbd doctor\" explains why not a better one",
	 network_path},
};

void metrics_sample_health(struct family *m, const struct labels *l, enum health health)
{
	for (unsigned h = 0; h < HEALTH_END; h++)
		sample_with(m, l, "state", health_words[h], h == health);
}

void metrics_sample_json(struct family *m, const struct labels *l, const json_t *value)
{
	if (json_is_boolean(value))
		family_sample(m, "", l, json_is_true(value));
	else if (json_is_number(value))
		family_sample(m, "", l, json_number_value(value));
}

/* An export notices a problem of its base only when it reads from it. */
static enum health health_with_bases(const json_t *findings, const struct report *r)
{
	enum health health = health_of_daemon(r);

	FOR_ITEMS (f, findings) {
		enum finding_code code;

		if (!r->export || strcmp(get_text(f, "name"), r->name))
			continue;
		code = finding_find_code(get_text(f, "code"));
		if (code >= FINDING_BASE_DEGRADED && code <= FINDING_BASE_UNKNOWN)
			health = health_worse(health, health_parse(get_text(f, "level")));
	}
	return health;
}

void metrics_print_state(FILE *f, const struct survey *s, const json_t *findings)
{
	const struct reports *daemons = &s->daemons;
	struct labels l;
	struct family m;

	family_begin(&m, f, "gauge", "up",
		     "1: the daemon replies; 0: it cannot be queried, or exited without removing "
		     "its socket");
	FOR_EACH (r, *daemons)
		family_sample(&m, "", DAEMON_LABELS(r), r->status != NULL);
	family_begin(&m, f, "gauge", "health",
		     "1 for the daemon's health state, as in \"xbd status\"");
	FOR_EACH (r, *daemons)
		metrics_sample_health(&m, DAEMON_LABELS(r), health_with_bases(findings, r));
	FOR_EACH (w, s->waiting) {
		labels_add(&l, NULL, "volume", w->name);
		if (!w->standby && !reports_find(daemons, "export", w->name))
			metrics_sample_health(&m, &l, HEALTH_DOWN);
	}
	for (size_t i = 0; i < sizeof(families) / sizeof(families[0]); i++) {
		family_begin(&m, f, families[i].type, families[i].name, families[i].help);
		FOR_EACH (r, *daemons)
			if (r->status)
				families[i].print(&m, DAEMON_LABELS(r), r->status);
	}
}
