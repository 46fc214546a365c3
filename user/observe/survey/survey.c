/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/survey/survey.h"

#include <errno.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/guard.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "control/query/awaited.h"
#include "control/commit/events.h"
#include "control/query/cuts.h"
#include "control/query/daemons.h"
#include "control/query/identity.h"
#include "control/query/look_up.h"
#include "control/query/lost.h"
#include "control/query/take_over.h"
#include "control/text.h"
#include "engine/health/relay.h"
#include "sys/keys/keys.h"

int survey_query_nodes(struct survey *s)
{
	char why[CONF_WHY_MAX];
	struct xbd_keyring keys;
	int err = cluster_open(s->cl, false);

	if (!err)
		err = nodes_load(s->cl, &s->nodes);
	if (!err)
		err = nodes_ask(s->cl, &s->nodes);
	if (!err)
		err = host_views_load(s->cl, &s->roster, &s->hosts);
	if (err)
		return err;
	s->no_key = s->nodes.n && keys_load(s->cl->conf->key_file, &keys, why, sizeof(why));
	if (s->no_key)
		FINDINGS_ADD(survey_about_host(s), KEY_UNREADABLE, .reason = why);
	identity_find_clones(s->cl, &s->nodes);
	return 0;
}

/* Even an idle owner would have contacted this store meanwhile. */
static bool misses_owner(const struct copy *copy, const struct volume_view *view)
{
	return view->owned && copy->here && copy->held && !copy->owned && !copy->closed &&
	       copy->quiet_ms >= COPIES_REST_MS;
}

/* A replica that responds holds the acknowledged writes. */
static bool has_data(const struct copies *c, uint32_t shard)
{
	const struct xbd_record *rec = &c->record[shard];

	META_MEMBERS (&c->v->shards[shard], k) {
		const struct copy *copy = &c->of[shard][k];
		/* An owner creates a blank shard on a new disk, which joins and is not synced. */
		bool counts = rec->n ? rec->d_mask >> k & 1 && !copy->is_joining
				     : copy->synced || !copy->is_joining;

		if (copy->here && copy->held && counts)
			return true;
	}
	return false;
}

static struct replica_count count_shard(const struct copies *c, uint32_t shard,
					const struct volume_view *view)
{
	const struct meta_shard *s = &c->v->shards[shard];
	const struct copy *witness = &c->of[shard][XBD_SLOT_WITNESS];
	unsigned voting = 0;
	uint8_t voters;
	struct replica_count n = {.votes = copies_find_voters(c, shard, &voters)};

	for (unsigned k = 0; k < XBD_SLOTS; k++)
		voting += (voters >> k & 1) && c->of[shard][k].here;
	META_MEMBERS (s, k) {
		const struct copy *copy = &c->of[shard][k];

		if (copies_find_idle(c, shard) >> k & 1)
			continue;
		n.wanted++;
		n.up += copy->here && !misses_owner(copy, view);
		n.complete += copy->here && copy->held && !copies_lacks(c, shard, k);
	}
	n.wanted += witness->here && !witness->held; /* it has yet to join */
	n.room = n.wanted; /* check_space() reports those that have none */
	n.up += witness->here && !misses_owner(witness, view);
	n.served = voting > n.votes / 2 && !copies_are_superseded(c, shard) &&
		   !copies_are_damaged(c, shard);
	return n;
}

