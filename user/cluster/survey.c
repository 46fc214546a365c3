/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/survey.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "cluster/ask.h"
#include "cluster/copies.h"
#include "cluster/daemons.h"
#include "cluster/identity.h"
#include "cluster/receiving.h"
#include "cluster/schedule.h"
#include "cluster/text.h"
#include "io/clock.h"
#include "keys/keys.h"

#define RECONNECT_MS 300 /* a busy export retries a node that is down every 200 ms */

/* The results also go into the export's JSON, which commands print. */
static void take_probe(struct peer_status *from, const struct wire_call *call)
{
	json_t *o = from->json;

	from->keys = call->err == -EKEYREJECTED ? call->why : "";
	from->late = call->why == ask_late;
	from->reached = !call->err;
	from->failed = from->reached && (call->info.flags & XBD_INFO_FAILED);
	from->started = from->reached && call->info.alive_ms < YOUNG_MS;
	from->other_store =
		from->reached && *from->store && strcmp(from->store, UUID_TEXT(&call->info.store));
	PROBE_VALUES(STATUS_WRITE)
	from->keys = json_string_value(json_object_get(o, "keys")) ?: ""; /* outlives the call */
}

/* A node that replies to this command has the right keys: something else keeps it from the export.
 */
static void probe_down_nodes(struct cluster *cl, struct daemon_status *s)
{
	struct wire_call calls[WIRE_CALLS_MAX];
	struct peer_status *probed[WIRE_CALLS_MAX];
	struct node_tallies nodes;
	unsigned n = 0;

	status_tally(s, &nodes);
	FOR_EACH (t, nodes)
		FOR_EACH (p, s->nodes) {
			if (n == WIRE_CALLS_MAX || !t->in[CO_REPLICA_DOWN] ||
			    strcmp(p->name, t->node))
				continue;
			calls[n] =
				(struct wire_call){.send.type = XBD_T_INFO, .answer = XBD_T_INFO_R};
			if (!text_addr(p->address, XBD_PORT, &calls[n].addr, NULL, NULL, 0))
				probed[n++] = p;
		}
	if (n)
		ask_quickly(cl, calls, n);
	for (unsigned i = 0; i < n; i++)
		take_probe(probed[i], &calls[i]);
}

static bool misses_working_node(const struct daemon_status *s)
{
	FOR_EACH (p, s->nodes)
		if (p->reached && !p->failed && !p->started)
			return true;
	return false;
}

/* The node may just have returned. Idle exports contact it because of the first query. */
static void query_again(struct survey *s)
{
	bool has_waited = false;

	FOR_EACH (r, s->daemons) {
		struct daemon_status *fresh;

		if (!r->status || !misses_working_node(r->status))
			continue;
		if (!has_waited)
			clock_sleep_ms(RECONNECT_MS);
		has_waited = true;
		if (export_query(s->cl, r->name, &fresh))
			continue;
		status_free(r->status);
		r->status = fresh;
		probe_down_nodes(s->cl, fresh);
	}
}

void survey_daemons(struct survey *s)
{
	FOR_EACH (r, s->daemons)
		if (r->status)
			probe_down_nodes(s->cl, r->status);
	query_again(s);
	diagnose_daemons(&s->findings, &s->daemons);
}

struct findings *survey_about_host(struct survey *s)
{
	(void)gethostname(s->host, sizeof(s->host) - 1);
	findings_about(&s->findings, "host", s->host, HEALTH_GOOD);
	return &s->findings;
}

int survey_query_nodes(struct survey *s)
{
	char why[CONF_WHY_MAX];
	struct xbd_keyring keys;
	int err = cluster_open(s->cl, false);

	if (!err)
		err = nodes_load(s->cl, &s->nodes);
	if (!err)
		err = nodes_ask(s->cl, &s->nodes);
	if (err)
		return err;
	s->no_key = s->nodes.n && keys_load(s->cl->conf->key_file, &keys, why, sizeof(why));
	if (s->no_key)
		FINDINGS_ADD(survey_about_host(s), KEY_UNREADABLE, .reason = why);
	identity_find_clones(s->cl, &s->nodes);
	return 0;
}

