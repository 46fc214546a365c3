/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A connection that the portal has authenticated, in its parcel, and the grants that a worker
 * checks it against: {"number", "shared", "clients": {NAME: since}}. See proto/service.md.
 */
#ifndef XBD_FRONTEND_ADMISSION_H
#define XBD_FRONTEND_ADMISSION_H

#include <openssl/crypto.h>

#include "base/name.h"
#include "serve/frontend/nbd/tls.h"
#include "sys/io/parcel.h"

struct admission {
	char client[XBD_NAME_MAX + 1]; /* "" = it has not come through the portal */
	uint64_t since;		       /* changes with the client's credentials */
	bool is_shared;
	bool uses_tls;
	uint8_t key[NBD_TLS_KEY_BYTES];
};

/* Adds it to the entry of a connection. Returns 0, or -1 if memory is exhausted. */
static inline int admission_save(const struct admission *a, json_t *entry)
{
	char hex[2 * sizeof(a->key) + 1] = "";

	if (a->uses_tls)
		OPENSSL_buf2hexstr_ex(hex, sizeof(hex), NULL, a->key, sizeof(a->key), 0);
	return json_object_update_new(entry, json_pack("{s:s, s:I, s:b, s:s}", "client", a->client,
						       "since", (json_int_t)a->since, "shared",
						       a->is_shared, "key", hex));
}

static inline void admission_restore(struct admission *a, const json_t *entry)
{
	*a = (struct admission){.since = parcel_number(entry, "since"),
				.is_shared = parcel_flag(entry, "shared"),
				.uses_tls = *get_text(entry, "key")};
	snprintf(a->client, sizeof(a->client), "%s", get_text(entry, "client"));
	if (a->uses_tls)
		OPENSSL_hexstr2buf_ex(a->key, sizeof(a->key), NULL, get_text(entry, "key"), 0);
}

static inline bool admission_is_revoked(const struct admission *a, const json_t *grants)
{
	return *a->client &&
	       parcel_number(json_object_get(grants, "clients"), a->client) != a->since;
}

/* state: "active" or "standby" for NVMe, else "nbd". */
static inline void admission_list_path(json_t *paths, const char *client, const char *state)
{
	json_array_append_new(paths, json_pack("{s:s, s:s}", "client", client, "state", state));
}

#endif
