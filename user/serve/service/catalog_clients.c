/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The catalog's part for published volumes. It never goes back to an older record of clients: a
 * restore of the metadata would revive revoked ones, and make the portals refuse the others for
 * good.
 */
#include <unistd.h>

#include "base/guard.h"
#include "base/json_items.h"
#include "base/json_text.h"
#include "control/commit/commit.h"
#include "control/query/clients.h"
#include "control/query/portals.h"
#include "serve/service/catalog.h"
#include "sys/io/clock.h"
#include "sys/config/host_name.h"

#define PORTALS_MS 5000

void catalog_note_place(struct catalog *c, const struct meta_volume *v, int rank)
{
	json_t *standbys;

	json_object_del(c->places, v->name);
	if (meta_is_hidden(v))
		return;
	if (rank >= 0)
		memcpy(c->host, v->standbys.host[rank], sizeof(c->host));
	standbys = json_array();
	for (uint32_t i = 0; i < v->standbys.n; i++)
		json_array_append_new(standbys, json_string(v->standbys.host[i]));
	json_object_set_new(c->places, v->name,
			    json_pack("{s:s, s:s, s:i, s:o, s:b}", "name", v->name, "uuid",
				      UUID_TEXT(&v->uuid), "rank", rank, "standbys", standbys,
				      "book", v->has_book));
}

int catalog_read_clients(struct catalog *c, struct meta *m)
{
	AUTO(meta_clients) stored = {0};
	int err = meta_clients_get(m, &stored);

	c->are_clients_current = false;
	c->clients_version = stored.version;
	c->clients_why[0] = 0;
	if (err == -XBD_ECORRUPT || err == -XBD_EFORMAT || err == -EACCES) {
		snprintf(c->clients_why, sizeof(c->clients_why), "%s", meta_why(m));
		return 0; /* local clients need only the volumes */
	}
	if (err || meta_clients_serial(stored.record) < meta_clients_serial(c->clients))
		return err;
	json_decref(c->clients);
	c->clients = stored.version ? json_incref(stored.record) : NULL;
	c->are_clients_current = m == c->meta;
	return 0;
}

static json_t *list_volumes(const struct catalog *c)
{
	const json_t *grants = json_object_get(c->clients, "grants");
	json_auto_t *by_uuid = json_object();
	json_t *volumes = json_object(), *place;
	const char *name;

	json_object_foreach(json_array_size(grants) ? c->places : NULL, name, place)
	{
		json_object_set(by_uuid, get_text(place, "uuid"), place);
	}
	FOR_ITEMS (grant, grants) {
		json_t *entry = json_copy(json_object_get(by_uuid, get_text(grant, "volume")));

		json_object_update_missing(entry, grant);
		json_object_set_new(volumes, get_text(grant, "volume"), entry);
	}
	return volumes;
}

/* If another host is faster, the watch brings its record. */
static void write_back(struct catalog *c, struct cluster *cl)
{
	struct commit commit = {.cl = cl};
	char *text = meta_clients_encode(c->clients);

	if (text) {
		commit_put_text(&commit, META_KEY_CLIENTS, text, c->clients_version);
		if (commit_apply(&commit))
			snprintf(c->clients_why, sizeof(c->clients_why),
				 "the metadata has an older record of clients: %.400s", cl->why);
	}
	free(text);
}

static bool has_path(const json_t *record, json_t *portals, const char *client)
{
	FOR_ITEMS (grant, json_object_get(record, "grants"))
		if (portals_have_path(portals, client, get_text(grant, "volume")))
			return true;
	return false;
}

