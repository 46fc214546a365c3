/* SPDX-License-Identifier: BSD-2-Clause */
/* The agent's part in the named standbys of volumes. */
#ifndef XBD_MEMBERS_STANDBYS_H
#define XBD_MEMBERS_STANDBYS_H

#include "ops/members/site.h"

/*
 * Keeps the volumes' lists in line with the roster. Enables the standby units that the lists ask of
 * this host, and disables the others, or enables the export service in their place.
 * `all` may be from a copy of the metadata; it is changed.
 */
int standbys_follow(struct site *s, struct meta_volumes *all);
/* Does the standby unit of the volume run here, or something in its place? */
bool standbys_is_served(struct site *s, const char *volume);
/* Disables all of those units. */
void standbys_drop(struct site *s);

#endif
