/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/move.h"

#include <errno.h>
#include <string.h>

#include "base/error.h"
#include "cluster/copies.h"
#include "cluster/daemons.h"
#include "cluster/text.h"
#include "meta/move.h"
#include "meta/relay.h"

#define BATCH_SHARDS 128 /* in one request, which is bounded: ADMIN_REQUEST_MAX */
#define RELAY_MS     10000u

bool move_is_remote(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	struct copies copies = {0};
	bool owned = meta_is_remote(cl->meta) && !copies_ask(&copies, cl, nodes, v) &&
		     copies_are_owned(&copies);

	copies_free(&copies);
	return owned;
}

static int call_remote(const struct move *m, const json_t *req, json_t **answer)
{
	int err = meta_relay_ask(m->cl->meta, m->v.name, req, RELAY_MS, answer);

	if (err == -ETIME)
		return cluster_fail(m->cl, err,
				    "the owner of volume %s does not respond through etcd: run "
				    "this command on that host",
				    m->v.name);
	if (err)
		return cluster_fail_meta(m->cl, err);
	if (!json_object_get(*answer, "error"))
		return 0;
	err = cluster_fail(m->cl, -EPROTO, "the owner of volume %s reports: %s", m->v.name,
			   daemon_text(*answer, "error"));
	json_decref(*answer);
	*answer = NULL;
	return err;
}

int move_export_call(const struct move *m, json_t *req, json_t **answer)
{
	json_t *got = NULL;
	int err = m->remote ? call_remote(m, req, &got)
			    : daemon_request(m->cl, m->kind, m->v.name, req, &got);

	json_decref(req);
	if (answer)
		*answer = got;
	else
		json_decref(got);
	return err;
}

/* An export that was started before the volume grew does not have all shards. */
static int check_export(const struct move *m, const struct daemon_status *status)
{
	if (strcmp(status->volume.uuid, UUID_TEXT(&m->v.uuid)))
		return cluster_fail(m->cl, -XBD_ESTALE,
				    "the running export of %s serves a deleted volume of the same "
				    "name: stop that export",
				    m->v.name);
	if (status->shards.n != m->v.nshards)
		return cluster_fail(
			m->cl, -XBD_ESTALE,
			"the export still serves the previous size of volume %s: restart it first",
			m->v.name);
	return 0;
}

static int ask_export(const struct move *m, struct daemon_status **out)
{
	json_t *reply;
	int err = move_export_call(m, json_pack("{s:s}", "cmd", "status"), &reply);

	if (m->remote ? err == -ETIME : err == -ENOENT || err == -ECONNREFUSED)
		return 0;
	if (err)
		return err;
	*out = status_decode(reply);
	if (!*out)
		return cluster_fail(m->cl, -ENOMEM, "out of memory");
	err = (*out)->dead ? 0 : check_export(m, *out);
	if (err || (*out)->dead) {
		status_free(*out);
		*out = NULL;
	}
	return err;
}

/* An export that serves clients; else one for maintenance. */
int move_export_find(struct move *m, struct daemon_status **out)
{
	static const char *const kinds[] = {"export", "maintenance"};
	int err = 0;

	*out = NULL;
	for (unsigned i = 0; i < (m->remote ? 1 : 2) && !*out && !err; i++) {
		m->kind = kinds[i];
		err = ask_export(m, out);
	}
	if (*out)
		m->export_pid = (*out)->pid;
	return err;
}

int move_export_locate(struct move *m, struct daemon_status **out)
{
	int err = move_export_find(m, out);

	m->remote = !err && !*out && move_is_remote(m->cl, m->nodes, &m->v);
	return m->remote ? move_export_find(m, out) : err;
}

uint8_t move_export_slots(const struct daemon_status *status, uint32_t index, uint8_t *left)
{
	uint8_t mask = 0;

	*left = 0;
	for (unsigned slot = 0; slot < XBD_SLOTS; slot++) {
		const struct replica_status *r = status_replica(status, index, slot);

		mask |= (uint8_t)((r->state != CO_REPLICA_NONE) << slot);
		*left |= (uint8_t)((r->state == CO_REPLICA_LEFT) << slot);
	}
	return mask;
}

