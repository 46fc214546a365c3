/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/clients/publish.h"

#include "base/guard.h"
#include "base/json_items.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "control/query/daemons.h"
#include "control/query/look_up.h"
#include "control/query/portals.h"
#include "control/query/service.h"
#include "control/query/take_over.h"
#include "ops/clients/private.h"
#include "ops/op.h"
#include "ops/volume/change.h"

#define PROBE_ETCD_MS 500u /* then the cached copy counts */

static int check_unused(struct op *op)
{
	char client[XBD_NAME_MAX + 1];
	bool is_owned;
	int err;

	if (*clients_name_user(op->cl, &op->v, &(bool){false}, client))
		return 0;
	service_close(op->cl, op->v.name);
	err = owner_evict_unused(&op->owner, &op->v); /* its refusal has the remedy */
	is_owned = !err;
	err = err ?: take_over_query(op->cl, &op->v, OPENER_IF_FREE);
	if (err != -EBUSY && err != -XBD_EINUSE)
		return err == -ENOTCONN || err == -EINTR ? err : 0;
	return cluster_fail(op->cl, -EBUSY,
			    "%s%s, or add --shared if its file system is made for several hosts",
			    op->cl->why, is_owned ? ": stop its clients there" : "");
}

static void note_new_sharing(struct op *op, const struct client_request *r)
{
	char client[XBD_NAME_MAX + 1];
	bool is_shared;

	if (*clients_name_user(op->cl, &op->v, &is_shared, client) && !is_shared &&
	    strcmp(client, r->name))
		cluster_note(
			op->cl,
			"warning: client %s has had volume %s to itself, and shares it from now on",
			client, op->v.name);
}

static int volume_allow_remote_writers(struct cluster *cl, const struct meta_volume *v)
{
	return commit_add_book(cl, v);
}

/* The portals start with the first client, and a volume without standbys needs their reports. */
int volume_publish(struct cluster *cl, const char *volume, const struct client_request *r)
{
	struct op op;
	struct edit e = {.cl = cl, .r = r, .v = &op.v, .is_dry = true};
	int err = op_begin(&op, cl, volume, OP_EDIT | OP_NODES) ?: edit_record(&e, edit_grant);

	/* Also for a client of NVMe, which may get NBD later. */
	if (!err && !r->is_shared)
		err = commit_add_book(cl, &op.v) ?: check_unused(&op);
	else if (!err)
		note_new_sharing(&op, r);
	e.is_dry = false;
	err = err ?: edit_record(&e, edit_add_client) ?: portals_prepare(cl, &op.v);
	err = err ?: portals_check_versions(cl);
	err = op_end(&op, err ?: edit_record(&e, edit_grant));
	if (!err)
		portals_await_grant(cl, volume, &e);
	return err;
}

static int revoke_access(struct cluster *cl, const struct meta_volume *v,
			 const struct client_request *r, edit_fn *edit)
{
	struct edit e = {.cl = cl, .r = r, .v = v};
	int err = edit_record(&e, edit);

	err = err ?: portals_await_revocation(&e);
	json_decref(e.unconfirmed);
	e.confirmed = e.serial;
	return err ?: edit_record(&e, edit_confirm);
}

int volume_unpublish(struct cluster *cl, const char *volume, const struct client_request *r)
{
	AUTO(meta_volume) v = {0};

	return cluster_get_volume(cl, volume, &v) ?: revoke_access(cl, &v, r, edit_revoke);
}

static const json_t *list_clients(const struct meta_clients *all, const struct meta_volume *v)
{
	return json_object_get(meta_clients_find_grant(all->record, &v->uuid), "clients");
}

static bool has_path(json_t *portals, const char *client, const struct meta_volume *v, bool force)
{
	char tag[PORTAL_TAG_LEN + 1];
	const char *host;
	json_t *report;

	portal_name_path(client, UUID_TEXT(&v->uuid), tag);
	json_object_foreach(portals, host, report)
	{
		if (portal_has_path(report, "nbd", tag) ||
		    (!force && portal_has_path(report, "lost", tag)))
			return true;
	}
	return portals_have_path(portals, client, UUID_TEXT(&v->uuid));
}

int clients_check_gone(struct cluster *cl, const struct meta_volume *v, bool force)
{
	AUTO(meta_clients) all = {0};
	json_auto_t *portals = NULL;
	int err = clients_load(cl, &all);

	if (!err && list_clients(&all, v))
		err = portals_load(cl, &portals);
	FOR_ITEMS (name, err ? NULL : list_clients(&all, v))
		if (has_path(portals, json_string_value(name), v, force))
			return cluster_fail(cl, -EBUSY,
					    "volume %s is published to client %s, which has not "
					    "disconnected: shut that down, or unmount it there and "
					    "run \"xbd volume unpublish %s %s\"",
					    v->name, json_string_value(name), v->name,
					    json_string_value(name));
	return err;
}

