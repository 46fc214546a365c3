/* SPDX-License-Identifier: BSD-2-Clause */
/* Waits for the portals, by their reports. */
#include "control/query/portals.h"

#include "base/guard.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "control/query/hosts.h"
#include "ops/clients/private.h"
#include "ops/volume/change.h"

#define START_MS  4000u /* for a portal that runs to report */
#define REVOKE_MS 20000u
#define STANDBYS  3u

static bool has_confirmed(const json_t *report, uint64_t serial)
{
	return report && meta_clients_serial(report) >= serial;
}

/* Its host's name in lists of standbys. */
static const char *name_host(const struct cluster_hosts *roster, const struct meta_node *n)
{
	const struct cluster_host *h = hosts_find_node(roster, n);

	return h ? h->name : n->host;
}

static void add_standby(struct meta_standbys *s, const json_t *portals, const char *host)
{
	if (s->n < STANDBYS && meta_standby_find(s, host) < 0 &&
	    !portal_explain(json_object_get(portals, host)))
		snprintf(s->host[s->n++], sizeof(*s->host), "%s", host);
}

/* The hosts of its replicas come first. The volume's UUID picks the owner among them. */
static int choose_standbys(struct cluster *cl, const struct meta_volume *v,
			   struct meta_standbys *out)
{
	AUTO(cluster_hosts) roster = {0};
	AUTO(nodes) nodes = {0};
	struct deadline d = {START_MS};
	int err = cluster_hosts_load(cl, &roster) ?: nodes_load(cl, &nodes);

	while (!err) {
		json_auto_t *portals = NULL;
		const char *host;
		json_t *report;
		bool is_replica_missing = false; /* its portal may be just starting */

		out->n = 0;
		err = portals_load(cl, &portals);
		for (uint32_t i = 0; i < XBD_REPLICAS_MAX; i++) {
			const struct meta_node *n = nodes_find(
				&nodes,
				v->shards->member[(i + v->uuid.b[0]) % XBD_REPLICAS_MAX].node);

			if (!n)
				continue;
			add_standby(out, portals, name_host(&roster, n));
			is_replica_missing |= hosts_find_node(&roster, n) &&
					      !json_object_get(portals, name_host(&roster, n));
		}
		json_object_foreach(portals, host, report)
		{
			add_standby(out, portals, host);
		}
		if (out->n == min_u64(STANDBYS, roster.n ?: STANDBYS) && !is_replica_missing)
			return err;
		err = err ?: cluster_wait(cl, &d);
	}
	if (err == -ETIMEDOUT && out->n && out->n < min_u64(STANDBYS, roster.n))
		cluster_note(cl,
			     "warning: only %u of %zu hosts take clients, so volume %s gets too "
			     "few paths: "
			     "start xbd-volumes on the others, and name them with \"xbd volume "
			     "standby\"",
			     out->n, (size_t)roster.n, v->name);
	return err == -ETIMEDOUT ? 0 : err;
}

/* It waits for all, so that their versions are known, but one is enough. */
static int await_portals(struct cluster *cl, const struct meta_volume *v)
{
	const char *host = v->standbys.host[0];
	struct deadline d = {START_MS};

	for (;;) {
		json_auto_t *portals = NULL;
		int err = portals_load(cl, &portals);
		uint32_t ready = 0;

		for (uint32_t i = 0; i < v->standbys.n; i++)
			ready += !portal_explain(json_object_get(portals, v->standbys.host[i]));
		if (ready == v->standbys.n)
			return 0;
		err = err ?: cluster_wait(cl, &d);
		if (err == -ETIMEDOUT && !ready)
			return cluster_fail(
				cl, -EAGAIN, "no standby of volume %s takes clients; host %s: %s",
				v->name, host, portal_explain(json_object_get(portals, host)));
		if (err)
			return err == -ETIMEDOUT ? 0 : err;
	}
}

int portals_check_versions(struct cluster *cl)
{
	json_auto_t *portals = NULL;
	int err = portals_load(cl, &portals);
	const char *host;
	json_t *report;

	json_object_foreach(portals, host, report)
	{
		if (GUARD(PORTAL_KNOWS_GENERATIONS, !json_object_get(report, "generations")))
			return cluster_fail(cl, -EOPNOTSUPP,
					    "the export service on host %s is too old: install the "
					    "new packages there, and run \"xbd cluster upgrade\"",
					    host);
	}
	return err;
}

