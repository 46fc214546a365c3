/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/known.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "sys/config/nets.h"
#include "ops/host/tree.h"

/* Returns the port: `usual` if the text has none, 0 if it is no address. */
static uint16_t split_address(const char *listen, uint16_t usual, char address[SERVER_ADDRESS_MAX])
{
	struct sockaddr_storage sa;

	address[0] = 0;
	if (text_addr(listen, usual, &sa, NULL, NULL, 0))
		return 0;
	inventory_address_text((const struct sockaddr *)&sa, address);
	/* both families have the port at the same offset */
	return ntohs(((const struct sockaddr_in *)&sa)->sin_port);
}

static bool has_store(const struct inventory *inv, const struct xbd_uuid *store)
{
	for (size_t i = 0; i < inv->disks; i++)
		if (inv->disk[i].kind == SERVER_STORE && uuid_equal(&inv->disk[i].store, store))
			return true;
	return false;
}

bool known_has_seat(const struct known *k, const struct xbd_uuid *store)
{
	for (size_t i = 0; i < k->seats; i++)
		if (uuid_equal(&k->seat[i].store, store))
			return true;
	return false;
}

static bool is_known(const struct known *k, const struct server_seat *seat)
{
	for (size_t i = 0; i < k->seats; i++)
		if (!strcmp(k->seat[i].name, seat->name) ||
		    (!uuid_zero(&seat->store) && uuid_equal(&k->seat[i].store, &seat->store)))
			return true;
	return false;
}

static void add_seat(struct known *k, const struct server_seat *seat)
{
	if (k->seats < SERVER_SEATS_MAX && !is_known(k, seat))
		k->seat[k->seats++] = *seat;
}

/* From settings of one store to what it has. Which store that is, the disk tells. */
static struct server_seat read_seat(struct inventory *inv, const struct xbd_conf *conf)
{
	const struct conf_node *n = &conf->node;
	int disk = inventory_find_disk(inv, n->store);
	struct server_seat seat = {.queues = n->queues,
				   .cpu = *n->cpu ? (int32_t)strtol(n->cpu, NULL, 10) : -1};

	if (disk < 0)
		disk = inventory_add_file(inv, n->store);
	snprintf(seat.name, sizeof(seat.name), "%s", n->name);
	seat.port = split_address(n->listen, XBD_PORT, seat.address);
	if (disk >= 0) {
		seat.store = inv->disk[disk].store;
		memcpy(seat.place, inv->disk[disk].place, sizeof(seat.place));
	}
	return seat;
}

/* NULL = no disk has it. The second half of the UUID may have changed since. */
static const struct xbd_uuid *find_recorded(const struct inventory *inv,
					    const struct xbd_uuid *store)
{
	for (size_t i = 0; i < inv->disks; i++)
		if (inv->disk[i].kind == SERVER_STORE &&
		    uuid_same_store(&inv->disk[i].store, store))
			return &inv->disk[i].store;
	return NULL;
}

static bool is_of_other_node(const struct server_seat *seat, const struct known_files *files)
{
	struct server_seat recorded[SERVER_SEATS_MAX];
	size_t n = record_list_nodes(files->record, files->dir, recorded);

	for (size_t i = 0; i < n; i++)
		if (uuid_same_store(&recorded[i].store, &seat->store))
			return strcmp(recorded[i].name, seat->name) != 0;
	return false;
}

/* A name such as /dev/sdb may be another disk's now; and a disk that is gone has only its record.
 */
static void recall_store(struct server_seat *seat, const struct inventory *inv,
			 const struct known_files *files)
{
	const json_t *o = json_object_get(json_object_get(files->record, "stores"), seat->name);
	const struct xbd_uuid *found;
	const char *uuid = json_string_value(json_object_get(o, "store"));
	const char *place = json_string_value(json_object_get(o, "place"));
	struct xbd_uuid store;

	if (!uuid || !place || xbd_uuid_parse(uuid, &store))
		return;
	found = find_recorded(inv, &store);
	if (!uuid_zero(&seat->store) && !found && !is_of_other_node(seat, files))
		return;
	seat->store = found ? *found : store;
	snprintf(seat->place, sizeof(seat->place), "%s", place);
}

static int read_file(struct known *k, struct inventory *inv, const struct known_files *files,
		     const char *name, char *why, size_t why_size)
{
	struct xbd_conf conf = *files->conf;
	struct server_seat seat;
	int err = conf_load_node(files->config, name, &conf, why, why_size);

	if (err)
		return err;
	snprintf(conf.node.name, sizeof(conf.node.name), "%s", name);
	seat = read_seat(inv, &conf);
	recall_store(&seat, inv, files);
	for (size_t i = 0; i < k->seats; i++)
		if (k->seat[i].port == seat.port && !strcmp(k->seat[i].address, seat.address))
			return text_why(why, why_size, -XBD_ECONFIG,
					"%s/%s.conf and %s.conf use the same address and port; "
					"change node.listen in one of them",
					files->dir, k->seat[i].name, name);
	add_seat(k, &seat);
	return 0;
}

