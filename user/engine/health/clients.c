/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/clients.h"

#include "base/json_items.h"
#include "base/json_text.h"

static bool has_host(const json_t *volume, const char *key, const json_t *host)
{
	const json_t *hosts = json_object_get(volume, key);

	FOR_ITEMS (other, hosts)
		if (json_equal(other, host))
			return true;
	return false;
}

/* The active path may be on a host that cannot report it. */
static bool surely_waits(const json_t *client, const json_t *volume,
			 const struct volume_views *volumes)
{
	const char *state = get_text(volume, "state");
	bool is_refused = json_array_size(json_object_get(client, "refusals"));

	if (!strcmp(state, "connected") || (strcmp(state, "waiting") && !is_refused))
		return false;
	FOR_EACH (v, *volumes)
		if (!strcmp(v->name, get_text(volume, "name")) && !v->owned &&
		    v->state != VOLUME_HERE)
			return true;
	return !json_array_size(json_object_get(volume, "missing_portals"));
}

static void check_paths(struct findings *l, const json_t *entry, const json_t *volume,
			const struct volume_views *volumes)
{
	const json_t *portals = json_object_get(volume, "portals");
	const char *client = get_text(entry, "name");
	bool is_connected = json_array_size(json_object_get(volume, "active")) ||
			    json_array_size(json_object_get(volume, "standby"));
	char hosts[512] = "";

	findings_about(l, "volume", get_text(volume, "name"), HEALTH_GOOD);
	if (!json_array_size(portals) &&
	    !json_array_size(json_object_get(volume, "missing_portals")))
		FINDINGS_ADD(l, CLIENT_WITHOUT_PORTAL, .other = client);
	else if (surely_waits(entry, volume, volumes))
		FINDINGS_ADD(l, CLIENT_WAITING, .other = client);
	else if (!strcmp(get_text(volume, "state"), "timed out"))
		FINDINGS_ADD(l, CLIENT_TIMED_OUT, .other = client);
	FOR_ITEMS (host, portals)
		if (!has_host(volume, "active", host) && !has_host(volume, "standby", host))
			snprintf(hosts + strlen(hosts), sizeof(hosts) - strlen(hosts), "%s%s",
				 *hosts ? ", " : "host ", json_string_value(host));
	if (is_connected && *hosts)
		FINDINGS_ADD(l, CLIENT_PATHS_MISSING, .other = client, .reason = hosts);
}

static void check_portals(struct findings *l, const json_t *missing)
{
	FOR_ITEMS (portal, missing) {
		const char *host = get_text(portal, "host");

		findings_about(l, "host", host, HEALTH_GOOD);
		if (!findings_find(l, FINDING_PORTAL_NOT_LISTENING, "host", host))
			FINDINGS_ADD(l, PORTAL_NOT_LISTENING, .reason = get_text(portal, "reason"),
				     .host = host);
	}
}

void diagnose_clients(struct findings *l, const json_t *clients, const struct volume_views *volumes)
{
	FOR_ITEMS (client, clients) {
		FOR_ITEMS (volume, json_object_get(client, "volumes")) {
			check_paths(l, client, volume, volumes);
			check_portals(l, json_object_get(volume, "missing_portals"));
		}
		if (*get_text(client, "exposed_to")) {
			findings_about(l, "host", get_text(client, "exposed_to"), HEALTH_GOOD);
			FINDINGS_ADD(l, CLIENT_SECRET_EXPOSED, .other = get_text(client, "name"));
		}
		FOR_ITEMS (refusal, json_object_get(client, "refusals")) {
			findings_about(l, "host", get_text(refusal, "host"), HEALTH_GOOD);
			FINDINGS_ADD(l, CLIENT_REFUSED, .other = get_text(client, "name"),
				     .reason = get_text(refusal, "reason"));
		}
	}
}
