/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A daemon's reply to "status", decoded once. Each list below defines a struct and its decoder:
 * X(type, key) is a member, L(type, key) an array for FOR_EACH. Daemons write the *_VALUES from the
 * same lists. Keys are stable; one that an older daemon omits reads as "", 0 or false. Pure.
 */
#ifndef XBD_HEALTH_STATUS_H
#define XBD_HEALTH_STATUS_H

#include "engine/coordinator/coordinator.h"
#include "engine/health/finding.h"

typedef const char *text_field;
typedef long long number_field;
typedef long long optional_field; /* -1 if omitted */
typedef bool flag_field;
typedef enum co_shard_phase phase_field;
typedef enum co_replica_condition state_field;
typedef enum co_silence silence_field;
typedef enum finding_code code_field;

/* clang-format off */
#define REPLICA_VALUES(X)                                                                          \
	X(state, state) X(silence, silence) X(number, idle_ms) X(flag, full) X(flag, no_space)     \
	X(number, lag_regions) X(number, rtt_us) X(number, inflight_bytes) X(flag, disk_hung)      \
	X(flag, disk_failed) X(number, disk_us) X(number, path_us) X(flag, lacks_history)        \
	X(flag, copy_paused) X(flag, reserved) X(flag, awaited)
#define REPLICA_FIELDS(X, L) REPLICA_VALUES(X) X(number, slot) X(text, node) X(flag, witness)

#define SHARD_VALUES(X)                                                                            \
	X(number, id) X(number, epoch) X(phase, phase) X(number, n) X(number, w)                   \
	X(number, wanted) X(flag, old_copy) X(flag, superseded) X(number, inflight)                \
	X(number, lost_cuts) X(flag, undecided) X(flag, damaged) X(flag, compared)
#define SHARD_FIELDS(X, L) SHARD_VALUES(X) L(replica, replicas)

/* A node as an export sees it. The probe's results are added by the command that asks. */
#define PROBE_VALUES(X)                                                                            \
	X(text, keys) X(flag, reached) X(flag, late) X(flag, failed) X(flag, started)              \
	X(flag, other_store) X(flag, reopening)
#define PATH_FIELDS(X, L)                                                                          \
	X(text, address) X(text, condition) X(number, loss_percent) X(flag, used) X(flag, unrouted)
#define PEER_FIELDS(X, L)                                                                          \
	X(text, name) X(text, address) X(text, store) X(text, stranger) X(text, said_at)           \
	X(flag, cloned) X(number, frag_len) X(text, frag_why) X(flag, frag_lost)                   \
	L(text, cannot_reach) L(path, paths) X(number, source_port) X(number, avoided_port)        \
	X(number, differing_blocks) PROBE_VALUES(X)

/* A datapath mode, and why it is not used. */
#define RUNG_FIELDS(X, L)                                                                          \
	X(text, part) X(text, name) X(flag, used) X(text, why) X(code, code) X(optional, packets)
#define KEY_FIELDS(X, L) X(number, id) X(text, level) X(text, fingerprint) X(flag, signs)
#define NET_VALUES(X)                                                                              \
	X(text, interface) X(number, mtu) X(number, frag_len) X(number, queues)                    \
	X(flag, dispatcher) X(flag, multibuf) X(flag, fenced) X(number, unauthentic)               \
	X(number, not_allowed) X(text, address_why) X(number, other_queue) X(text, steering)       \
	X(text, rx_share_why) X(text, tx_share_why) X(text, ahead) X(number, damaged_xdp)          \
	X(number, damaged_udp) X(number, damaged_lately)
#define NET_FIELDS(X, L)                                                                           \
	NET_VALUES(X) X(text, mode) X(text, why) X(code, code) X(flag, fold) X(text, fold_why)     \
	X(code, fold_code) X(flag, fold_xdp) X(text, fold_xdp_why) X(code, fold_xdp_code)          \
	X(flag, fan_out) X(text, fan_out_why) X(code, fan_out_code) L(rung, rungs) L(key, keys)    \
	L(text, broken_offloads) X(optional, rx_share) X(optional, tx_share)