int known_read_files(struct known *k, struct inventory *inv, const struct known_files *files,
		     char *why, size_t why_size)
{
	struct tree_names names = tree_list("%s", files->dir);
	int err = 0;

	for (size_t i = 0; i < names.n && !err; i++) {
		char *end = strrchr(names.name[i], '.');

		if (!end || strcmp(end, ".conf"))
			continue;
		*end = 0;
		if (!text_name(names.name[i], "name", NULL, 0))
			err = read_file(k, inv, files, names.name[i], why, why_size);
	}
	tree_free(&names);
	return err;
}

void known_add_settings(struct known *k, struct inventory *inv, const struct xbd_conf *conf)
{
	struct server_seat seat;

	if (!conf->node.name[0] || !conf->node.store[0] || conf->node.witness)
		return;
	seat = read_seat(inv, conf);
	if (seat.port)
		add_seat(k, &seat);
}

/* What the store had, or the one before it in its place or of the wanted name; else a new seat. */
static struct server_seat *find_seat(struct known *k, const struct inventory *inv,
				     const struct server_seat *store, const char *name,
				     bool replace)
{
	for (size_t i = 0; i < k->seats; i++)
		if (!uuid_zero(&store->store) && uuid_equal(&k->seat[i].store, &store->store))
			return &k->seat[i];
	for (size_t i = 0; i < k->seats; i++) {
		struct server_seat *seat = &k->seat[i];
		bool same = name ? !strcmp(seat->name, name)
				 : *store->place && !strcmp(seat->place, store->place);

		if (same && (replace || !has_store(inv, &seat->store)))
			return seat;
	}
	return k->seats < SERVER_SEATS_MAX ? &k->seat[k->seats] : NULL;
}

static int check_wish(const struct known *k, const struct server_seat *own,
		      const struct server_seat *want, char *why, size_t why_size)
{
	if (own < k->seat + k->seats && strcmp(own->name, want->name))
		return text_why(why, why_size, -EEXIST,
				"this store is already node %s; to rename it, see \"Names of "
				"nodes\" in xbd(7)",
				own->name);
	for (size_t i = 0; i < k->seats; i++) {
		const struct server_seat *o = &k->seat[i];

		if (o == own)
			continue;
		if (*want->name && !strcmp(o->name, want->name))
			return text_why(
				why, why_size, -EEXIST,
				"another store on this machine is node %s; choose another name",
				o->name);
		if (want->port && o->port == want->port && !strcmp(o->address, want->address))
			return text_why(why, why_size, -EEXIST,
					"node %s on this machine already uses port %u of %s; "
					"choose another port",
					o->name, o->port, o->address);
	}
	return 0;
}

int known_wish_store(struct known *k, struct inventory *inv, const char *path,
		     const struct known_wish *wish, char *why, size_t why_size)
{
	struct xbd_conf conf = {0};
	struct server_seat store, want, *own;
	int err;

	snprintf(conf.node.store, sizeof(conf.node.store), "%s", path);
	store = read_seat(inv, &conf);
	own = find_seat(k, inv, &store, wish->name, wish->replace);
	if (!own)
		return text_why(why, why_size, -E2BIG, "this machine has too many stores");
	want = own < k->seat + k->seats ? *own : store;
	want.store = store.store;
	memcpy(want.place, store.place, sizeof(want.place));
	if (wish->name)
		snprintf(want.name, sizeof(want.name), "%s", wish->name);
	if (wish->listen)
		want.port = split_address(wish->listen, 0, want.address) ?: want.port;
	err = check_wish(k, own, &want, why, why_size);
	if (err)
		return err;
	if (wish->replace && own == k->seat + k->seats)
		return text_why(why, why_size, -ENOENT, "this machine has no node %s to replace",
				wish->name);
	for (size_t i = 0; wish->replace && i < inv->disks; i++) /* or it would become a new node */
		if (!uuid_equal(&own->store, &store.store) && inv->disk[i].kind == SERVER_STORE &&
		    uuid_equal(&inv->disk[i].store, &own->store))
			inv->disk[i].kind = SERVER_OTHER;
	k->seats += own == k->seat + k->seats;
	*own = want;
	return 0;
}

static void add_daemon(struct known *k, struct inventory *inv, const struct daemon_status *s)
{
	struct xbd_conf conf = {0};
	struct sockaddr_storage sa;
	struct server_seat seat;
	socklen_t len;

	/* control sockets may be shared with hosts in other network namespaces */
	if (text_addr(s->listen, XBD_PORT, &sa, &len, NULL, 0) || !is_own_address(&sa, len))
		return;
	snprintf(conf.node.name, sizeof(conf.node.name), "%s", s->name);
	snprintf(conf.node.listen, sizeof(conf.node.listen), "%s", s->listen);
	snprintf(conf.node.store, sizeof(conf.node.store), "%s", s->store.path);
	seat = read_seat(inv, &conf);
	if (!s->witness)
		add_seat(k, &seat);
	else if (k->takens < SERVER_SEATS_MAX)
		k->taken[k->takens++] = seat.port;
}

void known_add_daemons(struct known *k, struct inventory *inv, const struct reports *daemons)
{
	FOR_EACH (r, *daemons)
		if (r->status && !r->export)
			add_daemon(k, inv, r->status);
}
