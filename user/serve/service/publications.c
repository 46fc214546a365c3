/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/service/publications.h"

#include "base/json_items.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "serve/frontend/nbd/socket.h"
#include "serve/frontend/nvme/name.h"
#include "sys/config/nets.h"

struct publication publication_of(const json_t *volume)
{
	struct publication p;

	if (publication_read(&p, volume))
		return p;
	return (struct publication){.name = "", .uuid = "", .rank = (uint64_t)-1};
}

bool publications_find_client(const json_t *p, const char *key, const char *value,
			      struct meta_client *out)
{
	return meta_client_read(meta_clients_find(publications_record(p), "clients", key, value),
				out);
}

const json_t *publications_find_uuid(const json_t *p, const char *uuid)
{
	return json_object_get(json_object_get(p, "volumes"), uuid);
}

const json_t *publications_find_volume(const json_t *p, const char *name)
{
	const char *uuid;
	json_t *volume;

	json_object_foreach(json_object_get(p, "volumes"), uuid, volume)
	{
		if (!strcmp(publication_of(volume).name, name))
			return volume;
	}
	return NULL;
}

int publications_rank(const json_t *volume)
{
	return (int)publication_of(volume).rank;
}

uint64_t publications_since(const json_t *volume, const struct meta_client *c, const char *machine)
{
	return max_u64(c->since, meta_grant_generation(volume, c->name)) +
	       meta_machine_number(machine);
}

json_t *publications_list_grants(const json_t *p, const json_t *volume)
{
	const json_t *names = publications_rank(volume) < 0 ? NULL : publication_of(volume).clients;
	json_t *clients = json_object();
	struct meta_client c;

	FOR_ITEMS (name, names)
		if (publications_find_client(p, "name", json_string_value(name), &c))
			json_object_set_new(clients, c.name,
					    json_integer((json_int_t)publications_since(
						    volume, &c, c.machine)));
	return clients;
}

/* addresses: each as ADDRESS/BITS. False: none has the family of `local`. */
static bool choose_address(const json_t *addresses, const struct sockaddr_storage *local,
			   const char *local_text, char out[NVME_ADDRESS_BYTES])
{
	struct nets subnet;

	out[0] = 0;
	FOR_ITEMS (address, addresses) {
		const char *text = json_string_value(address) ?: "";
		bool is_near;

		if (nets_parse(text, &subnet, NULL, 0) ||
		    !strchr(text, ':') != !strchr(local_text, ':'))
			continue;
		is_near = nets_have(&subnet, (const struct sockaddr *)local);
		if (is_near || !out[0])
			snprintf(out, NVME_ADDRESS_BYTES, "%.*s", (int)strcspn(text, "/"), text);
		if (is_near)
			return true;
	}
	return out[0];
}

/* In the order of the standbys, so that the first one becomes the owner. */
static size_t add_ports(const json_t *p, const json_t *volume, const struct meta_client *client,
			const struct sockaddr_storage *local, struct nvme_port *ports)
{
	const json_t *standbys = publication_of(volume).standbys;
	char own[NBD_HOST_TEXT];
	size_t n = 0;

	nbd_address_format(local, own);
	for (size_t i = 0; i < json_array_size(standbys); i++) {
		const json_t *report =
			json_object_get(json_object_get(p, "portals"),
					json_string_value(json_array_get(standbys, i)));
		struct nvme_port *port = &ports[n];

		nvme_name_format(publication_of(volume).uuid,
				 meta_grant_generation(volume, client->name), client->machine,
				 port->subsystem);
		port->id = (uint16_t)(i + 1);
		if ((int)i == publications_rank(volume))
			snprintf(port->address, sizeof(port->address), "%s", own);
		else if (!choose_address(json_object_get(report, "addresses"), local, own,
					 port->address))
			continue;
		n++;
	}
	return n;
}

struct nvme_port *publications_list_ports(const json_t *p, const struct meta_client *client,
					  const struct sockaddr_storage *local, size_t *n)
{
	json_t *volumes = json_object_get(p, "volumes"), *volume;
	struct nvme_port *ports;
	const char *uuid;
	size_t max = 1;

	json_object_foreach(volumes, uuid, volume)
	{
		if (meta_grant_find_client(volume, client->name) >= 0)
			max += json_array_size(publication_of(volume).standbys);
	}
	ports = calloc(max, sizeof(*ports));
	*n = 0;
	json_object_foreach(ports ? volumes : NULL, uuid, volume)
	{
		if (meta_grant_find_client(volume, client->name) >= 0)
			*n += add_ports(p, volume, client, local, ports + *n);
	}
	for (size_t i = 0; i < *n; i++)
		ports[i].needs_tls = client->uses_tls;
	return ports;
}
