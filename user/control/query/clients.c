/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/clients.h"

#include "base/guard.h"
#include "base/json_items.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "control/query/portals.h"

#define SLOW_ETCD_MS 500u /* after it has not replied to the look-up */

int clients_load(struct cluster *cl, struct meta_clients *out)
{
	return cluster_open(cl, false) ?: cluster_result(cl, meta_clients_get(cl->meta, out));
}

static const char *name_first(const json_t *grant)
{
	return json_string_value(json_array_get(json_object_get(grant, "clients"), 0)) ?: "";
}

const char *clients_name_user(struct cluster *cl, const struct meta_volume *v, bool *is_shared,
			      char name[XBD_NAME_MAX + 1])
{
	AUTO(meta_clients) all = {0};
	const json_t *grant = cl->meta && !meta_clients_get(cl->meta, &all)
				      ? meta_clients_find_grant(all.record, &v->uuid)
				      : NULL;

	*is_shared = json_is_true(json_object_get(grant, "shared"));
	snprintf(name, XBD_NAME_MAX + 1, "%s", name_first(grant));
	return name;
}

json_t *clients_list_users(struct cluster *cl, const struct meta_volume *v)
{
	AUTO(meta_clients) all = {0};

	if (meta_clients_get(cl->meta, &all))
		return json_null();
	return json_incref(
		       json_object_get(meta_clients_find_grant(all.record, &v->uuid), "clients"))
		       ?: json_array();
}

/* The caller's metadata is a copy with only that volume. An export must start without etcd, too. */
int clients_check_local(struct cluster *cl, const struct meta_volume *v)
{
	struct xbd_conf conf = *cl->conf;
	struct cluster own = {.conf = &conf, .stop_fd = cl->stop_fd};
	char client[XBD_NAME_MAX + 1] = "";
	bool is_shared = false;

	if (cl->uses_copy)
		conf.etcd.timeout_ms = (uint32_t)min_u64(conf.etcd.timeout_ms, SLOW_ETCD_MS);
	if (!cluster_open(&own, false))
		(void)clients_name_user(&own, v, &is_shared, client);
	cluster_close(&own);
	if (!GUARD(SOLE_CLIENT_KEEPS_VOLUME, *client && !is_shared))
		return 0;
	return cluster_fail(cl, -ERR_UNSAFE, CLIENTS_UNSHARED, v->name, client);
}

int clients_check_unpublished(struct cluster *cl, const struct meta_volume *v)
{
	AUTO(meta_clients) all = {0};
	int err = clients_load(cl, &all);
	const char *client = err ? "" : name_first(meta_clients_find_grant(all.record, &v->uuid));

	if (!*client)
		return err;
	return cluster_fail(cl, -EBUSY,
			    "volume %s is published to client %s: unmount it there, and run \"xbd "
			    "volume unpublish %s %s\" first",
			    v->name, client, v->name, client);
}

int clients_check_renamable(struct cluster *cl, const struct meta_volume *v)
{
	AUTO(meta_clients) all = {0};
	int err = clients_load(cl, &all);
	const json_t *names =
		json_object_get(meta_clients_find_grant(all.record, &v->uuid), "clients");
	struct meta_client c;

	FOR_ITEMS (name, err ? NULL : names)
		if (meta_client_read(meta_clients_find(all.record, "clients", "name",
						       json_string_value(name)),
				     &c) &&
		    c.uses_nbd)
			return cluster_fail(
				cl, -EBUSY,
				"client %s knows volume %s by its name, through NBD: run \"xbd "
				"volume unpublish %s %s\" first",
				c.name, v->name, v->name, c.name);
	return err;
}

const struct meta_volume *clients_find_volume(const struct meta_volumes *all, const json_t *grant)
{
	struct xbd_uuid uuid = {0};

	(void)xbd_uuid_parse(get_text(grant, "volume"), &uuid);
	FOR_EACH (v, *all)
		if (uuid_equal(&v->uuid, &uuid) && !meta_is_hidden(v))
			return v;
	return NULL;
}