#define OPENING_FIELDS(X, L) X(text, step) X(number, percent)
#define STORE_VALUES(X)                                                                            \
	X(number, boot) X(number, slots) X(number, slots_free) X(number, shards)                   \
	X(number, shards_max) X(number, mem_bytes) X(number, disk_bytes) X(flag, no_space)         \
	X(flag, failed) X(number, fail_error) X(number, table_cache) X(number, table_bytes)        \
	X(number, table_miss_percent) X(flag, unverified)
#define STORE_FIELDS(X, L)                                                                         \
	STORE_VALUES(X) X(text, path) X(text, uuid) X(text, fail_text) X(opening, opening)         \
	X(number, slots_kept) X(number, scrub_percent) X(optional, scrub_ended)                    \
	X(number, scrub_overdue_s) X(number, blocks_bad) X(text, device)

#define DISK_FIELDS(X, L) X(number, hung_ms) X(number, latency_us)
/* The request that has waited longest, and the nodes that it waits for. */
#define OLDEST_FIELDS(X, L) X(number, age_ms) X(flag, is_read) L(text, nodes)
#define LIMITS_FIELDS(X, L)                                                                        \
	X(number, iops) X(number, bandwidth) X(number, burst_s) X(number, waiting_ms)              \
	X(number, delayed) X(number, delay_ms)
#define VOLUME_FIELDS(X, L)                                                                        \
	X(text, uuid) X(number, size) X(text, mode) X(flag, read_only) X(number, sector_size)
#define SNAPSHOT_FIELDS(X, L) X(text, volume) X(text, name) X(text, why) X(flag, deleted)
#define MOVES_FIELDS(X, L) X(number, bytes) X(number, repaired) X(number, compared)
#define LOSS_FIELDS(X, L) X(code, code) X(text, node) X(text, range)
/* newest: seconds since 1970. busy: it is being read or changed, or replicas have yet to follow. */
#define BOOK_FIELDS(X, L)                                                                          \
	X(number, snapshots) X(number, newest) X(number, take_us) X(number, repaired)              \
	X(flag, busy) X(text, error)
#define ACCESS_FIELDS(X, L) X(text, address) X(text, access) X(optional, certificate_days)
#define TLS_FILE_FIELDS(X, L) X(text, file) X(number, seconds) X(flag, renew)
#define TLS_FIELDS(X, L) X(flag, usable) X(text, error) L(tls_file, files)

/* "listen" is an address for a node, and an array for an export: see `sockets`. */
#define DAEMON_FIELDS(X, L)                                                                        \
	X(text, name) X(number, pid) X(text, version) X(number, uptime_ms) X(net, net)             \
	L(shard, shards) X(text, listen) X(flag, witness) X(store, store) X(volume, volume)        \
	X(flag, serving) X(flag, dead) X(number, clients) X(text, program) X(text, export_name)    \
	X(text, backend) L(peer, nodes) X(moves, moves) L(access, access) X(tls, tls)              \
	X(disk, disk) X(oldest, oldest_request) X(limits, limits) X(text, vhost_error)             \
	X(text, ublk) X(book, book) X(snapshot, snapshot) X(text, base_error)                      \
	X(text, flatten_error) X(flag, device_stale) X(flag, nbd_detached) L(loss, lost_writes)    \
	X(flag, mirror_asking) X(flag, mirror_diverged) X(optional, direct_share)                  \
	X(text, direct_why)

#define STATUS_OBJECTS(O)                                                                          \
	O(replica, REPLICA_FIELDS) O(shard, SHARD_FIELDS) O(path, PATH_FIELDS) O(peer, PEER_FIELDS)\
	O(rung, RUNG_FIELDS) O(key, KEY_FIELDS) O(net, NET_FIELDS) O(opening, OPENING_FIELDS)      \
	O(store, STORE_FIELDS) O(volume, VOLUME_FIELDS) O(moves, MOVES_FIELDS)                     \
	O(access, ACCESS_FIELDS) O(tls_file, TLS_FILE_FIELDS) O(tls, TLS_FIELDS)                   \
	O(disk, DISK_FIELDS) O(oldest, OLDEST_FIELDS) O(limits, LIMITS_FIELDS)                     \
	O(book, BOOK_FIELDS) O(snapshot, SNAPSHOT_FIELDS) O(loss, LOSS_FIELDS)
