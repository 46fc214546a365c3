/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The clients outside the cluster, and the volumes that are published to them: one key, which older
 * releases never read. See proto/clients.md. The record is edited as JSON, and so keeps the fields
 * of later releases.
 */
#ifndef XBD_META_CLIENTS_H
#define XBD_META_CLIENTS_H

#include <jansson.h>

#include "control/meta/meta.h"

#define META_KEY_CLIENTS       "clients"
#define META_CLIENTS_MAX       1024u
#define META_GRANT_CLIENTS_MAX 16u
#define META_SECRET_BYTES      32u

struct meta_clients {
	uint64_t version; /* 0 = not stored yet */
	json_t *record;	  /* {"serial", "clients": [...], "grants": [...]}; empty then */
};

/* The texts are borrowed from the record. */
struct meta_client {
	const char *name;
	const char *nqn;       /* "" = it does not use NVMe */
	const char *addresses; /* for nets_parse; "" = any */
	const char *machine;   /* the one that may connect by NVMe, as NUMBER-RANDOM or "" */
	uint64_t since;	       /* the serial with which its credentials last changed */
	bool has_secret, uses_tls, uses_nbd;
	uint8_t secret[META_SECRET_BYTES];
};

/* meta_clients_free follows, also after an error. */
int meta_clients_get(struct meta *m, struct meta_clients *out);
void meta_clients_free(struct meta_clients *c);
/* For free(); NULL = out of memory. */
char *meta_clients_encode(json_t *record);

/* It is higher in each later record, also after a restore: milliseconds since 1970 at least. */
uint64_t meta_clients_serial(const json_t *record);
/* For the next change. */
uint64_t meta_clients_next_serial(const json_t *record);
/* list: "clients" or "grants". The entry whose `key` has this value; NULL = there is none. */
json_t *meta_clients_find(const json_t *record, const char *list, const char *key,
			  const char *value);
/* NULL = the volume is not published. */
json_t *meta_clients_find_grant(const json_t *record, const struct xbd_uuid *volume);
/* The client's index in the grant, which may be NULL; -1 = it has none. */
int meta_grant_find_client(const json_t *grant, const char *client);
/* The serial with which the client got the grant; 0 = an older release has made that. */
uint64_t meta_grant_generation(const json_t *grant, const char *client);
/* A machine can only be replaced by one with a higher number. */
uint64_t meta_machine_number(const char *machine);

/* False: the entry is NULL or not valid. */
bool meta_client_read(const json_t *entry, struct meta_client *out);
/* The pre-shared key for TLS, of a grant. uuid: of its volume for NVMe, and NULL for NBD. */
bool meta_client_derive_key(const struct meta_client *c, const char *uuid, uint64_t generation,
			    uint8_t key[META_SECRET_BYTES]);

#endif
