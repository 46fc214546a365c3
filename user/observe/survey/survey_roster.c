/* SPDX-License-Identifier: BSD-2-Clause */
/* The part of a survey that is about the hosts of a managed cluster, and what a loss would stop. */
#include <unistd.h>

#include "base/assert.h"
#include "base/json_text.h"
#include "engine/core/record.h"
#include "engine/health/keys.h"
#include "engine/health/loss.h"
#include "engine/health/managers.h"
#include "observe/survey/survey.h"

static struct host_view *view_of(const struct survey *s, const struct cluster_host *h)
{
	return h && s->hosts.n ? &s->hosts.at[h - s->roster.at] : NULL;
}

static struct host_view *find_node_host(const struct survey *s, size_t i)
{
	return view_of(s, hosts_find_node(&s->roster, &s->nodes.node[i]));
}

struct node_view survey_node(const struct survey *s, size_t i)
{
	const struct meta_node *n = &s->nodes.node[i], *other = NULL;
	const struct node_live *live = &s->nodes.live[i];
	struct node_view view = {.name = n->name,
				 .address = n->addr,
				 .why = live->why,
				 .rejects_key = !s->no_key && live->err == -EKEYREJECTED,
				 .is_too_old = live->err == -EOPNOTSUPP,
				 .witness = n->witness,
				 .clone_at = live->clone_at};

	view.state =
		s->no_key || view.rejects_key || view.is_too_old ? NODE_UNKNOWN : NODE_NO_ANSWER;
	if (live->err == -EINPROGRESS) {
		view.state = NODE_OPENING;
		view.opened = live->opened;
		view.reopens = live->reopens;
	} else if (live->answers) {
		view.state = node_state_of(&live->info, &n->store);
		view.hung = live->info.flags & XBD_INFO_HUNG;
		view.renamed = uuid_same_store(&live->info.store, &n->store);
		other = nodes_find_store(&s->nodes, n, &live->info.store);
	}
	view.store_of = other ? other->name : NULL;
	return view;
}

const char *survey_node_host(const struct survey *s, size_t i)
{
	const struct host_view *h = find_node_host(s, i);

	return h ? h->name : s->nodes.node[i].host;
}

struct disk_view survey_node_disk(const struct survey *s, size_t i)
{
	const struct meta_node *n = &s->nodes.node[i];
	const struct report *daemon = reports_find(&s->daemons, "node", n->name);
	const struct host_view *h = find_node_host(s, i);
	const json_t *reported = h ? host_find_disk(h, n->name) : NULL;
	const json_t *scrubbed = json_object_get(reported, "scrubbed");
	struct disk_view disk = {get_text(reported, "path"), get_text(reported, "serial"),
				 scrubbed ? json_integer_value(scrubbed) : -1};

	if (daemon && daemon->status && !strcmp(daemon->status->store.uuid, UUID_TEXT(&n->store))) {
		disk.path = daemon->status->store.path;
		disk.scrubbed = daemon->status->store.scrub_ended;
	}
	return disk;
}

const struct host_view *survey_find_self(const struct survey *s)
{
	const struct cluster_host *h = hosts_find(&s->roster, s->cl->conf->export.host);
	char name[XBD_NAME_MAX + 1] = "";

	(void)gethostname(name, sizeof(name) - 1);
	name[strcspn(name, ".")] = 0;
	return view_of(s, h ?: hosts_find(&s->roster, name));
}

/* An export may use another NIC than its host's record names. */
const char *survey_name_owner(const struct survey *s, const char *volume, const char *address)
{
	const struct host_view *found = view_of(s, hosts_find_address(&s->roster, address));
	unsigned exporting = 0;

	if (found)
		return found->name;
	FOR_EACH (h, s->hosts)
		if (host_lists_volume(h, "exports", volume) && !exporting++)
			found = h;
	return exporting == 1 ? found->name : "";
}

bool survey_is_offered_elsewhere(const struct survey *s, const struct meta_volume *v,
				 const char *owner_address)
{
	const char *owner = survey_name_owner(s, v->name, owner_address);

	FOR_EACH (h, s->hosts)
		if (*owner && strcmp(h->name, owner) && host_offers_volume(h, v->name) &&
		    (!v->standbys.n || meta_standby_find(&v->standbys, h->name) >= 0))
			return true;
	return false;
}

void survey_name_nodes(struct survey *s, const struct meta_volume *only)
{
	for (size_t i = 0; i < s->nodes.n; i++) {
		const struct host_view *h = find_node_host(s, i);
		struct node_view n = survey_node(s, i);

		if (h && (!only || node_count_shards(n.name, only, 1)))
			diagnose_node_of_host(&s->findings, h, &n);
	}
}