struct node_view survey_node(const struct survey *s, size_t i)
{
	const struct meta_node *n = &s->nodes.node[i], *other = NULL;
	const struct node_live *live = &s->nodes.live[i];
	struct node_view view = {.name = n->name,
				 .address = n->addr,
				 .why = live->why,
				 .rejects_key = !s->no_key && live->err == -EKEYREJECTED,
				 .witness = n->witness,
				 .clone_at = live->clone_at};

	view.state = s->no_key || view.rejects_key ? NODE_UNKNOWN : NODE_NO_ANSWER;
	if (live->answers) {
		view.state = node_state_of(&live->info, &n->store);
		view.hung = live->info.flags & XBD_INFO_HUNG;
		other = nodes_find_store(&s->nodes, n, &live->info.store);
	}
	view.store_of = other ? other->name : NULL;
	return view;
}

static struct replica_count count_shard(const struct copies *c, uint32_t shard)
{
	const struct meta_shard *s = &c->v->shards[shard];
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
		n.up += copy->here;
		n.complete +=
			copy->here && (copy->held || !copy->says) && !copies_lacks(c, shard, k);
	}
	n.room = n.wanted; /* check_space() reports those that have none */
	n.up += c->of[shard][XBD_SLOT_WITNESS].here;
	n.served = voting > n.votes / 2 && !copies_are_superseded(c, shard);
	return n;
}

static void view_copies(const struct survey *s, const struct copies *c, struct volume_view *view)
{
	view->owned = copies_are_owned(c);
	if (view->owned)
		snprintf(view->owner, sizeof(view->owner), "%s", c->owner);
	for (uint32_t i = 0; i < c->v->nshards; i++) {
		struct replica_count n = count_shard(c, i);

		view->health = health_worse(view->health, health_of_replicas(&n));
		view->complete = n.complete < view->complete ? n.complete : view->complete;
		view->epoch = copies_epoch(c, i) > view->epoch ? copies_epoch(c, i) : view->epoch;
		view->superseded |= copies_are_superseded(c, i);
		META_MEMBERS (&c->v->shards[i], k)
			if (!view->remaining && copies_is_lost(c, i, k))
				view->remaining = c->record[i].n;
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
		}
}

static void check_replicas(struct survey *s, const struct copies *c, const struct volume_view *view,
			   const char *node)
{
	unsigned missing = 0, behind = 0, history = 0;

	for (uint32_t i = 0; i < c->v->nshards; i++)
		META_MEMBERS (&c->v->shards[i], k) {
			const struct copy *copy = &c->of[i][k];

			if (copies_find_idle(c, i) >> k & 1 ||
			    strcmp(c->v->shards[i].member[k].node, node))
				continue;
			missing += copy->here && copy->says && !copy->held;
			behind += copy->held && copies_lacks(c, i, k);
			history += copy->lacks_history || copy->has_stray_cuts;
		}
	diagnose_replicas(&s->findings, view, node, missing, behind > history ? behind : 0);
	if (history && !missing && behind == history)
		FINDINGS_ADD(&s->findings, SNAPSHOTS_INCOMPLETE, .node = node,
			     .n = NUMBER(history));
}

