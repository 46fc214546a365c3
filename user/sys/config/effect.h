/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Values that conf_set() takes, but that do not do what they say. Released versions accepted them,
 * and a daemon has to start with the same file after an upgrade, so loading a file does not fail.
 * Whatever takes a new value from a person checks it here.
 */
#ifndef XBD_CONFIG_EFFECT_H
#define XBD_CONFIG_EFFECT_H

#include "sys/config/config.h"

/* Checks one value on its own. 0 or -EINVAL; `why` does not name the key. */
int conf_check_value(const struct xbd_conf *c, const struct conf_key *key, char *why,
		     size_t why_size);
/* Checks all values, and those that must fit each other. 0 or -XBD_ECONFIG. */
int conf_check(const struct xbd_conf *c, char *why, size_t why_size);
/* The other setting that leaves this one without effect, such as `export.tls is off`, or NULL. */
const char *conf_find_override(const struct xbd_conf *c, const struct conf_key *key);

#endif