static void view_copies(const struct survey *s, const struct copies *c, struct volume_view *view)
{
	view->owned = copies_are_owned(c);
	if (view->owned)
		snprintf(view->owner, sizeof(view->owner), "%s", c->owner);
	for (uint32_t i = 0; i < c->v->nshards; i++) {
		struct replica_count n = count_shard(c, i, view);

		view->lacks_data |= n.served && !has_data(c, i);
		n.served &= has_data(c, i);
		view->health = health_worse(view->health, health_of_replicas(&n));
		view->complete = n.complete < view->complete ? n.complete : view->complete;
		view->epoch = copies_epoch(c, i) > view->epoch ? copies_epoch(c, i) : view->epoch;
		view->superseded |= copies_are_superseded(c, i);
		META_MEMBERS (&c->v->shards[i], k)
			if (!view->remaining && copies_is_lost(c, i, k))
				view->remaining = c->record[i].n;
	}
	if (awaited_find_node(c)) {
		snprintf(view->awaited, sizeof(view->awaited), "%s", awaited_find_node(c));
		view->health = HEALTH_DOWN;
	}
	view->state = view->health == HEALTH_DOWN ? VOLUME_UNREACHABLE
		      : view->owned		  ? VOLUME_ELSEWHERE
						  : VOLUME_CLOSED;
	/* Nodes that this host cannot query may well form a majority for another. */
	for (size_t i = 0; i < s->nodes.n && view->health == HEALTH_DOWN; i++)
		if (survey_node(s, i).state == NODE_UNKNOWN &&
		    node_count_shards(s->nodes.node[i].name, c->v, 1)) {
			view->state = VOLUME_UNKNOWN;
			view->health = HEALTH_UNKNOWN;
			view->lacks_data = false;
			view->awaited[0] = 0;
		}
}

/* A restore has brought its record back. One that was deleted just now has no record. */
static bool is_deleted_by_stores(struct survey *s, const struct copies *c)
{
	return copies_lack_any_shard(c) &&
	       volume_check_record(s->cl, &s->nodes, c->v->name) == -XBD_ENOTFOUND &&
	       !meta_volume_version(s->cl->meta, c->v->name, &(uint64_t){0});
}

static void check_replicas(struct survey *s, const struct copies *c, const struct volume_view *view,
			   const char *node)
{
	unsigned missing = 0, behind = 0, history = 0, quiet_ms = 0;

	for (uint32_t i = 0; i < c->v->nshards; i++)
		for (uint32_t k = 0; k < XBD_SLOTS; k++) {
			const struct copy *copy = &c->of[i][k];

			if (copies_find_idle(c, i) >> k & 1 ||
			    strcmp(k == XBD_SLOT_WITNESS ? c->v->witness.node
							 : c->v->shards[i].member[k].node,
				   node))
				continue;
			missing += copy->here && !copy->held;
			behind += copy->held && copies_lacks(c, i, k);
			quiet_ms = misses_owner(copy, view) ? copy->quiet_ms : quiet_ms;
			history += copy->lacks_history || copy->has_stray_cuts;
		}
	if (quiet_ms) /* so the owner is not resyncing it */
		FINDINGS_ADD(&s->findings, OWNER_MISSES_NODE, .node = node,
			     .n = NUMBER(quiet_ms / 1000));
	else if (missing && view->owned && /* it may have finished a move that a restore has lost */
		 volume_check_record(s->cl, &s->nodes, c->v->name) == -ERR_METADATA_OUTDATED)
		FINDINGS_ADD(&s->findings, METADATA_OUTDATED, 0);
	else
		diagnose_replicas(&s->findings, view, node, missing, behind > history ? behind : 0,
				  survey_count_lacking(c, node));
	if (history && !missing && behind == history)
		FINDINGS_ADD(&s->findings, SNAPSHOTS_INCOMPLETE, .node = node,
			     .n = NUMBER(history));
}

static void check_space(struct survey *s, const struct copies *c)
{
	const struct meta_volume *v = c->v;
	char names[512];
	uint64_t most = 0;
	size_t at = 0;

	findings_about(&s->findings, "volume", v->name, HEALTH_GOOD);
	for (size_t i = 0; i < s->nodes.n; i++) {
		const struct node_live *live = &s->nodes.live[i];
		const struct meta_node *n = &s->nodes.node[i];
		uint64_t percent =
			live->blocks ? (live->blocks - live->free) * 100 / live->blocks : 0;

		if (!live->here || percent < s->cl->conf->full_percent || n->witness ||
		    !node_count_shards(n->name, v, 1))
			continue;
		most = percent > most ? percent : most;
		if (meta_is_hidden(v))
			FINDINGS_ADD(&s->findings, PARENT_HOLDS_SPACE, .node = n->name,
				     .m = NUMBER(percent));
		else if (copies_kept(c, n->name))
			FINDINGS_ADD(&s->findings, SNAPSHOTS_HOLD_SPACE, .node = n->name,
				     .m = NUMBER(percent),
				     .n = SIZE_TEXT(copies_kept(c, n->name) * XBD_BLOCK_SIZE));
		if (at < sizeof(names))
			at += (size_t)snprintf(names + at, sizeof(names) - at, "%s%s",
					       at ? ", " : "", n->name);
	}
	if (most)
		FINDINGS_ADD(&s->findings, STORE_NEARLY_FULL, .n = NUMBER(most), .other = names);
}

