/* SPDX-License-Identifier: BSD-2-Clause */
/* Which hosts have the key of an encrypted volume, by their agents' reports. Pure. */
#ifndef XBD_HEALTH_KEYS_H
#define XBD_HEALTH_KEYS_H

#include "engine/health/hosts.h"

/* That host may have the key, some host lacks it, and no other is known to have it. */
bool keys_depend_on(const struct host_views *all, const char *volume, const char *host);
/* standbys: the volume's named ones; without any, all hosts offer it. */
enum health diagnose_keys(struct findings *l, struct findings *notes, const struct host_views *all,
			  const char *volume, const char *const *standbys, size_t n);

#endif