static json_t *list_paths(const char *tag, json_t *portals, const char *state)
{
	json_t *hosts = json_array(), *report;
	const char *host;

	json_object_foreach(portals, host, report)
	{
		if (portal_has_path(report, state, tag))
			json_array_append_new(hosts, json_string(host));
	}
	return hosts;
}

static const char *judge_paths(const json_t *volume)
{
	if (json_array_size(json_object_get(volume, "active")) ||
	    json_array_size(json_object_get(volume, "nbd")))
		return "connected";
	if (json_array_size(json_object_get(volume, "standby")))
		return "waiting";
	return json_array_size(json_object_get(volume, "timed_out")) ? "timed out"
								     : "not connected";
}

static json_t *describe_volume(const char *client, const json_t *grant, const struct meta_volume *v,
			       json_t *portals)
{
	json_t *ready = json_array(), *missing = json_array(), *o;
	char tag[PORTAL_TAG_LEN + 1];

	for (uint32_t i = 0; i < v->standbys.n; i++) {
		const char *host = v->standbys.host[i];
		const char *why = portal_explain(json_object_get(portals, host));

		if (why)
			json_array_append_new(missing,
					      json_pack("{s:s, s:s}", "host", host, "reason", why));
		else
			json_array_append_new(ready, json_string(host));
	}
	portal_name_path(client, UUID_TEXT(&v->uuid), tag);
	o = json_pack("{s:s, s:s, s:b, s:o, s:o, s:o, s:o, s:o}", "name", v->name, "uuid",
		      UUID_TEXT(&v->uuid), "shared", json_is_true(json_object_get(grant, "shared")),
		      "portals", ready, "missing_portals", missing, "active",
		      list_paths(tag, portals, "active"), "standby",
		      list_paths(tag, portals, "standby"), "nbd", list_paths(tag, portals, "nbd"));
	json_object_set_new(o, "timed_out", list_paths(tag, portals, "lost"));
	json_object_set_new(o, "generation",
			    json_integer((json_int_t)meta_grant_generation(grant, client)));
	json_object_set_new(o, "state", json_string(judge_paths(o)));
	return o;
}

static json_t *list_refusals(const char *client, json_t *portals)
{
	json_t *list = json_array(), *report;
	const char *host;

	json_object_foreach(portals, host, report)
	{
		const char *why = get_text(json_object_get(report, "refusals"), client);

		if (*why)
			json_array_append_new(list,
					      json_pack("{s:s, s:s}", "host", host, "reason", why));
	}
	return list;
}

json_t *clients_describe(const json_t *record, const struct meta_volumes *volumes, json_t *portals)
{
	const json_t *clients = json_object_get(record, "clients");
	const json_t *grants = json_object_get(record, "grants");
	json_t *list = json_array();
	struct meta_client c;

	FOR_ITEMS (entry, clients) {
		json_t *granted = json_array();

		(void)meta_client_read(entry, &c);
		FOR_ITEMS (grant, grants) {
			const struct meta_volume *v = meta_grant_find_client(grant, c.name) < 0
							      ? NULL
							      : clients_find_volume(volumes, grant);

			if (v)
				json_array_append_new(granted,
						      describe_volume(c.name, grant, v, portals));
		}
		json_array_append_new(list,
				      json_pack("{s:s, s:s, s:b, s:s, s:s, s:s, s:o, s:o}", "name",
						c.name, "nqn", c.nqn, "nbd", c.uses_nbd, "access",
						c.uses_tls || !*c.nqn ? "tls"
						: c.has_secret	      ? "secret"
								      : "address",
						"addresses", c.addresses, "exposed_to",
						get_text(entry, "exposed_to"), "volumes", granted,
						"refusals", list_refusals(c.name, portals)));
	}
	return list;
}