/* After a finding about an owner that is gone. */
static void name_last_owner(struct survey *s, const struct copies *c, struct finding *f)
{
	const char *host = survey_name_owner(s, c->v->name, c->owner);

	if (!f || !*host)
		return;
	snprintf(f->host, sizeof(f->host), "%s", host);
	snprintf(f->cause + strlen(f->cause), sizeof(f->cause) - strlen(f->cause),
		 " (owner: host %s)", host);
}

static void name_owner(const struct survey *s, struct volume_view *view)
{
	const struct host_view *self = view->state == VOLUME_HERE ? survey_find_self(s) : NULL;

	if (self || view->owned)
		snprintf(view->owner_host, sizeof(view->owner_host), "%s",
			 self ? self->name : survey_name_owner(s, view->name, view->owner));
}

static void check_owner(struct survey *s, const struct copies *c, struct volume_view *view)
{
	uint32_t quiet_ms = UINT32_MAX;

	for (const struct copy *copy = c->of[0]; copy < c->of[0] + XBD_SLOTS; copy++)
		if (copy->held && copy->promised == copies_epoch(c, 0) && !copy->unheard)
			quiet_ms = (uint32_t)min_u64(quiet_ms, copy->quiet_ms);
	if (quiet_ms < BLOCKED_MS ||
	    take_over_judge(s->cl, &s->nodes, c, OPENER_OPTIONAL) != -EHOSTDOWN)
		return;
	view->health = HEALTH_DOWN;
	name_last_owner(s, c,
			FINDINGS_ADD(&s->findings, OWNER_UNRESPONSIVE, .n = NUMBER(quiet_ms / 1000),
				     .other = c->v->name));
}

static bool check_damage(struct survey *s, const struct copies *c)
{
	const struct meta_shard *missing = meta_is_hidden(c->v) ? NULL : lost_find_missing(c, NULL);
	char names[LOST_NAMES_MAX];

	if (!missing && !lost_name_damaged(c, names))
		return false;
	findings_about(&s->findings, "volume", c->v->name, HEALTH_GOOD);
	if (missing && lost_name_unreachable(c, missing, names))
		FINDINGS_ADD(&s->findings, SHARD_UNREACHABLE, .n = NUMBER(missing->id),
			     .other = names);
	else if (missing)
		FINDINGS_ADD(&s->findings, SHARD_MISSING, .n = NUMBER(missing->id));
	else
		FINDINGS_ADD(&s->findings, VOLUME_DAMAGED, .other = c->v->name, .reason = names);
	return true;
}

static bool is_reachable(const struct survey *s, const struct copies *c, struct volume_view view)
{
	view_copies(s, c, &view);
	return view.state != VOLUME_UNREACHABLE && view.state != VOLUME_UNKNOWN;
}