static void find_signs_of_life(struct survey *s)
{
	const struct host_view *self = survey_find_self(s);
	struct host_view *h;

	FOR_EACH (record, s->roster) {
		uint64_t id = strtoull(get_text(record->record, "etcd"), NULL, 16);

		h = view_of(s, record);
		h->is_surveyed = true;
		h->responds = h == self;
		FOR_EACH (m, s->etcd)
			if (m->id == id && m->responds) {
				h->responds = true;
				snprintf(h->etcd_version, sizeof(h->etcd_version), "%s",
					 m->version);
			}
	}
	for (size_t i = 0; i < s->nodes.n; i++) {
		struct node_view n = survey_node(s, i);

		h = find_node_host(s, i);
		if (h && n.state == NODE_UNKNOWN && !n.rejects_key && !n.is_too_old)
			h->is_surveyed = false;
		else if (h && n.state != NODE_NO_ANSWER)
			h->responds = true;
	}
	FOR_EACH (v, s->volumes)
		if ((h = view_of(s, hosts_find(&s->roster, v->owner_host))))
			h->responds = true;
}

/* is_voting: for etcd, which a host that only runs clients need not install. */
static struct loss_site *list_hosts(const struct survey *s, bool is_voting)
{
	struct loss_site *sites = calloc(s->roster.n, sizeof(*sites));

	XBD_ASSERT(sites);
	FOR_EACH (h, s->roster)
		sites[h - s->roster.at] = (struct loss_site){
			.name = h->name,
			.host = h->name,
			.rack = h->rack,
			.zone = h->zone,
			.lacks_etcd = !h->can_vote,
			.is_usable = !h->is_leaving && host_state(view_of(s, h)) != HOST_DOWN &&
				     (is_voting ? h->can_vote || strcmp(h->role, "client")
						: strcmp(h->role, "witness"))};
	return sites;
}

/* A node on no host of the roster keeps the rules of placement. */
static struct loss_site *list_nodes(const struct survey *s, const struct cluster_view *w)
{
	struct loss_site *sites = calloc(s->nodes.n + 1, sizeof(*sites));

	XBD_ASSERT(sites);
	for (size_t i = 0; i < s->nodes.n; i++) {
		const struct meta_node *n = &s->nodes.node[i];
		const struct node_live *live = &s->nodes.live[i];
		const struct cluster_host *h = hosts_find_node(&s->roster, n);
		bool has_room = (live->blocks - live->free) * 100 <
				live->blocks * s->cl->conf->full_percent;

		sites[i] = (struct loss_site){
			.name = n->name,
			.host = h ? h->name : s->nodes.node[w->stores[i].host].name,
			.rack = h && *h->rack ? h->rack : n->rack,
			.zone = h && *h->zone ? h->zone : n->zone,
			.class = n->class,
			.is_witness = n->witness,
			.is_usable = node_works(live) && !n->drained && (n->witness || has_room) &&
				     !(h && h->is_leaving)};
	}
	return sites;
}

/* The same with the servers that an operator has named, for hosts that are VMs. */
static struct loss_site *list_nodes_by_server(const struct survey *s, const struct cluster_view *w)
{
	struct loss_site *sites = list_nodes(s, w);

	for (size_t i = 0; i < s->nodes.n; i++) {
		const char *server = s->nodes.node[i].host, *vm = sites[i].host;

		if (!*server || hosts_find(&s->roster, server))
			continue;
		for (size_t k = 0; k < s->nodes.n; k++)
			if (!strcmp(sites[k].host, vm))
				sites[k].host = server;
	}
	return sites;
}

static void check_voters(struct survey *s)
{
	struct loss_site *sites = list_hosts(s, true);
	struct loss_group voters = {0};

	FOR_EACH (h, s->roster)
		if (h->is_voter && voters.n < LOSS_MEMBERS_MAX)
			voters.at[voters.n++] = &sites[h - s->roster.at];
	(void)diagnose_voter_loss(&s->findings, &(struct loss_sites){sites, s->roster.n}, &voters);
	free(sites);
}

/* Nodes that do not respond to this host either have findings of their own. */
static enum health check_reach(struct survey *s, const struct host_view *h,
			       const struct meta_volume *v)
{
	char context[XBD_NAME_MAX + 32];
	const char *name;
	json_t *unused;

	json_object_foreach(json_object_get(h->report, "unreached"), name, unused)
	{
		const struct meta_node *n = nodes_find_responsive(&s->nodes, name);

		if (!n || !node_count_shards(name, v, 1))
			continue;
		snprintf(context, sizeof(context), "for its standby on host %s", h->name);
		findings_about(&s->findings, "volume", v->name, HEALTH_AT_RISK);
		FINDINGS_ADD(&s->findings, NODE_UNREACHABLE, .context = context, .node = name,
			     .address = n->addr);
		return HEALTH_AT_RISK;
	}
	return HEALTH_GOOD;
}

