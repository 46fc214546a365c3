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

/* Takes the request's reference. answer: NULL = of no interest. */
static int call_export(const struct move *m, json_t *req, json_t **answer)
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
static int check_export(const struct move *m, const json_t *status)
{
	const json_t *volume = json_object_get(status, "volume");

	if (strcmp(daemon_text(volume, "uuid"), UUID_TEXT(&m->v.uuid)))
		return cluster_fail(m->cl, -XBD_ESTALE,
				    "the running export of %s serves a deleted volume of the same "
				    "name: stop that export",
				    m->v.name);
	if (json_array_size(json_object_get(status, "shards")) != m->v.nshards)
		return cluster_fail(
			m->cl, -XBD_ESTALE,
			"the export still serves the previous size of volume %s: restart it first",
			m->v.name);
	return 0;
}

static int ask_export(const struct move *m, json_t **out)
{
	int err = call_export(m, json_pack("{s:s}", "cmd", "status"), out);

	if (m->remote ? err == -ETIME : err == -ENOENT || err == -ECONNREFUSED)
		return 0;
	if (err)
		return err;
	err = daemon_true(*out, "dead") ? 0 : check_export(m, *out);
	if (err || daemon_true(*out, "dead")) {
		json_decref(*out);
		*out = NULL;
	}
	return err;
}

/* An export that serves clients; else one for maintenance. */
int move_export_find(struct move *m, json_t **out)
{
	static const char *const kinds[] = {"export", "maintenance"};
	int err = 0;

	*out = NULL;
	for (unsigned i = 0; i < (m->remote ? 1 : 2) && !*out && !err; i++) {
		m->kind = kinds[i];
		err = ask_export(m, out);
	}
	if (*out)
		m->export_pid = daemon_number(*out, "pid");
	return err;
}

static const json_t *replicas_of(const json_t *status, uint32_t index)
{
	return json_object_get(json_array_get(json_object_get(status, "shards"), index),
			       "replicas");
}

uint8_t move_export_slots(const json_t *status, uint32_t index, const char *node, bool *leaves)
{
	const json_t *r;
	uint8_t mask = 0;
	size_t i;

	json_array_foreach(replicas_of(status, index), i, r)
	{
		mask |= (uint8_t)(1u << daemon_number(r, "slot"));
		if (!strcmp(daemon_text(r, "node"), node) &&
		    !strcmp(daemon_text(r, "state"), "left"))
			*leaves = true;
	}
	return mask;
}

static int send_batch(const struct move *m, json_t *shards)
{
	json_t *req = json_pack("{s:s, s:{s:s, s:s, s:s}, s:O}", "cmd", "move", "node", "name",
				m->to->name, "addr", m->to->addr, "store", UUID_TEXT(&m->to->store),
				"shards", shards);

	/* Once per export, not per move: another command may have changed the limit since. */
	if (m->cl->limited_pid != m->export_pid || !uuid_equal(&m->cl->limited_volume, &m->v.uuid))
		json_object_set_new(req, "limit",
				    json_integer((json_int_t)m->cl->conf->export.move_rate));
	return call_export(m, req, NULL);
}

int move_export_pause(const struct move *m)
{
	return call_export(m, json_pack("{s:s}", "cmd", "pause_moves"), NULL);
}

int move_export_cancel(const struct move *m, json_t *shards)
{
	return call_export(m, json_pack("{s:s, s:o}", "cmd", "cancel_moves", "shards", shards),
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
		err = send_batch(m, shards);
		json_array_clear(shards);
	}
	if (!err && json_array_size(shards))
		err = send_batch(m, shards);
	json_decref(shards);
	if (!err) {
		m->cl->limited_volume = m->v.uuid;
		m->cl->limited_pid = m->export_pid;
	}
	return err;
}

static const json_t *replica_at(const json_t *status, uint32_t index, uint8_t slot)
{
	const json_t *r;
	size_t i;

	json_array_foreach(replicas_of(status, index), i, r)
	{
		if (daemon_number(r, "slot") == slot)
			return r;
	}
	return NULL;
}

const char *move_export_state(const json_t *status, uint32_t index, uint8_t slot)
{
	return daemon_text(replica_at(status, index, slot), "state");
}

const char *move_export_node(const json_t *status, uint32_t index, uint8_t slot)
{
	return daemon_text(replica_at(status, index, slot), "node");
}

/* Has the replica in slot `old` gone, and does the one in `new` count? Only an export that serves,
 * and so has the nodes' leases, knows: another host may have taken over and moved replicas since.
 */
static bool has_moved(const json_t *shard, const json_t *old, const json_t *new)
{
	const char *state = daemon_text(new, "state");

	return !strcmp(daemon_text(shard, "phase"), "serving") &&
	       (!strcmp(state, "synced") || !strcmp(state, "lagging")) &&
	       (!old || !strcmp(daemon_text(old, "state"), "left"));
}

uint32_t move_export_behind(const json_t *status, uint64_t *regions, uint64_t *repaired)
{
	const json_t *shard, *r;
	uint32_t behind = 0;
	size_t i, k;

	*regions = 0;
	*repaired = (uint64_t)daemon_number(json_object_get(status, "moves"), "repaired");
	if (!daemon_true(status, "serving"))
		return UINT32_MAX;
	json_array_foreach(json_object_get(status, "shards"), i, shard)
	{
		json_array_foreach(json_object_get(shard, "replicas"), k, r)
		{
			const char *state = daemon_text(r, "state");

			if (strcmp(state, "learner") && strcmp(state, "lagging"))
				continue;
			behind++;
			*regions += (uint64_t)daemon_number(r, "lag_regions");
		}
	}
	return behind;
}

void move_export_progress(const struct move *m, const json_t *status, struct move_progress *out)
{
	uint8_t from, to;

	*out = (struct move_progress){
		.bytes = (uint64_t)daemon_number(json_object_get(status, "moves"), "bytes")};
	for (uint32_t i = 0; i < m->v.nshards; i++) {
		const json_t *old, *new;

		if (!move_slots(m, i, &from, &to))
			continue;
		new = replica_at(status, i, to);
		old = from == to ? NULL : replica_at(status, i, from);
		if (strcmp(daemon_text(new, "node"), m->to->name))
			new = NULL; /* the export has not heard of it yet */
		if (has_moved(json_array_get(json_object_get(status, "shards"), i), old, new)) {
			out->moved++;
			out->left += old != NULL;
			continue;
		}
		out->regions += (uint64_t)daemon_number(new, "lag_regions");
		if (!strcmp(daemon_text(new, "state"), "down"))
			out->trouble = "does not respond";
		else if (!strcmp(daemon_text(new, "state"), "full"))
			out->trouble = "is full";
	}
}
