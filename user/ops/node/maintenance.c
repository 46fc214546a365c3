/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/guard.h"
#include "ops/node/node.h"

#include <time.h>

#include "control/commit/commit.h"
#include "control/meta/etcd_members.h"
#include "control/query/awaited.h"
#include "control/query/bases.h"
#include "control/query/view.h"
#include "engine/core/record.h"
#include "ops/owner.h"

#define MEMBERS_MS 2000u

static bool is_away(const struct cluster_view *w, size_t node)
{
	return w->seen[node].maintenance || w->seen[node].sign == PLACE_HUNG;
}

/* Slots of a shard on nodes that are in maintenance, and on those that are about to be. */
static void find_slots(const struct cluster_view *w, const struct meta_volume *v, uint32_t index,
		       uint32_t host, uint8_t *away, uint8_t *going)
{
	*away = *going = 0;
	for (uint32_t k = 0; k < XBD_SLOTS; k++) {
		const struct meta_node *n = nodes_find(&w->nodes, node_in(v, index, k));
		size_t i = n ? (size_t)(n - w->nodes.node) : 0;

		*away |= (uint8_t)((n && GUARD(MAINTENANCE_COUNTS_AWAY, is_away(w, i))) << k);
		*going |= (uint8_t)((n && w->stores[i].host == host) << k);
	}
}

/* Only the export knows which replicas lag; status may be NULL. */
static bool is_synced(const struct copies *c, const struct daemon_status *status, uint32_t index,
		      uint8_t slot)
{
	return !copies_lacks(c, index, slot) &&
	       (!status || status_replica(status, index, slot)->state == CO_REPLICA_SYNCED);
}

static bool needs_resync(const struct copies *c, const struct daemon_status *status, uint32_t index)
{
	uint8_t voters;

	(void)copies_find_voters(c, index, &voters);
	for (uint8_t k = 0; k < XBD_REPLICAS_MAX; k++)
		if (voters >> k & 1 && c->of[index][k].here && !is_synced(c, status, index, k))
			return true;
	return false;
}

static bool can_serve(const struct copies *c, const struct daemon_status *status, uint32_t index,
		      uint8_t without)
{
	uint8_t voters;
	unsigned votes = copies_find_voters(c, index, &voters), here = 0, complete = 0;
	struct xbd_record rec = c->record[index];

	if (!rec.n)
		meta_shard_record(c->v, index, &rec);
	for (uint8_t k = 0; k < XBD_SLOTS; k++) {
		if (!((voters & ~without) >> k & 1) || !c->of[index][k].here)
			continue;
		here++;
		complete += k != XBD_SLOT_WITNESS && is_synced(c, status, index, k);
	}
	return here > votes / 2 && complete >= rec_least_acks(&rec);
}

static bool would_stop(struct cluster *cl, const struct cluster_view *w, const struct copies *c,
		       uint32_t host, json_t *lagging)
{
	struct daemon_status *status = NULL;
	bool asked = !copies_are_owned(c), stops = false, lags = false;

	for (uint32_t i = 0; i < c->v->nshards; i++) {
		uint8_t away, going;

		find_slots(w, c->v, i, host, &away, &going);
		if (!going)
			continue;
		if (!asked)
			(void)owner_find(&(struct owner){cl, &w->nodes}, c->v, &status);
		asked = true;
		lags |= needs_resync(c, status, i);
		stops |= GUARD(MAINTENANCE_SPARES_IO, !can_serve(c, status, i, away | going));
	}
	if (lags)
		json_array_append_new(lagging, json_string(c->v->name));
	status_free(status);
	return stops;
}

/* 1 = an opening would wait for a node of the machine, as others have crashed; 0, or an error. */
static int would_wait(struct cluster *cl, const struct cluster_view *w, const struct meta_volume *v,
		      uint32_t host)
{
	AUTO(copies) c = {0};
	int res = 0;

	for (uint32_t i = 0; !res && i < v->nshards; i++) {
		uint8_t away, going;

		find_slots(w, v, i, host, &away, &going);
		if (!going)
			continue;
		if (!c.of && (res = copies_ask(&c, cl, &w->nodes, v)
					    ?: copies_ask_records(&c, cl, &w->nodes)))
			break;
		FOR_BITS (k, away | going)
			c.of[i][k] = (struct copy){0};
		res = awaited_find_slots(&c, i) != 0;
	}
	return res;
}

/* Clones also stop with the last replica of a base, and then so does the volume of that base. */
static int list_stopped(struct cluster *cl, const struct cluster_view *w, uint32_t host,
			struct maintenance *m)
{
	struct nodes left = {w->nodes.node, w->nodes.n, calloc(w->nodes.n, sizeof(*left.live))};
	AUTO(bases) bases = {cl, &left};
	json_t *list = m->stopped;
	size_t clones;
	int err = 0;

