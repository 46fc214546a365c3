/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The reports of the portals, through which clients reach published volumes: see proto/clients.md.
 * A report is the text of a lock, so it ends with its service and wakes no export.
 */
#ifndef XBD_CONTROL_QUERY_PORTALS_H
#define XBD_CONTROL_QUERY_PORTALS_H

#include <jansson.h>

#include "control/cluster.h"

#define PORTAL_LOCK_PREFIX "portal-"
#define PORTAL_TAG_LEN	   8u

/* locks: from claims_load(). A new object with the newest report of each host. */
json_t *portals_select(json_t *locks);
/* The same from the metadata. *by_host is a new reference, also after an error. */
int portals_load(struct cluster *cl, json_t **by_host);
/* report: NULL = the host has none. Why it takes no clients; NULL = it does. */
const char *portal_explain(const json_t *report);

/* A report lists paths by state, as texts of such tags without a separator. */
void portal_name_path(const char *client, const char *volume_uuid, char tag[PORTAL_TAG_LEN + 1]);
bool portal_has_path(const json_t *report, const char *state, const char *tag);
/* Does one of the reports list such an NVMe path that lives? */
bool portals_have_path(json_t *by_host, const char *client, const char *volume_uuid);

#endif