static int send_batch(const struct move *m, const char *cmd, json_t *shards)
{
	json_t *req = json_pack("{s:s, s:O}", "cmd", cmd, "shards", shards);
	struct cluster *cl = m->cl;
	int err;

	if (!m->to)
		return move_export_call(m, req, NULL);
	json_object_set_new(req, "node",
			    json_pack("{s:s, s:s, s:s}", "name", m->to->name, "addr", m->to->addr,
				      "store", UUID_TEXT(&m->to->store)));
	/* Once per export, not per move: another command may have changed the limit since. */
	if (cl->limited_pid != m->export_pid || !uuid_equal(&cl->limited_volume, &m->v.uuid))
		json_object_set_new(req, "limit",
				    json_integer((json_int_t)cl->conf->export.move_rate));
	err = move_export_call(m, req, NULL);
	if (!err) {
		cl->limited_volume = m->v.uuid;
		cl->limited_pid = m->export_pid;
	}
	return err;
}

int move_export_limit(struct move *m)
{
	json_t *none = json_array();
	int err = send_batch(m, "move", none);

	json_decref(none);
	return err;
}

int move_export_set_replicas(struct move *m, json_t *shards)
{
	int err = send_batch(m, "set_replicas", shards);

	if (err == -EPROTO && !json_array_size(shards))
		cluster_fail(
			m->cl, err,
			"the export of volume %s cannot change the number of replicas: upgrade and "
			"restart it, then repeat the command",
			m->v.name);
	json_decref(shards);
	return err;
}

int move_export_pause(const struct move *m)
{
	return move_export_call(m, json_pack("{s:s}", "cmd", "pause_moves"), NULL);
}

int move_export_cancel(const struct move *m, json_t *shards)
{
	return move_export_call(m, json_pack("{s:s, s:o}", "cmd", "cancel_moves", "shards", shards),
				NULL);
}

bool move_slots(const struct move *m, uint32_t index, uint8_t *from, uint8_t *to)
{
	if (!m->replaced || !m->replaced[index])
		return meta_move_slots(&m->v.shards[index], m->from->name, m->to->name, from, to);
	*from = *to = (uint8_t)(m->replaced[index] - 1);
	return true;
}

int move_export_tell(struct move *m)
{
	json_t *shards = json_array();
	uint8_t from, to;
	int err = 0;

	for (uint32_t i = 0; i < m->v.nshards && !err; i++) {
		if (!move_slots(m, i, &from, &to))
			continue;
		json_array_append_new(shards, json_pack("[i,i,i]", (int)i, from, to));
		if (m->remote || json_array_size(shards) < BATCH_SHARDS)
			continue;
		err = send_batch(m, "move", shards);
		json_array_clear(shards);
	}
	if (!err && json_array_size(shards))
		err = send_batch(m, "move", shards);
	json_decref(shards);
	return err;
}

/* Has the replica in slot `old` gone, and does the one in `new` count? Only an export that serves,
 * and so has the nodes' leases, knows: another host may have taken over and moved replicas since.
 */
static bool has_moved(const struct shard_status *shard, enum co_replica_condition old,
		      enum co_replica_condition new)
{
	return shard->phase == CO_SERVING &&
	       (new == CO_REPLICA_SYNCED || new == CO_REPLICA_LAGGING) &&
	       (old == CO_REPLICA_NONE || old == CO_REPLICA_LEFT);
}

uint32_t move_export_behind(const struct daemon_status *status, uint64_t *regions,
			    uint64_t *repaired)
{
	uint32_t behind = 0;

	*regions = 0;
	*repaired = (uint64_t)status->moves.repaired;
	if (!status->serving)
		return UINT32_MAX;
	FOR_EACH (shard, status->shards)
		FOR_EACH (r, shard->replicas)
			if (r->state == CO_REPLICA_LEARNER || r->state == CO_REPLICA_LAGGING) {
				behind++;
				*regions += (uint64_t)r->lag_regions;
			}
	return behind;
}

void move_export_progress(const struct move *m, const struct daemon_status *status,
			  struct move_progress *out)
{
	uint8_t from, to;

	*out = (struct move_progress){.bytes = (uint64_t)status->moves.bytes};
	for (uint32_t i = 0; i < m->v.nshards && i < status->shards.n; i++) {
		const struct replica_status *target;
		enum co_replica_condition old;

		if (!move_slots(m, i, &from, &to))
			continue;
		target = status_replica(status, i, to);
		old = from == to ? CO_REPLICA_NONE : status_replica(status, i, from)->state;
		if (strcmp(target->node, m->to->name))
			continue; /* the export has not heard of it yet */
		if (has_moved(&status->shards.at[i], old, target->state)) {
			out->moved++;
			out->left += old != CO_REPLICA_NONE;
			continue;
		}
		out->regions += (uint64_t)target->lag_regions;
		if (target->state == CO_REPLICA_DOWN)
			out->trouble = "does not respond";
		else if (target->state == CO_REPLICA_FULL)
			out->trouble = "is full";
	}
}
