/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The catalog's part for published volumes. It never goes back to an older record of clients: a
 * restore of the metadata would revive revoked ones, and make the portals refuse the others for
 * good.
 */
#include <unistd.h>

#include "base/json_items.h"
#include "base/json_text.h"
#include "control/commit/commit.h"
#include "control/meta/clients.h"
#include "control/query/portals.h"
#include "serve/service/catalog.h"
#include "sys/io/clock.h"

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
			    json_pack("{s:s, s:s, s:i, s:o}", "name", v->name, "uuid",
				      UUID_TEXT(&v->uuid), "rank", rank, "standbys", standbys));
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

static void read_portals(struct catalog *c, struct cluster *cl)
{
	json_auto_t *portals = NULL;

	if (clock_now_ms() - c->portals_ms < PORTALS_MS || portals_load(cl, &portals))
		return;
	c->portals_ms = clock_now_ms();
	json_decref(c->portals);
	c->portals = json_incref(portals);
}

static const char *name_host(struct catalog *c)
{
	if (!*c->host && !*c->conf.export.host) {
		(void)gethostname(c->host, sizeof(c->host) - 1);
		c->host[strcspn(c->host, ".")] = 0;
	}
	return *c->host ? c->host : c->conf.export.host;
}

void catalog_publish(struct catalog *c)
{
	struct cluster cl = {.conf = &c->conf, .meta = c->meta};
	json_t *volumes = list_volumes(c);
	bool is_followed = c->meta && !c->owed;

	/* Without such a record and without any of its volumes, this may be a new cluster. */
	if (is_followed && !c->are_clients_current && !*c->clients_why &&
	    (c->clients_version || json_object_size(volumes)))
		write_back(c, &cl);
	if (is_followed && json_object_size(volumes))
		read_portals(c, &cl);
	json_decref(c->published);
	c->published = json_pack("{s:s, s:O?, s:b, s:o, s:O?, s:o}", "host", name_host(c), "record",
				 c->clients, "current", is_followed && c->are_clients_current,
				 "volumes", volumes, "portals", c->portals, "error",
				 json_string(text_sanitize(c->clients_why)));
}