/* An export of this host knows more than the nodes do. */
static void add_volume(struct survey *s, const struct copies *c, const struct meta_intents *intents)
{
	const struct meta_volume *v = c->v;
	const struct meta_intent *deletion = meta_intents_find(intents, INTENT_DELETE, &v->uuid);
	const struct meta_intent *silent = meta_intents_find(intents, INTENT_SILENT, &v->uuid);
	const struct meta_intent *label = meta_intents_find(intents, INTENT_LABEL, &v->uuid);
	const struct report *r = reports_find(&s->daemons, "export", v->name);
	struct volume_view view = {
		.size = v->size, .replicas = v->replicas, .complete = v->replicas};

	memcpy(view.name, v->name, sizeof(view.name));
	view.is_reachable = is_reachable(s, c, view);
	if (label && !meta_is_hidden(v))
		text_copy_sanitized(view.label, sizeof(view.label), label->label.text);
	view.used = copies_used_in_all(c) < 0 ? -1 : copies_used_in_all(c) * XBD_BLOCK_SIZE;
	if (c->has_unlisted_book &&
	    volume_check_record(s->cl, &s->nodes, v->name) == -ERR_METADATA_OUTDATED) {
		findings_about(&s->findings, "volume", v->name, HEALTH_GOOD);
		FINDINGS_ADD(&s->findings, METADATA_OUTDATED, 0);
	}
	if (r && r->status && !r->status->dead) {
		diagnose_view_export(&view, r);
		view.damaged = view.health == HEALTH_DOWN && check_damage(s, c);
	} else if (deletion &&
		   (copies_epoch(c, 0) <= deletion->deletion.epoch || copies_lack_any_shard(c))) {
		/* Its replicas are missing on purpose. A volume that was opened since is kept. */
		view_copies(s, c, &view);
		view.health = HEALTH_DEGRADED;
		findings_about(&s->findings, "volume", v->name, HEALTH_GOOD);
		FINDINGS_ADD(&s->findings, VOLUME_DELETING, .other = v->name);
	} else {
		/* Else a dead owner's host has a finding, and the volume is as good as closed. */
		bool needs_owner = !r && !survey_is_offered_elsewhere(s, v, c->owner);

		view_copies(s, c, &view);
		view.damaged = check_damage(s, c);
		diagnose_volume(&s->findings, &view);
		if (view.lacks_data && GUARD(STATUS_SEES_DELETION, is_deleted_by_stores(s, c)))
			FINDINGS_ADD(&s->findings, METADATA_OUTDATED, 0);
		if (meta_is_hidden(v) && !view.damaged)
			survey_deleted(s, c, &view, intents);
		if (c->lost_snapshots && !view.damaged)
			FINDINGS_ADD(&s->findings, SNAPSHOTS_LOST, .n = NUMBER(c->lost_snapshots));
		if (view.state == VOLUME_CLOSED && needs_owner)
			check_owner(s, c, &view);
		if (silent && needs_owner && !meta_is_hidden(v) &&
		    take_over_is_idle(s->cl, &s->nodes, v, silent->silent.epoch)) {
			view.health = HEALTH_DOWN;
			name_last_owner(
				s, c, FINDINGS_ADD(&s->findings, OWNER_NOT_BACK, .other = v->name));
		}
		for (size_t i = 0;
		     i < s->nodes.n && view.health && !view.damaged && !view.lacks_data; i++)
			check_replicas(s, c, &view, s->nodes.node[i].name);
	}
	check_space(s, c);
	name_owner(s, &view);
	s->volumes.at = realloc(s->volumes.at, (s->volumes.n + 1) * sizeof(view));
	XBD_ASSERT(s->volumes.at);
	s->volumes.at[s->volumes.n++] = view;
}

/* volume: NULL = all. */
static void check_locks(struct survey *s, json_t *locks, const char *volume)
{
	char name[XBD_NAME_MAX + 1];
	const struct relay_reader reader = {.hostname = survey_about_host(s)->name,
					    .name = event_name_host(s->cl->conf, name),
					    .run_dir = s->cl->conf->run_dir,
					    .volume = volume};

	diagnose_locks(&s->findings, locks, &reader, &s->volumes);
}

void survey_volume(struct survey *s, const struct meta_volume *v, size_t n)
{
	struct copies *c = calloc(n, sizeof(*c));
	struct meta_intents intents = {0};
	json_t *locks = NULL;

	XBD_ASSERT(c);
	if (survey_query_nodes(s) || copies_ask_all(c, s->cl, &s->nodes, v, n) ||
	    cuts_survey_all(c, n, s->cl, &s->nodes)) {
		FINDINGS_ADD(survey_about_host(s), METADATA_UNAVAILABLE, .reason = s->cl->why);
	} else {
		survey_check(s, cluster_list_intents(s->cl, &intents), "pending operations");
		survey_check(s, claims_load(s->cl, &locks), "the exports of other hosts");
		add_volume(s, c, &intents);
		survey_mirrors(s, v, c, 1);
		survey_books(s, c, 1);
		survey_check_nodes(s, v, false);
		survey_bases(s, c, n);
		check_locks(s, locks, v->name);
		diagnose_exited_exports(&s->findings, &s->volumes);
		survey_name_nodes(s, v);
	}
	json_decref(locks);
	for (size_t i = 0; i < n; i++)
		copies_free(&c[i]);
	free(c);
	free(intents.at);
}

