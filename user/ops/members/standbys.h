/* SPDX-License-Identifier: BSD-2-Clause */
/* The agent's part in the named standbys of volumes. */
#ifndef XBD_MEMBERS_STANDBYS_H
#define XBD_MEMBERS_STANDBYS_H

#include "ops/members/site.h"

/*
 * Keeps the volumes' lists in line with the roster, and enables the export service.
 * `all` may be from a copy of the metadata; it is changed.
 */
int standbys_follow(struct site *s, struct meta_volumes *all);
/* Does this host serve the volume, by the export service or otherwise? */
bool standbys_is_served(struct site *s, const char *volume);

#endif
