/* SPDX-License-Identifier: BSD-2-Clause */
/* What the survey of status promises, compared with what the model does after each loss. */
#include "control/query/domains.h"
#include "observe/survey/survey.h"
#include "world.h"

enum level { BY_HOST, BY_SERVER, BY_RACK, LEVELS };

/* Otherwise status reports a host, an agent, a member or a node as down. */
static bool is_all_well(struct etcd *e, const json_t *roster)
{
	unsigned members = 0;

	FOR_NODES (n)
		if (!node_serves(n, &n->record))
			return false;
	FOR_MACHINES (h) {
		json_auto_t *own = read_roster(h);

		if (!can_connect(h, etcd_leader(e)) || !json_equal(own, roster) ||
		    strcmp(get_text(roster_find(own, "key", h->key), "address"), h->address))
			return false;
		members += etcd_member_of(h) && h->running->etcd == e;
	}
	return members == e->n;
}

/* --- the promise --- */

static json_t *make_report(const struct sim_host *h)
{
	char tags[VOLUMES * VOLUME_TAG_LEN + 1] = "";

	FOR_VOLUMES (v)
		if (h->standbys_running & VOLUME_BIT(v))
			volume_tag(v->name, tags + strlen(tags));
	return json_pack("{s:s, s:o*}", "standbys", tags, "service",
			 h->has_service ? json_true() : NULL);
}

static void take_survey(struct survey *s, json_t *roster)
{
	struct place_store stores[NODES_MAX];

	XBD_ASSERT(!cluster_hosts_parse(roster, &s->roster) && !nodes_load(s->cl, &s->nodes));
	s->nodes.live = calloc(NODES_MAX, sizeof(*s->nodes.live));
	for (size_t i = 0; i < s->nodes.n; i++)
		s->nodes.live[i] =
			(struct node_live){.answers = true, .here = true, .blocks = 9, .free = 9};
	s->volumes.at = calloc(s->volumes.n = VOLUMES, sizeof(*s->volumes.at));
	s->hosts.at = calloc(HOSTS_MAX, sizeof(*s->hosts.at));
	s->hosts.sources = json_array();
	FOR_EACH (h, s->roster) {
		json_t *report = make_report(find_host(h->address));

		json_array_append_new(s->hosts.sources, report);
		s->hosts.at[s->hosts.n++] = (struct host_view){.name = h->name, .report = report};
	}
	domains_fill(&s->nodes, NULL, 0, stores);
	survey_roster(s,
		      &(struct cluster_view){
			      .volumes = world.volume, .nvolumes = VOLUMES, .stores = stores},
		      &(struct balance){0});
}

/* Status asks etcd itself, because the roster follows a change of the members one round later. */
static void survey_members(struct survey *s, const struct etcd *e)
{
	for (unsigned i = 0; i < e->n; i++)
		s->etcd.at[s->etcd.n++] = (struct etcd_member){
			.learner = e->member[i].is_learner, .responds = true, .has_leader = true};
	diagnose_etcd(&s->findings, &s->notes, &s->etcd);
}

static bool is_metadata_healthy(const struct survey *s)
{
	FOR_EACH (f, s->findings)
		if (!strcmp(f->name, "metadata"))
			return false;
	return true;
}

/* --- the losses --- */

/* Every host has a node. "" = it has no rack. */
static const char *name_domain(const json_t *roster, const struct node *n, enum level level)
{
	if (level == BY_RACK)
		return get_text(roster_find(roster, "key", n->host->key), "rack");
	return level == BY_SERVER ? n->server : n->host->key;
}

static size_t count_domains(const json_t *roster, enum level level)
{
	json_auto_t *names = json_object();

	FOR_NODES (n)
		json_object_set(names, name_domain(roster, n, level), json_true());
	return json_object_size(names);
}

static bool has_majority(const struct meta_volume *v)
{
	int balance = 0;

	for (uint32_t k = 0; k < XBD_SLOTS; k++) {
		const struct node *n = find_node(node_in(v, 0, k));

		if (n)
			balance += node_serves(n, &n->record) ? 1 : -1;
	}
	return balance > 0;
}

static bool has_standby(const struct meta_volume *v)
{
	FOR_MACHINES (h)
		if (h->is_up && h->standbys_named & VOLUME_BIT(v) &&
		    (h->has_service || h->standbys_running & VOLUME_BIT(v)))
			return true;
	return false;
}

/* Votes can be protected by three domains, and standbys by two. Only nodes name a server. */
static void check_loss(struct etcd *e, const struct survey *s, enum level level, const char *lost)
{
	const size_t domains = count_domains(s->roster.roster, level);
	const uint64_t leader = e->leader;

	FOR_NODES (n)
		n->host->is_up = strcmp(name_domain(s->roster.roster, n, level), lost);
	if (domains >= 3 && level != BY_SERVER && is_metadata_healthy(s) && !etcd_leader(e))
		violation("the metadata is healthy, but etcd needs %s", lost);
	FOR_VOLUMES (v) {
		if (s->volumes.at[v - world.volume].health)
			continue;
		if (domains >= 3 && v->replicas > 1 && !has_majority(v))
			violation("%s is healthy, but its majority needs %s", v->name, lost);
		if (domains >= 2 && level != BY_SERVER && v->standbys.n > 1 && !has_standby(v))
			violation("%s is healthy, but its standbys need %s", v->name, lost);
	}
	FOR_MACHINES (h)
		h->is_up = true;
	e->leader = leader;
}

static void check_losses(struct etcd *e, json_t *roster)
{
	AUTO(survey) s = {.cl = &world.host->site.cl};

	take_survey(&s, roster);
	survey_members(&s, e);
	world.healthy += world.n >= 3 && is_metadata_healthy(&s);
	FOR_EACH (v, s.volumes)
		world.healthy_volumes += world.n >= 3 && !v->health;
	for (enum level level = 0; level < LEVELS; level++)
		FOR_NODES (n)
			if (*name_domain(roster, n, level))
				check_loss(e, &s, level, name_domain(roster, n, level));
}

void check_health(void)
{
	for (struct etcd *e = world.etcd; world.n > 1 && e < world.etcd + world.netcd; e++) {
		json_auto_t *roster = etcd_leader(e) ? json_loads(e->roster, 0, NULL) : NULL;

		if (roster && is_all_well(e, roster))
			check_losses(e, roster);
	}
}