/* N8. Does nothing if another host has recorded this machine, or a later one. */
static int replace_machine(struct catalog *c, struct cluster *cl, const char *client,
			   const char *machine)
{
	struct commit commit = {.cl = cl};
	AUTO(meta_clients) all = {0};
	json_auto_t *portals = NULL;
	int err = clients_load(cl, &all) ?: portals_load(cl, &portals);
	json_t *entry = meta_clients_find(all.record, "clients", "name", client);
	char *text;

	if (err || !entry ||
	    meta_machine_number(get_text(entry, "machine")) >= meta_machine_number(machine))
		return err;
	if (meta_clients_serial(all.record) < meta_clients_serial(c->clients))
		return cluster_fail(cl, -ERR_METADATA_OUTDATED,
				    "the metadata has an older record of clients");
	if (GUARD(MACHINE_HAS_LEFT, has_path(all.record, portals, client)))
		return cluster_fail(cl, -EBUSY, "another machine with its NQN is connected");
	json_object_set_new(entry, "machine", json_string(machine));
	json_object_set_new(all.record, "serial",
			    json_integer((json_int_t)meta_clients_next_serial(all.record)));
	text = meta_clients_encode(all.record);
	if (!text)
		return cluster_fail_memory(cl);
	commit_put_text(&commit, META_KEY_CLIENTS, text, all.version);
	err = commit_apply(&commit);
	free(text);
	return err;
}

void catalog_replace_machines(struct catalog *c)
{
	struct cluster cl = {.conf = &c->conf, .meta = c->meta, .stop_fd = c->call.stop_fd};
	const char *client;
	json_t *machine;

	json_decref(c->refused);
	c->refused = json_object();
	json_object_foreach(c->meta ? c->machines : NULL, client, machine)
	{
		int err, tries = 0;

		do
			err = replace_machine(c, &cl, client, json_string_value(machine));
		while (err == -XBD_ESTALE && ++tries < CLUSTER_PUT_TRIES);
		if (err)
			json_object_set_new(c->refused, json_string_value(machine),
					    json_string(text_sanitize(cl.why)));
	}
	json_object_clear(c->machines);
}

static void read_portals(struct catalog *c, struct cluster *cl)
{
	json_auto_t *portals = NULL;

	if (clock_now_ms() - c->portals_ms < PORTALS_MS || portals_load(cl, &portals))
		return;
	c->portals_ms = clock_now_ms();
	json_decref(c->portals);
	c->portals = json_incref(portals);
}

/* 0.1.6 has published volumes without one. One in each round, which revocations wait for. */
static void add_missing_book(struct cluster *cl, json_t *volumes)
{
	const char *uuid;
	json_t *entry;

	json_object_foreach(volumes, uuid, entry)
	{
		AUTO(meta_volume) v = {0};

		if (!json_is_false(json_object_get(entry, "book")) ||
		    json_is_true(json_object_get(entry, "shared")))
			continue;
		if (!meta_volume_get(cl->meta, get_text(entry, "name"), &v) &&
		    !strcmp(uuid, UUID_TEXT(&v.uuid)))
			(void)!GUARD(PUBLISHED_GETS_BOOK, commit_add_book(cl, &v));
		return;
	}
}

static const char *name_host(struct catalog *c)
{
	char system[HOST_NAME_BYTES];

	if (!*c->host && !*c->conf.export.host)
		snprintf(c->host, sizeof(c->host), "%.*s", XBD_NAME_MAX,
			 host_name_find(&c->conf, system));
	return *c->host ? c->host : c->conf.export.host;
}

void catalog_publish(struct catalog *c)
{
	struct cluster cl = {.conf = &c->conf, .meta = c->meta, .stop_fd = c->call.stop_fd};
	json_t *volumes = list_volumes(c);
	bool is_followed = c->meta && !c->owed;

	/* Without such a record and without any of its volumes, this may be a new cluster. */
	if (is_followed && !c->are_clients_current && !*c->clients_why &&
	    (c->clients_version || json_object_size(volumes)))
		write_back(c, &cl);
	if (is_followed && json_object_size(volumes))
		read_portals(c, &cl);
	if (is_followed)
		add_missing_book(&cl, volumes);
	json_decref(c->published);
	c->published =
		json_pack("{s:s, s:O?, s:b, s:o, s:O?, s:O?, s:o}", "host", name_host(c), "record",
			  c->clients, "current", is_followed && c->are_clients_current, "volumes",
			  volumes, "portals", c->portals, "refused", c->refused, "error",
			  json_string(text_sanitize(c->clients_why)));
}
