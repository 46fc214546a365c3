/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of ops/clients. */
#ifndef XBD_OPS_CLIENTS_PRIVATE_H
#define XBD_OPS_CLIENTS_PRIVATE_H

#include "ops/clients/publish.h"

/* record.c */
struct edit {
	struct cluster *cl;
	const struct client_request *r;
	const struct meta_volume *v; /* NULL = all of the client's */
	bool is_dry;
	uint64_t serial;     /* of the record, afterwards */
	uint64_t confirmed;  /* for edit_confirm: the serial that the hosts obey */
	json_t *unconfirmed; /* a new reference: the hosts that must confirm a revocation, as keys
			      */
};

typedef int edit_fn(struct edit *e, json_t *record);
edit_fn edit_add_client, edit_grant, edit_revoke, edit_rekey, edit_confirm, edit_remove,
	edit_expose, edit_renew;
/* Reads the record, edits it and commits a change; repeats if another writer was faster. */
int edit_record(struct edit *e, edit_fn *edit);

/* portals.c */
/* Names the standbys of a volume that has none. Fails unless one of them has a portal. */
int portals_prepare(struct cluster *cl, const struct meta_volume *v);
/* Fails if a portal is too old to keep out the connections of an earlier grant. */
int portals_check_versions(struct cluster *cl);
/* Waits briefly until they know the record with this serial. The others get a note. */
void portals_await_grant(struct cluster *cl, const char *volume, const struct edit *e);
/* Adds those that may have a path to the volume, as keys. */
void portals_list_hosts(struct cluster *cl, const struct meta_volume *v, json_t *hosts);
/* Until they, and all others that report, obey the record with this serial. */
int portals_await_revocation(const struct edit *e);

#endif
