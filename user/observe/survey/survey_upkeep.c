/* SPDX-License-Identifier: BSD-2-Clause */
/* The part of a survey that is about pending work, the manager and the metadata. */
#include <stdlib.h>

#include "base/minmax.h"
#include "control/query/domains.h"
#include "control/query/revision.h"
#include "ops/manager/manager.h"
#include "ops/snapshot/schedule.h"
#include "observe/survey/survey.h"
#include "control/text.h"
#include "control/meta/move.h"

#define QUOTA_PERCENT 80u

/* What "xbd rebalance" or "xbd node drain" would do. */
static void check_step(struct findings *l, const struct cluster_view *w,
		       const struct balance_step *step)
{
	const struct meta_intent *stall = view_find_stall(w, step->volume, NULL)
						  ?: view_find_stall(w, step->volume, step->to);
	enum finding_code code =
		step->why == PLACE_REASON_APART	  ? FINDING_REPLICAS_COLOCATED
		: step->why == PLACE_REASON_CLASS ? FINDING_REPLICAS_IN_OTHER_CLASS
		: step->why == PLACE_REASON_DRAIN ? FINDING_DRAIN_UNFINISHED
		: step->why == PLACE_REASON_BEGUN || step->why == PLACE_REASON_CANCEL
			? FINDING_MOVE_UNFINISHED
			: FINDING_NONE;

	findings_about(l, "volume", step->volume->name, HEALTH_GOOD);
	if (stall)
		FINDINGS_ADD(l, STEP_STALLED, .reason = stall->stall.why);
	if (step->why == PLACE_REASON_WITNESS)
		FINDINGS_ADD(l, WITNESS_CHANGING, .node = (step->to ?: step->from)->name,
			     .reason = step->to ? "join" : "leave");
	if (code)
		findings_add(l, code,
			     &(struct finding_args){.node = step->from->name,
						    .other = step->to->name,
						    .n = NUMBER(step->shards)});
}

/* Replicas that the planner would separate have a finding of its step. */
static void check_machines(struct findings *notes, const struct cluster_view *w,
			   const struct balance *b, const struct meta_volume *v)
{
	const struct meta_node *first, *second;

	for (uint32_t i = 0; i < b->nsteps; i++)
		if (b->steps[i].volume == v && b->steps[i].why == PLACE_REASON_APART)
			return;
	if (meta_is_hidden(v) || !domains_find_pair(&w->nodes, v, &first, &second))
		return;
	findings_about(notes, "volume", v->name, HEALTH_GOOD);
	findings_add(notes,
		     node_shares_disk(first, second) ? FINDING_REPLICAS_SHARE_DISK
						     : FINDING_REPLICAS_SHARE_MACHINE,
		     &(struct finding_args){.node = first->name, .other = second->name});
}

static void check_count(struct findings *l, const struct copies *c)
{
	const struct meta_volume *v = c->v;
	unsigned shards = 0;

	for (uint32_t i = 0; i < v->nshards; i++) {
		uint8_t adding = copies_find_adding(c, i);
		uint32_t members = 0;

		META_MEMBERS (&v->shards[i], k)
			members += !(v->shards[i].joining >> k & 1);
		shards += members != v->replicas || adding;
	}
	findings_about(l, "volume", v->name, HEALTH_GOOD);
	if (shards)
		FINDINGS_ADD(l, REPLICA_COUNT_CHANGING, .n = NUMBER(shards),
			     .m = NUMBER(v->replicas));
}

static void check_retention(struct findings *l, const struct meta_volume *v,
			    const struct meta_intents *intents)
{
	const struct meta_intent *set = meta_intents_find(intents, INTENT_RETENTION, &v->uuid);

	findings_about(l, "volume", v->name, HEALTH_GOOD);
	FOR_EACH (s, v->schedules)
		if (s->retain == META_RETAIN_ALL ||
		    (set && set->retention.digest != schedule_digest(&v->schedules)))
			FINDINGS_ADD(l, RETENTION_SUSPENDED, .other = SCHEDULE_TEXT(s->every_s));
}

static void check_node(struct survey *s, const struct cluster_view *w, size_t i, uint64_t promised,
		       const struct xbd_uuid *cluster)
{
	const struct meta_intent *unknown = view_node_intent(w, i, INTENT_UNKNOWN);
	const struct xbd_info *info = &w->nodes.live[i].info;
	const struct meta_node *n = &w->nodes.node[i];

	findings_about(&s->findings, "node", n->name, HEALTH_GOOD);
	if (w->nodes.live[i].here && !uuid_zero(cluster) && !uuid_zero(&info->cluster) &&
	    !uuid_equal(&info->cluster, cluster))
		FINDINGS_ADD(&s->findings, STORE_OTHER_CLUSTER, .other = UUID_TEXT(&info->cluster));
	findings_about(&s->notes, "node", n->name, HEALTH_GOOD);
	if (w->seen[i].maintenance)
		FINDINGS_ADD(&s->notes, NODE_IN_MAINTENANCE, .node = n->name);
	else if (n->drained)
		FINDINGS_ADD(&s->notes, NODE_DRAINED, .node = n->name);
	else if (w->seen[i].given_up && w->stores[i].state == PLACE_OUT)
		FINDINGS_ADD(&s->notes, NODE_GIVEN_UP, .node = n->name);
	if (info->flags & XBD_INFO_GROWN)
		FINDINGS_ADD(&s->notes, STORE_CAN_GROW, 0);
	if (unknown)
		FINDINGS_ADD(&s->notes, SHARDS_UNKNOWN, .node = n->name,
			     .n = NUMBER(unknown->unknown.shards));
	if (n->blocks && promised > n->blocks)
		FINDINGS_ADD(&s->notes, STORE_OVERCOMMITTED, .node = n->name,
			     .n = SIZE_TEXT(promised * XBD_BLOCK_SIZE),
			     .m = SIZE_TEXT(n->blocks * XBD_BLOCK_SIZE));
}