void survey_check_nodes(struct survey *s, const struct meta_volume *v, bool all)
{
	for (size_t i = 0; i < s->nodes.n; i++) {
		struct node_view n = survey_node(s, i);
		enum health impact = HEALTH_GOOD;

		for (size_t k = 0; k < s->volumes.n; k++)
			if (node_count_shards(n.name, &v[k], 1))
				impact = health_worse(impact, s->volumes.at[k].health);
		if (all || node_count_shards(n.name, v, s->volumes.n))
			diagnose_node(&s->findings, &n, impact);
	}
}

static void count_degraded(struct survey *s)
{
	unsigned degraded = 0;

	FOR_EACH (v, s->volumes)
		degraded += v->complete < v->replicas && v->state != VOLUME_UNKNOWN;
	findings_about(&s->notes, "cluster", "volumes", HEALTH_GOOD);
	if (degraded)
		FINDINGS_ADD(&s->notes, VOLUMES_DEGRADED, .n = NUMBER(degraded));
}

void survey_cluster(struct survey *s)
{
	struct balance b = {0};
	struct cluster_view w = {0};
	size_t first = s->findings.n;
	int err;

	survey_begin_etcd(s);
	err = cluster_open(s->cl, false);
	if (err == -ENOENT && !s->server)
		return;
	if (!err)
		err = survey_query_nodes(s);
	w.nodes = s->nodes;
	if (s->nodes.n || (err && s->server))
		diagnose_failed_nodes(&s->findings);
	if (!err)
		err = view_complete(&w, s->cl, 0);
	if (!err)
		err = balance_plan(&b, s->cl, &w, PLACE_APART);
	if (err || balance_check(&b, s->cl))
		FINDINGS_ADD(survey_about_host(s), METADATA_UNAVAILABLE, .reason = s->cl->why);
	for (size_t i = 0; !err && i < w.nvolumes; i++)
		add_volume(s, &w.copies[i], &w.intents);
	survey_etcd(s, err != META_EUNREACHABLE);
	if (!err) {
		survey_mirrors(s, w.volumes, w.copies, w.nvolumes);
		survey_books(s, w.copies, w.nvolumes);
		survey_upkeep(s, &w, &b);
		survey_backups(s, &w);
	}
	if (s->nodes.live)
		survey_check_nodes(s, w.volumes, true);
	if (!err) /* after the nodes: those of a clone are not the cause */
		survey_bases(s, w.copies, w.nvolumes);
	count_degraded(s);
	check_locks(s, w.claims, NULL);
	for (size_t i = first; i < s->findings.n; i++)
		s->findings.at[i].is_cluster_wide = strcmp(s->findings.at[i].kind, "host");
	if (!err) {
		survey_clients(s, &w);
		survey_roster(s, &w, &b);
		diagnose_exited_exports(&s->findings, &s->volumes);
		survey_blame_hosts(s, &w);
	}
	balance_free(&b);
	w.nodes = (struct nodes){0}; /* they stay with the survey */
	cluster_view_free(&w);
}

enum health survey_health(const struct survey *s)
{
	enum health worst = findings_health(&s->findings);

	FOR_EACH (v, s->volumes)
		worst = health_worse(worst, v->health);
	return worst;
}

void survey_free(struct survey *s)
{
	survey_await_etcd(s);
	meta_close(s->server);
	reports_free(&s->daemons);
	findings_free(&s->findings);
	findings_free(&s->notes);
	nodes_free(&s->nodes);
	mirror_views_free(&s->mirrors);
	json_decref(s->clients);
	json_decref(s->backups);
	host_views_free(&s->hosts);
	cluster_hosts_free(&s->roster);
	free(s->volumes.at);
	free(s->waiting.at);
}