static void check_schedules(struct survey *s, const struct meta_volume *v)
{
	const struct meta_schedule *late = NULL;
	struct book_blocks book = {0};

	if (v->schedules.n && !meta_is_hidden(v) &&
	    !book_read_snapshots(s->cl, &s->nodes, v, &book))
		late = schedule_find_overdue(v, &book, (uint64_t)time(NULL));
	free(book.at);
	findings_about(&s->findings, "volume", v->name, HEALTH_GOOD);
	if (late)
		FINDINGS_ADD(&s->findings, SCHEDULE_OVERDUE, .other = SCHEDULE_TEXT(late->every_s));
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
		if (copies_kept(c, n->name))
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

/* An export of this host knows more than the nodes do. */
static void check_receive(struct survey *s, const struct meta_volume *v)
{
	struct xbd_book_receive note;

	if (meta_is_hidden(v) || receiving_read(s->cl, &s->nodes, v, &note) || !note.magic)
		return;
	findings_about(&s->findings, "volume", v->name, HEALTH_GOOD);
	FINDINGS_ADD(&s->findings, RECEIVE_UNFINISHED, .reason = note.name, .n = NUMBER(note.done),
		     .other = v->name);
}

static void add_volume(struct survey *s, const struct copies *c, bool deleting)
{
	const struct meta_volume *v = c->v;
	const struct report *r = reports_find(&s->daemons, "export", v->name);
	struct volume_view view = {
		.size = v->size, .replicas = v->replicas, .complete = v->replicas};

	memcpy(view.name, v->name, sizeof(view.name));
	view.used = copies_used_in_all(c) < 0 ? -1 : copies_used_in_all(c) * XBD_BLOCK_SIZE;
	if (r && r->status && !r->status->dead) {
		diagnose_view_export(&view, r);
	} else if (deleting) { /* its replicas are missing on purpose */
		view_copies(s, c, &view);
		view.health = HEALTH_DEGRADED;
		findings_about(&s->findings, "volume", v->name, HEALTH_GOOD);
		FINDINGS_ADD(&s->findings, VOLUME_DELETING, .other = v->name);
	} else {
		view_copies(s, c, &view);
		diagnose_volume(&s->findings, &view);
		if (c->lost_snapshots)
			FINDINGS_ADD(&s->findings, SNAPSHOTS_LOST, .n = NUMBER(c->lost_snapshots));
		for (size_t i = 0; i < s->nodes.n && view.complete < v->replicas; i++)
			check_replicas(s, c, &view, s->nodes.node[i].name);
		if (view.state == VOLUME_CLOSED || (r && report_has_exited(r)))
			check_receive(s, v);
	}
	check_space(s, c);
	check_schedules(s, v);
	s->volumes.at = realloc(s->volumes.at, (s->volumes.n + 1) * sizeof(view));
	XBD_ASSERT(s->volumes.at);
	s->volumes.at[s->volumes.n++] = view;
}

void survey_volume(struct survey *s, const struct meta_volume *v)
{
	struct meta_intents intents;
	struct copies c;

	(void)meta_intents_load(s->cl->meta, &intents);
	if (!copies_ask(&c, s->cl, &s->nodes, v) && !cuts_survey(&c, s->cl, &s->nodes))
		add_volume(s, &c, meta_intents_find(&intents, INTENT_DELETE, &v->uuid));
	copies_free(&c);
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

void survey_cluster(struct survey *s)
{
	struct balance b = {0};
	struct cluster_view w = {0};
	int err = cluster_open(s->cl, false);

	if (err == -ENOENT)
		return;
	if (!err)
		err = survey_query_nodes(s);
	w.nodes = s->nodes;
	if (!err)
		err = view_complete(&w, s->cl, 0);
	if (!err)
		err = balance_plan(&b, s->cl, &w, PLACE_APART);
	if (err || balance_check(&b, s->cl))
		FINDINGS_ADD(survey_about_host(s), METADATA_UNAVAILABLE, .reason = s->cl->why);
	for (size_t i = 0; !err && i < w.nvolumes; i++)
		add_volume(s, &w.copies[i],
			   meta_intents_find(&w.intents, INTENT_DELETE, &w.volumes[i].uuid));
	if (!err)
		survey_upkeep(s, &w, &b);
	if (s->nodes.live)
		survey_check_nodes(s, w.volumes, true);
	if (!err)
		diagnose_exited_exports(&s->findings, &s->volumes);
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
	reports_free(&s->daemons);
	findings_free(&s->findings);
	findings_free(&s->notes);
	nodes_free(&s->nodes);
	free(s->volumes.at);
}
