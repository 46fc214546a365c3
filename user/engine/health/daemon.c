/* SPDX-License-Identifier: BSD-2-Clause */
/* Diagnosis from the status of the daemons of a host. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/plural.h"
#include "base/version.h"
#include "engine/core/epochs.h"
#include "engine/health/diagnose.h"

#define DAMAGED_MANY	   32 /* packets in a series; a fallback from AF_XDP needs fewer */
#define TABLE_MISS_PERCENT 25
#define SPACE_LOW_PERCENT  10
#define DAY_S		   86400
#define REGION_BYTES	   ((long long)XBD_REGION_BLOCKS * XBD_BLOCK_SIZE)

static unsigned at_most(unsigned n, unsigned limit)
{
	return n < limit ? n : limit;
}

/* During a move there is one replica more than wanted, which does not count yet. */
struct replica_count health_count_replicas(const struct shard_status *shard)
{
	struct replica_count n = {.wanted = (unsigned)shard->n,
				  .needed = (unsigned)shard->w,
				  .served = shard->phase == CO_SERVING};
	bool witness = false, witness_up = false;

	FOR_EACH (r, shard->replicas) {
		bool up = r->state != CO_REPLICA_DOWN && r->state != CO_REPLICA_UNKNOWN &&
			  r->state != CO_REPLICA_LEFT;

		if (r->witness) {
			witness = true;
			witness_up = up;
			continue;
		}
		n.up += up;
		n.room += up && r->state != CO_REPLICA_FULL && !r->full;
		n.complete += r->state == CO_REPLICA_SYNCED;
	}
	n.complete = at_most(n.complete, n.wanted);
	n.room = at_most(n.room, n.wanted);
	n.up = at_most(n.up, n.wanted) + witness_up;
	n.votes = n.wanted + witness;
	/* Disks that were declared lost have no vote, but their replicas are missing. */
	if (shard->wanted > n.wanted)
		n.wanted = (unsigned)shard->wanted;
	return n;
}

/* Requests need a majority of the votes and a complete replica; new data also needs room. */
enum health health_of_replicas(const struct replica_count *n)
{
	if (!n->served || n->room < n->needed)
		return HEALTH_DOWN;
	if (n->complete >= n->wanted && n->up >= n->votes && n->room >= n->wanted)
		return HEALTH_GOOD;
	if (n->up <= n->votes / 2 + 1 || n->complete <= 1 || n->room <= n->needed)
		return HEALTH_AT_RISK;
	return HEALTH_DEGRADED;
}

enum finding_code diagnose_epoch(uint64_t epoch)
{
	if (epoch >= EPOCH_READ_ONLY)
		return epoch >= XBD_EPOCH_MAX ? FINDING_EPOCHS_EXHAUSTED : FINDING_EPOCHS_READ_ONLY;
	return epoch >= EPOCH_WARN ? FINDING_EPOCHS_LOW : FINDING_NONE;
}

enum health health_of_daemon(const struct report *r)
{
	const struct daemon_status *s = r->status;
	enum health worst = HEALTH_GOOD;

	if (!s)
		return report_has_exited(r) ? HEALTH_DOWN : HEALTH_UNKNOWN;
	if (!r->export)
		return s->store.failed				? HEALTH_DOWN
		       : s->store.no_space			? HEALTH_AT_RISK
		       : s->disk.hung_ms || *s->store.fail_text ? HEALTH_DEGRADED
								: HEALTH_GOOD;
	if (s->dead || !status_serves_clients(s) || s->oldest_request.age_ms >= BLOCKED_MS ||
	    status_is_device_detached(s) || *s->vhost_error || *s->base_error)
		return HEALTH_DOWN;
	if (diagnose_has_slow_disk(s) || *s->flatten_error || s->limits.waiting_ms >= BLOCKED_MS)
		worst = HEALTH_DEGRADED;
	worst = health_worse(worst, health_of_paths(s));
	FOR_EACH (shard, s->shards) {
		struct replica_count n = health_count_replicas(shard);

		worst = health_worse(worst, health_of_replicas(&n));
		FOR_EACH (replica, shard->replicas)
			worst = health_worse(worst,
					     replica->disk_hung ? HEALTH_DEGRADED : HEALTH_GOOD);
		worst = health_worse(
			worst, finding_table[diagnose_epoch((uint64_t)shard->epoch)].severity);
	}
	return worst;
}

