/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The roster lists the hosts of a cluster that "xbd cluster" manages. It is one JSON record in
 * etcd, and every host keeps a copy. proto/members.md describes its fields. It stays JSON in
 * memory, so that the fields of a later version survive a change. No I/O.
 */
#ifndef XBD_MEMBERS_ROSTER_H
#define XBD_MEMBERS_ROSTER_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "sys/config/config.h"
#include "base/json_items.h"
#include "base/json_text.h"

#define PORT_PEER   7114 /* TCP: between etcd members */
#define PORT_CLIENT 7115 /* TCP: etcd's clients */
#define PORT_AGENT  7116 /* TCP: xbd cluster agent */

#define ROSTER_FORMAT	 1
#define ROSTER_HOSTS_MAX 256u
/* A recovery adds this to the version, to outrank the roster of the lost majority. */
#define ROSTER_ERA ((json_int_t)1 << 32)

/* A rotation replaces the CA and the cluster key. */
enum phase { PHASE_IDLE, PHASE_TRUST, PHASE_USE, PHASE_RETIRE };

/* Members of a JSON object that may be missing: 0 and false then. */
static inline json_int_t get_number(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}

static inline bool get_flag(const json_t *o, const char *key)
{
	return json_is_true(json_object_get(o, key));
}

/* Sets members of an object, given as for json_pack(). */
#define SET_FIELDS(o, ...)   ((void)json_object_update_new(o, json_pack(__VA_ARGS__)))
#define FOR_HOSTS(h, roster) FOR_ITEMS (h, json_object_get(roster, "hosts"))

/* Checks all that ends up in files and command lines. */
bool roster_is_valid(const json_t *roster);
/* An IP address without a port, in its canonical form. */
bool roster_is_address(const char *text);
/* The host whose field has this value, or NULL. */
json_t *roster_find(const json_t *roster, const char *field, const char *value);
bool roster_has_text(const json_t *array, const char *text);

/* The host runs a member of etcd, or is about to. */
static inline bool host_has_seat(const json_t *host)
{
	return *get_text(host, "seat");
}

void host_clear_seat(json_t *host);
/* The host's agent then moves the nodes that listen at `old`. */
void host_add_move(json_t *host, const char *old, const char *new);
/* Also moves its nodes. */
void host_set_address(json_t *host, const char *address);
/* Deletes the host, and requests the rotation that invalidates its credentials. */
void roster_shut_out(json_t *roster, const char *name);

#define HOST_URL_MAX	     72
#define HOST_URL(host, port) host_url(host, port, (char[HOST_URL_MAX]){0})
const char *host_url(const json_t *host, unsigned port, char url[HOST_URL_MAX]);
/* The value of the setting `meta`: the voters. `self` comes first; it may be NULL. */
void roster_location(const json_t *roster, const json_t *self, char out[CONF_PATH_MAX]);

#endif