int portals_prepare(struct cluster *cl, const struct meta_volume *v)
{
	struct meta_standbys chosen = {0};
	int err = v->standbys.n ? await_portals(cl, v) : choose_standbys(cl, v, &chosen);

	if (err || v->standbys.n)
		return err;
	if (!chosen.n)
		return cluster_fail(
			cl, -EAGAIN,
			"no host takes clients: check that xbd-volumes runs, and see its log");
	return volume_set_standbys(cl, v->name, &chosen, &v->standbys);
}

/* NULL = it takes this client. */
static const char *explain_portal(const json_t *report, const struct edit *e)
{
	if (portal_explain(report))
		return portal_explain(report);
	if (!has_confirmed(report, e->serial))
		return "it has not read the change yet";
	return e->r->uses_nbd && !json_integer_value(json_object_get(report, "nbd_port"))
		       ? get_text(report, "error")
		       : NULL;
}

void portals_await_grant(struct cluster *cl, const char *volume, const struct edit *e)
{
	AUTO(meta_volume) v = {0};
	struct deadline d = {START_MS};
	bool is_last = cluster_get_volume(cl, volume, &v), is_missing = !is_last;

	while (is_missing) {
		json_auto_t *portals = NULL;

		is_last = cluster_wait(cl, &d) || portals_load(cl, &portals);
		if (!portals)
			(void)portals_load(cl, &portals);
		is_missing = false;
		for (uint32_t i = 0; i < v.standbys.n; i++) {
			const char *why =
				explain_portal(json_object_get(portals, v.standbys.host[i]), e);

			is_missing |= why && !is_last;
			if (why && is_last)
				cluster_note(cl, "host %s is no path yet: %s", v.standbys.host[i],
					     why);
		}
	}
}

/* A host that has left the standbys while it was cut off from the metadata may own it still. */
static void add_owner(struct cluster *cl, const struct meta_volume *v, json_t *hosts)
{
	AUTO(cluster_hosts) roster = {0};
	AUTO(nodes) nodes = {0};
	AUTO(copies) c = {0};
	char address[XBD_ADDR_TEXT];

	if (cluster_hosts_load(cl, &roster) || !roster.n || nodes_load(cl, &nodes) ||
	    copies_ask(&c, cl, &nodes, v) || !copies_are_owned(&c) ||
	    !nodes_parse_address(c.owner, address))
		return;
	for (size_t i = 0; i < nodes.n; i++)
		if (node_has_address(&nodes.node[i], address))
			json_object_set_new(hosts, name_host(&roster, &nodes.node[i]), json_true());
}

void portals_list_hosts(struct cluster *cl, const struct meta_volume *v, json_t *hosts)
{
	for (uint32_t i = 0; i < v->standbys.n; i++)
		json_object_set_new(hosts, v->standbys.host[i], json_true());
	add_owner(cl, v, hosts);
}

/* A host without a report may be down, but can return with its cached copy. NULL = there is none.
 */
static const char *find_laggard(const struct edit *e, json_t *portals)
{
	const char *host;
	json_t *value;

	json_object_foreach(e->unconfirmed, host, value)
	{
		if (GUARD(SILENT_HOST_LAGS, !json_object_get(portals, host)))
			return host;
	}
	json_object_foreach(portals, host, value)
	{
		if (!has_confirmed(value, e->serial))
			return host;
	}
	return NULL;
}

int portals_await_revocation(const struct edit *e)
{
	struct deadline d = {e->r->force ? START_MS : REVOKE_MS};
	struct cluster *cl = e->cl;
	int err = 0;

	while (!err) {
		json_auto_t *portals = NULL;
		const char *host;

		err = portals_load(cl, &portals);
		host = find_laggard(e, portals);
		if (err || !host)
			return err;
		err = cluster_wait(cl, &d);
		if (err == -ETIMEDOUT)
			cluster_fail(
				cl, err,
				"the change is stored, but host %s has not confirmed it, and may "
				"serve "
				"client %s until it has read the metadata: %s",
				host, e->r->name,
				portal_explain(json_object_get(portals, host))
					?: "requests are still in flight, or its service hangs");
	}
	if (err == -ETIMEDOUT && e->r->force)
		cluster_note(cl, "%s", cl->why);
	else if (err == -ETIMEDOUT)
		cluster_fail(cl, err, "%s; repeat the command, or add --force", cl->why);
	return err == -ETIMEDOUT && e->r->force ? 0 : err;
}