enum finding_code diagnose_silence(enum co_silence silence)
{
	static const enum finding_code codes[] = {[CO_SILENCE_NONE] = FINDING_NODE_UNREACHABLE,
						  [CO_SILENCE_HOST] = FINDING_NODE_UNREACHABLE,
						  [CO_SILENCE_DEAD] = FINDING_NODE_DAEMON_DEAD,
						  [CO_SILENCE_HUNG] = FINDING_NODE_DAEMON_HUNG,
						  [CO_SILENCE_BUSY] = FINDING_NODE_OVERLOADED,
						  [CO_SILENCE_DATA] = FINDING_NODE_DROPS_DATA,
						  [CO_SILENCE_ALIEN] = FINDING_NODE_DISK_FOREIGN,
						  [CO_SILENCE_OLD] = FINDING_NODE_TOO_OLD};

	return codes[silence];
}

/* What the node itself replies to a probe outweighs what the export infers from its silence. */
static enum finding_code find_cause(const struct peer_status *p, enum co_silence silence,
				    bool young)
{
	if (silence == CO_SILENCE_NONE && p->late)
		silence = CO_SILENCE_BUSY;
	if (silence != CO_SILENCE_ALIEN && (p->failed || p->other_store))
		return p->failed ? FINDING_NODE_DISK_FAILED : FINDING_NODE_DISK_CHANGED;
	if (!p->reached || silence == CO_SILENCE_ALIEN || silence == CO_SILENCE_DATA ||
	    silence == CO_SILENCE_OLD)
		return diagnose_silence(silence);
	if (young || p->started)
		return FINDING_NODE_CONNECTING;
	return silence == CO_SILENCE_BUSY ? FINDING_NODE_OVERLOADED : FINDING_NODE_BLOCKS_EXPORT;
}

static const char *find_used_address(const struct peer_status *p)
{
	FOR_EACH (a, p->paths)
		if (a->used && p->paths.n > 1)
			return a->address;
	return p->address;
}

static void explain_down(struct findings *l, const struct daemon_status *s,
			 const struct peer_status *p, const struct node_tally *t, unsigned down)
{
	bool young = s->uptime_ms < YOUNG_MS;
	char text[160], idle[48];

	if (*p->stranger) {
		snprintf(text, sizeof(text), "node %s (%s)", p->stranger, p->address);
		FINDINGS_ADD(l, NODE_ADDRESS_TAKEN, .node = t->node, .other = text);
	} else if (*p->said_at) {
		FINDINGS_ADD(l, NODE_ADDRESS_UNCONFIRMED, .node = t->node, .address = p->said_at);
	} else if (!*p->address) {
		FINDINGS_ADD(l, NODE_ADDRESS_TAKEN, .node = t->node, .other = "another node");
	} else if (p->reopening) {
		FINDINGS_ADD(l, STORE_REOPENING, .node = t->node, .reason = "see its log");
	} else if (*p->keys) {
		FINDINGS_ADD(l, NODE_KEY_MISMATCH, .node = t->node, .reason = p->keys);
	} else {
		snprintf(text, sizeof(text), "%u replica%s on node %s %s down", down, PLURAL(down),
			 t->node, PLURAL_OF(down, "is", "are"));
		snprintf(idle, sizeof(idle), "%.1f", (double)t->idle_ms / 1000);
		findings_add(l,
			     t->disk_failed ? FINDING_NODE_DISK_FAILED
					    : find_cause(p, t->silence, young),
			     &(struct finding_args){.context = text,
						    .node = t->node,
						    .address = find_used_address(p),
						    .n = idle,
						    .other = young ? "this export" : "its xbdd"});
	}
}

