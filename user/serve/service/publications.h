/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What the portal knows of clients and their volumes, and whom it admits. Pure. The catalog makes
 * it:
 *
 *   {"host", "record": as in control/meta/clients.h, "current": the metadata has that record,
 *    "volumes": {UUID: struct publication}, "portals": {HOST: its report}, "error",
 *    "refused": {MACHINE: why it has not replaced its client's}}
 */
#ifndef XBD_SERVICE_PUBLICATIONS_H
#define XBD_SERVICE_PUBLICATIONS_H

#include "control/meta/clients.h"
#include "serve/frontend/nvme/discovery.h"
#include "sys/io/parcel_fields.h"

#define publications_record(p) json_object_get(p, "record")

/* A volume's grant. rank: this host's index among the standbys, or -1. */
#define PUBLICATION_FIELDS(X)                                                                      \
	X(text, name, "name", REQUIRED)                                                            \
	X(text, uuid, "uuid", REQUIRED)                                                            \
	X(number, rank, "rank", REQUIRED)                                                          \
	X(json, standbys, "standbys", OPTIONAL)                                                    \
	X(flag, is_shared, "shared", OPTIONAL)                                                     \
	X(json, clients, "clients", REQUIRED)
PARCEL_OBJECT(publication, PUBLICATION_FIELDS)

/* Of an entry in "volumes". One that is NULL or incomplete has no clients, and no path here. */
struct publication publication_of(const json_t *volume);
/* key: "name" or "nqn". False: there is no such client. */
bool publications_find_client(const json_t *p, const char *key, const char *value,
			      struct meta_client *out);
/* These return the entry in "volumes"; NULL = it is not published. */
const json_t *publications_find_uuid(const json_t *p, const char *uuid);
const json_t *publications_find_volume(const json_t *p, const char *name);
/* Its index among the standbys; -1 = this host is no path to it. */
int publications_rank(const json_t *volume);

/* Grows with each new secret, grant and machine. A worker ends connections that have another. */
uint64_t publications_since(const json_t *volume, const struct meta_client *c, const char *machine);
/* The `clients` of struct grants. volume may be NULL. */
json_t *publications_list_grants(const json_t *p, const json_t *volume);
/*
 * The client's discovery log, for free(); NULL = out of memory. local: the address that it has
 * connected to. Of another host's addresses, it gets the one in the same subnet.
 */
struct nvme_port *publications_list_ports(const json_t *p, const struct meta_client *client,
					  const struct sockaddr_storage *local, size_t *n);

#endif