/* The volume's table of writers keeps out the clients of NBD. */
int clients_detach(struct cluster *cl, const struct meta_volume *v, bool force)
{
	AUTO(meta_clients) all = {0};
	int err = clients_load(cl, &all);
	struct meta_client c;

	FOR_ITEMS (name, err ? NULL : list_clients(&all, v)) {
		const struct client_request r = {.name = json_string_value(name), .force = force};

		if (err ||
		    !meta_client_read(meta_clients_find(all.record, "clients", "name", r.name),
				      &c) ||
		    !GUARD(NEW_CONTENT_NEW_GRANT, *c.nqn))
			continue;
		err = revoke_access(cl, v, &r, edit_renew);
		if (!err && (c.uses_tls || c.uses_nbd))
			cluster_note(cl,
				     "client %s has a new TLS key for volume %s: run the script of "
				     "\"xbd volume publish %s %s\" there again",
				     r.name, v->name, v->name, r.name);
	}
	return err;
}

int client_rekey(struct cluster *cl, const struct client_request *r)
{
	return revoke_access(cl, NULL, r, edit_rekey);
}

/* The client stays, with a secret that nobody has, until the hosts have confirmed that. */
int client_remove(struct cluster *cl, const struct client_request *r)
{
	return client_rekey(cl, r) ?: edit_record(&(struct edit){.cl = cl, .r = r}, edit_remove);
}

int clients_expose(struct cluster *cl, const char *host)
{
	return edit_record(&(struct edit){.cl = cl, .r = &(struct client_request){.name = host}},
			   edit_expose);
}

static bool listens_on_tcp(struct cluster *cl, const char *kind, const char *volume)
{
	json_auto_t *status = NULL;

	(void)daemon_call(cl, kind, volume, "status", &status);
	FOR_ITEMS (address, json_object_get(status, "listen"))
		if (!strncmp(json_string_value(address) ?: "", "tcp:", 4))
			return true;
	return false;
}

static bool has_majority(const struct copies *c, uint32_t shard)
{
	unsigned here = 0;
	uint8_t voters;
	unsigned votes = copies_find_voters(c, shard, &voters);

	for (unsigned k = 0; k < XBD_SLOTS; k++)
		here += voters >> k & 1 && c->of[shard][k].here;
	return here > votes / 2;
}

static int probe_nodes(struct cluster *cl, const char *volume)
{
	AUTO(meta_volume) v = {0};
	AUTO(nodes) nodes = {0};
	AUTO(copies) c = {0};
	int err = volume_look_up(cl, volume, LOOK_UP_QUICK_MS, &v);

	cl->awaits_once = true;
	err = err ?: nodes_load(cl, &nodes) ?: copies_ask(&c, cl, &nodes, &v);
	for (uint32_t i = 0; !err && i < v.nshards; i++)
		if (!has_majority(&c, i))
			err = cluster_fail(cl, -ENOTCONN,
					   "this host reaches too few nodes of volume %s", volume);
	return err;
}

void volume_prepare_tcp(struct cluster *cl, const char *volume)
{
	struct cluster own = {.conf = cl->conf, .command = cl->command};
	AUTO(meta_volume) v = {0};
	bool lacks_book = !volume_look_up(&own, volume, LOOK_UP_QUICK_MS, &v) && !v.has_book;

	cluster_close(&own); /* it may be a cached copy */
	if (lacks_book && (cluster_open(&own, false) || volume_allow_remote_writers(&own, &v)))
		cluster_note(
			cl,
			"only this host will know the fenced TCP clients, because the metadata "
			"cannot be changed: %s; run this export once with write access to it",
			own.why);
	cluster_close(&own);
}

int volume_probe(struct cluster *cl, const char *volume)
{
	struct xbd_conf conf = *cl->conf;
	struct cluster own = {.conf = &conf};
	int err;

	/* A handover renames the control socket. */
	if (!listens_on_tcp(cl, "standby", volume) && !listens_on_tcp(cl, "export", volume) &&
	    !listens_on_tcp(cl, "standby", volume) && !service_publishes(cl, volume))
		return cluster_fail(
			cl, -ERR_NOT_EXPORTED,
			"no portal, export or standby of this host offers volume %s over TCP",
			volume);
	conf.etcd.timeout_ms = (uint32_t)min_u64(conf.etcd.timeout_ms, PROBE_ETCD_MS);
	err = probe_nodes(&own, volume);
	cluster_close(&own);
	return err ? cluster_fail(cl, err, "%s", own.why) : 0;
}