/* clang-format on */

#define STATUS_MEMBER(type, key) type##_field key;
#define STATUS_ARRAY(type, key)                                                                    \
	struct {                                                                                   \
		type##_field *at;                                                                  \
		size_t n;                                                                          \
	} key;
/* struct replica_status and so on. json: the object itself; NULL = the daemon omitted it. */
#define O(type, FIELDS)                                                                            \
	typedef struct type##_status {                                                             \
		json_t *json;                                                                      \
		FIELDS(STATUS_MEMBER, STATUS_ARRAY)                                                \
	} type##_field;
STATUS_OBJECTS(O)
#undef O

struct daemon_status {
	json_t *json; /* owns the strings */
	DAEMON_FIELDS(STATUS_MEMBER, STATUS_ARRAY)
	STATUS_ARRAY(text, sockets)
	struct allocation *arrays;
};

/* Takes over the reference. NULL if json is NULL, or out of memory. */
struct daemon_status *status_decode(json_t *json);
void status_free(struct daemon_status *s);

/* Sets the keys of VALUES in the JSON object `o` from the members of *from with the same names. */
#define STATUS_WRITE(type, key) json_object_set_new(o, #key, status_write_##type(from->key));
#define status_write_number(n)	json_integer((json_int_t)(n))
#define status_write_flag	json_boolean
#define status_write_phase(p)	json_string(status_phases[p])
#define status_write_state(s)	json_string(status_states[s])
#define status_write_silence(s) json_string(status_silences[s])
/* Sanitized, as JSON would drop a text that is not UTF-8. NULL if the text is NULL. */
json_t *status_write_text(const char *text);

extern const char *const status_phases[], *const status_states[], *const status_silences[];

/* The outcome of querying one daemon of this host. */
struct report {
	char kind[16]; /* "export", "node" or "standby" */
	bool export;
	char name[XBD_NAME_MAX + 1], path[512];
	struct daemon_status *status;
	json_t *reply; /* to the request other than "status" */
	int err;       /* of the first request that failed */
	char why[512];
};

struct reports {
	struct report *at;
	size_t n;
	struct {
		char (*at)[XBD_NAME_MAX + 1];
		size_t n;
	} absent; /* nodes that are configured on this host and have no control socket */
};

bool report_has_exited(const struct report *r);
/* NULL = there is none. */
const struct report *reports_find(const struct reports *l, const char *kind, const char *name);
void reports_free(struct reports *l);

/* In state CO_REPLICA_NONE if the export has no such replica, or s is NULL. */
const struct replica_status *status_replica(const struct daemon_status *s, size_t index,
					    unsigned slot);
/* The volume has a mapped device that the export does not serve. */
bool status_is_device_detached(const struct daemon_status *s);
/* The export has a quorum, and its mirror lets clients through. */
bool status_serves_clients(const struct daemon_status *s);
/* The worst phase of an export's shards. */
enum co_shard_phase status_phase(const struct daemon_status *s);

/* The replicas of an export on one node. */
struct node_tally {
	const char *node;
	unsigned in[CO_REPLICA_LEFT + 1]; /* by state */
	unsigned behind;		  /* lagging or learning, in shards that are open */
	unsigned lack_history;		  /* those of them that have all of the live volume */
	bool full, reserved, no_space, copy_paused, disk_hung, disk_failed;
	enum co_silence silence;
	long long idle_ms, lag_regions, rtt_us, disk_us, path_us;
};

struct node_tallies {
	struct node_tally at[CO_NODES_MAX];
	size_t n;
};

/* Nodes appear in the order of their first replica. */
void status_tally(const struct daemon_status *s, struct node_tallies *out);
/* At least so many: shards may have lost different ones. */
long long status_lost_snapshots(const struct daemon_status *s);

#endif