static void check_node(struct findings *l, const struct daemon_status *s,
		       const struct node_tally *t)
{
	const struct peer_status *p = &(struct peer_status){
		.address = "its address", .stranger = "", .said_at = "", .keys = ""};
	unsigned down = t->in[CO_REPLICA_DOWN] + t->in[CO_REPLICA_UNKNOWN];
	struct finding *f;

	FOR_EACH (peer, s->nodes)
		if (!strcmp(peer->name, t->node))
			p = peer;
	if (p->cloned)
		FINDINGS_ADD(l, NODE_CLONED, .node = t->node, .address = p->address,
			     .other = p->said_at);
	if (*p->stranger) /* it responds, but is not resynced */
		down += t->behind;
	if (t->disk_hung && !t->disk_failed && !p->reopening) {
		FINDINGS_ADD(l, NODE_DISK_HUNG, .node = t->node);
		return;
	}
	if (down)
		explain_down(l, s, p, t, down);
	if (t->no_space)
		FINDINGS_ADD(l, STORE_NO_SPACE, .node = t->node);
	else if (t->reserved)
		FINDINGS_ADD(l, STORE_RESERVED, .node = t->node);
	else if (t->full)
		FINDINGS_ADD(l, STORE_FULL, .node = t->node);
	if (t->copy_paused)
		FINDINGS_ADD(l, COPY_PAUSED, .node = t->node);
	if (!t->behind || *p->stranger)
		return;
	if (t->behind == t->lack_history) {
		if (!*s->book.error) /* else that is the cause */
			FINDINGS_ADD(l, SNAPSHOTS_RESYNCING, .node = t->node,
				     .n = NUMBER(t->behind));
		return;
	}
	f = FINDINGS_ADD(l, REPLICAS_RESYNCING, .node = t->node, .n = NUMBER(t->behind),
			 .m = NUMBER(t->lag_regions));
	if (f)
		f->resync_bytes = t->lag_regions * REGION_BYTES;
}

static const char *find_awaited_node(const struct daemon_status *s)
{
	FOR_EACH (shard, s->shards)
		FOR_EACH (r, shard->replicas)
			if (r->awaited)
				return r->node;
	return NULL;
}

static void check_phase(struct findings *l, const struct daemon_status *s,
			enum co_shard_phase phase)
{
	enum finding_code code =
		phase == CO_SUSPENDED ? FINDING_VOLUME_NO_QUORUM : FINDING_VOLUME_OPENING;

	FOR_EACH (shard, s->shards)
		if (shard->superseded)
			code = FINDING_VOLUME_SUPERSEDED;
		else if (shard->old_copy && code != FINDING_VOLUME_SUPERSEDED)
			code = FINDING_VOLUME_WRITES_MISSING;
		else if (shard->undecided && code == FINDING_VOLUME_OPENING)
			code = FINDING_VOLUME_UNDECIDED;
	if (s->snapshot.deleted)
		FINDINGS_ADD(l, SNAPSHOT_DELETED, 0);
	else if (*s->snapshot.why)
		FINDINGS_ADD(l, SNAPSHOT_UNREADABLE, .reason = s->snapshot.why);
	else if (find_awaited_node(s))
		FINDINGS_ADD(l, VOLUME_AWAITS_NODE, .node = find_awaited_node(s));
	else if (phase != CO_SERVING)
		findings_add(l, phase == CO_DEAD ? FINDING_EXPORT_FENCED : code,
			     &(struct finding_args){.reason = status_phases[phase]});
}

/* Once those disks are being resynced, the findings about their nodes suffice. */
static void check_lost_disks(struct findings *l, const struct daemon_status *s)
{
	FOR_EACH (shard, s->shards)
		FOR_EACH (r, shard->replicas)
			if (shard->n < shard->wanted && r->state == CO_REPLICA_DOWN) {
				FINDINGS_ADD(l, REPLICAS_LOST, .n = NUMBER(shard->n),
					     .m = NUMBER(shard->wanted));
				return;
			}
}

static void check_snapshots(struct findings *l, const struct daemon_status *s)
{
	if (*s->book.error)
		FINDINGS_ADD(l, BOOK_UNREADABLE, .reason = s->book.error);
	if (status_lost_snapshots(s))
		FINDINGS_ADD(l, SNAPSHOTS_LOST, .n = NUMBER(status_lost_snapshots(s)));
}

static void check_content(struct findings *l, const struct daemon_status *s)
{
	char text[48];

	FOR_EACH (w, s->lost_writes)
		if (w->code)
			findings_add(l, w->code,
				     &(struct finding_args){.node = w->node, .reason = w->range});
	FOR_EACH (p, s->nodes) {
		snprintf(text, sizeof(text), "%lld block%s", p->differing_blocks,
			 PLURAL(p->differing_blocks));
		if (p->differing_blocks)
			FINDINGS_ADD(l, REPLICA_DIFFERED, .node = p->name, .reason = text);
	}
}