	if (!left.live)
		return cluster_fail_memory(cl);
	for (size_t i = 0; i < left.n; i++)
		left.live[i].answers = node_works(&w->nodes.live[i]) && !is_away(w, i) &&
				       w->stores[i].host != host;
	for (size_t i = 0; !err && i < w->nvolumes; i++) {
		int res = would_stop(cl, w, &w->copies[i], host, m->lagging);

		if (!res && !m->is_restart) {
			res = GUARD(MAINTENANCE_SPARES_OPENINGS,
				    would_wait(cl, w, &w->volumes[i], host));
			m->follows_crash |= res > 0;
		}
		if (res < 0)
			err = res;
		else if (res)
			json_array_append_new(list, json_string(w->volumes[i].name));
		else if (meta_is_clone(&w->volumes[i]))
			(void)bases_add(&bases, &w->volumes[i], NULL);
	}
	clones = !err && json_array_size(list) ? bases.n : 0;
	if (clones)
		err = bases_resolve(&bases, w->volumes, w->nvolumes);
	for (size_t i = 0; !err && i < clones; i++)
		if (bases_judge(bases.at[i]) == SNAPSHOT_UNAVAILABLE)
			json_array_append_new(list, json_string(bases.at[i]->v->name));
	free(left.live);
	return err;
}

static int check_etcd(struct cluster *cl, const struct cluster_view *w, uint32_t host,
		      struct maintenance *m)
{
	uint32_t going = 0, away = 0;
	struct etcd_members all;
	int err = meta_list_members(cl->meta, MEMBERS_MS, &all);
	bool *hosts;

	if (GUARD(MAINTENANCE_KNOWS_ETCD, err && !m->force))
		return cluster_fail(cl, err,
				    "cannot check etcd's quorum: %s; retry, or use --force",
				    meta_why(cl->meta));
	hosts = calloc(w->nodes.n, sizeof(*hosts));
	if (!hosts)
		return cluster_fail_memory(cl);
	for (size_t k = 0; k < all.n; k++) {
		etcd_member_find_nodes(&all.at[k], w->nodes.node, w->nodes.n, hosts);
		for (size_t i = 0; i < w->nodes.n; i++) {
			going |= (uint32_t)(hosts[i] && w->stores[i].host == host) << k;
			away |= (uint32_t)(hosts[i] && w->seen[i].maintenance) << k;
		}
		if (going >> k & 1)
			json_array_append_new(m->members,
					      json_string(etcd_member_name(&all.at[k])));
	}
	m->ends_quorum = GUARD(MAINTENANCE_SPARES_ETCD, !etcd_can_spare(&all, going, away));
	free(hosts);
	return 0;
}

static int record_node(struct cluster *cl, const struct meta_node *n, bool end)
{
	struct meta_intent i = meta_intent_make(INTENT_MAINTENANCE, &n->store, n->name);

	i.since = (uint64_t)time(NULL);
	return end ? intent_remove(cl, i.kind, &i.uuid) : intent_store(cl, &i);
}

static int change_machine(struct cluster *cl, const struct cluster_view *w, struct maintenance *m)
{
	const struct meta_node *named = nodes_find(&w->nodes, m->node);
	uint32_t host;
	bool records;
	int err = 0;

	for (size_t i = 0; !named && i < w->nodes.n; i++)
		if (*m->node && !strcmp(w->nodes.node[i].host, m->node))
			named = &w->nodes.node[i];
	if (!named)
		return cluster_fail(cl, -XBD_ENOTFOUND,
				    "no node \"%s\", and no such host; see \"xbd node list\"",
				    m->node);
	host = w->stores[named - w->nodes.node].host;
	if (!m->end)
		err = list_stopped(cl, w, host, m) ?: check_etcd(cl, w, host, m);
	records = !m->dry_run && (m->force || (!json_array_size(m->stopped) && !m->ends_quorum));
	for (size_t i = 0; i < w->nodes.n && !err; i++) {
		if (w->stores[i].host != host)
			continue;
		json_array_append_new(m->nodes, json_string(w->nodes.node[i].name));
		cl->has_changed |= records && w->seen[i].maintenance == m->end;
		err = records ? record_node(cl, &w->nodes.node[i], m->end) : 0;
	}
	return err;
}

/* Under the plan's claim, so that two machines are not each spared on account of the other. */
int maintenance_change(struct cluster *cl, struct maintenance *m)
{
	struct claim claim = {CLAIM_PLAN};
	AUTO(cluster_view) w = {0};
	int err = m->dry_run ? 0 : GUARD(MAINTENANCE_LOCK, claim_plan(cl, &claim));

	m->nodes = json_array();
	m->stopped = json_array();
	m->lagging = json_array();
	m->members = json_array();
	err = err ?: view_load(&w, cl, 0) ?: change_machine(cl, &w, m);
	claim_release(cl, &claim);
	return err;
}