static enum health check_standbys(struct survey *s, const struct loss_sites *hosts,
				  const struct meta_volume *v)
{
	const struct host_view *views[META_STANDBYS_MAX];
	const char *names[META_STANDBYS_MAX];
	struct loss_group group = {0};
	const struct finding *f;
	enum health level;

	_Static_assert(META_STANDBYS_MAX <= LOSS_MEMBERS_MAX, "a group holds all standbys");
	for (uint32_t i = 0; i < v->standbys.n; i++) {
		names[i] = v->standbys.host[i];
		views[i] = view_of(s, hosts_find(&s->roster, names[i]));
		if (views[i])
			group.at[group.n++] = &hosts->at[views[i] - s->hosts.at];
	}
	level = diagnose_standbys(&s->findings, v->name, names, views, v->standbys.n);
	for (uint32_t i = 0; i < v->standbys.n; i++)
		if (views[i])
			level = health_worse(level, check_reach(s, views[i], v));
	FOR_EACH (h, s->hosts)
		if (!v->standbys.n && host_offers_volume(h, v->name))
			level = health_worse(level, check_reach(s, h, v));
	if (v->encrypted)
		level = health_worse(level, diagnose_keys(&s->findings, &s->notes, &s->hosts,
							  v->name, names, v->standbys.n));
	f = diagnose_standby_loss(&s->findings, hosts, &group, v->name);
	return f ? health_worse(level, f->level) : level;
}

/* False while its members change, which has a finding of its own. */
static bool group_shard(const struct survey *s, const struct loss_sites *nodes,
			const struct meta_volume *v, uint32_t shard, struct loss_group *out)
{
	unsigned replicas = 0;

	out->n = 0;
	for (uint32_t k = 0; k < XBD_SLOTS; k++) {
		const struct meta_node *n = nodes_find(&s->nodes, node_in(v, shard, k));

		if (n)
			out->at[out->n++] = &nodes->at[n - s->nodes.node];
		replicas += n && k != XBD_SLOT_WITNESS;
	}
	return replicas == v->replicas && !v->shards[shard].joining;
}

static enum health check_shards(struct survey *s, const struct loss_sites *nodes,
				const struct meta_volume *v, const struct balance *b)
{
	struct loss_volume volume = {
		.name = v->name, .class = v->class, .is_in_sync = v->mode == XBD_MODE_IN_SYNC};
	const struct finding *f = NULL;
	struct loss_group shard;

	for (uint32_t i = 0; i < b->nsteps; i++)
		volume.can_rebalance |=
			b->steps[i].volume == v && b->steps[i].why == PLACE_REASON_APART;
	for (uint32_t i = 0; i < v->nshards && !f; i++)
		if (group_shard(s, nodes, v, i, &shard))
			f = diagnose_shard_loss(&s->findings, nodes, &shard, &volume);
	return f ? f->level : HEALTH_GOOD;
}

/* Clones can read a deleted volume from any one replica. */
static bool is_in_service(const struct cluster_view *w, const struct meta_volume *v)
{
	return !meta_is_hidden(v) && !meta_intents_find(&w->intents, INTENT_SCRATCH, &v->uuid) &&
	       !meta_intents_find(&w->intents, INTENT_DELETE, &v->uuid);
}

static void check_volumes(struct survey *s, const struct cluster_view *w, const struct balance *b)
{
	struct loss_site *hosts = list_hosts(s, false), *nodes = list_nodes(s, w);
	struct loss_site *by_server = list_nodes_by_server(s, w);

	for (size_t i = 0; i < w->nvolumes; i++) {
		const struct meta_volume *v = &w->volumes[i];
		enum health *health = &s->volumes.at[i].health, spread;

		if (!is_in_service(w, v))
			continue;
		spread = check_shards(s, &(struct loss_sites){by_server, s->nodes.n}, v, b);
		if (!spread)
			spread = check_shards(s, &(struct loss_sites){nodes, s->nodes.n}, v, b);
		*health = health_worse(*health, spread);
		*health = health_worse(
			*health, check_standbys(s, &(struct loss_sites){hosts, s->roster.n}, v));
	}
	free(hosts);
	free(nodes);
	free(by_server);
}

void survey_roster(struct survey *s, const struct cluster_view *w, const struct balance *b)
{
	size_t first = s->findings.n;

	if (!s->hosts.n)
		return;
	find_signs_of_life(s);
	FOR_EACH (h, s->hosts)
		diagnose_host(&s->findings, &s->notes, h);
	diagnose_managers(&s->findings, &s->hosts, w->claims);
	check_voters(s);
	check_volumes(s, w, b);
	for (size_t i = first; i < s->findings.n; i++)
		s->findings.at[i].is_cluster_wide = true;
	survey_name_nodes(s, NULL);
}