static void check_export(struct findings *l, const struct daemon_status *s)
{
	enum co_shard_phase phase = status_phase(s);
	struct node_tallies nodes;
	enum finding_code epochs;
	long long epoch = 0;

	FOR_EACH (shard, s->shards)
		epoch = shard->epoch > epoch ? shard->epoch : epoch;
	epochs = diagnose_epoch((uint64_t)epoch);
	if (epochs)
		findings_add(l, epochs, &(struct finding_args){0});
	if (epochs == FINDING_EPOCHS_EXHAUSTED && phase == CO_OPENING) /* that is why it waits */
		return;
	check_phase(l, s, phase);
	check_lost_disks(l, s);
	check_snapshots(l, s);
	check_content(l, s);
	if (*s->net.address_why) { /* the cause of every replica's state */
		FINDINGS_ADD(l, EXPORT_ADDRESS_GONE, .reason = s->net.address_why);
	} else if (phase != CO_DEAD) {
		status_tally(s, &nodes);
		FOR_EACH (t, nodes)
			check_node(l, s, t);
		diagnose_waiting(l, s, &nodes);
	}
}

static void check_store(struct findings *l, const char *node, const struct daemon_status *daemon)
{
	const struct store_status *s = &daemon->store;
	long long percent_free = s->slots > 0 ? s->slots_free * 100 / s->slots : 100;

	if (s->opening.json && *s->fail_text)
		FINDINGS_ADD(l, STORE_REOPENING, .node = node, .reason = s->fail_text);
	else if (s->opening.json)
		FINDINGS_ADD(l, STORE_OPENING, .reason = s->opening.step,
			     .n = NUMBER(s->opening.percent));
	else if (s->failed)
		FINDINGS_ADD(l, STORE_FAILED, .node = node, .reason = s->fail_text);
	else if (daemon->disk.hung_ms)
		FINDINGS_ADD(l, STORE_HUNG, .node = node, .n = NUMBER(daemon->disk.hung_ms / 1000));
	else if (s->no_space)
		FINDINGS_ADD(l, STORE_NO_SPACE, .node = node, .context = s->path);
	else if (percent_free < SPACE_LOW_PERCENT)
		FINDINGS_ADD(l, STORE_NEARLY_FULL, .other = node, .n = NUMBER(100 - percent_free));
	l->impact = HEALTH_GOOD; /* the rest is not why the store fails */
	if (s->scrub_overdue_s && !s->failed)
		FINDINGS_ADD(l, SCRUB_OVERDUE, .node = node, .n = NUMBER(s->scrub_percent),
			     .m = NUMBER(s->scrub_overdue_s / 3600));
	if (s->blocks_bad)
		FINDINGS_ADD(l, DISK_DAMAGES_DATA, .node = node, .n = NUMBER(s->blocks_bad));
	if (s->table_miss_percent >= TABLE_MISS_PERCENT && s->table_bytes > s->table_cache)
		FINDINGS_ADD(l, TABLE_CACHE_SMALL, .node = node, .n = NUMBER(s->table_miss_percent),
			     .m = NUMBER(((s->table_bytes >> 26) + 1) * 64));
}

void diagnose_expiry(struct findings *l, const char *path, long long seconds)
{
	bool crl = !strcmp(path, "ca-crl.pem");
	const char *what = !strcmp(path, "ca-cert.pem") ? "a CA certificate" : "a certificate";

	findings_add(l,
		     seconds >= 0 ? FINDING_CERTIFICATE_EXPIRING
		     : crl	  ? FINDING_CRL_EXPIRED
				  : FINDING_CERTIFICATE_EXPIRED,
		     &(struct finding_args){.path = path,
					    .other = crl ? "a revocation list" : what,
					    .n = NUMBER(seconds / DAY_S)});
}

static void check_tls(struct findings *l, const struct daemon_status *s)
{
	if (s->tls.json && !s->tls.usable)
		FINDINGS_ADD(l, TLS_FILES_INVALID, .reason = s->tls.error);
	FOR_EACH (f, s->tls.files)
		if (f->renew)
			diagnose_expiry(l, f->file, f->seconds);
}

