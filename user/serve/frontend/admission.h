/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A connection that the portal has authenticated, in its parcel, and the grants that a worker
 * checks it against. See proto/service.md.
 */
#ifndef XBD_FRONTEND_ADMISSION_H
#define XBD_FRONTEND_ADMISSION_H

#include <openssl/crypto.h>

#include "base/name.h"
#include "serve/frontend/nbd/tls.h"
#include "sys/io/parcel_fields.h"

struct admission {
	char client[XBD_NAME_MAX + 1]; /* "" = it has not come through the portal */
	uint64_t since;		       /* changes with its credentials, grant and machine */
	bool is_shared;
	bool uses_tls;
	uint8_t key[NBD_TLS_KEY_BYTES];
};

#define ADMITTED_FIELDS(X)                                                                         \
	X(text, client, "client", REQUIRED)                                                        \
	X(number, since, "since", REQUIRED)                                                        \
	X(flag, is_shared, "shared", REQUIRED)                                                     \
	X(text, key, "key", REQUIRED)
PARCEL_OBJECT(admitted, ADMITTED_FIELDS)

/* clients: {NAME: since}. Zeroes admit nobody. */
#define GRANTS_FIELDS(X)                                                                           \
	X(number, number, "number", REQUIRED)                                                      \
	X(flag, is_shared, "shared", REQUIRED)                                                     \
	X(json, clients, "clients", REQUIRED)
PARCEL_OBJECT(grants, GRANTS_FIELDS)

/* Adds it to the entry of a connection. Returns 0, or -1 if memory is exhausted. */
static inline int admission_save(const struct admission *a, json_t *entry)
{
	char hex[2 * sizeof(a->key) + 1] = "";

	if (a->uses_tls)
		OPENSSL_buf2hexstr_ex(hex, sizeof(hex), NULL, a->key, sizeof(a->key), 0);
	return json_object_update_new(entry,
				      admitted_write(&(struct admitted){.client = a->client,
									.since = a->since,
									.is_shared = a->is_shared,
									.key = hex}));
}

/* An incomplete one matches no grant. */
static inline void admission_restore(struct admission *a, const json_t *entry)
{
	struct admitted s;
	bool is_complete = admitted_read(&s, entry);

	*a = (struct admission){.since = is_complete ? s.since : UINT64_MAX,
				.is_shared = s.is_shared,
				.uses_tls = *s.key};
	snprintf(a->client, sizeof(a->client), "%s", s.client);
	if (a->uses_tls)
		OPENSSL_hexstr2buf_ex(a->key, sizeof(a->key), NULL, s.key, 0);
}

static inline bool admission_is_revoked(const struct admission *a, const struct grants *g)
{
	const json_t *since = json_object_get(g->clients, a->client);

	return *a->client && (!since || parcel_read_number(since) != a->since);
}

/* state: "active", "standby" or, once after a timeout, "lost" for NVMe; else "nbd". */
static inline void admission_list_path(json_t *paths, const char *client, const char *state)
{
	json_array_append_new(paths, json_pack("{s:s, s:s}", "client", client, "state", state));
}

#endif