static bool is_outdated(struct survey *s, const struct cluster_view *w)
{
	const struct meta_volumes all = {.at = w->volumes, .n = w->nvolumes};
	struct revisions r;

	if (survey_check(s, revisions_query(s->cl, &w->nodes, &r), "the metadata's revision"))
		return false;
	FOR_EACH (v, all)
		if (revision_is_revived(s->cl, &r.ours.at, v, &all))
			return true;
	return r.lost.number;
}

static void check_metadata(struct survey *s, const struct cluster_view *w)
{
	const struct meta_intent *backup = meta_intents_find(&w->intents, INTENT_BACKUP, NULL);
	struct meta_server server;
	unsigned unsaved = 0;

	meta_check_server(s->cl->meta, &server);
	findings_about(&s->findings, "cluster", "metadata", HEALTH_GOOD);
	FOR_EACH (m, s->etcd)
		server.size = max_u64(server.size, m->db_size);
	if (meta_is_remote(s->cl->meta) && !w->nodes.n && !w->nvolumes)
		FINDINGS_ADD(&s->findings, METADATA_EMPTY, .path = s->cl->conf->etcd.prefix);
	if (is_outdated(s, w))
		FINDINGS_ADD(&s->findings, METADATA_OUTDATED, 0);
	if (*server.alarm)
		FINDINGS_ADD(&s->findings, ETCD_ALARM, .reason = server.alarm);
	else if (server.quota && server.size * 100 >= server.quota * QUOTA_PERCENT)
		FINDINGS_ADD(&s->findings, ETCD_NEARLY_FULL, .n = SIZE_TEXT(server.size),
			     .m = SIZE_TEXT(server.quota));
	for (size_t i = 0; i < w->nvolumes; i++)
		unsaved += !backup || w->volumes[i].created > backup->since;
	findings_about(&s->notes, "cluster", "metadata", HEALTH_GOOD);
	if (unsaved && !s->roster.n) /* else the agents are about to make one */
		FINDINGS_ADD(&s->notes, METADATA_NO_BACKUP, .n = NUMBER(unsaved));
}

static void check_manager(struct findings *l, const struct cluster_view *w, const struct balance *b)
{
	findings_about(l, "cluster", "manager", HEALTH_GOOD);
	if (meta_intents_find(&w->intents, INTENT_PAUSE, NULL))
		FINDINGS_ADD(l, MANAGER_PAUSED, 0);
	else if (!manager_find(w) && w->nvolumes)
		FINDINGS_ADD(l, MANAGER_NOT_RUNNING, 0);
	else if (w->outage)
		FINDINGS_ADD(l, CLUSTER_OUTAGE, 0);
	if (b->homeless + b->stuck)
		FINDINGS_ADD(l, REPLICAS_NO_TARGET, .n = NUMBER(b->homeless + b->stuck));
}

void survey_upkeep(struct survey *s, const struct cluster_view *w, const struct balance *b)
{
	uint64_t *promised = domains_count_promised(&w->nodes, w->volumes, w->nvolumes);
	struct meta_cluster cluster = {0};
	int err = meta_cluster_get(s->cl->meta, &cluster);

	if (err != -XBD_ENOTFOUND)
		survey_check(s, cluster_result(s->cl, err), "the cluster's identity");
	s->findings.incomplete |= !promised;
	s->has_upkeep = true;
	s->has_manager = manager_find(w);
	s->is_manager_paused = meta_intents_find(&w->intents, INTENT_PAUSE, NULL);
	for (uint32_t i = 0; i < b->nsteps; i++)
		check_step(&s->findings, w, &b->steps[i]);
	for (size_t i = 0; i < w->nvolumes; i++) {
		check_count(&s->findings, &w->copies[i]);
		check_machines(&s->notes, w, b, &w->volumes[i]);
		check_retention(&s->notes, &w->volumes[i], &w->intents);
	}
	for (size_t i = 0; promised && i < w->nodes.n; i++)
		check_node(s, w, i, promised[i], &cluster.uuid);
	check_manager(&s->notes, w, b);
	check_metadata(s, w);
	free(promised);
}