/* A node that has exited stops no I/O by itself: diagnose_node() rates it by its volumes. */
static void explain_no_status(struct findings *l, const struct report *r, bool others_run)
{
	enum finding_code code = report_has_exited(r)	? FINDING_DAEMON_EXITED
				 : r->err == -EACCES	? FINDING_DAEMON_DENIED
				 : r->err == -ETIMEDOUT ? FINDING_DAEMON_UNRESPONSIVE
							: FINDING_DAEMON_QUERY_FAILED;

	if (report_has_exited(r) && (r->export || !others_run))
		l->impact = HEALTH_DOWN;
	findings_add(l, code, &(struct finding_args){.path = r->path, .reason = r->why});
}

void diagnose_daemons(struct findings *l, const struct reports *daemons)
{
	bool any_runs = false, keyless = false;

	FOR_EACH (r, *daemons)
		any_runs |= !report_has_exited(r);
	FOR_EACH (r, *daemons) {
		const struct daemon_status *s = r->status;

		findings_about(l, r->kind, r->name, HEALTH_GOOD);
		if (!s) {
			explain_no_status(l, r, any_runs);
			continue;
		}
		FOR_EACH (key, s->net.keys)
			if (!key->id && !keyless) { /* once: it is the same for the whole cluster */
				FINDINGS_ADD(l, KEY_NOT_SET, 0);
				keyless = true;
			}
		check_tls(l, s);
		if (s->net.damaged_lately >= DAMAGED_MANY)
			FINDINGS_ADD(l, PACKETS_BEING_DAMAGED, .n = NUMBER(s->net.damaged_lately));
		if (*s->version && strcmp(s->version, XBD_VERSION_TEXT))
			FINDINGS_ADD(l, VERSION_MISMATCH, .other = s->version,
				     .reason = XBD_VERSION_TEXT);
		l->impact = health_of_daemon(r);
		if (r->export)
			check_export(l, s);
		else
			check_store(l, r->name, s);
		diagnose_paths(l, r);
	}
	FOR_EACH (name, daemons->absent) {
		findings_about(l, "node", *name, HEALTH_GOOD);
		FINDINGS_ADD(l, STORE_NOT_RUNNING, .node = *name);
	}
}

json_t *diagnose_self(json_t *status, bool export)
{
	struct report r = {.export = export, .status = status_decode(json_incref(status))};
	struct findings l = {0};

	if (!r.status)
		return status;
	snprintf(r.kind, sizeof(r.kind), "%s", export ? "export" : "node");
	snprintf(r.name, sizeof(r.name), "%s", r.status->name);
	diagnose_daemons(&l, &(struct reports){.at = &r, .n = 1});
	json_object_set_new(status, "health", json_string(health_words[findings_health(&l)]));
	json_object_set_new(status, "findings", findings_json(&l));
	findings_free(&l);
	status_free(r.status);
	return status;
}

/* node: NULL = on any node. */
static long long count_lag(const struct daemon_status *s, const char *node)
{
	long long regions = 0;

	FOR_EACH (shard, s->shards)
		FOR_EACH (r, shard->replicas)
			regions += !node || !strcmp(r->node, node) ? r->lag_regions : 0;
	return regions;
}

bool diagnose_is_resyncing(const struct reports *daemons)
{
	FOR_EACH (r, *daemons)
		if (r->status && r->status->serving && count_lag(r->status, NULL))
			return true;
	return false;
}

void diagnose_resync_rates(struct findings *l, const struct reports *before,
			   const struct reports *now)
{
	FOR_EACH (f, *l) {
		const struct report *old = reports_find(before, "export", f->name),
				    *new = reports_find(now, "export", f->name);
		long long ms, done;

		if (f->resync_bytes < 0 || !old || !old->status || !new)
			continue;
		ms = new->status->uptime_ms - old->status->uptime_ms;
		done = count_lag(old->status, f->node) * REGION_BYTES - f->resync_bytes;
		if (ms > 0) /* otherwise it has restarted */
			f->resync_rate = done > 0 ? done * 1000 / ms : 0;
	}
}
