/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/survey.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "cluster/ask.h"
#include "cluster/balance.h"
#include "cluster/copies.h"
#include "cluster/identity.h"
#include "cluster/text.h"
#include "keys/keys.h"

#define PROBE_MS 400u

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
		ask_run(cl, calls, n, PROBE_MS);
	for (unsigned i = 0; i < n; i++)
		take_probe(probed[i], &calls[i]);
}

void survey_daemons(struct survey *s)
{
	FOR_EACH (r, s->daemons)
		if (r->status)
			probe_down_nodes(s->cl, r->status);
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

		if (s->joining >> k & 1)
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
	unsigned missing = 0, behind = 0;

	for (uint32_t i = 0; i < c->v->nshards; i++)
		META_MEMBERS (&c->v->shards[i], k) {
			const struct copy *copy = &c->of[i][k];

			if (c->v->shards[i].joining >> k & 1 ||
			    strcmp(c->v->shards[i].member[k].node, node))
				continue;
			missing += copy->here && copy->says && !copy->held;
			behind += copy->held && copies_lacks(c, i, k);
		}
	diagnose_replicas(&s->findings, view, node, missing, behind);
}

static void check_space(struct survey *s, const struct meta_volume *v)
{
	char names[512];
	uint64_t most = 0;
	size_t at = 0;

	for (size_t i = 0; i < s->nodes.n; i++) {
		const struct node_live *live = &s->nodes.live[i];
		const struct meta_node *n = &s->nodes.node[i];
		uint64_t percent =
			live->blocks ? (live->blocks - live->free) * 100 / live->blocks : 0;

		if (!live->here || percent < s->cl->conf->full_percent || n->witness ||
		    !node_count_shards(n->name, v, 1))
			continue;
		most = percent > most ? percent : most;
		if (at < sizeof(names))
			at += (size_t)snprintf(names + at, sizeof(names) - at, "%s%s",
					       at ? ", " : "", n->name);
	}
	findings_about(&s->findings, "volume", v->name, HEALTH_GOOD);
	if (most)
		FINDINGS_ADD(&s->findings, STORE_NEARLY_FULL, .n = NUMBER(most), .other = names);
}

/* An export of this host knows more than the nodes do. */
void survey_volume(struct survey *s, const struct meta_volume *v)
{
	const struct report *r = reports_find(&s->daemons, "export", v->name);
	struct volume_view view = {
		.size = v->size, .replicas = v->replicas, .complete = v->replicas};
	struct copies copies = {0};

	memcpy(view.name, v->name, sizeof(view.name));
	if (r && r->status && !r->status->dead) {
		diagnose_view_export(&view, r);
	} else if (copies_ask(&copies, s->cl, &s->nodes, v)) {
		view.state = VOLUME_UNKNOWN;
		view.health = HEALTH_UNKNOWN;
	} else {
		view_copies(s, &copies, &view);
		diagnose_volume(&s->findings, &view);
		for (size_t i = 0; i < s->nodes.n; i++)
			check_replicas(s, &copies, &view, s->nodes.node[i].name);
	}
	copies_free(&copies);
	check_space(s, v);
	s->volumes.at = realloc(s->volumes.at, (s->volumes.n + 1) * sizeof(view));
	XBD_ASSERT(s->volumes.at);
	s->volumes.at[s->volumes.n++] = view;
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

/* What "xbd rebalance" or "xbd node drain" would do. */
static void check_step(struct findings *l, const struct balance_step *step)
{
	enum finding_code code = !strcmp(step->why, "apart")   ? FINDING_REPLICAS_COLOCATED
				 : !strcmp(step->why, "drain") ? FINDING_DRAIN_UNFINISHED
				 : !strcmp(step->why, "begun") ? FINDING_MOVE_UNFINISHED
							       : FINDING_NONE;

	findings_about(l, "volume", step->volume->name, HEALTH_GOOD);
	if (code)
		findings_add(l, code,
			     &(struct finding_args){.node = step->from->name,
						    .other = step->to->name,
						    .n = NUMBER(step->shards)});
}

void survey_cluster(struct survey *s)
{
	struct balance b = {0};
	int err = cluster_open(s->cl, false);

	if (err == -ENOENT)
		return;
	if (!err)
		err = survey_query_nodes(s);
	if (!err)
		err = balance_plan(&b, s->cl, &s->nodes, 0);
	if (err)
		FINDINGS_ADD(survey_about_host(s), METADATA_UNAVAILABLE, .reason = s->cl->why);
	for (size_t i = 0; i < b.nvolumes; i++)
		survey_volume(s, &b.volumes[i]);
	for (uint32_t i = 0; !err && i < b.nsteps; i++)
		check_step(&s->findings, &b.steps[i]);
	if (s->nodes.live)
		survey_check_nodes(s, b.volumes, true);
	if (!err)
		diagnose_exited_exports(&s->findings, &s->volumes);
	balance_free(&b);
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
	nodes_free(&s->nodes);
	free(s->volumes.at);
}
